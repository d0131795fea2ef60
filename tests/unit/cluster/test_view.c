/* test_view.c - tests that views contain the right data, and live as long as a thread reads them */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <pthread.h>

#include "cluster/members/message.h"
#include "cluster/view.h"

static uint64_t rng;

static uint64_t roll(void)
{
    rng ^= rng << 13;
    rng ^= rng >> 7;
    return rng ^= rng << 17;
}

static void draw_member(struct view_member *m)
{
    static const char *const zones[] = {"a", "b", "eu-west/1:c", ""};
    static const char *const hosts[] = {"", "cache-1.example.net", "n_2"};

    *m = (struct view_member){.incarnation = roll(), .weight = 100, .ip_bytes = roll() % 4 == 0 ? 16 : 4};
    for (size_t i = 0; i < NODE_ID_BYTES; i++)
        m->id.bytes[i] = (uint8_t)(roll() >> 32);
    for (size_t i = 0; i < m->ip_bytes; i++)
        m->ip[i] = (uint8_t)(roll() >> 32);
    m->cluster_port = (uint16_t)roll();
    m->client_port = (uint16_t)roll();
    m->port = (uint16_t)roll();
    m->memcache_port = (uint16_t)roll();
    m->link_port = (uint16_t)roll();
    m->zone = zones[roll() % 4];
    m->hostname = hosts[roll() % 3];
}

static struct view_parts parts_of(const struct view_member *members, size_t count)
{
    return (struct view_parts){.cluster = "0123456789abcde",
                               .epoch = 41,
                               .rules = {GRANULES_DEFAULT, HEADROOM_DEFAULT},
                               .members = members,
                               .member_count = count};
}

static const struct view *view_of(const struct view_member *members, size_t count)
{
    struct view_parts parts = parts_of(members, count);
    enum view_fault fault;
    const struct view *view = view_new(&parts, &fault);

    assert_non_null(view);
    assert_int_equal(fault, VIEW_OK);
    view_check(view);
    return view;
}

static unsigned slots_of(const struct view *view, uint16_t member)
{
    unsigned count = 0;

    for (unsigned slot = 0; slot < SLOTS; slot++)
        count += view->holder[granule_of_slot(slot, view->rules.granules)] == member;
    return count;
}

/* ---- building ---- */

static void members_are_sorted_and_copied(void **state)
{
    struct view_member members[20];
    const struct view *view, *reversed;
    char zone[] = "mine";

    (void)state;
    for (size_t i = 0; i < 20; i++)
        draw_member(&members[i]);
    members[3].zone = zone;
    view = view_of(members, 20);
    for (size_t i = 0; i < 10; i++) {
        struct view_member m = members[i];

        members[i] = members[19 - i];
        members[19 - i] = m;
    }
    reversed = view_of(members, 20);
    assert_true(view->hash == reversed->hash);
    zone[0] = 'X';
    for (size_t i = 0; i < 20; i++) {
        const struct view_member *m = &view->members[view_find(view, &members[i].id)];

        assert_memory_equal(&m->id, &members[i].id, sizeof m->id);
        assert_true(m->incarnation == members[i].incarnation && m->port == members[i].port);
        assert_string_equal(m->zone, members[i].zone == zone ? "mine" : members[i].zone);
    }
    members[0].id.bytes[7] ^= 1;
    assert_int_equal(view_find(view, &members[0].id), NOBODY);
    assert_memory_equal(view->holder, reversed->holder, view->rules.granules * sizeof *view->holder);
    view_unpin(&view);
    view_unpin(&reversed);
    assert_null(view);
    view_unpin(&view); /* a NULL pointer is allowed */
}

