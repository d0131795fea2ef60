#include "server/herd/fetching.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "server/base/lock.h"
#include "server/base/prefetch.h"
#include "server/store/pages.h"

enum {
    KNOWN = 4, /* the first fetch of a key and the latest three; the others are only counted */
    ROUNDS_MAX = 7,
    AGAIN_MOST = 3, /* so often a client may read a key again before it loads it */
    CROWD = 8,      /* if so many requests get the value, the wait has paid, whatever else has happened */
    BURST = 4,      /* so many reads in a row after a silence show that threads have queued up */
    VALUES_MOST = 15,
    NO_VALUE_MS = UINT16_MAX,
    TRAITS = 1 << 10,
    TRAIT_MS = 60 * 60 * 1000,
    SHARED = 1 << 14, /* places for shared connections. A new one may replace another */
};

struct sent {
    uint32_t client : 30; /* a hash of by->client */
    bool fresh : 1; /* the key was not deleted since, and no value has come over this connection for it */
    bool twin : 1;  /* the connection was sent once more, and the value of that fetch has come */
    uint32_t ms;    /* the lower half of the time, and of by->drops */
    uint32_t drops;
};

/* A key that is being loaded. */
struct row {
    uint64_t key;
    uint32_t value;    /* the last value that came while the key was mixed */
    uint16_t flushes;  /* the lower half of fetching->flushes when the row was last looked at */
    uint16_t more;     /* fetches that are not in `sent` */
    uint16_t sent_now; /* how many clients were sent in this round */
    uint16_t old;      /* how many fetches the last delete has overtaken */
    uint16_t joined;   /* the lower part of the time when the last request began to wait */
    uint8_t equal;     /* how often `value` came in a row */
    uint8_t len : 4;
    uint8_t again : 4; /* how often a client that was sent has read the key again without waiting */
    /* If no value comes in time, more clients are sent, in rounds of 2, 4, 8, ... The first round is 0. It
     * begins with the first miss after a value, or after a delete if there is no rule. */
    uint8_t round : 3;
    bool teaches : 1; /* see fetching_by */
    bool blocked : 1; /* a client that was sent has read the key again, and could not wait */
    bool misses : 1;  /* clients have missed the key since the first round began */
    bool mixed : 1;
    bool copies : 1;               /* the fetches that were overtaken load copies */
    bool asked_again : 1;          /* a client that was sent has read the key again, and had to wait */
    bool in_vain : 1;              /* a request has waited in vain */
    uint8_t burst : 3;             /* how many reads have come over `free`, each right after the last */
    uint8_t counted : 3, owed : 3; /* misses that count for the kind, and those that no value has answered */
    uint8_t values : 4;            /* how many have come since the first round began */
    bool drains : 1;               /* reads have come over `free` since it was chosen */
    uint16_t slow_ms;              /* how long the last load took, if it was unusually slow; or NO_VALUE_MS */
    uint16_t free_ms;              /* the lower part of the time of the last read over `free` */
    uint32_t free;           /* a client whose reads do not wait, because the value may need its connection */
    uint32_t missed_ms;      /* when the first round began */
    uint32_t round_ms;       /* when this round began */
    uint32_t came_ms;        /* when the first value came after the last miss */
    uint32_t deleted_ms;     /* when the key was last deleted */
    uint32_t dropped;        /* the lower half of the number of the last drop that was looked at */
    uint32_t deleted_in;     /* in which turn of a client the key was last deleted; see fetching_by */
    struct sent sent[KNOWN]; /* the oldest is the first */
};
struct set {
    _Alignas(64) pthread_mutex_t lock; /* zero bytes are an unlocked mutex, so unused sets need no memory */
    unsigned remembered; /* a bit for each row without fetches that says how the key's last load ended */
    struct row rows[FETCHING_WAYS];
};
struct fetching_rows {
    struct set sets[FETCHING_SETS];
    _Atomic uint32_t shared[SHARED]; /* hashes of connections that several threads use */
    _Atomic uint64_t traits[TRAITS]; /* the hash of a connection (30 bits), its trait (2), and since when */
};

