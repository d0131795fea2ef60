#include "server/herd/protect.h"

#include "server/herd/known_key.h"
#include "server/herd/loads/reload.h"
#include "server/herd/misses.h"
#include "server/herd/open_misses.h"
#include "server/herd/places.h"
#include "server/herd/refresh.h"
#include "server/push/park.h"

/* If clients rarely store such keys, their misses are followed for a quarter of a second every four seconds.
 * If single misses were chosen, most of their keys would be stored some time later, for example by a program
 * that asks for its next order again and again. */
enum { SLICE_SHIFT = 8, SLICES = 16 };

enum { LOADER_LOOKS_MS = 20 }; /* so often a waiting client checks whether others now wait for it */

/* ---- which requests may wait ---- */

/* Returns true if several requests of the client are executed together. So it has sent some of them before it
 * got the reply to the first one. */
static bool sends_together(const struct exec *x)
{
    const struct batch *b = x->worker->batch;
    unsigned n = 0;

    if (x->asked == NULL)
        return b->len > 1;
    for (unsigned i = 0; i < b->len; i++)
        n += b->asked[i].asker == x->asked->asker;
    return n > 1;
}

/* Returns false if another node asks on its own behalf, because it will not cut the wait short. */
static bool client_yields(const struct exec *x)
{
    return x->asked == NULL || (x->asked->asker & PEER_ASKER_YIELDS);
}

bool protect_client_polls(const struct exec *x)
{
    if (x->asked == NULL)
        return x->session->polls;
    return x->session->dialect == DIALECT_RESP && (x->asked->writer & PEER_ASKER_POLLS);
}

/* Returns true if a wait would hold up no other request, and could end as soon as the next one arrives. */
static bool holds_up_nothing(const struct exec *x)
{
    return client_yields(x) && !x->session->hung_up && !sends_together(x);
}

static bool fills_pool(const struct exec *x)
{
    _Atomic uint32_t *waiting = max_wait_pool(x);

    return waiting != NULL && !x->session->waiter.joined &&
           atomic_load_explicit(waiting, memory_order_relaxed) >= MAX_WAIT_POOL_WAITS_MAX;
}

/* Says whether the client has missed other keys, and not stored them. If readers wait for one of them, it
 * must not wait itself, because two such clients could wait for each other. But the connections of a pool
 * serve many threads. */
enum other_loads { LOADS_NONE, LOADS_OPEN, LOADS_AWAITED };
static enum other_loads other_loads_of(const struct exec *x, const struct key *key, const struct known *k)
{
    struct herd *h = x->server->herd;
    const struct misses *m =
        k->rule == NULL || k->fill_profile.pooled || x->session->is_pooled ? NULL : x->session->misses;
    enum other_loads loads = LOADS_NONE;

    for (unsigned i = 0; m != NULL && loads != LOADS_AWAITED && i < m->len; i++) {
        const struct miss *miss = &m->list[i];

        if (miss->key != 0 && miss->key != key->hash && miss->streak > 0 && miss_is_recent(x->worker, miss) &&
            fetching_knows(h->fetching, miss->key) && fetching_has(h->fetching, miss->key, miss->client))
            loads = waiters_count(h->waiters, miss->key, miss->db) > 0 ? LOADS_AWAITED : LOADS_OPEN;
    }
    return loads;
}

static enum pools_trait trait_of(const struct exec *x)
{
    return pools_trait_of(x->server->herd->fetching->pools, places_owner(x), x->steady);
}

static bool may_wait(const struct exec *x, const struct key *key, const struct known *k)
{
    if (session_waits_no_more(x->session) || fills_pool(x) || (x->several_keys != NULL && reload_was_sent(x)))
        return false;
    if (k->rule != NULL ? k->rule->park_ms == 0 || !exec_may_wait_for_fill(x) : !exec_may_park(x))
        return false;
    /* If the connection is loading this key itself, the value can only come over another one of a pool. */
    if (fetching_has(x->server->herd->fetching, key->hash, places_owner(x)))
        return holds_up_nothing(x) && trait_of(x) != TRAIT_MULTIPLEXED;
    return k->rule != NULL ? other_loads_of(x, key, k) != LOADS_AWAITED : holds_up_nothing(x);
}

