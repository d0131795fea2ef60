#include "server/herd/fetching.h"

#include <stdlib.h>
#include <string.h>

#include "server/base/lock.h"
#include "server/store/pages.h"

enum {
    STRIPES = 64,
    KNOWN = 4, /* the first fetch of a key and the latest three; the others are only counted */
    ROUNDS_MAX = 7,
    AGAIN_MOST = 3,   /* so often a client may read a key again before it loads it */
    AT_ONCE_MS = 3,   /* hardly any database answers faster than this */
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
    bool silent : 1; /* no request came for a long time before this round */
    bool full : 1;   /* no client waits any more, because their pool has no free connection */
    bool misses : 1; /* clients have missed the key since the first round began */
    bool mixed : 1;
    bool copies : 1;      /* the fetches that were overtaken load copies */
    bool asked_again : 1; /* a client that was sent has read the key again, and had to wait */
    bool hurried : 1;    /* a client that was sent has read the key again, and could not wait, or no longer */
    bool in_vain : 1;    /* a request has waited until its client was sent, too */
    uint32_t missed_ms;  /* when the first round began */
    uint32_t round_ms;   /* when this round began */
    uint32_t came_ms;    /* when the first value came after the last miss */
    uint32_t deleted_ms; /* when the key was last deleted */
    uint32_t dropped;    /* the lower half of the number of the last drop that was looked at */
    uint32_t deleted_in; /* in which turn of a client the key was last deleted; see fetching_by */
    struct sent sent[KNOWN]; /* the oldest is the first */
};
struct fetching_rows {
    struct row rows[FETCHING_SETS][FETCHING_WAYS];
    pthread_mutex_t locks[STRIPES];
    _Atomic uint32_t shared[SHARED]; /* hashes of connections that several threads use */
};

struct fetching *fetching_new(void)
{
    struct fetching *f = calloc(1, sizeof *f);

    /* A node uses few of the rows, unless many clients miss different keys. */
    if (f == NULL || (f->rows = pages_reserve(sizeof *f->rows)) == NULL) {
        free(f);
        return NULL;
    }
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_init(&f->rows->locks[i], NULL);
    return f;
}

void fetching_free(struct fetching **fetching)
{
    struct fetching *f = *fetching;

    if (f == NULL)
        return;
    for (unsigned i = 0; i < STRIPES; i++)
        pthread_mutex_destroy(&f->rows->locks[i]);
    pages_release(f->rows, sizeof *f->rows);
    free(f);
    *fetching = NULL;
}

/* ---- rows ---- */

static pthread_mutex_t *lock_of(struct fetching *f, uint64_t key)
{
    return &f->rows->locks[key % FETCHING_SETS % STRIPES];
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

static uint32_t age_of(const struct sent *s, instant now)
{
    uint32_t ms = (uint32_t)now.ms - s->ms;

    return ms <= INT32_MAX ? ms : 0; /* the clocks of two workers differ a little */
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

/* Forgets the row if no fetch is left. Returns true if it did. */
static bool end_if_quiet(struct fetching *f, struct row *r)
{
    if (fetches(r) > 0)
        return false;
    set_tag(f, r->key, (unsigned)(r - f->rows->rows[r->key % FETCHING_SETS]), 0);
    *r = (struct row){0};
    return true;
}

/* The key was deleted or changed, so the values that clients are loading now are old. Notes how many there
 * are, to recognise them when they are stored. */
static void overtake(struct row *r, const struct fetching_by *by, unsigned count, bool copies)
{
    r->misses = false;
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
    struct row *set = f->rows->rows[by->key % FETCHING_SETS];
    unsigned dropped;

    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        struct row *r = &set[i];

        if (r->key != by->key || fetches(r) == 0)
            continue;
        while (r->len > 0 && age_of(&r->sent[0], by->now) >= by->most.ms)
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
        if (r->old > 0 && (uint32_t)by->now.ms - r->deleted_ms >= by->most.ms) {
            r->old = 0;
            r->equal = 0;
            r->mixed = false;
        }
        return end_if_quiet(f, r) ? NULL : r;
    }
    return NULL;
}

/* Returns a new row for the key. If the set is full, it takes the row of the key that clients have not loaded
 * for the longest time. */
static struct row *make(struct fetching *f, const struct fetching_by *by)
{
    struct row *set = f->rows->rows[by->key % FETCHING_SETS], *best = NULL;
    uint32_t oldest = 0;

    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        uint32_t age = set[i].len > 0 ? age_of(&set[i].sent[set[i].len - 1], by->now) : UINT32_MAX;

        if (best == NULL || age > oldest) {
            best = &set[i];
            oldest = age;
        }
    }
    *best = (struct row){.key = by->key, .flushes = flushes_of(f)};
    set_tag(f, by->key, (unsigned)(best - set), fetching_tag(by->key));
    return best;
}