struct fetching *fetching_new(void)
{
    struct fetching *f = calloc(1, sizeof *f);

    /* A node uses few of the rows, unless many clients miss different keys. */
    if (f == NULL || (f->rows = pages_reserve(sizeof *f->rows)) == NULL) {
        free(f);
        return NULL;
    }
    return f;
}

void fetching_free(struct fetching **fetching)
{
    struct fetching *f = *fetching;

    if (f == NULL)
        return;
    pages_release(f->rows, sizeof *f->rows);
    free(f);
    *fetching = NULL;
}

/* ---- rows ---- */

static struct set *set_of(struct fetching *f, uint64_t key)
{
    return &f->rows->sets[key % FETCHING_SETS];
}

void fetching_prefetch(struct fetching *f, uint64_t key)
{
    prefetch_to_write(&f->tags[key % FETCHING_SETS]);
    prefetch_to_write(set_of(f, key));
    prefetch_to_write(set_of(f, key)->rows[0].sent);
}

static uint32_t tag_at(const struct fetching *f, uint64_t key, unsigned way)
{
    return atomic_load_explicit(&f->tags[key % FETCHING_SETS], memory_order_relaxed) >> 8 * way & 0xff;
}

/* Returns NULL if no client loads the key. The rows of a set fill many cache lines, so the tags come first.
 */
static struct row *row_of(struct fetching *f, uint64_t key)
{
    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        if (tag_at(f, key, i) == fetching_tag(key) && set_of(f, key)->rows[i].key == key)
            return &set_of(f, key)->rows[i];
    }
    return NULL;
}

static void set_tag(struct fetching *f, uint64_t key, unsigned way, uint32_t tag)
{
    _Atomic uint32_t *tags = &f->tags[key % FETCHING_SETS];
    uint32_t shift = 8 * way, all = atomic_load_explicit(tags, memory_order_relaxed);

    atomic_store_explicit(tags, (all & ~(0xffu << shift)) | tag << shift, memory_order_relaxed);
}

static uint16_t flushes_of(struct fetching *f)
{
    return (uint16_t)atomic_load_explicit(&f->flushes, memory_order_acquire);
}

/* Returns the time since `then_ms`, the lower half of a time. A worker reads the clock before it gets the
 * lock, so another one may have stored a later time. */
static uint32_t age_of(uint32_t then_ms, instant now)
{
    uint32_t ms = (uint32_t)now.ms - then_ms;

    return ms <= INT32_MAX ? ms : 0;
}

static unsigned fetches(const struct row *r)
{
    return r->len + r->more;
}

static void remove_at(struct row *r, unsigned i)
{
    r->len--;
    memmove(&r->sent[i], &r->sent[i + 1], (r->len - i) * sizeof *r->sent);
}

/* Frees the row if no fetch is left. Returns true if it did. */
static bool end_if_quiet(struct fetching *f, struct row *r)
{
    struct set *set = set_of(f, r->key);
    unsigned way = (unsigned)(r - set->rows);

    if (fetches(r) > 0)
        return false;
    if (r->misses && r->in_vain)
        r->slow_ms = NO_VALUE_MS;
    if (r->slow_ms > 0 || (r->misses && r->counted > 0))
        set->remembered |= 1u << way;
    set_tag(f, r->key, way, 0);
    return true;
}

/* The key was deleted or changed, so the values that clients are loading now are old. Notes how many there
 * are, to recognise them when they are stored. */
static void overtake(struct row *r, const struct fetching_by *by, unsigned count, bool copies)
{
    r->misses = false;
    r->counted = 0;
    /* An ordinary delete does not say that later values are copies, too. */
    if (!copies && r->copies && r->old > 0)
        return;
    r->copies = copies;
    r->deleted_ms = (uint32_t)by->now.ms;
    r->deleted_in = by->turn;
    r->old = (uint16_t)count;
    r->mixed = count < fetches(r);
    r->equal = 0;
    for (unsigned i = 0; i < r->len && i + r->more < count; i++)
        r->sent[i].fresh = false;
}

/* Returns true if the fetch began before the last drop that concerns the key. */
static bool is_dropped(const struct sent *s, const struct fetching_by *by)
{
    return by->dropped != 0 && (int32_t)((uint32_t)by->dropped - s->drops) > 0;
}

