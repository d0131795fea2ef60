/* replication_model_item.c - an item that moves with its granule
 *
 * The recipient serves the granule, and pulls one item. The item is kept, or it only has a marked copy at the
 * donor's standby. Two moves can be under way at a time, for example one for a request and one in the
 * background. Each can fail, and confirmations arrive late or never. The donor has up to two standbys, one
 * after the other.
 *
 * These are the faults: the donor fences its standby, a standby offers its replica while the donor is alive,
 * or the donor or the recipient ends. The recipient's standby then takes its place, and has a standby of its
 * own. A kept item must arrive unless the donor has ended without a standby, or the recipient has given up.
 *
 * The server is stricter than this model. It has one move for a key at a time, keeps its notes until the pull
 * has ended, and accepts no offer for a pull that it has taken over in a failover.
 *
 * Assumed: only one node serves the granule, and an outdated standby of the recipient cannot take over
 * (replication_model_claim.c). INVALIDATE also reaches the items that are on the way. An item that is not
 * kept is in only one move at a time. */
#include "tests/sim_cluster/replication_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(NO_RETENTION, "the donor deletes a kept item when it sends it")                                        \
    X(ANSWERS_EARLY, "the donor answers before its changes are committed")                                   \
    X(NO_NOTE, "the recipient stores an arriving item if it has none")                                       \
    X(CONFIRMS_EARLY, "the recipient confirms before the item is committed, or after losing its lease")      \
    X(CONFIRMS_FAILED, "the recipient confirms a move that has failed")                                      \
    X(NOTE_ENDS_EARLY, "the recipient removes its note when it confirms")                                    \
    X(OPEN_MOVES, "the recipient removes its note while an earlier move is open")                            \
    X(NO_COUNT, "the recipient accepts an offer with a lower fence count")                                   \
    X(STANDBY_NO_COUNT, "the recipient's standby accepts an offer before it knows the donor's fence count")  \
    X(KEEPS_ANSWERS, "a fence releases the waiting answers")                                                 \
    X(OLD_SOURCE, "the recipient uses an answer of the donor after it has accepted an offer")                \
    X(SECOND_OFFER, "the recipient accepts a second offer")                                                  \
    X(GIVES_UP_EARLY, "the recipient replies before its standby knows that it has given up")                 \
    X(SWITCHES_EARLY, "the recipient replies before its standby knows that it has accepted an offer")        \
    X(BY_JOURNAL, "INVALIDATE reaches the replica of a transferred granule only through the journal")
enum { MISTAKES(MISTAKE_NAME) };

enum { DONOR, FIRST_REPLICA, SECOND_REPLICA, SOURCES, NO_SOURCE = SOURCES };
enum { REPLICAS = 2, MOVES = 2, UNKNOWN = UINT8_MAX };
enum { NOTHING, ORIGINAL, CHANGED };

struct source {
    bool has_item, is_retained;
    uint8_t fence_count;
    bool confirmed; /* a confirmation of the item is on the way */
    enum __attribute__((packed)) { UNUSED, BOUND, FENCED } feed;
    bool closed;
};

/* What the recipient writes into its journal. */
struct share {
    uint8_t item, source;
    bool note;
};

struct move {
    enum __attribute__((packed)) { FREE, ASKED, WITHHELD, SENT, STORED } phase;
    uint8_t source, fence_count;
    bool has_item;
    bool holds_note; /* it was open when the recipient learnt that the item is dropped */
};

struct pull {
    uint8_t mistake, faults;
    bool chosen, kept;
    struct source source[SOURCES];
    bool donor_is_dead;
    struct share recipient, standby_node;
    uint8_t fence_count; /* the highest fence count that the recipient has received */
    bool may_serve;      /* an answer has brought the item, or shown that there is none */
    bool is_dropped;     /* an answer has shown that the source has dropped the item */
    struct move move[MOVES];
    bool invalidates; /* an INVALIDATE waits for the donor's reply */
    bool is_outdated; /* a client knows that the original has gone */
    bool may_be_lost;
};

