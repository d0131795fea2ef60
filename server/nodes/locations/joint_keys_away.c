/* joint_keys_away.c - the keys of this node that the joint node serves. */
#include "server/nodes/locations/joint_keys_inside.h"

#include <stdlib.h>

#include <utlist.h>

#include "server/base/check.h"

enum { MARGIN_MS = 20 /* a home waits longer than it has said: by a quarter, and by this time */ };

static struct away *find_away(const struct joint_keys *j, uint8_t db, struct slice name)
{
    uint8_t id[1 + STORE_KEY_MAX];
    size_t len = joint_keys_make_id(id, db, name);
    struct away *a;

    HASH_FIND(hh, j->away, id, len, a);
    return a;
}

static void set_lapsed(struct away *a, bool is_lapsed)
{
    CHECK(a->recipient->lapsed >= a->is_lapsed);
    a->recipient->lapsed = a->recipient->lapsed - a->is_lapsed + is_lapsed;
    a->is_lapsed = is_lapsed;
}

static void take_out(struct joint_keys *j, struct away *a)
{
    set_lapsed(a, false);
    CHECK(a->comes_back || !a->asked);
    CHECK(a->recipient->keys > 0 && a->recipient->wanted >= a->comes_back);
    if (a->comes_back && !a->asked)
        DL_DELETE(j->wanted[stay_kind_of(a->host)], a);
    HASH_DEL(j->away, a);
    DL_DELETE2(j->stretches[a->place >> STRETCH_BITS], a, before, behind);
    atomic_fetch_add(&j->returns, 1);
    a->recipient->wanted -= a->comes_back;
    a->recipient->keys--;
    joint_keys_count(j, &j->away_len, a->id, a->len, (uint32_t)-1);
}

void joint_keys_drop_away(struct joint_keys *j, struct away *a)
{
    take_out(j, a);
    free(a);
}

static void lose(struct joint_keys *j, struct away *a)
{
    take_out(j, a);
    a->next = j->lost;
    j->lost = a;
}

size_t joint_keys_each_lost(struct joint_keys *j, void (*visit)(void *arg, uint8_t db, struct slice name),
                            void *arg)
{
    struct away *a = NULL, *next;
    size_t keys = 0;

    if (atomic_load(&j->lost) != NULL) {
        LOCKED(&j->lock);

        a = atomic_exchange(&j->lost, NULL);
    }
    for (; a != NULL; a = next, keys++) {
        next = a->next;
        if (visit != NULL)
            visit(arg, a->id[0], joint_keys_name_in(a->id, a->len));
        free(a);
    }
    return keys;
}

static void want_back(struct joint_keys *j, struct away *a)
{
    if (a == NULL || a->comes_back)
        return;
    a->comes_back = true;
    a->recipient->wanted++;
    CHECK(!a->asked && a->recipient->wanted <= a->recipient->keys);
    DL_APPEND(j->wanted[stay_kind_of(a->host)], a);
}

static void leave_without_recipient(struct joint_keys *j, struct away *a)
{
    set_lapsed(a, false);
    want_back(j, a);
    a->recipient->keys--;
    a->recipient->wanted--;
    a->recipient = &j->no_recipient;
    a->recipient->keys++;
    a->recipient->wanted++;
}

/* The joint node has lost its keys of this node: from now on, this node serves them again, as missing. */
static size_t give_up(struct joint_keys *j, struct recipient *r)
{
    struct away *a, *next;
    size_t keys = r->keys;

    for (a = j->away; a != NULL; a = next) {
        next = a->hh.next;
        if (a->recipient == r && a->host != 0)
            leave_without_recipient(j, a);
        else if (a->recipient == r)
            lose(j, a);
    }
    CHECK(r->keys == 0 && r->wanted == 0);
    r->since = j->number + 1;
    r->lost = false;
    return keys;
}

/* Returns the record of this joint node, or an unused one. */
static struct recipient *recipient_of(struct joint_keys *j, const struct node_id *id, instant now)
{
    struct recipient *unused = NULL;

    for (struct recipient *r = j->recipients; r < j->recipients + RECIPIENTS_MAX; r++) {
        if (r->since != 0 && node_id_equals(&r->id, id))
            return r;
        if (r->keys == 0 && !is_before(now, r->until))
            unused = r;
    }
    if (unused != NULL)
        *unused = (struct recipient){.id = *id, .since = j->number + 1};
    return unused;
}

