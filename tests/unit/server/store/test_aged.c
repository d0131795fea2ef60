/* test_aged.c - limits on the age of copies, with a clock, a database and a `corral follow` of its own.
 *
 * The model commits changes, delivers them late, loses them, and loads and stores values at random. No answer
 * may lack a change that was committed longer ago than the limit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "server/herd/lease.h"
#include "tests/unit/support/long.h"
#include "tests/unit/support/store_rig.h"

enum { MAX_AGE = 1000, HALF = MAX_AGE / 2, LONG = 10 * MAX_AGE, MIB = 1 << 20 };

static void set_limit(struct rig *r, const char *text)
{
    char why[FOLLOWED_ERROR_MAX] = "";

    if (!store_set_max_age(r->store, text, 0, r->now, why))
        fail_msg("%s", why);
}

static struct rig rig_new(uint64_t seed)
{
    struct store_config config = {.memory_max = 64 * MIB,
                                  .item_max = MIB,
                                  .shards = 2,
                                  .workers = 1,
                                  .scope = EVICT_ALLKEYS,
                                  .policy = evict_type_find("adaptive"),
                                  .seed = seed};
    struct rig r = rig_open(&config);

    set_limit(&r, "shop 1s p:");
    return r;
}

static void pass(struct rig *r, int64_t ms)
{
    r->now.ms += ms;
    store_hide_old(r->store, r->now);
}

static struct key key_of(struct rig *r, const char *name)
{
    return store_key(r->store, slice_of(name));
}

static void begin(struct rig *r, const char *name, struct store_edit *e)
{
    struct key key = key_of(r, name);

    store_edit_begin(r->store, r->local, &key, r->now, e);
}

/* Stores a number for `ttl` ms; 0: for ever. If it expires, it has a long grace. */
static void put(struct rig *r, const char *name, int number, int64_t ttl, const struct store_tags *tags)
{
    struct store_value v = {.head = {(const uint8_t *)&number, sizeof number},
                            .expires = {ttl > 0 ? r->now.ms + ttl : 0},
                            .herd = {.grace_ms = ttl > 0 ? LONG : 0},
                            .sets_expiry = true,
                            .tags = tags};
    struct store_edit e;

    begin(r, name, &e);
    assert_int_equal(store_edit_put(&e, &v), STORE_OK);
    store_edit_end(&e);
}

static void expire(struct rig *r, const char *name, int64_t ttl)
{
    struct store_edit e;

    begin(r, name, &e);
    assert_int_equal(store_edit_expire(&e, (instant){ttl > 0 ? r->now.ms + ttl : 0}), STORE_OK);
    store_edit_end(&e);
}

static void delete (struct rig *r, const char *name)
{
    struct store_edit e;

    begin(r, name, &e);
    store_edit_drop(&e);
    store_edit_deleted(&e);
    store_edit_end(&e);
}

/* The value is kept for readers that accept stale values. */
static void invalidate(struct rig *r, const char *name)
{
    struct store_edit e;

    begin(r, name, &e);
    (void)lease_invalidate(&e, LONG);
    store_edit_deleted(&e);
    store_edit_end(&e);
}

/* Returns the number that a reader gets who accepts stale values, or -1. */
static int get_stale(struct rig *r, const char *name)
{
    struct store_edit e;
    int number = -1;

    begin(r, name, &e);
    if (lease_state(&e) == LEASE_STALE || lease_state(&e) == LEASE_LIVE)
        memcpy(&number, store_edit_value(&e).data, sizeof number);
    store_edit_end(&e);
    return number;
}

/* Returns the number, or -1 if the key is missing. */
static int get(struct rig *r, const char *name)
{
    struct key key = key_of(r, name);
    struct store_peek peek;
    int number;

    if (store_peek(r->store, r->local, &key, r->now, true, &peek) == PEEK_MISS)
        return -1;
    assert_int_equal(peek.len, sizeof number);
    memcpy(&number, peek.value, sizeof number);
    return number;
}

static int64_t ticket(struct rig *r)
{
    struct follow_answer answer;

    assert_int_equal(followed_report(store_followed(r->store),
                                     &(struct follow_report){.name = slice_of("shop")}, r->now, &answer),
                     FOLLOWED_OK);
    return answer.ticket;
}

