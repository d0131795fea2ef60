/* protect.h - herd protection for clients that know nothing about leases.
 *
 * If many clients miss the same key, a few of them are sent to load it, and the others wait for the value.
 * fetching.h remembers which keys are being loaded, and fill_profiles.h for which kinds of keys it pays to
 * wait.
 *
 * A program may keep anything in a cache: copies of database rows, but also sessions, locks and codes that
 * exist nowhere else. No sequence of requests tells them apart. So without a rule, the node refuses no value
 * and shows no expired one, and no client can tell the difference:
 *
 * - A request waits only while it holds up nothing else. As soon as its client sends another one, it is
 * answered.
 * - It waits for at most 50 ms (max_wait.h), and only if the value is expected by then.
 * - It does not wait right after a delete, and the last one that waits gets its miss (loads/reload.h).
 *
 * A rule of herd-protect says that keys are copies. Then one client is sent, and a value is refused if its
 * key has changed since the client missed it. Who invalidates a key or a group of keys says the same. Keys
 * that the option `keep` names, and those with an origin, are not concerned. With a rule, a read may hold up
 * requests that were sent together with it, but no later ones. And values are refreshed before they expire
 * (refresh.h).
 *
 * All this costs nothing for a hit. */
#ifndef CORRAL_PROTECT_H
#define CORRAL_PROTECT_H

#include "server/core/batch.h"
#include "server/core/state.h"
#include "server/herd/loads/fetching.h"
#include "server/herd/herd.h"

/* Applies the option herd-protect. Returns NULL, or a description of the mistake in it. Call this during
 * CONFIG SET (under options_lock), or before the workers start. */
const char *protect_apply(struct server *server);
/* Worker 0 calls this regularly, outside of a batch. Frees old rules, and wakes requests that wait for a
 * place if there are free ones. */
void protect_tick(struct server *server, instant steady);
/* Call this before the workers start, if clients may be loading keys that they have missed in an earlier
 * process. */
void protect_note_restart(struct server *server);

void protect_free(struct server *server);

/* Returns true if there are rules. */
static inline bool protect_on(const struct exec *x)
{
    return __builtin_expect(atomic_load_explicit(&x->server->herd_rules, memory_order_acquire) != NULL, 0);
}
bool protect_has_rule_in(const struct exec *x, uint8_t db, struct slice name);
static inline bool protect_has_rule(const struct exec *x, struct slice name)
{
    return protect_has_rule_in(x, x->db, name);
}
static inline bool protect_key_has_rule(const struct exec *x, const struct key *key)
{
    return protect_has_rule_in(x, key->db, key_slice(key));
}

/* Returns the keys that clients are loading now, or NULL if herd-protect turns everything off. */
static inline struct fetching *protect_fetching(const struct exec *x)
{
    return atomic_load_explicit(&x->server->herd_fetching, memory_order_acquire);
}

/* Returns true inside a script or EXEC. */
static inline bool protect_is_atomic(const struct exec *x)
{
    return x->scripted || x->alone || (x->session->modes & SESSION_MULTI);
}

/* Returns true if the client has sent CLIENT POLLING ON; see loads/polls.h. */
bool protect_client_polls(const struct exec *x);

/* ---- reading ---- */

enum protect_verdict {
    PROTECT_MISS, /* reply with a miss */
    /* The request waits: write no reply, remove the part that was written, and return. */
    PROTECT_PARKED,
    PROTECT_RETRY, /* there is a value now: look up the key again */
    PROTECT_STALE, /* reply with the value in `edit`, which is still open, and then end the edit */
};
/* Call this if an ordinary read has found no value. If the key is in DATABASE_OF_NOTHING, its node does not
 * reply. Then the request may get an error without having waited. `strings` is false for a read of a
 * collection. Such a read never gets PROTECT_STALE, because stale collections are not shown. */
enum protect_verdict protect_missed(struct exec *x, const struct key *key, struct store_edit *edit,
                                    bool strings);

/* Call this after a miss for which no reader waits, such as that of a field. It needs a rule to count. */
void protect_missed_quietly(struct exec *x, const struct key *key);

