#include "server/command/dump/stream_payload.h"

#include <stdlib.h>

#include "server/command/dump/rdb.h"
#include "server/command/stream/stream_consumer.h"

enum { REMOVED = 1, SAME_FIELDS = 2 }; /* flags of an entry */

/* ---- writing ---- */

static void put_id(struct out *to, struct stream_id id)
{
    rdb_write_length(to, id.ms);
    rdb_write_length(to, id.seq);
}
static void put_time(struct out *to, struct halves time)
{
    out_append(to, &time, sizeof time);
}

/* A listpack that is being written. */
struct pack {
    struct out bytes;
    uint32_t items;
};

static void put_item(struct pack *p, struct slice text)
{
    uint8_t *to = out_room(&p->bytes, text.len + RDB_ITEM_MAX);

    if (to != NULL)
        out_commit(&p->bytes, rdb_put_item(to, text));
    p->items++;
}
static void put_number(struct pack *p, uint64_t number)
{
    uint8_t *to = out_room(&p->bytes, RDB_ITEM_MAX);

    if (to != NULL)
        out_commit(&p->bytes, rdb_put_integer_item(to, (int64_t)number));
    p->items++;
}

static void begin_pack(struct pack *p, const struct stream_walk *walk, uint32_t count,
                       struct stream_names *names)
{
    stream_walk_names(walk, names);
    out_clear(&p->bytes, SIZE_MAX);
    p->items = 0;
    out_append(&p->bytes, "      ", RDB_LISTPACK_HEAD);
    put_number(p, count);
    put_number(p, 0); /* number of removed entries */
    put_number(p, names->left);
    while (names->left > 0)
        put_item(p, stream_names_next(names));
    put_number(p, 0);
}

static void put_entry(struct pack *p, struct stream_walk *walk, struct stream_id first)
{
    uint32_t before = p->items;
    struct slice field, value;

    put_number(p, walk->named ? 0 : SAME_FIELDS);
    put_number(p, walk->id.ms - first.ms);
    put_number(p, walk->id.seq - first.seq);
    if (walk->named)
        put_number(p, walk->pairs);
    while (walk->pairs > 0) {
        stream_walk_pair(walk, &field, &value);
        if (walk->named)
            put_item(p, field);
        put_item(p, value);
    }
    put_number(p, p->items - before);
}

static void put_packs(struct out *to, const uint8_t *image)
{
    struct pack p = {.bytes = {.limit = to->limit}};
    struct stream_walk walk;
    bool more;

    rdb_write_length(to, stream_look(image)->chunks.len);
    stream_walk_begin(&walk, image, (struct stream_id){0, 0}, false);
    for (more = stream_walk_next(&walk); more && !to->failed;) {
        uint8_t id[STREAM_ID_BYTES], *end;
        struct stream_names names;
        uint32_t count = walk.left + 1;

        begin_pack(&p, &walk, count, &names);
        for (; count > 0; count--) {
            put_entry(&p, &walk, names.first);
            more = stream_walk_next(&walk);
        }
        if ((end = out_room(&p.bytes, 1)) != NULL)
            out_commit(&p.bytes, rdb_end_listpack(p.bytes.data, end, p.items));
        stream_id_keep(id, names.first);
        rdb_write_text(to, (struct slice){id, sizeof id});
        rdb_write_text(to, (struct slice){p.bytes.data, p.bytes.len});
        to->failed = to->failed || p.bytes.failed;
        to->over = to->over || p.bytes.over;
    }
    out_free(&p.bytes);
}

/* The pending entries of a group that are written. */
struct rows {
    uint8_t *image;
    const struct stream_group *group;
    pending_filter *wants;                  /* NULL: all */
    const struct stream_consumer *consumer; /* NULL: of all consumers */
    struct stream_rows at;
    struct stream_own_rows own; /* used instead of `at` if there is a consumer */
};

static const struct stream_pending *next_row(struct rows *rows)
{
    const struct stream_pending *row;

    do
        row = rows->consumer != NULL ? stream_own_rows_next(rows->image, rows->group, &rows->own)
                                     : stream_rows_next(rows->image, rows->group, &rows->at);
    while (row != NULL && rows->wants != NULL && !rows->wants(rows->image, rows->group, row));
    return row;
}

static uint64_t count_rows(struct rows rows)
{
    uint64_t count = 0;

    if (rows.wants == NULL)
        return rows.consumer != NULL ? rows.consumer->pending : rows.group->pending;
    while (next_row(&rows) != NULL)
        count++;
    return count;
}

