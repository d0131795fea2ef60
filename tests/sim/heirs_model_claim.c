/* heirs_model_claim.c - which node the voters let serve a granule that is given away
 *
 * A giver serves a granule, and may give it to a taker. Each has an heir, and one of them may get a second
 * one. The next owner has no will. Voter 0 runs on the giver's node, and voter 1 on the taker's. Questions
 * arrive late or never. Clients write whenever a node may answer them, because this is the worst case.
 *
 * A fault is a strike, a new lineage without a strike, or a node that asks for the granule although its
 * holder lives. After the last kind, a grant may expire at any moment, and only safety is checked. In
 * addition, one node may crash while it is protected. Then the items must be served again.
 *
 * Assumed: voters do not restart, and marks and clocks work (seat_game.h plays these). The items that the
 * taker pulls are current (heirs_model_item.c). After a crash, a node that has to wait waits long enough: the
 * first heir has asked each voter by then. */
#include "tests/sim/heirs_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(ASKS_EARLY, "a node asks the voters before its heir has the will")                                     \
    X(SAME_GIFTS, "a voter accepts only copies with the lineage that it has")                                \
    X(ONE_GIFT, "a voter accepts copies with one more gift, but not with two")                               \
    X(ANY_GIFTS, "a voter accepts copies with fewer gifts")                                                  \
    X(GIFT_WAITS, "copies with more gifts wait until the giver's grant has ended")                           \
    X(NO_REFUSAL, "a voter that vouches for other items grants the granule to an heir")                      \
    X(NO_TURNS, "the next owner does not wait for the heir")                                                 \
    X(BOTH_HEIRS, "the new heir does not wait for the old one")                                              \
    X(NO_PAUSE, "a will changes while two heirs have one")                                                   \
    X(OWN_VOTER, "a node counts its own voter when it says that it is protected")                            \
    X(LAGGING_VOTER, "a gift counts as protected although a voter lacks the lineage")                        \
    X(TELLS_EARLY, "the taker gets the lineage before the giver's heir knows of the gift")                   \
    X(NO_OFFER, "the giver does not offer its items to the next owner")                                      \
    X(OFFERS_NEXT, "the giver offers its items with the taker's lineage")                                    \
    X(NO_RENAME, "replies go on before the voters know the new lineage")                                     \
    X(NO_RELEASE, "a node without a lease keeps its lineage at a strike")                                    \
    X(KEEPS_REPLIES, "a strike releases the waiting replies of a granule that was given away")
enum { MISTAKES(MISTAKE_NAME) };

enum { GIVER, TAKER, GIVERS_HEIR, TAKERS_HEIR, SECOND_HEIR, OWNER, NODES, NOBODY = NODES };
enum { HOLDERS = 2, HEIRS = 3, VOTERS = 3, MOST = 2 };

/* A lineage is one byte: 3 bits for its number, 3 for its founder and 2 for its gifts. 0: none. */
enum { GIFTS = 3, FOUNDER_SHIFT = 2, NUMBER_SHIFT = 5 };

struct voter {
    uint8_t lineage, holder;
    bool vouches, dead;
    uint8_t reserved; /* the heirs that wait for the end of the grant, one bit for each */
};

struct node {
    uint8_t lineage; /* what it asks for */
    uint8_t asked;   /* the last lineage that it has sent to the voters */
    uint8_t late;    /* the one before, which may still arrive */
    uint8_t copied;  /* the lineage in its will, or in the giver's offer */
    uint8_t since;   /* the lineage with which its tenure began */
    uint8_t robbed;  /* the voters that have ended its grant before the time */
    bool serves, is_old, strikes;
    /* As an heir: */
    uint8_t holder;
    bool bound, knows_gift;
    bool is_second; /* the will names an earlier heir */
};

struct claim {
    uint8_t mistake, faults;
    struct voter voter[VOTERS];
    struct node node[NODES];
    uint8_t gift; /* the lineage for the taker */
    bool gift_taken, estate_offered;
    uint8_t dead;
    bool is_protected;
    bool false_death;
};

static bool continues(unsigned a, unsigned b)
{
    return a >> FOUNDER_SHIFT == b >> FOUNDER_SHIFT;
}

static uint8_t lineage_above(unsigned lineage, unsigned founder)
{
    return (uint8_t)(((lineage >> NUMBER_SHIFT) + 1) << NUMBER_SHIFT | founder << FOUNDER_SHIFT);
}