/* Returns true if the client may hold the application's own lock, so that no other one can load the key. */
static bool may_hold_lock(const struct exec *x, const struct fetching_by *by)
{
    struct miss own;

    if (by->lock != OWN_LOCK_REREADS)
        return by->lock != OWN_LOCK_NONE;
    return open_misses_get(x->worker, by->key, by->client, &own) && own.streak > 0 &&
           since(by->now, own.at).ms < by->lost_after.ms;
}

/* Returns true if another client will probably store a fresh value. With a rule, a wait that has begun goes
 * on. */
static bool pays_to_wait(const struct exec *x, const struct key *key, const struct known *k,
                         const struct fetching_by *by)
{
    const struct fill_profile *fill_profile = &k->fill_profile;

    if (k->rule != NULL)
        return by->waits || !(fill_profile->never || may_hold_lock(x, by));
    return fill_profile->filled && !fill_profile->wasted_wait &&
           (by->limited || !known_was_just_deleted(x, key, by->now));
}

/* ---- the limit of a rule ---- */

/* Takes a place among the fetches that the rule allows at the same time. All keys of a request count as one
 * fetch. */
static bool takes_place(struct exec *x, const struct key *key, const struct herd_rule *rule)
{
    struct several_keys *several = x->several_keys;

    if (rule == NULL || rule->fetches == 0 || (several != NULL && several->has_place))
        return true;
    if (!places_take_for(x, key, rule, several != NULL))
        return false;
    if (several != NULL)
        several->has_place = true;
    return true;
}

/* There is no place for another fetch, so the client must not get a miss. An error is only possible after a
 * wait, because only then do the callers check protect_turns_away(). So a request that has not waited is
 * executed once more. If the request cannot wait (MULTI), or if a script might go on and write something, it
 * gets a miss in any case. If its own connection has all places, the request must not hold up the values that
 * free them. */
static enum protect_verdict turn_away(struct exec *x, const struct herd_rule *rule,
                                      const struct store_edit *edit, bool may)
{
    bool own = may && limit_belongs_to(rule->tally->limit, places_owner(x));

    if (may && (!own || holds_up_nothing(x)) &&
        herd_wait(x, edit, rule->park_ms, rule->tally->limit, (instant){0}, false)) {
        x->session->yields = own;
        return PROTECT_PARKED;
    }
    if (!exec_may_wait_for_fill(x) || x->scripted || x->session->hung_up)
        return PROTECT_MISS;
    if (exec_outcome(x) == PARK_FRESH) {
        exec_park_look(x, (span){RULES_PARK_DEFAULT_MS}, x->steady);
        return PROTECT_PARKED;
    }
    if (!x->session->waiter.turned_away)
        tally_add(&rule->tally->turned_away, 1);
    x->session->waiter.turned_away = true;
    return PROTECT_MISS;
}

/* ---- a client misses a key ---- */

static struct miss miss_of(struct exec *x, const struct key *key)
{
    return (struct miss){.key = key->hash,
                         .client = places_owner(x),
                         .when = fetching_time(x->server->herd->fetching),
                         .at = x->steady,
                         .moved = misses_moved(x->worker, key_slice(key)),
                         .db = key->db};
}

/* Remembers that the client may store a value that it reads from now on. */
static void remember(struct exec *x, const struct key *key)
{
    struct miss miss = miss_of(x, key);

    if (x->asked == NULL)
        misses_add(x->worker, x->session, &miss);
    open_misses_add(x->worker, &miss);
}