static void put_group(struct out *to, uint8_t *image, const struct stream_group *g, pending_filter *wants)
{
    struct rows rows = {.image = image, .group = g, .wants = wants};
    const struct stream_pending *row;

    rdb_write_text(to, stream_group_name(g));
    put_id(to, stream_id_kept(g->last));
    rdb_write_length(to, halves_join(g->read));
    rdb_write_length(to, count_rows(rows));
    while ((row = next_row(&rows)) != NULL) {
        out_append(to, row->id, sizeof row->id);
        put_time(to, row->delivered);
        rdb_write_length(to, (uint64_t)stream_pending_times(row));
    }
    rdb_write_length(to, g->consumers_len);
    while ((rows.consumer = stream_consumer_next(image, g, rows.consumer)) != NULL) {
        rows.own = stream_own_rows_from(image, g, rows.consumer, (struct stream_id){0, 0});
        rdb_write_text(to, stream_consumer_name(rows.consumer));
        put_time(to, rows.consumer->seen);
        rdb_write_length(to, count_rows(rows));
        while ((row = next_row(&rows)) != NULL)
            out_append(to, row->id, sizeof row->id);
    }
}

static void put_groups(struct out *to, const uint8_t *image, pending_filter *wants)
{
    const struct stream_group *g = NULL;

    rdb_write_length(to, stream_look(image)->groups_len);
    while ((g = stream_group_next(image, g)) != NULL)
        put_group(to, (uint8_t *)(uintptr_t)image, g, wants);
}

void stream_payload_put(struct out *to, const uint8_t *image)
{
    const struct stream *s = stream_look(image);

    put_packs(to, image);
    rdb_write_length(to, s->count);
    put_id(to, stream_id_kept(s->last));
    put_id(to, stream_end_id(image, false));
    put_id(to, stream_id_kept(s->deleted));
    rdb_write_length(to, s->added);
    put_groups(to, image, NULL);
}

void stream_payload_put_groups(struct out *to, const uint8_t *image, pending_filter *wants)
{
    rdb_write_length(to, 0);    /* packs */
    rdb_write_length(to, 0);    /* entries */
    for (int i = 0; i < 3; i++) /* the last, the first and the highest deleted ID */
        put_id(to, (struct stream_id){0, 0});
    rdb_write_length(to, 0); /* added entries */
    put_groups(to, image, wants);
}

/* ---- reading ---- */

static bool read_id(struct rdb_in *in, struct stream_id *id)
{
    return rdb_length(in, &id->ms) && rdb_length(in, &id->seq);
}
static bool read_raw_id(struct rdb_in *in, struct stream_id *id)
{
    const uint8_t *bytes = rdb_take(in, STREAM_ID_BYTES);

    if (bytes != NULL)
        *id = stream_id_kept(bytes);
    return bytes != NULL;
}

/* Words that were read from a listpack: either the field names that most of its entries share, or the names
 * and values of one entry. `texts` also contains the digits of words that were numbers. */
struct words {
    struct slice *words;
    struct rdb_text *texts;
    size_t room;
};

static bool make_room(struct words *w, size_t count)
{
    struct rdb_text *texts;
    struct slice *words;

    if (count <= w->room)
        return true;
    if ((words = realloc(w->words, count * sizeof *words)) != NULL)
        w->words = words;
    if ((texts = realloc(w->texts, count * sizeof *texts)) != NULL)
        w->texts = texts;
    if (words != NULL && texts != NULL)
        w->room = count;
    return words != NULL && texts != NULL;
}

static bool next_word(struct rdb_items *items, struct words *w, size_t i)
{
    return rdb_items_next(items, &w->texts[i]) == 1;
}

static bool next_number(struct rdb_items *items, int64_t *number)
{
    struct rdb_text text;

    return rdb_items_next(items, &text) == 1 && slice_to_i64(text.bytes, number);
}

static bool add(struct writing *w, struct stream_id id, struct words *words, size_t pairs)
{
    if (stream_id_compare(id, stream_id_kept(stream_look(w->image)->last)) <= 0)
        return false;
    while (!stream_add(w->image, id, words->words, (uint32_t)pairs))
        if (!stream_grow(w, stream_add_wants(w->image, words->words, (uint32_t)pairs)))
            return false;
    return true;
}