static bool spend_fault(struct pull *p)
{
    return p->chosen && p->faults-- > 0;
}

static struct source *bound_replica(struct pull *p)
{
    for (unsigned s = FIRST_REPLICA; s < SOURCES; s++) {
        if (p->source[s].feed == BOUND)
            return &p->source[s];
    }
    return NULL;
}

static bool chooses(void *state, unsigned kept)
{
    struct pull *p = state;

    if (p->chosen)
        return false;
    p->kept = kept;
    p->may_be_lost = !kept;
    return p->chosen = true;
}

/* ---- the donor and its replicas ---- */

static void donor_has_settled(struct pull *p)
{
    for (struct move *m = p->move; m < p->move + MOVES; m++) {
        if (m->phase == WITHHELD)
            m->phase = SENT;
    }
    p->is_outdated = p->is_outdated || p->invalidates;
    p->invalidates = false;
}

static void send_item(struct pull *p, struct source *s)
{
    s->is_retained = s->has_item = s->has_item && p->kept && p->mistake != NO_RETENTION;
}

static bool is_up(const struct pull *p, unsigned source)
{
    return source != DONOR || !p->donor_is_dead;
}

static bool answers(void *state, unsigned i)
{
    struct pull *p = state;
    struct move *m = &p->move[i];
    struct source *s = &p->source[m->source];

    if (m->phase != ASKED || !is_up(p, m->source))
        return false;
    m->has_item = s->has_item;
    m->fence_count = s->fence_count;
    m->phase =
        m->source == DONOR && bound_replica(p) != NULL && p->mistake != ANSWERS_EARLY ? WITHHELD : SENT;
    send_item(p, s);
    return true;
}

static bool drops(void *state, unsigned source)
{
    struct pull *p = state;
    struct source *s = &p->source[source];

    if (!s->confirmed || !is_up(p, source))
        return false;
    s->has_item = s->has_item && !s->is_retained;
    s->is_retained = s->confirmed = false;
    return true;
}

static bool donor_settles(void *state, unsigned variant)
{
    struct pull *p = state;
    struct source *replica = bound_replica(p);

    (void)variant;
    if (p->donor_is_dead || (replica != NULL && replica->closed))
        return false;
    if (replica != NULL)
        replica->has_item = p->source[DONOR].has_item;
    donor_has_settled(p);
    return true;
}

static bool fence_count(void *state, unsigned variant)
{
    struct pull *p = state;
    struct source *replica = bound_replica(p);

    (void)variant;
    if (replica == NULL || p->donor_is_dead || (!replica->closed && !spend_fault(p)))
        return false;
    replica->feed = FENCED;
    p->source[DONOR].fence_count++;
    for (struct move *m = p->move; m < p->move + MOVES; m++) {
        if (m->phase == WITHHELD && p->mistake != KEEPS_ANSWERS)
            *m = (struct move){0};
    }
    donor_has_settled(p);
    return true;
}

static bool binds(void *state, unsigned variant)
{
    struct pull *p = state;
    const struct source *donor = &p->source[DONOR];

    (void)variant;
    if (p->donor_is_dead || bound_replica(p) != NULL || p->source[SECOND_REPLICA].feed != UNUSED)
        return false;
    p->source[SECOND_REPLICA] =
        (struct source){.has_item = donor->has_item, .fence_count = donor->fence_count, .feed = BOUND};
    return true;
}

static bool donor_ends(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    if (p->donor_is_dead || !spend_fault(p))
        return false;
    p->may_be_lost = p->may_be_lost || bound_replica(p) == NULL || p->fence_count == UNKNOWN;
    return p->donor_is_dead = true;
}

