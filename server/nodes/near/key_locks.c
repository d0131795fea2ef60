#include "server/nodes/near/key_locks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include <utlist.h>

#include "protocol/peer.h"
#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"
#include "server/base/table.h"

enum {
    WAYS = 16,
    SWEEP_MS = 10,
    ASK_AGAIN_MS = 100,
    SUSPICIOUS_MS = 2 * KEY_LOCKS_LOOK_MS, /* most locks end much earlier */
    STUCK_MS = 200                         /* see rule 1 */
};

/* One key of an entry. Those with similar hashes form a list, with the latest one first. */
struct key_hold {
    struct key_hold *next, *prev;
    struct lock_entry *entry;
    struct locked_key key;
};

struct lock_entry {
    struct lock_id id;
    UT_hash_handle hh;
    enum lock_kind kind;
    bool is_granted, is_stuck, is_blocked, is_blocked_elsewhere, had_share, can_restart;
    bool is_sealed, is_committed, is_recovered;
    unsigned running;        /* see LOOK_RUNS */
    struct intents *intents; /* NULL from is_recovered on */
    uint64_t place;          /* in the order of arrival */
    uint64_t waiter, growth, coordinator, version;
    const void *link;
    instant granted_at, until, asks_at, found_sealed;
    uint64_t *nodes;
    size_t nodes_len, holds_len;
    struct key_hold holds[]; /* followed by the nodes */
};

struct key_locks {
    struct key_locks_filter filter;
    _Atomic uint64_t tokens; /* so far */
    uint64_t first_token;
    pthread_mutex_t mutex;
    struct lock_entry *entries; /* by id, and in the order of arrival */
    unsigned scripts, stuck_spans;
    uint64_t places, growth;
    instant closed_from, closed_until, swept;
    void (*wake)(void *arg, uint64_t waiter);
    void *wake_arg;
    uint64_t commits[KEY_LOCKS_COMMITS / WAYS][WAYS]; /* the tokens of rule 5, with the latest one first */
};

struct key_locks *key_locks_new(void (*wake)(void *arg, uint64_t waiter), void *arg)
{
    struct key_locks *l;
    uint64_t first;

    if (getrandom(&first, sizeof first, 0) != sizeof first || (l = pages_reserve_struct(sizeof *l)) == NULL)
        return NULL;
    pthread_mutex_init(&l->mutex, NULL);
    l->first_token = first % PEER_LOCK_TOKEN;
    l->wake = wake;
    l->wake_arg = arg;
    return l;
}

void key_locks_free(struct key_locks **locks)
{
    struct key_locks *l = *locks;
    struct lock_entry *e, *next;

    *locks = NULL;
    if (l == NULL)
        return;
    e = l->entries;
    HASH_CLEAR(hh, l->entries);
    for (; e != NULL; e = next) {
        next = e->hh.next;
        free(e->intents);
        free(e);
    }
    pthread_mutex_destroy(&l->mutex);
    pages_release(l, sizeof *l);
}

uint64_t key_locks_token(struct key_locks *l)
{
    return (l->first_token + atomic_fetch_add_explicit(&l->tokens, 1, memory_order_relaxed)) %
               PEER_LOCK_TOKEN +
           1;
}

bool key_locks_is_own_token(struct key_locks *l, uint64_t token)
{
    return (PEER_LOCK_TOKEN + token - 1 - l->first_token) % PEER_LOCK_TOKEN < l->tokens;
}

/* ---- conflicts ---- */

static struct key_hold *_Atomic *bucket_of(struct key_locks *l, uint64_t hash)
{
    return &l->filter.buckets[hash % KEY_LOCKS_BUCKETS];
}

static bool clashes(const struct key_hold *h, struct locked_key key)
{
    return h->key.hash == key.hash && (h->key.writes || key.writes);
}

static bool is_granted_span(const struct lock_entry *e)
{
    return e->kind == LOCK_OF_SPAN && e->is_granted;
}

/* Searches begin with the oldest hold, because that one is usually granted. */
static const struct key_hold *oldest_hold(struct key_locks *l, uint64_t hash)
{
    const struct key_hold *latest = *bucket_of(l, hash);

    return latest != NULL ? latest->prev : NULL;
}

static const struct key_hold *later_hold(const struct key_hold *h)
{
    return h->prev->next == h ? h->prev : NULL;
}