/* Reads an entry. If it has the same fields as most others, their names are taken from `names`. */
static bool read_entry(struct rdb_items *items, struct writing *w, struct stream_id first,
                       const struct words *names, size_t fields, struct words *words, int64_t flags)
{
    bool same = (flags & SAME_FIELDS) != 0;
    int64_t ms, seq, pairs = (int64_t)fields, items_len;

    if (!next_number(items, &ms) || !next_number(items, &seq) || (!same && !next_number(items, &pairs)) ||
        pairs <= 0 || (uint64_t)pairs > rdb_left(&items->in) || !make_room(words, 2 * (size_t)pairs))
        return false;
    for (size_t i = 0; i < (size_t)pairs; i++) {
        if ((!same && !next_word(items, words, 2 * i)) || !next_word(items, words, 2 * i + 1))
            return false;
        words->words[2 * i] = same ? names->texts[i].bytes : words->texts[2 * i].bytes;
        words->words[2 * i + 1] = words->texts[2 * i + 1].bytes;
    }
    if (!next_number(items, &items_len))
        return false;
    first.ms += (uint64_t)ms;
    first.seq += (uint64_t)seq;
    return (flags & REMOVED) || add(w, first, words, (size_t)pairs);
}

static bool read_items(struct rdb_items *items, struct writing *w, struct stream_id first,
                       struct words *names, struct words *words)
{
    int64_t count, removed, fields, end, flags;
    struct rdb_text text;
    int next;

    if (!next_number(items, &count) || !next_number(items, &removed) || !next_number(items, &fields) ||
        fields <= 0 || (uint64_t)fields > rdb_left(&items->in) || !make_room(names, (size_t)fields))
        return false;
    for (size_t i = 0; i < (size_t)fields; i++)
        if (!next_word(items, names, i))
            return false;
    if (!next_number(items, &end) || end != 0)
        return false;
    while ((next = rdb_items_next(items, &text)) == 1)
        if (!slice_to_i64(text.bytes, &flags) ||
            !read_entry(items, w, first, names, (size_t)fields, words, flags))
            return false;
    return next == 0;
}

static bool read_packs(struct rdb_in *in, struct writing *w)
{
    struct words names = {0}, words = {0};
    uint64_t count;
    bool valid = rdb_length(in, &count);

    for (; valid && count > 0; count--) {
        struct rdb_text id = {.owned = NULL}, pack = {.owned = NULL};
        struct rdb_items items;

        valid = rdb_text(in, &id) && id.bytes.len == STREAM_ID_BYTES && rdb_text(in, &pack) &&
                rdb_items_begin(&items, RDB_LISTPACK, pack.bytes) &&
                read_items(&items, w, stream_id_kept(id.bytes.data), &names, &words);
        rdb_text_free(&id);
        rdb_text_free(&pack);
    }
    free(names.words);
    free(names.texts);
    free(words.words);
    free(words.texts);
    return valid;
}

/* The payload contains pending entries twice: in a list with times, and for each consumer. This function
 * skips them in the first pass. */
static bool skip_pending(struct rdb_in *in, uint64_t count)
{
    struct stream_id id;
    uint64_t ignored;

    for (; count > 0; count--)
        if (!read_raw_id(in, &id) || !rdb_u64(in, &ignored) || !rdb_length(in, &ignored))
            return false;
    return true;
}

static bool note_times(struct rdb_in *in, uint64_t count, struct writing *w, const struct stream_group *g)
{
    struct stream_pending *row;
    uint64_t delivered, times;
    struct stream_id id;

    for (; count > 0; count--) {
        if (!read_raw_id(in, &id) || !rdb_u64(in, &delivered) || !rdb_length(in, &times) ||
            (row = stream_pending_find(w->image, g, id)) == NULL)
            return false;
        if (!stream_pending_is_released(w->image, g, row))
            row->delivered = halves_of(delivered);
        row->times = stream_times_kept(times);
    }
    return true;
}

/* Reads the IDs of some pending entries, and gives these entries to a consumer, or releases them. */
static bool read_pending(struct rdb_in *in, uint64_t count, struct group_member *m, bool released)
{
    struct stream_id id;
    bool valid = true;

    for (; valid && count > 0; count--)
        valid = read_raw_id(in, &id) && stream_pending_find(m->w->image, m->group, id) == NULL &&
                (released ? member_release(m, id, 0) : member_give(m, id));
    return valid;
}

