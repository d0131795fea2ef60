#include "server/herd/loads/fetching.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"
#include "server/base/prefetch.h"
#include "server/base/process/wrap.h"
#include "server/herd/loads/fetching_row.h"

enum {
    ROUNDS_MAX = 7,
    AGAIN_MAX = 3, /* so often a client may read a key again before it loads it */
    SMALL_HERD = 12,
    CROWD = 8, /* if so many requests get the value, the wait has paid, whatever else has happened */
    VALUES_MAX = 15,
    COPIES_STAY = 16, /* in a full table, loads of known copies stay so many times as long as others */
    NO_VALUE_MS = UINT16_MAX,
    /* After so many clients that have stored nothing, no reader waits for the key, like Varnish's
     * hit-for-miss. This lasts until a value comes, or until the key has had no miss for a while. */
    UNFILLED_SURE = 3,
    UNFILLED_MS = 10000,
    UNPROVEN_MS = 60000, /* after so long without a miss, a key is no longer hot */
    ALONE_MS = 200,      /* if no other reader comes in this time, there is no stampede to prevent */
    SECOND_MIN_MS = 250,
    OLD_UNKNOWN_MS = 400, /* so long readers wait for an overtaken load whose usual time is unknown */
};

struct set {
    alignas(64) pthread_mutex_t lock; /* zero bytes are an unlocked mutex, so unused sets need no memory */
    unsigned remembered; /* a bit for each row without fetches that says how the key's last load ended */
    struct row rows[FETCHING_WAYS];
};
/* The key of a row. The next key in this place uses the memory again. */
struct name {
    uint8_t *bytes;
    uint16_t len, room;
    uint8_t db;
    bool is_known;
};
struct fetching_rows {
    struct set sets[FETCHING_SETS];
    struct name names[FETCHING_SETS][FETCHING_WAYS]; /* under the lock of the set */
    struct pools pools;
    struct forgotten forgotten, forgotten_copies;
};

struct fetching *fetching_new(void)
{
    struct fetching *f = calloc(1, sizeof *f);

    /* A node uses few of the rows, unless many clients miss different keys. */
    if (f == NULL || (f->rows = pages_reserve(sizeof *f->rows)) == NULL) {
        free(f);
        return NULL;
    }
    f->pools = &f->rows->pools;
    f->forgotten = &f->rows->forgotten;
    f->flushes = (uint32_t)wrap_start(16);
    return f;
}

void fetching_free(struct fetching **fetching)
{
    struct fetching *f = *fetching;

    if (f == NULL)
        return;
    for (unsigned i = 0; i < FETCHING_SETS * FETCHING_WAYS; i++)
        free(f->rows->names[i / FETCHING_WAYS][i % FETCHING_WAYS].bytes);
    pages_release(f->rows, sizeof *f->rows);
    free(f);
    *fetching = NULL;
}

/* ---- loads without a row ---- */

void fetching_forget(struct fetching *f, uint64_t key, struct forgotten_load load, bool is_copy, instant now)
{
    struct forgotten *copies = &f->rows->forgotten_copies;

    forgotten_add(f->forgotten, key, load, now);
    if (!is_copy)
        return;
    if (copies->longest_ms != f->forgotten->longest_ms)
        copies->longest_ms = f->forgotten->longest_ms;
    load.is_deleted = false; /* one table of deletes is enough */
    forgotten_add(copies, key, load, now);
}

struct forgotten_load fetching_find_forgotten_copy(const struct fetching *f, uint64_t key, instant now)
{
    struct forgotten_load load = forgotten_find(&f->rows->forgotten_copies, key, true, now);