static bool closes(void *state, unsigned i)
{
    struct pull *p = state;
    struct source *replica = &p->source[FIRST_REPLICA + i];

    if (replica->feed == UNUSED || replica->closed || (!p->donor_is_dead && !spend_fault(p)))
        return false;
    return replica->closed = true;
}

/* ---- the recipient ---- */

static bool accepts(void *state, unsigned i)
{
    struct pull *p = state;
    const struct source *replica = &p->source[FIRST_REPLICA + i];

    if (!replica->closed || p->recipient.source == NO_SOURCE || p->recipient.source == FIRST_REPLICA + i ||
        (p->recipient.source != DONOR && p->mistake != SECOND_OFFER) ||
        (replica->fence_count < p->fence_count && p->mistake != NO_COUNT))
        return false;
    p->recipient.source = (uint8_t)(FIRST_REPLICA + i);
    p->is_dropped = p->may_serve = false;
    return true;
}

static bool asks(void *state, unsigned i)
{
    struct pull *p = state;

    if (!p->chosen || p->move[i].phase != FREE || p->recipient.source == NO_SOURCE || (i > 0 && !p->kept))
        return false;
    p->move[i] = (struct move){.phase = ASKED, .source = p->recipient.source};
    return true;
}

static bool fails(void *state, unsigned i)
{
    struct pull *p = state;
    struct move *m = &p->move[i];

    if (m->phase == FREE)
        return false;
    if (p->mistake == CONFIRMS_FAILED && m->has_item)
        p->source[m->source].confirmed = true;
    *m = (struct move){0};
    return true;
}

static void confirm(struct pull *p, struct move *m)
{
    p->source[m->source].confirmed = true;
    p->recipient.note = p->recipient.note && p->mistake != NOTE_ENDS_EARLY;
    *m = (struct move){0};
}

static bool answer_arrives(void *state, unsigned i)
{
    struct pull *p = state;
    struct move *m = &p->move[i], *other = &p->move[!i];

    if (m->phase != SENT || (m->source != p->recipient.source && p->mistake != OLD_SOURCE))
        return false;
    if (m->source == DONOR && (m->fence_count > p->fence_count || p->fence_count == UNKNOWN))
        p->fence_count = m->fence_count;
    p->may_serve = true;
    if (!m->has_item) {
        other->holds_note = other->holds_note || (!p->is_dropped && other->phase != FREE);
        p->is_dropped = true;
    } else if (!p->recipient.note && p->recipient.item == NOTHING) {
        p->recipient.item = ORIGINAL;
        p->recipient.note = p->kept && p->mistake != NO_NOTE;
    }
    if (!m->has_item || !p->kept)
        *m = (struct move){0};
    else if (p->mistake == CONFIRMS_EARLY)
        confirm(p, m);
    else
        *m = (struct move){.phase = STORED, .source = m->source};
    return true;
}

static bool removes_note(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    if (!p->is_dropped || ((p->move[0].holds_note || p->move[1].holds_note) && p->mistake != OPEN_MOVES))
        return false;
    p->recipient.note = false;
    return true;
}

/* The recipient has pulled all items, or it gives up. */
static bool stops_pulling(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    if (!p->chosen || p->recipient.source == NO_SOURCE)
        return false;
    p->may_be_lost = p->may_be_lost || !p->is_dropped;
    p->recipient.source = NO_SOURCE;
    p->recipient.note = p->is_dropped = p->may_serve = false;
    p->move[0] = p->move[1] = (struct move){0};
    return true;
}

static bool recipient_settles(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    p->standby_node = p->recipient;
    if (!p->kept)
        p->standby_node.item = NOTHING;
    for (struct move *m = p->move; m < p->move + MOVES; m++) {
        if (m->phase == STORED)
            confirm(p, m);
    }
    return true;
}

