#include "server/command/stream/stream_idle.h"

#include <stdlib.h>

#include "server/base/check.h"

static int compare_rows(const void *left, const void *right)
{
    const struct stream_pending *a = left, *b = right;
    uint64_t at_a = halves_join(a->delivered), at_b = halves_join(b->delivered);

    return at_a != at_b ? (at_a < at_b ? -1 : 1) : memcmp(a->id, b->id, sizeof a->id);
}

static uint64_t idle_of(const struct stream_pending *row, uint64_t now)
{
    return halves_join(row->delivered) < now ? now - halves_join(row->delivered) : 0;
}

/* Copies the oldest `most` idle rows to `found`, and returns their number. `found` has room for twice as
 * many. When it is full, its newer half is dropped. */
static size_t find_oldest(const struct group_member *m, uint64_t now, uint64_t idle_ms,
                          struct stream_pending *found, size_t most)
{
    const struct stream_pending *row, *bar = NULL;
    struct stream_rows at = {0, 0};
    size_t len = 0;

    while ((row = stream_rows_next(m->w->image, m->group, &at)) != NULL) {
        if (idle_of(row, now) < idle_ms ||
            (bar != NULL && halves_join(row->delivered) >= halves_join(bar->delivered)) ||
            !stream_has(m->w->image, stream_id_kept(row->id)))
            continue;
        found[len++] = *row;
        if (len == 2 * most) {
            qsort(found, len, sizeof *found, compare_rows);
            len = most;
            bar = &found[most - 1];
        }
    }
    qsort(found, len, sizeof *found, compare_rows);
    return len < most ? len : most;
}

void reply_claimed_entry(struct exec *x, struct stream_walk *walk, uint64_t idle_ms, int64_t times)
{
    reply_stream_entry_of(x, walk, 4);
    reply_integer(x, (int64_t)idle_ms);
    reply_integer(x, times);
}

uint64_t stream_idle_claim(struct exec *x, struct group_member *m, uint64_t idle_ms, uint64_t most)
{
    size_t room = most < m->group->pending ? (size_t)most : m->group->pending, len;
    struct stream_pending *found = room > 0 ? malloc(2 * room * sizeof *found) : NULL;
    uint64_t now = stream_now(x);

    if (found == NULL) { /* no row, or no memory */
        if (room > 0)
            m->w->status = STORE_NO_SPACE;
        return 0;
    }
    len = find_oldest(m, now, idle_ms, found, room);
    for (const struct stream_pending *row = found; row < found + len; row++) {
        bool released = stream_pending_is_released(m->w->image, m->group, row);
        struct stream_id id = stream_id_kept(row->id);
        struct stream_walk walk;

        /* the row exists, so this needs no memory */
        CHECK(member_take_over(m, id, now, (uint64_t)row->times + 1));
        m->consumer->active = halves_of(now);
        stream_walk_begin(&walk, m->w->image, id, false);
        CHECK(stream_walk_next(&walk));
        reply_claimed_entry(x, &walk, released ? now : idle_of(row, now), stream_pending_times(row));
    }
    free(found);
    return len;
}

uint64_t stream_idle_wait_ms(const struct exec *x, const uint8_t *image, const struct stream_group *g,
                             uint64_t idle_ms)
{
    uint64_t now = stream_now(x), least = UINT64_MAX;
    const struct stream_pending *row;
    struct stream_rows at = {0, 0};

    while (least > 0 && (row = stream_rows_next((uint8_t *)(uintptr_t)image, g, &at)) != NULL) {
        uint64_t left = idle_of(row, now) < idle_ms ? idle_ms - idle_of(row, now) : 0;

        if (left < least && stream_has(image, stream_id_kept(row->id)))
            least = left;
    }
    return least;
}
