#include "tests/sim_cluster/voter_game.h"

#include <stdio.h>

enum { MILLION = 1000000, DRIFT_PPM = 90000 };

#define SAY(...) (g->trace ? (say(g), (void)printf(__VA_ARGS__), (void)puts("")) : (void)0)

static void say(const struct game *g)
{
    printf("# %8lld  ", (long long)g->now_us);
}

static uint64_t roll(struct game *g)
{
    return voter_add_mark(0, g->rng += UINT64_C(0x9e3779b97f4a7c15));
}

static unsigned pick(struct game *g, unsigned count)
{
    /* This avoids a division, because each move needs a dozen random numbers. */
    return (unsigned)((roll(g) >> 32) * count >> 32);
}

/* ---- clocks ----------------------------------------------------------- */

static struct game_clock clock_new(struct game *g)
{
    static const int64_t drifts[] = {-DRIFT_PPM, 0, DRIFT_PPM};

    return (struct game_clock){.offset_us = pick(g, MILLION), .drift_ppm = drifts[pick(g, 3)]};
}

static int64_t clock_now(const struct game *g, const struct game_clock *c)
{
    return c->offset_us + g->now_us + g->now_us * c->drift_ppm / MILLION;
}

/* Returns when the clock will show this time, or a moment later. */
static int64_t moment_of(const struct game_clock *c, int64_t local_us)
{
    return (local_us - c->offset_us) * MILLION / (MILLION + c->drift_ppm) + 1;
}

/* ---- voters and nodes ------------------------------------------------------ */

static bool is_voter(const struct game *g, uint64_t list, unsigned place)
{
    return (g->record[list].now | g->record[list].old) >> place & 1;
}

/* Returns a random voter of this record. */
static unsigned some_voter(struct game *g, uint64_t list)
{
    uint32_t voters = g->record[list].now | g->record[list].old;

    for (unsigned skip = pick(g, (unsigned)__builtin_popcount(voters)); skip > 0; skip--)
        voters &= voters - 1;
    return (unsigned)__builtin_ctz(voters);
}

static void start_voter(struct game *g, unsigned place, uint64_t list)
{
    struct game_place *p = &g->place[place];

    p->boot = roll(g);
    p->is_syncing = false;
    p->deferred_change = 0;
    p->clock = clock_new(g);
    p->adopted_us = clock_now(g, &p->clock);
    voter_start(&p->voter, &p->entry, 1, list, GAME_LEASE_US, roll(g), p->adopted_us);
    voter_adopt(&p->voter, list, g->record[list].old != 0);
    p->voter.standbys_us = p->boot % 4 == 0 ? GAME_LEASE_US : 0;
    if (g->mistake == NO_SILENCE)
        p->voter.silent_until_us = p->voter.latest_us;
}

static struct serving_lease_terms terms_for(const struct game *g, uint64_t self, uint64_t list, int64_t now)
{
    struct voter_sets sets = g->record[list];

    if (g->mistake == NEW_SET)
        sets.old = 0;
    if (g->mistake == OLD_SET && sets.old != 0)
        sets.now = sets.old;
    return (struct serving_lease_terms){
        .self = self,
        .voters = GAME_PLACES,
        .sets = sets,
        .span_us = g->mistake == NO_MARGIN ? GAME_LEASE_US : serving_lease_span(GAME_LEASE_US),
        .adopted_us = g->mistake == ANSWERS_KEPT ? 0 : now};
}

static void start_node(struct game *g, unsigned node, uint64_t list)
{
    struct game_node *n = &g->node[node];

    *n = (struct game_node){.clock = clock_new(g), .list = list};
    n->terms = terms_for(g, roll(g), list, 0);
}

/* Returns true if the node may send replies. */
static bool serves(const struct game *g, const struct game_node *n)
{
    return n->serves_on || clock_now(g, &n->clock) < serving_lease_until(&n->terms, &n->serving_lease);
}

/* Plants the mistake RENAME_MARKS: the node has other items now, but keeps the marks of the old ones. */
static void keep_marks(const struct game *g, struct game_node *n, const struct serving_lease *was)
{
    for (unsigned s = 0; g->mistake == RENAME_MARKS && s < GAME_PLACES; s++)
        n->serving_lease.answers[s].mark = was->answers[s].mark;
}

/* Call this before the value changes. */
static void copy_ends(struct game_node *n)
{
    if (n->copied && !n->open)
        n->since = lease_runs(&n->serving_lease) ? n->serving_lease.count : 0;
    n->open = n->open || n->copied;
    n->changes += n->copied;
    n->copied = false;
}

static void begin(struct game *g, struct game_node *n)
{
    struct serving_lease was = n->serving_lease;

    serving_lease_begin(&n->terms, &n->serving_lease);
    keep_marks(g, n, &was);
    if (g->mistake == SAME_NAMES)
        n->serving_lease.data_epoch.founder = n->serving_lease.highest.founder = 1;
    copy_ends(n);
    n->value = 0;
    SAY("node %d begins data epoch %d", (int)(n - g->node), (int)n->serving_lease.data_epoch.number);
}

/* ---- voters ----------------------------------------------------------------- */