/* The client gets the miss, and will load the key. */
static void note_sent(struct exec *x, const struct key *key, const struct known *k,
                      const struct fetching_by *by, enum fetching_answer answer,
                      const struct fetching_miss *miss)
{
    struct herd *h = x->server->herd;
    struct slice name = key_slice(key);

    if (k->rule != NULL && x->session->hung_up) /* its connection closes after this reply */
        fetching_left(h->fetching, by->key, by->client, true);
    else if (k->rule != NULL)
        remember(x, key);
    if (answer == FETCH_AGAIN) {
        x->session->waiter.gave_up = x->session->waiter.ticket != 0;
        return;
    }
    if (miss->wasted_wait && fill_profiles_wasted_wait(h->fill_profiles, k->prefix, x->steady))
        counter_add(x->counters, herd_parking_stopped, 1);
    if (miss->counts || (miss->repeats && k->rule == NULL && k->fill_profile.took_ms == 0 &&
                         !k->fill_profile.rarely && !k->fill_profile.busy))
        fill_profiles_sent(h->fill_profiles, k->prefix, miss->repeats, x->steady);
    if (answer == FETCH_SENT_LATE)
        HERD_COUNT(x, herd_leases_expired, herd_tally(x->server, exec_meant_db(x, x->db), name), expired);
    herd_note_granted(x, name);
    if (answer == FETCH_SENT_ALL)
        herd_changed(x->server, key->db, name, true);
}

/* Opens the edit of a missing key. The result is PROTECT_PARKED if the edit is open, and if there is still
 * nothing to reply with. */
static enum protect_verdict look(struct exec *x, const struct key *key, bool strings, struct store_edit *edit)
{
    enum lease_state state;

    store_edit_begin(x->store, x->local, key, x->now, edit);
    state = lease_state(edit);
    if (state != LEASE_LIVE && state != LEASE_NEGATIVE &&
        (strings || !edit->found || !state_is_typed(edit->state)))
        return PROTECT_PARKED;
    store_edit_end(edit);
    return state == LEASE_NEGATIVE ? PROTECT_MISS : PROTECT_RETRY;
}

bool protect_takes_old(const struct herd_rule *rule, const struct store_edit *edit)
{
    return lease_state(edit) == LEASE_STALE &&
           (rule->grace_ms > 0 || (rule->soft_deletes && (edit->state & ITEM_STALE)));
}

/* A lease may be long, and its client may have found no row. So reads do not wait for all of it. */
bool protect_awaits_lease(const struct exec *x, const struct store_edit *edit, const struct fetching_by *by,
                          instant *until)
{
    instant end;

    if (!herd_is_leased(x, edit))
        return false;
    end.ms = min_i64(herd_lease_end(x, &edit->key, &edit->herd).ms,
                     after(edit->herd.granted, by->late.ms > by->max_wait.ms ? by->late : by->max_wait).ms);
    if (!is_before(x->steady, end))
        return false;
    *until = end;
    return true;
}

/* Notes what a miss of a key with a rule shows about its connection. */
static void watch_connection(struct exec *x, const struct fetching_by *by)
{
    bool cut_short = by->waits && by->blocked && exec_outcome(x) == PARK_TIMED_OUT &&
                     since(by->now, by->began).ms < by->max_wait.ms;

    pools_mark(x->server->herd->fetching->pools, by->client,
               POOLS_READER | (cut_short || x->session->multiplexes ? POOLS_SHARED | POOLS_MULTIPLEXED : 0));
}

/* Returns false if the request cannot wait any longer. */
static bool begin_wait(struct exec *x, const struct store_edit *edit, const struct known *k,
                       const struct fetching_by *by, enum fetching_answer answer, instant until)
{
    bool loads = other_loads_of(x, &edit->key, k) != LOADS_NONE;

    if (loads)
        until.ms = min_i64(until.ms, by->now.ms + LOADER_LOOKS_MS);
    if (!herd_wait(x, edit, (uint32_t)by->max_wait.ms, NULL, until, loads || answer == FETCH_WAIT_FOR_ITSELF))
        return false;
    reload_note_waiter(x, k);
    x->session->insists = k->rule != NULL && answer == FETCH_WAIT;
    x->session->yields = client_yields(x) && !x->session->hung_up;
    return true;
}

