/* replication_model_fence.c - a holder loses contact with its standby, and cannot tell which of the two is
 * ill
 *
 * There are two possible standbys and three voters. Voter 0 crashes with the holder. The network may do
 * anything at any time: a grant expires, a feed fails, a standby takes the holder for dead, and a request for
 * a data epoch reaches a voter late or never. The only counted fault is the crash of the holder.
 *
 * The key must survive while the holder lives. With min-replicas-to-write, it must also survive the crash.
 *
 * Assumed: the wait for the holder does not run out, and a withdrawal arrives. */
#include "tests/sim_cluster/replication_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(NO_WAIT, "the next owner begins empty although the holder may return")                                 \
    X(ASKS_EARLY, "the holder asks for the next epoch before a new standby has confirmed it")                \
    X(KEEPS_SERVING, "the holder announces the next epoch while its lease still runs")                       \
    X(SAME_EPOCH, "the holder changes its standby without raising the epoch")                                \
    X(EXACT_EPOCH, "a manifest does not cover the voters that still have an earlier epoch")                  \
    X(DROPS_OLD, "a standby deletes its old replica when a full sync begins")                                \
    X(NEVER_YIELDS, "an outdated standby keeps the votes that it has")
enum { MISTAKES(MISTAKE_NAME) };

enum { STANDBYS = 2, VOTERS = 3, LAST_EPOCH = 4, NONE = STANDBYS };

struct replica {
    uint8_t epoch; /* of its manifest; 0: there is no replica */
    uint8_t votes; /* one bit for each voter */
    bool is_stale, is_closed;
};

struct fence {
    uint8_t mistake, faults;
    bool has_begun, needs_replica, has_crashed, is_empty;
    enum __attribute__((packed)) { STEADY, DEFERRED, RAISED } phase;
    uint8_t epoch, asked; /* the holder's epoch, and the highest one that it has sent to voters */
    uint8_t grants;       /* one bit for each voter */
    uint8_t fed;          /* the standby with a working feed, or NONE */
    bool is_told;         /* that feed has delivered a manifest */
    uint8_t voted[VOTERS];
    struct replica replicas[STANDBYS];
};

static bool is_quorum(uint8_t voters)
{
    return __builtin_popcount(voters) > VOTERS / 2;
}

static bool is_available(const struct fence *f, unsigned voter)
{
    return !(voter == 0 && f->has_crashed) && !((f->replicas[0].votes | f->replicas[1].votes) >> voter & 1);
}

static bool holder_runs(const struct fence *f)
{
    return f->has_begun && !f->has_crashed;
}

/* ---- the holder ---- */

static bool configure(void *state, unsigned needs_replica)
{
    struct fence *f = state;

    if (f->has_begun)
        return false;
    f->needs_replica = needs_replica;
    return f->has_begun = true;
}

/* Even with min-replicas-to-write, a write may have been admitted earlier. */
static bool commit(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || !is_quorum(f->grants) || f->phase != STEADY ||
        (f->is_told && f->replicas[f->fed].is_closed))
        return false;
    for (unsigned s = 0; s < STANDBYS; s++)
        f->replicas[s].is_stale |= f->replicas[s].epoch > 0 && !(f->is_told && s == f->fed);
    return true;
}

static bool feed_fails(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || f->fed == NONE || f->epoch == LAST_EPOCH)
        return false;
    if (f->is_told)
        f->phase = DEFERRED;
    f->fed = NONE;
    f->is_told = false;
    return true;
}

static bool full_sync(void *state, unsigned standby)
{
    struct fence *f = state;

    if (!holder_runs(f) || f->fed != NONE)
        return false;
    f->fed = (uint8_t)standby;
    if (f->mistake == DROPS_OLD && f->replicas[standby].votes == 0)
        f->replicas[standby] = (struct replica){0};
    return true;
}

static bool raise_epoch(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || f->phase != DEFERRED)
        return false;
    if (f->mistake != KEEPS_SERVING || !f->needs_replica)
        f->grants = 0;
    f->epoch = (uint8_t)(f->epoch + (f->mistake != SAME_EPOCH));
    f->phase = RAISED;
    return true;
}

static bool manifest_arrives(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (f->fed == NONE || f->is_told || f->phase == DEFERRED || f->replicas[f->fed].votes != 0 ||
        f->has_crashed)
        return false;
    f->replicas[f->fed] = (struct replica){.epoch = f->epoch};
    return f->is_told = true;
}

static bool holder_asks(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || f->phase != RAISED ||
        (f->needs_replica && !f->is_told && f->mistake != ASKS_EARLY))
        return false;
    f->asked = f->epoch;
    f->grants = 0;
    f->phase = STEADY;
    return true;
}

/* The holder may be wrong to take its standby for dead. A crash can then lose the key, but no value may be
 * stale. */
static bool deferral_ends(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || f->phase == STEADY)
        return false;
    f->needs_replica = false;
    return true;
}

static bool holder_crashes(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    if (!holder_runs(f) || f->faults == 0)
        return false;
    f->grants = 0;
    return f->has_crashed = true;
}