/* Returns how many fetches began before the last drop that concerns the key. Those that are only counted are
 * the next ones after the first. */
static unsigned dropped_since(const struct row *r, const struct fetching_by *by)
{
    unsigned n = 0;

    while (n < r->len && is_dropped(&r->sent[n], by))
        n++;
    return n > 0 ? n + r->more : 0;
}

/* Returns the row of the key, or NULL if no client loads it. Forgets lost fetches. */
static struct row *find(struct fetching *f, const struct fetching_by *by)
{
    struct row *r = row_of(f, by->key);
    unsigned dropped;

    if (r == NULL)
        return NULL;
    while (r->len > 0 && age_of(r->sent[0].ms, by->now) >= by->most.ms)
        remove_at(r, 0);
    if (r->len == 0)
        r->more = 0; /* the other fetches are older */
    if (r->flushes != flushes_of(f))
        overtake(r, by, fetches(r), by->copies);
    r->flushes = flushes_of(f);
    if (by->dropped != 0 && (int32_t)((uint32_t)by->dropped - r->dropped) > 0) {
        if ((dropped = dropped_since(r, by)) > (r->copies ? r->old : 0)) {
            overtake(r, by, dropped, true);
            r->deleted_in = 0;
        }
        r->dropped = (uint32_t)by->dropped;
    }
    /* All fetches that began before the last delete have ended by now. */
    if (r->old > 0 && age_of(r->deleted_ms, by->now) >= by->most.ms) {
        r->old = 0;
        r->equal = 0;
        r->mixed = false;
    }
    return end_if_quiet(f, r) ? NULL : r;
}

/* Returns the row that remembers the key, or else a free one, or else the one whose last miss is the oldest.
 */
static unsigned choose_way(struct fetching *f, const struct fetching_by *by)
{
    const struct set *set = set_of(f, by->key);
    unsigned best = 0;
    uint32_t oldest = 0;

    for (unsigned i = 0; set->remembered >> i != 0; i++) {
        if ((set->remembered >> i & 1) && set->rows[i].key == by->key)
            return i;
    }
    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        if (tag_at(f, by->key, i) == 0 && !(set->remembered >> i & 1))
            return i;
    }
    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        const struct row *r = &set->rows[i];
        uint32_t age = r->len > 0 ? age_of(r->sent[r->len - 1].ms, by->now) : UINT32_MAX;

        if (age > oldest) {
            best = i;
            oldest = age;
        }
    }
    return best;
}

/* Returns a new row for the key. */
static struct row *make(struct fetching *f, const struct fetching_by *by)
{
    struct set *set = set_of(f, by->key);
    unsigned way = choose_way(f, by);
    struct row *r = &set->rows[way];
    bool known = (set->remembered >> way & 1) && r->key == by->key;
    uint16_t slow_ms = known ? r->slow_ms : 0;
    bool unanswered = known && r->misses;

    memset(r, 0, offsetof(struct row, sent)); /* most loads need no further cache line */
    r->key = by->key;
    r->flushes = flushes_of(f);
    r->slow_ms = slow_ms;
    r->counted = unanswered ? FETCHING_COUNTED : 0;
    set->remembered &= ~(1u << way);
    set_tag(f, by->key, way, fetching_tag(by->key));
    return r;
}

static uint32_t hash_client(uint64_t client)
{
    return (uint32_t)(client * 0x9e3779b97f4a7c15u >> 34);
}

static uint32_t client_of(const struct fetching_by *by)
{
    return hash_client(by->client);
}

/* Returns the latest fetch of this client, or -1. */
static int find_sent(const struct row *r, uint64_t client)
{
    int i = r->len;

    while (--i >= 0 && r->sent[i].client != hash_client(client))
        ;
    return i;
}

/* ---- connections that must not wait ---- */

static void note_trait(struct fetching *f, const struct fetching_by *by, enum fetching_trait trait)
{
    atomic_store_explicit(&f->rows->traits[client_of(by) % TRAITS],
                          (uint64_t)(client_of(by) << 2 | trait) << 32 | (uint32_t)by->now.ms,
                          memory_order_relaxed);
}