/* Decides whether a client loads the key, waits, or gets an expired value. `strings`: the command reads
 * strings, and not a collection. If `sends` is false, the client is not sent yet. */
static enum protect_verdict judge(struct exec *x, const struct key *key, const struct known *k,
                                  struct store_edit *edit, bool strings, bool may, bool sends)
{
    struct fetching *f = x->server->herd->fetching;
    struct fetching_by by = known_fetch(x, key, NULL, k);
    bool opened = k->rule != NULL, pays = pays_to_wait(x, key, k, &by), old = false, leased = false;
    bool is_able = may && trait_of(x) != TRAIT_SMALL_POOL, waits = is_able && pays;
    enum protect_verdict verdict = PROTECT_MISS;
    enum fetching_answer answer;
    struct fetching_miss miss = {.until = after(by.now, by.late)};

    by.waiting = waiters_count(x->server->herd->waiters, key->hash, key->db);
    /* If a wait ends in the turn in which it began, the client has only sent a pipeline. */
    by.blocked = !is_able && (by.waits ? is_before(by.began, x->steady) : x->several_keys == NULL);
    if (opened && (verdict = look(x, key, strings, edit)) != PROTECT_PARKED) {
        if (verdict == PROTECT_MISS && sends)
            fetching_missed_quietly(f, &by);
        return verdict;
    }
    if (opened) {
        watch_connection(x, &by);
        leased = protect_awaits_lease(x, edit, &by, &miss.until);
        waits = waits && !(leased && lessees_has(x->server->herd->lessees, key->hash, by.client));
        old = by.takes_old = strings && protect_takes_old(k->rule, edit);
    }
    if (old && by.backs_off) /* no reader waits, so this load may take as long as the key's last one */
        known_wait_longer(&by, min_i64((int64_t)edit->herd.fill_ms * 2, edit->herd.grace_ms / 2));
    if (may && !pays && k->rule != NULL && (leased || fetching_is_loaded(f, &by)))
        HERD_COUNT(x, herd_not_parked, k->rule->tally, not_parked);
    if (leased || (!sends && fetching_is_loaded(f, &by) && (old || !fetching_has(f, by.key, by.client))))
        answer = FETCH_WAIT;
    else
        answer = sends ? fetching_missed(f, &by, waits || old, &miss) : FETCH_SENT;
    if (answer == FETCH_WAIT || answer == FETCH_WAIT_FOR_ITSELF) {
        if (old)
            return PROTECT_STALE;
        if (!opened && (verdict = look(x, key, strings, edit)) != PROTECT_PARKED)
            return verdict;
        opened = true;
        if (waits && begin_wait(x, edit, k, &by, answer, miss.until)) {
            store_edit_end(edit);
            return PROTECT_PARKED;
        }
        if (sends)
            answer = fetching_missed(f, &by, false, &miss);
    }
    verdict = PROTECT_MISS;
    if (sends && !takes_place(x, key, k->rule)) {
        fetching_left(f, by.key, by.client, false);
        if (old)
            return PROTECT_STALE;
        verdict = turn_away(x, k->rule, edit, may);
        sends = verdict == PROTECT_MISS && !x->session->waiter.turned_away;
        if (sends)
            fetching_missed_quietly(f, &by);
    }
    if (opened)
        store_edit_end(edit);
    if (sends)
        note_sent(x, key, k, &by, answer, &miss);
    return verdict;
}

/* The same if no client is loading the key and it has no rule. This is quicker, because nothing has to be
 * decided. Returns false if a client of another worker was faster. */
static bool send_first(struct exec *x, const struct key *key, const struct known *k)
{
    struct fetching_by by = {.key = key->hash,
                             .name = known_name(x, key),
                             .db = key->db,
                             .client = places_owner(x),
                             .drops = store_last_drop(x->store),
                             .teaches = !k->fill_profile.busy,
                             .now = k->fill_profile.busy ? x->steady : clock_steady()};
    struct fetching_miss miss = {0};

    if (!fetching_missed_first(x->server->herd->fetching, &by, &miss.counts))
        return false;
    note_sent(x, key, k, &by, FETCH_SENT, &miss);
    return true;
}