    load.is_deleted = load.until.ms != 0 && forgotten_find(f->forgotten, key, true, now).is_deleted;
    return load;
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

/* Returns NULL if no client loads the key. The rows fill many cache lines, so the tags come first. */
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

static void remove_at(struct row *r, unsigned i)
{
    CHECK(i < r->len);
    r->len--;
    memmove(&r->sent[i], &r->sent[i + 1], (r->len - i) * sizeof *r->sent);
}

/* Removes a fetch. If it is `unknown` which one has ended, the oldest time goes. Otherwise, a fetch that is
 * still under way could be left with that time, and count as lost too soon. */
static void end_fetch(struct row *r, unsigned own, bool unknown)
{
    if (r->more > 0) {
        r->more--;
        r->sent[0].ms = r->len > 1 ? r->sent[1].ms : (uint32_t)r->last_miss.ms;
        return;
    }
    for (unsigned i = 0; unknown && i < own; i++)
        r->sent[i].ms = r->sent[i + 1].ms;
    remove_at(r, own);
}

/* Frees the row if no value is expected. Returns true if it did. */
static bool end_if_quiet(struct fetching *f, struct row *r)
{
    struct set *set = set_of(f, r->key);
    unsigned way = (unsigned)(r - set->rows);

    if (r->stale.fence.open > 0 || r->stale.may_be_write)
        return false;
    if (r->slow_ms > 0 || r->unfilled > 0 || r->unproven > 0 ||
        (r->misses && (r->counted > 0 || r->wasted_wait)))
        set->remembered |= 1u << way;
    set_tag(f, r->key, way, 0);
    return true;
}

/* Call this before a row is replaced. */
static void leave_to_forgotten(struct fetching *f, const struct row *r, instant now)
{
    const struct stale_guard *g = &r->stale;
    struct forgotten_load load = {.until = forgotten_deadline(f->forgotten, g->fence.missed),
                                  .drops = g->dropped,
                                  .is_deleted = g->fence.old > 0 || g->deleted_in != 0 ||
                                                (r->copies && g->flushes != flushes_of(f))};

    if (g->fence.open > 0)
        fetching_forget(f, r->key, load, r->copies, now);
}

/* Readers stop waiting for a fetch after by->lost_after. The fence still counts it. */
static void forget_lost(struct row *r, const struct fetching_by *by)
{
    int64_t idle_ms = since(by->now, r->last_miss).ms, horizon_ms = stale_horizon(r, by).ms;

    while (r->len > 0 && (idle_ms >= horizon_ms || row_age(r->sent[0].ms, by->now) >= horizon_ms))
        remove_at(r, 0);
    if (r->len == 0)
        r->more = 0; /* the other fetches are older */
    for (unsigned i = 0; i < r->len && row_age(r->sent[i].ms, by->now) >= by->lost_after.ms; i++)
        r->sent[i].client = 0;
    if (r->len > 0 && r->misses && idle_ms >= by->lost_after.ms) {
        r->slow_ms = r->wasted_wait ? NO_VALUE_MS : r->slow_ms;
        r->counted = r->counted > 0 ? FETCHING_COUNTED : 0;
        r->misses = false;
    }
}

/* Returns the row of the key, or NULL if no value is expected. */
static struct row *find(struct fetching *f, const struct fetching_by *by)
{
    struct row *r = row_of(f, by->key);

    if (r == NULL)
        return NULL;
    CHECK(r->len <= ROW_SENT && (r->len > 0 || r->more == 0));
    forget_lost(r, by);
    stale_catch_up(r, by, flushes_of(f));
    return end_if_quiet(f, r) ? NULL : r;
}

/* Returns the row that remembers the key, or else a free one, or else the one with the oldest last miss. */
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
        uint32_t age = r->stale.fence.open > 0 ? row_age((uint32_t)r->last_miss.ms, by->now) : UINT32_MAX;

        if (r->copies || r->stale.fence.old > 0)
            age /= COPIES_STAY;
        if (age > oldest) {
            best = i;
            oldest = age;
        }
    }
    return best;
}

static void set_name(struct name *name, const struct fetching_by *by)
{
    name->is_known = false;
    if (by->name.len > FETCHING_NAME_MAX)
        return;
    if (name->room <= by->name.len) {
        uint16_t room = (uint16_t)((by->name.len | 15) + 1);
        uint8_t *bytes = realloc(name->bytes, room);

        if (bytes == NULL)
            return;
        name->bytes = bytes;
        name->room = room;
    }
    memcpy(name->bytes, by->name.data, by->name.len);
    name->len = (uint16_t)by->name.len;
    name->db = by->db;
    name->is_known = true;
}

/* Forgets the last load of the key, except for how it has ended. */
static void begin_load(struct row *r, instant now)
{
    int64_t idle_ms = since(now, r->last_miss).ms;
    uint16_t slow_ms = r->misses && r->wasted_wait ? NO_VALUE_MS : r->slow_ms;
    bool unanswered = r->misses && r->counted > 0;
    unsigned unfilled = idle_ms < UNFILLED_MS ? r->unfilled : 0;

    memset(&r->last_miss, 0, offsetof(struct row, sent) - offsetof(struct row, last_miss));
    r->unproven = idle_ms < UNPROVEN_MS ? r->unproven : 0;
    r->slow_ms = slow_ms;
    r->unfilled = unfilled & 3;
    r->counted = unanswered ? FETCHING_COUNTED : 0;
}