static void a_previous_view_does_not_change_the_owners(void **state)
{
    struct view_member members[3];
    struct view_parts parts;
    const struct view *previous = NULL;
    enum view_fault fault;

    (void)state;
    for (size_t i = 0; i < 3; i++) {
        draw_member(&members[i]);
        members[i].state = VIEW_ACTIVE;
        members[i].weight = 1;
    }
    parts = parts_of(members, 3);
    for (int step = 0; step < 8; step++) {
        const struct view *fresh, *next;

        switch (step) {
        case 1: members[0].incarnation++; break;
        case 2: members[0].weight++; break;
        case 3: members[0].id.bytes[NODE_ID_BYTES - 1] ^= 1; break;
        case 4: parts.rules.headroom = 0; break;
        case 5: parts.rules.granules *= 2; break;
        case 6: parts.member_count--; break;
        case 7: members[0].state = VIEW_LEAVING; break;
        }
        parts.previous = NULL;
        assert_non_null(fresh = view_new(&parts, &fault));
        parts.previous = previous;
        assert_non_null(next = view_new(&parts, &fault));
        assert_memory_equal(fresh->owner, next->owner, parts.rules.granules * sizeof *next->owner);
        view_unpin(&fresh);
        view_unpin(&previous);
        previous = next;
    }
    view_unpin(&previous);
}

static void the_hash_includes_every_field(void **state)
{
    struct view_member members[3];
    const struct view *views[12];
    struct view_parts parts;
    enum view_fault fault;
    size_t n = 0;

    (void)state;
    for (size_t i = 0; i < 3; i++)
        draw_member(&members[i]);
    members[0].zone = "z";
    views[n++] = view_of(members, 3);
#define CHANGED(what)                                                                                        \
    do {                                                                                                     \
        struct view_member saved[3];                                                                         \
        memcpy(saved, members, sizeof saved);                                                                \
        parts = parts_of(members, 3);                                                                        \
        what;                                                                                                \
        views[n++] = view_new(&parts, &fault);                                                               \
        memcpy(members, saved, sizeof saved);                                                                \
    } while (0)
    CHANGED(parts.cluster[15] = 1);
    CHANGED(parts.rules.granules = 2048);
    CHANGED(parts.rules.headroom++);
    CHANGED(parts.member_count--);
    CHANGED(members[1].incarnation++);
    CHANGED(members[1].state = VIEW_LEAVING);
    CHANGED(members[1].weight++);
    CHANGED(members[1].memcache_port++);
    CHANGED(members[1].ip[3]++);
    CHANGED(members[0].zone = "y");
    CHANGED(members[2].hostname = "other");
#undef CHANGED
    assert_int_equal(n, 12);
    for (size_t i = 0; i < n; i++) {
        assert_non_null(views[i]);
        for (size_t j = 0; j < i; j++)
            assert_true(views[i]->hash != views[j]->hash);
    }
    for (size_t i = 0; i < n; i++)
        view_unpin(&views[i]);
}

static enum view_fault fault_of(const struct view_parts *parts)
{
    enum view_fault fault = VIEW_OK;

    assert_null(view_new(parts, &fault));
    return fault;
}

