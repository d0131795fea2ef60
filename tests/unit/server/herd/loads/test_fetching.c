/* test_fetching.c - which values are too old to be stored, and which clients wait. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "server/herd/loads/fetching.h"

static struct fetching *fetching;
static struct fetching_by by;
static struct fetching_miss miss;

static int setup(void **state)
{
    (void)state;
    fetching = fetching_new();
    by = (struct fetching_by){.key = 7,
                              .now = {1000000},
                              .copies = true,
                              .teaches = true,
                              .late = {100},
                              .brief = {100},
                              .lost_after = {1000},
                              .longest = {10000},
                              .max_wait = {400}};
    return fetching == NULL;
}

static int teardown(void **state)
{
    (void)state;
    fetching_free(&fetching);
    return 0;
}

/* Whether the client is sent because a value is late does not matter here. */
static enum fetching_answer asks(uint64_t client, bool may_wait)
{
    enum fetching_answer answer;

    by.client = client;
    answer = fetching_missed(fetching, &by, may_wait, &miss);
    return answer == FETCH_SENT_LATE ? FETCH_SENT : answer;
}

static enum fetching_answer misses(uint64_t client)
{
    return asks(client, true);
}

static struct fetching_value stores(uint64_t client, uint32_t value)
{
    struct fetching_by store = by;

    store.client = client;
    store.is_value = true;
    return fetching_stored(fetching, &store, (struct slice){(const uint8_t *)&value, sizeof value});
}

static bool is_new(uint64_t client, uint32_t value)
{
    return stores(client, value).verdict == VALUE_STORE;
}

static bool is_refused(uint64_t client, uint32_t value)
{
    return stores(client, value).verdict > VALUE_PROBATION;
}

static void deletes(uint64_t client)
{
    by.client = client;
    fetching_deleted(fetching, &by);
}

static void later(int64_t ms)
{
    by.now = after(by.now, (span){ms});
}

static void one_client_loads_a_key_and_the_others_wait(void **state)
{
    struct fetching_value v;

    (void)state;
    assert_false(fetching_knows(fetching, by.key));
    assert_int_equal(misses(1), FETCH_SENT);
    assert_true(fetching_knows(fetching, by.key));
    later(20);
    assert_int_equal(misses(1), FETCH_WAIT_FOR_ITSELF); /* its connection may serve another thread now */
    for (uint64_t client = 2; client < 50; client++)
        assert_int_equal(misses(client), FETCH_WAIT);
    later(30);
    v = stores(99, 5);
    assert_true(v.ends_fetch && v.sample.unmatched && v.sample.measures && v.sample.answers && !v.is_old &&
                !v.sample.includes_wait);
    assert_int_equal(v.sample.took.ms, 50);
    assert_false(fetching_knows(fetching, by.key));
}

/* A worker reads the clock before it gets the lock, so its time may be earlier than the last event. */
static void a_miss_with_an_earlier_time_does_not_end_the_lease(void **state)
{
    (void)state;
    assert_int_equal(misses(1), FETCH_SENT);
    later(-1);
    by.client = 2;
    assert_true(fetching_is_loaded(fetching, &by));
    assert_int_equal(misses(2), FETCH_WAIT);
}

static void a_miss_with_an_earlier_time_does_not_undo_a_delete(void **state)
{
    enum fetching_answer answer;

    (void)state;
    assert_int_equal(misses(1), FETCH_SENT);
    later(20);
    deletes(2);
    later(-1);
    answer = misses(3);
    later(10);
    assert_true(is_refused(1, 5));
    assert_int_equal(answer, FETCH_WAIT);
}

/* Without a rule, the value may exist nowhere else, and two or three requests for the same new session must
 * not wait for each other. */
static void without_a_rule_more_clients_are_sent(void **state)
{
    (void)state;
    by.copies = false;
    by.first = 3;
    for (uint64_t client = 1; client <= 3; client++)
        assert_int_equal(misses(client), FETCH_SENT);
    assert_int_equal(misses(4), FETCH_WAIT);
    deletes(5);
    assert_int_equal(misses(4), FETCH_SENT); /* nobody knows whether the others still load the key */
}

