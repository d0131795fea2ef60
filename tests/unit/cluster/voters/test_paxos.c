/* test_paxos.c - plays many random games in which several nodes want to change the voters at the same time
 *
 * Messages are lost, come late or arrive twice. Voters restart, and know only what they have written to the
 * disk. Leaders are killed at any moment. In each game, two rules are checked after every step: two different
 * records with the same number are never chosen, and the voters of only one record can grant leases. To show
 * that the games find mistakes, each test also plants one.
 *
 *     CHOICE_GAMES=10000000 test_paxos    many games
 *     CHOICE_GAME=1234 test_paxos         one game, step by step */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "cluster/voters/paxos.h"

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(OWN_WISH, "a leader ignores what was accepted before")                                                 \
    X(NO_PROMISE, "a voter accepts lower ballots than it has promised")                                      \
    X(FORGETS, "a voter answers before it has written to the disk")                                          \
    X(NEW_SET, "a majority of the new set is enough to follow a joint record")                               \
    X(EARLY, "a record counts as chosen when the first voter has accepted it")                               \
    X(ANY_RECORD, "a voter takes part without the present record")                                           \
    X(AT_ONCE, "a set is replaced without a joint record")                                                   \
    X(SAME_BALLOT, "a restarted leader has the same number, and forgets its ballots")

enum mistake {
#define X(name, text) name,
    MISTAKES(X)
#undef X
        MISTAKE_COUNT
};

enum {
    NODES = 6,
    LETTERS = 24,
    RECORDS = 64,
    STEPS = 400,
    GAMES = 4000,
    GAMES_TO_FIND = 2000000,
};

enum kind { PROMISE, PROMISED, ACCEPT, ACCEPTED, RECORD };
struct letter {
    enum kind kind;
    unsigned from, to;
    uint64_t number; /* of the present record of the leader */
    struct ballot ballot;
    struct voters_record record;
    struct choice choice;
};

struct memory {
    struct voters_record record;
    struct choice choice;
};

struct node {
    struct memory now, written;
    struct ballot highest;
    uint64_t process; /* names the ballots of this node */
    bool leads;
    struct proposal proposal;
};

struct game {
    uint64_t rng;
    enum mistake mistake;
    bool trace;
    struct node node[NODES];
    struct letter letter[LETTERS];
    unsigned letters, lost, late;
    struct voters_record chosen[RECORDS]; /* by number */
    unsigned highest;
    const char *broken;
};

#define SAY(...) (g->trace ? ((void)printf("#   " __VA_ARGS__), (void)puts("")) : (void)0)

static uint64_t roll(struct game *g)
{
    return voter_add_mark(0, g->rng += UINT64_C(0x9e3779b97f4a7c15));
}

static unsigned pick(struct game *g, unsigned count)
{
    return (unsigned)((roll(g) >> 32) * count >> 32);
}

static struct voter voter_of(unsigned node)
{
    return (struct voter){.id = {{(uint8_t)(node + 1)}}, .sets = VOTER_NOW};
}

static unsigned place_of(const struct voters_record *r, unsigned node)
{
    struct voter voter = voter_of(node);

    return voters_find(r, &voter.id);
}

static void deliver(struct game *g, struct letter l);

static void send(struct game *g, const struct letter *l)
{
    unsigned fate = pick(g, 100);

    if (fate >= g->lost + g->late)
        deliver(g, *l);
    else if (fate >= g->lost)
        g->letter[g->letters < LETTERS ? g->letters++ : pick(g, LETTERS)] = *l;
}

/* ---- voters ----------------------------------------------------------- */

static void take_record(struct game *g, unsigned node, const struct voters_record *r)
{
    struct node *n = &g->node[node];

    if (r->number <= n->now.record.number)
        return;
    SAY("node %u gets record %d", node, (int)r->number);
    n->now = n->written = (struct memory){.record = *r};
    n->leads = false;
}

static bool takes_part(const struct game *g, const struct node *n, const struct letter *l)
{
    return g->mistake == ANY_RECORD || n->now.record.number == l->number;
}