/* Returns true if the key has a rule, and a client is loading it without having asked for a lease. */
bool protect_is_loaded(struct exec *x, const struct key *key);

/* Call this after a request that has waited. Returns true if its reply must not be sent, because the client
 * would then load the value, although too many clients do so already. The caller then removes the reply, and
 * sends the error PROTECT_TURNED_AWAY instead. */
static inline bool protect_turns_away(struct exec *x)
{
    bool does = x->session->waiter.turned_away;

    x->session->waiter.turned_away = false;
    return does;
}
#define PROTECT_TURNED_AWAY "too many fetches of such keys are under way; try again later"
/* The node that serves the key does not reply, so the client is about to get a miss. If it stores the key
 * next, its value may be older than a change. Besides, the fetch needs a place in this node's part of the
 * limit, so that all nodes together do not allow more fetches than the rule. *has_place is true if this
 * request has one already, because all its keys count as one fetch. Returns false if there is no place: then
 * reply with PROTECT_TURNED_AWAY. */
bool protect_untold(struct exec *x, struct slice name, bool several, bool *has_place);

/* For a request with several keys, which is answered as a whole. If one of its keys makes it wait, the reply
 * and the counters are reset to the beginning. The request first waits for all keys that other clients load,
 * and is sent for the others last. */
enum { PROTECT_MISSED_MAX = 128, PROTECT_STALE_MAX = 64 };
struct several_keys {
    size_t mark, pins;
    /* The values of the counters at the beginning. */
    struct read_counts reads;
    uint64_t expired, mc_expired;
    bool has_place;      /* among the fetches that a rule allows */
    unsigned missed_len; /* keys that the client may have to load */
    struct key missed[PROTECT_MISSED_MAX];
    /* Keys that were answered with an expired value, which are recorded at the end. */
    unsigned stale_len;
    struct key stale[PROTECT_STALE_MAX];
    /* For fetch_times.h: the number of all misses, and the hashes of the first ones. */
    uint32_t timed_len;
    uint64_t timed[PROTECT_MISSED_MAX];
};
static inline void protect_begin(struct exec *x, struct several_keys *several)
{
    several->mark = out_mark(x->out);
    several->pins = x->out->pins_len;
    several->reads = *exec_reads(x);
    several->expired = x->counters->expired_on_read;
    several->mc_expired = x->counters->mc_get_expired;
    several->missed_len = several->stale_len = several->timed_len = 0;
    several->has_place = false;
    x->several_keys = several;
}
/* Call this at the end of the request, or as soon as it has to wait. Returns true if the request waits; then
 * its reply and the counters have been reset. */
bool protect_end(struct exec *x, struct several_keys *several);

/* ---- writing ---- */

enum protect_late {
    PROTECT_IN_TIME,
    PROTECT_LATE,        /* do not store the value, and say so */
    PROTECT_LATE_UNSAID, /* do not store the value, and send the usual reply */
    PROTECT_SUPERSEDED,  /* the same, but the cached value is fresh */
    PROTECT_LATE_SAME,   /* store it, because the key has this value already. The rest of its fill is stale */
};
enum protect_store {
    PROTECT_WHOLE,
    PROTECT_CONDITIONAL, /* for example with NX, so the value may be a lock */
    /* It may be only a part of what the client stores. Then it is late only if a rule says so, because the
     * other parts would remain alone. */
    PROTECT_PART
};
/* What the token of SET LEASE says about its value; see loads/polls.h. */
enum protect_token {
    TOKEN_NONE,
    TOKEN_VALID,
    TOKEN_ENDED,
    TOKEN_UNCOUNTED /* 0: the client could not report its miss, so nothing can prove the value fresh */
};
/* Call this when a client stores a complete value. If the value is late, this usually deletes the one in the
 * cache, because nobody knows which of them is newer. `value` is NULL for a hash, which the caller has to
 * evict. `is_there` is true if the key already has this value, so that it is never late. */
enum protect_late protect_came_slow(struct exec *x, struct store_edit *edit, struct store_value *value,
                                    bool is_there, enum protect_store how);
/* Returns true if the client's own node says that the client has missed this key, although this node does not
 * know it, because another node served the key then. See misses.h. */