/* Returns true if no reader should wait because of this miss of a key without a rule. */
static bool is_unlikely_load(const struct exec *x, const struct known *k)
{
    bool is_followed = (x->steady.ms >> SLICE_SHIFT) % SLICES == 0;

    return x->scripted || (k->fill_profile.rarely && !is_followed);
}

/* The key may still be invalidated before its value comes. Kinds that are rarely stored would flood the
 * table, so their misses are forgotten at once. But after an invalidation, only the table can tell a new
 * value from an old one, and tags announce invalidations. */
static void note_unlikely_load(struct exec *x, const struct key *key, const struct known *k)
{
    struct fetching *f = x->server->herd->fetching;
    struct forgotten_load load = {.until = forgotten_deadline(f->forgotten, x->steady),
                                  .drops = (uint32_t)store_last_drop(x->store)};
    bool counts = x->scripted || k->fill_profile.tagged || store_has_drops(x->store) ||
                  forgotten_find(f->forgotten, key->hash, false, x->steady).is_deleted;

    if (counts || fetching_knows(f, key->hash)) {
        struct fetching_by by;

        known_fetch_at(x, key, NULL, k, x->steady, &by);
        if (counts || fetching_may_be_old(f, &by)) {
            by.now = clock_steady(); /* see known_fetch() */
            fetching_missed_quietly(f, &by);
            return;
        }
    }
    forgotten_add(f->forgotten, key->hash, load, x->steady);
}

/* Starts to measure the time of the fetch for the eviction policy. A request for several keys knows only at
 * its end how many of them share this time. */
static void note_miss(struct exec *x, const struct key *key)
{
    const struct herd_rules *rules = herd_rules_now(x->server);
    struct several_keys *several = x->several_keys;

    if (rules == NULL || !rules->measures || key->db == DATABASE_OF_NOTHING)
        return;
    if (several != NULL && several->timed_len < PROTECT_MISSED_MAX)
        several->timed[several->timed_len++] = key->hash;
    else
        fetch_times_missed(x->server->herd->fetch_times, key->hash,
                           several != NULL ? ++several->timed_len : 1, x->steady);
}

/* Records that a stale value was returned. For a request with several keys, this happens at the end, because
 * the request may still have to wait and is then executed again. */
static enum protect_verdict note_stale(struct exec *x, const struct key *key)
{
    struct several_keys *several = x->several_keys;

    if (several != NULL && several->stale_len < PROTECT_STALE_MAX)
        several->stale[several->stale_len++] = *key;
    else
        herd_note_stale_served(x, key_slice(key));
    return PROTECT_STALE;
}

/* The key is in DATABASE_OF_NOTHING. If one key of a request gets no place, the whole request fails. */
static void note_unanswered(struct exec *x, const struct key *key)
{
    struct several_keys *several = x->several_keys;
    bool has_place = several != NULL && several->has_place;

    if (!protect_on(x) || known_has_origin(x, key) || x->session->waiter.turned_away)
        return;
    x->session->waiter.turned_away = !protect_untold(x, key_slice(key), several != NULL, &has_place);
    if (several != NULL)
        several->has_place = has_place;
}

/* Decides what a read of a missing key gets: a miss, so that the client loads the value, an old value, or
 * nothing yet, because it waits. A request for several keys decides only at its end, in protect_end(). */
