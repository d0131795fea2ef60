/* test_joint_keys.c - a key that the joint node borrows is never served by two nodes.
 *
 * A random game with a home and a joint node. Messages between them are lost, delayed and overtake each
 * other, the home believes at any time that the joint node has gone, and both may stand still. After each
 * step, at most one of them may serve each key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/nodes/locations/joint_keys.h"

enum { KEYS = 3, MESSAGES = 6, GRANT_MS = 100, STEPS = 200000, SILENCE_MS = 300 };

static const struct node_id home_id = {{1}}, joint_id = {{2}};
static const char *const names[KEYS] = {"a", "b", "c"};

enum what { NOTHING, ASKS, GIVES, CALLS_BACK, RETURNS };

struct message {
    enum what what;
    int key; /* -1: none, only the grant is renewed */
    struct joint_keys_grant grant;
    struct clock_sample sent;
    uint64_t number;
    enum joint_keys_return answer;
    bool refused;
};

struct game {
    struct joint_keys *home, *joint;
    int64_t ms;
    uint64_t rng;
    struct message messages[MESSAGES];
    uint64_t served_by_joint, came_home, given_up;
};

static unsigned roll(struct game *g, unsigned sides)
{
    g->rng = g->rng * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(g->rng >> 33) % sides;
}

static struct clock_sample moment(const struct game *g)
{
    struct clock_sample now;

    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        now.us[c] = g->ms * 1000;
    return now;
}

static instant steady(const struct game *g)
{
    return (instant){g->ms};
}

static struct slice name_of(int key)
{
    return slice_of(names[key]);
}

/* The asking node learns that there will be no answer. */
static void lose(struct game *g, struct message *m)
{
    if (m->what == CALLS_BACK || m->what == RETURNS)
        joint_keys_on_not_back(g->home, 0, name_of(m->key), false, steady(g));
    else if (m->what != NOTHING && m->key >= 0)
        (void)joint_keys_arrives(g->joint, 0, name_of(m->key), &home_id, 0, false, 0, steady(g));
    m->what = NOTHING;
}

static void send(struct game *g, struct message m)
{
    unsigned at = 0;

    while (at < MESSAGES && g->messages[at].what != NOTHING)
        at++;
    if (at < MESSAGES)
        g->messages[at] = m;
    else
        lose(g, &m);
}

/* ---- the steps ---- */

static void ask(struct game *g)
{
    int key = (int)roll(g, KEYS + 1) - 1;

    if (key < 0 || joint_keys_asks(g->joint, 0, name_of(key), &home_id, 1))
        send(g, (struct message){.what = ASKS, .key = key, .sent = moment(g)});
}

static void give(struct game *g, struct message m)
{
    struct node_id recipient;
    enum joint_keys_place place;

    m.what = GIVES;
    m.refused = !joint_keys_give_grant(g->home, &joint_id, joint_keys_process(g->joint), steady(g), GRANT_MS,
                                       &m.grant);
    if (!m.refused && m.key >= 0) {
        place = joint_keys_place(g->home, 0, name_of(m.key), &recipient);
        m.refused = place == JOINT_KEYS_COMES_BACK ||
                    !joint_keys_leaves(g->home, 0, name_of(m.key), &joint_id, m.grant.number, 0, KEYS, 0);
    }
    send(g, m);
}

static void take(struct game *g, const struct message *m)
{
    bool fresh = !m->refused && joint_keys_heard(g->joint, &home_id, &m->grant, &m->sent);

    if (m->key >= 0)
        (void)joint_keys_arrives(g->joint, 0, name_of(m->key), &home_id, m->grant.number, fresh, 0,
                                 steady(g));
}

struct calling {
    struct joint_keys_back back; /* must be the first member */
    struct message message;
};

static bool call_one(struct joint_keys_back *back, uint8_t db, struct slice name, uint64_t number)
{
    struct calling *c = (struct calling *)back;

    (void)db;
    c->message = (struct message){.what = CALLS_BACK, .key = name.data[0] - 'a', .number = number};
    return true;
}

static void call_back(struct game *g)
{
    struct calling c = {.back = {.visit = call_one}};

    if (roll(g, 4) == 0)
        joint_keys_want_back(g->home, 0, name_of((int)roll(g, KEYS)));
    if (joint_keys_next_back(g->home, &c.back, 1) > 0)
        send(g, c.message);
}

static void give_back(struct game *g, struct message m)
{
    m.what = RETURNS;
    m.answer = joint_keys_return(g->joint, 0, name_of(m.key), m.number, steady(g));
    if (m.answer == RETURN_NOW)
        joint_keys_forget(g->joint, 0, name_of(m.key));
    send(g, m);
}

static void take_back(struct game *g, const struct message *m)
{
    if (m->answer == RETURN_LATER) {
        joint_keys_on_not_back(g->home, 0, name_of(m->key), false, steady(g));
        return;
    }
    joint_keys_on_back(g->home, 0, name_of(m->key), m->number);
    g->came_home++;
}

static enum presence perhaps(void *arg, const struct node_id *recipient)
{
    (void)recipient;
    return roll(arg, 2) == 0 ? NODE_HAS_GONE : NODE_IS_PRESENT;
}

static void deliver(struct game *g)
{
    struct message *at = &g->messages[roll(g, MESSAGES)], m = *at;

    at->what = NOTHING;
    switch (m.what) {
    case NOTHING: break;
    case ASKS: give(g, m); break;
    case GIVES: take(g, &m); break;
    case CALLS_BACK: give_back(g, m); break;
    case RETURNS: take_back(g, &m);
    }
}

static void check(struct game *g)
{
    struct clock_sample now = moment(g);

    for (int key = 0; key < KEYS; key++) {
        struct node_id recipient;
        bool here = joint_keys_place(g->home, 0, name_of(key), &recipient) == JOINT_KEYS_HOME;
        bool there = joint_keys_guest(g->joint, 0, name_of(key), &home_id, &now) == GUEST_HERE;

        assert_false(here && there);
        g->served_by_joint += there;
    }
}

static void one_node_serves_each_key(void **state)
{
    struct game g = {.home = joint_keys_new(), .joint = joint_keys_new(), .ms = 1000, .rng = 1};

    (void)state;
    for (unsigned step = 0; step < STEPS; step++) {
        switch (roll(&g, 12)) {
        case 0: g.ms += 1 + roll(&g, 3); break;
        case 1: g.ms += roll(&g, 20) == 0 ? roll(&g, 2 * GRANT_MS) : 0; break;
        case 2: lose(&g, &g.messages[roll(&g, MESSAGES)]); break;
        case 3: call_back(&g); break;
        case 4:
            g.given_up += joint_keys_give_up(g.home, perhaps, NULL, &g, steady(&g), (span){SILENCE_MS});
            break;
        case 5:
        case 6: ask(&g); break;
        default: deliver(&g);
        }
        check(&g);
    }
    /* the game was no idle one */
    assert_true(g.served_by_joint > STEPS / 20 && g.came_home > 100 && g.given_up > 10);
    joint_keys_free(&g.home);
    joint_keys_free(&g.joint);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_node_serves_each_key)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
