/* test_known.c - what `corral import --follow` remembers about the keys that it has copied, and what it
 * concludes from that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "server/tool/import/known.c"
#include "server/tool/import/summary.c"
#include "server/tool/import/verdict.c"

enum { KEYS = 50000, NOW_MS = 1000000 };

static const struct summary_now now = {NOW_MS, NOW_MS};

static struct known_key *key_of(struct known *known, int i)
{
    char name[16];

    known_reserve(known, 1, now);
    return known_key(known, i % 3, (struct slice){(const uint8_t *)name, (size_t)sprintf(name, "key:%d", i)});
}

static void each_key_is_kept_while_the_table_grows(void **state)
{
    struct known *known = known_new();

    (void)state;
    for (int i = 0; i < KEYS; i++)
        key_of(known, i)->was[i % 2] = (struct summary){.digest = (uint64_t)i + 1};
    for (int i = 0; i < KEYS; i++)
        assert_int_equal(key_of(known, i)->was[i % 2].digest, i + 1);
    assert_int_equal(key_of(known, KEYS)->was[0].digest, 0);
    known_free(&known);
}

static void keys_that_have_expired_make_room(void **state)
{
    struct known *known = known_new();

    (void)state;
    for (int i = 0; i < KEYS; i++)
        key_of(known, i)->was[KNOWN_SOURCE] = (struct summary){.digest = 1, .expires_ms = 1};
    assert_int_equal(known->rows_len, ROWS_FIRST);
    known_free(&known);
}

/* ---- summaries ---- */

/* Each letter is a field. Capital letters expire at `until_ms`. */
static struct summary hash_of(const char *fields, uint64_t until_ms)
{
    uint8_t payload[200] = {PAYLOAD_VALKEY_HASH, (uint8_t)strlen(fields)}, *at = payload + 2;

    for (; *fields != '\0'; fields++) {
        memcpy(at, (uint8_t[]){1, (uint8_t)*fields, 1, 'v'}, 4);
        at = number_put(at + 4, *fields < 'a' ? until_ms : UINT64_MAX, 8);
    }
    at = payload_end(payload, at, PAYLOAD_VALKEY_HASH);
    return summary_of((struct slice){payload, (size_t)(at - payload)}, 0, slice_of(""));
}

static bool same(struct summary a, struct summary b)
{
    bool result = summary_same(&a, &b, now);

    summary_free(&a);
    summary_free(&b);
    return result;
}

static void order_and_expired_fields_are_no_change(void **state)
{
    (void)state;
    assert_true(same(hash_of("abXY", NOW_MS + 500), hash_of("YbXa", NOW_MS + 501)));
    assert_true(same(hash_of("aX", NOW_MS), hash_of("a", 0)));
    assert_true(same(hash_of("X", NOW_MS), (struct summary){.digest = 0}));
    assert_false(same(hash_of("ab", 0), hash_of("ac", 0)));
    assert_false(same(hash_of("aX", NOW_MS + 1), hash_of("a", 0)));
    assert_false(same(hash_of("aX", NOW_MS + 500), hash_of("aX", NOW_MS + 5000)));
    assert_false(same(hash_of("X", NOW_MS + 1), (struct summary){.digest = 0}));
}

static void a_slow_reply_is_no_new_time_to_live(void **state)
{
    struct summary slow = {.digest = 1}, quick = slow, later = slow;

    (void)state;
    summary_expires(&slow, NOW_MS + 1000, NOW_MS + 4000);
    summary_expires(&quick, NOW_MS + 3900, NOW_MS + 3901);
    summary_expires(&later, NOW_MS + 5000, NOW_MS + 5001);
    assert_true(same(slow, quick));
    assert_false(same(slow, later));
    assert_false(same(slow, (struct summary){.digest = 1}));
}

/* ---- verdicts ---- */

static struct known_key copied_key(void)
{
    return (struct known_key){.was = {{.digest = 1}, {.digest = 1}}, .copied = true};
}

static enum verdict verdict_for(const struct known_key *key, uint64_t source, uint64_t here, bool missed)
{
    return verdict_of(key, (struct summary[]){{.digest = source}, {.digest = here}},
                      &(struct situation){.now = now, .missed[KNOWN_HERE] = missed});
}

/* The connection to the node has broken after clients have moved. */
static const struct situation after_break = {
    .now = {NOW_MS, NOW_MS}, .missed[KNOWN_HERE] = true, .clients_moved = true};

static enum verdict verdict_in(const struct situation *s, const struct known_key *key, uint64_t source,
                               uint64_t here)
{
    return verdict_of(key, (struct summary[]){{.digest = source}, {.digest = here}}, s);
}

/* The node may have any value, for example from an old save-file. */
static void nothing_goes_back_without_the_event_of_a_client(void **state)
{
    static const char *const events[] = {"restore", "expire", "new", "hexpired", "expired", "evicted"};

    (void)state;
    for (unsigned which = 0; which < 1 << 6; which++) {
        struct known_key key = copied_key();

        key.at[KNOWN_HERE].own_restores = key.at[KNOWN_HERE].own_expires = 1;
        for (unsigned i = 0; i < 6; i++)
            if (which & 1u << i)
                assert_int_equal(verdict_hear(&key, KNOWN_HERE, events[i]), HEARD_NOTHING);
        for (unsigned values = 0; values < 3 * 3 * 2; values++)
            assert_int_not_equal(verdict_for(&key, values % 3, values / 3 % 3, values >= 9), VERDICT_BACK);
    }
}

static void a_key_whose_last_field_has_expired_is_not_deleted_at_the_source(void **state)
{
    struct known_key key = {.was = {hash_of("X", NOW_MS), hash_of("X", NOW_MS)}, .copied = true};

    (void)state;
    verdict_hear(&key, KNOWN_HERE, "hexpired");
    verdict_hear(&key, KNOWN_HERE, "del");
    assert_int_equal(verdict_for(&key, 2, 0, false), VERDICT_COPY);
    forget(&key);
}