/* Returns a new row for the key. */
static struct row *make(struct fetching *f, const struct fetching_by *by)
{
    struct set *set = set_of(f, by->key);
    unsigned way = choose_way(f, by);
    struct row *r = &set->rows[way];

    if (tag_at(f, by->key, way) != 0)
        leave_to_forgotten(f, r, by->now);
    if (by->name.data != NULL)
        set_name(&f->rows->names[by->key % FETCHING_SETS][way], by);
    if ((set->remembered >> way & 1) && r->key == by->key)
        begin_load(r, by->now);
    else
        memset(&r->unproven, 0, offsetof(struct row, sent) - offsetof(struct row, unproven));
    r->key = by->key;
    r->stale = (struct stale_guard){.flushes = flushes_of(f)};
    set->remembered &= ~(1u << way);
    set_tag(f, by->key, way, fetching_tag(by->key));
    return r;
}

/* ---- a client misses the key ---- */

static struct row *find_or_make(struct fetching *f, const struct fetching_by *by)
{
    struct row *r = find(f, by);

    if (r == NULL)
        return make(f, by);
    if (row_fetches(r) == 0)
        begin_load(r, by->now);
    return r;
}

/* Counts a fetch. Only the first client and the latest ones are kept. */
static void append(struct row *r, const struct fetching_by *by)
{
    stale_missed(r, by);
    r->reloads &= row_fetches(r) > 0;
    if (r->len == ROW_SENT) {
        remove_at(r, 1);
        if (r->more < UINT16_MAX)
            r->more++;
    }
    r->sent[r->len++] = (struct sent){.client = pools_client(by->client) & 0x3fffffff,
                                      .fresh = true,
                                      .ms = (uint32_t)by->now.ms,
                                      .drops = (uint32_t)by->drops};
    r->last_miss = by->now;
    r->answered = false;
    r->atomic = by->transaction != 0;
    r->refreshes = by->refreshes;
    r->pooled = by->pooled;
    r->copies = by->copies;
}

/* Notes that a client was sent to load the key. */
static void add(struct row *r, const struct fetching_by *by, struct fetching_miss *miss)
{
    if (!r->misses) {
        r->missed_ms = r->round_ms = (uint32_t)by->now.ms;
        r->sent_now = r->again = r->values = r->round = 0;
        r->pool = (struct pool_watch){.joined_ms = r->pool.joined_ms};
        r->misses = true;
        r->teaches = by->teaches;
        r->asked_again = r->blocked = r->wasted_wait = false;
    }
    if (by->refreshes) /* or else each refresh that brings no value would make the next one begin earlier */
        r->missed_ms = r->stale.first_ms = (uint32_t)by->now.ms;
    if (r->sent_now < UINT16_MAX)
        r->sent_now++;
    miss->repeats = r->counted >= (by->one ? 1 : FETCHING_COUNTED);
    miss->counts = r->teaches && !miss->repeats;
    r->counted += miss->counts;
    if (miss->counts && r->owed < FETCHING_COUNTED)
        r->owed++;
    append(r, by);
}

/* Returns true if a client that is loading the key already reads it once more before its query. If this
 * happens more often, other threads use the connection. After any drop, the read is a new fetch, because the
 * tags of the value are not known yet. */
static bool asks_again(struct row *r, const struct fetching_by *by)
{
    /* If a refresh has brought no value, its client may have found the old one when it read the key again. */
    bool retries = by->refreshes && r->round > 0 && r->again == 0;
    int own = by->looks_twice || retries ? row_find_sent(r, by->client) : -1;

    if (own < 0 || !r->misses || r->again == AGAIN_MAX || r->stale.likely.old > 0 ||
        r->sent[own].drops != (uint32_t)by->drops)
        return false;
    r->again++;
    return true;
}

/* Returns true if the value should come before the request has to be answered. A value that is overdue by
 * more than this time will probably never come, unless it is one of the slowest of its kind. */
static bool is_worth_waiting(const struct row *r, const struct fetching_by *by)
{
    int64_t age = row_age(r->missed_ms, by->now);
    int64_t took = r->slow_ms > 0 ? r->slow_ms : by->took.ms;

    if (r->unfilled == UNFILLED_SURE && by->backs_off && !by->takes_old)
        return false;
    if (r->wasted_wait && r->slow_ms == 0 && age < by->slowest.ms &&
        by->slowest.ms * 7 / 8 <= age + by->max_wait.ms)
        return true;
    return by->waits || by->takes_old ||
           (fetching_fits(took, age + by->max_wait.ms) && !(r->wasted_wait && age > took + by->max_wait.ms));
}