static bool covers(const struct key_hold *h, struct locked_key key)
{
    return clashes(h, key) && is_granted_span(h->entry) && h->entry->id.token != key.own_span;
}

static bool is_covered(struct key_locks *l, struct locked_key key)
{
    const struct key_hold *h = oldest_hold(l, key.hash);

    while (h != NULL && !covers(h, key))
        h = later_hold(h);
    return h != NULL;
}

static bool is_blocked(struct key_locks *l, struct locked_key key)
{
    const struct key_hold *h = oldest_hold(l, key.hash);

    while (h != NULL && !(covers(h, key) && h->entry->is_blocked))
        h = later_hold(h);
    return h != NULL;
}

static bool is_ahead(const struct lock_entry *other, const struct lock_entry *e)
{
    return other != e && (other->is_granted || other->place < e->place);
}

static bool has_kind_ahead(const struct key_locks *l, const struct lock_entry *e, enum lock_kind kind)
{
    const struct lock_entry *other = l->entries;

    while (other != NULL && !(other->kind == kind && is_ahead(other, e)))
        other = other->hh.next;
    return other != NULL;
}

static bool has_key_ahead(struct key_locks *l, const struct key_hold *own)
{
    const struct key_hold *h = oldest_hold(l, own->key.hash);

    while (h != NULL && !(clashes(h, own->key) && is_ahead(h->entry, own->entry)))
        h = later_hold(h);
    return h != NULL;
}

static bool has_turn(struct key_locks *l, const struct lock_entry *e)
{
    if (e->kind == LOCK_OF_SCRIPT)
        return !has_kind_ahead(l, e, LOCK_OF_SPAN);
    for (const struct key_hold *h = e->holds; h < e->holds + e->holds_len; h++) {
        if (e->kind == LOCK_OF_SPAN ? has_key_ahead(l, h) : is_covered(l, h->key))
            return false;
    }
    /* No script runs while a span has locks. */
    return e->kind == LOCK_OF_WAITER || l->scripts == 0 || l->stuck_spans > 0 ||
           !has_kind_ahead(l, e, LOCK_OF_SCRIPT);
}

bool key_locks_cover(struct key_locks *l, struct locked_key key)
{
    if (!key_locks_may_cover(l, key.hash))
        return false;
    LOCKED(&l->mutex);
    return is_covered(l, key);
}

bool key_locks_block(struct key_locks *l, struct locked_key key)
{
    LOCKED(&l->mutex);

    return is_blocked(l, key);
}

/* ---- entries ---- */

static struct lock_entry *find(const struct key_locks *l, struct lock_id id)
{
    struct lock_entry *e;

    HASH_FIND(hh, l->entries, &id, sizeof id, e);
    return e;
}

/* A key that a request names many times must not make its list long. */
static void add_key(struct key_locks *l, struct lock_entry *e, struct locked_key key)
{
    struct key_hold *first = *bucket_of(l, key.hash), *h;

    for (h = first; h != NULL && h->entry == e; h = h->next) {
        if (h->key.hash == key.hash) {
            h->key.writes |= key.writes;
            return;
        }
    }
    h = &e->holds[e->holds_len++];
    *h = (struct key_hold){.entry = e, .key = key};
    DL_PREPEND(first, h);
    atomic_store_explicit(bucket_of(l, key.hash), first, memory_order_release);
}

static struct lock_entry *add(struct key_locks *l, const struct lock_request *rq)
{
    struct lock_entry *e =
        malloc(sizeof *e + rq->keys_len * sizeof *e->holds + rq->nodes_len * sizeof *e->nodes);

    if (e == NULL)
        return NULL;
    *e = (struct lock_entry){.id = rq->id,
                             .kind = rq->kind,
                             .place = l->places++,
                             .coordinator = rq->coordinator,
                             .link = rq->link,
                             .nodes_len = rq->nodes_len};
    HASH_ADD(hh, l->entries, id, sizeof e->id, e);
    if (e->hh.tbl == NULL) {
        free(e);
        return NULL;
    }
    e->nodes = (void *)(e->holds + rq->keys_len);
    for (size_t i = 0; i < rq->nodes_len; i++)
        e->nodes[i] = rq->nodes[i];
    for (size_t i = 0; i < rq->keys_len; i++)
        add_key(l, e, rq->keys[i]);
    l->scripts += e->kind == LOCK_OF_SCRIPT;
    return e;
}