static void a_delete_counts_only_after_the_last_copy(void **state)
{
    struct known_key key = copied_key();

    (void)state;
    key.at[KNOWN_HERE].own_restores = 1;
    assert_int_equal(verdict_hear(&key, KNOWN_HERE, "del"), HEARD_NOTHING);
    key.at[KNOWN_HERE].filled = true;
    assert_int_equal(verdict_hear(&key, KNOWN_HERE, "del"), HEARD_TOO_LATE);
    verdict_hear(&key, KNOWN_HERE, "restore");
    assert_int_equal(verdict_for(&key, 1, 0, false), VERDICT_UNEXPLAINED);
    assert_int_equal(verdict_hear(&key, KNOWN_HERE, "del"), HEARD_DELETE);
    assert_int_equal(verdict_for(&key, 1, 0, false), VERDICT_BACK);
}

static void a_last_job_that_was_taken_twice_is_noticed_if_an_event_is_late(void **state)
{
    struct known_key key = copied_key();

    (void)state;
    key.was[KNOWN_SOURCE].is_queue = key.was[KNOWN_HERE].is_queue = true;
    verdict_hear(&key, KNOWN_HERE, "del");
    assert_int_equal(verdict_for(&key, 0, 0, false), VERDICT_WAIT);
    verdict_hear(&key, KNOWN_SOURCE, "del");
    assert_int_equal(verdict_for(&key, 0, 0, false), VERDICT_PART);
}

static void a_repeated_write_overwrites_no_client_in_silence(void **state)
{
    struct known_key key = copied_key();

    (void)state;
    key.unsure = true;
    assert_int_equal(verdict_in(&after_break, &key, 2, 0), VERDICT_COPY);
    assert_int_equal(verdict_in(&after_break, &key, 2, 1), VERDICT_COPY);
    assert_int_equal(verdict_in(&after_break, &key, 2, 2), VERDICT_AGREE);
    assert_int_equal(verdict_in(&after_break, &key, 2, 3), VERDICT_OVERRULE);
    assert_int_equal(verdict_for(&key, 2, 3, true), VERDICT_COPY); /* no client has moved */
    verdict_hear(&key, KNOWN_HERE, "del");
    assert_int_equal(verdict_in(&after_break, &key, 2, 0), VERDICT_OVERRULE);
    key.was[KNOWN_SOURCE].is_queue = true;
    assert_int_equal(verdict_in(&after_break, &key, 2, 3), VERDICT_PART);
}

static void after_a_restart_only_the_events_of_the_key_itself_count(void **state)
{
    struct known_key key = copied_key(), unknown = {.id = 1};
    struct situation after_restart = after_break;

    (void)state;
    after_restart.restarted = true;
    assert_int_equal(verdict_in(&after_break, &key, 1, 2), VERDICT_BACK);
    assert_int_equal(verdict_in(&after_restart, &key, 1, 2), VERDICT_OVERRULE);
    assert_int_equal(verdict_in(&after_restart, &unknown, 0, 2), VERDICT_UNEXPLAINED);
    unknown.orphan = true;
    assert_true(is_needed(&unknown, now));
    assert_int_equal(verdict_in(&after_break, &unknown, 0, 2), VERDICT_UNEXPLAINED);
    verdict_hear(&key, KNOWN_HERE, "set");
    assert_int_equal(verdict_in(&after_restart, &key, 1, 2), VERDICT_BACK);
}

static void a_part_of_a_lost_value_does_not_replace_the_whole(void **state)
{
    struct known *known = known_new();

    (void)state;
    for (int restarts = 0; restarts < 2; restarts++) {
        struct known_key *key = key_of(known, restarts);

        key->was[KNOWN_SOURCE].digest = key->was[KNOWN_HERE].digest = 1;
        key->copied = true;
        if (restarts)
            known_lose_all(known);
        else
            verdict_hear(key, KNOWN_HERE, "evicted");
        verdict_hear(key, KNOWN_HERE, "rpush");
        assert_int_equal(verdict_for(key, 1, 2, restarts), VERDICT_HOLD);
        assert_int_equal(verdict_for(key, 0, 2, restarts), VERDICT_BACK); /* the source has nothing to lose */
        verdict_hear(key, KNOWN_HERE, "lpop");
        verdict_hear(key, KNOWN_HERE, "del");
        assert_int_equal(verdict_for(key, 1, 0, restarts), VERDICT_HOLD);
        verdict_hear(key, KNOWN_HERE, "set");
        verdict_hear(key, KNOWN_HERE, "incrby");
        assert_int_equal(verdict_for(key, 1, 2, restarts), VERDICT_BACK);
    }
    known_free(&known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_key_is_kept_while_the_table_grows),
        cmocka_unit_test(keys_that_have_expired_make_room),
        cmocka_unit_test(order_and_expired_fields_are_no_change),
        cmocka_unit_test(a_slow_reply_is_no_new_time_to_live),
        cmocka_unit_test(nothing_goes_back_without_the_event_of_a_client),
        cmocka_unit_test(a_key_whose_last_field_has_expired_is_not_deleted_at_the_source),
        cmocka_unit_test(a_delete_counts_only_after_the_last_copy),
        cmocka_unit_test(a_last_job_that_was_taken_twice_is_noticed_if_an_event_is_late),
        cmocka_unit_test(a_repeated_write_overwrites_no_client_in_silence),
        cmocka_unit_test(after_a_restart_only_the_events_of_the_key_itself_count),
        cmocka_unit_test(a_part_of_a_lost_value_does_not_replace_the_whole),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