static bool recipient_ends(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    if (!spend_fault(p))
        return false;
    p->recipient = p->standby_node;
    p->fence_count = p->mistake == STANDBY_NO_COUNT ? 0 : UNKNOWN;
    p->may_be_lost = p->may_be_lost || (p->donor_is_dead && p->recipient.source == DONOR);
    p->is_dropped = p->may_serve = false;
    p->move[0] = p->move[1] = (struct move){0};
    return true;
}

/* ---- clients ---- */

static bool is_served(const struct pull *p)
{
    return p->recipient.item != NOTHING || p->recipient.note || p->may_serve ||
           p->recipient.source == NO_SOURCE;
}

/* The reply to a change of a key that is not kept waits only for the manifest. */
static bool changes(void *state, unsigned deletes)
{
    struct pull *p = state;
    unsigned too_early = p->recipient.source == NO_SOURCE ? GIVES_UP_EARLY : SWITCHES_EARLY;

    if (!is_served(p))
        return false;
    p->recipient.item = deletes ? NOTHING : CHANGED;
    if (p->kept || (p->standby_node.source != p->recipient.source && p->mistake != too_early))
        recipient_settles(p, 0);
    return p->is_outdated = true;
}

static bool invalidates(void *state, unsigned variant)
{
    struct pull *p = state;

    (void)variant;
    if (!p->chosen || p->is_outdated)
        return false;
    p->recipient.item = NOTHING;
    recipient_settles(p, 0);
    for (struct source *s = p->source; s < p->source + SOURCES; s++) {
        if (s->feed != BOUND || s->closed || p->donor_is_dead || p->mistake != BY_JOURNAL)
            s->has_item = s->is_retained = false;
    }
    p->move[0].has_item = p->move[1].has_item = false;
    return p->invalidates = p->may_be_lost = true;
}

/* ---- the rules ---- */

static const char *judge(void *state)
{
    const struct pull *p = state;

    return p->is_outdated && p->recipient.item == ORIGINAL ? "a client reads an old value" : NULL;
}

static bool promises(const void *state)
{
    const struct pull *p = state;

    return !p->may_be_lost && !p->is_outdated;
}

static bool has_recovered(const void *state)
{
    const struct pull *p = state;

    return p->recipient.item == ORIGINAL && p->recipient.source == NO_SOURCE && !p->may_be_lost;
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    struct pull *p = state;

    *p = (struct pull){.mistake = (uint8_t)mistake, .faults = (uint8_t)faults};
    p->source[DONOR].has_item = true;
    p->source[FIRST_REPLICA] = (struct source){.has_item = true, .feed = BOUND};
}

static const struct model_step steps[] = {
    {chooses, 2, "the item is marked (0) or kept (1)", false},
    {asks, MOVES, "the recipient begins a move", false},
    {answers, MOVES, "the source writes its answer", false},
    {answer_arrives, MOVES, "the answer arrives", false},
    {fails, MOVES, "a move fails", false},
    {drops, SOURCES, "a source gets the confirmation", false},
    {donor_settles, 1, "the donor's changes are committed", false},
    {recipient_settles, 1, "the recipient's changes are committed", false},
    {removes_note, 1, "the recipient removes its note", false},
    {stops_pulling, 1, "the recipient stops pulling", false},
    {fence_count, 1, "the donor fences its standby", false},
    {binds, 1, "the donor gets a second in-sync standby", false},
    {donor_ends, 1, "the donor crashes", true},
    {recipient_ends, 1, "the recipient's standby takes over", true},
    {closes, REPLICAS, "a standby of the donor closes its replica", false},
    {accepts, REPLICAS, "the recipient accepts its offer", false},
    {changes, 2, "a client changes (0) or deletes (1) the key", false},
    {invalidates, 1, "all nodes execute INVALIDATE", false},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model item_model = {.size = sizeof(struct pull),
                                 .start = start,
                                 .steps = steps,
                                 .judge = judge,
                                 .promises = promises,
                                 .has_recovered = has_recovered,
                                 .mistakes = mistakes};
