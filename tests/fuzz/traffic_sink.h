/* traffic_sink.h - checks the events of a decoder in server/traffic/. */
#ifndef CORRAL_FUZZ_TRAFFIC_SINK_H
#define CORRAL_FUZZ_TRAFFIC_SINK_H

#include "server/traffic/recorded_trace.h"
#include "tests/fuzz/target.h"

/* Whatever the key is, the event becomes one row of printable text with six fields. */
static inline void check_event(void *arg, const struct traffic_event *event)
{
    char *row = NULL;
    size_t len, commas = 0;
    FILE *f = open_memstream(&row, &len);

    (void)arg;
    HOLDS(f != NULL && event->op < TRAFFIC_FOUND && event->time_us >= 0);
    HOLDS(event->size <= TRAFFIC_SIZE_MAX && event->ttl_ms <= TRAFFIC_TTL_MAX_MS);
    HOLDS(event->size == 0 || event->size >= event->key.len + event->value.len);
    recording_write_row(f, event->time_us / 1000, event);
    fclose(f);
    for (size_t i = 0; i + 1 < len; i++) {
        HOLDS(row[i] > ' ' && row[i] <= '~' && row[i] != '"');
        commas += row[i] == ',';
    }
    HOLDS(commas == 5 && row[len - 1] == '\n');
    free(row);
}

/* Returns the length of the first line. */
static inline size_t line_length(const uint8_t *in, size_t len)
{
    const uint8_t *end = memchr(in, '\n', len);

    return end != NULL ? (size_t)(end - in) : len;
}

#endif