static void a_request_waits_only_if_the_value_should_come_in_time(void **state)
{
    (void)state;
    by.late.ms = 1210;
    by.lost_after.ms = 5000;
    by.took.ms = 600;
    misses(1);
    later(150);
    assert_int_equal(misses(2), FETCH_SENT);
    by.took.ms = 480;
    assert_int_equal(misses(3), FETCH_WAIT);
    by.took.ms = 5000; /* a request that waits already goes on */
    by.waits = true;
    by.began = by.now;
    assert_int_equal(misses(3), FETCH_WAIT);
}

static void only_the_first_value_is_the_one_that_others_wait_for(void **state)
{
    (void)state;
    by.first = 2;
    misses(1);
    misses(2);
    later(50);
    assert_true(stores(1, 5).sample.measures);
    assert_false(stores(2, 5).sample.measures);
    misses(1);
    later(50);
    assert_true(stores(1, 5).sample.measures);
}

/* A program asks for its next order again and again, and another one stores an order now and then. Only one
 * of these reads gets an answer by it. */
static void a_value_that_comes_much_later_than_the_first_answers_no_miss(void **state)
{
    (void)state;
    by.first = 3;
    for (uint64_t client = 1; client <= 3; client++)
        misses(client);
    later(50);
    assert_true(stores(9, 5).sample.answers);
    later(90);
    assert_true(stores(9, 6).sample.answers);
    later(20);
    assert_false(stores(9, 7).sample.answers);
}

/* Otherwise, the node would learn that clients do not store such keys, and let the next herd through. */
static void a_value_answers_its_miss_although_a_delete_came_between(void **state)
{
    (void)state;
    by.copies = false;
    by.first = 3;
    for (uint64_t client = 1; client <= 3; client++)
        misses(client);
    later(10);
    deletes(9);
    later(20);
    for (uint64_t client = 1; client <= 3; client++)
        assert_int_equal(stores(client, 5).sample.answers, 1);
}

/* Some programs read a key twice before they load it. But if the same connection asks again and again, it
 * belongs to a pool, and other threads use it. */
static void only_a_few_threads_can_pass_for_one_that_looks_twice(void **state)
{
    unsigned queries = 0;

    (void)state;
    by.looks_twice = true;
    assert_int_equal(misses(1), FETCH_SENT);
    for (unsigned thread = 0; thread < 100; thread++)
        queries += misses(1) != FETCH_WAIT_FOR_ITSELF;
    assert_in_range(queries, 1, 3);
}

static void a_client_that_has_waited_for_itself_is_noticed(void **state)
{
    (void)state;
    misses(1);
    later(5);
    by.began = by.now;
    assert_int_equal(misses(1), FETCH_WAIT_FOR_ITSELF);
    later(100);
    by.waits = true;
    assert_int_equal(misses(1), FETCH_SENT);
    by.waits = false;
    later(20);
    assert_true(stores(1, 5).sample.looked_twice);
    by.looks_twice = true;
    misses(1);
    assert_int_equal(misses(1), FETCH_AGAIN);
    assert_int_equal(misses(2), FETCH_WAIT);
}

static void a_value_that_a_delete_has_overtaken_is_old(void **state)
{
    (void)state;
    misses(1);
    later(20);
    deletes(2);
    later(20);
    assert_false(is_new(1, 5));
    /* this was the only fetch, so the next value is new */
    assert_int_equal(misses(3), FETCH_SENT);
    later(20);
    assert_true(is_new(3, 5));
}

static void a_delete_overtakes_a_quick_fetch(void **state)
{
    (void)state;
    misses(1);
    later(1);
    deletes(2);
    assert_false(is_new(1, 5));
    assert_false(fetching_knows(fetching, by.key));
}

/* While a program has little to do, all its threads use the same connection of the pool. */
static void a_delete_over_the_same_connection_overtakes_a_fetch(void **state)
{
    (void)state;
    misses(1);
    later(20);
    deletes(1);
    later(20);
    assert_false(is_new(1, 5));
}

static void readers_wait_until_overtaken_fetches_have_ended(void **state)
{
    (void)state;
    misses(1);
    later(60);
    deletes(2);
    by.client = 3;
    assert_int_equal(fetching_missed(fetching, &by, true, &miss), FETCH_WAIT);
    assert_int_equal(since(miss.until, by.now).ms, 100);
    assert_false(is_new(4, 5));
    assert_int_equal(misses(3), FETCH_SENT);
    deletes(2);
    by.took.ms = 600; /* the old value would not come in time */
    assert_int_equal(misses(4), FETCH_SENT);
}

