#include "server/herd/herd.h"

#include <stdlib.h>
#include <sys/random.h>

#include "server/core/changes.h"
#include "server/core/post.h"
#include "server/herd/known_key.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"
#include "server/push/park.h"

enum {
    WAKE_TOGETHER = 64, /* the most clients that one message can wake */
    HUNG_UP_LOOK_MS = 100
};

bool herd_init(struct server *server)
{
    struct herd *h = calloc(1, sizeof *h);

    if (h == NULL)
        return false;
    server->herd = h;
    pthread_mutex_init(&h->advice.lock, NULL);
    h->advice.server = server;
    if (getrandom(&h->seed, sizeof h->seed, GRND_NONBLOCK) != sizeof h->seed)
        h->seed = (uint64_t)clock_now_us();
    return (h->fill_profiles = fill_profiles_new()) != NULL && (h->waiters = waiters_new()) != NULL &&
           (h->open_misses = open_misses_new()) != NULL && (h->lessees = lessees_new()) != NULL &&
           (h->tallies = calloc(TALLIES, sizeof *h->tallies)) != NULL;
}

void herd_free(struct server *server)
{
    struct herd *h = server->herd;

    if (h == NULL)
        return;
    protect_free(server);
    fetching_free(&h->fetching);
    fill_profiles_free(&h->fill_profiles);
    fetch_times_free(&h->fetch_times);
    open_misses_free(&h->open_misses);
    lessees_free(&h->lessees);
    waiters_free(&h->waiters);
    for (unsigned i = 0; h->tallies != NULL && i < TALLIES; i++)
        limit_free(&h->tallies[i].limit);
    free(h->tallies);
    free(h);
    server->herd = NULL;
}

/* ---- leases ---- */

uint32_t herd_lease_for(struct exec *x, struct prefix prefix)
{
    struct fill_profiles_bounds bounds = {.min_ms = (uint32_t)option_live(x->options, lease_min_ms),
                                          .max_ms = (uint32_t)option_live(x->options, lease_max_ms),
                                          .default_ms = (uint32_t)option_live(x->options, lease_default_ms)};

    return fill_profiles_lease_ms(x->server->herd->fill_profiles, prefix, &bounds);
}

uint32_t herd_lease_ms(struct exec *x, struct slice name)
{
    return herd_lease_for(x, herd_prefix(x, name));
}

void herd_note_granted(struct exec *x, struct slice name)
{
    HERD_COUNT(x, herd_fetches, herd_tally(x->server, exec_meant_db(x, x->db), name), fetches);
    x->session->waiter.granted = x->session->waiter.ticket != 0;
}

static uint32_t length_of(const struct exec *x, const struct store_edit *edit, uint32_t asked_ms)
{
    const struct herd_rule *rule;

    if (asked_ms > 0)
        return asked_ms;
    rule = known_rule(x->server, edit->key.db, herd_name(edit));
    return rule != NULL && rule->lease_ms > 0 ? rule->lease_ms
                                              : (uint32_t)option_live(x->options, lease_max_ms);
}

instant herd_lease_end(const struct exec *x, const struct key *key, const struct store_herd *lease)
{
    uint32_t ms = lessees_takeover_ms(x->server->herd->lessees, key->hash, lease->token);

    return after(lease->granted, (span){ms > 0 && ms < lease->length_ms ? ms : lease->length_ms});
}

bool herd_is_leased(const struct exec *x, const struct store_edit *edit)
{
    return lease_is_out(edit) &&
           is_before(store_edit_steady(edit), herd_lease_end(x, &edit->key, &edit->herd));
}

static void wake_successor(void *arg, const struct lessee *gone)
{
    struct server *server = arg;

    herd_wake(server, waiters_first(server->herd->waiters, gone->key, gone->db));
}

void herd_lessees_gone(struct server *server, struct lessee_route route)
{
    lessees_leave(server->herd->lessees, route, wake_successor, server);
}

/* Returns how long the next client keeps the lease even if it disconnects. Some clients connect for each
 * request, and this key may be slower than others of its kind. So the time grows with each takeover, until a
 * fill arrives in time. */
static uint32_t next_takeover_ms(const struct exec *x, const struct store_edit *edit, uint32_t usual_ms)
{
    int64_t ms = 2 * (int64_t)lessees_takeover_ms(x->server->herd->lessees, edit->key.hash, edit->herd.token);
    int64_t default_ms = option_live(x->options, lease_default_ms);

    if (ms == 0)
        return usual_ms;
    return (uint32_t)min_i64(ms > default_ms ? ms : default_ms, STORE_LEASE_MAX_MS);
}

