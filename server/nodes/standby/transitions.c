#include "server/nodes/standby/transitions.h"

#include "server/base/check.h"

#define TO(state) (1U << (state))

/* ---- a feed ---- */

static const unsigned feed_next[] = {
    [FEED_UNUSED] = TO(FEED_WALKS),
    [FEED_WALKS] = TO(FEED_BOUND) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_BOUND] = TO(FEED_TOLD) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_TOLD] = TO(FEED_STRUCK) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_DISMISSED] = TO(FEED_STRUCK) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_STRUCK] = TO(FEED_STRUCK) | TO(FEED_UNUSED),
};

void feed_set_state(struct feed *f, enum feed_state next)
{
    CHECK(feed_next[f->state] & TO(next));
    /* Only a standby with a complete replica may get a manifest, which allows it to take over. */
    CHECK(next != FEED_BOUND || f->has_walked);
    CHECK(next != FEED_STRUCK || (f->was_told && f->failure != NULL));
    f->state = next;
}

/* ---- a fence ---- */

/* After a deferred fence, the next standby may fail before the old feed has ended. */
static const unsigned fence_next[] = {
    [STRIKE_NONE] = TO(STRIKE_WANTED) | TO(FENCE_AWAITS_SYNC),
    [FENCE_AWAITS_SYNC] = TO(STRIKE_WANTED),
    [STRIKE_WANTED] = TO(STRIKE_RUNS),
    [STRIKE_RUNS] = TO(STRIKE_DONE) | TO(FENCE_AWAITS_MANIFEST),
    [FENCE_AWAITS_MANIFEST] = TO(STRIKE_DONE) | TO(STRIKE_WANTED) | TO(FENCE_AWAITS_SYNC),
    [STRIKE_DONE] = TO(STRIKE_NONE) | TO(STRIKE_WANTED) | TO(FENCE_AWAITS_SYNC),
};

void fence_set_state(struct standby *s, enum fence_state next)
{
    CHECK(fence_next[s->strike] & TO(next));
    s->strike = next;
}

void replication_check(const struct standby *s)
{
    unsigned fenced = 0, with_manifest = 0;

    for (const struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state == FEED_UNUSED)
            continue;
        CHECK(f->confirmed <= f->numbered && f->will_confirmed <= s->version);
        CHECK(f->state == FEED_DISMISSED ||
              f->was_told == (f->state == FEED_TOLD || f->state == FEED_STRUCK));
        fenced += f->state == FEED_STRUCK;
        with_manifest += f->state == FEED_TOLD;
    }
    /* The feed of a fenced standby holds all commits back until the voters know the new data epochs. */
    CHECK((fenced > 0) == (s->strike != STRIKE_NONE));
    CHECK(s->deferred_ms == 0 || (s->strike != STRIKE_NONE && s->strike != STRIKE_DONE));
    /* Two standbys could both take over, so they get a manifest only during the pause of a change. */
    CHECK(with_manifest < 2 || s->successor != NULL);
}

/* ---- a replica ---- */

static const unsigned replica_next[] = {
    [ESTATE_FREE] = TO(ESTATE_OPEN),
    [ESTATE_OPEN] = TO(ESTATE_CLOSED) | TO(ESTATE_VOID),
    [ESTATE_CLOSED] = TO(ESTATE_CLOSED) | TO(ESTATE_VOID),
    [ESTATE_VOID] = TO(ESTATE_FREE),
};

void replica_set_state(struct estate *e, enum replica_state next)
{
    CHECK(replica_next[e->state] & TO(next));
    /* A replica that is closed in the middle of a message could have half of an atomic request. */
    CHECK(next != ESTATE_CLOSED || !e->is_applying);
    CHECK(next == ESTATE_CLOSED || e->uses == 0);
    e->state = next;
}
