/* test_voter_game.c - plays many random games (voter_game.h): no rule may break, unless a mistake was planted
 *
 * Each rule of the protocol prevents some mistake. The test plants each of these mistakes, and must find all
 * of them. It finds most of them in random games. For those that would need too many games, there is a fixed
 * sequence of moves, called a story.
 *
 *     VOTER_GAMES=10000000 VOTER_NODES=3 VOTER_VOTERS=3 test_voter_game    many games of this size
 *     VOTER_GAME=1234 VOTER_NODES=3 VOTER_VOTERS=3 test_voter_game         one game, move by move */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/sim_cluster/voter_game.h"

enum { GAMES = 60000, GAMES_TO_FIND = 1000000, LEASE_OVER_US = GAME_LEASE_US * 5 / 4 };

static uint64_t setting(const char *name, uint64_t usual)
{
    const char *text = getenv(name);

    return text != NULL ? strtoull(text, NULL, 10) : usual;
}

static void no_random_game_breaks_the_rules(void **state)
{
    uint64_t first = setting("VOTER_GAME", 1), games = setting("VOTER_GAMES", first > 1 ? 1 : GAMES);
    unsigned nodes = (unsigned)setting("VOTER_NODES", 0), voters = (unsigned)setting("VOTER_VOTERS", 0);
    uint64_t operations = 0;
    struct game g;

    (void)state;
    for (uint64_t i = first; i < first + games; i++) {
        game_start(&g, i, NO_MISTAKE, nodes, voters);
        g.trace = games == 1;
        if (game_play(&g) != NULL)
            fail_msg("%s. Again: VOTER_GAME=%llu VOTER_NODES=%u VOTER_VOTERS=%u", g.broken,
                     (unsigned long long)i, nodes, voters);
        operations += g.operations;
    }
    printf("# %llu games, %llu operations\n", (unsigned long long)games, (unsigned long long)operations);
}

/* ---- stories ---------------------------------------------------------- */

enum { A, B, C };

/* Prepares a game with one voter or three, and the nodes A, B and C. If two data epochs have the same number,
 * the one of the later node in this order is higher, or that of the earlier node if `a_is_first` is false. */
static struct game *curtain(struct game *g, enum game_mistake mistake, bool a_is_first, bool one_voter)
{
    game_start(g, 1, mistake, 3, one_voter ? 1 : 3);
    g->late = g->lost = g->writes = g->renewals = 0;
    for (unsigned i = A; i <= C; i++) {
        g->node[i].terms.self = a_is_first ? 1 + i : 9 - i;
        g->node[i].clock.drift_ppm = g->place[i].clock.drift_ppm = 0;
        g->place[i].voter.silent_until_us = g->place[i].voter.latest_us = g->place[i].adopted_us = 0;
    }
    return g;
}

/* Asks these voters one after the other. The question to a voter behind a ~ arrives late. */
static void asks(struct game *g, unsigned node, const char *voters)
{
    for (; *voters != '\0'; voters++) {
        g->late = *voters == '~' ? 100 : 0;
        voters += *voters == '~';
        game_asks(g, node, (unsigned)(*voters - '0'));
    }
    g->late = 0;
}

static void gives_late(struct game *g, unsigned node, unsigned to)
{
    g->late = 100;
    game_gives(g, node, to);
    g->late = 0;
}

/* Asks twice, because a voter vouches only from the second question on. */
static void serves_and_writes(struct game *g, unsigned node, const char *voters)
{
    asks(g, node, voters);
    asks(g, node, voters);
    game_writes(g, node);
    assert_int_equal(g->acknowledged, g->written);
}

static void lease_ends(struct game *g)
{
    game_passes(g, LEASE_OVER_US);
}

static void voter_forgets(struct game *g, unsigned voter)
{
    game_restarts_voter(g, voter);
    lease_ends(g);
}