/* Plants the mistakes in which a voter treats copies as current, or as the result of a transfer. */
static struct grant_request falsified(const struct game *g, const struct grant_entry *e,
                                      struct grant_request q)
{
    if (q.copied.number == 0 || e->data_epoch.number == 0)
        return q;
    if (g->mistake == COPIES_OF_ANY ||
        (g->mistake == COPIES_OF_DONOR && data_epoch_continues(&q.copied, &e->data_epoch)))
        q.copied = e->data_epoch;
    if (g->mistake == COPIES_AT_ONCE && data_epoch_compare(&q.copied, &e->data_epoch) == 0)
        q.copied.transfers++;
    return q;
}

static struct grant_reply ask_voter(const struct game *g, struct game_place *p, const struct letter *l,
                                    int64_t now)
{
    const struct data_epoch *was = &p->entry.data_epoch, *is = &l->data_epoch;
    bool transfer = data_epoch_continues(was, is) && was->transfers < is->transfers;
    bool fooled = g->mistake == TOLD_VOUCHES || (g->mistake == ANY_MARK && l->question.serving) ||
                  (g->mistake == BOOT_ONLY && l->question.serving && l->boot == p->boot) ||
                  (g->mistake == TRANSFER_VOUCHES && transfer) ||
                  (g->mistake == RENAME_TOLD && l->question.serving && data_epoch_compare(was, is) < 0) ||
                  (g->mistake == RENAME_ANY && p->entry.vouches && p->entry.holder == l->process);
    bool copies = l->question.copied.number > 0 && data_epoch_compare(was, is) < 0 &&
                  g->mistake == COPIES_UNVOUCHED && data_epoch_compare(was, &l->question.copied) == 0;
    struct grant_request question = falsified(g, &p->entry, l->question);
    struct grant_reply answer = voter_ask(&p->voter, l->process, &question, now);

    if (answer.granted && (fooled || copies))
        answer.vouches = p->entry.vouches = true;
    return answer;
}

static void send(struct game *g, const struct letter *l);

static bool votes_count(const struct game *g, unsigned voter)
{
    if (!g->by_address || g->mistake == VOTES_BY_ADDRESS)
        return true;
    for (unsigned s = 0; s < g->voters; s++)
        if (g->place[s].voter.list == 0 && (s == voter || g->mistake != VOTES_TOO_EARLY))
            return false;
    return true;
}

/* Begins a write of the vote file, or ends the one that runs. */
static void step_disk(struct game *g, unsigned voter)
{
    struct game_place *p = &g->place[voter];

    if (p->is_substitute)
        return;
    p->is_syncing = !p->is_syncing;
    if (p->is_syncing) {
        p->written = (struct game_votes){votes_count(g, voter), voter_vote(&p->voter, 0), p->voter.list,
                                         voter_begin_sync(&p->voter)};
        return;
    }
    SAY("voter %u has synced its votes", voter);
    p->synced = p->written;
    voter_end_sync(&p->voter, p->written.change);
    if (p->deferred_change != 0 && p->deferred_change <= p->voter.synced) {
        p->deferred_change = 0;
        send(g, &p->deferred);
    }
}

void game_syncs_votes(struct game *g, unsigned voter)
{
    for (unsigned steps = g->place[voter].is_syncing ? 3 : 2; steps > 0; steps--)
        step_disk(g, voter);
}

/* Returns true if the answer has to wait for a sync. */
static bool defers(struct game *g, const struct letter *l)
{
    struct game_place *p = &g->place[l->place];

    if (p->voter.is_durable && p->voter.is_dirty && pick(g, 100) < g->quick_syncs)
        game_syncs_votes(g, l->place);
    if (!l->answer.granted || voter_is_synced(&p->voter, 0) || g->mistake == VOTES_UNSYNCED)
        return false;
    p->deferred = *l;
    p->deferred_change = p->entry.change;
    return true;
}

/* Turns the question into its answer. Returns false if there is no answer. */
static bool answer(struct game *g, struct letter *l)
{

    struct game_place *p = &g->place[l->place];
    int64_t now = clock_now(g, &p->clock);

    if (voter_hears(&p->voter, g->mistake == OTHER_LIST && l->list < p->voter.list ? p->voter.list : l->list,
                    now) != VOTER_HEARS)
        return false;
    l->boot = l->kind == LETTER_QUESTION ? l->boot : p->boot;
    if (l->kind == LETTER_RELEASE) {
        if (g->mistake == ALL_RELEASED)
            p->entry.before_us = 0;
        voter_release(&p->voter, l->process, 0,
                      g->mistake == ANY_RELEASE ? &p->entry.data_epoch : &l->data_epoch);
        return false;
    }
    if (l->kind == LETTER_WITHDRAWAL) {
        voter_withdraw(&p->voter, l->process, 0,
                       g->mistake == ANY_WITHDRAWAL ? &p->entry.data_epoch : &l->data_epoch, now);
        voter_check(&p->voter);
        return false;
    }
    if (l->kind == LETTER_RENEWAL) {
        if (!voter_renew(&p->voter, l->process, l->marks, now) && g->mistake != RENEW_ANY)
            return false;
        l->kind = LETTER_RENEWED;
        SAY("voter %u renews for node %u", l->place, l->node);
    } else {
        l->answer = ask_voter(g, p, l, now);
        l->kind = LETTER_ANSWER;
        l->boot = p->boot;
        SAY("voter %u to node %u (%d.%u%s): %s%s", l->place, l->node, (int)l->data_epoch.number,
            l->data_epoch.transfers, l->question.serving ? ", serving" : "", l->answer.granted ? "yes" : "no",
            l->answer.vouches ? ", and vouches" : "");
    }
    voter_check(&p->voter);
    return l->kind == LETTER_RENEWED || !defers(g, l);
}