enum fetching_trait fetching_trait_of(const struct fetching *f, uint64_t client, instant now)
{
    uint64_t word =
        atomic_load_explicit(&f->rows->traits[hash_client(client) % TRAITS], memory_order_relaxed);
    int32_t age = (int32_t)((uint32_t)now.ms - (uint32_t)word);

    return word >> 34 == hash_client(client) && age > -TRAIT_MS && age < TRAIT_MS ? word >> 32 & 3
                                                                                  : FETCH_ORDINARY;
}

/* Returns true if a request comes so soon after the last reply over `free` that it was probably waiting for
 * a connection. */
static bool has_queued(const struct row *r, const struct fetching_by *by)
{
    return r->burst > 0 && (int16_t)(by->now.ms - r->free_ms) <= 3 + by->brief.ms / 8;
}

/* Returns true if a long time has passed since `ms`, the lower part of a time. */
static bool is_silent(const struct fetching_by *by, uint16_t ms)
{
    return (int16_t)(by->now.ms - ms) * 2 >=
           (by->brief.ms < by->patience.ms ? by->brief.ms : by->patience.ms);
}

/* A request has waited, and gets a miss. If no other one has begun to wait for a long time, all connections
 * of its pool may be waiting, so that the value cannot be sent. So this connection stays free. */
static void note_released(struct fetching *f, struct row *r, const struct fetching_by *by, bool cut_short)
{
    int64_t waited = since(by->now, by->began).ms;

    if (cut_short && waited < by->brief.ms && waited < by->patience.ms) {
        note_trait(f, by, FETCH_MULTIPLEXED);
    } else if (is_silent(by, r->joined)) {
        r->free = client_of(by);
        r->free_ms = (uint16_t)by->now.ms;
        r->burst = 1;
        r->drains = false;
    }
}

/* Returns true if the request must not wait. Once threads have queued up for the free connection, this is so
 * for all requests, and each connection that is used again at once belongs to the same small pool. */
static bool stays_free(struct fetching *f, struct row *r, const struct fetching_by *by)
{
    if (r->burst == BURST && has_queued(r, by)) {
        if (by->waits || fetching_trait_of(f, by->client, by->now) == FETCH_RELEASED)
            note_trait(f, by, by->waits ? FETCH_RELEASED : FETCH_SMALL_POOL);
        return true;
    }
    if (r->free != client_of(by) || by->takes_old)
        return false;
    /* After another silence, no thread needs the connection, so it belongs to a large pool like the others.
     */
    if (by->waiting > 0 && is_silent(by, r->free_ms))
        return false;
    if (!has_queued(r, by))
        r->burst = 0;
    else if (++r->burst == BURST)
        note_trait(f, by, FETCH_SMALL_POOL);
    r->free_ms = (uint16_t)by->now.ms;
    return r->drains = true;
}

/* ---- a client misses the key ---- */

/* Notes that a client was sent to load the key. Only the first client and the latest ones are kept. */
static void add(struct row *r, const struct fetching_by *by, struct fetching_miss *miss)
{
    if (r->len == KNOWN) {
        remove_at(r, 1);
        if (r->more < UINT16_MAX)
            r->more++;
    }
    if (!r->misses) {
        r->missed_ms = r->round_ms = (uint32_t)by->now.ms;
        r->free = r->sent_now = r->again = r->values = r->round = r->burst = 0;
        r->misses = true;
        r->teaches = by->teaches;
        r->asked_again = r->drains = r->blocked = r->in_vain = false;
    }
    if (r->sent_now < UINT16_MAX)
        r->sent_now++;
    miss->repeats = r->counted >= (by->one ? 1 : FETCHING_COUNTED);
    miss->counts = r->teaches && !miss->repeats;
    r->counted += miss->counts;
    if (miss->counts && r->owed < FETCHING_COUNTED)
        r->owed++;
    r->sent[r->len++] = (struct sent){.client = client_of(by) & 0x3fffffff,
                                      .fresh = true,
                                      .ms = (uint32_t)by->now.ms,
                                      .drops = (uint32_t)by->drops};
    r->mixed = r->old > 0;
}