/* Returns false if another client loads the key, or if there is no place for another fetch. Otherwise, take
 * the lease and call end_grant(). The place is held only for the usual load time, because a client that finds
 * nothing to store would block other keys for the whole lease. */
static bool begin_grant(struct exec *x, struct store_edit *edit, struct lessee *lessee)
{
    uint32_t usual_ms;

    if (herd_is_leased(x, edit) || protect_is_loaded(x, &edit->key))
        return false;
    usual_ms = herd_lease_ms(x, herd_name(edit));
    if (!places_take(x, edit, usual_ms))
        return false;
    if (edit->lapsed || edit->herd.token != 0)
        HERD_COUNT(x, herd_leases_expired, herd_tally(x->server, edit->key.db, herd_name(edit)), expired);
    *lessee = (struct lessee){.key = edit->key.hash,
                              .db = edit->key.db,
                              .owner = places_owner(x),
                              .takeover_ms = next_takeover_ms(x, edit, usual_ms)};
    lease_ignore(edit);
    return true;
}

static enum lease_answer end_grant(struct exec *x, const struct store_edit *edit, struct lessee *lessee,
                                   enum lease_answer answer)
{
    struct session *connection = x->asked != NULL ? x->asked->link : x->session;

    if (answer != LEASE_GRANTED) {
        herd_fetched(x->server, &edit->key, x->steady, 0);
        return answer;
    }
    herd_note_granted(x, herd_name(edit));
    connection->got_lease = true;
    lessee->token = edit->herd.token;
    lessee->end = lease_end(edit);
    lessee->route.connection = connection;
    if (x->asked != NULL) {
        lessee->route.node = x->asked->node;
        if (!(x->asked->header.flags & PEER_HOPS)) /* otherwise the id belongs to a third node */
            lessee->route.client = address_id(x->asked->writer);
    }
    lessees_add(x->server->herd->lessees, lessee);
    return answer;
}

enum lease_answer herd_take(struct exec *x, struct store_edit *edit, uint32_t asked_ms, uint64_t *token)
{
    struct lessee lessee;

    if (!begin_grant(x, edit, &lessee))
        return LEASE_HELD;
    return end_grant(x, edit, &lessee, lease_take(edit, length_of(x, edit, asked_ms), token));
}

enum lease_answer herd_win(struct exec *x, struct store_edit *edit, uint32_t asked_ms, uint64_t *token)
{
    struct lessee lessee;

    if (!begin_grant(x, edit, &lessee))
        return LEASE_HELD;
    return end_grant(x, edit, &lessee, lease_win(edit, length_of(x, edit, asked_ms), token));
}

enum lease_answer herd_vivify(struct exec *x, struct store_edit *edit, const struct store_value *value,
                              uint32_t asked_ms, uint64_t *token)
{
    int64_t left = since(value->expires, x->now).ms;
    uint32_t length_ms = length_of(x, edit, asked_ms);
    struct lessee lessee;

    if (!begin_grant(x, edit, &lessee))
        return LEASE_HELD;
    if (value->expires.ms != 0 && left < length_ms)
        length_ms = left > 0 ? (uint32_t)left : 1;
    return end_grant(x, edit, &lessee, lease_vivify(edit, length_ms, *value, token));
}

enum lease_answer herd_take_for(struct exec *x, struct store_edit *edit, uint32_t length_ms, uint64_t *token)
{
    enum lease_answer answer;

    if (herd_is_leased(x, edit) || !places_take(x, edit, length_ms))
        return LEASE_HELD;
    lease_ignore(edit);
    answer = lease_take(edit, length_ms, token);
    if (answer != LEASE_GRANTED)
        herd_fetched(x->server, &edit->key, x->steady, 0);
    return answer;
}

void herd_fetched(struct server *server, const struct key *key, instant steady, uint32_t took_ms)
{
    places_leave(server, 0, key, true, steady, took_ms);
}

bool herd_give_back(struct exec *x, struct store_edit *edit, uint64_t token)
{
    if (!lease_give_back(edit, token))
        return false;
    lessees_remove(x->server->herd->lessees, edit->key.hash);
    herd_fetched(x->server, &edit->key, x->steady, 0);
    return true;
}