/* ---- nodes ------------------------------------------------------------------ */

/* Plants the mistake LONG_VOUCH: a serving lease begins if the grants are valid, even if the voters vouched
 * long ago. */
static bool begin_wrongly(const struct game *g, struct game_node *n)
{
    struct serving_lease *lease = &n->serving_lease;
    enum granule_state before = lease->state;
    uint32_t vouching = 0;

    for (unsigned s = 0; s < GAME_PLACES; s++)
        vouching |= (uint32_t)lease->answers[s].vouches << s;
    if (lease_runs(lease) || !voters_are_enough(&n->terms.sets, vouching))
        return false;
    lease->state = lease_is_takeover(lease) ? LEASE_TAKEN_OVER : LEASE_SERVING;
    if (!serves(g, n))
        lease->state = before;
    lease->count += lease_runs(lease);
    return lease_runs(lease);
}

static void hear(struct game *g, const struct letter *l, unsigned voter)
{
    struct game_node *n = &g->node[l->node];
    struct serving_lease *lease = &n->serving_lease;
    struct grant_reply said = l->answer;
    int64_t now = clock_now(g, &n->clock), asked = g->mistake == OLD_ANSWERS ? now : l->asked_us;
    bool began;

    n->boot[l->place] = l->boot;
    said.vouches = said.vouches || (g->mistake == KEEPS_ALL && said.granted);
    if (l->kind == LETTER_RENEWED) {
        if (l->marks != voter_add_mark(0, serving_lease_mark(&n->terms, lease, voter)))
            return;
        began = serving_lease_renewed(&n->terms, lease, voter, asked, now);
    } else if (g->mistake == LAPSE_UNSEEN && lease_runs(lease) && said.granted &&
               data_epoch_compare(&lease->data_epoch, &said.data_epoch) == 0 &&
               now < asked + n->terms.span_us) {
        lease->answers[voter] =
            (struct lease_answer){asked, said.mark, SAID_YES, said.vouches, said.revouches};
        return;
    } else {
        began = serving_lease_answered(&n->terms, lease, voter, asked, &said, now);
    }
    if (g->mistake == LONG_VOUCH)
        began = begin_wrongly(g, n) || began;
    if (began && lease_is_takeover(lease)) {
        n->value = n->copy.session == n->copy.named || g->mistake == COPIES_SWAPPED ? n->copy.value : 0;
        n->copied = n->open = n->fenced = false;
        n->standby_node.session = 0;
        serving_lease_enter(lease, LEASE_SERVING);
        g->taken_over += n->value != 0;
    }
    if (began)
        SAY("node %u serves %d.%u, which has %u", l->node, (int)lease->data_epoch.number,
            lease->data_epoch.transfers, n->value);
}

static void take_transfer(struct game *g, const struct letter *l)
{
    struct game_node *n = &g->node[l->node];
    struct serving_lease was = n->serving_lease;

    if (g->mistake == TRANSFER_TWICE)
        n->serving_lease.had = n->serving_lease.data_epoch;
    if (!serving_lease_receive(&n->serving_lease, LEASE_ASKS_WITH_ITEMS, &l->data_epoch,
                               clock_now(g, &n->clock)))
        return;
    keep_marks(g, n, &was);
    copy_ends(n);
    n->value = l->value;
    SAY("node %u accepts the transfer %d.%u with %u", l->node, (int)l->data_epoch.number,
        l->data_epoch.transfers, l->value);
}

/* ---- standbys --------------------------------------------------------- */

/* Returns true if the node may show its value to clients. */
static bool is_settled(const struct game *g, struct game_node *n)
{
    int64_t now = clock_now(g, &n->clock);

    if (n->open && n->fenced &&
        (g->mistake == COPIES_SENT ||
         (g->mistake == COPIES_ONE_VOTER ? serving_lease_vouched(&n->terms, &n->serving_lease, now) > 0
                                         : serving_lease_is_vouched(&n->terms, &n->serving_lease, now))))
        n->open = n->fenced = false;
    return !n->open;
}

static bool has_own_items(const struct game_node *n)
{
    return lease_has_items(&n->serving_lease) && !lease_is_takeover(&n->serving_lease);
}

static struct letter to_standby(struct game *g, unsigned node, enum letter_kind kind)
{
    const struct game_node *n = &g->node[node];

    return (struct letter){.kind = kind,
                           .node = n->standby_node.node,
                           .from = node,
                           .process = n->standby_node.process,
                           .session = n->standby_node.session,
                           .number = ++g->manifests,
                           .changes = n->changes,
                           .value = n->value,
                           .data_epoch = n->serving_lease.data_epoch};
}

void game_takes_standby(struct game *g, unsigned node, unsigned standby_node)
{
    struct game_node *n = &g->node[node], *h = &g->node[standby_node];

    if (standby_node == node || n->standby_node.session != 0 || n->open || !has_own_items(n))
        return;
    n->standby_node.node = standby_node;
    n->standby_node.process = h->terms.self;
    n->standby_node.session = h->copy.session = ++g->sessions;
    h->copy.data_epoch = (struct data_epoch){0};
    h->copy.changes = 0;
    if (g->mistake != COPIES_KEPT)
        h->copy.value = 0;
    SAY("node %u becomes the standby of node %u", standby_node, node);
}