static void answer(struct game *g, struct letter l)
{
    struct node *n = &g->node[l.to];
    struct choice *c = &n->now.choice;
    bool yes;

    if (!takes_part(g, n, &l)) {
        if (n->now.record.number > l.number) {
            l = (struct letter){.kind = RECORD, .from = l.to, .to = l.from, .record = n->now.record};
            send(g, &l);
        }
        return;
    }
    if (g->mistake == NO_PROMISE && l.kind == ACCEPT && ballot_compare(&l.ballot, &c->promised) < 0) {
        c->accepted = l.ballot;
        c->next = l.record;
        yes = true;
    } else {
        yes = l.kind == PROMISE ? paxos_promise(c, &l.ballot) : paxos_accept(c, &l.ballot, &l.record);
    }
    if (g->mistake != FORGETS || pick(g, 2) == 0)
        n->written = n->now;
    if (!yes)
        return;
    SAY("voter %u %s ballot %d.%d", l.to, l.kind == PROMISE ? "promises" : "accepts", (int)l.ballot.round,
        (int)(l.ballot.leader % 1000));
    l.kind = l.kind == PROMISE ? PROMISED : ACCEPTED;
    l.choice = *c;
    l.to = l.from;
    l.from = (unsigned)(n - g->node);
    send(g, &l);
}

/* ---- leaders ---------------------------------------------------------- */

static struct voters_record wish(struct game *g, const struct voters_record *r)
{
    struct voter now[VOTER_SET_MAX];
    unsigned count = 1 + 2 * pick(g, 2), first = pick(g, NODES), step = 1 + pick(g, 2);
    struct voters_record next;

    if (voters_are_joint(r))
        return voters_final(r);
    for (unsigned i = 0; i < count; i++)
        now[i] = voter_of((first + i * step) % NODES);
    next = voters_joint(r, now, count);
    if (g->mistake == AT_ONCE) {
        next = voters_final(&next);
        next.number = r->number + 1;
    }
    return next;
}

static void ask_voters(struct game *g, unsigned node, enum kind kind)
{
    struct node *n = &g->node[node];
    struct letter l = {.kind = kind,
                       .from = node,
                       .number = n->now.record.number,
                       .ballot = n->proposal.ballot,
                       .record = n->proposal.next};

    for (unsigned i = 0; i < NODES && n->leads && n->now.record.number == l.number; i++) {
        l.to = (node + i) % NODES;
        if (place_of(&n->now.record, l.to) < n->now.record.count)
            send(g, &l);
    }
}

static void lead(struct game *g, unsigned node)
{
    struct node *n = &g->node[node];
    struct voter_sets sets = voters_sets(&n->now.record);
    struct voters_record next = wish(g, &n->now.record);

    if (next.number >= RECORDS)
        return;
    if (g->mistake == NEW_SET)
        sets.old = 0;
    proposal_begin(&n->proposal, &sets, &n->highest, n->process, &next);
    n->highest = n->proposal.ballot;
    n->leads = true;
    SAY("node %u begins ballot %d to follow record %d", node, (int)n->proposal.ballot.round,
        (int)n->now.record.number);
    ask_voters(g, node, PROMISE);
}

static void choose(struct game *g, unsigned node, const struct voters_record *r)
{
    struct voters_record *before = &g->chosen[r->number];

    SAY("node %u: record %d is chosen", node, (int)r->number);
    if (before->number > 0 && voters_hash(before) != voters_hash(r))
        g->broken = "two records with the same number are chosen";
    *before = *r;
    if (r->number > g->highest)
        g->highest = (unsigned)r->number;
    take_record(g, node, r);
}

static void hear(struct game *g, const struct letter *l)
{
    struct node *n = &g->node[l->to];
    struct proposal *p = &n->proposal;
    unsigned voter = place_of(&n->now.record, l->from);
    struct choice said = l->choice;

    if (!n->leads || l->number != n->now.record.number || ballot_compare(&l->ballot, &p->ballot) != 0 ||
        voter == n->now.record.count)
        return;
    if (g->mistake == OWN_WISH)
        said = (struct choice){.promised = said.promised};
    if (l->kind == PROMISED && !p->asks) {
        proposal_promised(p, voter, &said);
        if (p->asks)
            ask_voters(g, l->to, ACCEPT);
    } else if (l->kind == ACCEPTED && p->asks && (proposal_accepted(p, voter) || g->mistake == EARLY)) {
        choose(g, l->to, &p->next);
    }
}

static void deliver(struct game *g, struct letter l)
{
    struct ballot *highest = &g->node[l.to].highest;

    if (ballot_compare(&l.ballot, highest) > 0)
        *highest = l.ballot;
    if (l.kind == RECORD)
        take_record(g, l.to, &l.record);
    else if (l.kind == PROMISE || l.kind == ACCEPT)
        answer(g, l);
    else
        hear(g, &l);
}

