#include "server/command/collection/draw.h"

#include <stdlib.h>

#include "server/base/clock.h"
#include "server/collection/hashed.h"
#include "server/command/collection/access.h"

/* Reads how many members the client wants. A number below 0 means that the same member may be picked several
 * times. Returns false, and replies with an error, if the word is wrong. */
static bool read_count(struct exec *x, struct slice word, int64_t *count)
{
    if (!slice_to_i64(word, count))
        return reply_not_integer(x);
    if (*count != INT64_MIN) /* the positive number does not fit into 64 bits */
        return true;
    return reply_error(x, "ERR value is out of range, value must between %lld and %lld",
                       (long long)-INT64_MAX, (long long)INT64_MAX);
}

/* Returns a random number. It is good enough to pick members, but not for cryptography. */
static uint64_t roll(void)
{
    static thread_local uint64_t rng;

    if (rng == 0)
        rng = (uint64_t)clock_ticks_ns() * UINT64_C(6364136223846793005) ^ (uintptr_t)&rng;
    rng ^= rng << 13;
    rng ^= rng >> 7;
    rng ^= rng << 17;
    return rng;
}

/* Picks a random member. Returns its position, which is different for each member. */
static uint32_t draw(const uint8_t *image, struct slice *member, struct slice *value)
{
    uint64_t rng = roll();
    uint32_t index;

    if (collection_is_hashed(image))
        return hashed_any(image, &rng, member, value);
    index = (uint32_t)((rng >> 32) % collection_count(image));
    dense_at(image, index, member, value);
    return index + 1;
}

void draw_one(const uint8_t *image, struct slice *member, struct slice *value)
{
    draw(image, member, value);
}

/* Picks a random member `count` times, which must be at least 1. The same member may be picked several
 * times. */
static void draw_again(const uint8_t *image, uint64_t count, draw_visitor *visit, void *arg)
{
    struct slice member, value;

    do
        draw(image, &member, &value);
    while (visit(arg, member, value) && --count > 0);
}

/* Goes through all members, and picks each one with the same probability: the number of members that are
 * still needed, divided by the number of members that are left. */
static void go_through(const uint8_t *image, uint64_t count, draw_visitor *visit, void *arg)
{
    uint64_t left = collection_count(image);
    struct slice member, value;
    struct members m;

    for (members_begin(&m, image, MEMBERS_ALL); count > 0 && members_next(&m, &member, &value); left--) {
        if ((roll() >> 32) % left >= count)
            continue;
        if (!visit(arg, member, value))
            return;
        count--;
    }
}

/* Returns false if `at` is already in the table. */
static bool remember(uint32_t *seen, uint64_t mask, uint32_t at)
{
    uint64_t i = at * UINT64_C(0x9e3779b97f4a7c15) >> 32 & mask;

    for (; seen[i] != 0; i = (i + 1) & mask)
        if (seen[i] == at)
            return false;
    seen[i] = at;
    return true;
}

/* Picks `count` different members, or all if there are fewer. Returns false if there is no memory. */
static bool draw_different(const uint8_t *image, uint64_t count, draw_visitor *visit, void *arg)
{
    /* if a client wants a third of all members or more, most random picks near the end would hit a member
     * again */
    enum { FEW = 3 };
    uint64_t mask = 15;
    struct slice member, value;
    uint32_t *seen;

    if (count > collection_count(image) / FEW) {
        go_through(image, count, visit, arg);
        return true;
    }
    while (mask < 2 * count)
        mask = 2 * mask + 1;
    if ((seen = calloc(mask + 1, sizeof *seen)) == NULL)
        return false;
    while (count > 0) {
        if (!remember(seen, mask, draw(image, &member, &value)))
            continue;
        if (!visit(arg, member, value))
            break;
        count--;
    }
    free(seen);
    return true;
}

/* ---- hashes in which some fields have expired ---- */

static void draw_in_time(const struct reading *r, uint64_t count, bool again, draw_visitor *visit, void *arg)
{
    uint64_t left = reading_count(r);
    struct slice member, value;
    struct members m;
    double moment;

    while (again && count > 0) {
        draw(r->image, &member, &value);
        if (!reading_find_until(r, member, &value, &moment))
            continue;
        if (!visit(arg, member, value))
            return;
        count--;
    }
    for (reading_walk(r, &m); count > 0 && members_next(&m, &member, &value); left--) {
        if ((roll() >> 32) % left >= count)
            continue;
        if (!visit(arg, member, value))
            return;
        count--;
    }
}

/* ---- replies ---- */

static bool reply_member(void *arg, struct slice member, struct slice value)
{
    struct exec *x = arg;

    (void)value;
    reply_bulk(x, member);
    return !x->out->failed;
}

static void reply_one(struct exec *x, const struct key *key, enum collection_kind kind)
{
    struct slice member, value;
    struct reading r;

    switch (reading_open(x, key, kind, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_null(x); return;
    case ACCESS_FOUND:
        if (r.timed)
            draw_in_time(&r, 1, true, reply_member, x);
        else {
            draw_one(r.image, &member, &value);
            reply_bulk(x, member);
        }
        reading_close(&r);
    }
}

void draw_members(struct exec *x, const struct request *rq, enum collection_kind kind, const char *with,
                  draw_visitor *reply_pair)
{
    bool pairs = rq->argc == 4, again;
    struct key key = exec_key(x, rq, 1);
    draw_visitor *visit = pairs ? reply_pair : reply_member;
    struct reading r;
    uint64_t wanted;
    int64_t count;

    if (rq->argc == 2) {
        reply_one(x, &key, kind);
        return;
    }
    if (!read_count(x, rq->argv[2], &count))
        return;
    if (rq->argc > 4 || (pairs && !slice_is(rq->argv[3], with))) {
        reply_syntax_error(x);
        return;
    }
    if (pairs && (count < -INT64_MAX / 2 || count > INT64_MAX / 2)) {
        reply_error(x, "ERR value is out of range");
        return;
    }
    switch (reading_open(x, &key, kind, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_array(x, 0); return;
    case ACCESS_FOUND: break;
    }
    again = count < 0;
    wanted = (uint64_t)(again ? -count : count);
    if (!again && wanted > reading_count(&r))
        wanted = reading_count(&r);
    reply_array(x, pairs && x->session->resp != 3 ? 2 * wanted : wanted);
    if (r.timed)
        draw_in_time(&r, wanted, again, visit, x);
    else if (again) /* `again` is false for a count of 0 */
        draw_again(r.image, wanted, visit, x);
    else if (!draw_different(r.image, wanted, visit, x))
        x->out->failed = true;
    reading_close(&r);
}
