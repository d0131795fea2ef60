/* test_cluster.c - tests step by step how a node takes granules and gives them to others
 *
 * There is only one real node. The test plays the others: it delivers datagrams to the node, and checks what
 * the node sends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "cluster/cluster_inside.h"
#include "cluster/members/message.h"

enum { GRANULES = 64, MS = 1000, SENT_MAX = 512, TERM = 1 << HOLDERS_TERM_BITS };

struct sent {
    struct address to;
    size_t len;
    uint8_t bytes[DATAGRAM_MAX];
};

static int64_t now;
static int64_t alarm_at;
static uint64_t rng;
static struct sent sent[SENT_MAX];
static unsigned sent_count, publications, sent_at_publication;

static void send_datagram(void *ctx, const struct address *to, struct slice bytes)
{
    (void)ctx;
    assert_true(sent_count < SENT_MAX);
    sent[sent_count].to = *to;
    sent[sent_count].len = bytes.len;
    memcpy(sent[sent_count++].bytes, bytes.data, bytes.len);
}
static uint64_t open_stream(void *ctx, const struct address *to)
{
    (void)ctx;
    (void)to;
    return 0;
}
static bool send_stream(void *ctx, uint64_t stream, struct slice message)
{
    (void)ctx;
    (void)stream;
    (void)message;
    return true;
}
static void close_stream(void *ctx, uint64_t stream)
{
    (void)ctx;
    (void)stream;
}
static void set_alarm(void *ctx, int64_t at)
{
    (void)ctx;
    alarm_at = at;
}
static int64_t now_us(void *ctx)
{
    (void)ctx;
    return now;
}
static uint64_t random_number(void *ctx)
{
    (void)ctx;
    return rng = rng * 6364136223846793005 + 1442695040888963407;
}
static void on_publish(void *owner, const struct cluster_state *state, enum cluster_cause cause,
                       const struct node_id *about)
{
    (void)owner;
    (void)cause;
    (void)about;
    view_check(state->view);
    publications++;
    sent_at_publication = sent_count;
}

static struct node_id id_of(uint8_t byte)
{
    struct node_id id;

    memset(id.bytes, byte, sizeof id.bytes);
    return id;
}

static struct address address_of(uint8_t byte)
{
    struct address a = {.ip = {0xfd, [15] = byte}, .port = 7000};

    return a;
}

static struct node_process holder_of(uint8_t byte, uint64_t boots)
{
    return (struct node_process){id_of(byte), boots};
}

static void run(struct cluster *c, int64_t us)
{
    struct transport_user user = cluster_user(c);

    for (int64_t until = now + us; alarm_at <= until;) {
        now = alarm_at > now ? alarm_at : now;
        alarm_at = INT64_MAX;
        user.alarm(user.owner);
        cluster_check(c);
        if (alarm_at > until)
            now = until;
    }
}

static void deliver(struct cluster *c, uint8_t from, struct slice bytes)
{
    struct transport_user user = cluster_user(c);
    struct message_sender origin = {address_of(from), id_of(from), now};

    user.datagram(user.owner, &origin, bytes);
    cluster_check(c);
}

static void tell_record(struct cluster *c, uint8_t node, uint64_t incarnation, enum member_state state,
                        uint16_t weight)
{
    struct message m = {.type = MESSAGE_RECORD,
                        .record = {.id = id_of(node),
                                   .incarnation = incarnation,
                                   .address = address_of(node),
                                   .weight = weight,
                                   .state = (uint8_t)state},
                        .accusation = {.count = state == MEMBER_SUSPECT, .accuser = {7}}};
    uint8_t room[DATAGRAM_MAX];
    struct packet packet;

    packet_begin(&packet, room, sizeof room);
    assert_true(packet_put(&packet, &m));
    deliver(c, node, (struct slice){packet.bytes, packet.len});
}

static void tell_entry(struct cluster *c, uint8_t from, unsigned granule, struct held held)
{
    uint8_t room[DATAGRAM_MAX];
    struct holder_writer w;

    holder_write_entries(&w, room, sizeof room, GRANULES, 0);
    assert_true(holder_write_entry(&w, granule, &held));
    deliver(c, from, holder_write_end(&w, 0));
}

static void tell_list(struct cluster *c, uint8_t from, enum holder_message_type type, unsigned granule,
                      uint64_t boots)
{
    uint8_t room[DATAGRAM_MAX];
    struct holder_writer w;

    holder_write_list(&w, room, sizeof room, type, GRANULES, boots);
    assert_true(holder_write_granule(&w, granule));
    deliver(c, from, holder_write_end(&w, 0));
}

/* Counts how often the granule appears in messages of this type to this node, from message number `since`
 * on. */
