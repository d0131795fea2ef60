/* replication_model_claim.c - which node the voters let serve a granule during a transfer
 *
 * A donor serves a granule, and may transfer it to a recipient. Each has a standby, and one of them may get a
 * second one. The next owner has no manifest. Voter 0 runs on the donor's node, and voter 1 on the
 * recipient's. Requests to the voters arrive late or never. Clients write whenever a node may answer them,
 * because this is the worst case.
 *
 * A fault is a fence, a new data epoch without a fence, or a node that claims the granule although its holder
 * is alive. After the last kind, a grant may expire at any moment, and only safety is checked. In addition,
 * one node may crash while it is protected. Then the items must be served again.
 *
 * Assumed: voters do not restart, and marks and clocks work (voter_game.h tests these). The items that the
 * recipient pulls are current (replication_model_item.c). After a crash, a node that has to wait waits long
 * enough: the first standby has asked each voter by then. */
#include "tests/sim_cluster/replication_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(ASKS_EARLY, "a node asks the voters before its standby has the manifest")                              \
    X(SAME_TRANSFERS, "a voter accepts only replicas with its own data epoch")                               \
    X(ONE_TRANSFER, "a voter accepts a replica that is one transfer ahead, but not two")                     \
    X(ANY_TRANSFERS, "a voter accepts a replica that is some transfers behind")                              \
    X(TRANSFER_WAITS, "a replica that is a transfer ahead waits until the donor's grant has ended")          \
    X(NO_REFUSAL, "a voter that vouches for other items grants the granule to a standby")                    \
    X(NO_TURNS, "the next owner does not wait for the standby")                                              \
    X(BOTH_STANDBYS, "the new standby does not wait for the old one")                                        \
    X(NO_PAUSE, "a manifest changes while two standbys have one")                                            \
    X(OWN_VOTER, "a node counts its own voter when it says that it is protected")                            \
    X(LAGGING_VOTER, "a transfer counts as protected although a voter lacks the data epoch")                 \
    X(TELLS_EARLY, "the recipient gets the data epoch before the donor's standby knows of the transfer")     \
    X(NO_OFFER, "the donor does not offer its items to the next owner")                                      \
    X(OFFERS_NEXT, "the donor offers its items with the recipient's data epoch")                             \
    X(NO_RENAME, "replies resume before the voters know the new data epoch")                                 \
    X(NO_RELEASE, "a node without a lease keeps its data epoch when it fences")                              \
    X(KEEPS_REPLIES, "a fence releases the waiting replies of a granule that was transferred")
enum { MISTAKES(MISTAKE_NAME) };

enum { DONOR, RECIPIENT, DONORS_STANDBY, RECIPIENTS_STANDBY, SECOND_STANDBY, OWNER, NODES, NOBODY = NODES };
enum { HOLDERS = 2, STANDBYS = 3, VOTERS = 3, QUORUM = 2 };

/* A data epoch is one byte: 3 bits for its number, 3 for its founder and 2 for its transfers. 0: none. */
enum { TRANSFERS = 3, FOUNDER_SHIFT = 2, NUMBER_SHIFT = 5 };

struct voter {
    uint8_t data_epoch, holder;
    bool vouches, dead;
    uint8_t reserved; /* the standbys that wait for the end of the grant, one bit for each */
};

struct node {
    uint8_t data_epoch; /* what it asks for */
    uint8_t asked;      /* the last data epoch that it has sent to the voters */
    uint8_t late;       /* the one before, which may still arrive */
    uint8_t copied;     /* the data epoch in its manifest, or in the donor's offer */
    uint8_t since;      /* the data epoch with which its serving lease began */
    uint8_t robbed;     /* the voters that have ended its grant before the time */
    bool serves, is_old, fence_count;
    /* As a standby: */
    uint8_t holder;
    bool bound, knows_transfer;
    bool is_second; /* the manifest names an earlier standby */
};