static uint32_t client_of(const struct fetching_by *by)
{
    return (uint32_t)(by->client * 0x9e3779b97f4a7c15u >> 34);
}

/* Returns the latest fetch of this client, or -1. */
static int find_sent(const struct row *r, const struct fetching_by *by)
{
    int i = r->len;

    while (--i >= 0 && r->sent[i].client != client_of(by))
        ;
    return i;
}

/* ---- a client misses the key ---- */

/* Notes that a client was sent to load the key. Only the first client and the latest ones are kept. */
static void add(struct row *r, const struct fetching_by *by)
{
    if (r->len == KNOWN) {
        remove_at(r, 1);
        if (r->more < UINT16_MAX)
            r->more++;
    }
    if (!r->misses) {
        r->missed_ms = r->round_ms = (uint32_t)by->now.ms;
        r->sent_now = 0;
        r->round = 0;
        r->again = 0;
        r->misses = true;
        r->asked_again = r->hurried = r->in_vain = r->full = false;
    }
    if (r->sent_now < UINT16_MAX)
        r->sent_now++;
    r->in_vain |= by->waits;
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
    int own = by->looks_twice ? find_sent(r, by) : -1;

    if (own < 0 || !r->misses || r->again == AGAIN_MOST || r->old > 0 ||
        r->sent[own].drops != (uint32_t)by->drops)
        return false;
    r->again++;
    return true;
}

/* Returns true if this connection was told to load the key a moment ago, because no value had come in time,
 * and if threads seem to have waited for it: no other request came before. */
static bool is_used_at_once(const struct row *r, const struct fetching_by *by)
{
    int i = r->round > 0 && r->silent ? find_sent(r, by) : -1;

    return i >= 0 && age_of(&r->sent[i], by->now) < AT_ONCE_MS;
}

/* Returns true if the value should come before the request has to be answered. */
static bool is_worth_waiting(const struct row *r, const struct fetching_by *by)
{
    return by->waits || by->took.ms <= (uint32_t)by->now.ms - r->missed_ms + by->patience.ms;
}

/* After a delete, the next request waits for a moment until the clients have stored their copies, which are
 * refused. Otherwise the node could not tell these values from those of new fetches. If the values are no
 * copies, it does not wait: perhaps the program has deleted a value that existed only here. */
