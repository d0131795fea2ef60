#include "server/nodes/near/loans.h"

#include <stdatomic.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"

enum {
    LOANS_MAX = 4096,
    LINES = 1024,       /* lists of the hash table */
    CELLS = 32 * LINES, /* of the filter. The keys of a cell are in the same list */
    RESTS = 1024,       /* number of keys for which the module remembers how often they change */
    REST_MIN_MS = 10,   /* pause after a change, for a key that seldom changes */
    REST_MAX_MS = 1000, /* pause for a key that changes all the time */
    QUIET_MS = 250,     /* so long must such a key stay unchanged at the end of its pause */
    WORTH = 8,          /* lending a key is worthwhile if it is lent this many times longer than the pause */
};

struct record {
    struct loan loan;
    bool called_in;
    /* number + 1 of the next record in the same list or in the list of free records. 0: this is the last
     * one */
    uint16_t next;
};

struct rest {
    _Atomic uint64_t key;
    _Atomic int64_t changed_ms; /* when the key last changed; written without the lock */
    instant until;
    int64_t ms;
};

enum { HOLDERS = 64 };

struct loans {
    _Atomic uint32_t count;
    _Atomic int64_t last_end_ms;    /* no loan lasts longer */
    _Atomic int64_t watch_until_ms; /* see loans_watch_changes() */
    _Atomic uint16_t filter[CELLS]; /* how many records have a key of each cell; read without the lock */
    pthread_mutex_t lock;
    instant closed_until;
    uint16_t lines[LINES], free;
    uint16_t touched; /* number of records that were ever used. The others need no memory */
    struct record records[LOANS_MAX];
    struct rest rests[RESTS], all; /* `all` is for changes that may concern any key */
    /* Each transaction changes one of these counters, so workers do not share their cache lines. */
    struct {
        uint8_t gap[60];
        _Atomic uint32_t count;
    } holds[HOLDERS];
};

struct loans *loans_new(void)
{
    struct loans *l = pages_reserve_struct(sizeof *l);

    if (l == NULL)
        return NULL;
    pthread_mutex_init(&l->lock, NULL);
    return l;
}

void loans_free(struct loans **loans)
{
    struct loans *l = *loans;

    *loans = NULL;
    if (l == NULL)
        return;
    pthread_mutex_destroy(&l->lock);
    pages_release(l, sizeof *l);
}

bool loans_some(const struct loans *l)
{
    return atomic_load(&l->count) > 0;
}

bool loans_watch_changes(const struct loans *l, instant now)
{
    return loans_some(l) || now.ms < atomic_load_explicit(&l->watch_until_ms, memory_order_relaxed);
}

/* ---- records ---- */

static uint16_t *line_of(struct loans *l, uint64_t key)
{
    return &l->lines[key % LINES];
}

static void count_record(struct loans *l, uint64_t key, int change)
{
    atomic_fetch_add(&l->filter[key % CELLS], (uint16_t)change);
    atomic_fetch_add(&l->count, (uint32_t)change);
}

static void drop(struct loans *l, uint16_t *at)
{
    struct record *r = &l->records[*at - 1];
    uint16_t number = *at;

    *at = r->next;
    r->next = l->free;
    l->free = number;
    count_record(l, r->loan.key, -1);
}

/* Calls `each` for every running loan of the list, and removes those that have ended. */
static void look_through(struct loans *l, uint16_t *at, instant now, void *arg,
                         void (*each)(void *arg, struct record *r))
{
    while (*at != 0) {
        struct record *r = &l->records[*at - 1];

        if (!is_before(now, r->loan.until)) {
            drop(l, at);
            continue;
        }
        each(arg, r);
        at = &r->next;
    }
}

/* Notes a change without taking the lock. Returns false if the key is certainly not lent. */
static bool may_be_lent(struct loans *l, uint64_t key, instant now)
{
    struct rest *rest = &l->rests[key % RESTS];

    if (rest->key == key && rest->changed_ms < now.ms)
        atomic_store_explicit(&rest->changed_ms, now.ms, memory_order_relaxed);
    /* This only removes the loans that have ended, so that later writes see that there are none. */
    if (now.ms > atomic_load_explicit(&l->last_end_ms, memory_order_relaxed) && loans_some(l))
        (void)loans_close(l, now, (instant){0});
    return atomic_load(&l->filter[key % CELLS]) > 0;
}