/* Voter 0 has forgotten its grant to A. Voter 2 learns too late that A serves. */
static void late_question(struct game *g)
{
    asks(g, B, "2");
    asks(g, A, "2");
    serves_and_writes(g, A, "01");
    asks(g, A, "~2");
    lease_ends(g);
    voter_forgets(g, 0);
    serves_and_writes(g, B, "02");
    lease_ends(g);
    game_delivers(g, 0, false);
    asks(g, A, "12");
}

/* The same, but A transfers the granule, and voter 2 cannot vouch for this transfer. */
static void late_question_and_transfer(struct game *g)
{
    serves_and_writes(g, A, "01");
    asks(g, A, "~2");
    gives_late(g, A, B);
    lease_ends(g);
    voter_forgets(g, 0);
    serves_and_writes(g, C, "02");
    lease_ends(g);
    game_delivers(g, 0, false);
    game_delivers(g, 0, false);
    asks(g, B, "12");
}

/* Voter 0 vouches for A, but no longer after its next grant. Voter 1 vouches for A at a later time. Voter 2
 * has forgotten everything. */
static void vouches_of_two_times(struct game *g)
{
    serves_and_writes(g, A, "012");
    lease_ends(g);
    asks(g, A, "0");
    lease_ends(g);
    serves_and_writes(g, B, "02");
    voter_forgets(g, 2);
    asks(g, A, "12");
}

/* The workers of A have not noticed that the lease has ended. The reply waits until A has another lease. */
static void reply_in_next_serving_lease(struct game *g)
{
    serves_and_writes(g, A, "012");
    lease_ends(g);
    serves_and_writes(g, B, "012");
    game_requests(g, A, false);
    lease_ends(g);
    asks(g, A, "012");
    serving_lease_begin(&g->node[A].terms, &g->node[A].serving_lease);
    g->node[A].value = 0;
    asks(g, A, "012");
    game_replies(g, A);
}

static void transfer_comes_twice(struct game *g)
{
    serves_and_writes(g, A, "012");
    gives_late(g, A, B);
    game_delivers(g, 0, true);
    serves_and_writes(g, B, "012");
    lease_ends(g);
    serving_lease_drop(&g->node[B].serving_lease);
    game_delivers(g, 0, false);
    asks(g, B, "012");
}

/* B transferred the granule back before it was killed. Then the message of the first transfer arrives
 * again. */
static void transfer_outlives_a_process(struct game *g)
{
    serves_and_writes(g, A, "012");
    gives_late(g, A, B);
    game_delivers(g, 0, true);
    game_gives(g, B, A);
    game_restarts_node(g, B);
    game_delivers(g, 0, false);
    asks(g, B, "012");
    asks(g, A, "012");
}

/* The voters have vouched for A one after the other. After that, B served. */
static void renewals_of_nothing(struct game *g)
{
    serves_and_writes(g, A, "012");
    lease_ends(g);
    asks(g, A, "0");
    lease_ends(g);
    asks(g, A, "1");
    lease_ends(g);
    serves_and_writes(g, B, "012");
    lease_ends(g);
    g->renewals = 100;
    asks(g, A, "01");
}

/* A asked for new items and released them again. Then B gave it the old items. The question and the release
 * arrive late. */
static void late_question_and_release(struct game *g)
{
    serves_and_writes(g, B, "012");
    asks(g, A, "0");
    serving_lease_begin(&g->node[A].terms, &g->node[A].serving_lease);
    asks(g, A, "~0~1");
    g->late = 100;
    game_releases(g, A);
    g->late = 0;
    game_gives(g, B, A);
    serves_and_writes(g, A, "012");
    for (unsigned letter = 0; letter < 4; letter++)
        game_delivers(g, letter, true);
    asks(g, C, "01");
    serving_lease_begin(&g->node[C].terms, &g->node[C].serving_lease);
    asks(g, C, "01");
}

/* B transfers items with a data epoch that no voter knows. The transfer reaches A after A has served other
 * items, for which the voters still vouch. */