/* Two fetches are under way, one from before the delete. Nobody knows whose value comes first. */
static void different_values_are_stored_once_they_are_known_to_be_new(void **state)
{
    (void)state;
    misses(1);
    later(20);
    deletes(2);
    by.client = 3;
    assert_int_equal(fetching_missed(fetching, &by, false, &miss), FETCH_SENT);
    by.client = 4;
    assert_int_equal(fetching_missed(fetching, &by, false, &miss), FETCH_SENT);
    later(20);
    assert_false(is_new(5, 50));
    assert_true(is_new(5, 50));
    assert_false(is_new(5, 49)); /* the old one comes last */
}

/* The caller lets such a value live only briefly. If all fetches began before the delete, it is refused. */
static void an_unclear_value_of_a_limited_key_is_stored(void **state)
{
    struct fetching_value v;

    (void)state;
    by.limited = true;
    misses(1);
    deletes(2);
    assert_true(is_refused(1, 50));
    misses(1);
    later(20);
    deletes(2);
    assert_int_equal(asks(3, false), FETCH_SENT);
    v = stores(5, 51);
    assert_true(v.verdict == VALUE_PROBATION);
    by.limited = false;
    assert_true(is_refused(5, 52));
}

static void lost_fetches_are_forgotten(void **state)
{
    (void)state;
    misses(1);
    deletes(2);
    later(by.longest.ms);
    assert_true(is_new(1, 5));
    misses(1);
    later(1000);
    assert_int_equal(misses(2), FETCH_SENT);
}

/* If the first client does not come back, more and more others are sent, so that a pool whose connections all
 * wait comes free. */
static void overdue_fetches_send_more_and_more_clients(void **state)
{
    unsigned sent[4] = {0};

    (void)state;
    by.lost_after.ms = 10000;
    misses(1);
    for (unsigned round = 0; round < 4; round++) {
        later(100);
        for (uint64_t client = 2; client < 100; client++)
            sent[round] += misses(client) == FETCH_SENT;
    }
    assert_int_equal(sent[0], 2);
    assert_int_equal(sent[1], 4);
    assert_int_equal(sent[2], 8);
    assert_int_equal(sent[3], 16);
}

/* A pool of four connections, and more threads. */
static void a_pool_without_a_free_connection_is_noticed(void **state)
{
    (void)state;
    misses(1);
    by.began = by.now;
    assert_int_equal(misses(1), FETCH_WAIT_FOR_ITSELF);
    for (uint64_t client = 2; client <= 4; client++)
        assert_int_equal(misses(client), FETCH_WAIT);
    later(100);
    by.waits = true;
    assert_int_equal(misses(1), FETCH_SENT);
    by.waits = false;
    assert_int_equal(misses(1), FETCH_SENT); /* other threads were waiting for this connection */
    assert_int_equal(misses(1), FETCH_SENT);
    assert_int_equal(pools_trait_of(fetching->pools, 1, by.now), TRAIT_ORDINARY);
    assert_int_equal(misses(1), FETCH_SENT_ALL);
    by.waits = true;
    for (uint64_t client = 2; client <= 5; client++)
        assert_int_equal(misses(client), FETCH_SENT);
    by.waits = false;
    for (uint64_t client = 2; client <= 4; client++)
        assert_int_equal(misses(client), FETCH_SENT);
    for (uint64_t client = 1; client <= 5; client++) /* the last one belongs to another program */
        assert_int_equal(pools_trait_of(fetching->pools, client, by.now) == TRAIT_SMALL_POOL, client <= 4);
    assert_true(stores(1, 5).sample.includes_wait);
    later(60 * 60 * 1000);
    assert_int_equal(pools_trait_of(fetching->pools, 1, by.now), TRAIT_ORDINARY);
}