/* Returns true if a client that is loading the key already reads it once more before its query. If this
 * happens more often, other threads use the connection. After any drop, the read is a new fetch, because the
 * tags of the value are not known yet. */
static bool asks_again(struct row *r, const struct fetching_by *by)
{
    int own = by->looks_twice ? find_sent(r, by->client) : -1;

    if (own < 0 || !r->misses || r->again == AGAIN_MOST || r->old > 0 ||
        r->sent[own].drops != (uint32_t)by->drops)
        return false;
    r->again++;
    return true;
}

/* Returns true if the value should come before the request has to be answered. A value that is overdue by
 * more than this time will probably never come. */
static bool is_worth_waiting(const struct row *r, const struct fetching_by *by)
{
    int64_t age = age_of(r->missed_ms, by->now);
    int64_t took = r->slow_ms > 0 ? r->slow_ms : by->took.ms;

    return by->waits || by->takes_old ||
           (fetching_fits(took, age + by->patience.ms) && !(r->in_vain && age > took + by->patience.ms));
}

/* After a delete, the next request waits for a moment until the clients have stored their copies, which are
 * refused. Otherwise the node could not tell these values from those of new fetches. If the values are no
 * copies, it does not wait: perhaps the program has deleted a value that existed only here. */
static bool awaits_old(const struct row *r, const struct fetching_by *by, instant *until)
{
    uint32_t age = age_of(r->deleted_ms, by->now);

    *until = after(by->now, (span){by->brief.ms - age});
    return r->old > 0 && !r->mixed && r->copies && age < by->brief.ms && is_worth_waiting(r, by);
}

/* Returns how many clients may be sent in this round. */
static unsigned allowed(const struct row *r, const struct fetching_by *by)
{
    if (r->round == 0)
        return by->first > 0 ? by->first : 1;
    return by->one ? 1 : 1u << r->round;
}

/* Returns true if enough clients are loading the key. If no value has come in time, the next round begins. */
static bool are_enough(struct row *r, const struct fetching_by *by, instant *until)
{
    uint32_t age = age_of(r->round_ms, by->now), late = (uint32_t)by->late.ms;

    if (!by->one && late < r->slow_ms * 2u)
        late = r->slow_ms * 2u;
    if (r->sent_now > 0 && age >= late) {
        r->round_ms = (uint32_t)by->now.ms;
        if (r->round < ROUNDS_MAX)
            r->round++;
        r->sent_now = 0;
        age = 0;
    }
    *until = after(by->now, (span){late - age});
    return r->sent_now >= allowed(r, by);
}

/* Call this for a connection whose client was told to load the key, and reads it again. Returns true if this
 * read has waited for so long that it probably waits for its own client. */
static bool waits_for_itself(struct row *r, const struct fetching_by *by, instant *until)
{
    instant end = after(by->waits ? by->began : by->now, by->brief);

    r->asked_again = true;
    if (is_before(end, *until))
        *until = end;
    return !is_before(by->now, end);
}

/* Returns true if the request has to wait for clients that are loading the key. */
static bool must_wait(struct row *r, const struct fetching_by *by, bool own, instant *until)
{
    if (!(own && by->looks_twice) && awaits_old(r, by, until))
        return true;
    if (!r->misses || !is_worth_waiting(r, by) || !are_enough(r, by, until))
        return false;
    return !(own && waits_for_itself(r, by, until));
}

