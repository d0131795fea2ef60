#include "server/core/stats/hot_keys.h"

#include <stddef.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "server/base/gate.h"
#include "server/base/ticks.h"
#include "server/core/state.h"

enum {
    /* Measure this many keys for each one that is shown, because the order at the end of the list is not
     * exact. */
    LISTED_PER_SHOWN = 8,
    MS = 1000,
    /* For hot_keys_watch(). */
    WATCH_TOP = 32,
    WATCH_PERCENT = 10,
    WATCH_MS = 5000,
};

/* The options that were valid when a window was counted. */
struct hot_counting {
    int top, percent, seconds;
};

struct hot_worker {
    struct top_keys *time, *bytes; /* of the session */
    struct hot_totals totals;
    struct top_keys *now, *before; /* requests in this window, and in the one before */
    int64_t window;                /* the number of this window */
    struct hot_counting counting;
    uint32_t rng;
} __attribute__((aligned(COUNTERS_ALIGN)));

struct hot_keys {
    struct hot_session session;
    /* When the running session ends, on the steady clock; 0: it has no duration. */
    _Atomic int64_t ends_ms;
    _Atomic int64_t watch_ends_ms; /* the same for hot_keys_watch(); 0: it is not in effect */
    unsigned workers_len;
    struct hot_worker *workers;
};

struct hot_keys *hot_keys_new(unsigned workers)
{
    struct hot_keys *h = calloc(1, sizeof *h);

    if (h == NULL || (h->workers = aligned_alloc(COUNTERS_ALIGN, workers * sizeof *h->workers)) == NULL) {
        free(h);
        return NULL;
    }
    h->workers_len = workers;
    for (unsigned i = 0; i < workers; i++)
        h->workers[i] = (struct hot_worker){.rng = i};
    return h;
}

void hot_keys_free(struct hot_keys **hot_keys)
{
    struct hot_keys *h = *hot_keys;

    *hot_keys = NULL;
    if (h == NULL)
        return;
    for (unsigned i = 0; i < h->workers_len; i++) {
        top_keys_free(&h->workers[i].time);
        top_keys_free(&h->workers[i].bytes);
        top_keys_free(&h->workers[i].now);
        top_keys_free(&h->workers[i].before);
    }
    free(h->workers);
    free(h);
}

void hot_keys_apply(struct server *server)
{
    if (option_live(&server->options, hotkeys_top_k) > 0 || server->hot_keys->session.active ||
        server->hot_keys->watch_ends_ms != 0)
        atomic_fetch_or_explicit(&server->modes, SERVER_HOT_KEYS, memory_order_relaxed);
    else
        atomic_fetch_and_explicit(&server->modes, ~(unsigned)SERVER_HOT_KEYS, memory_order_relaxed);
}

/* ---- a request ---- */

static size_t replied(const struct exec *x)
{
    return x->out->len + x->out->pinned_bytes;
}

struct hot_look hot_keys_before(const struct exec *x)
{
    return (struct hot_look){ticks_now(), replied(x)};
}

/* Returns the length of a request in RESP, where each word looks like this: "$3\r\nGET\r\n" */
static size_t bytes_of(const struct request *rq)
{
    enum { FRAMING = 6 };
    size_t bytes = rq->data.len;

    for (uint32_t i = 0; i < rq->argc; i++)
        bytes += rq->argv[i].len + FRAMING;
    return bytes;
}

/* Returns true at random, on average for `some` of `of` calls. */
static bool is_chosen(struct hot_worker *w, uint32_t some, uint32_t of)
{
    w->rng = w->rng * 1664525 + 1013904223;
    return (uint64_t)w->rng * of >> 32 < some;
}

static bool is_wanted(const struct hot_wanted *wanted, struct slice key)
{
    unsigned slot;

    if (!wanted->some_slots)
        return true;
    slot = slot_of_key(key);
    return wanted->slots[slot / 64] >> slot % 64 & 1;
}