bool joint_keys_give_grant(struct joint_keys *j, const struct node_id *recipient, uint64_t process,
                           instant now, uint32_t ms, struct joint_keys_grant *grant)
{
    instant until = after(now, (span){ms + ms / 4 + MARGIN_MS});
    LOCKED(&j->lock);
    struct recipient *r = recipient_of(j, recipient, now);
    bool may = r != NULL && ((r->process == process && !r->lost) || !is_before(now, r->until));

    if (may && (r->process != process || r->lost)) {
        give_up(j, r);
        r->process = process;
    }
    may = may && r->lapsed == 0;
    if (may && is_before(r->until, until))
        r->until = until;
    if (may)
        r->heard = now;
    if (may)
        *grant = (struct joint_keys_grant){
            .process = j->process, .since = r->since, .number = ++j->number, .ms = ms};
    return may;
}

enum joint_keys_place joint_keys_place(struct joint_keys *j, uint8_t db, struct slice name,
                                       struct node_id *recipient)
{
    enum joint_keys_place place = JOINT_KEYS_HOME;
    const struct away *a;
    LOCKED(&j->lock);

    if ((a = find_away(j, db, name)) != NULL) {
        place = a->comes_back || a->recipient->lost ? JOINT_KEYS_COMES_BACK : JOINT_KEYS_AWAY;
        *recipient = a->recipient->id;
    }
    return place;
}

/* Returns NULL if memory is short. */
static struct away *add_away(struct joint_keys *j, uint8_t db, struct slice name, const struct away *fields)
{
    struct away *a = malloc(sizeof *a + 1 + name.len);

    if (a == NULL)
        return NULL;
    *a = *fields;
    a->len = joint_keys_make_id(a->id, db, name);
    HASH_ADD_KEYPTR(hh, j->away, a->id, a->len, a);
    if (a->hh.tbl == NULL) {
        free(a);
        return NULL;
    }
    DL_APPEND2(j->stretches[a->place >> STRETCH_BITS], a, before, behind);
    a->recipient->keys++;
    joint_keys_count(j, &j->away_len, a->id, a->len, 1);
    return a;
}

bool joint_keys_take_over(struct joint_keys *j, uint8_t db, struct slice name, uint64_t host, uint64_t number,
                          uint64_t place)
{
    struct away fields = {
        .recipient = &j->no_recipient, .number = number, .host = host, .place = (uint32_t)place};
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a != NULL) /* from an earlier time in which this node served the slot */
        joint_keys_drop_away(j, a);
    want_back(j, a = add_away(j, db, name, &fields));
    return a != NULL;
}

/* Notes that a key is at the joint node now. Returns false if it has to stay here. */
bool joint_keys_leaves(struct joint_keys *j, uint8_t db, struct slice name, const struct node_id *recipient,
                       uint64_t number, uint64_t place, size_t most, uint64_t host)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);
    struct recipient *r = j->recipients;

    if (a != NULL) {                   /* the joint node has lost the answer with the item */
        if (a->host != 0 || host != 0) /* the item may be retained, here or there */
            want_back(j, a);
        if (a->comes_back || !node_id_equals(&a->recipient->id, recipient))
            return false;
        a->number = number > a->number ? number : a->number;
        return true;
    }
    while (r < j->recipients + RECIPIENTS_MAX && (r->since == 0 || !node_id_equals(&r->id, recipient)))
        r++;
    if (r == j->recipients + RECIPIENTS_MAX) /* this took longer than its grant, and its place was needed */
        return false;
    return !j->is_shut && HASH_COUNT(j->away) < most &&
           add_away(j, db, name,
                    &(struct away){
                        .recipient = r, .number = number, .host = host, .place = (uint32_t)place}) != NULL;
}

uint64_t joint_keys_scan_away(struct joint_keys *j, uint8_t db, uint64_t from, uint64_t to, size_t most,
                              void (*visit)(void *arg, uint8_t db, struct slice name), void *arg)
{
    size_t seen = 0;
    LOCKED(&j->lock);

    for (uint64_t i = from >> STRETCH_BITS; i < STRETCHES && (to == 0 || i << STRETCH_BITS < to); i++) {
        if (seen > most)
            return i << STRETCH_BITS;
        for (const struct away *a = j->stretches[i]; a != NULL; a = a->behind) {
            if (a->place < from || (to != 0 && a->place >= to))
                continue;
            seen++;
            if (a->id[0] == db)
                visit(arg, db, joint_keys_name_in(a->id, a->len));
        }
    }
    return to;
}