/* After a delete, the next request waits for a moment until the clients have stored their copies, which are
 * refused. Otherwise the node could not tell these values from those of new fetches. If the values are no
 * copies, it does not wait: perhaps the program has deleted a value that existed only here. */
static bool awaits_old(const struct row *r, const struct fetching_by *by, instant *until)
{
    const struct stale_guard *g = &r->stale;
    int64_t age_ms = since(by->now, g->likely.old_missed).ms;
    int64_t wait_ms = MAX(by->brief.ms, by->took.ms == 0 ? MIN(by->late.ms, OLD_UNKNOWN_MS) : 0);
    /* After one value, the others may never come. */
    int64_t left_ms = by->takes_old ? by->late.ms - age_ms
                                    : wait_ms - (r->answered ? age_ms : row_age(g->deleted_ms, by->now));

    *until = after(by->now, (span){left_ms});
    return g->likely.old > 0 && g->fence.old > 0 && !g->mixed && left_ms > 0 && r->len > 0 &&
           age_ms < by->lost_after.ms && is_worth_waiting(r, by);
}

/* Returns how many clients may be sent in this round. */
static unsigned allowed(const struct row *r, const struct fetching_by *by)
{
    if (r->round == 0)
        return by->first > 0 ? by->first : 1;
    return by->one ? 1 : 1u << r->round;
}

static uint32_t round_length_ms(const struct row *r, const struct fetching_by *by)
{
    int64_t ms = by->late.ms << (by->backs_off ? r->round : 0);

    if (!by->one)
        return (uint32_t)MAX(ms, r->slow_ms * 2);
    return (uint32_t)MIN(ms, by->lost_after.ms);
}

/* Returns true if enough clients are loading the key. If no value has come in time, the next round begins. */
static bool are_enough(struct row *r, const struct fetching_by *by, instant *until)
{
    uint32_t age = row_age(r->round_ms, by->now);

    if (r->sent_now > 0 && age >= round_length_ms(r, by)) {
        r->round_ms = (uint32_t)by->now.ms;
        if (r->round < ROUNDS_MAX)
            r->round++;
        r->sent_now = 0;
        age = 0;
    }
    *until = after(by->now, (span){(int64_t)round_length_ms(r, by) - age});
    return r->sent_now >= allowed(r, by);
}

/* Call this for a connection whose client was told to load the key, and reads it again. Returns true if this
 * read has waited for so long that it probably waits for its own client. */
static bool waits_for_itself(struct row *r, const struct fetching_by *by, instant *until)
{
    instant end = after(by->waits ? by->began : by->now, (span){MAX(by->for_itself.ms, by->brief.ms)});

    r->asked_again = true;
    until->ms = MIN(until->ms, end.ms);
    return !is_before(by->now, end);
}

/* Without a rule, a dozen queries do not hurt. So one of a few readers does not wait if it might then have to
 * reload the key (reload.h), even after a load that is a fifth quicker than usual. */
static bool is_spared(const struct row *r, const struct fetching_by *by)
{
    return !by->copies && !by->waits && row_fetches(r) + by->waiting < SMALL_HERD &&
           since(by->now, r->last_miss).ms > by->took.ms * 4 / 5 / FETCHING_BURST_PART + 1;
}

/* Returns true if the request has to wait for clients that are loading the key. */
static bool must_wait(struct row *r, const struct fetching_by *by, bool own, instant *until)
{
    if (!(own && by->looks_twice) && awaits_old(r, by, until))
        return true;
    if (!r->misses || !is_worth_waiting(r, by) || !are_enough(r, by, until) || is_spared(r, by))
        return false;
    return !(own && waits_for_itself(r, by, until));
}

/* Behind a lock, one value answers all earlier misses, because their clients read the key again before they
 * load it. */
static bool is_answered_behind_lock(const struct fetching *f, const struct row *r,
                                    const struct fetching_by *by)
{
    if (!r->answered || by->lock == OWN_LOCK_NONE || by->refreshes)
        return false;
    return by->lock == OWN_LOCK_NAMED || !fetching_is_shared(f, by);
}

/* Call this when a waiting request gets a miss. Returns true if the only loader is overdue, and no other
 * reader has come. */
