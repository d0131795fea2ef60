/* test_share.c - what the tool expects of a stop, and how it judges the stop afterwards. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <string.h>

/* The files of the tool are not in the library. */
#include "server/tool/survey/holdings.c"
#include "server/tool/node.c"
#include "server/tool/node_list.c"
#include "server/tool/survey/share.c"
#include "server/tool/tunnel.c"

enum { NODES = 3, MIB = 1 << 20, TIMEOUT_S = 120 };

static const struct listed_member members[NODES] = {
    {.host = "a", .slots = 5461}, {.host = "b", .slots = 5461}, {.host = "c", .slots = 5462}};
static struct holding before[NODES], after[NODES];
static char said[2000];

/* Each node has room for 100 MiB, and keep-memory is half of it. A kept key has 1 KiB. */
static void have(double live_mib, double kept_mib)
{
    for (unsigned i = 0; i < NODES; i++)
        before[i] = after[i] = (struct holding){.member = &members[i],
                                                .known = true,
                                                .run_id = "1",
                                                .live = live_mib * MIB,
                                                .capacity = 100 * MIB,
                                                .unpacked = 1,
                                                .unevictable = kept_mib * MIB,
                                                .unevictable_keys = kept_mib * 1024,
                                                .kept = kept_mib * MIB,
                                                .kept_max = 50 * MIB,
                                                .in_cluster = true,
                                                .has_options = true,
                                                .handover_rate = 64 * MIB,
                                                .drain_timeout_s = TIMEOUT_S};
}

static FILE *listen_to_it(void)
{
    memset(said, 0, sizeof said);
    return fmemopen(said, sizeof said - 1, "w");
}

static enum stop_cost foresee(size_t nodes, bool for_good)
{
    FILE *to = listen_to_it();
    enum stop_cost cost = share_foresee(&(struct holdings){before, nodes}, &members[0], for_good, to);

    fclose(to);
    assert_int_equal(said[0] != '\0', cost != COST_NOTHING);
    return cost;
}

static bool was_lost(size_t nodes, double stop_s)
{
    FILE *to = listen_to_it();
    bool lost = share_was_lost(&(struct holdings){before, nodes}, &(struct holdings){after, nodes},
                               &members[0], stop_s, to);

    fclose(to);
    return lost;
}

static void full_nodes_evict_a_third(void **state)
{
    (void)state;
    have(60, 10);
    assert_int_equal(foresee(NODES, false), COST_NOTHING);
    have(100, 0);
    assert_int_equal(foresee(NODES, false), COST_EVICTIONS);
    assert_non_null(strstr(said, "evict 100.0 MiB, 33 % of the cache"));
}

static void kept_keys_need_room(void **state)
{
    (void)state;
    have(40, 40);
    assert_int_equal(foresee(NODES, false), COST_NOTHING);
    assert_int_equal(foresee(NODES, true), COST_KEPT);
    assert_non_null(strstr(said, "raise keep-memory"));
    have(60, 60);
    assert_int_equal(foresee(NODES, false), COST_KEPT);
    assert_non_null(strstr(said, "raise maxmemory"));
}

static void kept_keys_need_time_and_a_recipient(void **state)
{
    (void)state;
    have(50, 1);
    before[0].drain_timeout_s = 2;
    assert_int_equal(foresee(NODES, true), COST_NOTHING);
    before[0].unpacked = 16; /* values are sent plain */
    assert_int_equal(foresee(NODES, true), COST_TIME);
    before[0].unevictable = 40 * MIB;
    assert_int_equal(foresee(NODES, true), COST_KEPT);
    have(50, 1);
    assert_int_equal(foresee(1, false), COST_KEPT);
    before[0].saves = true;
    assert_int_equal(foresee(1, false), COST_NOTHING);
    before[0].drain_timeout_s = 0;
    assert_int_equal(foresee(NODES, false), COST_KEPT);
}

static void a_drain_that_extends_has_time(void **state)
{
    (void)state;
    have(50, 10);
    before[0].drain_extends = true;
    assert_true(share_extra_seconds(&(struct holdings){before, NODES}, &members[0]) == 0);
    before[0].handover_rate = MIB / 16;
    assert_int_equal(foresee(NODES, true), COST_NOTHING);
    assert_true(share_extra_seconds(&(struct holdings){before, NODES}, &members[0]) == 800);
    assert_false(was_lost(NODES, 400));
    after[1].pulls_given_up = 170;
    assert_true(was_lost(NODES, 400));
    after[1].pulls_given_up = -1; /* a node of 0.4.0 */
    assert_true(was_lost(NODES, 400));
}