uint64_t joint_keys_returns(const struct joint_keys *j)
{
    return atomic_load(&j->returns);
}

void joint_keys_stays(struct joint_keys *j, uint8_t db, struct slice name)
{
    struct away *a;
    LOCKED(&j->lock);

    if ((a = find_away(j, db, name)) != NULL)
        joint_keys_drop_away(j, a);
}

void joint_keys_want_back(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);

    want_back(j, find_away(j, db, name));
}

size_t joint_keys_want_all_back(struct joint_keys *j,
                                bool (*wanted)(void *arg, uint8_t db, struct slice name), void *arg)
{
    size_t n = 0;
    LOCKED(&j->lock);

    for (struct away *a = j->away; a != NULL; a = a->hh.next) {
        if (!wanted(arg, a->id[0], joint_keys_name_in(a->id, a->len)))
            continue;
        want_back(j, a);
        n++;
    }
    return n;
}

void joint_keys_want_back_if_moved(struct joint_keys *j, const uint32_t *before, const uint32_t *now)
{
    LOCKED(&j->lock);

    for (struct away *a = j->away; a != NULL; a = a->hh.next) {
        if (a->host != 0 && before[host_granule(a->host)] != now[host_granule(a->host)])
            want_back(j, a);
    }
}

unsigned joint_keys_next_back(struct joint_keys *j, struct joint_keys_back *back, unsigned most)
{
    struct away *a, *next;
    unsigned n = 0;
    LOCKED(&j->lock);

    for (a = j->wanted[back->kind]; a != NULL; a = next) {
        CHECK(a->comes_back && !a->asked);
        next = a->next;
        if (n == 0) {
            back->recipient = a->recipient->id;
            back->process = a->host != 0 ? a->host : a->recipient->process;
        }
        if (n == most)
            break;
        if ((a->host != 0 ? a->host != back->process
                          : !node_id_equals(&a->recipient->id, &back->recipient)) ||
            !back->visit(back, a->id[0], joint_keys_name_in(a->id, a->len), a->number))
            continue;
        DL_DELETE(j->wanted[stay_kind_of(a->host)], a);
        a->asked = true;
        n++;
    }
    return n;
}

bool joint_keys_awaits(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    LOCKED(&j->lock);
    const struct away *a = find_away(j, db, name);

    return a != NULL && a->asked && a->number == number && !a->is_outdated;
}

void joint_keys_on_back(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    struct away *a;
    LOCKED(&j->lock);

    if ((a = find_away(j, db, name)) != NULL && a->asked && a->number == number)
        joint_keys_drop_away(j, a);
}

void joint_keys_on_lost(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a != NULL && a->number == number)
        lose(j, a);
}

void joint_keys_on_answer_lost(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a != NULL && a->asked)
        a->is_in_doubt = true;
}

void joint_keys_on_no_item(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a != NULL && a->asked && a->number == number)
        (a->is_in_doubt ? lose : joint_keys_drop_away)(j, a);
}

void joint_keys_on_stuck(struct joint_keys *j, instant until)
{
    j->stuck_until_ms = until.ms;
}

bool joint_keys_are_stuck(const struct joint_keys *j, instant now)
{
    return now.ms < j->stuck_until_ms;
}

void joint_keys_on_not_back(struct joint_keys *j, uint8_t db, struct slice name, bool gone, instant now)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a != NULL && a->asked && gone && a->host == 0 && !is_before(now, a->recipient->until)) {
        lose(j, a);
    } else if (a != NULL && a->asked) {
        a->asked = false;
        DL_APPEND(j->wanted[stay_kind_of(a->host)], a);
    }
}

void joint_keys_stays_away(struct joint_keys *j, uint8_t db, struct slice name, uint64_t number)
{
    LOCKED(&j->lock);
    struct away *a = find_away(j, db, name);

    if (a == NULL || !a->asked || a->number != number)
        return;
    set_lapsed(a, false);
    a->asked = a->comes_back = false;
    a->is_flushed = false; /* the joint node flushes its guests itself */
    a->recipient->wanted--;
    if (a->recipient == &j->no_recipient) /* no node serves it */
        want_back(j, a);
}

