/* list_commands.c - LPUSH, LINSERT, LRANGE, LREM and similar commands for lists.
 *
 * The commands that remove elements from the ends are in list_take.c. */
#include <inttypes.h>

#include "server/command/collection/elements.h"
#include "server/command/collection/long_reply.h"
#include "server/command/handlers.h"

/* ---- adding ---- */

static void reply_length(struct exec *x, struct writing *w)
{
    uint32_t count = w->image != NULL ? collection_count(w->image) : 0;
    enum store_status status = writing_close(w);

    reply_collection_count(x, status, count);
}

static void push(struct exec *x, const struct request *rq, enum list_end end, bool only_there)
{
    enum access_found found;
    struct writing w;
    uint32_t i = 2;

    if ((found = writing_open_first(x, rq, COLLECTION_LIST, &w)) == ACCESS_REFUSED)
        return;
    writing_all_or_none(&w, rq, 2);
    while (i < rq->argc && w.status == STORE_OK && (found == ACCESS_FOUND || !only_there) &&
           elements_push(&w, end, rq->argv[i]))
        i++;
    /* The store has no memory for the other elements, so take the first ones back. */
    if (w.status == STORE_NO_SPACE && i > 2 && w.image != NULL) {
        elements_drop(&w, end, i - 2);
        w.changed = false;
    }
    reply_length(x, &w);
}

void cmd_lpush(struct exec *x, struct request *rq)
{
    push(x, rq, LIST_LEFT, false);
}
void cmd_rpush(struct exec *x, struct request *rq)
{
    push(x, rq, LIST_RIGHT, false);
}
void cmd_lpushx(struct exec *x, struct request *rq)
{
    push(x, rq, LIST_LEFT, true);
}
void cmd_rpushx(struct exec *x, struct request *rq)
{
    push(x, rq, LIST_RIGHT, true);
}

/* Finds the next element that equals `text`. Returns false if there is none. */
static bool find(struct list_walk *walk, struct slice text)
{
    struct element wanted = element_of(text);
    const uint8_t *at;

    while ((at = list_walk_step(walk)) != NULL)
        if (element_is(at, &wanted))
            return true;
    return false;
}

void cmd_linsert(struct exec *x, struct request *rq)
{
    bool behind = slice_is(rq->argv[2], "after");
    struct list_walk walk;
    struct writing w;

    if (!behind && !slice_is(rq->argv[2], "before")) {
        reply_syntax_error(x);
        return;
    }
    switch (writing_open_first(x, rq, COLLECTION_LIST, &w)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_length(x, &w); return;
    case ACCESS_FOUND: break;
    }
    list_walk_begin(&walk, w.image, w.len, elements_before(&w, 0), false);
    if (!find(&walk, rq->argv[3])) {
        writing_close(&w);
        reply_integer(x, -1);
        return;
    }
    elements_insert(&w, behind ? walk.place : walk.found, rq->argv[4]);
    reply_length(x, &w);
}

/* ---- by index ---- */

/* Converts an index from the end, which is below 0, into one from the start. */
static int64_t from_start(int64_t number, uint32_t count)
{
    return number < 0 ? number + count : number;
}

void cmd_lset(struct exec *x, struct request *rq)
{
    struct key key = exec_key(x, rq, 1);
    enum store_status status;
    struct writing w;
    int64_t number;

    switch (writing_open(x, &key, COLLECTION_LIST, &w)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT:
        writing_close(&w);
        reply_error(x, "ERR no such key");
        return;
    case ACCESS_FOUND: break;
    }
    if (!slice_to_i64(rq->argv[2], &number)) {
        writing_close(&w);
        reply_not_integer(x);
        return;
    }
    number = from_start(number, collection_count(w.image));
    if (number < 0 || number >= collection_count(w.image)) {
        writing_close(&w);
        reply_error(x, "ERR index out of range");
        return;
    }
    elements_replace(&w, (uint32_t)number, rq->argv[3]);
    status = writing_close(&w);
    reply_stored(x, status);
}