/* The threads of a busy program need a while to take over a connection. */
static void a_connection_stays_free_until_it_is_silent_again(void **state)
{
    (void)state;
    by.late.ms = by.lost_after.ms = by.max_wait.ms = 10000;
    by.waiting = 3;
    misses(1);
    by.began = by.now;
    misses(1);
    later(100);
    by.waits = true;
    assert_int_equal(misses(1), FETCH_SENT);
    by.waits = false;
    for (unsigned thread = 0; thread < 10; thread++) {
        later(30);
        assert_int_equal(misses(1), FETCH_SENT);
    }
    later(50);
    assert_int_equal(misses(1), FETCH_WAIT_FOR_ITSELF);
    assert_int_equal(pools_trait_of(fetching->pools, 1, by.now), TRAIT_ORDINARY);
}

/* No client stores the key. At first its misses are frequent, and then rare. */
static void only_the_first_misses_of_a_key_count(void **state)
{
    unsigned counted = 0;

    (void)state;
    for (uint64_t client = 1; client <= 100; client++) {
        asks(client, false);
        counted += miss.counts;
        later(client < 50 ? 10 : 5000);
    }
    assert_int_equal(counted, FETCHING_COUNTED);
    asks(1, false);
    stores(1, 5);
    asks(1, false);
    assert_true(miss.counts);
}

/* A Ruby program is busy with the threads that have got the value, so the other values come much later. */
static void a_value_that_a_crowd_gets_answers_all_misses(void **state)
{
    (void)state;
    by.first = 3;
    for (uint64_t client = 1; client <= 3; client++)
        misses(client);
    by.waiting = 500;
    assert_int_equal(stores(1, 5).sample.answers, 3);
    assert_int_equal(stores(2, 5).sample.answers, 0);
}

/* MediaWiki reads the key of a page twice before it parses the page. */
static void a_second_look_is_noticed_without_a_wait(void **state)
{
    struct fetching_value v;

    (void)state;
    by.first = 3;
    misses(1);
    misses(1);
    v = stores(1, 5);
    assert_true(v.sample.looked_twice);
    assert_int_equal(v.sample.answers, 2);
}

static void only_an_ordinary_value_is_stored_simply(void **state)
{
    (void)state;
    by.teaches = false;
    misses(1);
    assert_false(fetching_stored_simply(fetching, by.key, 2, 0)); /* shows that the connection is shared */
    assert_false(fetching_stored_simply(fetching, by.key, 1, 1)); /* a group was dropped */
    assert_true(fetching_stored_simply(fetching, by.key, 1, 0));
    assert_false(fetching_knows(fetching, by.key));
    misses(1);
    deletes(2);
    assert_false(fetching_stored_simply(fetching, by.key, 1, 0));
    assert_false(is_new(1, 5));
    misses(1);
    fetching_flushed(fetching);
    assert_false(fetching_stored_simply(fetching, by.key, 1, 0));
}

/* The connection is used again at once, but only because new readers come all the time. */
static void a_growing_crowd_is_not_taken_for_a_small_pool(void **state)
{
    (void)state;
    misses(1);
    for (uint64_t client = 2; client <= 20; client++) {
        assert_int_equal(misses(client), FETCH_WAIT);
        later(5);
    }
    later(5);
    assert_int_equal(misses(1), FETCH_SENT);
    assert_int_equal(misses(2), FETCH_SENT);
    later(1);
    assert_int_equal(misses(1), FETCH_WAIT_FOR_ITSELF);
}

static void a_delete_and_a_store_of_one_transaction_are_one_value(void **state)
{
    (void)state;
    misses(1);
    by.transaction = 5;
    deletes(2);
    assert_true(is_new(2, 6));
    misses(1);
    by.transaction = 6;
    deletes(1);
    by.transaction = 7;
    deletes(1);
    assert_true(is_refused(1, 5));
}

static void a_disconnect_ends_no_load(void **state)
{
    (void)state;
    misses(1);
    assert_true(fetching_disconnected(fetching, by.key, 1));
    deletes(2);
    assert_true(is_refused(3, 5));
    misses(1);
    fetching_left(fetching, by.key, 1, false); /* this client has got no miss */
    deletes(2);
    assert_true(is_new(3, 5));
}