struct claim {
    uint8_t mistake, faults;
    struct voter voter[VOTERS];
    struct node node[NODES];
    uint8_t transfer; /* the data epoch for the recipient */
    bool transfer_taken, replica_offered;
    uint8_t dead;
    bool is_protected;
    bool false_death;
};

static bool continues(unsigned a, unsigned b)
{
    return a >> FOUNDER_SHIFT == b >> FOUNDER_SHIFT;
}

static uint8_t data_epoch_above(unsigned data_epoch, unsigned founder)
{
    return (uint8_t)(((data_epoch >> NUMBER_SHIFT) + 1) << NUMBER_SHIFT | founder << FOUNDER_SHIFT);
}

static unsigned highest(const struct claim *c, unsigned data_epoch)
{
    for (unsigned v = 0; v < VOTERS; v++)
        data_epoch = c->voter[v].data_epoch > data_epoch ? c->voter[v].data_epoch : data_epoch;
    return data_epoch;
}

static bool spend_fault(struct claim *c)
{
    return c->dead == NOBODY && c->faults-- > 0;
}

/* ---- the voters ---- */

static bool has_copies(const struct claim *c, const struct voter *e, unsigned copied)
{
    int more = (int)copied - e->data_epoch;

    return copied != 0 && continues(copied, e->data_epoch) && (more >= 0 || c->mistake == ANY_TRANSFERS) &&
           (more <= 0 || c->mistake != SAME_TRANSFERS) && (more <= 1 || c->mistake != ONE_TRANSFER);
}

static bool is_free_at_once(const struct claim *c, const struct voter *e, unsigned asker, unsigned data_epoch)
{
    unsigned copied = c->node[asker].copied;

    return e->holder == asker || continues(e->data_epoch, data_epoch) ||
           (has_copies(c, e, copied) && copied > e->data_epoch && c->mistake != TRANSFER_WAITS);
}

/* Counts the living voters, except `without`, that vouch for the node's current data epoch. A node without
 * items needs only their grants. */
static unsigned vouching(const struct claim *c, unsigned n, unsigned without)
{
    bool is_empty = n == OWNER && c->node[n].copied == 0;
    unsigned count = 0;

    for (unsigned v = 0; v < VOTERS; v++) {
        const struct voter *e = &c->voter[v];

        count += v != without && !e->dead && e->holder == n && e->data_epoch == c->node[n].data_epoch &&
                 (e->vouches || is_empty);
    }
    return count;
}

static void stop_serving(struct node *n)
{
    n->serves = n->fence_count = false;
    n->robbed = n->since = 0;
}

static bool relies_on(const struct claim *c, unsigned n, unsigned v)
{
    return c->node[n].serves && c->voter[v].holder == n && c->voter[v].data_epoch >= c->node[n].since;
}

static void check_lease(struct claim *c, unsigned n)
{
    unsigned grants = 0;

    for (unsigned v = 0; v < VOTERS; v++)
        grants += relies_on(c, n, v) || (c->node[n].robbed >> v & 1);
    if (grants < QUORUM)
        stop_serving(&c->node[n]);
}

/* Like voter_ask(). If the asker has to wait for the end of a grant, that happens in the same step. */
static bool ask(struct claim *c, unsigned asker, unsigned data_epoch, unsigned v)
{
    struct voter *e = &c->voter[v];
    unsigned before = e->holder, copied = c->node[asker].copied;
    bool copies = has_copies(c, e, copied);

    if (e->dead || data_epoch < e->data_epoch || (data_epoch == e->data_epoch && before != asker))
        return false;
    if (data_epoch == e->data_epoch) {
        e->vouches = e->vouches || (c->node[asker].serves && data_epoch == c->node[asker].data_epoch);
        return true;
    }
    if (copied != 0 && e->vouches && !copies && c->mistake != NO_REFUSAL)
        return false;
    if (is_free_at_once(c, e, asker, data_epoch))
        c->node[before].robbed |= (uint8_t)((before != asker && relies_on(c, before, v)) << v);
    else if ((e->reserved != 0 && !copies) ||
             (!c->false_death && before != c->dead && before != asker && c->node[before].data_epoch != 0))
        return false;
    e->vouches = e->vouches && (before == asker || continues(e->data_epoch, data_epoch) || copies);
    *e = (struct voter){.data_epoch = (uint8_t)data_epoch, .holder = (uint8_t)asker, .vouches = e->vouches};
    check_lease(c, before);
    return true;
}