static void wake_if_ready(struct key_locks *l, struct lock_entry *e)
{
    if (e->waiter == 0 || e->waiter == LOCK_POLLS || !has_turn(l, e))
        return;
    l->wake(l->wake_arg, e->waiter);
    e->waiter = 0;
}

static void remove_holds(struct key_locks *l, struct lock_entry *e)
{
    bool is_in_the_way = e->is_granted || e->place + 1 < l->places;

    for (struct key_hold *h = e->holds; h < e->holds + e->holds_len; h++) {
        struct key_hold *first = *bucket_of(l, h->key.hash);

        DL_DELETE(first, h);
        atomic_store_explicit(bucket_of(l, h->key.hash), first, memory_order_release);
    }
    for (const struct key_hold *own = e->holds; is_in_the_way && own < e->holds + e->holds_len; own++) {
        for (const struct key_hold *h = *bucket_of(l, own->key.hash); h != NULL; h = h->next) {
            if (clashes(h, own->key))
                wake_if_ready(l, h->entry);
        }
    }
    l->growth -= e->growth;
    e->growth = e->holds_len = 0;
}

static void remove_entry(struct key_locks *l, struct lock_entry *e)
{
    bool concerns_scripts = l->scripts > 0;

    HASH_DEL(l->entries, e);
    l->scripts -= e->kind == LOCK_OF_SCRIPT;
    l->stuck_spans -= e->is_stuck;
    l->filter.blocked -= e->is_blocked;
    if (is_granted_span(e))
        CHECK(l->filter.granted-- > 0);
    remove_holds(l, e);
    for (struct lock_entry *other = concerns_scripts ? l->entries : NULL; other != NULL;
         other = other->hh.next)
        wake_if_ready(l, other);
    free(e->intents);
    free(e);
}

static void release(struct key_locks *l, struct lock_entry *e)
{
    if (e != NULL && !(e->is_sealed && e->is_committed))
        remove_entry(l, e);
}

static bool is_closed(const struct key_locks *l, instant now)
{
    return !is_before(now, l->closed_from) && is_before(now, l->closed_until);
}

/* A waiter's keys may have changed since its entry was made, because some of them have moved. */
static bool has_key(struct key_locks *l, const struct lock_request *rq,
                    bool (*is_such)(struct key_locks *l, struct locked_key key))
{
    size_t i = 0;

    while (i < rq->keys_len && !is_such(l, rq->keys[i]))
        i++;
    return i < rq->keys_len;
}

static bool take_intents(struct lock_entry *e, const struct lock_request *rq)
{
    if (rq->intents == NULL || *rq->intents == NULL || e->intents != NULL)
        return false;
    e->intents = *rq->intents;
    *rq->intents = NULL;
    return true;
}

enum lock_result key_locks_take(struct key_locks *l, const struct lock_request *rq, instant now)
{
    struct lock_entry *e;
    bool blocked;
    LOCKED(&l->mutex);

    if (rq->kind == LOCK_OF_WAITER && !has_key(l, rq, is_covered))
        return LOCK_GRANTED;
    e = find(l, rq->id);
    if ((rq->kind == LOCK_OF_SPAN && is_closed(l, now) && (e == NULL || !e->is_granted)) ||
        (e == NULL && (e = add(l, rq)) == NULL))
        return LOCK_REFUSED;
    if (e->kind == LOCK_OF_WAITER && rq->kind == LOCK_OF_SCRIPT) {
        e->kind = LOCK_OF_SCRIPT;
        l->scripts++;
    }
    if (e->is_granted)
        return e->is_sealed ? LOCK_REFUSED : take_intents(e, rq) ? LOCK_HELD : LOCK_GRANTED;
    e->until = after(now, rq->max_wait);
    if (rq->kind != LOCK_OF_WAITER && has_turn(l, e)) {
        e->is_granted = true;
        e->granted_at = now;
        e->until = after(now, rq->lease);
        e->asks_at = after(now, (span){KEY_LOCKS_ASK_MS});
        e->version = rq->version;
        e->can_restart = rq->can_restart;
        e->waiter = 0;
        (void)take_intents(e, rq);
        l->growth += e->growth = rq->growth;
        l->filter.granted += e->kind == LOCK_OF_SPAN;
        return LOCK_GRANTED;
    }
    blocked = l->filter.blocked > 0 && has_key(l, rq, is_blocked);
    if ((e->waiter = rq->waiter) == 0 || blocked)
        remove_entry(l, e);
    return blocked ? LOCK_BLOCKED : LOCK_BUSY;
}