static inline bool protect_was_missed_elsewhere(const struct exec *x)
{
    return x->asked != NULL && (x->asked->header.flags & PEER_MISSED);
}
/* Returns true if the key has a rule, and a client may have missed it. */
bool protect_has_missed(const struct exec *x, const struct key *key);
/* Returns true if a delete or a drop may have overtaken a load of this key that the node does not count. */
bool protect_has_uncounted_slow(const struct exec *x, const struct key *key);
static inline bool protect_has_uncounted(const struct exec *x, const struct fetching *fetching,
                                         const struct key *key)
{
    return (!forgotten_is_empty(fetching->forgotten, x->steady) || x->steady.ms < fetching->lost_until_ms) &&
           protect_has_uncounted_slow(x, key);
}
/* Returns false if the value is certainly in time. */
static inline bool protect_may_be_late(const struct exec *x, const struct key *key)
{
    const struct fetching *fetching = protect_fetching(x);

    return __builtin_expect(fetching != NULL && (fetching_knows(fetching, key->hash) ||
                                                 (protect_on(x) && protect_has_missed(x, key)) ||
                                                 protect_has_uncounted(x, fetching, key)),
                            0);
}
/* Returns true if the key has a value, and some client is refreshing it. */
static inline bool protect_is_refreshed(const struct exec *x, const struct store_edit *edit)
{
    struct fetching *fetching = protect_fetching(x);

    return fetching != NULL && edit->found && edit->herd.fill_ms > 0 &&
           fetching_refreshes(fetching, edit->key.hash,
                              after(x->steady, (span){-option_live(x->options, lease_max_ms)}));
}
/* See refresh_note_probe(). This counts only briefly, because the losers of a stampede also do it. */
void refresh_note_taken(struct exec *x, const struct key *key);
/* Call this when a client has loaded a value, but it is not stored because the key has one already (NX,
 * `add`). */
static inline void protect_came(struct exec *x, struct store_edit *edit, struct store_value *value)
{
    if (protect_on(x))
        refresh_note_taken(x, &edit->key);
    /* The value of a refresh would have been stored (refresh.h), so this is not that one. */
    if (protect_may_be_late(x, &edit->key) && !protect_is_refreshed(x, edit))
        (void)protect_came_slow(x, edit, value, true, PROTECT_CONDITIONAL);
}

/* Call this when a client deletes a key, inside of the edit, whether the key exists or not. `copy` is true if
 * the client has said that the value is a copy (INVALIDATE). */
void protect_note_delete(struct exec *x, const struct key *key);
void protect_deleted_slow(struct exec *x, const struct store_edit *edit, bool copy);
static inline void protect_deleted(struct exec *x, const struct store_edit *edit, bool copy)
{
    struct fetching *fetching = protect_fetching(x);

    store_edit_deleted(edit);
    if (fetching != NULL && (!copy || protect_key_has_rule(x, &edit->key)))
        recent_keys_note(&fetching->deleted, edit->key.hash, x->steady);
    if (fetching != NULL && protect_on(x))
        protect_note_delete(x, &edit->key);
    if (__builtin_expect(fetching != NULL && fetching_knows(fetching, edit->key.hash), 0))
        protect_deleted_slow(x, edit, copy);
    if (fetching != NULL && !forgotten_is_empty(fetching->forgotten, x->steady) &&
        (copy || protect_key_has_rule(x, &edit->key)))
        forgotten_deleted(fetching->forgotten, edit->key.hash, x->steady);
}
/* Like store_edit_drop(), for a client's delete. With `deletes soft`, the value is kept as a stale one. */
void protect_drop(struct exec *x, struct store_edit *edit);
/* Call this before all keys of a database are deleted. */
static inline void protect_flushing(struct server *server)
{
    struct fetching *fetching = atomic_load_explicit(&server->herd_fetching, memory_order_acquire);

    if (fetching != NULL)
        fetching_flushed(fetching);
}

/* Call this if the store has refused a client's value, so that other clients do not wait for it. */
void protect_refused(struct exec *x, const struct key *key);

/* Call this when the connection closes, outside of a batch. Other clients load its keys. */
void protect_leave(struct worker *worker, struct session *session);

#endif