span herd_left(struct exec *x, const struct store_edit *edit)
{
    instant end = lease_is_out(edit) ? herd_lease_end(x, &edit->key, &edit->herd) : (instant){0};
    span left = since(end, store_edit_steady(edit));

    return left.ms > 0 ? left : (span){herd_lease_ms(x, herd_name(edit))};
}

void herd_note_filled(struct exec *x, struct slice name, uint32_t took_ms)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct prefix prefix = herd_prefix(x, name);

    counter_add(x->counters, herd_fills, 1);
    lessees_remove(x->server->herd->lessees, key.hash);
    if (!fill_profiles_of(x->server->herd->fill_profiles, prefix, x->steady).busy)
        fill_profiles_took(x->server->herd->fill_profiles, prefix, took_ms, x->steady);
    herd_fetched(x->server, &key, x->steady, took_ms);
}

void herd_note_late(struct exec *x, struct slice name)
{
    HERD_COUNT(x, herd_late_fills, herd_tally(x->server, exec_meant_db(x, x->db), name), late);
}

void herd_note_stale_served(struct exec *x, struct slice name)
{
    struct tally *t = herd_tally(x->server, exec_meant_db(x, x->db), name);

    HERD_COUNT(x, herd_stale_served, t, stale);
    HERD_COUNT(x, herd_fetches_avoided, t, avoided);
}

/* ---- waiting ---- */

void herd_wake(void *server, uint64_t who)
{
    if (who != 0)
        post_later(server, WORKER_MSG_WAKE, NULL, 0, &who, 1);
}

/* Call this when a waiter has left its queue. */
static void left(struct server *server, struct waiter *w)
{
    changes_unwant(server, CHANGES_HERD);
    if (w->tally != NULL)
        tally_add(&w->tally->parked_now, (uint64_t)-1);
    w->tally = NULL;
    if (w->pool != NULL)
        atomic_fetch_sub_explicit(w->pool, 1, memory_order_relaxed);
    w->pool = NULL;
    w->candidate_since_ms = 0;
    w->is_chosen = false;
    w->has_paused = false;
}

static void count_joined(struct exec *x, struct waiter *w, const struct store_edit *edit)
{
    changes_want_here(x->server, CHANGES_HERD, edit);
    if ((w->tally = herd_tally(x->server, edit->key.db, herd_name(edit))) != NULL)
        tally_add(&w->tally->parked_now, 1);
    if ((w->pool = max_wait_pool(x)) != NULL)
        atomic_fetch_add_explicit(w->pool, 1, memory_order_relaxed);
}

void herd_leave(struct server *server, struct session *session)
{
    struct waiter *w = &session->waiter;

    if (!w->joined)
        return;
    herd_wake(server, waiters_leave(server->herd->waiters, w));
    left(server, w);
}

static bool give_up(struct exec *x)
{
    x->session->waiter.gave_up = x->session->waiter.ticket != 0;
    return false;
}

/* Lets a request wait outside the queue, because its client may have disconnected. The first request of a
 * queue has to load the value if no other client does, so no request may wait behind this one. Instead, it
 * regularly checks whether there is a value. */
static bool wait_apart(struct exec *x, uint32_t wait_ms)
{
    herd_leave(x->server, x->session);
    exec_park_look(x, (span){wait_ms}, after(x->steady, (span){HUNG_UP_LOOK_MS}));
    return true;
}