static void transfer_after_other_items(struct game *g)
{
    serves_and_writes(g, B, "012");
    game_raises_epoch(g, B);
    gives_late(g, B, A);
    lease_ends(g);
    serves_and_writes(g, A, "012");
    lease_ends(g);
    asks(g, A, "0");
    game_delivers(g, 0, false);
    asks(g, A, "012");
}

/* A made the copy of B worthless, but voter 2 has not heard of it. Voter 1 has forgotten it, and then gets a
 * message of A from before. */
static void copies_of_a_forgotten_grant(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_tells_data_epoch(g, A);
    asks(g, A, "~1");
    game_fences(g, A);
    serves_and_writes(g, A, "01");
    lease_ends(g);
    voter_forgets(g, 1);
    game_delivers(g, 0, false);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "12");
}

/* The copy that A sends to B arrives after A has told B of the next change. */
static void copy_overtaken_by_a_change(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    g->late = 100;
    game_copies(g, A);
    g->late = 0;
    game_requests(g, A, true);
    game_voids(g, A);
    game_replies(g, A);
    game_delivers(g, 0, false);
    game_tells_data_epoch(g, A);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "012");
}

/* A gets the granule back without its items, before B has deleted its copy from the first time. */
static void copy_from_an_earlier_time(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_gives(g, A, C);
    serves_and_writes(g, C, "012");
    lease_ends(g);
    asks(g, A, "012");
    asks(g, A, "012");
    game_tells_data_epoch(g, A);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "012");
}

/* A fences B while A has no lease, and then continues. */
static void fences_without_a_lease(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_tells_data_epoch(g, A);
    lease_ends(g);
    game_fences(g, A);
    serves_and_writes(g, A, "012");
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "012");
}

/* B has a copy of A's items and asks for them. Before all voters have answered, B also gets a copy from C,
 * which was frozen and does not know yet that its lease has ended. */
static void standby_of_a_frozen_node(struct game *g)
{
    serves_and_writes(g, C, "012");
    lease_ends(g);
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_tells_data_epoch(g, A);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "0");
    game_takes_standby(g, C, B);
    game_copies(g, C);
    asks(g, B, "12");
}

/* Voter 0 knows that the copy of B is worthless, but voters 1 and 2 do not. */
static void one_voter_knows(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_tells_data_epoch(g, A);
    game_fences(g, A);
    asks(g, A, "0");
    game_writes(g, A);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "12");
}

static void standby_asks(struct game *g)
{
    serves_and_writes(g, A, "012");
    game_takes_standby(g, A, B);
    game_copies(g, A);
    game_tells_data_epoch(g, A);
    lease_ends(g);
    game_takes_over(g, B);
    asks(g, B, "0");
}

static void standby_writes(struct game *g)
{
    game_writes(g, B);
    assert_int_equal(g->acknowledged, g->written);
    lease_ends(g);
}

/* B serves, but no voter has heard this. */
static void withdrawal_after_a_write(struct game *g)
{
    standby_asks(g);
    asks(g, B, "1");
    standby_writes(g);
    game_withdraws(g, B);
    asks(g, A, "012");
}

/* B withdraws its claim, and wins the next one. Then the withdrawal arrives again. */
static void withdrawal_comes_twice(struct game *g)
{
    standby_asks(g);
    g->late = 100;
    game_withdraws(g, B);
    g->late = 0;
    game_delivers(g, 0, true);
    game_takes_over(g, B);
    asks(g, B, "01");
    standby_writes(g);
    game_delivers(g, 0, true);
    asks(g, A, "02");
}

/* The only voter stops as planned. It crashes after B has served. */
static void crash_after_a_planned_stop(struct game *g)
{
    serves_and_writes(g, A, "0");
    game_resumes_voter(g, 0);
    game_passes(g, 2 * GAME_HOLD_US);
    serves_and_writes(g, B, "0");
    voter_forgets(g, 0);
    asks(g, A, "0");
}

/* ---- stories in which the vote moves from voter 0 to voter 1 ---------------- */

static void voters_get(struct game *g, const char *voters, unsigned record)
{
    for (; *voters != '\0'; voters++)
        game_voter_gets(g, (unsigned)(*voters - '0'), record);
}