static bool drop(void *arg, struct group_drop *drop, span open)
{
    assert_int_equal(open.ms, 0); /* there are no other nodes */
    return store_drop_groups(arg, drop);
}

static void report(struct rig *r, int64_t of, uint64_t from, uint64_t to)
{
    struct follow_report report = {.name = slice_of("shop"),
                                   .ticket = of,
                                   .from = from,
                                   .to = to,
                                   .by = slice_of("me"),
                                   .drop = drop,
                                   .arg = r->store};
    struct follow_answer answer;

    assert_int_equal(followed_report(store_followed(r->store), &report, r->now, &answer), FOLLOWED_OK);
    assert_true(answer.knows && answer.to >= to);
}

/* ---- each rule alone ---- */

static void keys_are_hidden_until_the_next_ticket(void **state)
{
    struct rig r = rig_new(1);

    (void)state;
    report(&r, ticket(&r), 5, 5);
    pass(&r, HALF); /* the first report drops all keys */
    put(&r, "p:1", 1, 0, NULL);
    put(&r, "other", 2, 0, NULL);
    report(&r, ticket(&r), 5, 6);
    pass(&r, MAX_AGE - 1);
    assert_int_equal(get(&r, "p:1"), 1);
    pass(&r, 1);
    assert_int_equal(get(&r, "p:1"), -1);
    assert_int_equal(get(&r, "other"), 2);
    report(&r, ticket(&r), 5, 6);
    assert_int_equal(get(&r, "p:1"), 1);
    pass(&r, MAX_AGE);
    put(&r, "p:1", 3, 0, NULL); /* replaces the hidden value, and is visible for half of the limit */
    assert_int_equal(get(&r, "p:1"), 3);
    pass(&r, HALF - 1);
    assert_int_equal(get(&r, "p:1"), 3);
    pass(&r, 1);
    assert_int_equal(get(&r, "p:1"), -1);
    rig_free(&r);
}

static void a_value_after_a_delete_is_brief(void **state)
{
    struct store_tags tags = {1, {group_tag(slice_of("red"))}};
    struct slice red = slice_of("red"), prefix = slice_of("p:2");
    struct rig r = rig_new(2);

    (void)state;
    report(&r, ticket(&r), 5, 5);
    pass(&r, HALF);
    put(&r, "p:1", 1, 0, NULL);
    delete (&r, "p:1");
    delete (&r, "p:3"); /* does not exist */
    assert_true(store_drop_groups(
        r.store, &(struct group_drop){.kind = GROUP_TAG, .names = &red, .len = 1, .now = r.now}));
    assert_true(store_drop_groups(
        r.store, &(struct group_drop){.kind = GROUP_PREFIX, .names = &prefix, .len = 1, .now = r.now}));
    pass(&r, HALF - 1);
    put(&r, "p:1", 1, 0, NULL);
    put(&r, "p:22", 2, 60000, NULL);
    put(&r, "p:3", 3, 0, NULL);
    put(&r, "p:4", 4, 0, &tags);
    put(&r, "p:5", 5, 0, NULL);
    put(&r, "p:6", 6, 100, NULL);
    expire(&r, "p:1", 0);
    expire(&r, "p:3", 60000);
    report(&r, ticket(&r), 5, 6);
    pass(&r, HALF - 1);
    for (int i = 1; i < 6; i++)
        assert_int_equal(get(&r, (const char *[]){"p:1", "p:22", "p:3", "p:4", "p:5"}[i - 1]), i);
    assert_int_equal(get(&r, "p:6"), -1);
    pass(&r, 1);
    for (int i = 1; i < 5; i++)
        assert_int_equal(get(&r, (const char *[]){"p:1", "p:22", "p:3", "p:4"}[i - 1]), -1);
    assert_int_equal(get(&r, "p:5"), 5);
    rig_free(&r);
}

static void tag(struct rig *r, const char *name, const struct store_tags *tags)
{
    struct store_edit e;

    begin(r, name, &e);
    assert_int_equal(store_edit_tag(&e, tags), STORE_OK);
    store_edit_end(&e);
}