static unsigned told(unsigned since, uint8_t to, enum holder_message_type type, unsigned granule)
{
    struct address address = address_of(to);
    struct holder_message m;
    struct held held;
    unsigned count = 0;

    for (unsigned i = since; i < sent_count; i++) {
        struct slice bytes = {sent[i].bytes, sent[i].len};
        if (!address_equals(&sent[i].to, &address) || !holder_message_is(bytes))
            continue;
        assert_true(holder_message_read(bytes, GRANULES, &m));
        for (unsigned k = 0; m.type == type && type != HOLDER_DIGEST && k < m.count; k++)
            count += (type == HOLDER_ENTRIES ? holder_message_entry(&m, k, &held)
                                             : holder_message_granule(&m, k)) == granule;
    }
    return count;
}

/* Starts node 5 for the third time. Its probes are never answered, but in these tests no node dies because
 * of that. */
static struct cluster *alone(void)
{
    struct transport seam = {NULL,         send_datagram, open_stream, send_stream,
                             close_stream, set_alarm,     now_us,      random_number};
    struct membership_self self = {.id = id_of(5), .boots = 3, .weight = 100, .address = address_of(5)};
    struct cluster_options options = cluster_lan();
    struct cluster *c;

    options.rules.granules = GRANULES;
    options.membership.suspicion_mult = 1000;
    now = 1000000;
    alarm_at = INT64_MAX;
    rng = 1;
    sent_count = publications = 0;
    c = cluster_new(&options, &self, seam, (struct cluster_hooks){.publish = on_publish});
    assert_non_null(c);
    cluster_check(c);
    cluster_start(c);
    return c;
}

static unsigned held_here(const struct cluster *c)
{
    const struct cluster_state *state = cluster_state(c);
    unsigned count = 0;

    for (unsigned g = 0; g < GRANULES; g++)
        count += state->view->holder[g] == state->self;
    return count;
}

/* Returns the first granule that node `owner` owns in the view of this node. */
static unsigned granule_of(const struct cluster *c, uint8_t owner)
{
    const struct view *view = cluster_state(c)->view;
    struct node_id id = id_of(owner);
    unsigned g = 0;

    while (g < GRANULES && view->owner[g] != view_find(view, &id))
        g++;
    assert_true(g < GRANULES);
    return g;
}

static void a_single_node_serves_everything_after_a_wait(void **state)
{
    struct cluster *c = alone();

    (void)state;
    run(c, 400 * MS);
    assert_int_equal(held_here(c), 0);
    assert_false(cluster_learned(c));
    run(c, 200 * MS);
    assert_true(cluster_learned(c));
    assert_int_equal(held_here(c), GRANULES);
    assert_int_equal(cluster_counters(c)->takeovers, GRANULES);
    assert_int_equal(holders_at(c->table, 0)->version, TERM);
    cluster_free(&c);
}

/* Node 9 joins and owns half of the granules. When it claims one, this node first publishes the change, and
 * then gives the granule away. */
static void only_the_owner_gets_a_granule_that_it_claims(void **state)
{
    struct cluster *c = alone();
    unsigned its, ours, before;

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    run(c, 100 * MS);
    its = granule_of(c, 9);
    ours = granule_of(c, 5);
    assert_int_equal(held_here(c), GRANULES);

    before = sent_count;
    tell_list(c, 9, HOLDER_CLAIM, ours, 1); /* node 9 does not own this granule */
    tell_list(c, 9, HOLDER_CLAIM, its, 2);  /* sent by another process than the one that this node knows */
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES);
    assert_int_equal(cluster_counters(c)->claims_refused, 1);
    assert_int_equal(told(before, 9, HOLDER_ENTRIES, its), 0);

    before = sent_count;
    tell_list(c, 9, HOLDER_CLAIM, its, 1);
    assert_int_equal(sent_at_publication, before); /* the view is published before the answer is sent */
    assert_true(told(before, 9, HOLDER_ENTRIES, its) > 0);
    assert_int_equal(held_here(c), GRANULES - 1);
    assert_int_equal(holders_at(c->table, its)->version, 2 * TERM);
    assert_int_equal(cluster_pulled_from(c), 1);
    cluster_free(&c);
}

