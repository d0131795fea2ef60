/* sorted_range.c - ZRANGE, ZCOUNT, ZREMRANGEBYSCORE and others: ranges by rank, score or name.
 *
 * Each range is first converted into a range of ranks (sorted.h). So the rest of the code is the same for
 * all. */
#include "server/collection/sorted.h"
#include "server/command/collection/building.h"
#include "server/command/collection/access.h"
#include "server/command/collection/long_reply.h"
#include "server/command/collection/ranks.h"
#include "server/command/collection/score.h"
#include "server/command/handlers.h"

/* ---- ranges ---- */

enum by { BY_UNSAID, BY_RANK, BY_SCORE, BY_LEX };

struct range {
    enum by by;
    int64_t start, end; /* ranks; those below 0 are counted from the end */
    struct sorted_place min, max;
};

/* Reads a limit of a range of names. "-" and "+" are the ends of the set. All other limits begin with "[" or
 * "(". After "(", the name itself is not part of the range. */
static bool read_lex_bound(struct slice word, bool is_min, struct sorted_place *place)
{
    if (word.len == 0)
        return false;
    *place = (struct sorted_place){.by = SORTED_BY_NOTHING, .behind = word.data[0] == '+'};
    if (word.data[0] == '-' || word.data[0] == '+')
        return word.len == 1;
    place->by = SORTED_BY_MEMBER;
    place->behind = (word.data[0] == '(') == is_min;
    place->member = (struct slice){word.data + 1, word.len - 1};
    return word.data[0] == '(' || word.data[0] == '[';
}

static bool read_score_bound(struct slice word, bool is_min, struct sorted_place *place)
{
    bool without;

    *place = (struct sorted_place){.by = SORTED_BY_SCORE};
    if (!score_read_bound(word, &place->score, &without))
        return false;
    place->behind = without == is_min;
    return true;
}

/* Returns false, and replies with an error, if a limit is wrong. */
static bool read_range(struct exec *x, enum by by, struct slice min, struct slice max, struct range *range)
{
    range->by = by;
    if (by == BY_SCORE) {
        if (read_score_bound(min, true, &range->min) && read_score_bound(max, false, &range->max))
            return true;
        reply_error(x, "ERR min or max is not a float");
    } else if (by == BY_LEX) {
        if (read_lex_bound(min, true, &range->min) && read_lex_bound(max, false, &range->max))
            return true;
        reply_error(x, "ERR min or max not valid string range item");
    } else {
        if (slice_to_i64(min, &range->start) && slice_to_i64(max, &range->end))
            return true;
        reply_not_integer(x);
    }
    return false;
}

static int64_t from_the_end(int64_t rank, int64_t count)
{
    return rank < 0 ? rank + count : rank;
}

/* Returns the number of members in the range, and sets *first to the rank of the first one. If `back` is
 * true, ranks are counted from the highest score. */
static uint32_t ranks_of(const struct range *range, bool back, const uint8_t *image, uint32_t *first)
{
    int64_t count = collection_count(image), start, end;

    if (range->by == BY_RANK) {
        start = from_the_end(range->start, count);
        end = from_the_end(range->end, count);
        start = start < 0 ? 0 : start;
        end = end >= count ? count : end + 1;
        if (back && start < end) {
            int64_t last = count - start;

            start = count - end;
            end = last;
        }
    } else {
        start = sorted_before(image, &range->min);
        end = sorted_before(image, &range->max);
    }
    *first = (uint32_t)start;
    return start < end ? (uint32_t)(end - start) : 0;
}

/* ---- replies ---- */

struct ranks {
    struct sorted_walk walk;
    uint32_t count;
    bool scores;
};

static bool reply_some_ranks(struct exec *x, void *rest, size_t most)
{
    struct ranks *r = rest;
    struct slice member, value;

    while (r->count > 0 && sorted_walk_next(&r->walk, &member, &value)) {
        if (r->scores && x->session->resp == 3)
            reply_array(x, 2);
        reply_one_of_many(x, member);
        if (r->scores)
            reply_score(x, score_of(value));
        r->count--;
        if (x->out->len >= most)
            break;
    }
    return r->count > 0;
}

void reply_ranks(struct exec *x, struct blob *blob, const uint8_t *image, uint32_t rank, uint32_t count,
                 bool back, bool scores)
{
    struct ranks r = {.count = count, .scores = scores};

    reply_array(x, scores && x->session->resp != 3 ? 2 * (size_t)count : count);
    if (count == 0)
        return;
    sorted_walk_begin(&r.walk, image, rank, back);
    long_reply(x, blob, reply_some_ranks, &r, sizeof r);
}

/* Removes the sign of zeros, which weights can create. redis does not store this sign in a small set: see
 * sorted_commands.c. */
