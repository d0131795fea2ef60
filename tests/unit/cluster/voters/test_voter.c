/* test_voter.c - tests each rule of voter.h and serving_lease.h alone; test_voter_game.c tests all of them
 * together */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/granule/serving_lease.h"

enum { T = 10000, GRANULES = 4, LIST = 7, ALICE = 1, BOB = 2, VOTERS = 3 };

static struct grant_entry entries[VOTERS][GRANULES];
static struct voter_state voters[VOTERS];
static struct serving_lease_terms alice, bob;
static int64_t now;

static struct serving_lease_terms terms_of(uint64_t node)
{
    return (struct serving_lease_terms){.self = node,
                                        .voters = VOTERS,
                                        .sets = {.now = (1U << VOTERS) - 1},
                                        .span_us = serving_lease_span(T)};
}

/* Starts the voters long ago, so that they answer at once. */
static int set_up(void **state)
{
    (void)state;
    now = 1000000;
    for (unsigned s = 0; s < VOTERS; s++)
        voter_start(&voters[s], entries[s], GRANULES, LIST, T, 100 * (s + 1), now - 2 * T);
    alice = terms_of(ALICE);
    bob = terms_of(BOB);
    return 0;
}

static struct data_epoch data_epoch(uint64_t number, uint64_t founder, uint32_t transfers)
{
    return (struct data_epoch){number, founder, transfers};
}

static struct grant_reply ask(uint64_t who, struct data_epoch l, bool serving, uint64_t mark)
{
    struct grant_request q = {1, l, serving, mark, {0}};
    struct grant_reply a = voter_ask(&voters[0], who, &q, now);

    voter_check(&voters[0]);
    return a;
}

/* ---- voters ---- */

static void it_is_silent_until_old_grants_are_over(void **state)
{
    (void)state;
    voter_start(&voters[0], entries[0], GRANULES, LIST, T, 5, now);
    assert_int_equal(voter_hears(&voters[0], LIST, now + T), VOTER_IS_SILENT);
    assert_int_equal(voter_hears(&voters[0], LIST, now + T + T / VOTER_DRIFT), VOTER_HEARS);
    assert_int_equal(voter_hears(&voters[0], LIST + 1, now + 2 * T), VOTER_KNOWS_OTHERS);
}

static void it_grants_to_one_at_a_time(void **state)
{
    (void)state;
    assert_true(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).granted);
    now += T - 1;
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
    assert_true(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).granted);
    now += T - 1;
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
    now += 1;
    assert_true(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
}

/* Bob has copies of the items that Alice serves. */
static void copies_count_with_the_present_data_epoch_only(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0), next = data_epoch(2, ALICE, 0);
    struct grant_request with_copies = {1, data_epoch(3, BOB, 0), false, 0, its};
    uint64_t mark;

    (void)state;
    mark = ask(ALICE, its, false, 0).mark;
    assert_true(ask(ALICE, its, true, mark).vouches);
    assert_false(voter_ask(&voters[0], BOB, &with_copies, now).granted); /* Alice may still serve */
    assert_true(ask(ALICE, next, true, mark).vouches);                   /* the copies are worthless now */
    now += T;
    assert_false(
        voter_ask(&voters[0], BOB, &with_copies, now).granted); /* so the real standby can still take over */
    with_copies.copied = next;
    assert_true(voter_ask(&voters[0], BOB, &with_copies, now).vouches);
    assert_true(voter_ask(&voters[0], BOB, &with_copies, now).vouches); /* the question may be repeated */
}

static void a_grant_that_runs_out_is_reserved_for_standbys(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0);
    struct grant_request with_copies = {1, data_epoch(2, BOB, 0), false, 0, its};

    (void)state;
    voters[0].standbys_us = T;
    assert_true(ask(ALICE, its, true, ask(ALICE, its, false, 0).mark).vouches);
    now += 2 * T - 1;
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
    assert_true(voter_ask(&voters[0], BOB, &with_copies, now).vouches);
    now += 2 * T;
    assert_true(ask(ALICE, data_epoch(3, ALICE, 0), false, 0).granted);
}

/* The standby has a quorum of the other voters, so it asks like any holder. One of those voters may stop
 * soon. */