static void kept_tags_and_later_ones_count_too(void **state)
{
    struct store_tags red = {1, {group_tag(slice_of("red"))}}, blue = {1, {group_tag(slice_of("blue"))}};
    struct slice name = slice_of("red");
    struct rig r = rig_new(6);

    (void)state;
    report(&r, ticket(&r), 5, 5);
    pass(&r, HALF);
    put(&r, "p:3", 3, 0, NULL);
    put(&r, "p:4", 4, 0, NULL);
    assert_true(store_drop_groups(
        r.store, &(struct group_drop){.kind = GROUP_TAG, .names = &name, .len = 1, .now = r.now}));
    put(&r, "p:1", 0, 0, &red);
    put(&r, "p:2", 0, 0, &red);
    pass(&r, HALF - 1);
    put(&r, "p:1", 1, 0, NULL);  /* keeps the tag */
    put(&r, "p:2", 2, 0, &blue); /* replaces it */
    tag(&r, "p:3", &red);
    tag(&r, "p:4", &blue);
    expire(&r, "p:3", 0);
    report(&r, ticket(&r), 5, 6);
    pass(&r, HALF - 1);
    for (int i = 1; i < 5; i++)
        assert_int_equal(get(&r, (const char *[]){"p:1", "p:2", "p:3", "p:4"}[i - 1]), i);
    pass(&r, 1);
    assert_int_equal(get(&r, "p:1"), -1);
    assert_int_equal(get(&r, "p:2"), 2);
    assert_int_equal(get(&r, "p:3"), -1);
    assert_int_equal(get(&r, "p:4"), 4);
    rig_free(&r);
}

static void missing_changes_drop_all_keys(void **state)
{
    struct rig r = rig_new(3);

    (void)state;
    report(&r, ticket(&r), 5, 8);
    pass(&r, HALF);
    put(&r, "p:1", 1, 0, NULL);
    report(&r, ticket(&r), 8, 9); /* another command, which has read everything */
    assert_int_equal(get(&r, "p:1"), 1);
    report(&r, ticket(&r), 10, 12); /* one that has missed a change */
    assert_int_equal(get(&r, "p:1"), -1);
    pass(&r, HALF);
    put(&r, "p:1", 1, 0, NULL);
    set_limit(&r, "shop 2s  p:"); /* only the time differs */
    assert_int_equal(get(&r, "p:1"), 1);
    set_limit(&r, "shop 2s p: q:");
    assert_int_equal(get(&r, "p:1"), -1); /* nobody has followed q: yet */
    report(&r, ticket(&r), 12, 12);
    assert_int_equal(get(&r, "p:1"), -1);
    set_limit(&r, "");
    put(&r, "p:1", 1, 0, NULL);
    pass(&r, 100000);
    assert_int_equal(get(&r, "p:1"), 1);
    rig_free(&r);
}

static void a_log_that_was_set_back_drops_all_keys(void **state)
{
    struct rig r = rig_new(3);
    int64_t early = ticket(&r);

    (void)state;
    report(&r, ticket(&r), 5, 80);
    pass(&r, HALF);
    put(&r, "p:1", 1, 0, NULL);
    report(&r, early, 5, 70); /* a second command, which is slower */
    assert_int_equal(get(&r, "p:1"), 1);
    report(&r, ticket(&r), 10, 20);
    assert_int_equal(get(&r, "p:1"), -1);
    pass(&r, HALF);
    put(&r, "p:1", 1, 0, NULL);
    report(&r, ticket(&r), 30, 40); /* a gap below the old position */
    assert_int_equal(get(&r, "p:1"), -1);
    rig_free(&r);
}

static void wrong_limits_are_refused(void **state)
{
    static const char *const wrong[] = {"shop",
                                        "shop 10",
                                        "shop 10s",
                                        "shop 10x p:",
                                        "shop 1ms p:",
                                        "shop 10s p:*",
                                        "shop 1s p:; shop 2s q:",
                                        "sh\"op 1s p:",
                                        "shop 99h p:"};
    char why[FOLLOWED_ERROR_MAX];
    struct rig r = rig_new(4);

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        why[0] = '\0';
        assert_false(store_set_max_age(r.store, wrong[i], 0, r.now, why));
        assert_true(why[0] != '\0');
    }
    assert_true(followed_has(store_followed(r.store), 0, slice_of("p:1")));
    set_limit(&r, " ; a 100ms p:; b 2m p:1 q:;");
    assert_true(followed_has(store_followed(r.store), 0, slice_of("q:1")));
    assert_false(followed_has(store_followed(r.store), 1, slice_of("q:1")));
    set_limit(&r, "a 1s p:; b db:1 1s q:");
    assert_true(followed_has(store_followed(r.store), 1, slice_of("q:1")));
    assert_false(followed_has(store_followed(r.store), 0, slice_of("q:1")));
    assert_false(followed_has(store_followed(r.store), 1, slice_of("p:1")));
    rig_free(&r);
}