/* While a change is open, the key is not copied. */
void game_copies(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    struct letter l = to_standby(g, node, LETTER_COPY);

    if (n->standby_node.session == 0 || !lease_runs(&n->serving_lease) || !is_settled(g, n))
        return;
    n->copied = true;
    SAY("node %u copies %u to its standby", node, l.value);
    send(g, &l);
}

/* A real standby would pull the value from the donor. Here, the manifest carries the value instead. */
static void tell_manifest(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    struct letter l = to_standby(g, node, LETTER_MANIFEST);

    if (n->standby_node.session == 0 || n->open || !has_own_items(n))
        return;
    n->copied = true;
    SAY("node %u sends its standby the data epoch %d.%u before it serves", node, (int)l.data_epoch.number,
        l.data_epoch.transfers);
    send(g, &l);
}

void game_tells_data_epoch(struct game *g, unsigned node)
{
    const struct game_node *n = &g->node[node];
    struct letter l = to_standby(g, node, LETTER_DATA_EPOCH);

    if (!lease_runs(&n->serving_lease)) {
        tell_manifest(g, node);
        return;
    }
    if (n->standby_node.session == 0 && g->mistake != COPIES_TOLD)
        return;
    /* The copy may be older than what other nodes have served since then. */
    if (n->open && n->since != n->serving_lease.count && g->mistake != COPIES_TOO_EARLY)
        return;
    if (g->mistake == COPIES_TOLD)
        l.session = g->node[l.node].copy.session;
    SAY("node %u sends its standby the data epoch %d", node, (int)l.data_epoch.number);
    send(g, &l);
}

void game_voids(struct game *g, unsigned node)
{
    struct letter l = to_standby(g, node, LETTER_VOID);

    if (!g->node[node].open || l.session == 0)
        return;
    SAY("node %u tells its standby to delete the copy", node);
    send(g, &l);
}

/* If the node does not serve at the moment, it never asks for the current data epoch again. */
void game_fences(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    bool keeps = has_own_items(n);

    serving_lease_lapse(&n->terms, &n->serving_lease, clock_now(g, &n->clock));
    if (n->standby_node.session == 0)
        return;
    SAY("node %u fences its standby", node);
    copy_ends(n);
    n->standby_node.session = 0;
    n->fenced = n->open && lease_runs(&n->serving_lease);
    if (lease_runs(&n->serving_lease)) {
        serving_lease_raise_epoch(&n->terms, &n->serving_lease);
        return;
    }
    n->open = false;
    if (keeps && g->mistake != COPIES_LAPSED)
        (void)serving_lease_release(&n->serving_lease);
}

void game_takes_over(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];

    serving_lease_lapse(&n->terms, &n->serving_lease, clock_now(g, &n->clock));
    if (lease_runs(&n->serving_lease) || n->copy.session == 0 || n->copy.data_epoch.number == 0)
        return;
    SAY("node %u asks with a copy of data epoch %d", node, (int)n->copy.data_epoch.number);
    serving_lease_take_over(&n->terms, &n->serving_lease, &n->copy.data_epoch, clock_now(g, &n->clock));
    n->copy.named = n->copy.session;
    copy_ends(n);
    n->value = 0;
}

void game_offers(struct game *g, unsigned node, unsigned owner)
{
    const struct game_node *n = &g->node[node];
    struct game_node *o = &g->node[owner];

    if (n->given.data_epoch.number == 0 || lease_runs(&o->serving_lease))
        return;
    SAY("node %u offers %u to node %u", node, n->given.value, owner);
    o->copy.session = ++g->sessions;
    o->copy.data_epoch = n->given.data_epoch;
    o->copy.data_epoch.transfers += g->mistake == OFFER_OF_TRANSFER;
    o->copy.value = n->given.value;
    game_takes_over(g, owner);
}

static void hear_holder(struct game *g, struct letter l)
{
    struct game_node *h = &g->node[l.node];

    if (h->copy.session != l.session)
        return;
    if ((l.kind == LETTER_DATA_EPOCH || l.kind == LETTER_MANIFEST) && l.number > h->copy.number) {
        h->copy.number = l.number;
        h->copy.data_epoch = l.data_epoch;
    }
    switch (l.kind) {
    case LETTER_MANIFEST:
    case LETTER_COPY:
        if (l.changes >= h->copy.changes || g->mistake == COPIES_LATE)
            h->copy.value = l.value;
        return;
    case LETTER_VOID:
        if (lease_runs(&h->serving_lease) && lease_is_takeover(&h->serving_lease))
            return;
        h->copy.value = 0;
        if (l.changes > h->copy.changes) /* this may be an older message that is late */
            h->copy.changes = l.changes;
        l.kind = LETTER_VOIDED;
        l.node = l.from;
        l.process = g->node[l.from].terms.self;
        send(g, &l);
        return;
    default: return;
    }
}

static void hear_standby(struct game *g, const struct letter *l)
{
    struct game_node *n = &g->node[l->node];

    if (n->standby_node.session == l->session && n->changes == l->changes)
        n->open = n->fenced = false;
}

/* ---- messages --------------------------------------------------------------- */