static bool awaits_old(const struct row *r, const struct fetching_by *by, instant *until)
{
    uint32_t age = (uint32_t)by->now.ms - r->deleted_ms;

    *until = after(by->now, (span){by->brief.ms - age});
    return r->old > 0 && !r->mixed && r->copies && age < by->brief.ms;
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
    uint32_t age = (uint32_t)by->now.ms - r->round_ms, late = (uint32_t)by->late.ms;

    if (r->sent_now > 0 && age >= late) {
        r->silent = (uint16_t)(by->now.ms - r->joined) >= late / 2;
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

enum fetching_answer fetching_missed(struct fetching *f, const struct fetching_by *by, bool may_wait,
                                     instant *until)
{
    LOCKED(lock_of(f, by->key));
    struct row *r = find(f, by);
    enum fetching_answer answer = FETCH_SENT;
    bool own = r != NULL && find_sent(r, by) >= 0;

    if (r != NULL && asks_again(r, by)) {
        answer = FETCH_AGAIN;
    } else if (r != NULL && is_used_at_once(r, by)) {
        answer = r->full ? FETCH_SENT : FETCH_SENT_ALL;
        r->full = true;
    } else if (r != NULL && may_wait && !(own && by->looks_twice) && awaits_old(r, by, until)) {
        answer = own ? FETCH_WAIT_FOR_ITSELF : FETCH_WAIT;
    } else if (r != NULL && may_wait && r->misses && !r->full && are_enough(r, by, until) &&
               is_worth_waiting(r, by) && !(own && waits_for_itself(r, by, until))) {
        answer = own ? FETCH_WAIT_FOR_ITSELF : FETCH_WAIT;
        if (!by->waits)
            r->joined = (uint16_t)by->now.ms;
    }
    if (answer == FETCH_SENT || answer == FETCH_SENT_ALL) {
        add(r != NULL ? r : (r = make(f, by)), by);
        r->asked_again |= own && by->waits;
        r->hurried |= own && (by->waits || !may_wait);
    }
    if (answer == FETCH_SENT && r->round > 0)
        answer = FETCH_SENT_LATE;
    return answer;
}

/* Returns the row of a key that this client is loading, or NULL. */
static struct row *find_own(struct fetching *f, uint64_t key, uint64_t client, int *own)
{
    struct row *set = f->rows->rows[key % FETCHING_SETS];

    for (unsigned i = 0; i < FETCHING_WAYS; i++) {
        if (set[i].key == key && (*own = find_sent(&set[i], &(struct fetching_by){.client = client})) >= 0)
            return &set[i];
    }
    return NULL;
}

bool fetching_left(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(lock_of(f, key));
    int own;
    struct row *r = find_own(f, key, client, &own);

    if (r != NULL) {
        remove_at(r, (unsigned)own);
        r->sent_now = (uint16_t)(r->sent_now - (r->sent_now > 0));
        r->old = (uint16_t)(r->old - (r->old > 0 && !r->mixed));
        end_if_quiet(f, r);
    }
    return r != NULL;
}

bool fetching_has(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(lock_of(f, key));
    int own;

    return find_own(f, key, client, &own) != NULL;
}

bool fetching_was_hurried(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(lock_of(f, key));
    int own;
    const struct row *r = find_own(f, key, client, &own);
    bool was = r != NULL && r->misses && r->hurried;

    for (unsigned i = 0; was && i < r->len; i++)
        was = r->sent[i].client == r->sent[own].client;
    return was;
}

bool fetching_is_loaded(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(lock_of(f, by->key));
    const struct row *r = find(f, by);
    instant until;
    bool is = r != NULL && awaits_old(r, by, &until);

    is |= r != NULL && r->misses && !r->full && r->sent_now >= allowed(r, by) &&
          (uint32_t)by->now.ms - r->round_ms < by->late.ms && (!by->looks_twice || find_sent(r, by) < 0);
    return is;
}

bool fetching_may_be_old(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(lock_of(f, by->key));
    const struct row *r = find(f, by);

    return r != NULL && ((r->old > 0 && r->copies) || r->sent[0].drops != (uint32_t)by->drops);
}

/* ---- a value comes ---- */

/* Returns true if several threads are known to use the connection. `shows`: this value shows it. */
static bool is_shared(struct fetching *f, const struct fetching_by *by, bool shows)
{
    _Atomic uint32_t *place = &f->rows->shared[client_of(by) % SHARED];
    bool known = atomic_load_explicit(place, memory_order_relaxed) == client_of(by);

    if (shows && !known)
        atomic_store_explicit(place, client_of(by), memory_order_relaxed);
    return known || shows;
}

/* Returns true if the value belongs to the latest miss of its connection, and nothing has overtaken this
 * miss. `own` is the result of find_sent(). Each miss can vouch for one value. */
static bool follows_own_miss(struct fetching *f, struct row *r, const struct fetching_by *by, int own)
{
    bool fresh =
        own >= 0 ? r->sent[own].fresh && !is_dropped(&r->sent[own], by) : by->in_time && by->dropped == 0;
    bool shared = is_shared(f, by, own >= 0 ? r->sent[own].twin : !by->in_time);

    for (int i = 0; i < own; i++)
        r->sent[i].twin |= fresh && r->sent[i].fresh && r->sent[i].client == r->sent[own].client;
    if (own >= 0)
        r->sent[own].fresh = false;
    return fresh && !shared && by->trusts;
}

/* Returns true if this value must have been loaded after the last delete. */
static bool is_proven(struct row *r, uint32_t value)
{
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
static bool is_old(struct row *r, uint32_t value)
{
    if (r->old == 0)
        return false;
    if (r->mixed && r->copies)
        return !is_proven(r, value);
    r->old--;
    return true;
}

struct fetching_value fetching_stored(struct fetching *f, const struct fetching_by *by, uint32_t value)
{
    LOCKED(lock_of(f, by->key));
    struct row *r = find(f, by);
    struct fetching_value v = {0};
    int own;

    own = r != NULL ? find_sent(r, by) : -1;
    if (r != NULL && by->turn != 0 && r->old > 0 && r->deleted_in == by->turn) {
        ; /* the client has just deleted the key itself, so this is a value of its own */
    } else if (r != NULL) {
        uint32_t took = (uint32_t)by->now.ms - r->missed_ms;

        if (r->misses)
            r->came_ms = (uint32_t)by->now.ms;
        v = (struct fetching_value){.fills = true,
                                    .answers = (uint32_t)by->now.ms - r->came_ms <= by->late.ms,
                                    .strayed = own < 0,
                                    .looked_twice = own >= 0 && r->asked_again && was_sent_twice(r, own),
                                    .first = r->misses,
                                    .in_vain = r->in_vain,
                                    .unsure = r->in_vain || age_of(&r->sent[r->len - 1], by->now) < took / 2,
                                    .took = {took <= INT32_MAX ? took : 0}};
        v.old = !follows_own_miss(f, r, by, own) && is_old(r, value);
        v.refused = v.old && r->copies && !(r->mixed && by->limited);
        v.answers |= v.refused;
        r->misses = false;
        if (r->more > 0)
            r->more--;
        else
            remove_at(r, own < 0 ? 0 : (unsigned)own);
        end_if_quiet(f, r);
    }
    return v;
}

/* ---- deletes ---- */

void fetching_deleted(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(lock_of(f, by->key));
    struct row *r = find(f, by);

    if (r != NULL)
        overtake(r, by, fetches(r), by->copies);
}