static void a_node_that_serves_need_not_wait_for_standbys(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0);

    (void)state;
    voters[0].standbys_us = T;
    assert_true(ask(ALICE, its, true, ask(ALICE, its, false, 0).mark).vouches);
    now += T - 1;
    assert_false(ask(BOB, data_epoch(2, BOB, 0), true, 0).granted);
    now += 1;
    assert_true(ask(BOB, data_epoch(2, BOB, 0), true, 0).granted);
}

static bool grants(uint64_t who, unsigned granule, struct data_epoch l, struct data_epoch copied)
{
    return voter_ask(&voters[0], who, &(struct grant_request){granule, l, false, 0, copied}, now).granted;
}

static void a_voter_sides_with_the_holder_or_its_standby_for_all_granules(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0), standbys = data_epoch(2, BOB, 0), none = {0};

    for (int standby_is_first = 0; standby_is_first < 2; standby_is_first++) {
        set_up(state);
        voters[0].standbys_us = T;
        for (unsigned g = 0; g < 2; g++) {
            struct grant_request q = {g, its, true, 0, none};

            q.mark = voter_ask(&voters[0], ALICE, &q, now).mark;
            assert_true(voter_ask(&voters[0], ALICE, &q, now).vouches);
        }
        now += T;
        assert_true(standby_is_first ? grants(BOB, 0, standbys, its) : grants(ALICE, 0, its, none));
        assert_false(standby_is_first ? grants(ALICE, 1, its, none) : grants(BOB, 1, standbys, its));
        if (standby_is_first)
            assert_true(voter_ask(&voters[0], ALICE, &(struct grant_request){1, its, false, 0, none}, now)
                            .is_withheld);
        now += standby_is_first ? TAKEOVER_LEASES * T : T; /* the first one has not asked for the rest */
        assert_true(standby_is_first ? grants(ALICE, 1, its, none) : grants(BOB, 1, standbys, its));
    }
}

/* Alice raises the data epoch of only the first of her two granules, and is then silent. */
static void a_standby_waits_for_the_rest_of_a_fence(void **state)
{
    enum { STAYS_AWAY, RENEWS, NO_VOTE_FILE };
    struct data_epoch its = data_epoch(1, ALICE, 0), raised = data_epoch(2, ALICE, 0), none = {0};

    for (int kind = STAYS_AWAY; kind <= NO_VOTE_FILE; kind++) {
        struct grant_request q[2] = {{0, its, true, 0, none}, {1, its, true, 0, none}};
        struct grant_request claim = {1, data_epoch(2, BOB, 0), false, 0, its};

        set_up(state);
        if (kind != NO_VOTE_FILE)
            (void)voter_begin_sync(&voters[0]);
        for (unsigned g = 0; g < 2; g++) {
            q[g].mark = voter_ask(&voters[0], ALICE, &q[g], now).mark;
            assert_true(voter_ask(&voters[0], ALICE, &q[g], now).vouches);
        }
        now++;
        q[0].data_epoch = raised;
        q[0].mark = voter_ask(&voters[0], ALICE, &q[0], now).mark;
        if (kind == RENEWS) {
            voter_end_sync(&voters[0], voter_begin_sync(&voters[0]));
            assert_true(voter_ask(&voters[0], ALICE, &q[0], ++now).vouches);
            assert_true(
                voter_renew(&voters[0], ALICE, voter_add_mark(voter_add_mark(0, q[0].mark), q[1].mark), now));
        }
        now += T;
        assert_true(grants(BOB, 0, data_epoch(3, BOB, 0), raised)); /* a replica from after the fence */
        if (kind == STAYS_AWAY) {
            assert_true(voter_ask(&voters[0], BOB, &claim, now).is_withheld);
            now += (TAKEOVER_LEASES - 1) * T;
        }
        assert_true(voter_ask(&voters[0], BOB, &claim, now).vouches);
    }
}