static void deliver(struct game *g, struct letter l)
{
    struct game_node *n = &g->node[l.node];

    if (l.kind <= LETTER_RELEASE) {
        if (answer(g, &l))
            send(g, &l);
        return;
    }
    if (n->terms.self != l.process && !(l.kind == LETTER_TRANSFER && g->mistake == TRANSFER_TO_LATER))
        return;
    if (l.kind == LETTER_TRANSFER)
        take_transfer(g, &l);
    else if (l.kind == LETTER_VOIDED)
        hear_standby(g, &l);
    else if (l.kind > LETTER_TRANSFER)
        hear_holder(g, l);
    if (l.kind < LETTER_TRANSFER && is_voter(g, n->list, l.place))
        hear(g, &l, l.place);
    serving_lease_check(&n->terms, &n->serving_lease);
}

/* Delivers the message at once, late, or never. */
static void send(struct game *g, const struct letter *l)
{
    unsigned fate = pick(g, 100);

    if (fate >= g->lost + g->late)
        deliver(g, *l);
    else if (fate >= g->lost)
        g->letter[g->letters < GAME_LETTERS_MAX ? g->letters++ : pick(g, GAME_LETTERS_MAX)] = *l;
}

void game_delivers(struct game *g, unsigned letter, bool again)
{
    struct letter l = g->letter[letter];

    if (!again)
        g->letter[letter] = g->letter[--g->letters];
    SAY("a late message arrives:");
    deliver(g, l);
}

/* ---- moves ------------------------------------------------------------ */

void game_asks(struct game *g, unsigned node, unsigned voter)
{
    struct game_node *n = &g->node[node];
    struct serving_lease *lease = &n->serving_lease;
    struct letter l = {.kind = LETTER_QUESTION,
                       .node = node,
                       .place = voter,
                       .process = n->terms.self,
                       .list = n->list,
                       .asked_us = clock_now(g, &n->clock)};

    if (!is_voter(g, n->list, voter))
        return;
    if (lease->data_epoch.number == 0)
        begin(g, n);
    l.boot = n->boot[l.place];
    if (g->mistake != LAPSE_UNSEEN)
        serving_lease_lapse(&n->terms, lease, l.asked_us);
    if (serving_lease_mark(&n->terms, lease, voter) != 0 && pick(g, 100) < g->renewals) {
        l.kind = LETTER_RENEWAL;
        l.marks = voter_add_mark(0, serving_lease_mark(&n->terms, lease, voter));
    } else if (g->mistake == LAPSE_UNSEEN) {
        l.question =
            (struct grant_request){0, lease->data_epoch, lease_runs(lease), lease->answers[voter].mark, {0}};
    } else {
        l.question = serving_lease_question(&n->terms, lease, 0, voter, l.asked_us);
        l.question.serving |= g->mistake == BRIDGE_SERVES && lease_runs(lease);
    }
    l.data_epoch = l.question.data_epoch;
    send(g, &l);
}

void game_gives(struct game *g, unsigned node, unsigned to)
{
    struct game_node *n = &g->node[node];
    struct letter l = {
        .kind = LETTER_TRANSFER, .node = to, .process = g->node[to].terms.self, .value = n->value};

    n->serves_on = g->mistake == GIVE_AND_SERVE && serves(g, n);
    copy_ends(n);
    if (has_own_items(n)) {
        n->given.data_epoch = n->serving_lease.data_epoch;
        n->given.value = n->value;
    }
    l.data_epoch = serving_lease_give(&n->serving_lease);
    if (l.data_epoch.number == 0)
        return;
    SAY("node %u gives %d.%u with %u to node %u", node, (int)l.data_epoch.number, l.data_epoch.transfers,
        l.value, to);
    send(g, &l);
}

void game_releases(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    struct letter l = {.kind = LETTER_RELEASE, .node = node, .process = n->terms.self, .list = n->list};

    l.data_epoch =
        g->mistake == SAME_RELEASED ? n->serving_lease.data_epoch : serving_lease_release(&n->serving_lease);
    SAY("node %u releases %d.%u", node, (int)l.data_epoch.number, l.data_epoch.transfers);
    for (l.place = 0; l.place < GAME_PLACES; l.place++)
        send(g, &l);
}

void game_withdraws(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    struct letter l = {.kind = LETTER_WITHDRAWAL,
                       .node = node,
                       .process = n->terms.self,
                       .list = n->list,
                       .data_epoch = n->serving_lease.data_epoch};

    serving_lease_lapse(&n->terms, &n->serving_lease, clock_now(g, &n->clock));
    if (lease_runs(&n->serving_lease) ||
        (!lease_is_takeover(&n->serving_lease) && g->mistake != SERVED_WITHDRAWS))
        return;
    SAY("node %u withdraws %d", node, (int)l.data_epoch.number);
    serving_lease_drop(&n->serving_lease);
    for (l.place = 0; l.place < GAME_PLACES; l.place++)
        send(g, &l);
}

void game_raises_epoch(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];

    serving_lease_lapse(&n->terms, &n->serving_lease, clock_now(g, &n->clock));
    if (!lease_runs(&n->serving_lease))
        return;
    serving_lease_raise_epoch(&n->terms, &n->serving_lease);
    SAY("node %u raises its data epoch to %d", node, (int)n->serving_lease.data_epoch.number);
}