static void a_repeated_claim_gets_the_same_answer(void **state)
{
    struct cluster *c = alone();
    unsigned its, before;

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    run(c, 100 * MS);
    its = granule_of(c, 9);
    tell_list(c, 9, HOLDER_CLAIM, its, 1);
    run(c, 500 * MS); /* assumes that the answer and all news were lost */
    before = sent_count;
    tell_list(c, 9, HOLDER_CLAIM, its, 1);
    run(c, 10 * MS);
    assert_int_equal(told(before, 9, HOLDER_ENTRIES, its), 1);
    assert_int_equal(holders_at(c->table, its)->version, 2 * TERM);

    before = sent_count;
    run(c, 3000 * MS); /* this node asks whether node 9 has pulled all items */
    assert_true(told(before, 9, HOLDER_GIVEN, its) >= 2);
    tell_list(c, 9, HOLDER_PULLED, its, 2); /* meant for an earlier process of this node */
    assert_int_equal(cluster_pulled_from(c), 1);
    tell_list(c, 9, HOLDER_PULLED, its, 3);
    assert_int_equal(cluster_pulled_from(c), 0);
    cluster_free(&c);
}

static void a_node_dies_after_its_claim(void **state)
{
    struct cluster *c = alone();
    unsigned its;

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    run(c, 100 * MS);
    its = granule_of(c, 9);
    tell_list(c, 9, HOLDER_CLAIM, its, 1);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES - 1);
    tell_record(c, 9, 2 << 16, MEMBER_ALIVE, 0); /* node 9 was restarted, so it holds nothing any more */
    run(c, 20 * MS);
    assert_int_equal(cluster_pulled_from(c), 0);
    assert_int_equal(held_here(c), GRANULES); /* the weight of node 9 is 0, so this node owns everything */
    assert_int_equal(holders_at(c->table, its)->version, 3 * TERM);
    cluster_free(&c);
}

/* Starts this node and lets it join node 9, which holds all granules. Returns a granule of this node in
 * `ours`. */
static struct cluster *joint_keys(unsigned *ours)
{
    struct cluster *c = alone();

    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    for (unsigned g = 0; g < GRANULES; g++)
        tell_entry(c, 9, g, (struct held){.version = 40, .holder = holder_of(9, 1)});
    run(c, 100 * MS);
    c->learned = true; /* tests/sim_cluster tests how a node really gets the table, by a stream */
    membership_set_weight(cluster_membership(c), 100);
    cluster_changed(c, CLUSTER_MEMBERS, NULL);
    run(c, 20 * MS);
    *ours = granule_of(c, 5);
    return c;
}

static void an_owner_claims_a_granule_and_waits(void **state)
{
    unsigned ours, before;
    struct cluster *c = joint_keys(&ours);
    struct held given = {41, holder_of(5, 3), holder_of(9, 1)};
    struct node_id nine = id_of(9);

    (void)state;
    assert_int_equal(held_here(c), 0);
    run(c, 400 * MS);
    /* The owners have not been the same for long enough. */
    assert_int_equal(told(0, 9, HOLDER_CLAIM, ours), 0);
    run(c, 200 * MS);
    assert_int_equal(told(0, 9, HOLDER_CLAIM, ours), 1);
    run(c, 1000 * MS);
    assert_int_equal(told(0, 9, HOLDER_CLAIM, ours), 2); /* the claim is repeated */
    assert_int_equal(held_here(c), 0);

    tell_entry(c, 9, ours, given);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), 1);
    assert_int_equal(cluster_state(c)->source[ours], view_find(cluster_state(c)->view, &nine));
    before = sent_count;
    tell_list(c, 9, HOLDER_GIVEN, ours, 3);
    assert_int_equal(told(before, 9, HOLDER_PULLED, ours), 0); /* not all items have been pulled yet */
    cluster_pulled(c, (uint16_t)ours);
    cluster_pulled(c, (uint16_t)ours);
    run(c, 200 * MS);
    assert_int_equal(cluster_state(c)->source[ours], NOBODY);
    assert_int_equal(told(before, 9, HOLDER_PULLED, ours), 1);
    tell_list(c, 9, HOLDER_GIVEN, ours, 3);
    assert_int_equal(told(before, 9, HOLDER_PULLED, ours), 2);
    cluster_free(&c);
}

