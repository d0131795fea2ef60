/* replication_model_guest.c - a kept key that goes to the joint node and back
 *
 * The key can leave its home three times. Questions and confirmations of all its stays arrive at any later
 * time, also repeatedly, or never. At any time, the joint node can stop serving its guest and retain it.
 *
 * "The joint node" also stands for another node whose script borrows the key, and "granule 0" for the granule
 * of its host. Such a node makes a host when it needs one, so its standby learns of that host later.
 *
 * A fault is the end of the home or of the joint node, with or without a standby, or a home that gives the
 * key up. A standby takes the place of its holder, and has a standby of its own. As long as a standby takes
 * over after each fault, the key must be able to come home, and the joint node to remove its note.
 *
 * Assumed: only one node serves a granule, and an outdated standby cannot take over
 * (replication_model_claim.c). A grant ends before another node serves the key's slot
 * (locations/joint_keys.h). A node that is wrongly declared dead sends nothing that its standby has not
 * confirmed, so it is like one that has crashed. After a crash or a failed move, the joint node keeps granule
 * 0 for so long that the home has got the key back. */
#include "tests/sim_cluster/replication_model.h"

#include <stdint.h>

#define MISTAKES(X)                                                                                          \
    X(NO_MISTAKE, "")                                                                                        \
    X(NO_RETENTION, "the home deletes the item when it sends it")                                            \
    X(SENDS_EARLY, "the home answers before its note is committed, or after losing its lease")               \
    X(SENDS_AGAIN, "the home sends its retained item again if the key is away")                              \
    X(GOT_EARLY, "the joint node confirms before the guest is committed, or after losing its lease")         \
    X(GOT_ANY_STAY, "the joint node's confirmation names no stay")                                           \
    X(BACK_DELETES, "the joint node removes its note when it returns the key")                               \
    X(BACK_ANY_STAY, "the home uses an answer about another stay")                                           \
    X(HOME_EARLY, "the home confirms before the item is committed, or after losing its lease")               \
    X(HOME_ANY_STAY, "the home's confirmation names no stay")                                                \
    X(NOT_WAITING, "the joint node says that a key has never arrived, but still takes the answer")           \
    X(NO_RESTORE, "the home drops the retained item of a key that has never arrived")                        \
    X(ALWAYS_RESTORES, "the home serves its retained item again if the host has gone")                       \
    X(SAME_HOST, "the joint node keeps its host number when its items become invalid")                       \
    X(STANDBY_NEW_HOST, "the standby of the joint node does not answer for the dead host")                   \
    X(GIVES_IN_DOUBT, "the joint node transfers granule 0 soon after a crash or a failed move")              \
    X(GIVES_GUESTS, "the joint node transfers granule 0 while it has the note of a guest")                   \
    X(DROPS_ORPHAN, "the joint node drops a guest whose grant is void")                                      \
    X(SERVES_ORPHAN, "the joint node serves a retained guest again when it gets a new grant")                \
    X(UNKNOWN_HOST, "a script borrows the key before the standby knows its host")                            \
    X(REPLACES_USED, "a node replaces a host for scripts that has a guest")                                  \
    X(REPLACES_IN_DOUBT, "a node replaces a host for scripts soon after a failed move")                      \
    X(ASKS_OTHER_GRANULE, "the home asks the holder of another granule than that of the host")
enum { MISTAKES(MISTAKE_NAME) };

enum { STAYS = 3 };
enum { NOTHING, CURRENT, OLD };

/* What a node writes into its journal. */
struct share {
    uint8_t item;
    uint8_t stay; /* the note that the key is away, or a guest; 0: none */
};

struct answer {
    enum __attribute__((packed)) { NO_ANSWER, ITEM, NEVER_ARRIVED, NOT_THE_HOST } says;
    uint8_t item, stay;
    bool is_withheld;
};

struct visit {
    uint8_t mistake, faults;
    struct share home, homes_standby, joint, joints_standby;
    uint8_t stays;
    uint8_t lost_stays; /* the stays whose host is not the present one, with one bit for each */
    uint8_t got;        /* the stays that the joint node has confirmed */
    bool guest_is_served;
    bool waits; /* the joint node waits for an answer to JOIN */
    enum __attribute__((packed)) { NO_QUESTION, AWAITED, ABANDONED, OF_LOST_HOST } question;
    struct answer join, back;
    bool join_has_grant;
    bool host_is_new; /* the standby has no manifest with the present host yet */
    bool may_be_lost;
};

static bool home_serves(const struct visit *v)
{
    return v->home.stay == 0;
}

static bool home_settles(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    v->homes_standby = v->home;
    v->join.is_withheld = false;
    return true;
}

static bool joint_settles(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    v->joints_standby = v->joint;
    v->got |= (uint8_t)(1U << v->joint.stay & ~1U);
    v->back.is_withheld = v->host_is_new = false;
    return true;
}