static unsigned highest(const struct claim *c, unsigned lineage)
{
    for (unsigned v = 0; v < VOTERS; v++)
        lineage = c->voter[v].lineage > lineage ? c->voter[v].lineage : lineage;
    return lineage;
}

static bool spend_fault(struct claim *c)
{
    return c->dead == NOBODY && c->faults-- > 0;
}

/* ---- the voters ---- */

static bool has_copies(const struct claim *c, const struct voter *e, unsigned copied)
{
    int more = (int)copied - e->lineage;

    return copied != 0 && continues(copied, e->lineage) && (more >= 0 || c->mistake == ANY_GIFTS) &&
           (more <= 0 || c->mistake != SAME_GIFTS) && (more <= 1 || c->mistake != ONE_GIFT);
}

static bool is_free_at_once(const struct claim *c, const struct voter *e, unsigned asker, unsigned lineage)
{
    unsigned copied = c->node[asker].copied;

    return e->holder == asker || continues(e->lineage, lineage) ||
           (has_copies(c, e, copied) && copied > e->lineage && c->mistake != GIFT_WAITS);
}

/* Counts the living voters, except `without`, that vouch for the node's present lineage. A node without items
 * needs only their grants. */
static unsigned vouching(const struct claim *c, unsigned n, unsigned without)
{
    bool is_empty = n == OWNER && c->node[n].copied == 0;
    unsigned count = 0;

    for (unsigned v = 0; v < VOTERS; v++) {
        const struct voter *e = &c->voter[v];

        count += v != without && !e->dead && e->holder == n && e->lineage == c->node[n].lineage &&
                 (e->vouches || is_empty);
    }
    return count;
}

static void stop_serving(struct node *n)
{
    n->serves = n->strikes = false;
    n->robbed = n->since = 0;
}

static bool relies_on(const struct claim *c, unsigned n, unsigned v)
{
    return c->node[n].serves && c->voter[v].holder == n && c->voter[v].lineage >= c->node[n].since;
}

static void check_lease(struct claim *c, unsigned n)
{
    unsigned grants = 0;

    for (unsigned v = 0; v < VOTERS; v++)
        grants += relies_on(c, n, v) || (c->node[n].robbed >> v & 1);
    if (grants < MOST)
        stop_serving(&c->node[n]);
}

/* Like seat_ask(). If the asker has to wait for the end of a grant, that happens in the same step. */
static bool ask(struct claim *c, unsigned asker, unsigned lineage, unsigned v)
{
    struct voter *e = &c->voter[v];
    unsigned before = e->holder, copied = c->node[asker].copied;
    bool copies = has_copies(c, e, copied);

    if (e->dead || lineage < e->lineage || (lineage == e->lineage && before != asker))
        return false;
    if (lineage == e->lineage) {
        e->vouches = e->vouches || (c->node[asker].serves && lineage == c->node[asker].lineage);
        return true;
    }
    if (copied != 0 && e->vouches && !copies && c->mistake != NO_REFUSAL)
        return false;
    if (is_free_at_once(c, e, asker, lineage))
        c->node[before].robbed |= (uint8_t)((before != asker && relies_on(c, before, v)) << v);
    else if ((e->reserved != 0 && !copies) ||
             (!c->false_death && before != c->dead && before != asker && c->node[before].lineage != 0))
        return false;
    e->vouches = e->vouches && (before == asker || continues(e->lineage, lineage) || copies);
    *e = (struct voter){.lineage = (uint8_t)lineage, .holder = (uint8_t)asker, .vouches = e->vouches};
    check_lease(c, before);
    return true;
}

/* ---- what a holder knows ---- */

static bool is_heir_of(const struct node *heir, unsigned n)
{
    return heir->bound && heir->holder == n;
}

static bool has_will(const struct claim *c, const struct node *heir)
{
    if (heir->holder == GIVER && c->gift != 0)
        return heir->knows_gift;
    return heir->copied == c->node[heir->holder].lineage;
}

static unsigned heirs_of(const struct claim *c, unsigned n)
{
    unsigned count = 0;

    for (unsigned h = GIVERS_HEIR; h < OWNER; h++)
        count += is_heir_of(&c->node[h], n);
    return count;
}

