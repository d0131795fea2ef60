#include "server/command/stream/stream_consumer.h"

/* Finds the group and the consumer again after the image has moved. */
static void find_again(struct group_member *m)
{
    m->group = stream_group_find(m->w->image, m->group_name);
    m->consumer = stream_consumer_find(m->w->image, m->group, m->consumer_name);
}

static bool add_consumer(struct group_member *m)
{
    while ((m->consumer = stream_consumer_add(m->w->image, m->group, m->consumer_name)) == NULL) {
        if (!stream_grow(m->w, stream_consumer_wants(m->w->image, m->group, m->consumer_name)))
            return false;
        m->group = stream_group_find(m->w->image, m->group_name);
    }
    m->is_new = true;
    return true;
}

bool member_join(struct group_member *m, struct writing *w, struct slice group, struct slice consumer)
{
    *m = (struct group_member){.w = w, .group_name = group, .consumer_name = consumer};
    if ((m->group = stream_group_find(w->image, group)) == NULL)
        return false;
    m->consumer = stream_consumer_find(w->image, m->group, consumer);
    return m->consumer != NULL || add_consumer(m);
}

bool member_open(struct exec *x, const struct key *key, struct slice group, struct slice consumer,
                 struct writing *w, struct group_member *m)
{
    if (!stream_open(x, key, w))
        return false;
    if (!member_join(m, w, group, consumer)) {
        stream_close(w, NULL);
        return false;
    }
    m->is_new |= stream_consumer_is_hidden(m->consumer);
    m->consumer->seen = halves_of(stream_now(x));
    w->changed = true;
    return true;
}

bool member_take_over(struct group_member *m, struct stream_id id, uint64_t delivered, uint64_t times)
{
    struct stream_pending *row;

    while ((row = stream_pending_give(m->w->image, m->group, id, m->consumer)) == NULL) {
        if (!stream_grow(m->w, stream_pending_wants(m->w->image, m->group)))
            return false;
        find_again(m);
    }
    row->delivered = halves_of(delivered);
    row->times = stream_times_kept(times);
    STEP(m->w->steps, pending, m->group, m->consumer, row);
    return true;
}

bool member_give(struct group_member *m, struct stream_id id)
{
    return member_take_over(m, id, stream_now(m->w->x), 1);
}

bool member_join_nobody(struct group_member *m, struct writing *w, struct slice group)
{
    if (!member_join(m, w, group, slice_of("")))
        return false;
    m->is_new = false;
    m->serial = stream_next_serial(w->image, m->group, m->consumer);
    return true;
}

bool member_release(struct group_member *m, struct stream_id id, uint64_t times)
{
    return member_take_over(m, id, m->serial++, times);
}

void member_note_read(struct group_member *m, struct stream_id id)
{
    const struct stream *s = stream_look(m->w->image);
    struct stream_id deleted = stream_id_kept(s->deleted), last = stream_id_kept(m->group->last);
    uint64_t read = halves_join(m->group->read);

    /* If this is the first entry of the stream, trimming may have removed some that the group has not read.
     */
    if (read != STREAM_READ_UNKNOWN && (stream_id_is_zero(deleted) || stream_id_compare(last, deleted) > 0) &&
        (m->has_read || stream_id_compare(id, stream_end_id(m->w->image, false)) != 0))
        read++;
    else if (s->added > 0)
        read = stream_added_up_to(m->w->image, id);
    m->group->read = halves_of(read);
    stream_id_keep(m->group->last, id);
    m->has_read = true;
}

enum store_status member_close(struct group_member *m)
{
    bool in_place = m->w->image != NULL && m->w->image != m->w->run && m->w->made == NULL;
    enum store_status status;

    if (m->consumer != NULL && m->w->status == STORE_OK) {
        STEP(m->w->steps, group, m->group);
        STEP(m->w->steps, consumer, m->group, m->consumer);
    }
    status = stream_close(m->w, m->is_new ? "xgroup-createconsumer" : NULL);
    m->is_stored = status == STORE_OK || in_place;
    return status;
}

/* ---- how far a group has read ---- */

const struct stream_group *stream_group_look(const uint8_t *image, struct slice name)
{
    return stream_group_find((uint8_t *)(uintptr_t)image, name);
}

uint64_t stream_added_up_to(const uint8_t *image, struct stream_id id)
{
    const struct stream *s = stream_look(image);
    struct stream_id deleted = stream_id_kept(s->deleted), first;
    int to_last = stream_id_compare(id, stream_id_kept(s->last)), to_first;

    if (s->added == 0 || (s->count == 0 && to_last <= 0) || to_last == 0)
        return s->added;
    if (to_last > 0 || (!stream_id_is_zero(id) && stream_id_compare(id, deleted) < 0))
        return STREAM_READ_UNKNOWN;
    first = stream_end_id(image, false);
    to_first = stream_id_compare(id, first);
    if (to_first > 0 || stream_id_compare(deleted, first) >= 0)
        return STREAM_READ_UNKNOWN;
    return s->added - s->count + (to_first == 0);
}

uint64_t stream_group_lag(const uint8_t *image, const struct stream_group *g)
{
    const struct stream *s = stream_look(image);
    struct stream_id deleted = stream_id_kept(s->deleted), last = stream_id_kept(g->last);
    uint64_t read = halves_join(g->read);
    struct stream_id first = stream_end_id(image, false);

    if (s->added == 0 || s->count == 0)
        return 0;
    if (stream_id_compare(last, first) < 0 && stream_id_compare(deleted, first) < 0)
        return s->count;
    if (read == STREAM_READ_UNKNOWN || (!stream_id_is_zero(deleted) && stream_id_compare(last, deleted) <= 0))
        read = stream_added_up_to(image, last);
    return read != STREAM_READ_UNKNOWN ? s->added - read : read;
}