static bool client_writes(void *state, unsigned at_home)
{
    struct visit *v = state;
    uint8_t *copies[] = {&v->home.item,           &v->homes_standby.item, &v->joint.item,
                         &v->joints_standby.item, &v->join.item,          &v->back.item};

    if (at_home ? !home_serves(v) : !v->guest_is_served)
        return false;
    for (unsigned i = 0; i < sizeof copies / sizeof *copies; i++)
        *copies[i] = *copies[i] == NOTHING ? NOTHING : OLD;
    (at_home ? &v->home : &v->joint)->item = CURRENT;
    return at_home ? home_settles(v, 0) : joint_settles(v, 0);
}

/* ---- the way to the joint node ---- */

static bool joint_asks(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->waits || v->guest_is_served || v->stays == STAYS || (v->host_is_new && v->mistake != UNKNOWN_HOST))
        return false;
    v->question = AWAITED;
    return v->waits = true;
}

static bool join_fails(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->question == AWAITED)
        v->question = ABANDONED;
    v->join = (struct answer){0};
    v->waits = v->join_has_grant = false;
    return true;
}

static bool home_sends(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->question == NO_QUESTION || v->stays == STAYS || (!home_serves(v) && v->mistake != SENDS_AGAIN))
        return false;
    v->home.stay = ++v->stays;
    v->lost_stays |= (uint8_t)((v->question == OF_LOST_HOST) << v->stays);
    if (v->question == AWAITED) {
        v->join = (struct answer){ITEM, v->home.item, v->stays, v->mistake != SENDS_EARLY};
        v->join_has_grant = true;
    }
    if (v->mistake == NO_RETENTION)
        v->home.item = NOTHING;
    v->question = NO_QUESTION;
    return true;
}

static bool guest_arrives(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->join.says == NO_ANSWER || v->join.is_withheld)
        return false;
    v->joint = (struct share){v->join.item, v->join.stay};
    v->guest_is_served = v->join_has_grant;
    v->got |= (uint8_t)((v->mistake == GOT_EARLY) << v->joint.stay);
    return join_fails(v, 0);
}

static bool home_drops(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    v->home.item = NOTHING;
    return !home_serves(v) && (v->mistake == GOT_ANY_STAY ? v->got != 0 : v->got >> v->home.stay & 1);
}

/* ---- the way back ---- */

static bool joint_returns(void *state, unsigned variant)
{
    struct visit *v = state;
    uint8_t stay = (uint8_t)(variant + 1);

    if (stay > v->stays)
        return false;
    v->back = (struct answer){.stay = stay, .is_withheld = true};
    if ((v->lost_stays >> stay & 1) || v->mistake == ASKS_OTHER_GRANULE) {
        v->back.says = NOT_THE_HOST;
    } else if (v->joint.stay == stay) {
        v->back.says = ITEM;
        v->back.item = v->joint.item;
        v->guest_is_served = false;
        if (v->mistake == BACK_DELETES)
            v->joint = (struct share){0};
    } else {
        v->back.says = NEVER_ARRIVED;
        return !v->waits || v->mistake == NOT_WAITING;
    }
    return true;
}

static bool key_comes_home(void *state, unsigned variant)
{
    struct visit *v = state;
    bool restores = v->back.says == NEVER_ARRIVED
                        ? v->mistake != NO_RESTORE
                        : v->back.says == NOT_THE_HOST && v->mistake == ALWAYS_RESTORES;

    (void)variant;
    if (v->back.says == NO_ANSWER || v->back.is_withheld || home_serves(v) ||
        (v->back.stay != v->home.stay && v->mistake != BACK_ANY_STAY))
        return false;
    v->home = (struct share){.item = restores ? v->home.item : v->back.item};
    v->back = (struct answer){0};
    return true;
}

/* The confirmation of the home, and its word that an orphan is not away, say the same. */
static bool stay_is_over(const struct visit *v, unsigned stay)
{
    return stay != 0 && v->home.stay != stay && (v->homes_standby.stay != stay || v->mistake == HOME_EARLY);
}

static bool joint_drops(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (!stay_is_over(v, v->mistake == HOME_ANY_STAY ? v->joint.stay != 0 : v->joint.stay))
        return false;
    v->joint = (struct share){0};
    v->guest_is_served = false;
    return true;
}

/* ---- grants, granule 0 and crashes ---- */

static bool grant_ends(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->mistake == DROPS_ORPHAN)
        v->joint = (struct share){0};
    v->join_has_grant = false;
    v->guest_is_served = v->mistake == SERVES_ORPHAN && v->joint.stay != 0;
    return true;
}

static void take_new_host(struct visit *v)
{
    v->lost_stays = (uint8_t)((2U << v->stays) - 2);
    if (v->question != NO_QUESTION)
        v->question = OF_LOST_HOST;
    v->host_is_new = true;
}

