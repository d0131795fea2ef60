#include "server/command/stream/streams.h"

#include "server/core/hooks.h"

/* ---- changing ---- */

void stream_begin(struct writing *w)
{
    w->len = stream_make(w->run);
    w->image = w->run;
}

bool stream_open(struct exec *x, const struct key *key, struct writing *w)
{
    switch (writing_open(x, key, COLLECTION_STREAM, w)) {
    case ACCESS_REFUSED: return false;
    case ACCESS_FOUND: return true;
    case ACCESS_ABSENT: break;
    }
    stream_begin(w);
    return true;
}

bool stream_grow(struct writing *w, size_t size)
{
    size_t len = w->len;

    if (w->image != w->run)
        return writing_lengthen(w, size);
    if (size == 0 || size > PACKED_MAX) {
        if (!writing_make(w, size))
            return false;
        memcpy(w->image, w->run, len);
    }
    stream_lengthen(w->image, size);
    w->len = size;
    return true;
}

bool stream_drop_entry(struct writing *w, struct stream_id id)
{
    if (!stream_remove(w->image, id))
        return false;
    STEP(w->steps, no_entry, id);
    return true;
}

bool stream_drop_pending(struct writing *w, struct stream_group *group, struct stream_id id)
{
    if (!stream_pending_remove(w->image, group, id))
        return false;
    STEP(w->steps, no_pending, group, id);
    return true;
}

/* Copies a large stream into a smaller block after most of it was removed. If there is no memory, it stays as
 * it is. */
static void shrink_by_copy(struct writing *w)
{
    size_t size = stream_copy_size(w->image, w->len);
    struct blob *copy = blob_new(size);

    if (copy == NULL)
        return;
    stream_copy(copy->data, size, w->image, w->len, NULL);
    w->made = copy;
    w->image = copy->data;
    w->len = size;
}

enum store_status stream_close(struct writing *w, const char *event)
{
    const struct command *running = w->x->running, as_event = {.name = event, .group = "stream"};
    struct exec *x = w->x;
    enum store_status status;

    if (running != NULL)
        x->running = event != NULL ? &as_event : NULL;
    if (w->changed && w->image == w->run)
        w->len = stream_cut(w->image);
    else if (w->changed && w->image != NULL && w->made == NULL && stream_is_loose(w->image) &&
             !stream_is_small(w->image))
        shrink_by_copy(w);
    status = writing_close(w);
    x->running = running;
    return status;
}

void stream_tell(struct exec *x, const struct key *key, const char *event)
{
    const struct command *running = x->running, as_event = {.name = event, .group = "stream"};

    if (running == NULL)
        return;
    x->running = &as_event; // cppcheck-suppress autoVariables ; put back below
    hooks.key_event(x->server, x, key->db, key_slice(key), (struct store_change){.kind = CHANGE_WRITTEN});
    x->running = running;
}

/* ---- IDs ---- */

static bool parse_part(struct slice text, uint64_t *number)
{
    uint64_t v = 0;

    if (text.len == 0)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        unsigned digit = text.data[i] - (unsigned)'0';

        if (digit > 9 || v > (UINT64_MAX - digit) / 10)
            return false;
        v = v * 10 + digit;
    }
    *number = v;
    return true;
}

bool parse_stream_id(struct slice word, uint64_t seq, struct stream_id *id)
{
    const uint8_t *dash = word.len > 0 ? memchr(word.data, '-', word.len) : NULL;
    size_t ms = dash != NULL ? (size_t)(dash - word.data) : word.len;

    id->seq = seq;
    return parse_part((struct slice){word.data, ms}, &id->ms) &&
           (dash == NULL || parse_part((struct slice){dash + 1, word.len - ms - 1}, &id->seq));
}

static bool is_invalid(struct exec *x)
{
    return reply_error(x, "ERR Invalid stream ID specified as stream command argument");
}

bool read_stream_id(struct exec *x, struct slice word, uint64_t seq, struct stream_id *id)
{
    return parse_stream_id(word, seq, id) || is_invalid(x);
}

static bool read_end(struct exec *x, struct slice word, uint64_t seq, struct stream_id *id, bool *excluded)
{
    *excluded = word.len > 1 && word.data[0] == '(';
    if (*excluded)
        return read_stream_id(x, (struct slice){word.data + 1, word.len - 1}, seq, id);
    if (slice_is(word, "-"))
        *id = (struct stream_id){0, 0};
    else if (slice_is(word, "+"))
        *id = STREAM_ID_MAX;
    else
        return read_stream_id(x, word, seq, id);
    return true;
}

bool read_stream_start(struct exec *x, struct slice word, struct stream_id *id)
{
    bool excluded;

    if (!read_end(x, word, 0, id, &excluded))
        return false;
    if (!excluded || stream_id_up(id))
        return true;
    return reply_error(x, "ERR invalid start ID for the interval");
}

bool read_stream_range(struct exec *x, struct slice start, struct slice end, struct stream_id range[2])
{
    bool excluded;

    if (!read_stream_start(x, start, &range[0]) || !read_end(x, end, UINT64_MAX, &range[1], &excluded))
        return false;
    if (!excluded || stream_id_down(&range[1]))
        return true;
    return reply_error(x, "ERR invalid end ID for the interval");
}

uint64_t stream_now(const struct exec *x)
{
    int64_t ms = clock_to_unix(x->now).ms;

    return ms > 0 ? (uint64_t)ms : 0;
}

/* ---- replies ---- */

size_t stream_id_print(uint8_t text[STREAM_ID_TEXT], struct stream_id id)
{
    size_t len = u64_to_text(text, id.ms);

    text[len++] = '-';
    return len + u64_to_text(text + len, id.seq);
}

void reply_stream_id(struct exec *x, struct stream_id id)
{
    uint8_t text[STREAM_ID_TEXT];

    reply_bulk(x, (struct slice){text, stream_id_print(text, id)});
}

void reply_stream_entry(struct exec *x, struct stream_walk *walk)
{
    reply_stream_entry_of(x, walk, 2);
}

void reply_stream_entry_of(struct exec *x, struct stream_walk *walk, size_t parts)
{
    struct slice field, value;

    reply_array(x, parts);
    reply_stream_id(x, walk->id);
    reply_array(x, 2 * (size_t)walk->pairs);
    while (walk->pairs > 0) {
        stream_walk_pair(walk, &field, &value);
        reply_bulk(x, field);
        reply_bulk(x, value);
    }
}

void reply_stream_range(struct exec *x, const uint8_t *image, const struct stream_id range[2], uint64_t most,
                        bool back)
{
    size_t mark = reply_array_open(x);
    struct stream_walk walk;
    uint64_t count = 0;

    stream_walk_begin(&walk, image, range[back], back);
    while (count < most && stream_walk_next(&walk) &&
           (back ? stream_id_compare(walk.id, range[0]) >= 0 : stream_id_compare(walk.id, range[1]) <= 0)) {
        reply_stream_entry(x, &walk);
        count++;
    }
    reply_array_close(x, mark, count);
}

bool reply_stream_one(struct exec *x, const uint8_t *image, struct stream_id id)
{
    struct stream_walk walk;

    stream_walk_begin(&walk, image, id, false);
    if (!stream_walk_next(&walk) || stream_id_compare(walk.id, id) != 0)
        return false;
    reply_stream_entry(x, &walk);
    return true;
}
