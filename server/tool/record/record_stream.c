/* record_stream.c - hiredis only connects and logs in. The lines are read from the socket, because hiredis
 * would copy each of them, and does not speak memcached's protocol. */
#include "server/tool/record/record_stream.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/tool/import/must.h"
#include "server/traffic/monitor_events.h"

enum { READ_BYTES = 256 * 1024, LINE_BYTES_MAX = 1 << 30 };

static bool fail(struct record_stream *s, const char *why)
{
    snprintf(s->why, sizeof s->why, "%s", why);
    return false;
}

/* The clocks of the nodes may differ. If they seem to agree, they get the same offset, so that a miss at a
 * replica stays before its fill at the master. */
static void set_offset(struct record_stream *s, int64_t time_us)
{
    enum { DELAY_MS_MAX = 1000 };
    struct record_clock *common = s->common_clock;
    int64_t own_ms = clock_ticks_ms() - s->setup->start_ms - time_us / 1000;

    if (!common->is_set)
        *common = (struct record_clock){true, own_ms};
    s->clock =
        llabs(own_ms - common->offset_ms) < DELAY_MS_MAX ? *common : (struct record_clock){true, own_ms};
    s->clock.offset_ms -= s->is_replica;
}

static void take_event(void *arg, const struct traffic_event *event)
{
    struct record_stream *s = arg;
    struct traffic_event row = *event;

    if (s->is_behind) /* packing the value would take time */
        row.value.len = 0;
    if (s->setup->forwards && event->may_repeat && !record_probe_serves(s->probe, event->key))
        return;
    if (s->is_replica && event->op != TRAFFIC_GET)
        return;
    if (!s->clock.is_set)
        set_offset(s, event->time_us);
    if (record_file_add(s->setup->file, event->time_us / 1000 + s->clock.offset_ms, &row))
        record_probe_look_up(s->probe, event->db, event->key);
}

bool record_stream_open(struct record_stream *s, const struct record_setup *setup, struct node node)
{
    char ignored[VALUE_MAX];
    redisReply *id;

    *s = (struct record_stream){.setup = setup, .node = node, .sink = {.take = take_event, .arg = s}};
    if ((s->probe = record_probe_new(setup, node, s->why)) == NULL)
        return false;
    if (!try_link(&s->node))
        return fail(s, ((redisContext *)must_have(s->node.link))->errstr);
    if (setup->server == RECORD_MEMCACHED)
        return true;
    freeReplyObject(try_asking(&s->node, 3, (const char *[]){"CLIENT", "SETNAME", "corral-record"}, ignored));
    id = try_asking(&s->node, 2, (const char *[]){"CLIENT", "ID"}, ignored);
    s->client_id = id != NULL ? id->integer : 0;
    freeReplyObject(id);
    return true;
}

int record_stream_fd(const struct record_stream *s)
{
    return s->node.link->fd;
}

/* Reads the reply byte by byte, because the first requests may follow it at once. */
static bool is_accepted(struct record_stream *s, const char *command)
{
    size_t len = 0;
    char c = '\0';

    dprintf(record_stream_fd(s), "%s\r\n", command);
    while (read(record_stream_fd(s), &c, 1) == 1 && c != '\n')
        if (c != '\r' && len + 1 < sizeof s->why)
            s->why[len++] = c;
    s->why[len] = '\0';
    if (c != '\n')
        return fail(s, "it does not answer");
    return strcmp(s->why, "+OK") == 0 || strcmp(s->why, "OK") == 0;
}

bool record_stream_begin(struct record_stream *s)
{
    if (s->setup->server != RECORD_MEMCACHED)
        return is_accepted(s, "*1\r\n$7\r\nMONITOR");
    return is_accepted(s, "watch fetchers mutations deletions") || is_accepted(s, "watch fetchers mutations");
}

static void take_line(struct record_stream *s, uint8_t *text, size_t len)
{
    len -= len > 0 && text[len - 1] == '\r';
    if (s->setup->server == RECORD_MEMCACHED)
        watch_events(&s->watch, (struct slice){text, len}, &s->sink);
    else if (!monitor_line_read(&s->line, text, len))
        s->sink.lost++;
    else if (!slice_equals(s->line.words[0].text, slice_of(RECORD_OWN_PTTL)))
        monitor_events(&s->line, &s->sink);
}

bool record_stream_read(struct record_stream *s)
{
    uint8_t *line, *at, *end, *stop;
    ssize_t got;

    if (s->held >= LINE_BYTES_MAX)
        return fail(s, "it has sent a line of more than 1 GiB");
    if (s->room - s->held < READ_BYTES) {
        s->room = 2 * s->room + READ_BYTES;
        s->buffer = must_have(realloc(s->buffer, s->room));
    }
    got = recv(record_stream_fd(s), s->buffer + s->held, READ_BYTES, MSG_DONTWAIT);
    if (record_probe_failure(s->probe) != NULL)
        return fail(s, record_probe_failure(s->probe));
    if (got < 0)
        return errno == EAGAIN || errno == EINTR || fail(s, strerror(errno));
    if (got == 0)
        return fail(s, "the server has closed the connection");
    s->bytes += (uint64_t)got;
    s->is_behind = got == READ_BYTES;
    line = s->buffer;
    at = line + s->held;
    for (end = at + got; (stop = memchr(at, '\n', (size_t)(end - at))) != NULL; line = at = stop + 1)
        take_line(s, line, (size_t)(stop - line));
    s->held = (size_t)(end - line);
    if (line != s->buffer)
        memmove(s->buffer, line, s->held);
    return true;
}

void record_stream_end(struct record_stream *s)
{
    watch_events_end(&s->watch, &s->sink);
    redisFree(s->node.link);
    s->node.link = NULL;
}

void record_stream_free(struct record_stream *s)
{
    record_probe_free(&s->probe);
    redisFree(s->node.link);
    monitor_line_clear(&s->line);
    free(s->buffer);
    free(s->host);
}
