#include "server/nodes/standby/transitions.h"

#include "server/base/check.h"

#define TO(state) (1U << (state))

/* ---- a feed ---- */

static const unsigned feed_next[] = {
    [FEED_UNUSED] = TO(FEED_SYNCING),
    [FEED_SYNCING] = TO(FEED_IN_SYNC) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_IN_SYNC] = TO(FEED_HAS_MANIFEST) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_HAS_MANIFEST] = TO(FEED_FENCED) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_DISMISSED] = TO(FEED_FENCED) | TO(FEED_DISMISSED) | TO(FEED_UNUSED),
    [FEED_FENCED] = TO(FEED_FENCED) | TO(FEED_UNUSED),
};

void feed_set_state(struct feed *f, enum feed_state next)
{
    CHECK(feed_next[f->state] & TO(next));
    /* Only a standby with a complete replica may get a manifest, which allows it to take over. */
    CHECK(next != FEED_IN_SYNC || f->has_walked);
    CHECK(next != FEED_FENCED || (f->was_told && f->failure != NULL));
    f->state = next;
}

/* ---- a fence ---- */

/* After a deferred fence, the next standby may fail before the old feed has ended. */
static const unsigned fence_next[] = {
    [FENCING_NONE] = TO(FENCING_WANTED) | TO(FENCING_AWAITS_SYNC),
    [FENCING_AWAITS_SYNC] = TO(FENCING_WANTED),
    [FENCING_WANTED] = TO(FENCING_RUNS),
    [FENCING_RUNS] = TO(FENCING_DONE) | TO(FENCING_AWAITS_MANIFEST),
    [FENCING_AWAITS_MANIFEST] = TO(FENCING_DONE) | TO(FENCING_WANTED) | TO(FENCING_AWAITS_SYNC),
    [FENCING_DONE] = TO(FENCING_NONE) | TO(FENCING_WANTED) | TO(FENCING_AWAITS_SYNC),
};

void fence_set_state(struct standby *s, enum fence_state next)
{
    CHECK(fence_next[s->fencing] & TO(next));
    s->fencing = next;
}

void replication_check(const struct standby *s)
{
    unsigned fenced = 0, with_manifest = 0;

    for (const struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state == FEED_UNUSED)
            continue;
        CHECK(f->confirmed <= f->numbered && f->manifest_confirmed <= s->version);
        CHECK(f->state == FEED_DISMISSED ||
              f->was_told == (f->state == FEED_HAS_MANIFEST || f->state == FEED_FENCED));
        fenced += f->state == FEED_FENCED;
        with_manifest += f->state == FEED_HAS_MANIFEST;
    }
    /* The feed of a fenced standby holds all commits back until the voters know the new data epochs. */
    CHECK((fenced > 0) == (s->fencing != FENCING_NONE));
    CHECK(s->deferred_ms == 0 || (s->fencing != FENCING_NONE && s->fencing != FENCING_DONE));
    /* Two standbys could both take over, so they get a manifest only during the pause of a change. */
    CHECK(with_manifest < 2 || s->successor != NULL);
}

/* ---- a replica ---- */

static const unsigned replica_next[] = {
    [REPLICA_FREE] = TO(REPLICA_OPEN),
    [REPLICA_OPEN] = TO(REPLICA_CLOSED) | TO(REPLICA_VOID),
    [REPLICA_CLOSED] = TO(REPLICA_CLOSED) | TO(REPLICA_VOID),
    [REPLICA_VOID] = TO(REPLICA_FREE),
};

void replica_set_state(struct replica *replica, enum replica_state next)
{
    CHECK(replica_next[replica->state] & TO(next));
    /* A replica that is closed in the middle of a message could have half of an atomic request. */
    CHECK(next != REPLICA_CLOSED || !replica->is_applying);
    CHECK(next == REPLICA_CLOSED || replica->uses == 0);
    replica->state = next;
}