/* ---- games ------------------------------------------------------------ */

/* Returns true if enough voters of this record have it, so that they could grant leases. */
static bool is_in_force(const struct game *g, const struct voters_record *r)
{
    struct voter_sets sets = voters_sets(r);
    uint32_t yes = 0;

    for (unsigned i = 0; i < NODES; i++) {
        unsigned voter = place_of(r, i);
        if (voter < r->count && voters_hash(&g->node[i].now.record) == voters_hash(r))
            yes |= 1U << voter;
    }
    return voters_are_enough(&sets, yes);
}

static void judge(struct game *g)
{
    unsigned in_force = 0;

    for (unsigned i = 0; i <= g->highest; i++)
        in_force += g->chosen[i].count > 0 && is_in_force(g, &g->chosen[i]);
    if (in_force > 1)
        g->broken = "the voters of two records can grant leases";
}

static void start(struct game *g, unsigned node)
{
    struct node *n = &g->node[node];

    n->now = n->written;
    n->leads = false;
    n->highest = (struct ballot){0};
    n->process = g->mistake == SAME_BALLOT ? node + 1 : roll(g);
}

static void step(struct game *g)
{
    unsigned node = pick(g, NODES), letter;
    struct letter l;

    switch (pick(g, 8)) {
    case 0: lead(g, node); return;
    case 1:
        SAY("node %u restarts", node);
        start(g, node);
        if (pick(g, 2) == 0)
            lead(g, node);
        return;
    case 2:
        if (g->chosen[g->highest].count > 0)
            take_record(g, node, &g->chosen[g->highest]);
        return;
    case 3: /* the answers were lost */
        if (g->node[node].leads)
            ask_voters(g, node, g->node[node].proposal.asks ? ACCEPT : PROMISE);
        return;
    default:
        if (g->letters == 0)
            return;
        letter = pick(g, g->letters);
        l = g->letter[letter];
        if (pick(g, 4) > 0)
            g->letter[letter] = g->letter[--g->letters];
        deliver(g, l);
        return;
    }
}

static void play(struct game *g, uint64_t number, enum mistake mistake, bool trace)
{
    struct voters_record first = {.number = 1, .count = 3};

    *g = (struct game){.rng = number << 32, .mistake = mistake, .trace = trace, .highest = 1};
    g->lost = pick(g, 40);
    g->late = pick(g, 60);
    for (unsigned i = 0; i < 3; i++)
        first.voter[i] = voter_of(i);
    g->chosen[1] = first;
    for (unsigned i = 0; i < NODES; i++) {
        g->node[i].written.record = first;
        start(g, i);
    }
    for (unsigned i = 0; i < STEPS && g->broken == NULL; i++) {
        step(g);
        judge(g);
    }
}

static uint64_t setting(const char *name, uint64_t usual)
{
    const char *text = getenv(name);

    return text != NULL ? strtoull(text, NULL, 10) : usual;
}

static void no_random_game_breaks_the_rules(void **state)
{
    uint64_t first = setting("CHOICE_GAME", 1), games = setting("CHOICE_GAMES", first > 1 ? 1 : GAMES);
    uint64_t changes = 0;
    struct game g;

    (void)state;
    for (uint64_t i = first; i < first + games; i++) {
        play(&g, i, NO_MISTAKE, games == 1);
        if (g.broken != NULL)
            fail_msg("%s. Again: CHOICE_GAME=%llu", g.broken, (unsigned long long)i);
        changes += g.highest - 1;
    }
    printf("# %llu games, %llu records\n", (unsigned long long)games, (unsigned long long)changes);
    assert_true(changes >= games / 2);
}

static const char *const mistakes[] = {
#define X(name, text) #name ": " text,
    MISTAKES(X)
#undef X
};

static void each_deliberate_mistake_is_found(void **state)
{
    (void)state;
    for (unsigned m = NO_MISTAKE + 1; m < MISTAKE_COUNT; m++) {
        struct game g = {0};
        uint64_t i = 0;

        while (g.broken == NULL && ++i < GAMES_TO_FIND)
            play(&g, i, m, false);
        printf("# %s: game %llu\n", mistakes[m], (unsigned long long)i);
        if (g.broken == NULL)
            fail_msg("not found: %s", mistakes[m]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_random_game_breaks_the_rules),
                                       cmocka_unit_test(each_deliberate_mistake_is_found)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