enum fetching_answer fetching_missed(struct fetching *f, const struct fetching_by *by, bool may_wait,
                                     struct fetching_miss *miss)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find(f, by);
    int64_t waited = since(by->now, by->began).ms;
    bool own, is_free, was_small;

    miss->counts = miss->repeats = miss->in_vain = false;
    if (r == NULL) {
        add(make(f, by), by, miss);
        return FETCH_SENT;
    }
    own = find_sent(r, by->client) >= 0;
    was_small = r->burst == BURST;
    if (asks_again(r, by))
        return FETCH_AGAIN;
    is_free = stays_free(f, r, by);
    if (may_wait && !is_free && must_wait(r, by, own, &miss->until)) {
        if (!by->waits)
            r->joined = (uint16_t)by->now.ms;
        return own ? FETCH_WAIT_FOR_ITSELF : FETCH_WAIT;
    }
    add(r, by, miss);
    r->blocked |= own && ((by->blocked && !by->waits) || r->burst == BURST);
    r->asked_again |= own && by->waits;
    if (by->waits && !is_free)
        note_released(f, r, by, own && by->blocked);
    if (by->waits && (waited >= by->late.ms || waited >= by->patience.ms)) {
        miss->in_vain = !r->in_vain && r->slow_ms == 0;
        r->in_vain = true;
    }
    if (r->burst == BURST && !was_small)
        return FETCH_SENT_ALL;
    return r->round > 0 && r->sent_now == 1 ? FETCH_SENT_LATE : FETCH_SENT;
}

bool fetching_left(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(&set_of(f, key)->lock);
    struct row *r = row_of(f, key);
    int own = r != NULL ? find_sent(r, client) : -1;

    if (own >= 0) {
        remove_at(r, (unsigned)own);
        r->sent_now = (uint16_t)(r->sent_now - (r->sent_now > 0));
        r->old = (uint16_t)(r->old - (r->old > 0 && !r->mixed));
        r->in_vain &= fetches(r) > 0; /* this says nothing about the next load */
        end_if_quiet(f, r);
    }
    return own >= 0;
}

bool fetching_has(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(&set_of(f, key)->lock);
    const struct row *r = row_of(f, key);

    return r != NULL && find_sent(r, client) >= 0;
}

bool fetching_is_loaded(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);
    instant until;
    bool is = r != NULL && awaits_old(r, by, &until);

    is |= r != NULL && r->misses && r->sent_now >= allowed(r, by) && is_worth_waiting(r, by) &&
          age_of(r->round_ms, by->now) < by->late.ms && (!by->looks_twice || find_sent(r, by->client) < 0);
    return is;
}

bool fetching_may_be_old(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);

    return r != NULL && ((r->old > 0 && r->copies) || r->sent[0].drops != (uint32_t)by->drops);
}

/* ---- a value comes ---- */

/* Returns true if several threads are known to use the connection. `shows`: this value shows it. */
static bool is_shared(struct fetching *f, uint64_t client, bool shows)
{
    _Atomic uint32_t *place = &f->rows->shared[hash_client(client) % SHARED];
    bool known = atomic_load_explicit(place, memory_order_relaxed) == hash_client(client);

    if (shows && !known)
        atomic_store_explicit(place, hash_client(client), memory_order_relaxed);
    return known || shows;
}

/* Returns true if the value belongs to the latest miss of its connection, and nothing has overtaken this
 * miss. `own` is the result of find_sent(). Each miss can vouch for one value. */
static bool follows_own_miss(struct fetching *f, struct row *r, const struct fetching_by *by, int own)
{
    bool fresh =
        own >= 0 ? r->sent[own].fresh && !is_dropped(&r->sent[own], by) : by->in_time && by->dropped == 0;
    bool shared = is_shared(f, by->client, own >= 0 ? r->sent[own].twin : !by->in_time);

    for (int i = 0; i < own; i++)
        r->sent[i].twin |= fresh && r->sent[i].fresh && r->sent[i].client == r->sent[own].client;
    if (own >= 0)
        r->sent[own].fresh = false;
    return fresh && !shared && by->trusts;
}

/* Returns true if this value must have been loaded after the last delete. */
static bool is_proven(struct row *r, struct slice bytes)
{
    uint32_t value = bytes.data != NULL ? (uint32_t)XXH3_64bits(bytes.data, bytes.len) | 1 : 0;

    if (value == 0 || r->value != value)
        r->equal = 0;
    r->value = value;
    if (value != 0 && r->equal < UINT8_MAX)
        r->equal++;
    return r->equal > r->old;
}

/* Returns true if the same connection was also told to load the key before. */
static bool was_sent_twice(const struct row *r, int own)
{
    for (int i = 0; i < own; i++) {
        if (r->sent[i].client == r->sent[own].client)
            return true;
    }
    return false;
}