static void a_ticket_of_another_process_is_refused(void **state)
{
    struct follow_report report = {.name = slice_of("shop")};
    struct follow_answer answer;
    struct rig r = rig_new(5);

    (void)state;
    report.ticket = ticket(&r) + 1000;
    assert_int_equal(followed_report(store_followed(r.store), &report, r.now, &answer), FOLLOWED_FOREIGN);
    report.ticket = ticket(&r) - 1000;
    assert_int_equal(followed_report(store_followed(r.store), &report, r.now, &answer), FOLLOWED_FOREIGN);
    report.name = slice_of("shops");
    assert_int_equal(followed_report(store_followed(r.store), &report, r.now, &answer), FOLLOWED_UNKNOWN);
    rig_free(&r);
}

/* ---- the model ---- */

enum { ROWS = 16, TAGS = 3, LOADS = 12, CHANGES = 1 << 16 };

struct change {
    int row;
    int64_t visible_ms;
};

struct load {
    bool under_way;
    int row, version;
    int64_t stores_ms;
};

struct model {
    struct rig rig;
    struct change log[CHANGES]; /* position n is the end of change n - 1 */
    unsigned committed;
    int version[ROWS];
    int64_t changed_ms[ROWS][CHANGES / 16]; /* when each version became visible */
    struct load loads[LOADS];
    /* the command */
    bool runs, slow;
    unsigned from, done;
    int64_t frozen_until_ms, ticket, ticket_needs;
    unsigned answers, misses;
};

static void commit(struct model *m)
{
    int row = (int)roll(&m->rig, ROWS);

    if (m->committed == CHANGES || m->version[row] + 1 == CHANGES / 16)
        return;
    m->log[m->committed++] = (struct change){row, m->rig.now.ms};
    m->changed_ms[row][++m->version[row]] = m->rig.now.ms;
}

static void name_of(int row, char name[16])
{
    snprintf(name, 16, "p:%d", row);
}

static void drop_group(struct rig *r, enum group_kind kind, const char *name)
{
    struct slice word = slice_of(name);

    assert_true(store_drop_groups(
        r->store,
        &(struct group_drop){
            .kind = kind, .names = &word, .len = 1, .now = r->now, .stale_ms = roll(r, 2) == 0 ? LONG : 0}));
}

/* Rows with an odd number are deleted by their tags, and sometimes all of them by their prefix. */
static void deliver(struct model *m, const struct change *c)
{
    char name[16];

    name_of(c->row, name);
    if (roll(&m->rig, 50) == 0) {
        drop_group(&m->rig, GROUP_PREFIX, "p:");
    } else if (c->row % 2 == 1) {
        snprintf(name, sizeof name, "t%d", c->row % TAGS);
        drop_group(&m->rig, GROUP_TAG, name);
    } else if (roll(&m->rig, 2) == 0) {
        invalidate(&m->rig, name);
    } else {
        delete (&m->rig, name);
    }
}

/* The command reads the log, and reports as it should. Sometimes it freezes or dies, and then it misses what
 * is committed until it starts again, or another one takes over that has read everything. */
static void follow(struct model *m)
{
    struct rig *r = &m->rig;

    if (r->now.ms < m->frozen_until_ms)
        return;
    if (!m->runs) {
        m->runs = true;
        m->ticket = 0;
        if (roll(r, 2) == 0)
            m->from = m->done = m->committed;
    }
    if (roll(r, 200) == 0) {
        m->frozen_until_ms = r->now.ms + roll(r, 3 * MAX_AGE);
        m->runs = roll(r, 2) == 0;
        m->slow = roll(r, 2) == 0; /* a large transaction holds up the others */
        return;
    }
    while (m->done < m->committed && roll(r, m->slow ? 40 : 4) < 3)
        deliver(m, &m->log[m->done++]);
    if (m->ticket == 0 && roll(r, 10) == 0) {
        m->ticket = ticket(r);
        m->ticket_needs = m->committed;
    } else if (m->ticket != 0 && m->done >= m->ticket_needs && roll(r, 4) == 0) {
        report(r, m->ticket, m->from, m->done);
        m->ticket = 0;
    }
}