static bool will_is_settled(const struct claim *c, unsigned n)
{
    for (unsigned h = GIVERS_HEIR; h < OWNER; h++) {
        if (is_heir_of(&c->node[h], n) && !has_will(c, &c->node[h]))
            return false;
    }
    return true;
}

/* An heir that has asked the voters confirms nothing more. */
static bool may_reply(const struct claim *c, unsigned n)
{
    for (unsigned h = GIVERS_HEIR; h < OWNER; h++) {
        if (is_heir_of(&c->node[h], n) && c->node[h].lineage != 0)
            return false;
    }
    return c->node[n].serves && (!c->node[n].strikes || c->mistake == NO_RENAME);
}

/* ---- steps of all nodes ---- */

static bool asks(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / VOTERS;
    struct node *node = &c->node[n];

    if (node->lineage == 0 || n == c->dead)
        return false;
    if (node->asked != node->lineage && n < HOLDERS) {
        if (!node->serves && !will_is_settled(c, n) && c->mistake != ASKS_EARLY)
            return false;
        node->late = node->asked;
        node->asked = node->lineage;
    }
    return ask(c, n, node->lineage, variant % VOTERS);
}

static bool question_is_late(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / VOTERS % HOLDERS;
    unsigned lineage = variant < HOLDERS * VOTERS ? c->node[n].asked : c->node[n].late;

    return lineage != 0 && ask(c, n, lineage, variant % VOTERS);
}

static bool begins(void *state, unsigned n)
{
    struct claim *c = state;

    if (n == c->dead || c->node[n].serves || vouching(c, n, VOTERS) < MOST)
        return false;
    c->node[n].since = c->node[n].lineage;
    return c->node[n].serves = true;
}

/* ---- steps of the giver and the taker ---- */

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
    struct node *giver = &c->node[GIVER];
    unsigned vouches = vouching(c, GIVER, VOTERS);

    (void)variant;
    if (c->dead != NOBODY || c->gift != 0 || (giver->serves && vouches < MOST) ||
        (giver->lineage & GIFTS) == GIFTS)
        return false;
    for (unsigned v = 0; v < VOTERS && c->mistake != LAGGING_VOTER; v++) {
        if (!c->voter[v].vouches || !continues(c->voter[v].lineage, giver->lineage))
            c->is_protected = false;
    }
    c->is_protected = c->is_protected && heirs_of(c, TAKER) > 0;
    c->gift = giver->lineage + 1;
    giver->lineage = 0;
    stop_serving(giver);
    return true;
}

static void take_gift(struct claim *c, unsigned lineage, bool is_old)
{
    c->node[TAKER].is_old = is_old;
    c->node[TAKER].lineage = (uint8_t)lineage;
    c->gift_taken = true;
}

static bool gift_arrives(void *state, unsigned variant)
{
    struct claim *c = state;

    (void)variant;
    if (c->gift == 0 || c->gift_taken || c->dead == TAKER ||
        (!will_is_settled(c, GIVER) && c->mistake != TELLS_EARLY))
        return false;
    take_gift(c, c->gift, c->node[GIVER].is_old);
    return true;
}

/* Like tenure_rename() and tenure_release(). A rename may outbid the voters' lineages, or not know them. */
static bool change_lineage(struct claim *c, struct node *n, bool outbids)
{
    if (n->serves)
        n->lineage = lineage_above(outbids ? highest(c, n->lineage) : n->lineage, 0);
    else if ((n->lineage & GIFTS) == GIFTS)
        return false;
    else
        n->lineage++;
    return true;
}

static bool renames(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *n = &c->node[variant % HOLDERS];

    c->is_protected = c->is_protected && !n->serves;
    return n->lineage != 0 && spend_fault(c) && change_lineage(c, n, variant >= HOLDERS);
}

static bool strikes(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *heir = &c->node[GIVERS_HEIR + variant % HEIRS], *n = &c->node[heir->holder];

    if (!heir->bound || !spend_fault(c))
        return false;
    heir->bound = c->is_protected = false;
    n->strikes = n->serves;
    if (heir->holder == GIVER && c->gift != 0 && !heir->knows_gift && c->mistake == KEEPS_REPLIES)
        heir->is_old = true;
    return n->lineage == 0 || (!n->serves && c->mistake == NO_RELEASE) ||
           change_lineage(c, n, variant >= HEIRS);
}