uint64_t key_locks_growth(struct key_locks *l)
{
    LOCKED(&l->mutex);

    return l->growth;
}

bool key_locks_have(struct key_locks *l, struct lock_id id)
{
    LOCKED(&l->mutex);

    return find(l, id) != NULL;
}

void key_locks_release(struct key_locks *l, struct lock_id id)
{
    LOCKED(&l->mutex);

    release(l, find(l, id));
}

void key_locks_free_keys(struct key_locks *l, uint64_t token)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) == NULL)
        return;
    remove_holds(l, e);
    free(e->intents);
    e->intents = NULL;
}

/* ---- sealed spans ---- */

static uint64_t *set_of(struct key_locks *l, uint64_t token)
{
    return l->commits[token % (KEY_LOCKS_COMMITS / WAYS)];
}

static bool is_remembered(struct key_locks *l, uint64_t token)
{
    size_t i = 0;

    while (i < WAYS && set_of(l, token)[i] != token)
        i++;
    return i < WAYS;
}

static void remember(struct key_locks *l, uint64_t token)
{
    uint64_t *set = set_of(l, token);

    if (is_remembered(l, token))
        return;
    memmove(set + 1, set, (WAYS - 1) * sizeof *set);
    set[0] = token;
}

/* Returns false if the span has ended, because it has nothing to recover. */
static bool seal(struct key_locks *l, struct lock_entry *e)
{
    if (!e->is_sealed)
        l->swept = (instant){0};
    e->is_sealed = true;
    if (e->is_committed)
        remember(l, e->id.token);
    if (e->intents != NULL || e->is_recovered)
        return true;
    remove_entry(l, e);
    return false;
}

void key_locks_seal(struct key_locks *l, uint64_t token, uint64_t place)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) != NULL && e->place == place)
        (void)seal(l, e);
}

void key_locks_commit(struct key_locks *l, uint64_t token)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    remember(l, token);
    if ((e = find(l, span_id(token))) == NULL)
        return;
    e->is_committed = true;
    (void)seal(l, e);
}

void key_locks_end_recovery(struct key_locks *l, uint64_t token)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) != NULL)
        remove_entry(l, e);
}

struct span_state key_locks_look(struct key_locks *l, uint64_t token, unsigned how)
{
    struct span_state state;
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) == NULL)
        return is_remembered(l, token) ? (struct span_state){.is_sealed = true, .is_committed = true}
                                       : (struct span_state){0};
    state = (struct span_state){.exists = true,
                                .is_granted = e->is_granted,
                                .is_blocked = e->is_blocked,
                                .had_share = e->had_share,
                                .is_sealed = e->is_sealed,
                                .is_committed = e->is_committed,
                                .version = e->version,
                                .place = e->place};
    e->had_share |= (how & LOOK_BRINGS_SHARE) != 0;
    if ((how & LOOK_RUNS) && e->is_granted && !e->is_sealed) {
        e->is_committed = true;
        e->running++;
    }
    if ((how & LOOK_VOTES) && !e->is_committed && e->coordinator != 0)
        (void)seal(l, e);
    return state;
}

static bool has_digests(const struct intents *all, struct slice digests)
{
    size_t at = 0;

    while (at < digests.len && memmem(all->bytes, all->keys_len, digests.data + at, sizeof(uint64_t)) != NULL)
        at += sizeof(uint64_t);
    return at >= digests.len;
}

/* Without all digests, no intent is safe to execute. */
void key_locks_leave(struct key_locks *l, uint64_t token, struct slice digests, bool checks)
{
    struct lock_entry *e;
    struct intents *all;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) == NULL)
        return;
    e->running -= e->running > 0;
    if ((all = e->intents) == NULL || digests.len == 0)
        return;
    if (digests.len > all->digests_max - all->digests_len) {
        free(all);
        e->intents = NULL;
        return;
    }
    CHECK(!checks || has_digests(all, digests));
    memcpy(all->bytes + all->keys_len + all->digests_len, digests.data, digests.len);
    all->digests_len += digests.len;
}

/* ---- keys that move, and nodes that fail ---- */

static bool has_node(const struct lock_entry *e, bool (*is_such)(void *arg, uint64_t node), void *arg)
{
    size_t i = 0;

    while (i < e->nodes_len && !is_such(arg, e->nodes[i]))
        i++;
    return i < e->nodes_len;
}