static bool has_waited_alone(const struct row *r, const struct fetching_by *by)
{
    return by->waiting == 1 && row_fetches(r) == 2 && r->stale.likely.old == 0 &&
           (r->round > 0 || r->wasted_wait) && (uint16_t)(by->now.ms - r->pool.joined_ms) >= ALONE_MS;
}

enum fetching_answer fetching_missed(struct fetching *f, const struct fetching_by *by, bool may_wait,
                                     struct fetching_miss *miss)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find_or_make(f, by);
    int64_t waited = since(by->now, by->began).ms;
    bool own, is_free, was_small;

    miss->counts = miss->repeats = miss->wasted_wait = false;
    if (row_fetches(r) == 0) {
        add(r, by, miss);
        return FETCH_SENT;
    }
    if (is_answered_behind_lock(f, r, by)) {
        r->lock_passed = true;
        r->written_off = by->lock == OWN_LOCK_NAMED;
        if (r->written_off)
            r->more = r->len = 0;
        add(r, by, miss);
        return FETCH_SENT;
    }
    own = !by->polls && row_find_sent(r, by->client) >= 0;
    was_small = pools_is_used_up(&r->pool);
    if (asks_again(r, by)) {
        if (by->copies) /* it may be another thread after all, whose stale value must be refused, too */
            append(r, by);
        return FETCH_AGAIN;
    }
    is_free = !by->polls && pools_keep_free(f->pools, &r->pool, by);
    if (may_wait && !is_free && must_wait(r, by, own, &miss->until)) {
        if (!by->waits)
            r->pool.joined_ms = (uint16_t)by->now.ms;
        return own ? FETCH_WAIT_FOR_ITSELF : FETCH_WAIT;
    }
    add(r, by, miss);
    r->blocked |= own && ((by->blocked && !by->waits) || pools_is_used_up(&r->pool));
    r->asked_again |= own && by->waits;
    if (by->waits && !is_free && !by->polls)
        pools_released(f->pools, &r->pool, by, own && by->blocked);
    if (by->waits && (waited >= by->late.ms || waited >= by->max_wait.ms)) {
        miss->wasted_wait = !r->wasted_wait && r->slow_ms == 0;
        r->wasted_wait = true;
    }
    if (by->waits && !own && !by->expects_slow && by->took.ms > 0 && has_waited_alone(r, by))
        r->unfilled = UNFILLED_SURE;
    if (pools_is_used_up(&r->pool) && !was_small)
        return FETCH_SENT_ALL;
    return r->round > 0 && r->sent_now == 1 ? FETCH_SENT_LATE : FETCH_SENT;
}

bool fetching_missed_first(struct fetching *f, const struct fetching_by *by, bool *counts)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct fetching_miss miss;

    if (row_of(f, by->key) != NULL)
        return false;
    add(make(f, by), by, &miss);
    *counts = miss.counts;
    return true;
}

void fetching_missed_quietly(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find_or_make(f, by);

    if (row_fetches(r) == 0) {
        r->missed_ms = (uint32_t)by->now.ms;
        r->values = VALUES_MAX; /* so they are not reported as a herd */
    }
    append(r, by);
}

void fetching_reload(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find_or_make(f, by);
    bool may_be_write = r->stale.may_be_write;

    if (row_fetches(r) == 0)
        r->missed_ms = r->came_ms = (uint32_t)by->now.ms;
    append(r, by);
    r->stale.may_be_write = may_be_write;
    r->answered = !r->misses;
    r->reloads = true;
    if (r->stale.took_ms == 0) /* like any later value of a stampede, it is expected for a few load times */
        r->stale.took_ms = (uint32_t)by->slowest.ms;
}

/* The fence goes on counting a miss that its client has got, because the value may take another connection.
 */
static bool leave(struct fetching *f, uint64_t key, uint64_t client, bool disconnects, bool has_miss)
{
    LOCKED(&set_of(f, key)->lock);
    struct row *r = row_of(f, key);
    int own = r != NULL ? row_find_sent(r, client) : -1;

    if (own < 0)
        return false;
    r->sent_now = (uint16_t)(r->sent_now - (r->sent_now > 0));
    r->sent[own].client = 0;
    if (disconnects && (r->pooled || (pools_marks(f->pools, client) & POOLS_MULTIPLEXED)))
        return true; /* such clients store the value over another connection */
    if (disconnects && r->misses && !r->refreshes && row_fetches(r) == 1 && r->unfilled < UNFILLED_SURE)
        r->unfilled++;
    end_fetch(r, (unsigned)own, false);
    fence_answered(&r->stale.fence, !has_miss);
    fence_answered(&r->stale.likely, !has_miss);
    r->refreshes &= has_miss || row_fetches(r) > 0;
    r->wasted_wait &= row_fetches(r) > 0; /* this says nothing about the next load */
    end_if_quiet(f, r);
    return true;
}