static void a_value_that_may_belong_to_another_load_answers_no_miss(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++, by.key++) {
        misses(1);
        by.may_be_uncounted = i == 0;
        by.adds_fields = i == 1;
        assert_true(is_new(2, 5));
        by.may_be_uncounted = by.adds_fields = false;
        deletes(2);
        assert_true(is_refused(1, 6));
    }
}

/* Each value is different, and one client never comes back. */
static void values_are_stored_again_when_old_fetches_are_over(void **state)
{
    unsigned refused = 0;

    (void)state;
    by.own = OWN_NONE;
    misses(1);
    deletes(2);
    for (uint32_t value = 1; value < 100; value++) {
        later(100);
        misses(value + 10);
        later(20);
        enum stale_verdict verdict = stores(value + 10, value).verdict;

        assert_true((verdict == VALUE_STORE) == (value * 120 >= by.longest.ms));
        refused += verdict > VALUE_PROBATION;
    }
    assert_in_range(refused, 1, 12);
}

static void a_flush_overtakes_all_fetches(void **state)
{
    (void)state;
    misses(1);
    later(20);
    fetching_flushed(fetching);
    assert_false(is_new(1, 5));
}

static void a_change_of_one_other_key_in_the_same_place_does_not_count(void **state)
{
    const uint64_t key = UINT64_C(1) << 32, second = 2 * key, third = 3 * key;
    uint64_t before = fetching_time(fetching), since_change;

    (void)state;
    fetching_changed(fetching, key);
    since_change = fetching_time(fetching);
    for (int i = 0; i < 3; i++) {
        assert_true(fetching_has_changed(fetching, key, before));
        assert_false(fetching_has_changed(fetching, key, since_change));
        fetching_changed(fetching, second);
    }
    fetching_changed(fetching, third);
    assert_true(fetching_has_changed(fetching, key, before));
    assert_true(fetching_has_changed(fetching, second, since_change));
}

/* Who drops a group of keys says that they are copies. The name of a tag comes only with the value. */
static void a_value_is_refused_if_its_group_was_dropped_since_the_miss(void **state)
{
    (void)state;
    by.copies = false;
    by.drops = 4;
    misses(1);
    later(20);
    by.drops = 5;
    misses(2);
    by.dropped = 4; /* before both misses */
    assert_false(is_refused(3, 5));
    by.dropped = 5; /* between them */
    assert_true(is_refused(1, 6));
    misses(1);
    by.drops = by.dropped = 6;
    assert_true(is_refused(2, 7));
    assert_false(fetching_knows(fetching, by.key));
    misses(1);
    assert_false(is_refused(1, 8));
}

/* Otherwise, all values would be refused as long as clients miss and delete the key. */
static void new_fetches_and_deletes_do_not_prolong_an_invalidation(void **state)
{
    (void)state;
    by.copies = false;
    by.drops = 4;
    misses(1);
    by.drops = by.dropped = 5;
    for (uint64_t client = 2; client < 8; client++)
        asks(client, false);
    assert_true(is_refused(8, 7));
    deletes(9);
    asks(9, false);
    assert_false(is_refused(8, 7)); /* only one of the two values can be old */
}

/* The node cannot see whether one thread has missed the key twice, or two threads once each. A rule says that
 * the values are copies, so it is safer to refuse the second one. */
static void a_miss_after_a_drop_vouches_for_one_value(void **state)
{
    (void)state;
    for (unsigned earlier = 1; earlier <= 8; earlier++) {
        by.key++;
        by.dropped = 0;
        for (unsigned i = 0; i < earlier; i++)
            asks(earlier, false);
        by.drops++;
        asks(earlier, false);
        by.dropped = by.drops;
        assert_false(is_refused(earlier, 5));
        assert_true(is_refused(earlier, 6));
    }
}

/* It may be the value of another thread, which has missed the key before the drop. */
static void only_the_first_value_after_a_drop_is_trusted(void **state)
{
    (void)state;
    by.copies = false;
    asks(1, false);
    by.dropped = ++by.drops;
    asks(1, false);
    assert_false(is_refused(1, 5));
    assert_true(is_refused(1, 4));
}

static void a_second_look_after_a_drop_is_a_new_fetch(void **state)
{
    (void)state;
    by.looks_twice = true;
    misses(1);
    by.drops = 1;
    assert_int_equal(asks(1, false), FETCH_SENT);
    by.dropped = 1;
    assert_false(is_refused(1, 5));
}