/* Bob has got one of Alice's two granules, and is then silent for a while. */
static void a_takeover_ends_when_the_standby_has_had_time_or_withdraws(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0), standbys = data_epoch(2, BOB, 0), none = {0};

    for (int withdraws = 0; withdraws < 2; withdraws++) {
        set_up(state);
        voters[0].standbys_us = T;
        for (unsigned g = 0; g < 2; g++) {
            struct grant_request q = {g, its, true, 0, none};

            q.mark = voter_ask(&voters[0], ALICE, &q, now).mark;
            assert_true(voter_ask(&voters[0], ALICE, &q, now).vouches);
        }
        now += T;
        assert_true(grants(BOB, 0, standbys, its));
        voter_withdraw(&voters[0], BOB, 1, &its, now); /* of some other claim */
        now += 5 * T;
        for (unsigned g = 0; g < 2; g++)
            assert_true(voter_ask(&voters[0], ALICE, &(struct grant_request){g, its, false, 0, none}, now)
                            .is_withheld);
        if (withdraws)
            voter_withdraw(&voters[0], BOB, 0, &standbys, now);
        for (int renewal = 0; !withdraws && renewal < 3; renewal++, now += T / 2) {
            assert_false(grants(ALICE, 1, its, none));
            (void)voter_renew(&voters[0], BOB, 0, now);
        }
        assert_true(grants(ALICE, 1, its, none));
    }
}

/* The voter has heard that the standby serves, so it cannot restore its former entry. */
static void a_late_withdrawal_ends_the_grant(void **state)
{
    struct data_epoch bobs = data_epoch(2, BOB, 0), next = data_epoch(3, ALICE, 0);

    (void)state;
    assert_true(ask(BOB, bobs, true, 0).granted);
    voter_withdraw(&voters[0], BOB, 1, &next, now);
    assert_false(ask(ALICE, next, false, 0).granted);
    voter_withdraw(&voters[0], BOB, 1, &bobs, now);
    assert_true(ask(ALICE, next, false, 0).granted);
}

/* Two nodes claim Alice's granules. The first one gets two of them, and withdraws these one by one. */
static void after_a_fence_a_voter_sides_with_one_standby(void **state)
{
    enum { OFFERS, OLD_IS_FIRST, NEW_IS_FIRST, NEW_IS_EARLY, RIVAL = 99 };
    struct data_epoch its = data_epoch(1, ALICE, 0), none = {0};

    for (int kind = OFFERS; kind <= NEW_IS_EARLY; kind++) {
        unsigned fences = kind >= NEW_IS_FIRST, rivals_fences = kind == OLD_IS_FIRST;
        struct data_epoch claim = data_epoch(2 + fences * NUMBERS_PER_FENCE, BOB, 0);
        struct grant_request rivals = {2, data_epoch(2 + rivals_fences * NUMBERS_PER_FENCE, RIVAL, 0), false,
                                       0, data_epoch(1, ALICE, rivals_fences)};

        set_up(state);
        for (unsigned g = 0; g < 3; g++)
            assert_true(grants(ALICE, g, its, none));
        now += kind == NEW_IS_EARLY ? 0 : T;
        for (unsigned g = 0; g < 2; g++)
            assert_true(grants(BOB, g, claim, data_epoch(1, ALICE, fences)));
        now += T;
        for (unsigned g = 0; g < 2 && kind != OFFERS; g++) {
            assert_true(voter_ask(&voters[0], RIVAL, &rivals, now).is_withheld);
            voter_withdraw(&voters[0], BOB, g, &claim, now);
        }
        assert_true(voter_ask(&voters[0], RIVAL, &rivals, now).granted);
    }
}

/* Alice has served, or the voter is new. Then Bob claims the granule, and the voters may begin to change. */
static void a_withdrawn_claim_leaves_no_trace(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 0), standbys = data_epoch(2, BOB, 0);

    for (int kind = 0; kind < 4; kind++) {
        bool is_new = kind & 1;
        struct grant_reply a;

        set_up(state);
        if (!is_new)
            assert_true(ask(ALICE, its, true, ask(ALICE, its, false, 0).mark).vouches);
        now += T;
        assert_true(grants(BOB, 1, standbys, its));
        if (kind & 2)
            voter_adopt(&voters[0], LIST + 1, true);
        assert_true(ask(ALICE, its, false, 0).is_withheld);
        voter_withdraw(&voters[0], BOB, 1, &standbys, now);
        assert_true(is_new || !grants(BOB, 1, data_epoch(3, BOB, 0), (struct data_epoch){0}));
        a = ask(ALICE, its, false, 0);
        assert_true(a.granted && a.vouches == !is_new);
    }
}