/* ---- lending ---- */

struct search {
    const struct loan *loan;
    struct record *same;  /* the existing loan with the same node and ticket */
    bool lent, called_in; /* the key is lent to any node, and a change waits for its return */
};

static void compare(void *arg, struct record *r)
{
    struct search *s = arg;

    if (r->loan.key != s->loan->key)
        return;
    s->lent = true;
    s->called_in |= r->called_in;
    if (r->loan.ticket == s->loan->ticket && node_id_equals(&r->loan.holder, &s->loan->holder))
        s->same = r;
}

/* Also prolongs the pause if the key has changed again. */
static bool is_resting(struct loans *l, uint64_t key, instant now)
{
    struct rest *rest = &l->rests[key % RESTS];
    instant prolonged = {rest->changed_ms + (rest->ms < QUIET_MS ? rest->ms : QUIET_MS)};

    if (is_before(rest->until, prolonged))
        rest->until = prolonged;
    return is_before(now, l->closed_until) || is_before(now, l->all.until) ||
           (rest->key == key && is_before(now, rest->until));
}

/* Returns the number + 1 of a free record, or 0 if there is none. take_record() marks it as used. */
static uint16_t unused_record(const struct loans *l)
{
    if (l->free != 0)
        return l->free;
    return l->touched < LOANS_MAX ? (uint16_t)(l->touched + 1) : 0;
}

static struct record *take_record(struct loans *l, uint16_t number)
{
    struct record *r = &l->records[number - 1];

    if (number == l->free)
        l->free = r->next;
    else
        l->touched = number;
    return r;
}

static bool is_held(const struct loans *l)
{
    for (unsigned i = 0; i < HOLDERS; i++) {
        if (atomic_load(&l->holds[i].count) > 0)
            return true;
    }
    return false;
}

static bool add(struct loans *l, const struct loan *loan)
{
    uint16_t number = unused_record(l), *line = line_of(l, loan->key);

    if (number == 0)
        return false;
    count_record(l, loan->key, 1);
    /* This pairs with loans_hold(). Either this thread sees that another one has called loans_hold(), or
     * that thread sees that there are loans. */
    if (is_held(l)) {
        count_record(l, loan->key, -1);
        return false;
    }
    *take_record(l, number) = (struct record){.loan = *loan, .next = *line};
    *line = number;
    return true;
}

/* Notes a loan, or makes an existing one longer. Returns LOANS_BE_ALONE if the caller must first stop all
 * other workers. */
enum loans_answer loans_lend(struct loans *l, const struct loan *loan, instant now, bool alone)
{
    LOCKED(&l->lock);
    struct search s = {.loan = loan};

    look_through(l, line_of(l, loan->key), now, &s, compare);
    if (s.called_in || is_resting(l, loan->key, now)) {
        l->watch_until_ms = now.ms + REST_MAX_MS;
        return LOANS_REFUSED;
    }
    if (l->last_end_ms < loan->until.ms)
        l->last_end_ms = loan->until.ms;
    if (s.same != NULL) {
        if (is_before(s.same->loan.until, loan->until))
            s.same->loan.until = loan->until;
        return LOANS_LONGER;
    }
    /* the thread that called loans_hold() may be a script, which runs alone for a long time */
    if (!s.lent && !alone)
        return is_held(l) ? LOANS_REFUSED : LOANS_BE_ALONE;
    return add(l, loan) ? LOANS_LENT : LOANS_REFUSED;
}

bool loans_have(struct loans *l, uint64_t key, instant now)
{
    const struct loan loan = {.key = key};
    struct search s = {.loan = &loan};

    if (!may_be_lent(l, key, now))
        return false;
    LOCKED(&l->lock);
    look_through(l, line_of(l, key), now, &s, compare);
    return s.lent;
}