static bool read_consumer(struct rdb_in *in, uint8_t type, struct writing *w, struct slice group)
{
    struct rdb_text name = {.owned = NULL};
    uint64_t seen, active = 0, count;
    struct group_member m;
    bool valid = rdb_text(in, &name) && rdb_u64(in, &seen) &&
                 (type < PAYLOAD_STREAM_7_2 || rdb_u64(in, &active)) && rdb_length(in, &count);

    if (valid && (valid = member_join(&m, w, group, name.bytes))) {
        m.consumer->seen = halves_of(seen);
        if (type < PAYLOAD_STREAM_7_2)
            active = seen;
        m.consumer->active = halves_of(active != UINT64_MAX ? active : 0); /* -1: never */
        valid = read_pending(in, count, &m, false);
    }
    rdb_text_free(&name);
    return valid;
}

static bool read_released(struct rdb_in *in, struct writing *w, struct slice group)
{
    struct group_member m;
    uint64_t count;

    if (!rdb_length(in, &count))
        return false;
    return count == 0 || (member_join_nobody(&m, w, group) && read_pending(in, count, &m, true));
}

static bool read_group(struct rdb_in *in, uint8_t type, struct writing *w)
{
    struct rdb_text name = {.owned = NULL};
    uint64_t read = STREAM_READ_UNKNOWN, pending, consumers;
    struct stream_group *g = NULL;
    struct rdb_in times;
    struct stream_id last;
    bool valid = rdb_text(in, &name) && read_id(in, &last) &&
                 (type == PAYLOAD_STREAM_5 || rdb_length(in, &read)) && rdb_length(in, &pending) &&
                 stream_group_find(w->image, name.bytes) == NULL;

    times = *in;
    valid = valid && skip_pending(in, pending) && rdb_length(in, &consumers);
    while (valid && (g = stream_group_add(w->image, name.bytes)) == NULL)
        valid = stream_grow(w, stream_group_wants(w->image, name.bytes));
    if (valid) {
        stream_id_keep(g->last, last);
        g->read = halves_of(type == PAYLOAD_STREAM_5 ? stream_added_up_to(w->image, last) : read);
        for (; valid && consumers > 0; consumers--)
            valid = read_consumer(in, type, w, name.bytes);
        valid = valid && (type < PAYLOAD_STREAM_8_8 || read_released(in, w, name.bytes));
        g = stream_group_find(w->image, name.bytes);
        valid = valid && g->pending == pending && note_times(&times, pending, w, g);
    }
    rdb_text_free(&name);
    return valid;
}

static bool skip_text(struct rdb_in *in)
{
    struct rdb_text text = {.owned = NULL};
    bool valid = rdb_text(in, &text);

    rdb_text_free(&text);
    return valid;
}

/* Skips two settings, the ids that each producer has sent with their entries, and two counters. */
static bool skip_producers(struct rdb_in *in)
{
    uint64_t ignored, producers, ids;
    struct stream_id entry;

    if (!rdb_length(in, &ignored) || !rdb_length(in, &ignored) || !rdb_length(in, &producers))
        return false;
    for (; producers > 0; producers--) {
        if (!skip_text(in) || !rdb_length(in, &ids))
            return false;
        for (; ids > 0; ids--)
            if (!skip_text(in) || !read_id(in, &entry))
                return false;
    }
    return rdb_length(in, &ignored) && rdb_length(in, &ignored);
}

bool stream_payload_read(struct slice payload, struct writing *w)
{
    struct rdb_in in = {payload.data + 1, payload.data + payload.len - PAYLOAD_TAIL};
    struct stream_id last, first, deleted = {0, 0};
    uint8_t type = payload.data[0];
    uint64_t count, added, groups;
    struct stream *s;

    stream_begin(w);
    w->changed = true;
    if (!read_packs(&in, w) || !rdb_length(&in, &count) || !read_id(&in, &last) ||
        count != stream_look(w->image)->count ||
        stream_id_compare(last, stream_id_kept(stream_look(w->image)->last)) < 0)
        return false;
    added = count;
    if (type != PAYLOAD_STREAM_5 &&
        (!read_id(&in, &first) || !read_id(&in, &deleted) || !rdb_length(&in, &added)))
        return false;
    if (added < count || !rdb_length(&in, &groups))
        return false;
    s = stream_head(w->image);
    stream_id_keep(s->last, last);
    stream_id_keep(s->deleted, deleted);
    s->added = added;
    for (; groups > 0; groups--)
        if (!read_group(&in, type, w))
            return false;
    return (type < PAYLOAD_STREAM_8_6 || skip_producers(&in)) && rdb_left(&in) == 0;
}