/* ---- the voters ---- */

static bool voter_grants(void *state, unsigned variant)
{
    struct fence *f = state;
    unsigned voter = variant % VOTERS, epoch = variant / VOTERS + 1;

    if (!is_available(f, voter) || epoch > f->asked || epoch < f->voted[voter])
        return false;
    f->voted[voter] = (uint8_t)epoch;
    if (epoch == f->epoch && !f->has_crashed)
        f->grants |= (uint8_t)(1U << voter);
    return true;
}

/* No recovery may rely on a request of a dead holder, so such a request counts as a fault. */
static bool request_arrives(void *state, unsigned variant)
{
    return holder_runs(state) && voter_grants(state, variant);
}

static bool grant_expires(void *state, unsigned voter)
{
    struct fence *f = state;

    f->grants &= (uint8_t) ~(1U << voter);
    return true;
}

/* ---- the other nodes ---- */

/* A manifest with a later epoch need not wait for the end of a grant. */
static bool standby_claims(void *state, unsigned variant)
{
    struct fence *f = state;
    struct replica *r = &f->replicas[variant / VOTERS];
    unsigned voter = variant % VOTERS;

    if (!is_available(f, voter) || r->epoch < f->voted[voter] ||
        (r->epoch == f->voted[voter] ? f->grants >> voter & 1 : f->mistake == EXACT_EPOCH))
        return false;
    r->votes |= (uint8_t)(1U << voter);
    return r->is_closed = true;
}

/* While the holder is away, a standby yields only to one with a later manifest. */
static bool standby_withdraws(void *state, unsigned standby)
{
    struct fence *f = state;
    struct replica *r = &f->replicas[standby];
    const struct replica *other = &f->replicas[!standby];
    bool yields = other->votes != 0 && other->epoch > r->epoch && f->mistake != NEVER_YIELDS;

    if (is_quorum(r->votes) || (f->has_crashed && !yields))
        return false;
    r->votes = 0;
    return true;
}

static bool owner_begins_empty(void *state, unsigned variant)
{
    struct fence *f = state;

    (void)variant;
    for (unsigned s = 0; s < STANDBYS; s++)
        if (f->replicas[s].epoch >= f->voted[1] && f->replicas[s].epoch >= f->voted[2])
            return false;
    if (f->grants != 0 || !(f->has_crashed || f->mistake == NO_WAIT))
        return false;
    return f->is_empty = true;
}

/* ---- the rules ---- */

static bool promises(const void *state)
{
    const struct fence *f = state;

    return !f->has_crashed || f->needs_replica;
}

static const char *judge(void *state)
{
    const struct fence *f = state;

    for (const struct replica *r = f->replicas; r < f->replicas + STANDBYS; r++) {
        if (is_quorum(r->votes) && is_quorum(f->grants))
            return "two nodes serve the key";
        if (is_quorum(r->votes) && r->is_stale)
            return "a stale value is served";
    }
    return f->is_empty && promises(f) ? "the key is lost" : NULL;
}

static bool has_recovered(const void *state)
{
    const struct fence *f = state;

    return (is_quorum(f->grants) && f->phase == STEADY) || is_quorum(f->replicas[0].votes) ||
           is_quorum(f->replicas[1].votes);
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    *(struct fence *)state = (struct fence){.mistake = (uint8_t)mistake,
                                            .faults = (uint8_t)faults,
                                            .epoch = 1,
                                            .asked = 1,
                                            .is_told = true,
                                            .voted = {1, 1, 1},
                                            .replicas = {{.epoch = 1}}};
}

enum { REQUESTS = VOTERS * LAST_EPOCH, CLAIMS = VOTERS * STANDBYS };

static const struct model_step steps[] = {
    {configure, 2, "min-replicas-to-write is set", false},
    {commit, 1, "a write is acknowledged", false},
    {feed_fails, 1, "the feed fails", false},
    {full_sync, STANDBYS, "a standby gets a full sync", false},
    {raise_epoch, 1, "the holder lets its lease end, and raises the epoch", false},
    {manifest_arrives, 1, "the new standby gets the manifest", false},
    {holder_asks, 1, "the holder begins to ask for the new epoch", false},
    {request_arrives, REQUESTS, "a voter grants an epoch", false},
    {grant_expires, VOTERS, "a grant expires", false},
    {standby_claims, CLAIMS, "a standby gets a vote", false},
    {standby_withdraws, STANDBYS, "a standby withdraws its claim", false},
    {owner_begins_empty, 1, "the next owner begins empty", false},
    {deferral_ends, 1, "the holder stops waiting for a new standby", true},
    {holder_crashes, 1, "the holder crashes", true},
    {voter_grants, REQUESTS, "a late request reaches a voter", true},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model fence_model = {.size = sizeof(struct fence),
                                  .start = start,
                                  .steps = steps,
                                  .judge = judge,
                                  .promises = promises,
                                  .has_recovered = has_recovered,
                                  .mistakes = mistakes};
