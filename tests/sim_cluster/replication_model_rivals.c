/* replication_model_rivals.c - a holder has crashed during a deferred fence, and both its standbys claim
 *
 * There are two granules and five voters, of which one may have crashed with the holder. Both replicas are
 * valid, but only the new standby has the last request, which has changed both granules. So the same standby
 * must get both. Each claim and each withdrawal reaches each voter at any time.
 *
 * Assumed: no voter knows of the fence, a takeover does not time out, and answers arrive at once. */
#include "tests/sim_cluster/replication_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(EACH_ALONE, "a voter chooses between the standbys for each granule")                                   \
    X(EARLY_GRANT, "a voter takes no side while the holder's grants still run")                              \
    X(FIRST_WITHDRAWAL, "the first withdrawal ends a takeover")                                              \
    X(NEVER_ENDS, "no withdrawal ends a takeover")                                                           \
    X(NEVER_RESUMES, "a standby that wins after all does not claim what it has given up")                    \
    X(NEVER_YIELDS, "the old standby keeps its votes after a split vote")
enum { MISTAKES(MISTAKE_NAME) };

enum { GRANULES = 2, VOTERS = 5, ENTRIES = GRANULES * VOTERS };
enum { HOLDER, OLD, NEW };

struct rivals {
    uint8_t mistake;
    uint8_t voters;               /* that have survived; 0: the holder still lives */
    bool have_expired;            /* the holder's grants */
    bool has_withdrawn[GRANULES]; /* the old standby */
    uint8_t side[VOTERS], granted[VOTERS][GRANULES];
};

static unsigned votes(const struct rivals *r, unsigned standby, unsigned g)
{
    unsigned count = 0;

    for (unsigned v = 0; v < VOTERS; v++)
        count += r->granted[v][g] == standby;
    return count;
}

/* Returns the number of granules that the standby serves. */
static unsigned served(const struct rivals *r, unsigned standby)
{
    unsigned count = 0;

    for (unsigned g = 0; g < GRANULES; g++)
        count += votes(r, standby, g) > VOTERS / 2;
    return count;
}

static bool holder_crashes(void *state, unsigned was_voter)
{
    struct rivals *r = state;

    if (r->voters != 0)
        return false;
    r->voters = (uint8_t)(VOTERS - was_voter);
    return true;
}

static bool grants_expire(void *state, unsigned variant)
{
    struct rivals *r = state;

    (void)variant;
    return r->have_expired = true;
}

static bool grant(struct rivals *r, uint8_t standby, unsigned entry)
{
    unsigned v = entry / GRANULES, g = entry % GRANULES;

    if (v >= r->voters || r->granted[v][g] != HOLDER || (r->side[v] != HOLDER && r->side[v] != standby))
        return false;
    r->granted[v][g] = standby;
    if (r->mistake != EACH_ALONE && (r->mistake != EARLY_GRANT || r->have_expired))
        r->side[v] = standby;
    return true;
}

static bool old_claims(void *state, unsigned entry)
{
    struct rivals *r = state;

    return r->have_expired && !r->has_withdrawn[entry % GRANULES] && grant(r, OLD, entry);
}

/* A manifest with a later epoch need not wait for the end of a grant. */
static bool new_claims(void *state, unsigned entry)
{
    return grant(state, NEW, entry);
}

static bool old_gives_up(void *state, unsigned g)
{
    struct rivals *r = state;

    if (votes(r, NEW, g) == 0 || served(r, OLD) > 0 || r->mistake == NEVER_YIELDS)
        return false;
    return r->has_withdrawn[g] = true;
}

static bool withdrawal_arrives(void *state, unsigned entry)
{
    struct rivals *r = state;
    unsigned v = entry / GRANULES, g = entry % GRANULES;

    if (!r->has_withdrawn[g] || r->granted[v][g] != OLD)
        return false;
    r->granted[v][g] = HOLDER;
    if (r->mistake == FIRST_WITHDRAWAL || (r->mistake != NEVER_ENDS && r->granted[v][!g] != OLD))
        r->side[v] = HOLDER;
    return true;
}

/* The new claim has another data epoch, so a voter must get the withdrawal first. */
static bool old_resumes(void *state, unsigned g)
{
    struct rivals *r = state;

    if (!r->has_withdrawn[g] || votes(r, OLD, g) > 0 || served(r, OLD) == 0 || r->mistake == NEVER_RESUMES)
        return false;
    r->has_withdrawn[g] = false;
    return true;
}

static const char *judge(void *state)
{
    return served(state, OLD) > 0 && served(state, NEW) > 0 ? "half of a request survives" : NULL;
}

static bool promises(const void *state)
{
    (void)state;
    return true;
}

static bool has_recovered(const void *state)
{
    return served(state, OLD) == GRANULES || served(state, NEW) == GRANULES;
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    (void)faults;
    *(struct rivals *)state = (struct rivals){.mistake = (uint8_t)mistake};
}

static const struct model_step steps[] = {
    {holder_crashes, 2, "the holder crashes", false},
    {grants_expire, 1, "its grants expire", false},
    {old_claims, ENTRIES, "the old standby gets a vote", false},
    {new_claims, ENTRIES, "the new standby gets a vote", false},
    {old_gives_up, GRANULES, "the old standby sees a higher number, and gives a granule up", false},
    {withdrawal_arrives, ENTRIES, "its withdrawal reaches a voter", false},
    {old_resumes, GRANULES, "it has won the other granule, and claims this one again", false},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model rivals_model = {.size = sizeof(struct rivals),
                                   .start = start,
                                   .steps = steps,
                                   .judge = judge,
                                   .promises = promises,
                                   .has_recovered = has_recovered,
                                   .mistakes = mistakes};