static void a_connection_of_a_pool_vouches_for_nothing(void **state)
{
    (void)state;
    misses(1);
    assert_true(stores(2, 5).sample.unmatched);
    misses(1);
    deletes(3);
    asks(2, false);
    assert_true(is_refused(2, 6));
}

static void more_keys_than_the_table_has_places_do_no_harm(void **state)
{
    (void)state;
    for (uint64_t key = 0; key < (uint64_t)FETCHING_SETS * FETCHING_WAYS * 3; key++) {
        by.key = key * 0x9e3779b97f4a7c15u;
        assert_int_equal(misses(key), FETCH_SENT);
    }
    assert_true(fetching_knows(fetching, by.key));
}

/* ---- against a database with versions ---- */

enum { KEYS = 3, CONNECTIONS = 12, FETCHES = 64 };

struct fetch {
    bool runs, has_read;
    uint64_t key;
    instant reads, ends;
    uint32_t version;
    uint8_t address;
};

struct story {
    struct fetch fetches[FETCHES];
    uint32_t versions[KEYS], cached[KEYS]; /* in the database and in the cache; 0: missing */
    uint32_t newest_deleted[KEYS];         /* older versions must never be read again */
    instant delete_at[KEYS];
    unsigned hits, sent, refused;
    unsigned connections; /* of the pool that all clients use */
    unsigned addresses;
};

static unsigned up_to(unsigned most)
{
    return (unsigned)rand() % most;
}

/* Now and then, a request comes through an older node, which does not name the address. */
static void comes_from(uint8_t address)
{
    by.address = up_to(50) > 0 ? address : 0;
}

static void read_key(struct story *s, uint64_t key, uint64_t client)
{
    uint8_t address = (uint8_t)(s->addresses > 0 ? 1 + up_to(s->addresses) : 0);
    unsigned i = 0;

    comes_from(address);
    if (s->cached[key] != 0) {
        s->hits++;
        return;
    }
    while (i < FETCHES && s->fetches[i].runs)
        i++;
    if (i == FETCHES || asks(client, up_to(4) > 0) != FETCH_SENT)
        return;
    s->sent++;
    if (up_to(50) == 0)
        return; /* this client crashes */
    int64_t took = 1 + up_to(200);
    s->fetches[i] = (struct fetch){.runs = true,
                                   .address = address,
                                   .key = key,
                                   .reads = after(by.now, (span){up_to((unsigned)took)}),
                                   .ends = after(by.now, (span){took})};
}

static void go_on(struct story *s, struct fetch *f)
{
    if (!f->runs)
        return;
    if (!f->has_read && !is_before(by.now, f->reads)) {
        f->version = s->versions[f->key];
        f->has_read = true;
    }
    if (is_before(by.now, f->ends))
        return;
    f->runs = false;
    by.key = f->key;
    comes_from(f->address);
    if (!is_new(up_to(s->connections), f->version)) {
        s->refused++;
        return;
    }
    s->cached[f->key] = f->version;
    if (f->version < s->newest_deleted[f->key])
        fail_msg("version %u was stored after %u had been deleted", f->version, s->newest_deleted[f->key]);
}

/* The program changes the database first, and then deletes the key. */
static void change(struct story *s, uint64_t key)
{
    if (s->delete_at[key].ms == 0 && up_to(300) == 0) {
        s->versions[key]++;
        s->delete_at[key] = after(by.now, (span){up_to(3)});
    }
    if (s->delete_at[key].ms == 0 || is_before(by.now, s->delete_at[key]))
        return;
    s->delete_at[key] = (instant){0};
    s->cached[key] = 0;
    s->newest_deleted[key] = s->versions[key];
    by.key = key;
    deletes(up_to(s->connections));
}