void joint_keys_on_heard(struct joint_keys *j, const struct node_id *recipient, instant now)
{
    LOCKED(&j->lock);

    for (struct recipient *r = j->recipients; r < j->recipients + RECIPIENTS_MAX; r++) {
        if (node_id_equals(&r->id, recipient))
            r->heard = now;
    }
}

/* `r` is NULL for all recipients. */
static bool would_lose(const struct joint_keys *j, const struct recipient *r,
                       bool (*is_spared)(void *arg, uint8_t db, struct slice name), void *arg)
{
    for (const struct away *a = j->away; is_spared != NULL && a != NULL; a = a->hh.next) {
        if ((r == NULL || a->recipient == r) && a->host == 0 &&
            is_spared(arg, a->id[0], joint_keys_name_in(a->id, a->len)))
            return true;
    }
    return false;
}

size_t joint_keys_give_up(struct joint_keys *j,
                          enum presence (*presence_of)(void *arg, const struct node_id *recipient),
                          bool (*is_spared)(void *arg, uint8_t db, struct slice name), void *arg, instant now,
                          span silence)
{
    size_t n = 0;
    LOCKED(&j->lock);

    for (struct recipient *r = j->recipients; r < j->recipients + RECIPIENTS_MAX; r++) {
        bool silent = r->wanted > 0 && !is_before(now, after(r->heard, silence));
        enum presence presence;

        if (r->wanted == 0)
            r->heard = now;
        if (r->keys == 0 || is_before(now, r->until))
            continue;
        presence = r->lost ? NODE_HAS_GONE : presence_of(arg, &r->id);
        if (presence == NODE_HAS_GONE ||
            ((silent || presence == NODE_IS_ABSENT) && !would_lose(j, r, is_spared, arg)))
            n += give_up(j, r);
    }
    return n;
}

void joint_keys_follow_slots(struct joint_keys *j,
                             enum slot_change (*change_of)(void *arg, struct slice name),
                             bool (*is_spared)(void *arg, uint8_t db, struct slice name), void *arg)
{
    bool lapses = false, loses = false;
    LOCKED(&j->lock);

    for (struct away *a = j->away; a != NULL && !loses; a = a->hh.next) {
        enum slot_change change = change_of(arg, joint_keys_name_in(a->id, a->len));

        loses = change == SLOT_IS_LOST || (change == SLOT_LAPSE_FAILS && a->is_lapsed);
        lapses |= change == SLOT_LAPSES;
    }
    if (loses || (lapses && !would_lose(j, NULL, is_spared, arg))) {
        for (struct recipient *r = j->recipients; r < j->recipients + RECIPIENTS_MAX; r++)
            r->lost |= r->keys > 0;
        return;
    }
    for (struct away *a = j->away; lapses && a != NULL; a = a->hh.next) {
        if (change_of(arg, joint_keys_name_in(a->id, a->len)) == SLOT_LAPSES) {
            set_lapsed(a, true);
            want_back(j, a);
        }
    }
}

void joint_keys_outdate(struct joint_keys *j, bool (*is_swept)(void *arg, uint8_t db, struct slice name),
                        void *arg)
{
    LOCKED(&j->lock);

    for (struct away *a = j->away; a != NULL; a = a->hh.next) {
        if (a->host == 0 && is_swept(arg, a->id[0], joint_keys_name_in(a->id, a->len)))
            a->is_outdated = a->recipient->lost = true;
    }
}

void joint_keys_flush(struct joint_keys *j, int db)
{
    LOCKED(&j->lock);

    for (struct away *a = j->away; a != NULL; a = a->hh.next) {
        if (db >= 0 && a->id[0] != db)
            continue;
        a->is_flushed = true;
        want_back(j, a);
    }
}

bool joint_keys_is_flushed(struct joint_keys *j, uint8_t db, struct slice name)
{
    LOCKED(&j->lock);
    const struct away *a = find_away(j, db, name);

    return a != NULL && a->is_flushed;
}

bool joint_keys_lacks_notes(struct joint_keys *j, bool (*is_kept)(void *arg, uint8_t db, struct slice name),
                            void *arg, bool calls_back)
{
    LOCKED(&j->lock);
    bool some = joint_keys_has_kept_guest(j, is_kept, arg);

    for (struct away *a = j->away; a != NULL && (calls_back || !some); a = a->hh.next) {
        if (a->host != 0 || !is_kept(arg, a->id[0], joint_keys_name_in(a->id, a->len)))
            continue;
        some = true;
        if (calls_back)
            want_back(j, a);
    }
    return some;
}