static void store_loaded(struct model *m, struct load *l)
{
    struct rig *r = &m->rig;
    struct store_tags tags = {1, {0}};
    char name[16], tag[16];

    l->under_way = false;
    name_of(l->row, name);
    snprintf(tag, sizeof tag, "t%d", l->row % TAGS);
    tags.tags[0] = group_tag(slice_of(tag));
    put(r, name, l->version, roll(r, 2) == 0 ? 0 : 1 + roll(r, 10 * MAX_AGE), &tags);
    if (roll(r, 3) == 0)
        expire(r, name, roll(r, 2) == 0 ? 0 : 10 * MAX_AGE);
}

static void load_and_store(struct model *m)
{
    for (unsigned i = 0; i < LOADS; i++) {
        struct load *l = &m->loads[i];

        if (l->under_way && m->rig.now.ms >= l->stores_ms)
            store_loaded(m, l);
    }
}

static void begin_load(struct model *m, int row)
{
    struct load *l = &m->loads[roll(&m->rig, LOADS)];

    /* The steps take up to 20 ms. */
    if (!l->under_way)
        *l = (struct load){true, row, m->version[row],
                           m->rig.now.ms +
                               (roll(&m->rig, 3) == 0 ? roll(&m->rig, HALF - 20) : roll(&m->rig, 20))};
}

static void check_age(const struct model *m, int row, int version, const char *reader)
{
    int64_t late = version < m->version[row] ? m->rig.now.ms - m->changed_ms[row][version + 1] : 0;

    if (late > MAX_AGE)
        fail_msg("%s: row %d lacks a change that was committed %lld ms ago", reader, row, (long long)late);
}

static void read_row(struct model *m, int row)
{
    char name[16];
    int version;

    name_of(row, name);
    if (roll(&m->rig, 4) == 0 && (version = get_stale(&m->rig, name)) >= 0)
        check_age(m, row, version, "a reader that accepts stale values");
    if ((version = get(&m->rig, name)) < 0) {
        m->misses++;
        begin_load(m, row);
        return;
    }
    m->answers++;
    check_age(m, row, version, "GET");
}

/* With some seeds, rows change so rarely that most values are not brief. */
static void play(uint64_t seed, unsigned steps)
{
    uint32_t pause = 4u << seed % 6;
    struct model *m = calloc(1, sizeof *m);
    char name[16];

    assert_non_null(m);
    m->rig = rig_new(seed);
    for (unsigned i = 0; i < steps; i++) {
        pass(&m->rig, 1 + roll(&m->rig, 20));
        load_and_store(m);
        if (roll(&m->rig, pause) == 0)
            commit(m);
        follow(m);
        for (int row = 0; row < ROWS; row++)
            if (roll(&m->rig, 3u << row % 8) == 0) /* hidden values of rare rows are not replaced at once */
                read_row(m, row);
        if (roll(&m->rig, 20) == 0) { /* clients that never load anything, such as GETEX */
            name_of((int)roll(&m->rig, ROWS), name);
            expire(&m->rig, name, roll(&m->rig, 2) == 0 ? 0 : 5 * MAX_AGE);
        }
        if (i % 16 == 0)
            store_tick(m->rig.store, 0, m->rig.now, 100);
    }
    assert_true(m->answers > steps / 2); /* hidden keys must not be all that the test sees */
    rig_free(&m->rig);
    free(m);
}

static void no_answer_is_too_old(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= rounds(100); seed++)
        play(seed, 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_hidden_until_the_next_ticket),
        cmocka_unit_test(a_value_after_a_delete_is_brief),
        cmocka_unit_test(kept_tags_and_later_ones_count_too),
        cmocka_unit_test(missing_changes_drop_all_keys),
        cmocka_unit_test(a_log_that_was_set_back_drops_all_keys),
        cmocka_unit_test(wrong_limits_are_refused),
        cmocka_unit_test(a_ticket_of_another_process_is_refused),
        cmocka_unit_test(no_answer_is_too_old),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