static void a_loss_is_never_silent(void **state)
{
    (void)state;
    have(50, 10);
    before[0].lost = 7; /* an earlier loss */
    after[0].run_id[0] = '2';
    assert_false(was_lost(NODES, 1));
    assert_string_equal(said, "");
    after[0].lost = 7;
    assert_true(was_lost(NODES, 1));
    assert_non_null(strstr(said, "7 keys were lost"));
    have(50, 10);
    after[0].unevictable_keys /= 2;
    assert_true(was_lost(NODES, TIMEOUT_S));
    assert_false(was_lost(NODES, 1)); /* clients may have deleted them */
    assert_non_null(strstr(said, "there were 30720 kept keys, and now there are 25600"));
    after[1].emptied = 170;
    assert_true(was_lost(NODES, 1));
    after[0].unevictable_keys = 0;
    assert_true(was_lost(1, 1));
}

static void keys_may_have_moved_to_a_node_that_was_not_asked(void **state)
{
    (void)state;
    have(50, 10);
    before[2] = after[2] = (struct holding){.member = &members[2]};
    after[0].unevictable_keys /= 2;
    assert_false(was_lost(NODES, 1));
    assert_string_equal(said, "");

    have(50, 10);
    before[0].misses_members = true;
    after[0].unevictable_keys /= 2;
    assert_false(was_lost(2, 1));
    assert_string_equal(said, "");
}

static void new_keys_do_not_hide_a_loss(void **state)
{
    (void)state;
    have(50, 10);
    after[1].unevictable_keys += 5;
    assert_false(was_lost(NODES, 1));
    assert_true(was_lost(NODES, TIMEOUT_S));
    assert_non_null(strstr(said, "may have lost kept keys, because its stop has reached"));
    after[1].emptied = 170;
    assert_true(was_lost(NODES, 1));
    assert_non_null(strstr(said, "may have lost kept keys, because it has not handed over"));
    after[0].unevictable_keys += 5;
    assert_true(was_lost(1, 1));
    assert_non_null(strstr(said, "has lost kept keys, because it has not saved them"));
    before[0].saves = true;
    assert_false(was_lost(1, TIMEOUT_S)); /* the timeout does not limit the saving */
}

static void a_file_counts_only_when_it_was_read(void **state)
{
    static const struct listed_member failed = {.host = "b", .slots = 5461, .flags = "master,fail"};

    (void)state;
    have(50, 10);
    before[0].saves = true;
    after[0] = (struct holding){.member = &members[0]};
    before[1] = after[1] = (struct holding){.member = &failed};
    for (size_t nodes = 1; nodes <= 2; nodes++) {
        assert_true(was_lost(nodes, 1));
        assert_non_null(strstr(said, "may have lost kept keys, because no other node has taken them"));
    }
}

static struct holding read_node(const char *info, const char *consistency)
{
    char text[200], words[][20] = {"save-file", "items", "consistency", ""};
    redisReply word[4], *all[4], options = {.type = REDIS_REPLY_ARRAY, .elements = 4, .element = all};
    redisReply reply = {.type = REDIS_REPLY_STRING, .str = text};

    reply.len = (size_t)snprintf(text, sizeof text, "# Cluster\r\n%s", info);
    snprintf(words[3], sizeof words[3], "%s", consistency);
    for (unsigned i = 0; i < 4; i++) {
        word[i] = (redisReply){.type = REDIS_REPLY_STRING, .str = words[i]};
        all[i] = &word[i];
    }
    return holding_read(&members[0], &reply, &options);
}

static void an_available_cluster_saves_nothing(void **state)
{
    (void)state;
    assert_true(read_node("cluster_enabled:1\r\n", "strict").saves);
    assert_true(read_node("cluster_enabled:0\r\n", "available").saves);
    assert_false(read_node("cluster_enabled:1\r\n", "available").saves);
}

static void losses_at_the_joint_node_count(void **state)
{
    (void)state;
    assert_int_equal((int)read_node("cluster_handover_lost:2\r\ncluster_joined_lost:3\r\n", "strict").lost,
                     5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(full_nodes_evict_a_third),
        cmocka_unit_test(kept_keys_need_room),
        cmocka_unit_test(kept_keys_need_time_and_a_recipient),
        cmocka_unit_test(a_drain_that_extends_has_time),
        cmocka_unit_test(a_loss_is_never_silent),
        cmocka_unit_test(keys_may_have_moved_to_a_node_that_was_not_asked),
        cmocka_unit_test(new_keys_do_not_hide_a_loss),
        cmocka_unit_test(a_file_counts_only_when_it_was_read),
        cmocka_unit_test(an_available_cluster_saves_nothing),
        cmocka_unit_test(losses_at_the_joint_node_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
