/* sorted_algebra.c - ZUNION, ZINTER, ZDIFF and others: combine several sorted sets and their scores.
 *
 * Sets can be used, too. Their members have the score 1. algebra.c explains when each set is read. */
#include <math.h>

#include "server/core/command.h"
#include "server/collection/sorted.h"
#include "server/command/collection/building.h"
#include "server/command/collection/members.h"
#include "server/command/collection/ranks.h"
#include "server/command/collection/score.h"
#include "server/command/handlers.h"

enum set_operation { UNITE, INTERSECT, SUBTRACT };
enum together { SUM, MIN, MAX, COUNT };

struct combining {
    struct exec *x;
    const struct request *rq;
    enum set_operation operation;
    bool stores, counts; /* store the result, or reply with its size; otherwise, reply with the result */
    struct key_words keys;
    uint32_t weights; /* the argument of the first weight; 0: there are no weights */
    enum together together;
    bool scores;
    int64_t limit; /* 0: there is no limit */
};

/* ---- scores ---- */

static double weight_of(const struct combining *c, uint32_t key)
{
    double weight = 1;

    if (c->weights != 0)
        score_read(c->rq->argv[c->weights + key - c->keys.first], &weight);
    return weight;
}

/* AGGREGATE COUNT adds the weights alone, so without WEIGHTS it counts the sets that have the member. */
static double weighed(const struct combining *c, const uint8_t *image, struct slice value, double weight)
{
    bool has_score = image[0] == COLLECTION_SORTED && c->together != COUNT;
    double score = weight * (has_score ? score_of(value) : 1);

    return isnan(score) ? 0 : score;
}

static double put_together(enum together how, double a, double b)
{
    switch (how) {
    case SUM:
    case COUNT: return isnan(a + b) ? 0 : a + b;
    case MIN: return b < a ? b : a;
    case MAX: return b > a ? b : a;
    }
    return a;
}

static void add_scored(struct building *b, struct slice member, double score)
{
    building_add(b, member, (struct slice){(const uint8_t *)&score, sizeof score});
}

/* ---- members ---- */

static void add_all(const struct combining *c, struct building *b, const struct reading *r, double weight)
{
    bool is_first = building_is_empty(b);
    struct slice member, value;
    struct members m;

    building_index(b);
    for (reading_walk(r, &m); b->w->status == STORE_OK && members_next(&m, &member, &value);) {
        uint8_t *known = is_first ? NULL : building_find(b, member);
        double score = weighed(c, r->image, value, weight);

        if (known == NULL) {
            add_scored(b, member, score);
        } else {
            score = put_together(c->together, score_of((struct slice){known, sizeof score}), score);
            memcpy(known, &score, sizeof score);
        }
    }
}

/* The members from which an intersection or a difference goes on. */
struct so_far {
    struct writing w;
    bool is_first; /* they are the first set itself, so their scores are not weighed yet */
    double weight; /* of that set */
};

/* Adds the members that are also in the other set, or those that are not. */
static void keep(const struct combining *c, struct building *b, const struct so_far *from,
                 const struct reading *r, double weight)
{
    struct slice member, value, other;
    struct members m;

    members_begin(&m, from->w.image, MEMBERS_ALL);
    while (b->w->status == STORE_OK && members_next(&m, &member, &value)) {
        bool both = reading_find(r, member, &other);
        double score;

        if (both != (c->operation == INTERSECT))
            continue;
        score = from->is_first ? weighed(c, from->w.image, value, from->weight) : score_of(value);
        add_scored(b, member,
                   both ? put_together(c->together, score, weighed(c, r->image, other, weight)) : score);
    }
}

/* Makes the result so far the members from which the next set goes on. */
static void begin_again(struct building *b, struct so_far *from)
{
    struct writing *w = b->w;

    building_stop(b);
    if (w->status != STORE_OK)
        return;
    writing_become(&from->w, w);
    from->is_first = false;
    writing_begin(w->x, COLLECTION_SORTED, w->seed, w);
    building_begin(b, w);
}

/* Returns false if it has replied with an error. */
static bool combine(const struct combining *c, uint32_t smallest, struct writing *w)
{
    uint32_t i = c->operation == INTERSECT ? smallest : c->keys.first, sets = keys_count(c->keys);
    bool is_refused = false;
    struct so_far from;
    struct building b;

    if (i == 0) /* one of the sets does not exist, so the intersection is empty */
        return true;
    from.is_first = true;
    from.weight = weight_of(c, i);
    writing_begin(c->x, COLLECTION_SORTED, w->seed, &from.w);
    building_begin(&b, w);
    for (uint32_t n = 0; n < sets && w->status == STORE_OK; n++) {
        struct key key = exec_key(c->x, c->rq, i);
        struct reading r;

        if ((is_refused = reading_reopen(c->x, &key, COLLECTION_SCORED, &r) == ACCESS_REFUSED))
            break;
        if (c->operation == UNITE || sets == 1) {
            if (r.image != NULL)
                add_all(c, &b, &r, weight_of(c, i));
        } else if (n == 0) {
            if (r.image != NULL)
                writing_share(&from.w, &r);
        } else if (n == 1 || r.image != NULL || c->operation == INTERSECT) {
            if (n > 1)
                begin_again(&b, &from);
            keep(c, &b, &from, &r, weight_of(c, i));
        }
        reading_close(&r);
        i = i == c->keys.last ? c->keys.first : i + 1;
    }
    writing_forget(&from.w);
    return !is_refused && (building_end(&b) || reply_collection_refused(c->x, w->status));
}