static void no_old_value_is_stored(void **state)
{
    static struct story s;
    const char *more = getenv("CORRAL_LONG");
    long steps = 200000 * (more != NULL ? atol(more) : 1);

    (void)state;
    by.longest = by.lost_after;
    srand((unsigned)atoi(getenv("CORRAL_SEED") != NULL ? getenv("CORRAL_SEED") : "1"));
    for (unsigned round = 0; round < 3; round++) {
        unsigned connections = round == 0 ? 1 : CONNECTIONS;

        s = (struct story){.versions = {1, 1, 1}, .connections = connections};
        if (round == 2) {
            s.addresses = 10;
            by.pooled = true;
            by.own = OWN_NONE;
        }
        for (long step = 0; step < steps; step++) {
            later(up_to(3));
            for (unsigned i = 0; i < FETCHES; i++)
                go_on(&s, &s.fetches[i]);
            by.key = up_to(KEYS);
            read_key(&s, by.key, up_to(connections));
            change(&s, up_to(KEYS));
        }
        /* the cache is still of use, and the story had all that it should have */
        assert_true(s.hits > (unsigned)steps / 3);
        assert_true(s.refused > 50 && s.sent > s.refused);
        later(by.longest.ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_client_loads_a_key_and_the_others_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(without_a_rule_more_clients_are_sent, setup, teardown),
        cmocka_unit_test_setup_teardown(a_request_waits_only_if_the_value_should_come_in_time, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_the_first_value_is_the_one_that_others_wait_for, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_value_that_comes_much_later_than_the_first_answers_no_miss, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_value_answers_its_miss_although_a_delete_came_between, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_a_few_threads_can_pass_for_one_that_looks_twice, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_client_that_has_waited_for_itself_is_noticed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_value_that_a_delete_has_overtaken_is_old, setup, teardown),
        cmocka_unit_test_setup_teardown(a_delete_overtakes_a_quick_fetch, setup, teardown),
        cmocka_unit_test_setup_teardown(a_delete_over_the_same_connection_overtakes_a_fetch, setup, teardown),
        cmocka_unit_test_setup_teardown(readers_wait_until_overtaken_fetches_have_ended, setup, teardown),
        cmocka_unit_test_setup_teardown(different_values_are_stored_once_they_are_known_to_be_new, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_unclear_value_of_a_limited_key_is_stored, setup, teardown),
        cmocka_unit_test_setup_teardown(lost_fetches_are_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(overdue_fetches_send_more_and_more_clients, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pool_without_a_free_connection_is_noticed, setup, teardown),
        cmocka_unit_test_setup_teardown(a_connection_stays_free_until_it_is_silent_again, setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_first_misses_of_a_key_count, setup, teardown),
        cmocka_unit_test_setup_teardown(a_value_that_a_crowd_gets_answers_all_misses, setup, teardown),
        cmocka_unit_test_setup_teardown(a_second_look_is_noticed_without_a_wait, setup, teardown),
        cmocka_unit_test_setup_teardown(only_an_ordinary_value_is_stored_simply, setup, teardown),
        cmocka_unit_test_setup_teardown(a_growing_crowd_is_not_taken_for_a_small_pool, setup, teardown),
        cmocka_unit_test_setup_teardown(a_delete_and_a_store_of_one_transaction_are_one_value, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_disconnect_ends_no_load, setup, teardown),
        cmocka_unit_test_setup_teardown(a_value_that_may_belong_to_another_load_answers_no_miss, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(values_are_stored_again_when_old_fetches_are_over, setup, teardown),
        cmocka_unit_test_setup_teardown(a_change_of_one_other_key_in_the_same_place_does_not_count, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_flush_overtakes_all_fetches, setup, teardown),
        cmocka_unit_test_setup_teardown(a_value_is_refused_if_its_group_was_dropped_since_the_miss, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(new_fetches_and_deletes_do_not_prolong_an_invalidation, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_miss_after_a_drop_vouches_for_one_value, setup, teardown),
        cmocka_unit_test_setup_teardown(only_the_first_value_after_a_drop_is_trusted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_second_look_after_a_drop_is_a_new_fetch, setup, teardown),
        cmocka_unit_test_setup_teardown(a_connection_of_a_pool_vouches_for_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(more_keys_than_the_table_has_places_do_no_harm, setup, teardown),
        cmocka_unit_test_setup_teardown(a_miss_with_an_earlier_time_does_not_end_the_lease, setup, teardown),
        cmocka_unit_test_setup_teardown(a_miss_with_an_earlier_time_does_not_undo_a_delete, setup, teardown),
        cmocka_unit_test_setup_teardown(no_old_value_is_stored, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
