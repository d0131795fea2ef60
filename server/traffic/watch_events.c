#include "server/traffic/watch_events.h"

#include "server/base/text/percent.h"

/* Returns the text between this label and the next blank. It is empty if the line has no such label. */
static struct slice value_of(struct slice line, const char *label)
{
    const uint8_t *at = memmem(line.data, line.len, label, strlen(label)), *end = line.data + line.len,
                  *blank;

    if (at == NULL)
        return slice_of("");
    at += strlen(label);
    blank = memchr(at, ' ', (size_t)(end - at));
    return (struct slice){at, (size_t)((blank != NULL ? blank : end) - at)};
}

/* Returns 0 if there is no number, or if it is negative. */
static uint64_t number_of(struct slice line, const char *label, uint64_t most)
{
    uint64_t number;

    return !slice_to_u64(value_of(line, label), &number) ? 0 : number < most ? number : most;
}

static bool read_time(struct slice line, int64_t *time_us)
{
    if (!slice_begins_with(line, slice_of("ts=")))
        return false;
    line = (struct slice){line.data + 3, line.len - 3};
    return traffic_take_time(&line, time_us) && slice_begins_with(line, slice_of(" gid="));
}

bool watch_line_begins(struct slice text)
{
    int64_t ignored;

    return read_time(text, &ignored);
}

void watch_events_end(struct watch_decoder *w, struct traffic_sink *sink)
{
    w->read.key.data = w->key;
    if (w->holds_read)
        sink->take(sink->arg, &w->read);
    w->holds_read = false;
}

/* Returns false if the line is of another type. Older versions log no sizes. */
static bool read_event(struct slice line, struct traffic_event *event)
{
    struct slice type = value_of(line, " type="), status = value_of(line, " status=");

    if (value_of(line, " size=").len > 0)
        event->size = event->key.len + number_of(line, " size=", TRAFFIC_SIZE_MAX - WATCH_KEY_MAX);
    if (slice_is(type, "item_get")) {
        event->op = slice_is(status, "found") ? TRAFFIC_GET : TRAFFIC_MISS;
    } else if (slice_is(type, "item_store")) {
        event->op = slice_is(status, "stored") ? TRAFFIC_SET : TRAFFIC_ABSENT;
        event->ttl_ms = 1000 * number_of(line, " ttl=", TRAFFIC_TTL_MAX_MS / 1000);
        if (event->op == TRAFFIC_SET &&
            number_of(line, " ttl=", UINT32_MAX) > INT32_MAX) { /* a negative one */
            event->op = TRAFFIC_DELETE;
            event->ttl_ms = 0;
        }
    } else if (slice_is(type, "deleted")) {
        event->op = TRAFFIC_DELETE;
    } else {
        return false;
    }
    if (event->op == TRAFFIC_MISS || event->op == TRAFFIC_DELETE)
        event->size = 0;
    return event->key.len > 0;
}

bool watch_events(struct watch_decoder *w, struct slice line, struct traffic_sink *sink)
{
    uint8_t key[WATCH_KEY_MAX];
    struct traffic_event event = {.key = percent_decode(value_of(line, " key="), key, WATCH_KEY_MAX)};
    uint64_t connection = number_of(line, " cfd=", UINT64_MAX);

    if (slice_begins_with(line, slice_of("skipped=")))
        sink->lost += number_of(line, "skipped=", UINT32_MAX);
    if (!read_time(line, &event.time_us) || !read_event(line, &event))
        return false;
    if (event.op == TRAFFIC_GET || event.op == TRAFFIC_MISS) {
        watch_events_end(w, sink);
        *w = (struct watch_decoder){
            .holds_read = true, .read = event, .connection = connection, .deletes = w->deletes};
        memcpy(w->key, key, event.key.len);
        return true;
    }
    w->deletes += event.op == TRAFFIC_DELETE && slice_is(value_of(line, " type="), "deleted");
    if (slice_equals((struct slice){w->key, w->read.key.len}, event.key) &&
        (connection == w->connection || event.op == TRAFFIC_DELETE)) /* deletions have no cfd */
        w->holds_read = false;
    watch_events_end(w, sink);
    if (event.op != TRAFFIC_ABSENT) /* a write that was refused */
        sink->take(sink->arg, &event);
    return true;
}