/* Adds the time and the bytes of a request to its key. */
static void weigh(const struct hot_session *s, struct hot_worker *w, struct top_key *key, uint64_t ns,
                  uint64_t bytes, bool sampled)
{
    if (!is_wanted(&s->wanted, key->name))
        return;
    w->totals.selected_ns += ns;
    w->totals.selected_bytes += bytes;
    if (!sampled)
        return;
    w->totals.sampled_ns += ns;
    w->totals.sampled_bytes += bytes;
    key->weight = ns;
    if (w->time != NULL)
        top_keys_add(w->time, key);
    key->weight = bytes;
    if (w->bytes != NULL)
        top_keys_add(w->bytes, key);
}

static struct hot_counting counting_now(const struct exec *x)
{
    if (option_live(x->options, hotkeys_top_k) == 0 && x->server->hot_keys->watch_ends_ms != 0)
        return (struct hot_counting){.top = WATCH_TOP, .percent = WATCH_PERCENT, .seconds = 1};
    return (struct hot_counting){option_live(x->options, hotkeys_top_k),
                                 option_live(x->options, hotkeys_sampling_percentage),
                                 option_live(x->options, hotkeys_window_seconds)};
}

static void forget_windows(struct hot_worker *w)
{
    top_keys_free(&w->now);
    top_keys_free(&w->before);
}

/* Begins a new window if the time has come. If there were no requests in the last window, its result is
 * empty. If the options have changed, the old windows are deleted. */
static void turn_window(const struct exec *x, struct hot_worker *w, const struct hot_counting *by)
{
    int64_t window = x->steady.ms / (by->seconds * MS);
    struct top_keys *old = w->before;

    if (w->counting.top != by->top || w->counting.percent != by->percent ||
        w->counting.seconds != by->seconds) {
        forget_windows(w);
        w->counting = *by;
        w->window = window;
    }
    if (w->window == window)
        return;
    w->before = w->now;
    w->now = old;
    if (window != w->window + 1 && w->before != NULL)
        top_keys_clear(w->before);
    if (w->now != NULL)
        top_keys_clear(w->now);
    w->window = window;
}

static void count(struct hot_worker *w, struct top_key *key)
{
    if (w->now == NULL && (w->now = top_keys_new((unsigned)w->counting.top * LISTED_PER_SHOWN)) == NULL)
        return;
    key->weight = 1;
    top_keys_add(w->now, key);
}

void hot_keys_after(struct exec *x, const struct command *command, const struct request *rq,
                    const struct hot_look *look)
{
    struct hot_keys *h = x->server->hot_keys;
    struct hot_worker *w = &h->workers[x->worker->index];
    struct key_words words = command_keys(command, rq);
    struct hot_counting by = counting_now(x);
    uint32_t keys = keys_count(words);
    uint64_t ns = ticks_to_ns(ticks_between(look->began, ticks_now()));
    uint64_t bytes = bytes_of(rq) + (replied(x) > look->replied ? replied(x) - look->replied : 0);
    bool sampled = h->session.active && is_chosen(w, 1, h->session.wanted.sample);

    if (keys == 0 || (command->flags & CMD_PUBSUB))
        return;
    if (by.top > 0)
        turn_window(x, w, &by);
    w->totals.ns += h->session.active ? ns : 0;
    w->totals.bytes += h->session.active ? bytes : 0;
    for (uint32_t i = 0; i < keys; i++) {
        uint8_t room[COMMAND_KEY_ROOM];
        struct slice name = command_key(command, rq, keys_word(words, i), room);
        struct top_key key = {.db = (unsigned)x->session->db, .name = name};

        if (name.data == NULL)
            continue;
        key.hash = store_key_in(x->store, x->db, name).hash;
        if (h->session.active)
            weigh(&h->session, w, &key, ns / keys, bytes / keys, sampled);
        if (by.top > 0 && is_chosen(w, (uint32_t)by.percent, 100))
            count(w, &key);
    }
}