static void invalid_views_are_refused(void **state)
{
    struct view_member members[3] = {0}, good[3];
    uint16_t holders[64] = {0};
    struct view_parts parts = parts_of(members, 3);
    const struct view *view;
    char long_name[HOSTNAME_MAX + 2];

    (void)state;
    memset(long_name, 'a', sizeof long_name);
    long_name[sizeof long_name - 1] = '\0';
    for (size_t i = 0; i < 3; i++)
        draw_member(&good[i]);
    memcpy(members, good, sizeof good);
    parts.rules.granules = 1000;
    assert_int_equal(fault_of(&parts), VIEW_BAD_RULES);
    parts.rules.granules = 32;
    assert_int_equal(fault_of(&parts), VIEW_BAD_RULES);
    parts.rules = (struct placement_rules){64, HEADROOM_MAX + 1};
    assert_int_equal(fault_of(&parts), VIEW_BAD_RULES);
    parts.rules = (struct placement_rules){64, 50};
    members[1].id = members[2].id;
    assert_int_equal(fault_of(&parts), VIEW_TWICE);
    memcpy(members, good, sizeof good);
    members[1].ip_bytes = 5;
    assert_int_equal(fault_of(&parts), VIEW_BAD_MEMBER);
    memcpy(members, good, sizeof good);
    members[1].zone = "a b";
    assert_int_equal(fault_of(&parts), VIEW_BAD_MEMBER);
    members[1].zone = long_name + sizeof long_name - 2 - ZONE_MAX;
    assert_int_equal(fault_of(&parts), VIEW_BAD_MEMBER);
    memcpy(members, good, sizeof good);
    members[1].hostname = "a\n";
    assert_int_equal(fault_of(&parts), VIEW_BAD_MEMBER);
    members[1].hostname = long_name;
    assert_int_equal(fault_of(&parts), VIEW_BAD_MEMBER);
    long_name[HOSTNAME_MAX] = '\0';
    view = view_of(members, 3); /* the longest host name that is allowed */
    view_unpin(&view);
    memcpy(members, good, sizeof good);

    parts.holders = holders;
    holders[5] = 3;
    assert_int_equal(fault_of(&parts), VIEW_BAD_HOLDER);
    members[0].state = VIEW_FAILED;
    holders[5] = 0;
    assert_int_equal(fault_of(&parts), VIEW_BAD_HOLDER);
}

static void a_view_without_members_serves_nothing(void **state)
{
    const struct view *view = view_of(NULL, 0);

    (void)state;
    assert_int_equal(slots_of(view, NOBODY), SLOTS);
    view_unpin(&view);
}

/* A new node owns granules at once, but holds them only when the parts say so. A leaving node holds its
 * granules until the end. */
static void holders_come_from_the_table(void **state)
{
    struct view_member members[4] = {0};
    struct view_parts parts = parts_of(members, 4);
    uint16_t holders[GRANULES_DEFAULT];
    const struct view *view;
    enum view_fault fault;

    (void)state;
    for (size_t i = 0; i < 4; i++)
        draw_member(&members[i]);
    members[1].state = VIEW_LEAVING;
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++)
        holders[g] = g % 4 == 3 ? NOBODY : (uint16_t)(g % 2);
    parts.holders = holders;
    view = view_new(&parts, &fault);
    assert_non_null(view);
    view_check(view);
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        uint16_t holder = holders[g] == NOBODY ? NOBODY : view_find(view, &members[holders[g]].id);

        assert_int_equal(view->holder[g], holder);
        assert_int_not_equal(view->owner[g], view_find(view, &members[1].id));
    }
    assert_true(view->moving > GRANULES_DEFAULT / 2);
    view_unpin(&view);
}

/* ---- several threads ---- */

static void *read_and_unpin(void *arg)
{
    const struct view *view = arg;

    view_check(view);
    for (int i = 0; i < 1000; i++) {
        const struct view *mine = view_pin(view);
        view_unpin(&mine);
    }
    view_unpin(&view);
    return NULL;
}

static void the_last_unpin_frees_the_view(void **state)
{
    struct view_member members[3];
    const struct view *view;
    pthread_t threads[4];

    (void)state;
    for (size_t i = 0; i < 3; i++)
        draw_member(&members[i]);
    view = view_of(members, 3);
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_and_unpin, (void *)(uintptr_t)view_pin(view)),
                         0);
    view_unpin(&view);
    for (int i = 0; i < 4; i++)
        pthread_join(threads[i], NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_are_sorted_and_copied),
        cmocka_unit_test(a_previous_view_does_not_change_the_owners),
        cmocka_unit_test(the_hash_includes_every_field),
        cmocka_unit_test(invalid_views_are_refused),
        cmocka_unit_test(a_view_without_members_serves_nothing),
        cmocka_unit_test(holders_come_from_the_table),
        cmocka_unit_test(the_last_unpin_frees_the_view),
    };

    rng = 88172645463325252;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