/* ---- calling in ---- */

struct calling {
    struct loans_due *due;
    uint64_t key;
    bool all, some, news;
};

/* Collects the loans of a key that have to end before the key changes. */
static void call_in(void *arg, struct record *r)
{
    struct calling *c = arg;

    if (!c->all && r->loan.key != c->key)
        return;
    c->some = true;
    if (is_before(c->due->until, r->loan.until))
        c->due->until = r->loan.until;
    if (r->called_in || c->due->len == LOANS_AT_ONCE)
        return;
    r->called_in = c->news = true;
    c->due->loans[c->due->len++] = r->loan;
}

/* Sets the pause after a change. If lending the key was not worthwhile, the pause is twice as long as the
 * last one. Otherwise, it is half as long. */
static void rest(struct rest *r, instant now)
{
    bool was_worth = !is_before(now, after(r->until, (span){r->ms * WORTH}));

    r->ms = was_worth ? r->ms / 2 : r->ms * 2;
    if (r->ms < REST_MIN_MS)
        r->ms = REST_MIN_MS;
    if (r->ms > REST_MAX_MS)
        r->ms = REST_MAX_MS;
    r->until = after(now, (span){r->ms});
}

bool loans_call_in(struct loans *l, uint64_t key, instant now, struct loans_due *due)
{
    struct calling c = {.due = due, .key = key};
    struct rest *r = &l->rests[key % RESTS];

    if (!may_be_lent(l, key, now))
        return false;
    LOCKED(&l->lock);
    look_through(l, line_of(l, key), now, &c, call_in);
    if (c.news) {
        if (r->key != key) {
            r->key = key;
            r->until.ms = r->ms = 0;
        }
        rest(r, now);
    }
    return c.some;
}

bool loans_call_in_all(struct loans *l, instant now, struct loans_due *due)
{
    struct calling c = {.due = due, .all = true};
    LOCKED(&l->lock);

    for (unsigned i = 0; i < LINES; i++)
        look_through(l, &l->lines[i], now, &c, call_in);
    if (c.news)
        rest(&l->all, now);
    return c.some;
}

void loans_returned(struct loans *l, const struct loan *loan)
{
    LOCKED(&l->lock);

    for (uint16_t *at = line_of(l, loan->key); *at != 0; at = &l->records[*at - 1].next) {
        const struct loan *is = &l->records[*at - 1].loan;

        if (is->key == loan->key && is->ticket == loan->ticket &&
            node_id_equals(&is->holder, &loan->holder)) {
            drop(l, at);
            break;
        }
    }
}

void loans_hold(struct loans *l, unsigned worker)
{
    atomic_fetch_add(&l->holds[worker % HOLDERS].count, 1);
}

void loans_go_on(struct loans *l, unsigned worker)
{
    CHECK(atomic_fetch_sub(&l->holds[worker % HOLDERS].count, 1) > 0);
}

/* ---- all of them ---- */

static void note_last(void *arg, struct record *r)
{
    instant *last = arg;

    if (is_before(*last, r->loan.until))
        *last = r->loan.until;
}

instant loans_close(struct loans *l, instant now, instant until)
{
    instant last = {0};
    LOCKED(&l->lock);

    if (is_before(l->closed_until, until))
        l->closed_until = until;
    for (unsigned i = 0; i < LINES; i++)
        look_through(l, &l->lines[i], now, &last, note_last);
    return last;
}

void loans_check(struct loans *l)
{
    unsigned used = 0, unused = 0, filtered = 0;
    LOCKED(&l->lock);

    for (unsigned i = 0; i < LINES; i++) {
        for (uint16_t at = l->lines[i]; at != 0; at = l->records[at - 1].next, used++)
            CHECK(l->records[at - 1].loan.key % LINES == i);
    }
    for (uint16_t at = l->free; at != 0; at = l->records[at - 1].next)
        unused++;
    for (unsigned i = 0; i < CELLS; i++)
        filtered += l->filter[i];
    CHECK(used == filtered && used == atomic_load(&l->count) && used + unused == l->touched);
}