/* A voter that has restarted is needed for a majority of grants. */
static void a_voter_that_does_not_vouch_grants_to_any_standby(void **state)
{
    struct grant_request with_copies = {1, data_epoch(3, BOB, 0), false, 0, data_epoch(2, ALICE, 0)};
    struct grant_reply a;

    (void)state;
    assert_false(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).vouches);
    now += T;
    a = voter_ask(&voters[0], BOB, &with_copies, now);
    assert_true(a.granted && !a.vouches);
}

/* Alice has transferred the items, so she no longer serves. The voter has not heard from the recipients. */
static void copies_with_more_transfers_count_at_once(void **state)
{
    struct data_epoch its = data_epoch(1, ALICE, 1);
    struct grant_request with_copies = {1, data_epoch(2, BOB, 0), false, 0, data_epoch(1, ALICE, 0)};

    (void)state;
    assert_true(ask(ALICE, its, true, ask(ALICE, its, false, 0).mark).vouches);
    now += T;
    assert_false(voter_ask(&voters[0], BOB, &with_copies, now).granted); /* from before a transfer */
    assert_true(ask(ALICE, its, false, 0).vouches);
    with_copies.copied.transfers = 3;
    assert_true(voter_ask(&voters[0], BOB, &with_copies, now).vouches);
}

static void it_never_goes_back(void **state)
{
    struct grant_reply a;

    (void)state;
    assert_true(ask(BOB, data_epoch(2, BOB, 3), false, 0).granted);
    now += 10 * T;
    a = ask(ALICE, data_epoch(2, ALICE, 9), false, 0);
    assert_false(a.granted);
    assert_int_equal(data_epoch_compare(&a.data_epoch, &(struct data_epoch){2, BOB, 3}), 0);
    assert_false(ask(BOB, data_epoch(2, BOB, 2), false, 0).granted);
    assert_false(ask(ALICE, data_epoch(2, BOB, 3), false, 0).granted);
}

static void a_transfer_need_not_wait(void **state)
{
    (void)state;
    assert_true(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).granted);
    assert_true(ask(BOB, data_epoch(1, ALICE, 1), false, 0).granted);
    assert_false(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).granted);
}

static void it_vouches_for_what_it_has_seen(void **state)
{
    struct grant_reply a = ask(ALICE, data_epoch(1, ALICE, 0), true, 0);

    (void)state;
    assert_false(a.vouches); /* a question that arrives late would say the same */
    assert_false(ask(ALICE, data_epoch(1, ALICE, 0), true, a.mark + 1).vouches);
    assert_false(ask(ALICE, data_epoch(1, ALICE, 0), false, a.mark).vouches);
    assert_true(ask(ALICE, data_epoch(1, ALICE, 0), true, a.mark).vouches);
    assert_true(ask(ALICE, data_epoch(1, ALICE, 0), false, 0).vouches);
    assert_true(ask(BOB, data_epoch(1, ALICE, 1), false, 0).vouches);
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).vouches);
    /* The voter did not vouch for the donor either. */
    assert_false(ask(ALICE, data_epoch(2, BOB, 1), false, 0).vouches);
}

static void it_renews_all_that_it_vouches_for(void **state)
{
    uint64_t marks = 0;

    (void)state;
    for (unsigned g = 0; g < GRANULES; g++) {
        struct grant_request q = {g, data_epoch(1, ALICE, 0), true, 0, {0}};
        q.mark = voter_ask(&voters[0], ALICE, &q, now).mark;
        if (g > 0)
            marks = voter_add_mark(marks, voter_ask(&voters[0], ALICE, &q, now).mark);
    }
    now += T / 2;
    assert_false(voter_renew(&voters[0], ALICE, marks + 1, now));
    assert_false(voter_renew(&voters[0], BOB, marks, now));
    assert_true(voter_renew(&voters[0], ALICE, marks, now));
    assert_true(voter_renew(&voters[0], BOB, 0, now)); /* Bob has no grants, so the sum of his marks is 0 */
    now += T / 2;
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
    /* The voter does not vouch for granule 0, so it was not renewed. */
    assert_true(entries[0][0].until_us == now);
}