static void forget_signs(struct writing *w)
{
    struct slice member, value;
    const double zero = 0;
    struct members m;

    /* Such a score is not stored as an integer, so `value` is in the image. */
    for (members_begin(&m, w->image, MEMBERS_ALL); members_next(&m, &member, &value);)
        if (score_of(value) == 0 && signbit(score_of(value)))
            memcpy(w->image + (value.data - w->image), &zero, sizeof zero);
}

void store_and_count(struct writing *w, const struct key *to)
{
    struct exec *x = w->x;
    uint32_t count = w->image != NULL ? collection_count(w->image) : 0;
    enum store_status status;

    if (w->image != NULL && !(w->image[1] & COLLECTION_LARGE))
        forget_signs(w);
    status = writing_store(w, to);
    reply_collection_count(x, status, count);
}

static void copy_ranks(struct building *b, const uint8_t *image, uint32_t rank, uint32_t count, bool back)
{
    struct slice member, value;
    struct sorted_walk walk;

    if (count == 0)
        return;
    sorted_walk_begin(&walk, image, rank, back);
    for (; count > 0 && b->w->status == STORE_OK && sorted_walk_next(&walk, &member, &value); count--)
        building_add(b, member, value);
}

/* Copies the members of a range to `w`. */
static void store_ranks(struct writing *w, const struct reading *r, uint32_t rank, uint32_t count, bool back)
{
    struct building b;

    building_begin(&b, w);
    copy_ranks(&b, r->image, rank, count, back);
    building_end(&b);
}

struct showing {
    enum by by;
    bool back, scores;
    uint32_t key;          /* the argument of the key; the range follows */
    struct writing *to;    /* store the result here instead of sending it */
    int64_t offset, limit; /* `limit` is below 0 if there is no limit */
};