static void a_granule_moves_on_only_when_all_items_have_arrived(void **state)
{
    unsigned ours;
    struct cluster *c = joint_keys(&ours);

    (void)state;
    tell_entry(c, 9, ours, (struct held){41, holder_of(5, 3), holder_of(9, 1)});
    run(c, 20 * MS);
    cluster_drain(c);
    run(c, 20 * MS);
    tell_list(c, 9, HOLDER_CLAIM, ours, 1);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), 1);
    cluster_pulled(c, (uint16_t)ours);
    tell_list(c, 9, HOLDER_CLAIM, ours, 1);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), 0);
    assert_int_equal(holders_at(c->table, ours)->version, TERM);
    run(c, 20 * MS);
    /* Node 9 got the granule from this node, and has not pulled all items yet. */
    assert_int_not_equal(cluster_state(c)->self, NOBODY);
    tell_list(c, 9, HOLDER_PULLED, ours, 3);
    run(c, 3000 * MS);
    assert_int_equal(cluster_state(c)->self, NOBODY);
    assert_true(cluster_gone(c));
    cluster_free(&c);
}

static void the_granules_of_a_dead_node_are_taken_at_once(void **state)
{
    unsigned ours;
    struct cluster *c = joint_keys(&ours);
    unsigned before;

    (void)state;
    tell_entry(c, 9, ours, (struct held){41, holder_of(5, 3), holder_of(9, 1)});
    run(c, 20 * MS);
    assert_int_not_equal(cluster_state(c)->source[ours], NOBODY);
    before = sent_count;
    tell_record(c, 9, 1 << 16, MEMBER_DEAD, 100);
    run(c, 10 * MS);
    assert_int_equal(held_here(c), GRANULES);
    assert_int_equal(cluster_state(c)->source[ours], NOBODY);
    for (unsigned g = 0; g < GRANULES; g++) {
        assert_true(holders_at(c->table, g)->version == 41);
        /* Sent in case that node 9 still lives. */
        assert_int_equal(told(before, 9, HOLDER_ENTRIES, g) > 0, g != ours);
    }
    cluster_free(&c);
}

/* The record that says "alive" may be overtaken by the next suspicion. */
static void a_dead_node_that_returns_as_a_suspect_is_in_the_view(void **state)
{
    unsigned ours;
    struct cluster *c = joint_keys(&ours);

    (void)state;
    tell_record(c, 9, 1 << 16, MEMBER_DEAD, 100);
    run(c, 3000 * MS);
    assert_int_equal(cluster_state(c)->view->member_count, 1);
    tell_record(c, 9, (1 << 16) + 1, MEMBER_SUSPECT, 100);
    tell_record(c, 9, (1 << 16) + 2, MEMBER_ALIVE, 100);
    assert_true(cluster_settled(c));
    assert_int_equal(cluster_state(c)->view->member_count, 2);
    cluster_free(&c);
}

static void a_node_that_restarts_as_a_suspect_holds_nothing(void **state)
{
    unsigned ours, theirs;
    struct cluster *c = joint_keys(&ours);

    (void)state;
    theirs = granule_of(c, 9);
    assert_int_not_equal(cluster_state(c)->view->holder[theirs], NOBODY);
    tell_record(c, 9, 2 << 16, MEMBER_SUSPECT, 100);
    assert_true(cluster_settled(c));
    assert_int_equal(cluster_state(c)->view->holder[theirs], NOBODY);
    cluster_free(&c);
}

static void a_newer_entry_ends_serving(void **state)
{
    struct cluster *c = alone();

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    run(c, 20 * MS);
    /* This entry has the same version as the present one, but a higher node id. */
    tell_entry(c, 9, 7, (struct held){TERM, holder_of(9, 1), {{{0}}, 0}});
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES);
    tell_entry(c, 9, 7, (struct held){TERM + 1, holder_of(9, 1), {{{0}}, 0}});
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES - 1);
    assert_int_equal(cluster_counters(c)->lost, 1);
    cluster_free(&c);
}