static bool binds_second(void *state, unsigned n)
{
    struct claim *c = state;
    struct node *heir = &c->node[SECOND_HEIR];

    if (heir->holder != NOBODY || c->dead != NOBODY)
        return false;
    c->is_protected = c->is_protected && heirs_of(c, n) > 0;
    *heir = (struct node){
        .holder = (uint8_t)n, .bound = true, .is_old = c->node[n].is_old, .is_second = heirs_of(c, n) > 0};
    return true;
}

static bool will_arrives(void *state, unsigned variant)
{
    struct claim *c = state;
    struct node *heir = &c->node[GIVERS_HEIR + variant];
    const struct node *n;

    if (!heir->bound || heir->lineage != 0 || heir->holder == c->dead ||
        (n = &c->node[heir->holder])->strikes)
        return false;
    if (heirs_of(c, heir->holder) > 1 && c->mistake != NO_PAUSE &&
        (c->node[SECOND_HEIR].copied != 0 ||
         (heir->is_second && !has_will(c, &c->node[GIVERS_HEIR + heir->holder]))))
        return false;
    heir->knows_gift = heir->holder == GIVER && c->gift != 0;
    heir->copied = heir->knows_gift ? c->gift - 1 : n->lineage;
    heir->is_old = n->is_old;
    heir->is_second = heir->is_second && heirs_of(c, heir->holder) > 1;
    return true;
}

static bool dismisses(void *state, unsigned n)
{
    struct claim *c = state;
    struct node *heir = &c->node[GIVERS_HEIR + n];

    if (n == c->dead || heirs_of(c, n) < 2 || c->node[SECOND_HEIR].copied == 0 || heir->lineage != 0)
        return false;
    *heir = (struct node){0};
    return true;
}

/* In odd variants, the voter on this node dies, too. */
static bool crashes(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = variant / 2;

    if (c->dead != NOBODY || c->false_death || !c->is_protected || heirs_of(c, n) == 0 ||
        (n == TAKER && c->gift == 0))
        return false;
    c->dead = (uint8_t)n;
    c->faults = 0;
    if (variant % 2 == 1)
        c->voter[n] = (struct voter){.dead = true};
    stop_serving(&c->node[n]);
    return true;
}

/* ---- steps of the heirs and the next owner ---- */

static bool may_inherit(const struct node *heir, unsigned n)
{
    return heir->holder == n && heir->copied != 0 && !heir->knows_gift;
}

/* Returns true if a voter has yet to hear from this heir, or with `to_the_end` has yet to grant. */
static bool is_at_work(const struct claim *c, unsigned h, bool to_the_end)
{
    for (unsigned v = 0; v < VOTERS && may_inherit(&c->node[h], c->dead); v++) {
        if (has_copies(c, &c->voter[v], c->node[h].copied) &&
            (to_the_end || !(c->voter[v].reserved >> h & 1)))
            return true;
    }
    return false;
}

static bool is_its_turn(const struct claim *c, unsigned n)
{
    if (n != OWNER)
        return !c->node[n].is_second || c->mistake == BOTH_HEIRS ||
               !is_at_work(c, GIVERS_HEIR + c->dead, true);
    for (unsigned h = GIVERS_HEIR; h < OWNER && c->mistake != NO_TURNS; h++) {
        if (is_at_work(c, h, false))
            return false;
    }
    /* If the giver's heir knows of the gift, the granule belongs to the taker, which lives. */
    return c->dead == TAKER || !(c->node[GIVERS_HEIR].knows_gift || c->node[SECOND_HEIR].knows_gift);
}

/* `dead` is the node that this one takes for dead. */
static bool start_asking(struct claim *c, unsigned n, unsigned dead)
{
    struct node *node = &c->node[n];

    if (node->lineage != 0 || (n != OWNER && !may_inherit(node, dead)))
        return false;
    if (n == OWNER && dead == TAKER) {
        if (c->gift == 0)
            return false;
        node->copied = c->mistake == NO_OFFER ? 0 : c->mistake == OFFERS_NEXT ? c->gift : c->gift - 1;
        node->is_old = node->copied != 0 && c->node[GIVER].is_old;
    }
    node->lineage = lineage_above(node->copied != 0 ? node->copied : highest(c, 0), n);
    return true;
}

static bool notices_crash(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned n = GIVERS_HEIR + variant;

    return c->dead != NOBODY && is_its_turn(c, n) && start_asking(c, n, c->dead);
}