/* ---- what a holder knows ---- */

static bool is_standby_of(const struct node *standby_node, unsigned n)
{
    return standby_node->bound && standby_node->holder == n;
}

static bool has_manifest(const struct claim *c, const struct node *standby_node)
{
    if (standby_node->holder == DONOR && c->transfer != 0)
        return standby_node->knows_transfer;
    return standby_node->copied == c->node[standby_node->holder].data_epoch;
}

static unsigned standbys_of(const struct claim *c, unsigned n)
{
    unsigned count = 0;

    for (unsigned h = DONORS_STANDBY; h < OWNER; h++)
        count += is_standby_of(&c->node[h], n);
    return count;
}

static bool manifest_is_settled(const struct claim *c, unsigned n)
{
    for (unsigned h = DONORS_STANDBY; h < OWNER; h++) {
        if (is_standby_of(&c->node[h], n) && !has_manifest(c, &c->node[h]))
            return false;
    }
    return true;
}

/* A standby that has asked the voters confirms nothing more. */
static bool may_reply(const struct claim *c, unsigned n)
{
    for (unsigned h = DONORS_STANDBY; h < OWNER; h++) {
        if (is_standby_of(&c->node[h], n) && c->node[h].data_epoch != 0)
            return false;
    }
    return c->node[n].serves && (!c->node[n].fence_count || c->mistake == NO_RENAME);
}

/* ---- steps of all nodes ---- */

static bool asks(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / VOTERS;
    struct node *node = &c->node[n];

    if (node->data_epoch == 0 || n == c->dead)
        return false;
    if (node->asked != node->data_epoch && n < HOLDERS) {
        if (!node->serves && !manifest_is_settled(c, n) && c->mistake != ASKS_EARLY)
            return false;
        node->late = node->asked;
        node->asked = node->data_epoch;
    }
    return ask(c, n, node->data_epoch, variant % VOTERS);
}

static bool question_is_late(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / VOTERS % HOLDERS;
    unsigned data_epoch = variant < HOLDERS * VOTERS ? c->node[n].asked : c->node[n].late;

    return data_epoch != 0 && ask(c, n, data_epoch, variant % VOTERS);
}

static bool begins(void *state, unsigned n)
{
    struct claim *c = state;

    if (n == c->dead || c->node[n].serves || vouching(c, n, VOTERS) < QUORUM)
        return false;
    c->node[n].since = c->node[n].data_epoch;
    return c->node[n].serves = true;
}

/* ---- steps of the donor and the recipient ---- */

static bool lapses(void *state, unsigned n)
{
    struct claim *c = state;

    if (!c->node[n].serves || c->dead != NOBODY)
        return false;
    stop_serving(&c->node[n]);
    return true;
}

static bool gives(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *donor = &c->node[DONOR];
    unsigned vouches = vouching(c, DONOR, VOTERS);

    (void)variant;
    if (c->dead != NOBODY || c->transfer != 0 || (donor->serves && vouches < QUORUM) ||
        (donor->data_epoch & TRANSFERS) == TRANSFERS)
        return false;
    for (unsigned v = 0; v < VOTERS && c->mistake != LAGGING_VOTER; v++) {
        if (!c->voter[v].vouches || !continues(c->voter[v].data_epoch, donor->data_epoch))
            c->is_protected = false;
    }
    c->is_protected = c->is_protected && standbys_of(c, RECIPIENT) > 0;
    c->transfer = donor->data_epoch + 1;
    donor->data_epoch = 0;
    stop_serving(donor);
    return true;
}