static void give_up(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    int64_t now = clock_now(g, &n->clock);

    serving_lease_lapse(&n->terms, &n->serving_lease, now);
    if (lease_runs(&n->serving_lease) || n->serving_lease.data_epoch.number == 0)
        return;
    if (lease_is_takeover(&n->serving_lease) && pick(g, 4) > 0)
        game_withdraws(g, node);
    else if (serving_lease_advice(&n->terms, &n->serving_lease, now) == SERVING_LEASE_BEGIN ||
             pick(g, 2) == 0)
        begin(g, n);
    else
        game_releases(g, node);
}

/* The workers of the node may not have noticed yet that the lease has ended, so they still execute
 * requests. */
void game_requests(struct game *g, unsigned node, bool writes)
{
    struct game_node *n = &g->node[node];

    if (!lease_runs(&n->serving_lease) && !n->serves_on)
        return;
    if (writes) {
        copy_ends(n);
        n->value = ++g->written;
    }
    n->request.waits = true;
    n->request.writes = writes;
    n->request.value = n->value;
    n->request.acknowledged = g->acknowledged;
    n->request.serving_lease = n->serving_lease.count;
}

void game_replies(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    bool same = n->request.serving_lease == n->serving_lease.count || g->mistake == OTHER_SERVING_LEASE ||
                n->serves_on;

    if (!n->request.waits || !is_settled(g, n))
        return;
    n->request.waits = false;
    if ((!serves(g, n) || !same) && g->mistake != LATE_REPLY)
        return;
    g->operations++;
    SAY("node %u answers a client: %s %u", node, n->request.writes ? "written" : "read", n->request.value);
    if (!n->request.writes && n->request.value != 0 && n->request.value < n->request.acknowledged)
        g->broken = "a client is told something older than what had been acknowledged";
    if (n->request.value > g->acknowledged)
        g->acknowledged = n->request.value;
}

void game_writes(struct game *g, unsigned node)
{
    game_requests(g, node, true);
    game_replies(g, node);
}

static void recall(struct game *g, unsigned voter, const struct voter_kept *file)
{
    struct game_place *p = &g->place[voter];

    voter_recall(&p->voter, 0, file, GAME_HOLD_US);
    if (g->mistake == FILE_VOUCHES)
        p->entry.vouches = p->entry.mark != 0;
    if (g->mistake == FILE_AT_ONCE) {
        p->voter.silent_until_us = p->voter.latest_us;
        p->entry.until_us = 0;
    }
    voter_check(&p->voter);
}

void game_restarts_voter(struct game *g, unsigned voter)
{
    struct game_place *p = &g->place[voter];

    SAY("voter %u restarts", voter);
    if (g->mistake != VOTES_OUTDATED)
        p->written.is_valid = p->synced.is_valid = false;
    start_voter(g, voter, g->mistake == RECORD_LOST ? 0 : p->voter.list);
    if (g->mistake == FILE_TWICE && p->file_list == p->voter.list)
        recall(g, voter, &p->file);
}

static bool is_outsider(const struct game *g, unsigned voter, uint64_t record)
{
    return g->record[record].old != 0 && !(g->record[record].old >> voter & 1);
}

static void start_with_votes(struct game *g, unsigned voter)
{
    struct game_place *p = &g->place[voter];

    start_voter(g, voter, p->is_substitute ? p->absent_list : p->voter.list);
    p->is_substitute = false;
    p->voter.is_durable = p->voter.is_dirty = p->written.is_valid;
    if (p->written.is_valid && (p->written.list + !is_outsider(g, voter, p->voter.list) >= p->voter.list ||
                                g->mistake == VOTES_OF_ANY_RECORD))
        voter_restore(&p->voter, 0, &p->written.vote, p->written.list != p->voter.list);
    voter_check(&p->voter);
}

void game_substitutes(struct game *g, unsigned voter)
{
    struct game_place *p = &g->place[voter];

    SAY("a substitute replaces voter %u", voter);
    if (!p->is_substitute)
        p->absent_list = p->voter.list;
    p->is_substitute = true;
    start_voter(g, voter, 0);
}

void game_crashes_voter(struct game *g, unsigned voter, bool loses_power)
{
    SAY("voter %u %s, and starts again", voter, loses_power ? "loses its power" : "is killed");
    if (loses_power)
        g->place[voter].written = g->place[voter].synced;
    start_with_votes(g, voter);
}

void game_restarts_node(struct game *g, unsigned node)
{
    SAY("node %u is killed, and starts again", node);
    start_node(g, node, g->node[node].list);
}

void game_resumes_voter(struct game *g, unsigned voter)
{
    struct game_place *p = &g->place[voter];

    if (p->is_substitute)
        return;
    SAY("voter %u stops as planned, and starts again", voter);
    p->file = voter_keep(&p->voter, 0);
    p->file_list = p->voter.list;
    start_with_votes(g, voter);
    if (g->mistake == FILE_OF_OTHER && g->place[(voter + 1) % g->voters].file_list == p->voter.list)
        recall(g, voter, &g->place[(voter + 1) % g->voters].file);
    else
        recall(g, voter, &p->file);
}