enum protect_verdict protect_missed(struct exec *x, const struct key *key, struct store_edit *edit,
                                    bool strings)
{
    struct several_keys *several = x->several_keys;
    enum protect_verdict verdict = PROTECT_MISS;
    struct known k;

    note_miss(x, key);
    if (key->db == DATABASE_OF_NOTHING) {
        note_unanswered(x, key);
        return PROTECT_MISS;
    }
    if (protect_fetching(x) == NULL || !known_find(x, key, &k) || known_has_origin(x, key))
        return PROTECT_MISS;
    if (k.rule == NULL && x->session->hung_up)
        return PROTECT_MISS;
    if (k.rule == NULL && is_unlikely_load(x, &k)) {
        note_unlikely_load(x, key, &k);
        return PROTECT_MISS;
    }
    fetching_prefetch(protect_fetching(x), key->hash);
    if (several == NULL && k.rule == NULL && !fetching_knows(protect_fetching(x), key->hash) &&
        send_first(x, key, &k))
        return PROTECT_MISS;
    bool polls = k.rule != NULL && strings && protect_client_polls(x) && !protect_is_atomic(x);

    if (several == NULL || k.rule != NULL)
        verdict = judge(x, key, &k, edit, strings, !polls && may_wait(x, key, &k), !polls && several == NULL);
    if (verdict == PROTECT_STALE)
        return note_stale(x, key);
    if (verdict != PROTECT_MISS || several == NULL || polls)
        return verdict;
    if (several->missed_len == PROTECT_MISSED_MAX)
        return judge(x, key, &k, edit, strings, false, true);
    several->missed[several->missed_len++] = *key;
    return PROTECT_MISS;
}

void protect_missed_quietly(struct exec *x, const struct key *key)
{
    struct known k;

    if (!protect_on(x) || protect_fetching(x) == NULL || key->db == DATABASE_OF_NOTHING ||
        !known_find(x, key, &k) || k.rule == NULL || known_has_origin(x, key))
        return;
    struct fetching_by by = known_fetch(x, key, NULL, &k);

    by.is_optional = true;
    fetching_missed_quietly(x->server->herd->fetching, &by);
    remember(x, key);
}

bool protect_untold(struct exec *x, struct slice name, bool several, bool *has_place)
{
    struct key key = store_key_in(x->store, server_db(x->server, x->session->db), name);
    const struct herd_rule *rule = known_rule(x->server, key.db, name);
    struct miss miss;

    if (rule == NULL || protect_fetching(x) == NULL)
        return true;
    if (rule->fetches > 0 && !*has_place && !(*has_place = places_take_for(x, &key, rule, several))) {
        tally_add(&rule->tally->turned_away, 1);
        return false;
    }
    miss = miss_of(x, &key);
    miss.moved--; /* as if the key had moved since then */
    misses_add(x->worker, misses_owner(x->session, x->asked), &miss);
    return true;
}

bool protect_is_loaded(struct exec *x, const struct key *key)
{
    struct fetching_by by;
    struct known k;

    if (!protect_on(x) || protect_fetching(x) == NULL || !known_find(x, key, &k) || k.rule == NULL)
        return false;
    by = known_fetch(x, key, NULL, &k);
    by.takes_old = true; /* however long the load takes */
    return fetching_is_loaded(x->server->herd->fetching, &by);
}

/* Readers take no lock, so one may have seen the old value while a writer has ended the load. The writer
 * holds the shard's lock until the new value is there. So call this after fetching_missed(). */
static bool is_still_due(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool is_due;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    is_due = edit.found && refresh_is_due(edit.expires, &edit.herd, x->now);
    store_edit_end(&edit);
    return is_due;
}

bool protect_send_ahead(struct exec *x, const struct key *key, const struct known *k,
                        const struct fetching_by *by)
{
    struct fetching *f = x->server->herd->fetching;
    struct fetching_miss miss;
    enum fetching_answer answer = fetching_missed(f, by, true, &miss);

    if (answer == FETCH_WAIT || answer == FETCH_WAIT_FOR_ITSELF)
        return false;
    if (!is_still_due(x, key) || !takes_place(x, key, k->rule)) {
        fetching_left(f, by->key, by->client, false);
        return false;
    }
    note_sent(x, key, k, by, answer, &miss);
    return true;
}