/* Of three nodes, node 9 is cut off and takes granules without a holder. When the others can reach it again,
 * it must not get any granule of this node. */
static void after_a_partition_the_larger_side_keeps_its_granules(void **state)
{
    struct cluster *c = alone();
    struct held taken = {TERM + 1, holder_of(9, 1), {{{0}}, 0}};

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 3, 1 << 16, MEMBER_ALIVE, 0);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 0);
    run(c, 20 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_DEAD, 0);
    run(c, 20 * MS);
    tell_entry(c, 3, 7, taken);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES);
    assert_int_equal(holders_at(c->table, 7)->version, 3 * TERM);
    assert_int_equal(holders_at(c->table, 8)->version, TERM);
    /* Node 9 is back, so this node raises the versions of all its other entries, too. */
    tell_record(c, 9, (1 << 16) + 1, MEMBER_ALIVE, 0);
    run(c, 20 * MS);
    assert_int_equal(holders_at(c->table, 8)->version, 3 * TERM);
    tell_entry(c, 9, 8, taken);
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES);
    assert_int_equal(cluster_counters(c)->lost, 0);
    cluster_free(&c);
}

static void after_an_equal_partition_the_new_holders_win(void **state)
{
    struct cluster *c = alone();

    (void)state;
    run(c, 700 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 0);
    run(c, 20 * MS);
    tell_record(c, 9, 1 << 16, MEMBER_DEAD, 0);
    run(c, 20 * MS);
    tell_record(c, 9, (1 << 16) + 1, MEMBER_ALIVE, 0);
    tell_entry(c, 9, 7, (struct held){TERM + 1, holder_of(9, 1), {{{0}}, 0}});
    run(c, 20 * MS);
    assert_int_equal(held_here(c), GRANULES - 1);
    cluster_free(&c);
}

static void epochs_never_fall(void **state)
{
    struct cluster *c = alone();
    struct message ping = {.type = MESSAGE_PING, .seq = 1, .target = id_of(5), .vitals = {.epoch = 5000}};
    uint8_t room[DATAGRAM_MAX];
    struct packet packet;
    uint64_t epoch;

    (void)state;
    run(c, 700 * MS);
    epoch = cluster_state(c)->view->epoch;
    assert_true(epoch > 1);
    tell_record(c, 9, 1 << 16, MEMBER_ALIVE, 100);
    run(c, 20 * MS);
    assert_true(cluster_state(c)->view->epoch > epoch);
    /* Clients cannot see a refutation, so it does not change the epoch. */
    tell_record(c, 9, (1 << 16) + 1, MEMBER_ALIVE, 100);
    epoch = cluster_state(c)->view->epoch;
    run(c, 300 * MS);
    assert_true(cluster_state(c)->view->epoch == epoch);
    packet_begin(&packet, room, sizeof room);
    packet_put(&packet, &ping);
    deliver(c, 9, (struct slice){packet.bytes, packet.len});
    run(c, 200 * MS);
    assert_true(cluster_state(c)->view->epoch == 5000);
    ping.vitals.epoch = 4000;
    packet_begin(&packet, room, sizeof room);
    packet_put(&packet, &ping);
    deliver(c, 9, (struct slice){packet.bytes, packet.len});
    run(c, 200 * MS);
    assert_true(cluster_state(c)->view->epoch == 5000);
    cluster_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_single_node_serves_everything_after_a_wait),
        cmocka_unit_test(only_the_owner_gets_a_granule_that_it_claims),
        cmocka_unit_test(a_repeated_claim_gets_the_same_answer),
        cmocka_unit_test(a_node_dies_after_its_claim),
        cmocka_unit_test(an_owner_claims_a_granule_and_waits),
        cmocka_unit_test(a_granule_moves_on_only_when_all_items_have_arrived),
        cmocka_unit_test(the_granules_of_a_dead_node_are_taken_at_once),
        cmocka_unit_test(a_dead_node_that_returns_as_a_suspect_is_in_the_view),
        cmocka_unit_test(a_node_that_restarts_as_a_suspect_holds_nothing),
        cmocka_unit_test(a_newer_entry_ends_serving),
        cmocka_unit_test(after_a_partition_the_larger_side_keeps_its_granules),
        cmocka_unit_test(after_an_equal_partition_the_new_holders_win),
        cmocka_unit_test(epochs_never_fall),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