/* The node transfers the items to its own next process. */
void game_resumes_node(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];
    unsigned value = n->value;
    struct data_epoch data_epoch;

    SAY("node %u stops as planned, and starts again", node);
    if (g->mistake == ITEMS_TOO_OLD && serves(g, n))
        game_writes(g, node);
    data_epoch = serving_lease_save(&n->serving_lease);
    start_node(g, node, n->list);
    if (data_epoch.number > 0 &&
        serving_lease_receive(&n->serving_lease, LEASE_ASKS_WITH_ITEMS, &data_epoch, 0))
        n->value = value;
}

/* ---- the voters change ---------------------------------------------------- */

/* Returns true if enough voters have had the latest record for so long that all leases from before have
 * expired. Only a joint record has to stay for so long. */
static bool is_ripe(const struct game *g)
{
    const struct voter_sets *sets = &g->record[g->last_record];
    int64_t least = sets->old == 0 || g->mistake == HURRY ? 0 : GAME_LEASE_US + GAME_LEASE_US / VOTER_DRIFT;
    uint32_t yes = 0;

    for (unsigned s = 0; s < GAME_PLACES; s++) {
        const struct game_place *p = &g->place[s];

        yes |= (uint32_t)(p->voter.list == g->last_record && clock_now(g, &p->clock) - p->adopted_us >= least)
               << s;
        if (p->is_substitute) /* it could begin a second cluster with voters that miss the next record */
            return false;
    }
    return voters_are_enough(sets, yes);
}

bool game_chooses(struct game *g, uint32_t now)
{
    const struct voter_sets *last = &g->record[g->last_record];
    struct voter_sets next = {.now = last->old != 0 ? last->now : now};

    if (!is_ripe(g) || g->last_record + 1 == GAME_RECORDS)
        return false;
    if (last->old == 0 && g->mistake != AT_ONCE)
        next.old = last->now;
    g->record[++g->last_record] = next;
    SAY("record %u is chosen: voters %x, before %x", g->last_record, next.now, next.old);
    return true;
}

void game_voter_gets(struct game *g, unsigned voter, unsigned record)
{
    struct game_place *p = &g->place[voter];
    bool vouches = p->entry.vouches;

    if (record <= p->voter.list)
        return;
    SAY("voter %u gets record %u", voter, record);
    if (is_outsider(g, voter, record) && g->mistake != OLD_VOUCHES)
        voter_forget(&p->voter);
    voter_adopt(&p->voter, record, g->record[record].old != 0);
    if (record == 1 && g->record[1].old == g->record[1].now)
        voter_keep_vouches(&p->voter);
    if (g->mistake == OLD_VOUCHES) {
        p->entry.vouches = vouches;
        p->entry.revouches = vouches && p->voter.joint;
    }
    p->adopted_us = clock_now(g, &p->clock);
    voter_check(&p->voter);
}

void game_node_gets(struct game *g, unsigned node, unsigned record)
{
    struct game_node *n = &g->node[node];
    struct serving_lease_terms before = n->terms;
    int64_t now = clock_now(g, &n->clock);
    unsigned places[VOTERS_MAX];

    if (record <= n->list)
        return;
    SAY("node %u gets record %u", node, record);
    for (unsigned s = 0; s < VOTERS_MAX; s++)
        places[s] = s < GAME_PLACES && is_voter(g, record, s) ? s : VOTERS_MAX;
    serving_lease_adopt(&before, &n->serving_lease, places, now);
    n->list = record;
    n->terms = terms_for(g, n->terms.self, record, now);
    serving_lease_check(&n->terms, &n->serving_lease);
}

/* Returns one voter, three or five. */
static uint32_t some_voters(struct game *g)
{
    unsigned count = 1 + 2 * pick(g, 3);
    uint32_t now = 0;

    while ((unsigned)__builtin_popcount(now) < count)
        now |= 1U << pick(g, GAME_PLACES);
    return now;
}

static void change_voters(struct game *g, unsigned node)
{
    unsigned record = g->last_record - pick(g, 2) * (g->last_record > 0);

    switch (pick(g, 6)) {
    case 0: game_chooses(g, g->by_address && g->last_record == 0 ? g->record[0].now : some_voters(g)); break;
    case 1: game_node_gets(g, node, record); break;
    default: game_voter_gets(g, pick(g, GAME_PLACES), record); break;
    }
}

void game_passes(struct game *g, int64_t us)
{
    g->now_us += us;
}

/* Lets time pass, often until a moment at which something ends on the clock of some node or voter. */
static void pass(struct game *g)
{
    static const int64_t spans[] = {1, GAME_LEASE_US / 8, GAME_LEASE_US / 4, GAME_LEASE_US / 2,
                                    GAME_LEASE_US};
    const struct game_node *n = &g->node[pick(g, g->nodes)];
    const struct game_place *p = &g->place[some_voter(g, g->last_record)];
    int64_t at = 0;

    switch (pick(g, 8)) {
    case 0:
    case 1: at = moment_of(&n->clock, serving_lease_until(&n->terms, &n->serving_lease)); break;
    case 2: at = moment_of(&p->clock, p->entry.until_us); break;
    case 3: at = moment_of(&p->clock, p->voter.silent_until_us); break;
    }
    game_passes(g, at > g->now_us ? at - g->now_us : spans[pick(g, 5)]);
}

