/* entries.c - XADD, XRANGE, XDEL, XTRIM and similar commands: add, read and remove entries of a stream. */
#include "server/command/collection/long_reply.h"
#include "server/command/handlers.h"
#include "server/command/stream/stream_refs.h"

/* ---- trimming ---- */

struct trim_words {
    struct stream_trim trim;
    enum stream_refs refs;
    bool trims, limited; /* `trims`: there is a MAXLEN or MINID; `limited`: there is a LIMIT */
};

static bool read_count(struct exec *x, struct slice word, const char *negative, uint64_t *count)
{
    int64_t number;

    if (!slice_to_i64(word, &number))
        return reply_not_integer(x);
    *count = (uint64_t)number;
    return number >= 0 || reply_err(x, negative);
}

/* Reads the option at argument *i, and moves *i to its last argument. Sets *known to false if it is no such
 * option. Returns false if it has replied with an error. */
static bool read_trim_word(struct exec *x, const struct request *rq, uint32_t *i, struct trim_words *t,
                           bool *known)
{
    bool by_length = slice_is(rq->argv[*i], "maxlen"), by_id = slice_is(rq->argv[*i], "minid");
    uint32_t left = rq->argc - 1 - *i;

    *known = left > 0 && (by_length || by_id || slice_is(rq->argv[*i], "limit"));
    if (!*known) {
        *known = stream_refs_read(rq->argv[*i], &t->refs);
        return true;
    }
    ++*i;
    if (!by_length && !by_id) {
        t->limited = true;
        return read_count(x, rq->argv[*i], "The LIMIT argument must be >= 0.", &t->trim.limit);
    }
    if (t->trims)
        return reply_err(x, "syntax error, MAXLEN and MINID options at the same time are not compatible");
    t->trims = true;
    t->trim.by_id = by_id;
    t->trim.chunks = left > 1 && slice_is(rq->argv[*i], "~");
    *i += t->trim.chunks || (left > 1 && slice_is(rq->argv[*i], "="));
    return by_id ? read_stream_id(x, rq->argv[*i], 0, &t->trim.id)
                 : read_count(x, rq->argv[*i], "The MAXLEN argument must be >= 0.", &t->trim.keep);
}