static void a_release_ends_what_it_names(void **state)
{
    struct data_epoch first = data_epoch(1, ALICE, 0), next = data_epoch(1, ALICE, 1);

    (void)state;
    ask(ALICE, first, false, 0);
    ask(ALICE, next, false, 0);
    voter_release(&voters[0], ALICE, 1, &first); /* this release arrives late */
    voter_release(&voters[0], BOB, 1, &next);
    assert_false(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
    voter_release(&voters[0], ALICE, 1, &next);
    assert_true(ask(BOB, data_epoch(2, BOB, 0), false, 0).granted);
}

/* ---- serving leases ---- */

/* Asks the voter, and handles its answer at once. Returns true if a serving lease has just begun. */
static bool hears(const struct serving_lease_terms *terms, struct serving_lease *lease, unsigned voter)
{
    struct grant_request q = serving_lease_question(terms, lease, 0, voter, now);
    struct grant_reply a = voter_ask(&voters[voter], terms->self, &q, now);
    bool began = serving_lease_answered(terms, lease, voter, now, &a, now);

    serving_lease_check(terms, lease);
    return began;
}

static void most_voters_make_a_serving_lease(void **state)
{
    struct serving_lease t = {0};

    (void)state;
    serving_lease_begin(&alice, &t);
    assert_false(hears(&alice, &t, 0));
    assert_int_equal(serving_lease_until(&alice, &t), 0);
    now += 100;
    assert_true(hears(&alice, &t, 1));
    assert_int_equal(t.count, 1);
    assert_int_equal(serving_lease_until(&alice, &t),
                     now - 100 + alice.span_us); /* without the first grant, there is no majority */
    now += 100;
    assert_false(hears(&alice, &t, 2));
    assert_int_equal(serving_lease_until(&alice, &t), now - 100 + alice.span_us);
    now = serving_lease_until(&alice, &t) - 1;
    assert_false(serving_lease_lapse(&alice, &t, now));
    assert_true(serving_lease_lapse(&alice, &t, now + 1));
    assert_false(serving_lease_lapse(&alice, &t, now + 1));
}

static void items_are_served_again_if_most_vouch(void **state)
{
    struct serving_lease t = {0};
    struct data_epoch given;
    uint32_t items_id;

    (void)state;
    serving_lease_begin(&alice, &t);
    items_id = t.items_id;
    for (unsigned s = 0; s < 4; s++)
        hears(&alice, &t, s % 2); /* voter 2 is never asked */
    assert_true(lease_runs(&t) && t.answers[0].vouches && t.answers[1].vouches);
    now += 2 * T;
    assert_false(hears(&alice, &t, 0));
    assert_false(hears(&alice, &t, 2));
    assert_false(lease_runs(&t)); /* a majority has granted it, but only one of them vouches */
    assert_true(hears(&alice, &t, 1));
    assert_int_equal(t.count, 2);
    assert_int_equal(t.items_id, items_id);
    /* If the granule comes back from another node, the data epoch continues, but the items that were kept
     * here are outdated. */
    given = serving_lease_give(&t);
    given.transfers++;
    assert_true(serving_lease_receive(&t, LEASE_ASKS_WITH_ITEMS, &given, now));
    assert_int_not_equal(t.items_id, items_id);
}

/* Voter 2 has granted a later data epoch to Bob. Bob was cut off, so he never served the granule. */
static void items_are_renamed_to_get_past_a_later_data_epoch(void **state)
{
    struct serving_lease t = {0}, b = {.highest = data_epoch(6, BOB, 0)};
    struct grant_request other = {0, data_epoch(9, ALICE, 0), true, 0, {0}};
    uint32_t items_id;

    (void)state;
    serving_lease_begin(&alice, &t);
    for (unsigned s = 0; s < 4; s++)
        hears(&alice, &t, s % 2);
    serving_lease_begin(&bob, &b);
    hears(&bob, &b, 2);
    hears(&alice, &t, 2);
    assert_int_equal(t.answers[2].said, SAID_PASSED);
    assert_true(serving_lease_is_outbid(&alice, &t, now));
    items_id = t.items_id;
    serving_lease_raise_epoch(&alice, &t);
    assert_int_equal(t.data_epoch.number, 8);
    assert_true(lease_runs(&t) && t.count == 1 && t.items_id == items_id);
    assert_int_equal(serving_lease_vouched(&alice, &t, now), 0);
    /* Do not raise the data epoch again before a majority vouches. */
    assert_false(serving_lease_is_outbid(&alice, &t, now));
    hears(&alice, &t, 0);
    hears(&alice, &t, 1);
    /* The voters vouch at once, because the items are the same. */
    assert_int_equal(__builtin_popcount(serving_lease_vouched(&alice, &t, now)), 2);
    for (unsigned s = 0; s < 6; s++, now += T / 4)
        hears(&alice, &t, s % 3);
    assert_false(t.answers[2].vouches); /* Bob's grant was still valid */
    for (unsigned s = 0; s < 6; s++)
        hears(&alice, &t, s % 3);
    assert_int_equal(__builtin_popcount(serving_lease_vouched(&alice, &t, now)), 3);
    /* The voter does not vouch for other items of the same node. */
    assert_false(voter_ask(&voters[0], ALICE, &other, now).vouches);
}

static void saved_items_have_the_data_epoch_that_most_voters_know(void **state)
{
    struct serving_lease t = {0}, stopped;
    struct data_epoch first;

    (void)state;
    serving_lease_begin(&alice, &t);
    first = t.data_epoch;
    for (unsigned s = 0; s < 6; s++)
        hears(&alice, &t, s % 3);
    serving_lease_raise_epoch(&alice, &t);
    hears(&alice, &t, 0);
    stopped = t;
    assert_int_equal(serving_lease_save(&stopped).number, first.number);
    hears(&alice, &t, 1);
    assert_int_equal(serving_lease_save(&t).number, first.number + 1);
}

static void answers_that_do_not_count(void **state)
{
    struct grant_reply yes = {.granted = true, .mark = 9}, no = {.data_epoch = {1, 0, 0}};
    struct data_epoch released;
    struct serving_lease t = {0};

    (void)state;
    serving_lease_begin(&alice, &t);
    yes.data_epoch = t.data_epoch;
    serving_lease_answered(&alice, &t, 0, now, &yes, now);
    released = serving_lease_release(&t);
    assert_int_equal(data_epoch_compare(&released, &yes.data_epoch), 0);
    assert_int_equal(t.answers[0].said, SAID_NOTHING);
    assert_false(
        serving_lease_answered(&alice, &t, 0, now, &yes, now)); /* an answer for the released data epoch */
    assert_int_equal(t.answers[0].said, SAID_NOTHING);
    yes.data_epoch = t.data_epoch;
    /* The grant has already expired. */
    assert_false(serving_lease_answered(&alice, &t, 0, now - alice.span_us, &yes, now));
    assert_int_equal(t.answers[0].said, SAID_NOTHING);
    serving_lease_answered(&alice, &t, 0, now, &yes, now);
    serving_lease_answered(&alice, &t, 0, now - 1, &no, now); /* overtaken by a later answer */
    assert_int_equal(t.answers[0].said, SAID_YES);
    assert_true(serving_lease_answered(&alice, &t, 1, now, &yes, now));
    serving_lease_answered(&alice, &t, 0, now + 1, &no, now + 1);
    assert_false(lease_runs(&t));
    no.data_epoch = (struct data_epoch){3, BOB, 0};
    serving_lease_answered(&alice, &t, 1, now + 1, &no, now + 1);
    assert_int_equal(t.answers[1].said, SAID_PASSED);
    serving_lease_begin(&alice, &t);
    assert_int_equal(t.data_epoch.number, 4);
}

static void the_refusal_of_an_overtaken_request_does_not_end_the_lease(void **state)
{
    struct serving_lease t = {0};
    struct grant_request overtaken;
    struct grant_reply refusal;

    (void)state;
    serving_lease_begin(&alice, &t);
    assert_true(!hears(&alice, &t, 0) && hears(&alice, &t, 1));
    overtaken = serving_lease_question(&alice, &t, 0, 0, now);
    serving_lease_raise_epoch(&alice, &t);
    hears(&alice, &t, 0);
    refusal = voter_ask(&voters[0], ALICE, &overtaken, now);
    assert_false(refusal.granted);
    serving_lease_answered(&alice, &t, 0, now, &refusal, now);
    assert_true(lease_runs(&t));

    /* After a transfer to itself, the node could not tell which request was refused. */
    serving_lease_end(&t);
    overtaken = serving_lease_question(&alice, &t, 0, 0, now);
    (void)serving_lease_release(&t);
    hears(&alice, &t, 0);
    assert_true(voter_ask(&voters[0], ALICE, &overtaken, now).is_withheld);
}

static void such_a_refusal_does_not_end_the_lease_after_a_second_raise(void **state)
{
    struct serving_lease t = {0};
    struct grant_request overtaken;
    struct grant_reply refusal;

    (void)state;
    serving_lease_begin(&alice, &t);
    assert_true(!hears(&alice, &t, 0) && hears(&alice, &t, 1));
    overtaken = serving_lease_question(&alice, &t, 0, 0, now);
    serving_lease_raise_epoch(&alice, &t);
    hears(&alice, &t, 0);
    refusal = voter_ask(&voters[0], ALICE, &overtaken, now);
    assert_false(refusal.granted || refusal.is_withheld);
    serving_lease_raise_epoch(&alice, &t);
    serving_lease_answered(&alice, &t, 0, now, &refusal, now);
    assert_true(lease_runs(&t));
}

/* A standby was cut off, took the holder for dead, and has claimed its granule with an outdated replica. It
 * has given up, but the refusals are still on their way. */
struct failed_claim {
    struct serving_lease holder, standby;
    struct grant_reply refusals[VOTERS];
    int64_t asked_us;
};

static void raise_epoch(struct serving_lease *holder)
{
    serving_lease_raise_epoch(&alice, holder);
    for (unsigned v = 0; v < VOTERS; v++)
        hears(&alice, holder, v);
}

static struct failed_claim fail_to_claim(void)
{
    struct failed_claim f = {.asked_us = now};

    serving_lease_begin(&alice, &f.holder);
    for (unsigned i = 0; i < 2 * VOTERS; i++)
        hears(&alice, &f.holder, i % VOTERS);
    serving_lease_take_over(&bob, &f.standby, &f.holder.data_epoch, now);
    raise_epoch(&f.holder);
    for (unsigned v = 0; v < VOTERS; v++) {
        struct grant_request claim = serving_lease_question(&bob, &f.standby, 0, v, now);

        f.refusals[v] = voter_ask(&voters[v], BOB, &claim, now);
        assert_false(f.refusals[v].granted || f.refusals[v].is_withheld);
    }
    serving_lease_drop(&f.standby);
    now++;
    return f;
}

static void assert_serves_despite_refusals(struct failed_claim *f)
{
    for (unsigned v = 0; v < VOTERS; v++)
        serving_lease_answered(&bob, &f->standby, v, f->asked_us, &f->refusals[v], now);
    assert_int_equal(serving_lease_advice(&bob, &f->standby, now), SERVING_LEASE_GO_ON);
    assert_true(!hears(&bob, &f->standby, 0) && hears(&bob, &f->standby, 1));
}

static void late_refusals_do_not_count_against_a_transfer(void **state)
{
    struct failed_claim f = fail_to_claim();
    struct data_epoch transfer = serving_lease_give(&f.holder);

    (void)state;
    assert_true(serving_lease_receive(&f.standby, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    assert_serves_despite_refusals(&f);
}

static void late_refusals_do_not_count_after_a_fence_of_the_recipient(void **state)
{
    struct failed_claim f = fail_to_claim();
    struct data_epoch transfer = serving_lease_give(&f.holder);

    (void)state;
    assert_true(serving_lease_receive(&f.standby, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    (void)serving_lease_release(&f.standby);
    assert_serves_despite_refusals(&f);
}

static void late_refusals_do_not_count_against_a_better_claim(void **state)
{
    struct failed_claim f = fail_to_claim();
    struct data_epoch transfer;

    (void)state;
    raise_epoch(&f.holder);
    transfer = serving_lease_give(&f.holder);
    serving_lease_take_over(&bob, &f.standby, &transfer, now);
    assert_serves_despite_refusals(&f);
}

static void a_transfer_is_taken_once(void **state)
{
    struct serving_lease from = {0}, to = {0};
    struct data_epoch transfer;

    (void)state;
    serving_lease_begin(&alice, &from);
    assert_int_equal(serving_lease_give(&from).number, 0); /* there are no items yet */
    serving_lease_begin(&alice, &from);
    for (unsigned i = 0; i < 6; i++)
        hears(&alice, &from, i % 3);
    transfer = serving_lease_give(&from);
    assert_true(transfer.transfers == 1 && !lease_runs(&from) && from.data_epoch.number == 0);
    assert_true(serving_lease_receive(&to, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    hears(&bob, &to, 0);
    assert_true(hears(&bob, &to, 1)); /* at once, and with all items */
    assert_false(serving_lease_receive(&to, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    serving_lease_drop(&to);
    assert_false(serving_lease_receive(&to, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    assert_false(serving_lease_receive(&from, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    serving_lease_begin(&bob, &to);
    assert_true(to.data_epoch.number == transfer.number + 1 && !lease_has_items(&to));
}

/* Two nodes asked for the granule at the same time, and one got it. It may transfer the granule to the other,
 * even if the other one's data epoch is higher. */
static void a_transfer_is_taken_by_who_had_wanted_it(void **state)
{
    struct serving_lease t = {0};
    struct data_epoch transfer = data_epoch(1, ALICE, 1);

    (void)state;
    serving_lease_begin(&bob, &t);
    assert_true(data_epoch_compare(&transfer, &t.data_epoch) < 0);
    assert_true(serving_lease_receive(&t, LEASE_ASKS_WITH_ITEMS, &transfer, now));
    serving_lease_drop(&t);
    assert_false(serving_lease_receive(&t, LEASE_ASKS_WITH_ITEMS, &transfer, now));
}

static void advice(void **state)
{
    struct serving_lease a = {0}, b = {0};

    (void)state;
    assert_int_equal(serving_lease_advice(&alice, &a, now), SERVING_LEASE_GO_ON);
    serving_lease_begin(&alice, &a);
    serving_lease_begin(&bob, &b);
    hears(&alice, &a, 0);
    hears(&bob, &b, 1); /* the third voter does not answer */
    hears(&bob, &b, 0);
    hears(&alice, &a, 1);
    assert_int_equal(serving_lease_advice(&bob, &b, now), SERVING_LEASE_GO_ON);
    now += alice.span_us;
    assert_int_equal(serving_lease_advice(&bob, &b, now), SERVING_LEASE_RELEASE);
    serving_lease_release(&b);
    assert_int_equal(serving_lease_advice(&bob, &b, now), SERVING_LEASE_GO_ON);
    now += T;
    hears(&bob, &b, 0);
    hears(&bob, &b, 2);
    assert_true(lease_runs(&b));
    hears(&alice, &a, 0);
    hears(&alice, &a, 2);
    assert_int_equal(serving_lease_advice(&alice, &a, now),
                     SERVING_LEASE_BEGIN); /* two voters know a later data epoch */
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {TEST(it_is_silent_until_old_grants_are_over),
                                       TEST(it_grants_to_one_at_a_time),
                                       TEST(copies_count_with_the_present_data_epoch_only),
                                       TEST(a_grant_that_runs_out_is_reserved_for_standbys),
                                       TEST(a_node_that_serves_need_not_wait_for_standbys),
                                       TEST(a_voter_sides_with_the_holder_or_its_standby_for_all_granules),
                                       TEST(a_standby_waits_for_the_rest_of_a_fence),
                                       TEST(a_takeover_ends_when_the_standby_has_had_time_or_withdraws),
                                       TEST(after_a_fence_a_voter_sides_with_one_standby),
                                       TEST(a_withdrawn_claim_leaves_no_trace),
                                       TEST(a_voter_that_does_not_vouch_grants_to_any_standby),
                                       TEST(copies_with_more_transfers_count_at_once),
                                       TEST(it_never_goes_back),
                                       TEST(a_transfer_need_not_wait),
                                       TEST(it_vouches_for_what_it_has_seen),
                                       TEST(it_renews_all_that_it_vouches_for),
                                       TEST(a_release_ends_what_it_names),
                                       TEST(a_late_withdrawal_ends_the_grant),
                                       TEST(most_voters_make_a_serving_lease),
                                       TEST(items_are_served_again_if_most_vouch),
                                       TEST(items_are_renamed_to_get_past_a_later_data_epoch),
                                       TEST(saved_items_have_the_data_epoch_that_most_voters_know),
                                       TEST(answers_that_do_not_count),
                                       TEST(the_refusal_of_an_overtaken_request_does_not_end_the_lease),
                                       TEST(such_a_refusal_does_not_end_the_lease_after_a_second_raise),
                                       TEST(late_refusals_do_not_count_against_a_transfer),
                                       TEST(late_refusals_do_not_count_after_a_fence_of_the_recipient),
                                       TEST(late_refusals_do_not_count_against_a_better_claim),
                                       TEST(a_transfer_is_taken_once),
                                       TEST(a_transfer_is_taken_by_who_had_wanted_it),
                                       TEST(advice)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