/* ---- parsing the request ---- */

/* Returns false, and replies with an error, if the keys are wrong. */
static bool read_keys(struct combining *c, const char *command, uint32_t number)
{
    int64_t n;

    if (!slice_to_i64(c->rq->argv[number], &n))
        reply_not_integer(c->x);
    else if (n < 1)
        reply_error(c->x, "ERR at least 1 input key is needed for '%s' command", command);
    else if (n > (int64_t)c->rq->argc - number - 1)
        reply_syntax_error(c->x);
    else
        c->keys = (struct key_words){number + 1, number + (uint32_t)n, 1, 0};
    return c->keys.first != 0;
}

static bool read_together(struct combining *c, struct slice word)
{
    static const char *const names[] = {[SUM] = "sum", [MIN] = "min", [MAX] = "max", [COUNT] = "count"};

    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        if (slice_is(word, names[i])) {
            c->together = (enum together)i;
            return true;
        }
    }
    return false;
}

/* Reads the option at argument *i, and moves *i to the next one. Returns NULL, or an error text. */
static const char *read_option(struct combining *c, uint32_t *i)
{
    const struct slice *words = c->rq->argv + *i;
    uint32_t left = c->rq->argc - *i, n = keys_count(c->keys);
    bool weighs = c->operation != SUBTRACT && !c->counts;
    double ignored;

    if (weighs && left > n && slice_is(words[0], "weights")) {
        for (uint32_t k = 1; k <= n; k++)
            if (!score_read(words[k], &ignored))
                return "ERR weight value is not a float";
        c->weights = *i + 1;
        *i += n + 1;
    } else if (weighs && left > 1 && slice_is(words[0], "aggregate") && read_together(c, words[1])) {
        *i += 2;
    } else if (!c->stores && !c->counts && slice_is(words[0], "withscores")) {
        c->scores = true;
        *i += 1;
    } else if (c->counts && left > 1 && slice_is(words[0], "limit")) {
        if (!slice_to_i64(words[1], &c->limit) || c->limit < 0)
            return "ERR LIMIT can't be negative";
        *i += 2;
    } else {
        return "ERR syntax error";
    }
    return NULL;
}

/* ---- commands ---- */

static void reply_combined(const struct combining *c, const struct writing *w)
{
    uint32_t count = w->image != NULL ? collection_count(w->image) : 0;

    reply_ranks(c->x, w->made, w->image, 0, count, false, c->scores);
}

static void run(struct combining c, const char *command)
{
    uint32_t number = c.stores ? 2 : 1, smallest;
    const char *mistake = NULL;
    bool refused = false;
    struct writing w;
    struct key to;

    if (!read_keys(&c, command, number))
        return;
    smallest = smallest_of(c.x, c.rq, c.keys, COLLECTION_SCORED, &refused);
    if (refused)
        return;
    for (uint32_t i = c.keys.last + 1; i < c.rq->argc && mistake == NULL;)
        mistake = read_option(&c, &i);
    if (mistake != NULL) {
        reply_error(c.x, "%s", mistake);
        return;
    }
    if (c.counts) {
        reply_common_count(c.x, c.rq, c.keys, COLLECTION_SCORED, smallest, c.limit);
        return;
    }
    to = exec_key(c.x, c.rq, c.stores ? 1 : c.keys.first);
    if (c.stores)
        writing_begin_for(c.x, COLLECTION_SORTED, &to, &w);
    else
        writing_begin(c.x, COLLECTION_SORTED, to.hash, &w);
    if (combine(&c, smallest, &w)) {
        if (c.stores) {
            store_and_count(&w, &to);
            return;
        }
        reply_combined(&c, &w);
    }
    writing_forget(&w);
}

void cmd_zunion(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = UNITE}, "zunion");
}
void cmd_zinter(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = INTERSECT}, "zinter");
}
void cmd_zdiff(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = SUBTRACT}, "zdiff");
}
void cmd_zintercard(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = INTERSECT, .counts = true}, "zintercard");
}
void cmd_zunionstore(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = UNITE, .stores = true}, "zunionstore");
}
void cmd_zinterstore(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = INTERSECT, .stores = true}, "zinterstore");
}
void cmd_zdiffstore(struct exec *x, struct request *rq)
{
    run((struct combining){.x = x, .rq = rq, .operation = SUBTRACT, .stores = true}, "zdiffstore");
}
