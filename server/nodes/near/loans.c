#include "server/nodes/near/loans.h"

#include <stdatomic.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/pages.h"

enum {
    LOANS_MAX = 4096,
    LINES = 1024,        /* lists of the hash table */
    RESTS = 1024,        /* number of keys for which the module remembers how often they change */
    REST_LEAST_MS = 10,  /* pause after a change, for a key that seldom changes */
    REST_MOST_MS = 1000, /* pause for a key that changes all the time */
    WORTH = 8,           /* lending a key is worthwhile if it is lent this many times longer than the pause */
};

struct record {
    struct loan loan;
    bool called_in;
    /* number + 1 of the next record in the same list or in the list of free records. 0: this is the last
     * one */
    uint16_t next;
};

struct rest {
    uint64_t key;
    instant until;
    int64_t ms;
};

enum { HOLDERS = 64 };

struct loans {
    _Atomic uint32_t count;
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

/* ---- records ---- */

static uint16_t *line_of(struct loans *l, uint64_t key)
{
    return &l->lines[key % LINES];
}

static void drop(struct loans *l, uint16_t *at)
{
    struct record *r = &l->records[*at - 1];
    uint16_t number = *at;

    *at = r->next;
    r->next = l->free;
    l->free = number;
    atomic_fetch_sub(&l->count, 1);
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

static bool is_resting(const struct loans *l, uint64_t key, instant now)
{
    const struct rest *rest = &l->rests[key % RESTS];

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
    atomic_fetch_add(&l->count, 1);
    /* This pairs with loans_hold(). Either this thread sees that another one has called loans_hold(), or
     * that thread sees that there are loans. */
    if (is_held(l)) {
        atomic_fetch_sub(&l->count, 1);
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
    if (s.called_in || is_resting(l, loan->key, now))
        return LOANS_REFUSED;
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
    if (r->ms < REST_LEAST_MS)
        r->ms = REST_LEAST_MS;
    if (r->ms > REST_MOST_MS)
        r->ms = REST_MOST_MS;
    r->until = after(now, (span){r->ms});
}

bool loans_call_in(struct loans *l, uint64_t key, instant now, struct loans_due *due)
{
    struct calling c = {.due = due, .key = key};
    struct rest *r = &l->rests[key % RESTS];
    LOCKED(&l->lock);

    look_through(l, line_of(l, key), now, &c, call_in);
    if (c.news) {
        if (r->key != key)
            *r = (struct rest){.key = key};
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
    unsigned used = 0, unused = 0;
    LOCKED(&l->lock);

    for (unsigned i = 0; i < LINES; i++) {
        for (uint16_t at = l->lines[i]; at != 0; at = l->records[at - 1].next, used++)
            CHECK(l->records[at - 1].loan.key % LINES == i);
    }
    for (uint16_t at = l->free; at != 0; at = l->records[at - 1].next)
        unused++;
    CHECK(used == atomic_load(&l->count) && used + unused == l->touched);
}