static bool errs(void *state, unsigned variant)
{
    struct claim *c = state;

    c->false_death = true;
    c->is_protected = false;
    return spend_fault(c) && start_asking(c, GIVERS_HEIR + variant / HOLDERS, variant % HOLDERS);
}

static bool reserves(void *state, unsigned variant)
{
    struct claim *c = state;
    unsigned h = GIVERS_HEIR + variant / VOTERS;
    struct voter *e = &c->voter[variant % VOTERS];

    e->reserved |= (uint8_t)(1U << h);
    return c->dead != NOBODY && c->node[h].lineage != 0 && has_copies(c, e, c->node[h].copied) &&
           !is_free_at_once(c, e, h, c->node[h].lineage);
}

static bool offers_estate(void *state, unsigned variant)
{
    struct claim *c = state;
    const struct node *heir = &c->node[GIVERS_HEIR + variant];

    if (!heir->knows_gift || c->dead != GIVER)
        return false;
    if (!c->gift_taken)
        take_gift(c, heir->copied + 1U, heir->is_old);
    return c->estate_offered = true;
}

/* ---- the rules ---- */

static void clients_write(struct claim *c, unsigned n)
{
    for (unsigned other = 0; other < NODES; other++) {
        struct node *node = &c->node[other];
        bool has_items = other == GIVER || node->copied != 0 || (other == TAKER && c->gift_taken);

        if (other != n && has_items && !is_heir_of(node, n))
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
        node->strikes = node->strikes && vouching(c, n, VOTERS) < MOST;
        if (may_reply(c, n))
            clients_write(c, n);
        /* While it pulls, the taker also depends on the giver's heir. */
        if (n < HOLDERS && !c->false_death && heirs_of(c, n) > 0 && will_is_settled(c, n) &&
            will_is_settled(c, GIVER) && vouching(c, n, c->mistake == OWN_VOTER ? VOTERS : n) >= MOST &&
            (n == GIVER || vouching(c, n, GIVER) >= MOST))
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
            return n == OWNER ? c->node[n].copied != 0 : n != TAKER || c->dead != GIVER || c->estate_offered;
    }
    return false;
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    struct claim *c = state;
    uint8_t first = lineage_above(0, GIVER);

    *c = (struct claim){
        .mistake = (uint8_t)mistake, .faults = (uint8_t)faults, .dead = NOBODY, .is_protected = true};
    for (unsigned v = 0; v < VOTERS; v++)
        c->voter[v] = (struct voter){.lineage = first, .holder = GIVER, .vouches = true};
    c->node[GIVER] = (struct node){.lineage = first, .asked = first, .serves = true};
    c->node[GIVERS_HEIR] = (struct node){.holder = GIVER, .bound = true, .copied = first};
    c->node[TAKERS_HEIR] = (struct node){.holder = TAKER, .bound = true};
    c->node[SECOND_HEIR].holder = NOBODY;
}

static const struct model_step steps[] = {
    {asks, (NODES * VOTERS), "a voter grants", false},
    {question_is_late, (2 * HOLDERS * VOTERS), "a voter grants an old question", false},
    {begins, NODES, "a node begins to serve", false},
    {lapses, HOLDERS, "a lease ends", true},
    {gives, 1, "the giver gives the granule away", false},
    {gift_arrives, 1, "the taker gets the lineage", false},
    {renames, 2 * HOLDERS, "a node takes a new lineage", true},
    {strikes, 2 * HEIRS, "an heir is struck out", true},
    {binds_second, HOLDERS, "a node binds a second heir", false},
    {will_arrives, HEIRS, "an heir gets the will", false},
    {dismisses, HOLDERS, "a node dismisses its first heir", false},
    {crashes, 2 * HOLDERS, "a protected node crashes", true},
    {notices_crash, HEIRS + 1, "an heir or the next owner begins to ask", false},
    {errs, (HEIRS + 1) * HOLDERS, "an heir or the next owner takes a living node for dead", true},
    {reserves, (HEIRS * VOTERS), "a voter lets an heir wait", false},
    {offers_estate, HEIRS, "an heir offers the giver's estate to the taker", false},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model claim_model = {.size = sizeof(struct claim),
                                  .start = start,
                                  .steps = steps,
                                  .judge = judge,
                                  .promises = promises,
                                  .has_recovered = has_recovered,
                                  .mistakes = mistakes};