/* If the value is no copy, this is only for the statistics, and the oldest fetch is assumed to end first. */
static bool is_old(struct row *r, struct slice value)
{
    if (r->old == 0)
        return false;
    if (r->mixed && r->copies)
        return !is_proven(r, value);
    r->old--;
    return true;
}

/* Returns true if the value belongs to no fetch, because its client has just deleted the key itself. */
static bool is_independent(const struct row *r, const struct fetching_by *by)
{
    return r->old > 0 && by->turn != 0 && r->deleted_in == by->turn;
}

/* Says what the value shows about the key and its kind. `twice`: its client has probably read the key twice.
 */
static void measure(struct row *r, const struct fetching_by *by, bool twice, struct fetching_value *v)
{
    bool crowd = r->misses && by->waiting >= CROWD, is_exception = r->slow_ms > 0;
    bool was_stuck = r->drains && !is_silent(by, r->free_ms); /* behind the reads of a small pool */
    unsigned answers = crowd ? r->owed : twice ? 2 : 1;

    if (r->misses) {
        r->came_ms = (uint32_t)by->now.ms;
        v->looked_twice = twice && (r->asked_again || fetches(r) == 2);
        if (was_stuck)
            v->took.ms /= 2; /* or else the next herd would block its pool for twice as long */
        v->unsure = was_stuck || has_queued(r, by) || (twice && r->asked_again);
        v->measures = !is_exception;
        v->gains = by->waiting > 0 && (!r->in_vain || (crowd && !v->unsure));
        is_exception = (is_exception || r->in_vain) && !v->unsure && v->took.ms > by->brief.ms;
        r->slow_ms = !is_exception ? 0 : v->took.ms < NO_VALUE_MS ? (uint16_t)v->took.ms : NO_VALUE_MS;
    }
    if (v->old || (uint32_t)by->now.ms - r->came_ms <= by->late.ms)
        v->answers = answers < r->owed ? answers : r->owed;
    r->owed = (r->owed - v->answers) & 7;
    v->teaches = r->teaches || v->answers > 0 || r->in_vain || r->asked_again || v->gains;
    v->blocked = r->blocked;
    v->herd = r->values < VALUES_MOST && ++r->values >= by->first + 2;
    if (v->herd)
        r->values = VALUES_MOST;
}

struct fetching_value fetching_stored(struct fetching *f, const struct fetching_by *by, struct slice value)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find(f, by);
    int own = r != NULL ? find_sent(r, by->client) : -1;
    struct fetching_value v = {0};

    if (r == NULL || is_independent(r, by))
        return v;
    v = (struct fetching_value){.fills = true, .strayed = own < 0, .took = {age_of(r->missed_ms, by->now)}};
    if (!follows_own_miss(f, r, by, own))
        v.old = is_old(r, value);
    v.refused = v.old && r->copies && !(r->mixed && by->limited);
    measure(r, by,
            was_sent_twice(r, own) && (r->asked_again || (r->old == 0 && !is_shared(f, by->client, false))),
            &v);
    r->misses = false;
    r->counted = 0;
    if (r->more > 0)
        r->more--;
    else
        remove_at(r, own < 0 ? 0 : (unsigned)own);
    end_if_quiet(f, r);
    return v;
}

bool fetching_stored_simply(struct fetching *f, uint64_t key, uint64_t client, uint64_t drops)
{
    LOCKED(&set_of(f, key)->lock);
    struct row *r = row_of(f, key);

    if (r == NULL || r->len != 1 || r->more > 0 || r->teaches || r->old > 0 || r->slow_ms > 0 ||
        r->flushes != flushes_of(f) || r->sent[0].drops != (uint32_t)drops || r->sent[0].twin || r->in_vain ||
        (r->sent[0].client != hash_client(client) && !is_shared(f, client, false)))
        return false;
    r->len = 0;
    r->misses = false;
    return end_if_quiet(f, r);
}

/* ---- deletes ---- */

void fetching_deleted(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find(f, by);

    if (r != NULL)
        overtake(r, by, fetches(r), by->copies);
}