bool herd_wait(struct exec *x, const struct store_edit *edit, uint32_t wait_ms, struct limit *places,
               instant look, bool looks)
{
    struct session *s = x->session;
    struct waiter *w = &s->waiter;
    bool again = exec_outcome(x) != PARK_FRESH, joined;
    instant limit = after(again ? s->parked_first : x->steady, (span){wait_ms});
    enum waiters_answer answer;

    if (!exec_may_wait_for_fill(x) || !is_before(x->steady, limit) || exec_outcome(x) == PARK_TIMED_OUT ||
        exec_outcome(x) == PARK_UNBLOCKED)
        return give_up(x);
    if (s->hung_up)
        return wait_apart(x, wait_ms);
    if (!waiters_is_at(w, edit->key.hash, edit->key.db))
        herd_leave(x->server, s); /* the request has waited for another one of its keys */
    if (!(joined = w->joined))
        w->who = address_of(s); /* other workers read it while the waiter is in a queue */
    answer = waiters_join(x->server->herd->waiters, w, edit->key.hash, edit->key.db,
                          (uint64_t)option_live(x->options, herd_waiters_max),
                          (uint32_t)option_live(x->options, herd_waiters_per_key));
    s->holding |= HOLDS_FILL;
    if (joined && !w->joined)
        left(x->server, w);
    if (answer == WAITERS_FULL) {
        counter_add(x->counters, herd_waiters_refused, 1);
        /* The request is answered at once, so it does not count as one that has waited. */
        if (!again) {
            w->ticket = 0;
            s->holding &= ~(unsigned)HOLDS_FILL;
        }
        return give_up(x);
    }
    if (!joined)
        count_joined(x, w, edit);
    if (!again)
        HERD_COUNT(x, herd_parked, w->tally, parked);
    if (answer == WAITERS_FIRST && places != NULL)
        look = limit_enqueue(places, edit->key.hash, edit->key.db, x->steady);
    /* The client with the lease may have disconnected just before this request joined the queue. Then its
     * worker has found no request to wake. */
    else if (answer == WAITERS_FIRST && !joined && lease_is_out(edit))
        look.ms = min_i64(look.ms, herd_lease_end(x, &edit->key, &edit->herd).ms);
    exec_park_look(x, (span){wait_ms}, looks || answer == WAITERS_FIRST ? look : (instant){0});
    return true;
}

bool herd_wait_held(struct exec *x, const struct store_edit *edit, uint32_t wait_ms)
{
    struct limit *places = places_limit(x->server, edit->key.db, herd_name(edit));

    if (places == NULL || herd_is_leased(x, edit) || protect_is_loaded(x, &edit->key))
        return herd_wait(x, edit, wait_ms, NULL, after(x->steady, herd_left(x, edit)), false);
    return herd_wait(x, edit, wait_ms, places, (instant){0}, false);
}

static uint32_t count_waiters(void *waiters, uint64_t key, uint8_t db)
{
    return waiters_count(waiters, key, db);
}

void herd_call_next(struct server *server, struct limit *limit, instant steady, uint32_t places)
{
    struct waiters *t = server->herd->waiters;
    uint64_t key;
    uint8_t db;

    for (; places > 0 && limit_next(limit, steady, count_waiters, t, &key, &db); places--)
        herd_wake(server, waiters_first(t, key, db));
}

void herd_answered_slow(struct exec *x)
{
    struct waiter *w = &x->session->waiter;
    int64_t ms = since(x->steady, x->session->parked_first).ms;

    tally_wait(x->server->herd->waits, ms);
    if (!w->granted && !w->gave_up)
        HERD_COUNT(x, herd_fetches_avoided, w->tally, avoided);
    if (w->tally != NULL)
        tally_wait(w->tally->waits, ms);
    herd_leave(x->server, x->session);
    w->ticket = 0;
    w->granted = w->gave_up = w->turned_away = false;
}

void herd_note_disconnected(struct server *server, const struct session *s, struct tally *tally)
{
    tally_add(tally != NULL ? &tally->disconnected : &server->herd->disconnected, 1);
    max_wait_note_hang_up(server, s);
}

instant herd_remote_wait_end(const struct exec *x, const struct tally *tally)
{
    int64_t ms = max_wait_shorten(x, INT64_MAX);

    if (ms == INT64_MAX || tally == NULL || tally->names_park)
        return (instant){0};
    return after(x->session->parked_first, (span){ms});
}

void herd_withdraw(struct server *server, struct session *session)
{
    struct waiter *w = &session->waiter;

    herd_leave(server, session);
    w->ticket = 0;
    w->granted = w->gave_up = w->turned_away = false;
    session->holding &= ~(unsigned)HOLDS_FILL;
}

/* ---- changes of keys ---- */

void herd_changed(struct server *server, uint8_t db, struct slice name, bool written)
{
    struct waiters *t = server->herd->waiters;
    uint64_t hash = store_key_in(server->store, db, name).hash;
    post_address who[WAKE_TOGETHER];
    size_t n;

    if (!written) {
        herd_wake(server, waiters_first(t, hash, db));
        return;
    }
    do {
        n = waiters_take(t, hash, db, who, WAKE_TOGETHER);
        post_later(server, WORKER_MSG_WAKE, NULL, 0, who, n);
    } while (n == WAKE_TOGETHER);
}

void herd_flushed(struct server *server, int db)
{
    waiters_each_first(server->herd->waiters, db, herd_wake, server);
}