void hot_keys_copy_read(struct exec *x, const struct command *command, const struct request *rq)
{
    struct hot_worker *w = &x->server->hot_keys->workers[x->worker->index];
    struct key_words words = command_keys(command, rq);
    struct hot_counting by = counting_now(x);

    if (by.top == 0)
        return;
    turn_window(x, w, &by);
    for (uint32_t i = 0; i < keys_count(words); i++) {
        uint8_t room[COMMAND_KEY_ROOM];
        struct slice name = command_key(command, rq, keys_word(words, i), room);
        struct top_key key = {.db = (unsigned)x->session->db, .name = name};

        if (name.data == NULL || !is_chosen(w, (uint32_t)by.percent, 100))
            continue;
        key.hash = store_key_in(x->store, x->db, name).hash;
        count(w, &key);
    }
}

/* ---- a session ---- */

static void read_cpu(int64_t *user_ms, int64_t *system_ms)
{
    struct rusage usage;

    getrusage(RUSAGE_SELF, &usage);
    *user_ms = usage.ru_utime.tv_sec * MS + usage.ru_utime.tv_usec / MS;
    *system_ms = usage.ru_stime.tv_sec * MS + usage.ru_stime.tv_usec / MS;
}

static void free_session(struct hot_keys *h)
{
    for (unsigned i = 0; i < h->workers_len; i++) {
        top_keys_free(&h->workers[i].time);
        top_keys_free(&h->workers[i].bytes);
        h->workers[i].totals = (struct hot_totals){0};
    }
    h->session = (struct hot_session){0};
}

bool hot_keys_start(struct exec *x, const struct hot_wanted *wanted)
{
    struct hot_keys *h = x->server->hot_keys;
    struct hot_session *s = &h->session;

    free_session(h);
    for (unsigned i = 0; i < h->workers_len; i++) {
        struct hot_worker *w = &h->workers[i];

        if ((wanted->time && (w->time = top_keys_new(wanted->count * LISTED_PER_SHOWN)) == NULL) ||
            (wanted->bytes && (w->bytes = top_keys_new(wanted->count * LISTED_PER_SHOWN)) == NULL)) {
            free_session(h);
            return false;
        }
    }
    s->wanted = *wanted;
    s->known = s->active = true;
    s->began_unix_ms = clock_now().ms;
    s->began_ms = x->steady.ms;
    if (wanted->duration_ms > 0)
        atomic_store_explicit(&h->ends_ms, s->began_ms + wanted->duration_ms, memory_order_relaxed);
    read_cpu(&s->user_ms, &s->system_ms);
    hot_keys_apply(x->server);
    return true;
}

static void end_session(struct server *server, int64_t lasted_ms)
{
    struct hot_session *s = &server->hot_keys->session;
    int64_t user_ms, system_ms;

    read_cpu(&user_ms, &system_ms);
    s->user_ms = user_ms - s->user_ms;
    s->system_ms = system_ms - s->system_ms;
    s->lasted_ms = lasted_ms;
    s->active = false;
    atomic_store_explicit(&server->hot_keys->ends_ms, 0, memory_order_relaxed);
    hot_keys_apply(server);
}

void hot_keys_watch(struct exec *x)
{
    x->server->hot_keys->watch_ends_ms = x->steady.ms + WATCH_MS;
    hot_keys_apply(x->server);
}

static void end_watch(struct server *server)
{
    struct hot_keys *h = server->hot_keys;

    h->watch_ends_ms = 0;
    for (unsigned i = 0; i < h->workers_len && option_live(&server->options, hotkeys_top_k) == 0; i++)
        forget_windows(&h->workers[i]);
    hot_keys_apply(server);
}

static bool is_over(const _Atomic int64_t *end, instant steady)
{
    int64_t ends_ms = atomic_load_explicit(end, memory_order_relaxed);

    return ends_ms != 0 && steady.ms >= ends_ms;
}