enum protect_sent protect_send(struct exec *x, const struct key *key, const struct known *k,
                               const struct fetching_by *by, bool may_hold_back)
{
    struct fetching *f = x->server->herd->fetching;
    struct fetching_miss miss = {0};
    enum fetching_answer answer = fetching_missed(f, by, may_hold_back, &miss);

    if (answer == FETCH_WAIT || answer == FETCH_WAIT_FOR_ITSELF)
        return SEND_LATER;
    if (!takes_place(x, key, k->rule)) {
        fetching_left(f, by->key, by->client, false);
        return SEND_NO_PLACE;
    }
    note_sent(x, key, k, by, answer, &miss);
    return SEND_DONE;
}

bool protect_send_again(struct exec *x, const struct key *key, const struct known *k)
{
    struct fetching_by by = known_fetch(x, key, NULL, k);

    if (!takes_place(x, key, k->rule))
        return false;
    by.refreshes = k->rule != NULL;
    fetching_reload(x->server->herd->fetching, &by);
    note_sent(x, key, k, &by, FETCH_SENT, &(struct fetching_miss){0});
    return true;
}

/* ---- several keys ---- */

/* If the client has to load one of the keys anyway, it usually loads all of them with the same query. So
 * without a rule, it only pays to wait if other clients load them all. */
static bool are_loaded(struct exec *x, const struct several_keys *several)
{
    /* Other nodes have the other keys. */
    if (x->gathered != NULL || x->asked != NULL || several->missed_len == PROTECT_MISSED_MAX)
        return false;
    for (unsigned i = 0; i < several->missed_len; i++) {
        struct fetching_by by;
        struct known k;

        if (!known_find(x, &several->missed[i], &k) || !k.fill_profile.filled)
            return false;
        by = known_fetch(x, &several->missed[i], NULL, &k);
        if (!fetching_is_loaded(x->server->herd->fetching, &by))
            return false;
    }
    return true;
}

/* The client is sent for the keys that it has missed. The request can still wait if another client was
 * faster, as long as it was sent for no other key. */
static void load_all(struct exec *x, struct several_keys *several)
{
    bool all = are_loaded(x, several);

    for (unsigned i = 0; i < several->missed_len; i++) {
        const struct key *key = &several->missed[i];
        struct store_edit edit;
        enum protect_verdict verdict;
        struct known k;

        if (!known_find(x, key, &k)) /* the rules have changed in the meantime */
            continue;
        verdict =
            judge(x, key, &k, &edit, false, i == 0 && (all || k.rule != NULL) && may_wait(x, key, &k), true);
        if (verdict == PROTECT_PARKED || x->session->waiter.turned_away)
            return;
        if (verdict == PROTECT_RETRY) { /* the value came at this moment, but the reply has a miss already */
            struct fetching_by by = known_fetch(x, key, NULL, &k);

            fetching_missed_quietly(x->server->herd->fetching, &by);
            if (k.rule != NULL)
                remember(x, key);
        }
    }
}

bool protect_end(struct exec *x, struct several_keys *several)
{
    for (uint32_t i = 0; i < several->timed_len && i < PROTECT_MISSED_MAX; i++)
        fetch_times_missed(x->server->herd->fetch_times, several->timed[i], several->timed_len, x->steady);
    if (x->session->parked == PARK_NOT && several->missed_len > 0)
        load_all(x, several);
    x->several_keys = NULL;
    if (x->session->parked == PARK_NOT) {
        for (unsigned i = 0; i < several->stale_len; i++)
            herd_note_stale_served(x, key_slice(&several->stale[i]));
        return false;
    }
    out_cut(x->out, several->mark, several->pins);
    uncount_reads(exec_reads(x), several->reads);
    __atomic_store_n(&x->counters->expired_on_read, several->expired, __ATOMIC_RELAXED);
    __atomic_store_n(&x->counters->mc_get_expired, several->mc_expired, __ATOMIC_RELAXED);
    return true;
}