/* Reads the options after the range. If `whole` is true, REV, BYSCORE and BYLEX are allowed, too. */
static bool read_words(struct exec *x, const struct request *rq, bool whole, struct showing *s)
{
    for (uint32_t i = s->key + 3; i < rq->argc; i++) {
        struct slice word = rq->argv[i];

        if (s->to == NULL && slice_is(word, "withscores")) {
            s->scores = true;
        } else if (slice_is(word, "limit") && rq->argc - i > 2) {
            if (!slice_to_i64(rq->argv[i + 1], &s->offset) || !slice_to_i64(rq->argv[i + 2], &s->limit))
                return reply_not_integer(x);
            i += 2;
        } else if (whole && !s->back && slice_is(word, "rev")) {
            s->back = true;
        } else if (whole && s->by == BY_UNSAID && (slice_is(word, "bylex") || slice_is(word, "byscore"))) {
            s->by = slice_is(word, "bylex") ? BY_LEX : BY_SCORE;
        } else {
            return reply_syntax_error(x);
        }
    }
    if (s->by == BY_UNSAID)
        s->by = BY_RANK;
    if (s->limit != -1 && s->by == BY_RANK)
        reply_error(x,
                    "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    else if (s->scores && s->by == BY_LEX)
        reply_error(x, "ERR syntax error, WITHSCORES not supported in combination with BYLEX");
    else
        return true;
    return false;
}

/* Returns false, and replies with an error, if the request is wrong. */
static bool show_range(struct exec *x, const struct request *rq, bool whole, struct showing s)
{
    struct key key = exec_key(x, rq, s.key);
    const struct slice *bounds = rq->argv + s.key + 1;
    uint32_t first = 0, count = 0;
    struct range range;
    struct reading r;
    bool swapped;

    s.limit = -1;
    if (!read_words(x, rq, whole, &s))
        return false;
    swapped = s.back && s.by != BY_RANK; /* the client sends the higher limit first */
    if (!read_range(x, s.by, bounds[swapped], bounds[!swapped], &range) ||
        reading_open(x, &key, COLLECTION_SORTED, &r) == ACCESS_REFUSED)
        return false;
    if (r.image != NULL)
        count = ranks_of(&range, s.back, r.image, &first);
    if (s.by != BY_RANK) {
        uint32_t skipped = s.offset < 0 || s.offset > count ? count : (uint32_t)s.offset;

        count -= skipped;
        if (s.limit >= 0 && s.limit < count) {
            first += s.back ? count - (uint32_t)s.limit : 0;
            count = (uint32_t)s.limit;
        }
        first += s.back ? 0 : skipped;
    }
    first = s.back ? first + count - 1 : first;
    if (s.to != NULL)
        store_ranks(s.to, &r, first, count, s.back);
    else
        reply_ranks(x, reading_blob(&r), r.image, first, count, s.back, s.scores);
    reading_close(&r);
    return true;
}

static void show(struct exec *x, const struct request *rq, bool whole, struct showing s)
{
    s.key = 1;
    show_range(x, rq, whole, s);
}

void cmd_zrange(struct exec *x, struct request *rq)
{
    show(x, rq, true, (struct showing){0});
}
void cmd_zrevrange(struct exec *x, struct request *rq)
{
    show(x, rq, false, (struct showing){.by = BY_RANK, .back = true});
}
void cmd_zrangebyscore(struct exec *x, struct request *rq)
{
    show(x, rq, false, (struct showing){.by = BY_SCORE});
}
void cmd_zrevrangebyscore(struct exec *x, struct request *rq)
{
    show(x, rq, false, (struct showing){.by = BY_SCORE, .back = true});
}
void cmd_zrangebylex(struct exec *x, struct request *rq)
{
    show(x, rq, false, (struct showing){.by = BY_LEX});
}
void cmd_zrevrangebylex(struct exec *x, struct request *rq)
{
    show(x, rq, false, (struct showing){.by = BY_LEX, .back = true});
}

/* This command runs alone (CMD_EXCLUSIVE), so no other client can change the sets between reading and
 * writing. */
void cmd_zrangestore(struct exec *x, struct request *rq)
{
    struct key to = exec_key(x, rq, 1);
    struct writing w;

    writing_begin_for(x, COLLECTION_SORTED, &to, &w);
    if (show_range(x, rq, true, (struct showing){.key = 2, .to = &w}))
        store_and_count(&w, &to);
    else
        writing_forget(&w);
}

/* ---- counting ---- */

static void count_range(struct exec *x, const struct request *rq, enum by by)
{
    struct range range;
    struct reading r;
    uint32_t first;

    if (!read_range(x, by, rq->argv[2], rq->argv[3], &range) ||
        reading_open_first(x, rq, COLLECTION_SORTED, &r) == ACCESS_REFUSED)
        return;
    reply_integer(x, r.image != NULL ? ranks_of(&range, false, r.image, &first) : 0);
    reading_close(&r);
}

void cmd_zcount(struct exec *x, struct request *rq)
{
    count_range(x, rq, BY_SCORE);
}
void cmd_zlexcount(struct exec *x, struct request *rq)
{
    count_range(x, rq, BY_LEX);
}

static void reply_rank(struct exec *x, const struct request *rq, bool back)
{
    bool with_score = rq->argc == 4;
    struct sorted_place place;
    struct slice value;
    struct reading r;
    uint32_t rank;

    if (rq->argc > 4 || (with_score && !slice_is(rq->argv[3], "withscore"))) {
        reply_syntax_error(x);
        return;
    }
    if (reading_open_first(x, rq, COLLECTION_SORTED, &r) == ACCESS_REFUSED)
        return;
    if (reading_find(&r, rq->argv[2], &value)) {
        place = (struct sorted_place){.by = SORTED_BY_BOTH, .score = score_of(value), .member = rq->argv[2]};
        rank = sorted_before(r.image, &place);
        if (with_score)
            reply_array(x, 2);
        reply_integer(x, back ? collection_count(r.image) - 1 - rank : rank);
        if (with_score)
            reply_score(x, place.score);
    } else {
        with_score ? reply_null_array(x) : reply_null(x);
    }
    reading_close(&r);
}

void cmd_zrank(struct exec *x, struct request *rq)
{
    reply_rank(x, rq, false);
}
void cmd_zrevrank(struct exec *x, struct request *rq)
{
    reply_rank(x, rq, true);
}

/* ---- removing ---- */

/* Removes `count` members from the rank `first` on. If this is more than half of the set, the remaining
 * members are copied to a new one. This takes less time, and the memory of the others is free at once. */
static void remove_ranks(struct writing *w, uint32_t first, uint32_t count)
{
    uint32_t all = w->image != NULL ? collection_count(w->image) : 0;
    const uint8_t *before = w->image;
    struct slice member, value;
    struct building b;

    if (count > 0 && collection_is_dense(w->image)) {
        writing_remove_range(w, first, count);
        return;
    }
    if (count <= all / 2) {
        for (; count > 0; count--) {
            sorted_at(w->image, first, &member, &value);
            writing_remove(w, member);
        }
        return;
    }
    writing_remove_all(w);
    building_begin(&b, w);
    copy_ranks(&b, before, 0, first, false);
    copy_ranks(&b, before, first + count, all - first - count, false);
    building_end(&b);
}

static void remove_range(struct exec *x, const struct request *rq, enum by by)
{
    uint32_t first = 0, count = 0;
    enum store_status status;
    struct range range;
    struct writing w;

    if (!read_range(x, by, rq->argv[2], rq->argv[3], &range) ||
        writing_open_first(x, rq, COLLECTION_SORTED, &w) == ACCESS_REFUSED)
        return;
    if (w.image != NULL)
        count = ranks_of(&range, false, w.image, &first);
    remove_ranks(&w, first, count);
    status = writing_close(&w);
    reply_collection_count(x, status, count);
}

void cmd_zremrangebyrank(struct exec *x, struct request *rq)
{
    remove_range(x, rq, BY_RANK);
}
void cmd_zremrangebyscore(struct exec *x, struct request *rq)
{
    remove_range(x, rq, BY_SCORE);
}
void cmd_zremrangebylex(struct exec *x, struct request *rq)
{
    remove_range(x, rq, BY_LEX);
}