static bool settle_trim(struct exec *x, struct trim_words *t)
{
    enum { CHUNKS_AT_ONCE = 100 }; /* number of whole chunks to remove if there is no LIMIT */

    if (t->trim.limit > 0 && !t->trims)
        return reply_err(x, "syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (t->limited && !t->trim.chunks)
        return reply_err(x, "syntax error, LIMIT cannot be used without the special ~ option");
    if (!t->limited && t->trim.chunks)
        t->trim.limit = CHUNKS_AT_ONCE * STREAM_CHUNK_ENTRIES;
    return true;
}

static uint64_t trim(struct writing *w, const struct trim_words *t)
{
    uint64_t removed = t->trims ? stream_refs_trim(w, t->refs, &t->trim) : 0;

    w->changed = w->changed || removed > 0;
    return removed;
}

void cmd_xtrim(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct trim_words t = {0};
    uint64_t removed = 0;
    struct writing w;

    for (uint32_t i = 2; i < rq->argc; i++) {
        bool known;

        if (!read_trim_word(x, rq, &i, &t, &known))
            return;
        if (!known) {
            reply_syntax_error(x);
            return;
        }
    }
    if (!t.trims && t.trim.limit == 0)
        reply_err(x, "syntax error, XTRIM must be called with a trimming strategy");
    else if (settle_trim(x, &t) && stream_open(x, &key, &w)) {
        removed = trim(&w, &t);
        stream_close(&w, "xtrim");
        reply_integer(x, (int64_t)removed);
    }
}

/* ---- XADD ---- */

struct add_words {
    struct trim_words trim;
    bool only_there; /* the option NOMKSTREAM was given */
    enum { ID_BY_CLOCK, ID_BY_MS, ID_GIVEN } form;
    struct stream_id id;
    uint32_t first; /* the argument of the first field */
};

/* Reads the ID of a new entry: `*`, `1526919030474-*`, or a complete ID. */
static bool read_new_id(struct exec *x, struct slice word, struct add_words *a)
{
    if (slice_is(word, "*")) {
        a->form = ID_BY_CLOCK;
        return true;
    }
    if (word.len > 2 && memcmp(word.data + word.len - 2, "-*", 2) == 0) {
        a->form = ID_BY_MS;
        return read_stream_id(x, (struct slice){word.data, word.len - 2}, 0, &a->id);
    }
    a->form = ID_GIVEN;
    return read_stream_id(x, word, 0, &a->id);
}

static bool read_add(struct exec *x, const struct request *rq, struct add_words *a)
{
    uint32_t i = 2;

    *a = (struct add_words){0};
    for (; i < rq->argc; i++) {
        bool known;

        if (!read_trim_word(x, rq, &i, &a->trim, &known))
            return false;
        if (slice_is(rq->argv[i], "nomkstream"))
            a->only_there = true;
        else if (!known)
            break;
    }
    if ((i < rq->argc && !read_new_id(x, rq->argv[i], a)) || !settle_trim(x, &a->trim))
        return false;
    a->first = i + 1;
    if (a->first >= rq->argc || (rq->argc - a->first) % 2 != 0)
        return reply_wrong_arity(x, "xadd");
    return a->form != ID_GIVEN || !stream_id_is_zero(a->id) ||
           reply_err(x, "The ID specified in XADD must be greater than 0-0");
}

/* Calculates the ID of the new entry, which must be higher than the last one. Returns false if it has replied
 * with an error. */
static bool next_id(struct exec *x, const struct add_words *a, struct stream_id last, struct stream_id *id)
{
    uint64_t now = stream_now(x);

    if (stream_id_compare(last, STREAM_ID_MAX) == 0)
        return reply_err(x, "The stream has exhausted the last possible ID, unable to add more items");
    *id = a->form == ID_BY_CLOCK ? (struct stream_id){now, 0} : a->id;
    if (a->form == ID_BY_CLOCK && now <= last.ms) {
        *id = last;
        stream_id_up(id);
    } else if (a->form == ID_BY_MS && id->ms == last.ms) {
        id->seq = last.seq + 1; /* 0 if the stream has no entry yet */
    }
    return stream_id_compare(*id, last) > 0 ||
           reply_err(x, "The ID specified in XADD is equal or smaller than the target stream top item");
}

static bool add(struct writing *w, struct stream_id id, const struct slice *words, uint32_t pairs)
{
    STEP(w->steps, entry, id, words, pairs);
    while (!stream_add(w->image, id, words, pairs))
        if (!stream_grow(w, stream_add_wants(w->image, words, pairs)))
            return false;
    w->changed = true;
    return true;
}

void cmd_xadd(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum store_status status;
    struct stream_id id;
    struct add_words a;
    bool added, trimmed;
    struct writing w;

    if (!read_add(x, rq, &a) || !stream_open(x, &key, &w))
        return;
    if (a.only_there && !stream_was_there(&w)) {
        stream_close(&w, NULL);
        reply_null(x);
        return;
    }
    if (!next_id(x, &a, stream_id_kept(stream_look(w.image)->last), &id)) {
        stream_close(&w, NULL);
        return;
    }
    added = add(&w, id, rq->argv + a.first, (rq->argc - a.first) / 2);
    trimmed = added && trim(&w, &a.trim) > 0;
    status = stream_close(&w, "xadd");
    if (!added || status != STORE_OK) {
        reply_store_refused(x, status);
        return;
    }
    if (trimmed)
        stream_tell(x, &key, "xtrim");
    reply_stream_id(x, id);
}

/* ---- reading ---- */

void cmd_xlen(struct exec *x, struct request *rq)
{
    reply_member_count(x, rq, COLLECTION_STREAM);
}

struct entries {
    struct stream_walk walk;
    uint64_t count;
};

static bool reply_some_entries(struct exec *x, void *rest, size_t most)
{
    struct entries *e = rest;

    while (e->count > 0 && stream_walk_next(&e->walk)) {
        reply_stream_entry(x, &e->walk);
        e->count--;
        if (x->out->len >= most)
            break;
    }
    return e->count > 0;
}

/* Like reply_stream_range(), for a range that may be long. The array begins with its length, so the entries
 * are counted first. */
static void reply_long_range(struct exec *x, const struct reading *r, const struct stream_id range[2],
                             uint64_t most, bool back)
{
    struct entries e = {.count = 0};

    stream_walk_begin(&e.walk, r->image, range[back], back);
    while (e.count < most && stream_walk_next(&e.walk) &&
           (back ? stream_id_compare(e.walk.id, range[0]) >= 0 : stream_id_compare(e.walk.id, range[1]) <= 0))
        e.count++;
    reply_array(x, e.count);
    if (e.count == 0)
        return;
    stream_walk_begin(&e.walk, r->image, range[back], back);
    long_reply(x, reading_blob(r), reply_some_entries, &e, sizeof e);
}

static void reply_entries(struct exec *x, const struct request *rq, bool back)
{
    enum { FEW = 1000 };
    struct stream_id range[2];
    int64_t count = INT64_MAX;
    struct reading r;

    if (!read_stream_range(x, rq->argv[back ? 3 : 2], rq->argv[back ? 2 : 3], range))
        return;
    for (uint32_t i = 4; i < rq->argc; i += 2) {
        if (i + 1 == rq->argc || !slice_is(rq->argv[i], "count")) {
            reply_syntax_error(x);
            return;
        }
        if (!slice_to_i64(rq->argv[i + 1], &count)) {
            reply_not_integer(x);
            return;
        }
    }
    switch (reading_open_first(x, rq, COLLECTION_STREAM, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_array(x, 0); return;
    case ACCESS_FOUND: break;
    }
    if (count <= 0)
        reply_null_array(x);
    else if (reading_blob(&r) != NULL && count > FEW)
        reply_long_range(x, &r, range, (uint64_t)count, back);
    else
        reply_stream_range(x, r.image, range, (uint64_t)count, back);
    reading_close(&r);
}

void cmd_xrange(struct exec *x, struct request *rq)
{
    reply_entries(x, rq, false);
}
void cmd_xrevrange(struct exec *x, struct request *rq)
{
    reply_entries(x, rq, true);
}

/* ---- removing ---- */

void cmd_xdel(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct stream_id id;
    int64_t removed = 0;
    struct writing w;

    for (uint32_t i = 2; i < rq->argc; i++)
        if (!read_stream_id(x, rq->argv[i], 0, &id))
            return;
    if (!stream_open(x, &key, &w))
        return;
    for (uint32_t i = 2; i < rq->argc; i++)
        removed += parse_stream_id(rq->argv[i], 0, &id) && stream_drop_entry(&w, id);
    w.changed = removed > 0;
    stream_close(&w, "xdel");
    reply_integer(x, removed);
}

/* ---- XSETID ---- */

struct setid_words {
    struct stream_id last, deleted;
    bool has_added;
    uint64_t added;
};

static bool read_setid(struct exec *x, const struct request *rq, struct setid_words *s)
{
    *s = (struct setid_words){0};
    if (!read_stream_id(x, rq->argv[2], 0, &s->last))
        return false;
    for (uint32_t i = 3; i < rq->argc; i += 2) {
        if (i + 1 < rq->argc && slice_is(rq->argv[i], "entriesadded")) {
            s->has_added = true;
            if (!read_count(x, rq->argv[i + 1], "entries_added must be positive", &s->added))
                return false;
        } else if (i + 1 < rq->argc && slice_is(rq->argv[i], "maxdeletedid")) {
            if (!read_stream_id(x, rq->argv[i + 1], 0, &s->deleted))
                return false;
            if (stream_id_compare(s->last, s->deleted) < 0)
                return reply_err(
                    x, "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
        } else {
            return reply_syntax_error(x);
        }
    }
    return true;
}

static bool may_set(struct exec *x, const uint8_t *image, const struct setid_words *s)
{
    const struct stream *stream = stream_look(image);

    if (stream_id_compare(s->last, stream_id_kept(stream->deleted)) < 0)
        return reply_err(x, "The ID specified in XSETID is smaller than current max_deleted_entry_id");
    if (stream->count > 0 && stream_id_compare(s->last, stream_end_id(image, true)) < 0)
        return reply_err(x, "The ID specified in XSETID is smaller than the target stream top item");
    return !s->has_added || stream->count <= s->added ||
           reply_err(x, "The entries_added specified in XSETID is smaller than the target stream length");
}

void cmd_xsetid(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    struct setid_words s;
    struct stream *stream;
    struct writing w;
    bool found;

    if (!read_setid(x, rq, &s) || !stream_open(x, &key, &w))
        return;
    found = stream_was_there(&w);
    if (!found || !may_set(x, w.image, &s)) {
        stream_close(&w, NULL);
        if (!found)
            reply_error(x, "ERR no such key");
        return;
    }
    stream = stream_head(w.image);
    stream_id_keep(stream->last, s.last);
    if (s.has_added)
        stream->added = s.added;
    if (!stream_id_is_zero(s.deleted))
        stream_id_keep(stream->deleted, s.deleted);
    STEP(w.steps, ids, w.image);
    w.changed = true;
    reply_stored(x, stream_close(&w, "xsetid"));
}