void fetching_left(struct fetching *f, uint64_t key, uint64_t client, bool has_miss)
{
    (void)leave(f, key, client, false, has_miss);
}

bool fetching_disconnected(struct fetching *f, uint64_t key, uint64_t client)
{
    bool was_loading = false;

    while (leave(f, key, client, true, true))
        was_loading = true;
    return was_loading;
}

bool fetching_has(struct fetching *f, uint64_t key, uint64_t client)
{
    LOCKED(&set_of(f, key)->lock);
    const struct row *r = row_of(f, key);

    return r != NULL && row_find_sent(r, client) >= 0;
}

bool fetching_refreshes(struct fetching *f, uint64_t key, instant earliest)
{
    LOCKED(&set_of(f, key)->lock);
    const struct row *r = row_of(f, key);

    return r != NULL && r->refreshes && is_before(earliest, r->last_miss);
}

bool fetching_is_loaded(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);
    instant until;

    if (r == NULL || r->len == 0)
        return false;
    if (awaits_old(r, by, &until))
        return true;
    return r->misses && r->sent_now >= allowed(r, by) && is_worth_waiting(r, by) &&
           row_age(r->round_ms, by->now) < (by->one ? round_length_ms(r, by) : by->late.ms) &&
           (!by->looks_twice || row_find_sent(r, by->client) < 0);
}

bool fetching_is_idle(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);

    return r == NULL || row_fetches(r) == 0 || since(by->now, r->last_miss).ms >= by->brief.ms;
}

bool fetching_may_be_old(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);

    return r != NULL && (r->stale.fence.old > 0 || r->stale.dropped != (uint32_t)by->drops);
}

/* ---- a value comes ---- */

/* Returns true if the same connection was also told to load the key before. */
static bool was_sent_twice(const struct row *r, int own)
{
    for (int i = 0; i < own; i++) {
        if (r->sent[i].client == r->sent[own].client)
            return true;
    }
    return false;
}

/* Says what the value shows about the key and its kind. `twice`: its client has probably read it twice. */
static void measure(struct row *r, const struct fetching_by *by, bool twice, struct fetching_value *v)
{
    struct fill_sample *s = &v->sample;
    bool crowd = r->misses && by->waiting >= CROWD, is_exception = r->slow_ms > 0;
    bool was_stuck = pools_was_stuck(&r->pool, by);
    unsigned answers = crowd ? r->owed : twice ? 2 : 1;

    if (r->misses) {
        r->came_ms = (uint32_t)by->now.ms;
        s->looked_twice = twice && (r->asked_again || row_fetches(r) == 2);
        if (was_stuck)
            s->took.ms /= 2; /* or else the next herd would block its pool for twice as long */
        s->includes_wait = was_stuck || pools_has_queued(&r->pool, by) || (twice && r->asked_again);
        s->first = !(r->stale.mixed && v->is_old); /* or else it may answer a much earlier miss */
        s->measures = s->first && !is_exception;
        s->without_rule = !by->copies;
        s->gains = by->waiting > 0 && (!r->wasted_wait || (crowd && !s->includes_wait));
        is_exception = (is_exception || r->wasted_wait) && !s->includes_wait && s->took.ms > by->brief.ms;
        r->slow_ms = !is_exception ? 0 : s->took.ms < NO_VALUE_MS ? (uint16_t)s->took.ms : NO_VALUE_MS;
    }
    if (v->is_old || (uint32_t)by->now.ms - r->came_ms <= by->late.ms)
        s->answers = answers < r->owed ? answers : r->owed;
    r->owed = (r->owed - s->answers) & 7;
    s->teaches = r->teaches || s->answers > 0 || r->wasted_wait || r->asked_again || s->gains;
    if (r->values < VALUES_MAX && ++r->values >= by->first + 2) {
        v->crowd = r->atomic ? CROWD_ATOMIC : r->blocked ? CROWD_BLOCKED : CROWD_LOADED;
        r->values = VALUES_MAX;
    }
}

