#include "server/journal/file_clocks.h"

#include <stdlib.h>

#include "server/aof/aof_writer_info.h"
#include "server/base/disk/frame_file.h"
#include "server/journal/replay_inside.h"

static bool add(struct file_clocks *c, size_t *cap, struct file_clock clock)
{
    if (c->len == *cap) {
        struct file_clock *more = realloc(c->all, (*cap = 2 * *cap + 4) * sizeof *more);

        if (more == NULL)
            return false;
        c->all = more;
    }
    c->all[c->len++] = clock;
    return true;
}

/* Each clock has the shift to the next one so far. */
static void sum_shifts(struct file_clocks *c)
{
    int64_t sum = 0;

    for (size_t i = c->len; i-- > 0;) {
        sum += c->all[i].clock.shift_ms;
        sum = sum > REPLAY_TIME_MAX ? REPLAY_TIME_MAX : sum < -REPLAY_TIME_MAX ? -REPLAY_TIME_MAX : sum;
        c->all[i].clock.shift_ms = sum;
    }
}

bool file_clocks_read(struct file_clocks *c, int fd)
{
    struct aof_writer_info last = {0}, info;
    struct frame_reader reader;
    struct file_frame frame;
    enum frame_file_status status = frame_reader_open(&reader, fd);
    size_t cap = 0;
    bool ok = true;

    *c = (struct file_clocks){0};
    reader.skips_records = true;
    while (ok && status == FRAME_FILE_OK && (status = frame_reader_next(&reader, &frame)) == FRAME_FILE_OK) {
        if (frame.kind != FILE_FRAME_OPENED || !aof_writer_info_take(frame.bytes, &info))
            continue;
        if (c->len > 0)
            c->all[c->len - 1].clock.shift_ms = aof_writer_shift_ms(&last, &info);
        ok = add(c, &cap, (struct file_clock){c->len > 0 ? reader.at : 0, {.ignores_wall = info.has_clock}});
        last = info;
    }
    frame_reader_free(&reader);
    info = aof_writer_info_now(~last.process, false);
    if (c->len > 0)
        c->all[c->len - 1].clock.shift_ms = aof_writer_shift_ms(&last, &info);
    sum_shifts(c);
    return ok;
}

void file_clocks_apply(struct file_clocks *c, uint64_t end, struct replay *replay)
{
    for (; c->next < c->len && c->all[c->next].from < end; c->next++)
        replay_set_clock(replay, c->all[c->next].clock);
}

void file_clocks_free(struct file_clocks *c)
{
    free(c->all);
    *c = (struct file_clocks){0};
}