static void take_transfer(struct claim *c, unsigned data_epoch, bool is_old)
{
    c->node[RECIPIENT].is_old = is_old;
    c->node[RECIPIENT].data_epoch = (uint8_t)data_epoch;
    c->transfer_taken = true;
}

static bool transfer_arrives(void *state, unsigned variant)
{
    struct claim *c = state;

    (void)variant;
    if (c->transfer == 0 || c->transfer_taken || c->dead == RECIPIENT ||
        (!manifest_is_settled(c, DONOR) && c->mistake != TELLS_EARLY))
        return false;
    take_transfer(c, c->transfer, c->node[DONOR].is_old);
    return true;
}

/* Like serving_lease_raise_epoch() and serving_lease_release(). The node raises its data epoch either above
 * those of the voters, or without knowing them. */
static bool change_data_epoch(struct claim *c, struct node *n, bool outbids)
{
    if (n->serves)
        n->data_epoch = data_epoch_above(outbids ? highest(c, n->data_epoch) : n->data_epoch, 0);
    else if ((n->data_epoch & TRANSFERS) == TRANSFERS)
        return false;
    else
        n->data_epoch++;
    return true;
}

static bool renames(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *n = &c->node[variant % HOLDERS];

    c->is_protected = c->is_protected && !n->serves;
    return n->data_epoch != 0 && spend_fault(c) && change_data_epoch(c, n, variant >= HOLDERS);
}

static bool fence_count(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *standby_node = &c->node[DONORS_STANDBY + variant % STANDBYS],
                *n = &c->node[standby_node->holder];

    if (!standby_node->bound || !spend_fault(c))
        return false;
    standby_node->bound = c->is_protected = false;
    n->fence_count = n->serves;
    if (standby_node->holder == DONOR && c->transfer != 0 && !standby_node->knows_transfer &&
        c->mistake == KEEPS_REPLIES)
        standby_node->is_old = true;
    return n->data_epoch == 0 || (!n->serves && c->mistake == NO_RELEASE) ||
           change_data_epoch(c, n, variant >= STANDBYS);
}

static bool binds_second(void *state, unsigned n)
{
    struct claim *c = state;
    struct node *standby_node = &c->node[SECOND_STANDBY];

    if (standby_node->holder != NOBODY || c->dead != NOBODY)
        return false;
    c->is_protected = c->is_protected && standbys_of(c, n) > 0;
    *standby_node = (struct node){
        .holder = (uint8_t)n, .bound = true, .is_old = c->node[n].is_old, .is_second = standbys_of(c, n) > 0};
    return true;
}

static bool manifest_arrives(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *standby_node = &c->node[DONORS_STANDBY + variant];
    const struct node *n;

    if (!standby_node->bound || standby_node->data_epoch != 0 || standby_node->holder == c->dead ||
        (n = &c->node[standby_node->holder])->fence_count)
        return false;
    if (standbys_of(c, standby_node->holder) > 1 && c->mistake != NO_PAUSE &&
        (c->node[SECOND_STANDBY].copied != 0 ||
         (standby_node->is_second && !has_manifest(c, &c->node[DONORS_STANDBY + standby_node->holder]))))
        return false;
    standby_node->knows_transfer = standby_node->holder == DONOR && c->transfer != 0;
    standby_node->copied = standby_node->knows_transfer ? c->transfer - 1 : n->data_epoch;
    standby_node->is_old = n->is_old;
    standby_node->is_second = standby_node->is_second && standbys_of(c, standby_node->holder) > 1;
    return true;
}

static bool dismisses(void *state, unsigned n)
{
    struct claim *c = state;
    struct node *standby_node = &c->node[DONORS_STANDBY + n];

    if (n == c->dead || standbys_of(c, n) < 2 || c->node[SECOND_STANDBY].copied == 0 ||
        standby_node->data_epoch != 0)
        return false;
    *standby_node = (struct node){0};
    return true;
}