/* Returns true if the value may be a stale one whose client is forgotten. Then it is no sign of a pool. */
static bool may_be_forgotten(const struct fetching *f, const struct row *r, const struct fetching_by *by,
                             enum stale_verdict verdict)
{
    struct forgotten_load load = forgotten_find(f->forgotten, by->key, false, by->now);

    return (verdict == VALUE_DELETE && (r->stale.fence.open >= row_fetches(r) ||
                                        row_age(r->sent[0].ms, by->now) >= by->lost_after.ms)) ||
           (load.until.ms != 0 && (load.is_deleted || fetching_was_dropped(by, load.drops)));
}

/* Says what a value shows about a lock; see own_lock.h. */
static enum lock_sign sign_of(const struct fetching *f, const struct row *r, const struct fetching_by *by,
                              const struct fetching_value *v)
{
    bool is_shared = fetching_is_shared(f, by);

    if (r->answered) /* much later, the application has probably renewed the value by itself */
        return since(by->now, r->last_miss).ms < v->slowest.ms * FETCHING_LOST_AFTER + SECOND_MIN_MS
                   ? SIGN_SECOND_VALUE
                   : SIGN_NONE;
    /* The other readers of such clients had better wait, because each miss can get a later value refused. */
    if (!is_shared && by->missed_twice && !v->late && v->spare > 0 && !r->refreshes && !by->replaces)
        return SIGN_REREAD;
    /* By Little's law, this product would be about one load time if all these fetches were running. */
    if (v->is_old && v->spare > 2 && (int64_t)v->spare * row_age(r->came_ms, by->now) > v->slowest.ms * 3 / 2)
        return SIGN_SERIAL_VALUE;
    if (v->is_old || v->late)
        return is_shared || v->late ? SIGN_OLD_VALUE : SIGN_NONE;
    if (r->lock_passed || r->written_off) /* the number of fetches is not that of this load */
        return SIGN_NONE;
    if (v->spare == 0)
        return by->own != OWN_FRESH && !by->pooled ? SIGN_NONE : SIGN_ONE_MISS;
    return r->refreshes || by->replaces ? SIGN_NONE : SIGN_SPARE_MISSES;
}

static void note_took(struct row *r, const struct fetching_by *by)
{
    struct stale_guard *g = &r->stale;
    uint32_t took_ms = row_age(g->took_ms == 0 ? g->first_ms : r->missed_ms, by->now) + 1;

    if (g->took_ms == 0 || (r->misses && took_ms > g->took_ms))
        g->took_ms = took_ms;
}

/* Uses up this fetch of the connection. Returns true if nothing has overtaken it. */
static bool take_sent(struct pools *p, struct row *r, const struct fetching_by *by, int own)
{
    bool fresh = r->sent[own].fresh && !fetching_was_dropped(by, r->sent[own].drops);

    if (r->sent[own].twin && by->own == OWN_UNKNOWN)
        pools_mark(p, by->client, POOLS_SHARED);
    for (int i = 0; i < own; i++)
        r->sent[i].twin |= fresh && r->sent[i].fresh && r->sent[i].client == r->sent[own].client;
    r->sent[own].fresh = false;
    return fresh;
}

struct fetching_value fetching_stored(struct fetching *f, const struct fetching_by *by, struct slice value)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find(f, by);
    struct fetching_value v = {.late = by->own == OWN_OLD};

    if (r == NULL)
        return v;
    int own = row_find_sent(r, by->client);

    v.answers = r->stale.fence.open > 0;
    v.ends_fetch = v.answers && row_fetches(r) > 0;
    v.sample.unmatched = v.answers && (by->own == OWN_NONE      ? own < 0 || !r->sent[own].fresh
                                       : by->own == OWN_UNKNOWN ? own < 0
                                                                : v.late && r->lock_passed && !r->answered);
    if (v.ends_fetch)
        note_took(r, by);
    stale_judge(r, by, value,
                own >= 0 && take_sent(f->pools, r, by, own) && pools_marks(f->pools, by->client) == 0, &v);
    /* In a pool, the miss of this connection was probably another thread's. */
    v.late &= !(by->pooled && v.answers) || v.verdict == VALUE_DELETE;
    if (!v.ends_fetch) {
        r->refreshes = false;
        end_if_quiet(f, r);
        return v;
    }
    if (v.sample.unmatched && (by->copies || !may_be_forgotten(f, r, by, v.verdict)))
        pools_mark(f->pools, by->client, POOLS_UNMATCHED);
    v.sample.took.ms = row_age(r->missed_ms, by->now);
    v.last_miss = r->last_miss;
    v.slowest.ms = r->stale.took_ms;
    v.spare = row_fetches(r) - 1;
    v.sample.tagged = by->tagged;
    v.sample.reread = r->asked_again;
    v.sign = sign_of(f, r, by, &v);
    measure(r, by,
            was_sent_twice(r, own) &&
                (r->asked_again || (r->stale.likely.old == 0 && pools_marks(f->pools, by->client) == 0)),
            &v);
    /* If a stale set is refused while a later load is running, the readers go on waiting for that load. */
    r->misses &=
        v.late && v.verdict == VALUE_DELETE && r->sent[r->len - 1].fresh && !fetching_is_shared(f, by);
    r->refreshes = false;
    r->answered = true;
    if (v.sign == SIGN_SECOND_VALUE)
        r->lock_passed = r->written_off = false;
    r->counted = r->unfilled = 0;
    end_fetch(r, own < 0 ? 0 : (unsigned)own, by->copies && fetching_is_shared(f, by));
    end_if_quiet(f, r);
    return v;
}