/* Only enters the gate if something has to end, because a script may keep the gate closed for a long
 * time. */
void hot_keys_tick(struct server *server, instant steady)
{
    const struct hot_keys *h = server->hot_keys;

    if (!is_over(&h->ends_ms, steady) && !is_over(&h->watch_ends_ms, steady))
        return;
    (void)gate_enter(server->gate, 0);
    gate_close(server->gate, 0);
    /* Check again, because another worker may have ended the session meanwhile. */
    if (is_over(&h->ends_ms, steady))
        end_session(server, h->session.wanted.duration_ms);
    if (is_over(&h->watch_ends_ms, steady))
        end_watch(server);
    gate_open(server->gate, 0);
    gate_leave(server->gate, 0);
}

void hot_keys_stop(struct exec *x)
{
    const struct hot_session *s = &x->server->hot_keys->session;

    if (s->active)
        end_session(x->server, x->steady.ms - s->began_ms);
}

struct hot_session hot_keys_session(const struct exec *x)
{
    struct hot_session s = x->server->hot_keys->session;
    int64_t user_ms, system_ms;

    if (s.active) {
        read_cpu(&user_ms, &system_ms);
        s.user_ms = user_ms - s.user_ms;
        s.system_ms = system_ms - s.system_ms;
        s.lasted_ms = x->steady.ms - s.began_ms;
    }
    return s;
}

struct hot_totals hot_keys_totals(const struct exec *x)
{
    const struct hot_keys *h = x->server->hot_keys;
    struct hot_totals sum = {0};

    for (unsigned i = 0; i < h->workers_len; i++) {
        const struct hot_totals *one = &h->workers[i].totals;

        sum.ns += one->ns;
        sum.bytes += one->bytes;
        sum.selected_ns += one->selected_ns;
        sum.selected_bytes += one->selected_bytes;
        sum.sampled_ns += one->sampled_ns;
        sum.sampled_bytes += one->sampled_bytes;
    }
    return sum;
}

/* ---- results ---- */

static unsigned heaviest(const struct hot_keys *h, size_t table, struct top_key *out, unsigned most)
{
    struct top_keys **tables = calloc(h->workers_len, sizeof(struct top_keys *));
    unsigned n;

    if (tables == NULL)
        return 0;
    for (unsigned i = 0; i < h->workers_len; i++)
        tables[i] = *(struct top_keys *const *)((const char *)&h->workers[i] + table);
    n = top_keys_merge(tables, h->workers_len, out, most);
    free(tables);
    return n;
}

unsigned hot_keys_heaviest(const struct exec *x, bool by_time, struct top_key *out)
{
    const struct hot_keys *h = x->server->hot_keys;
    size_t table = by_time ? offsetof(struct hot_worker, time) : offsetof(struct hot_worker, bytes);
    unsigned n = heaviest(h, table, out, h->session.wanted.count);

    for (unsigned i = 0; i < n; i++)
        out[i].weight *= h->session.wanted.sample;
    return n;
}

unsigned hot_keys_rates(const struct exec *x, struct top_key *out, unsigned most)
{
    const struct hot_keys *h = x->server->hot_keys;
    struct hot_counting by = counting_now(x);
    uint64_t percent = (uint64_t)by.percent, seconds = (uint64_t)by.seconds;
    unsigned n;

    for (unsigned i = 0; i < h->workers_len; i++)
        turn_window(x, &h->workers[i], &by);
    n = heaviest(h, offsetof(struct hot_worker, before), out, most);
    for (unsigned i = 0; i < n; i++)
        out[i].weight = (out[i].weight * 100 / percent + seconds - 1) / seconds;
    return n;
}

void hot_keys_forget(struct exec *x)
{
    struct hot_keys *h = x->server->hot_keys;

    free_session(h);
    for (unsigned i = 0; i < h->workers_len; i++)
        forget_windows(&h->workers[i]);
}