/* In odd variants, the voter on this node dies, too. */
static bool crashes(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / 2;

    if (c->dead != NOBODY || c->false_death || !c->is_protected || standbys_of(c, n) == 0 ||
        (n == RECIPIENT && c->transfer == 0))
        return false;
    c->dead = (uint8_t)n;
    c->faults = 0;
    if (variant % 2 == 1)
        c->voter[n] = (struct voter){.dead = true};
    stop_serving(&c->node[n]);
    return true;
}

/* ---- steps of the standbys and the next owner ---- */

static bool may_take_over(const struct node *standby_node, unsigned n)
{
    return standby_node->holder == n && standby_node->copied != 0 && !standby_node->knows_transfer;
}

/* Returns true if a voter has yet to hear from this standby, or with `to_the_end` has yet to grant. */
static bool is_at_work(const struct claim *c, unsigned h, bool to_the_end)
{
    for (unsigned v = 0; v < VOTERS && may_take_over(&c->node[h], c->dead); v++) {
        if (has_copies(c, &c->voter[v], c->node[h].copied) &&
            (to_the_end || !(c->voter[v].reserved >> h & 1)))
            return true;
    }
    return false;
}

static bool is_its_turn(const struct claim *c, unsigned n)
{
    if (n != OWNER)
        return !c->node[n].is_second || c->mistake == BOTH_STANDBYS ||
               !is_at_work(c, DONORS_STANDBY + c->dead, true);
    for (unsigned h = DONORS_STANDBY; h < OWNER && c->mistake != NO_TURNS; h++) {
        if (is_at_work(c, h, false))
            return false;
    }
    /* If the donor's standby knows of the transfer, the granule belongs to the recipient, which is alive. */
    return c->dead == RECIPIENT ||
           !(c->node[DONORS_STANDBY].knows_transfer || c->node[SECOND_STANDBY].knows_transfer);
}

/* `dead` is the node that this one takes for dead. */
static bool start_asking(struct claim *c, unsigned n, unsigned dead)
{
    struct node *node = &c->node[n];

    if (node->data_epoch != 0 || (n != OWNER && !may_take_over(node, dead)))
        return false;
    if (n == OWNER && dead == RECIPIENT) {
        if (c->transfer == 0)
            return false;
        node->copied = c->mistake == NO_OFFER ? 0 : c->mistake == OFFERS_NEXT ? c->transfer : c->transfer - 1;
        node->is_old = node->copied != 0 && c->node[DONOR].is_old;
    }
    node->data_epoch = data_epoch_above(node->copied != 0 ? node->copied : highest(c, 0), n);
    return true;
}

static bool notices_crash(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = DONORS_STANDBY + variant;

    return c->dead != NOBODY && is_its_turn(c, n) && start_asking(c, n, c->dead);
}

static bool errs(void *state, unsigned variant)
{
    struct claim *c = state;

    c->false_death = true;
    c->is_protected = false;
    return spend_fault(c) && start_asking(c, DONORS_STANDBY + variant / HOLDERS, variant % HOLDERS);
}

static bool reserves(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned h = DONORS_STANDBY + variant / VOTERS;
    struct voter *e = &c->voter[variant % VOTERS];

    e->reserved |= (uint8_t)(1U << h);
    return c->dead != NOBODY && c->node[h].data_epoch != 0 && has_copies(c, e, c->node[h].copied) &&
           !is_free_at_once(c, e, h, c->node[h].data_epoch);
}

static bool offers_replica(void *state, unsigned variant)
{
    struct claim *c = state;
    const struct node *standby_node = &c->node[DONORS_STANDBY + variant];

    if (!standby_node->knows_transfer || c->dead != DONOR)
        return false;
    if (!c->transfer_taken)
        take_transfer(c, standby_node->copied + 1U, standby_node->is_old);
    return c->replica_offered = true;
}

/* ---- the rules ---- */