static bool is_in_doubt(const struct visit *v)
{
    return v->question != NO_QUESTION || v->home.stay != 0 || v->homes_standby.stay != 0;
}

/* Unlike after a transfer, the node keeps its standby, which may still have the note of an earlier guest. */
static bool host_is_replaced(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->waits || (v->joint.stay != 0 ? v->mistake != REPLACES_USED
                                        : is_in_doubt(v) && v->mistake != REPLACES_IN_DOUBT))
        return false;
    v->joint = (struct share){0};
    v->guest_is_served = false;
    take_new_host(v);
    return true;
}

/* Another node serves granule 0 from now on, with what its standby has. */
static void change_joint(struct visit *v, struct share share, bool new_host)
{
    v->joint = v->joints_standby = share;
    v->guest_is_served = false;
    if (v->back.is_withheld)
        v->back = (struct answer){0};
    join_fails(v, 0);
    if (new_host)
        take_new_host(v);
}

static bool joint_gives(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (v->waits ||
        (v->joint.stay != 0 ? v->mistake != GIVES_GUESTS : is_in_doubt(v) && v->mistake != GIVES_IN_DOUBT))
        return false;
    change_joint(v, (struct share){0}, true);
    return true;
}

static bool joint_ends(void *state, unsigned has_standby)
{
    struct visit *v = state;

    if (has_standby)
        change_joint(v, v->joints_standby, v->host_is_new || v->mistake == STANDBY_NEW_HOST);
    else
        change_joint(v, (struct share){0}, v->mistake != SAME_HOST);
    v->may_be_lost = v->may_be_lost || !has_standby;
    return v->faults-- > 0;
}

static bool home_ends(void *state, unsigned has_standby)
{
    struct visit *v = state;

    v->home = v->homes_standby = has_standby ? v->homes_standby : (struct share){0};
    if (v->join.is_withheld)
        v->join = (struct answer){0};
    grant_ends(v, 0);
    v->may_be_lost = v->may_be_lost || !has_standby;
    return v->faults-- > 0;
}

static bool home_gives_up(void *state, unsigned variant)
{
    struct visit *v = state;

    (void)variant;
    if (home_serves(v))
        return false;
    v->home = (struct share){0};
    grant_ends(v, 0);
    v->may_be_lost = true;
    return v->faults-- > 0;
}

/* ---- the rules ---- */

static const char *judge(void *state)
{
    const struct visit *v = state;

    if (home_serves(v) && v->guest_is_served)
        return "two nodes serve the key";
    if ((home_serves(v) && v->home.item == OLD) || (v->guest_is_served && v->joint.item == OLD))
        return "a client reads an old value";
    if (home_serves(v) && v->home.item == NOTHING && !v->may_be_lost)
        return "the key is lost";
    return NULL;
}

static bool promises(const void *state)
{
    const struct visit *v = state;

    return !v->may_be_lost;
}

static bool has_recovered(const void *state)
{
    const struct visit *v = state;

    return home_serves(v) && v->joint.stay == 0;
}

static void start(void *state, unsigned mistake, unsigned faults)
{
    struct visit *v = state;

    *v = (struct visit){.mistake = (uint8_t)mistake, .faults = (uint8_t)faults};
    v->home.item = v->homes_standby.item = CURRENT;
}

static const struct model_step steps[] = {
    {client_writes, 2, "a client writes at the joint node (0) or the home (1)", false},
    {home_settles, 1, "the home's changes are committed", false},
    {joint_settles, 1, "the joint node's changes are committed", false},
    {joint_asks, 1, "the joint node asks for the key", false},
    {join_fails, 1, "the move to the joint node fails", false},
    {home_sends, 1, "the home sends the item", false},
    {guest_arrives, 1, "the guest arrives", false},
    {home_drops, 1, "the home drops its retained item", false},
    {joint_returns, STAYS, "the joint node is asked to return the key of a stay", false},
    {key_comes_home, 1, "its answer arrives", false},
    {joint_drops, 1, "the joint node hears that the key is not away", false},
    {grant_ends, 1, "the grant becomes void", false},
    {joint_gives, 1, "the joint node transfers granule 0", false},
    {host_is_replaced, 1, "the node takes another host for scripts", false},
    {joint_ends, 2, "the joint node ends without (0) or with (1) a standby", true},
    {home_ends, 2, "the home ends without (0) or with (1) a standby", true},
    {home_gives_up, 1, "the home gives the key up", true},
    {0}};

static const char *const mistakes[] = {MISTAKES(MISTAKE_TEXT) NULL};

const struct model guest_model = {.size = sizeof(struct visit),
                                  .start = start,
                                  .steps = steps,
                                  .judge = judge,
                                  .promises = promises,
                                  .has_recovered = has_recovered,
                                  .mistakes = mistakes};
