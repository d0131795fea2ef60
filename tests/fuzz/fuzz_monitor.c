/* fuzz_monitor.c - any line is refused as output of MONITOR, or gives events that fit into a recording. */
#include "server/traffic/monitor_events.h"
#include "tests/fuzz/traffic_sink.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct traffic_sink sink = {.take = check_event};
    struct monitor_line line = {0};

    for (size_t at = 0, n; at < len; at += n + 1) {
        uint8_t *text = exact_copy(in + at, n = line_length(in + at, len - at));
        bool begins = monitor_line_begins((struct slice){text, n});

        if (monitor_line_read(&line, text, n))
            HOLDS(begins && monitor_events(&line, &sink) <= 2 * line.count);
        free(text);
    }
    monitor_line_clear(&line);
    return 0;
}