/* Answers count only if the question was sent after the node got the record. */
static void gets(struct game *g, unsigned node, unsigned record)
{
    game_node_gets(g, node, record);
    game_passes(g, 1);
}

/* Voter 0 does not know the joint record yet, and grants the granule to B. Voter 1 must not vouch for A
 * because of the lease from before. */
static void move_and_serve(struct game *g)
{
    voters_get(g, "1", 1);
    asks(g, A, "11");
    lease_ends(g);
    serves_and_writes(g, B, "0");
    voters_get(g, "0", 1);
    lease_ends(g);
    assert_true(game_chooses(g, 0));
    voters_get(g, "01", 2);
    gets(g, A, 2);
    asks(g, A, "1");
}

static void lease_of_the_previous_voter(struct game *g)
{
    serves_and_writes(g, A, "0");
    assert_true(game_chooses(g, 2));
    gets(g, A, 1);
    move_and_serve(g);
}

/* The last question to voter 0 is late, so its answer belongs to the previous record. */
static void answer_of_the_previous_voter(struct game *g)
{
    serves_and_writes(g, A, "0");
    asks(g, A, "~0");
    assert_true(game_chooses(g, 2));
    gets(g, A, 1);
    game_delivers(g, 0, false);
    move_and_serve(g);
}

/* A does not know that the vote moves, and still has its lease from voter 0. */
static void final_record_at_once(struct game *g)
{
    serves_and_writes(g, A, "0");
    assert_true(game_chooses(g, 2));
    voters_get(g, "01", 1);
    if (!game_chooses(g, 0))
        return;
    voters_get(g, "1", 2);
    gets(g, B, 2);
    asks(g, B, "1");
}

/* Voter 0 restarts after the vote has moved, and A has not heard of that. */
static void restart_of_an_earlier_voter(struct game *g)
{
    assert_true(game_chooses(g, 2));
    voters_get(g, "01", 1);
    lease_ends(g);
    assert_true(game_chooses(g, 0));
    voters_get(g, "01", 2);
    gets(g, B, 2);
    voter_forgets(g, 0);
    asks(g, B, "1");
    asks(g, A, "0");
}

/* The vote moves to voter 1, B serves, and the vote comes back. Voter 0 still remembers A. */
static void there_and_back(struct game *g)
{
    serves_and_writes(g, A, "0");
    for (unsigned record = 1; record < 5; record += 2) {
        assert_true(game_chooses(g, record == 1 ? 2 : 1));
        voters_get(g, "01", record);
        lease_ends(g);
        assert_true(game_chooses(g, 0));
        if (record > 1)
            break;
        voters_get(g, "1", 2);
        gets(g, B, 2);
        serves_and_writes(g, B, "1");
    }
    voters_get(g, "0", 4);
    gets(g, A, 4);
    asks(g, A, "0");
}

/* The same, but the vote file of voter 0 is still that of the first joint record. */
static void votes_of_an_early_record(struct game *g)
{
    serves_and_writes(g, A, "0");
    assert_true(game_chooses(g, 2));
    voters_get(g, "01", 1);
    gets(g, A, 1);
    serves_and_writes(g, A, "01");
    game_syncs_votes(g, 0);
    lease_ends(g);
    assert_true(game_chooses(g, 0));
    voters_get(g, "01", 2);
    lease_ends(g); /* and so does the reservation for a standby */
    gets(g, B, 2);
    serves_and_writes(g, B, "1");
    assert_true(game_chooses(g, 1));
    voters_get(g, "01", 3);
    lease_ends(g);
    assert_true(game_chooses(g, 0));
    voters_get(g, "0", 4);
    game_crashes_voter(g, 0, true);
    game_syncs_votes(g, 0);
    lease_ends(g);
    gets(g, A, 4);
    asks(g, A, "0");
}