void game_judges(struct game *g)
{
    unsigned servers = 0;

    for (unsigned i = 0; i < g->nodes; i++) {
        struct game_node *n = &g->node[i];
        if (!serves(g, n))
            continue;
        g->operations++;
        if (servers++ > 0)
            g->broken = "two nodes serve";
        if (!is_settled(g, n))
            continue;
        if (n->value != 0 && n->value < g->acknowledged)
            g->broken = "a client reads something older than what had been acknowledged";
        if (n->value > g->acknowledged)
            g->acknowledged = n->value;
        if (pick(g, 100) < g->writes)
            game_writes(g, i);
    }
}

/* ---- games ------------------------------------------------------------ */

static void ask_all(struct game *g, unsigned node)
{
    for (unsigned s = 0; s < GAME_PLACES; s++)
        game_asks(g, node, s);
}

static void move_copies(struct game *g, unsigned node)
{
    struct game_node *n = &g->node[node];

    if (g->mistake == COPIES_FORGOTTEN && !serves(g, n))
        n->copied = n->open = false;
    if (!lease_runs(&n->serving_lease)) {
        switch (pick(g, 8)) {
        case 0: game_fences(g, node); break;
        case 1: game_offers(g, pick(g, g->nodes), node); break;
        case 2:
        case 3:
            game_takes_standby(g, node, pick(g, g->nodes));
            game_tells_data_epoch(g, node);
            break;
        default: game_takes_over(g, node); break;
        }
        if (lease_is_takeover(&n->serving_lease))
            ask_all(g, node);
        return;
    }
    game_takes_standby(g, node, pick(g, g->nodes));
    switch (pick(g, 8)) {
    case 0:
    case 1:
    case 2: game_copies(g, node); break;
    case 3:
    case 4:
    case 5: game_tells_data_epoch(g, node); break;
    case 6: game_voids(g, node); break;
    case 7: game_fences(g, node); break;
    }
}

static void move_votes(struct game *g, unsigned voter)
{
    if (g->by_address && g->last_record == 0 && pick(g, 4) == 0)
        game_substitutes(g, voter);
    else if (pick(g, 3) == 0)
        game_crashes_voter(g, voter, pick(g, 3) > 0);
    else
        step_disk(g, voter);
}

static void move(struct game *g)
{
    unsigned rng = pick(g, g->weights), i = 0, node;

    /* Usually, the same node acts again, while the others are frozen. */
    if (pick(g, 100) < g->restless)
        g->actor = pick(g, g->nodes);
    node = g->actor;
    g->node[node].serves_on = g->node[node].serves_on && pick(g, 3) > 0;
    while (rng >= g->weight[i])
        rng -= g->weight[i++];
    switch (i) {
    case 0:
        if (pick(g, 3) == 0)
            game_asks(g, node, some_voter(g, g->node[node].list));
        else
            ask_all(g, node);
        break;
    case 1:
        if (g->letters > 0) {
            bool again = pick(g, 4) == 0; /* compilers evaluate arguments in different orders */

            game_delivers(g, pick(g, g->letters), again);
        }
        break;
    case 2: pass(g); break;
    case 3: game_gives(g, node, (node + 1 + pick(g, g->nodes - 1)) % g->nodes); break;
    case 4: give_up(g, node); break;
    case 5: game_requests(g, node, pick(g, 2) == 0); break;
    case 6: game_replies(g, node); break;
    case 7:
        if (pick(g, 2) == 0)
            game_restarts_voter(g, some_voter(g, g->last_record));
        else
            game_restarts_node(g, pick(g, g->nodes));
        break;
    case 11:
        if (pick(g, 2) == 0)
            game_resumes_voter(g, some_voter(g, g->last_record));
        else
            game_resumes_node(g, pick(g, g->nodes));
        break;
    case 8: change_voters(g, node); break;
    case 9: game_raises_epoch(g, node); break;
    case 10: move_copies(g, node); break;
    case 12: move_votes(g, some_voter(g, g->last_record)); break;
    }
}

void game_start(struct game *g, uint64_t number, enum game_mistake mistake, unsigned nodes, unsigned voters)
{
    static const unsigned weights[] = {0, 1, 3, 10};
    unsigned least;

    *g = (struct game){.rng = number << 32, .mistake = mistake, .now_us = MILLION};
    g->nodes = nodes > 0 ? nodes : 2 + pick(g, GAME_NODES_MAX - 1);
    g->voters = voters > 0 ? voters : 1 + 2 * pick(g, 3);
    g->late = pick(g, 30);
    g->lost = pick(g, 30);
    g->restless = 5 + pick(g, 60);
    g->writes = 25;
    g->renewals = 50;
    g->quick_syncs = 50 + pick(g, 50);
    g->steps = 60U << pick(g, 3);
    least = weights[1 + pick(g, 3)];
    for (unsigned i = 0; i < GAME_MOVES; i++) {
        g->weight[i] = weights[pick(g, 4)] + (i < 3 ? least : 0);
        g->weights += g->weight[i];
    }
    g->by_address = number % 4 == 0;
    g->record[0].now = (1U << g->voters) - 1;
    for (unsigned s = 0; s < GAME_PLACES; s++) {
        start_voter(g, s, 0);
        g->place[s].voter.silent_until_us = g->place[s].voter.latest_us;
    }
    for (unsigned n = 0; n < g->nodes; n++)
        start_node(g, n, 0);
}

const char *game_play(struct game *g)
{
    for (unsigned i = 0; i < g->steps && g->broken == NULL; i++) {
        move(g);
        game_judges(g);
    }
    return g->broken;
}