void cmd_lindex(struct exec *x, struct request *rq)
{
    struct list_walk walk;
    struct slice text;
    struct reading r;
    int64_t number;

    switch (reading_open_first(x, rq, COLLECTION_LIST, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_null(x); return;
    case ACCESS_FOUND: break;
    }
    if (!slice_to_i64(rq->argv[2], &number)) {
        reply_not_integer(x);
    } else {
        number = from_start(number, collection_count(r.image));
        if (number < 0 || number >= collection_count(r.image)) {
            reply_null(x);
        } else {
            list_walk_begin(&walk, r.image, r.len, list_place_before(r.image, r.len, (uint32_t)number),
                            false);
            list_walk_next(&walk, &text);
            reply_bulk(x, text);
        }
    }
    reading_close(&r);
}

void cmd_llen(struct exec *x, struct request *rq)
{
    reply_member_count(x, rq, COLLECTION_LIST);
}

struct positions {
    int64_t start, end;
};

/* Returns false, and replies with an error, if an index is wrong. */
static bool read_positions(struct exec *x, const struct request *rq, struct positions *p)
{
    if (slice_to_i64(rq->argv[2], &p->start) && slice_to_i64(rq->argv[3], &p->end))
        return true;
    return reply_not_integer(x);
}
/* Returns how many elements are in the range, and sets *first to the index of the first one. */
static uint32_t cut(struct positions p, uint32_t count, uint32_t *first)
{
    int64_t start = from_start(p.start, count), end = from_start(p.end, count);

    start = start < 0 ? 0 : start;
    end = end >= count ? (int64_t)count - 1 : end;
    *first = start <= end ? (uint32_t)start : 0;
    return start <= end ? (uint32_t)(end - start + 1) : 0;
}

struct elements {
    struct list_walk walk;
    uint32_t count;
};

static bool reply_some_elements(struct exec *x, void *rest, size_t max)
{
    struct elements *e = rest;
    struct slice text;

    while (e->count > 0 && list_walk_next(&e->walk, &text)) {
        reply_bulk(x, text);
        e->count--;
        if (x->out->len >= max)
            break;
    }
    return e->count > 0;
}

void cmd_lrange(struct exec *x, struct request *rq)
{
    struct elements e = {.count = 0};
    struct positions p;
    struct reading r;
    uint32_t first = 0;

    if (!read_positions(x, rq, &p) || reading_open_first(x, rq, COLLECTION_LIST, &r) == ACCESS_REFUSED)
        return;
    if (r.image != NULL)
        e.count = cut(p, collection_count(r.image), &first);
    reply_array(x, e.count);
    if (e.count > 0) {
        list_walk_begin(&e.walk, r.image, r.len, list_place_before(r.image, r.len, first), false);
        long_reply(x, reading_blob(&r), reply_some_elements, &e, sizeof e);
    }
    reading_close(&r);
}

/* Removes the elements after the range first, so that the other indexes stay valid. */
void cmd_ltrim(struct exec *x, struct request *rq)
{
    enum store_status status;
    struct positions p;
    uint32_t first, left;
    struct writing w;

    if (!read_positions(x, rq, &p) || writing_open_first(x, rq, COLLECTION_LIST, &w) == ACCESS_REFUSED)
        return;
    if (w.image != NULL) {
        left = cut(p, collection_count(w.image), &first);
        elements_drop(&w, LIST_RIGHT, collection_count(w.image) - first - left);
        elements_drop(&w, LIST_LEFT, first);
    }
    status = writing_close(&w);
    reply_stored(x, status);
}

/* ---- by content ---- */

void cmd_lrem(struct exec *x, struct request *rq)
{
    int64_t wanted, removed = 0;
    enum store_status status;
    struct list_walk walk;
    struct writing w;
    bool back;

    if (!slice_to_i64(rq->argv[2], &wanted)) {
        reply_not_integer(x);
        return;
    }
    if (writing_open_first(x, rq, COLLECTION_LIST, &w) == ACCESS_REFUSED)
        return;
    back = wanted < 0;
    wanted = wanted == INT64_MIN ? INT64_MAX : back ? -wanted : wanted;
    if (w.image != NULL) {
        list_walk_begin(&walk, w.image, w.len, elements_before(&w, back ? UINT32_MAX : 0), back);
        while ((wanted == 0 || removed < wanted) && find(&walk, rq->argv[3])) {
            elements_remove(&w, &walk.found, 1);
            removed++;
            if (collection_count(w.image) == 0)
                break;
            list_walk_begin(&walk, w.image, w.len, walk.found, back);
        }
    }
    status = writing_close(&w);
    reply_collection_count(x, status, removed);
}

struct position_words {
    /* `count` is -1 if the client wants a single index; `max` is 0 if there is no limit */
    int64_t rank, count, max;
};

static bool read_number(struct exec *x, struct slice word, const char *wrong, int64_t *number)
{
    if (!slice_to_i64(word, number) || *number < 0)
        return reply_error(x, "%s", wrong);
    return true;
}

static bool read_rank(struct exec *x, struct slice word, int64_t *rank)
{
    if (!slice_to_i64(word, rank))
        reply_not_integer(x);
    else if (*rank == INT64_MIN)
        reply_error(x, "ERR value is out of range, value must between %" PRId64 " and %" PRId64, -INT64_MAX,
                    INT64_MAX);
    else if (*rank == 0)
        reply_error(x, "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... "
                       "or use negative to start from the end of the list");
    else
        return true;
    return false;
}

static bool read_option(struct exec *x, struct slice option, struct slice word, struct position_words *p)
{
    if (slice_is(option, "rank"))
        return read_rank(x, word, &p->rank);
    if (slice_is(option, "count"))
        return read_number(x, word, "ERR COUNT can't be negative", &p->count);
    if (slice_is(option, "maxlen"))
        return read_number(x, word, "ERR MAXLEN can't be negative", &p->max);
    return reply_syntax_error(x);
}

/* Returns false, and replies with an error, if an option is wrong. */
static bool read_position_words(struct exec *x, const struct request *rq, struct position_words *p)
{
    *p = (struct position_words){.rank = 1, .count = -1};
    for (uint32_t i = 3; i < rq->argc; i += 2) {
        if (i + 1 == rq->argc)
            return reply_syntax_error(x);
        if (!read_option(x, rq->argv[i], rq->argv[i + 1], p))
            return false;
    }
    return true;
}

/* Replies with the indexes of all elements that equal `text`. */
static void reply_positions(struct exec *x, const struct reading *r, struct slice text,
                            struct position_words p)
{
    bool back = p.rank < 0;
    int64_t skip = (back ? -p.rank : p.rank) - 1;
    uint32_t length = collection_count(r->image), seen = 0, found = 0;
    struct element wanted = element_of(text);
    size_t mark = p.count >= 0 ? reply_array_open(x) : 0;
    struct list_walk walk;
    const uint8_t *at;

    list_walk_begin(&walk, r->image, r->len, list_place_before(r->image, r->len, back ? UINT32_MAX : 0),
                    back);
    while ((p.max == 0 || seen < p.max) && (at = list_walk_step(&walk)) != NULL) {
        seen++;
        if (!element_is(at, &wanted) || skip-- > 0)
            continue;
        reply_integer(x, back ? length - seen : seen - 1);
        found++;
        if (p.count != 0 && found >= p.count) /* stops after the first element if `count` is -1 */
            break;
    }
    if (p.count >= 0)
        reply_array_close(x, mark, found);
    else if (found == 0)
        reply_null(x);
}

void cmd_lpos(struct exec *x, struct request *rq)
{
    struct position_words p;
    struct reading r;

    if (!read_position_words(x, rq, &p))
        return;
    switch (reading_open_first(x, rq, COLLECTION_LIST, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: p.count >= 0 ? reply_array(x, 0) : reply_null(x); return;
    case ACCESS_FOUND: break;
    }
    reply_positions(x, &r, rq->argv[2], p);
    reading_close(&r);
}