/* Voter 1 misses the first record, and lets B serve together with a substitute of voter 0. */
static void substitute_beside_a_late_voter(struct game *g)
{
    g->by_address = true;
    serves_and_writes(g, A, "012");
    assert_true(game_chooses(g, 7));
    voters_get(g, "02", 1);
    gets(g, A, 1);
    game_syncs_votes(g, 0);
    game_substitutes(g, 0);
    lease_ends(g);
    lease_ends(g); /* and so does the reservation for a standby */
    serves_and_writes(g, B, "01");
    game_crashes_voter(g, 0, true);
    game_syncs_votes(g, 0);
    lease_ends(g);
    asks(g, A, "02");
}

static const struct {
    void (*tell)(struct game *);
    bool a_is_first, one_voter;
} stories[GAME_MISTAKE_COUNT] = {[ANY_MARK] = {late_question, false, false},
                                 [BOOT_ONLY] = {late_question, false, false},
                                 [TRANSFER_VOUCHES] = {late_question_and_transfer, false, false},
                                 [LONG_VOUCH] = {vouches_of_two_times, true, false},
                                 [OTHER_SERVING_LEASE] = {reply_in_next_serving_lease, true, false},
                                 [TRANSFER_TWICE] = {transfer_comes_twice, true, false},
                                 [ALL_RELEASED] = {late_question_and_release, true, false},
                                 [TRANSFER_TO_LATER] = {transfer_outlives_a_process, true, false},
                                 [RENEW_ANY] = {renewals_of_nothing, true, false},
                                 [RENAME_MARKS] = {transfer_after_other_items, false, false},
                                 [FILE_TWICE] = {crash_after_a_planned_stop, true, true},
                                 [HURRY] = {final_record_at_once, true, true},
                                 [RECORD_LOST] = {restart_of_an_earlier_voter, true, true},
                                 [BRIDGE_SERVES] = {lease_of_the_previous_voter, true, true},
                                 [ANSWERS_KEPT] = {answer_of_the_previous_voter, true, true},
                                 [VOTES_OF_ANY_RECORD] = {votes_of_an_early_record, true, true},
                                 [VOTES_TOO_EARLY] = {substitute_beside_a_late_voter, true, false},
                                 [OLD_VOUCHES] = {there_and_back, true, true},
                                 [COPIES_UNVOUCHED] = {copies_of_a_forgotten_grant, true, false},
                                 [COPIES_ONE_VOTER] = {one_voter_knows, true, false},
                                 [COPIES_TOO_EARLY] = {copy_from_an_earlier_time, true, false},
                                 [COPIES_SWAPPED] = {standby_of_a_frozen_node, false, false},
                                 [COPIES_LAPSED] = {fences_without_a_lease, true, false},
                                 [SERVED_WITHDRAWS] = {withdrawal_after_a_write, true, false},
                                 [ANY_WITHDRAWAL] = {withdrawal_comes_twice, true, false},
                                 [COPIES_LATE] = {copy_overtaken_by_a_change, true, false}};

static const char *ends(unsigned story, enum game_mistake mistake)
{
    struct game g;

    stories[story].tell(curtain(&g, mistake, stories[story].a_is_first, stories[story].one_voter));
    game_judges(&g);
    return g.broken;
}

/* ---- mistakes --------------------------------------------------------- */

static const char *const mistakes[] = {
#define X(name, text) #name ": " text,
    GAME_MISTAKES(X)
#undef X
};

static void each_deliberate_mistake_is_found(void **state)
{
    (void)state;
    for (unsigned m = NO_MISTAKE + 1; m < GAME_MISTAKE_COUNT; m++) {
        struct game g = {0};
        uint64_t i = 0;

        if (stories[m].tell != NULL) {
            assert_null(ends(m, NO_MISTAKE));
            if (ends(m, m) == NULL)
                fail_msg("its story is told, and nothing breaks: %s", mistakes[m]);
            continue;
        }
        while (g.broken == NULL && ++i < GAMES_TO_FIND) {
            game_start(&g, i, m, 0, 0);
            game_play(&g);
        }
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
