/* test_election.c - runs the rules of election.h in a small world with random crashes, starts, cuts, late
 * views, and ballots that are lost or overtake each other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "server/sentinel/election.h"

enum { NODES = 4, WORLDS = 150, TICK_MS = 100, LEASE_MS = 2000, CALM_TICKS = 100, NONE = -1 };

struct process {
    bool runs, is_cut_off, stops;
    uint64_t boots;
    struct election election;
    struct sentinel_node list[NODES];
    size_t len;
    struct master_ballot late[NODES]; /* an earlier ballot of each node, which may still arrive */
};

static struct process world[NODES];
static instant now;
static unsigned seed;

static bool one_in(int n)
{
    return rand_r(&seed) % n == 0;
}

static struct sentinel_nodes list_of(struct process *p)
{
    return (struct sentinel_nodes){p->list, p->len};
}

static struct sentinel_node *entry_of(int k, int other)
{
    return sentinel_nodes_find(list_of(&world[k]), &(struct node_id){{(uint8_t)other}});
}

static bool is_there(int k)
{
    return world[k].runs && !world[k].is_cut_off;
}

static int master_of(int k)
{
    const struct sentinel_node *master = election_master(&world[k].election, list_of(&world[k]));

    return master != NULL ? master->id.bytes[0] : NONE;
}

static void follow_view(int k)
{
    struct process *p = &world[k];
    struct sentinel_node list[NODES];
    size_t len = 0;

    for (int i = 0; i < NODES; i++) {
        const struct sentinel_node *known = entry_of(k, i);

        if (known != NULL && (!is_there(i) || known->boots != world[i].boots)) {
            election_note_gone(&p->election, known);
            known = NULL;
        }
        if (!is_there(i))
            continue;
        list[len] = known != NULL ? *known
                                  : (struct sentinel_node){.id = {{(uint8_t)i}},
                                                           .boots = world[i].boots,
                                                           .ports = {1, 2, 3},
                                                           .is_self = i == k,
                                                           .has_answered = true};
        list[len++].is_active = !world[i].stops;
    }
    memcpy(p->list, list, len * sizeof *list);
    p->len = len;
}

static void start(int k)
{
    uint64_t boots = (uint64_t)now.ms;

    world[k] =
        (struct process){.runs = true, .boots = boots, .election.own = {.boots = boots, .generation = 1}};
    follow_view(k);
}

static void exchange(int k, int other)
{
    struct sentinel_node *to = entry_of(k, other), *from = entry_of(other, k);
    struct master_ballot sent = world[k].election.own;

    if (to == NULL || to->boots != world[other].boots || to->told == sent.generation)
        return;
    election_hear(&world[other].election, from, &sent);
    election_hear(&world[other].election, from, &world[other].late[k]);
    world[other].late[k] = sent;
    if (one_in(4)) /* the answer is lost */
        return;
    to->told = sent.generation;
    election_hear(&world[k].election, to, &world[other].election.own);
}

static void tick(void)
{
    now.ms += TICK_MS;
    for (int k = 0; k < NODES; k++) {
        struct election_state state = {
            .has_quorum = is_there(k), .stops = world[k].stops, .now = now, .lease = {LEASE_MS}};

        if (!world[k].runs)
            continue;
        if (is_there(k) && !one_in(3))
            follow_view(k);
        election_turn(&world[k].election, list_of(&world[k]), &state);
        for (int other = 0; other < NODES; other++) {
            if (other != k && is_there(k) && is_there(other) && !one_in(3))
                exchange(k, other);
        }
    }
}

/* Returns the master on which all agree after a calm time. */
static int settle(void)
{
    int master = NONE;

    for (int i = 0; i < CALM_TICKS; i++)
        tick();
    for (int k = 0; k < NODES; k++) {
        if (!is_there(k))
            continue;
        master = master != NONE ? master : master_of(k);
        assert_int_not_equal(master, NONE);
        assert_int_equal(master_of(k), master);
        assert_true(is_there(master) && !world[master].stops);
    }
    return master;
}

static void upset(int k)
{
    if (!world[k].runs)
        start(k);
    else if (one_in(3))
        world[k].runs = false;
    else if (one_in(3))
        world[k].stops = true;
    else
        world[k].is_cut_off = !world[k].is_cut_off;
}

static void repair_all(void)
{
    for (int k = 0; k < NODES; k++) {
        if (!world[k].runs || world[k].stops)
            start(k);
        world[k].is_cut_off = false;
    }
}

static void begin(unsigned number)
{
    seed = number;
    memset(world, 0, sizeof world);
    now.ms = 1000;
    repair_all();
}

static void after_any_faults_all_name_the_same_living_master(void **state)
{
    (void)state;
    for (unsigned number = 0; number < WORLDS; number++) {
        begin(number);
        for (int i = 0; i < 100; i++) {
            tick();
            if (one_in(5))
                upset(rand_r(&seed) % NODES);
        }
        tick();
        repair_all();
        (void)settle();
    }
}

static void a_node_that_returns_never_names_another_master(void **state)
{
    (void)state;
    for (unsigned number = 0; number < WORLDS; number++) {
        int former, master;

        begin(number);
        former = settle();
        if (number % 2 == 0)
            world[former].runs = false;
        else
            world[former].is_cut_off = true;
        master = settle();
        repair_all();
        for (int i = 0; i < CALM_TICKS; i++) {
            tick();
            for (int k = 0; k < NODES; k++)
                assert_true(master_of(k) == master || (k == former && master_of(k) == NONE));
        }
        assert_int_equal(settle(), master);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(after_any_faults_all_name_the_same_living_master),
        cmocka_unit_test(a_node_that_returns_never_names_another_master),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