static bool is_same_node(void *arg, uint64_t node)
{
    return node == *(const uint64_t *)arg;
}

bool key_locks_pin(struct key_locks *l, uint64_t hash, uint64_t node)
{
    const struct key_hold *h;
    LOCKED(&l->mutex);

    for (h = *bucket_of(l, hash); h != NULL; h = h->next) {
        if (h->key.hash == hash && is_granted_span(h->entry) && !has_node(h->entry, is_same_node, &node))
            break;
    }
    return h != NULL;
}

void key_locks_lose_link(struct key_locks *l, const void *link, instant until)
{
    LOCKED(&l->mutex);

    for (struct lock_entry *e = l->entries; e != NULL; e = e->hh.next) {
        if (e->link != link)
            continue;
        e->link = NULL;
        if (!e->is_granted && is_before(until, e->until))
            e->until = until;
    }
}

void key_locks_release_old(struct key_locks *l, uint64_t token, uint64_t place)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) != NULL && e->place == place)
        release(l, e);
}

void key_locks_renew(struct key_locks *l, uint64_t token, instant until, bool is_blocked)
{
    struct lock_entry *e;
    LOCKED(&l->mutex);

    if ((e = find(l, span_id(token))) == NULL || !e->is_granted)
        return;
    e->until = until;
    e->is_blocked_elsewhere = is_blocked;
}

static void go_on_sealed(struct key_locks *l, struct lock_entry *e, const struct old_span *s, instant now,
                         const struct span_judge *j)
{
    if (!seal(l, e))
        return;
    if (e->found_sealed.ms == 0)
        e->found_sealed = now;
    if (since(now, e->found_sealed).ms >= KEY_LOCKS_SEALED_MS) {
        remove_entry(l, e);
    } else if (!e->is_recovered && e->running == 0 && j->recover(j->arg, s, e->intents)) {
        e->is_recovered = true;
        e->intents = NULL;
    }
}

/* Returns true if the judge has ended the span. */
static bool look_after(struct key_locks *l, struct lock_entry *e, instant now, const struct span_judge *j)
{
    struct old_span s = {.token = e->id.token,
                         .place = e->place,
                         .was_blocked = e->is_blocked,
                         .is_sealed = e->is_sealed,
                         .coordinator = e->coordinator,
                         .nodes = e->nodes,
                         .nodes_len = e->nodes_len,
                         .can_restart = e->can_restart,
                         .has_lost_link = e->coordinator != 0 && e->link == NULL,
                         .is_overdue = !is_before(now, e->until),
                         .needs_news = !is_before(now, e->asks_at)};
    enum span_verdict verdict = j->judge(j->arg, &s);

    if (s.needs_news)
        e->asks_at = after(now, (span){ASK_AGAIN_MS});
    if (!e->is_stuck && since(now, e->granted_at).ms >= STUCK_MS) {
        e->is_stuck = true;
        l->stuck_spans++;
    }
    if (verdict != SPAN_HAS_ENDED) {
        l->filter.blocked -= e->is_blocked;
        e->is_blocked = verdict == SPAN_WAITS_FOR_FAILED_NODE || e->is_blocked_elsewhere;
        l->filter.blocked += e->is_blocked;
    }
    if (e->is_sealed || (verdict == SPAN_HAS_ENDED && e->coordinator != 0))
        go_on_sealed(l, e, &s, now, j);
    else if (verdict == SPAN_HAS_ENDED)
        remove_entry(l, e);
    return verdict == SPAN_HAS_ENDED;
}

unsigned key_locks_sweep(struct key_locks *l, instant now, const struct span_judge *judge)
{
    struct lock_entry *e, *next;
    unsigned ended = 0;
    LOCKED(&l->mutex);

    if (since(now, l->swept).ms < SWEEP_MS)
        return 0;
    l->swept = now;
    for (e = l->entries; e != NULL; e = next) {
        next = e->hh.next;
        if (is_granted_span(e) && (e->is_sealed || since(now, e->granted_at).ms >= SUSPICIOUS_MS))
            ended += look_after(l, e, now, judge);
        else if (!e->is_granted && !is_before(now, e->until))
            remove_entry(l, e);
    }
    return ended;
}

void key_locks_close(struct key_locks *l, instant from, instant until)
{
    LOCKED(&l->mutex);

    l->closed_from = from;
    l->closed_until = until;
}
