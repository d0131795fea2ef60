/* sorted_commands.c - ZADD, ZINCRBY, ZSCORE and similar commands. Ranges are in sorted_range.c. */
#include <math.h>

#include "server/collection/sorted.h"
#include "server/command/collection/access.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/building.h"
#include "server/command/collection/scan.h"
#include "server/command/collection/score.h"
#include "server/command/handlers.h"

/* ---- writing ---- */

enum { NX = 1, XX = 2, GT = 4, LT = 8, CH = 16, INCR = 32 };

static bool may_be_option(struct slice word)
{
    return word.len > 0 && (word.data[0] | 0x20) >= 'a';
}

/* Reads the options before the first score, and sets *first to the argument of this score. */
static unsigned read_options(const struct request *rq, uint32_t *first)
{
    static const char *const names[] = {"nx", "xx", "gt", "lt", "ch", "incr"};
    unsigned options = 0, i;

    for (*first = 2; *first < rq->argc && may_be_option(rq->argv[*first]); ++*first) {
        for (i = 0; i < sizeof names / sizeof *names && !slice_is(rq->argv[*first], names[i]); i++) {
        }
        if (i == sizeof names / sizeof *names)
            break;
        options |= 1u << i;
    }
    return options;
}

/* Checks the request before any member is read. Returns an error text, or NULL if all is fine. Then *score is
 * the last score. */
static const char *find_mistake(const struct request *rq, unsigned options, uint32_t first, double *score)
{
    uint32_t words = rq->argc - first;

    if (words == 0 || words % 2 != 0)
        return "ERR syntax error";
    if ((options & NX) && (options & XX))
        return "ERR XX and NX options at the same time are not compatible";
    if (((options & NX) && (options & (GT | LT))) || ((options & GT) && (options & LT)))
        return "ERR GT, LT, and/or NX options at the same time are not compatible";
    if ((options & INCR) && words > 2)
        return "ERR INCR option supports a single increment-element pair";
    for (; first < rq->argc; first += 2)
        if (!score_read(rq->argv[first], score))
            return "ERR value is not a valid float";
    return NULL;
}

/* In redis, a score of 0 has no sign as long as the set is small, because it is stored as an integer. Corral
 * returns the same. */
static double as_kept(const struct writing *w, struct slice member, bool is_there, double score)
{
    struct collection_head head = {.kind = COLLECTION_SORTED};
    uint32_t count = !is_there;

    if (score != 0)
        return score;
    if (w->image != NULL) {
        head = collection_head(w->image);
        count += collection_count(w->image);
    }
    return collection_flags_with(&head, member, (struct slice){0}, count) & COLLECTION_LARGE ? score : 0;
}

enum outcome { LEFT_ALONE, SAME, ADDED, UPDATED, NOT_A_NUMBER, REFUSED };

/* Adds a member or changes its score. With INCR, *score is the sum afterwards. */
static enum outcome add(struct writing *w, struct slice member, unsigned options, double *score)
{
    struct slice value;
    bool is_there = writing_find(w, member, &value);
    double kept;

    if (options & (is_there ? NX : XX))
        return LEFT_ALONE;
    if (is_there) {
        double before = score_of(value);

        if (options & INCR)
            *score += before;
        if (isnan(*score))
            return NOT_A_NUMBER;
        if (((options & GT) && *score <= before) || ((options & LT) && *score >= before))
            return LEFT_ALONE;
        if (*score == before)
            return SAME;
    }
    kept = as_kept(w, member, is_there, *score);
    value = (struct slice){(const uint8_t *)&kept, sizeof kept};
    if (writing_set(w, member, value) == WRITING_REFUSED)
        return REFUSED;
    return is_there ? UPDATED : ADDED;
}

static void add_all(struct exec *x, const struct request *rq, unsigned options, uint32_t first)
{
    double score = 0;
    const char *mistake = find_mistake(rq, options, first, &score);
    bool is_alone = rq->argc - first == 2;
    enum outcome outcome = SAME;
    enum store_status status;
    int64_t changed = 0;
    struct writing w;

    if (mistake != NULL) {
        reply_error(x, "%s", mistake);
        return;
    }
    load_ahead(x, rq, first + 1, 2);
    if (writing_open_first(x, rq, COLLECTION_SORTED, &w) == ACCESS_REFUSED)
        return;
    writing_all_or_none(&w, rq, first);
    if (options == 0) {
        changed = building_from_request(&w, rq);
        first += 2 * (uint32_t)changed;
    }
    for (; first < rq->argc && outcome != REFUSED && w.status == STORE_OK; first += 2) {
        if (!is_alone)
            score_read(rq->argv[first], &score);
        outcome = add(&w, rq->argv[first + 1], options, &score);
        changed += outcome == ADDED || (outcome == UPDATED && (options & CH));
    }
    status = writing_close(&w);
    if (status != STORE_OK)
        reply_collection_refused(x, status);
    else if (outcome == NOT_A_NUMBER)
        reply_error(x, "ERR resulting score is not a number (NaN)");
    else if (!(options & INCR))
        reply_integer(x, changed);
    else if (outcome == LEFT_ALONE)
        reply_null(x);
    else
        reply_score(x, score);
}

void cmd_zadd(struct exec *x, struct request *rq)
{
    uint32_t first;
    unsigned options = read_options(rq, &first);

    if ((options & INCR) && x->running != NULL) /* keyspace events use this name */
        x->running = command_find(slice_of("zincrby"));
    add_all(x, rq, options, first);
}

/* If the increment looks like an option of ZADD, it is an option here, too, like in redis. */
void cmd_zincrby(struct exec *x, struct request *rq)
{
    uint32_t first;
    unsigned options = read_options(rq, &first);

    add_all(x, rq, options | INCR, first);
}

void cmd_zrem(struct exec *x, struct request *rq)
{
    remove_members(x, rq, COLLECTION_SORTED);
}

/* ---- reading ---- */

static void reply_score_of(struct exec *x, const struct reading *r, struct slice member)
{
    struct slice value;

    if (reading_find(r, member, &value))
        reply_score(x, score_of(value));
    else
        reply_null(x);
}

void cmd_zscore(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SORTED, false, reply_score_of);
}

void cmd_zmscore(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SORTED, true, reply_score_of);
}

void cmd_zcard(struct exec *x, struct request *rq)
{
    reply_member_count(x, rq, COLLECTION_SORTED);
}

void cmd_zscan(struct exec *x, struct request *rq)
{
    scan_collection(x, rq, COLLECTION_SORTED);
}
