/* fuzz_watch.c - any line is refused as output of memcached's watch, or gives events that fit into a
 * recording. */
#include "server/traffic/watch_events.h"
#include "tests/fuzz/traffic_sink.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct traffic_sink sink = {.take = check_event};
    struct watch_decoder decoder = {0};

    for (size_t at = 0, n; at < len; at += n + 1) {
        uint8_t *text = exact_copy(in + at, n = line_length(in + at, len - at));
        struct slice line = {text, n};

        HOLDS(!watch_events(&decoder, line, &sink) || watch_line_begins(line));
        free(text);
    }
    watch_events_end(&decoder, &sink);
    return 0;
}