bool fetching_stored_simply(struct fetching *f, uint64_t key, uint64_t client, uint64_t drops)
{
    LOCKED(&set_of(f, key)->lock);
    struct row *r = row_of(f, key);

    if (r == NULL || r->len != 1 || r->more > 0 || r->teaches || r->stale.fence.open != 1 ||
        r->stale.likely.old > 0 || r->stale.fence.old > 0 || r->stale.deleted_in != 0 || r->slow_ms > 0 ||
        r->stale.flushes != flushes_of(f) || r->stale.dropped != (uint32_t)drops || r->sent[0].twin ||
        r->stale.lacks_drops || r->wasted_wait ||
        (r->sent[0].client != pools_client(client) && pools_marks(f->pools, client) == 0))
        return false;
    r->len = 0;
    r->stale.fence.open = r->stale.likely.open = 0;
    r->misses = false;
    return end_if_quiet(f, r);
}

/* ---- keys that move to another node ---- */

bool fetching_extract(struct fetching *f, const struct fetching_by *by, struct row *row)
{
    LOCKED(&set_of(f, by->key)->lock);
    const struct row *r = find(f, by);

    if (r == NULL)
        return false;
    *row = *r;
    set_tag(f, r->key, (unsigned)(r - set_of(f, r->key)->rows), 0);
    return true;
}

void fetching_insert(struct fetching *f, const struct fetching_by *by, const struct row *row)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = row_of(f, by->key);

    if (r == NULL)
        r = make(f, by);
    else
        leave_to_forgotten(f, r, by->now);
    *r = *row;
    r->key = by->key;
    r->stale.flushes = flushes_of(f);
}

instant fetching_forgets_copies_until(const struct fetching *f)
{
    return (instant){f->rows->forgotten_copies.until_ms};
}

void fetching_each_name(struct fetching *f, instant now, fetching_visitor *visit, void *arg)
{
    for (unsigned set = 0; set < FETCHING_SETS; set++) {
        LOCKED(&set_of(f, set)->lock);
        for (unsigned way = 0; way < FETCHING_WAYS; way++) {
            const struct name *name = &f->rows->names[set][way];
            const struct row *r = &set_of(f, set)->rows[way];

            /* A free row keeps its name until it is used again. */
            if (tag_at(f, set, way) != 0
                    ? !is_before(now, forgotten_deadline(f->forgotten, r->last_miss))
                    : !name->is_known ||
                          !recent_keys_has(&f->stale_fills, r->key, now, (span){f->forgotten->longest_ms}))
                continue;
            if (name->is_known)
                visit(arg, name->db, (struct slice){name->bytes, name->len});
            else
                leave_to_forgotten(f, r, now);
        }
    }
}

/* ---- deletes ---- */

void fetching_overtake_refresh(struct fetching *f, uint64_t key)
{
    LOCKED(&set_of(f, key)->lock);
    struct row *r = row_of(f, key);

    if (r == NULL || !r->refreshes)
        return;
    fetching_changed(f, key);
    stale_deleted(r, &(struct fetching_by){.now = clock_steady(), .copies = true});
}

void fetching_deleted(struct fetching *f, const struct fetching_by *by)
{
    LOCKED(&set_of(f, by->key)->lock);
    struct row *r = find(f, by);

    if (r != NULL)
        stale_deleted(r, by);
}