static void clients_write(struct claim *c, unsigned n)
{
    for (unsigned other = 0; other < NODES; other++) {
        struct node *node = &c->node[other];
        bool has_items = other == DONOR || node->copied != 0 || (other == RECIPIENT && c->transfer_taken);

        if (other != n && has_items && !is_standby_of(node, n))
            node->is_old = true;
    }
}

static const char *judge(void *state)
{
    struct claim *c = state;
    unsigned serving = 0;

    for (unsigned n = 0; n < NODES; n++) {
        struct node *node = &c->node[n];

        if (!node->serves)
            continue;
        if (serving++ > 0)
            return "two nodes serve the granule";
        if (node->is_old)
            return "a client reads an old value";
        node->fence_count = node->fence_count && vouching(c, n, VOTERS) < QUORUM;
        if (may_reply(c, n))
            clients_write(c, n);
        /* While it pulls, the recipient also depends on the donor's standby. */
        if (n < HOLDERS && !c->false_death && standbys_of(c, n) > 0 && manifest_is_settled(c, n) &&
            manifest_is_settled(c, DONOR) && vouching(c, n, c->mistake == OWN_VOTER ? VOTERS : n) >= QUORUM &&
            (n == DONOR || vouching(c, n, DONOR) >= QUORUM))
            c->is_protected = true;
    }
    return NULL;
}

static bool promises(const void *state)
{
    const struct claim *c = state;

    return c->is_protected;
}

static bool has_recovered(const void *state)
{
    const struct claim *c = state;

    for (unsigned n = 0; n < NODES; n++) {
        if (c->node[n].serves)
            return n == OWNER ? c->node[n].copied != 0
                              : n != RECIPIENT || c->dead != DONOR || c->replica_offered;
    }
    return false;
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    struct claim *c = state;
    uint8_t first = data_epoch_above(0, DONOR);

    *c = (struct claim){
        .mistake = (uint8_t)mistake, .faults = (uint8_t)faults, .dead = NOBODY, .is_protected = true};
    for (unsigned v = 0; v < VOTERS; v++)
        c->voter[v] = (struct voter){.data_epoch = first, .holder = DONOR, .vouches = true};
    c->node[DONOR] = (struct node){.data_epoch = first, .asked = first, .serves = true};
    c->node[DONORS_STANDBY] = (struct node){.holder = DONOR, .bound = true, .copied = first};
    c->node[RECIPIENTS_STANDBY] = (struct node){.holder = RECIPIENT, .bound = true};
    c->node[SECOND_STANDBY].holder = NOBODY;
}

static const struct model_step steps[] = {
    {asks, (NODES * VOTERS), "a voter grants", false},
    {question_is_late, (2 * HOLDERS * VOTERS), "a voter grants an old question", false},
    {begins, NODES, "a node begins to serve", false},
    {lapses, HOLDERS, "a lease ends", true},
    {gives, 1, "the donor transfers the granule", false},
    {transfer_arrives, 1, "the recipient gets the data epoch", false},
    {renames, 2 * HOLDERS, "a node raises its data epoch", true},
    {fence_count, 2 * STANDBYS, "a standby is fenced", true},
    {binds_second, HOLDERS, "a node gets a second in-sync standby", false},
    {manifest_arrives, STANDBYS, "a standby gets the manifest", false},
    {dismisses, HOLDERS, "a node dismisses its first standby", false},
    {crashes, 2 * HOLDERS, "a protected node crashes", true},
    {notices_crash, STANDBYS + 1, "a standby or the next owner begins to ask", false},
    {errs, (STANDBYS + 1) * HOLDERS, "a standby or the next owner declares a living node dead", true},
    {reserves, (STANDBYS * VOTERS), "a voter lets a standby wait", false},
    {offers_replica, STANDBYS, "a standby offers the donor's replica to the recipient", false},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model claim_model = {.size = sizeof(struct claim),
                                  .start = start,
                                  .steps = steps,
                                  .judge = judge,
                                  .promises = promises,
                                  .has_recovered = has_recovered,
                                  .mistakes = mistakes};
