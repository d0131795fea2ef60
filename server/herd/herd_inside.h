/* herd_inside.h - structs and functions that only the files of herd/ use. */
#ifndef CORRAL_HERD_PRIVATE_H
#define CORRAL_HERD_PRIVATE_H

#include "protocol/peer.h"
#include "server/core/state.h"
#include "server/core/waiters.h"
#include "server/herd/advice.h"
#include "server/herd/fetch_times.h"
#include "server/herd/loads/fetching.h"
#include "server/herd/fill_profiles.h"
#include "server/herd/herd.h"
#include "server/herd/herd_rules.h"
#include "server/herd/rule_stats.h"
#include "server/herd/limit.h"
#include "server/herd/max_wait.h"

enum { HERD_UNTIMED = 4096 };

struct herd {
    uint64_t seed; /* for prefix_of() */
    struct fill_profiles *fill_profiles;
    struct fetching *fetching; /* NULL as long as herd-protect has turned everything off */
    struct open_misses *open_misses;
    _Atomic uint64_t node;           /* node_id_mark() of this node; 0 without a cluster */
    _Atomic int64_t serves_since_ms; /* it may have missed drops of groups before */
    struct waiters *waiters;
    _Atomic uint32_t pool_waits[MAX_WAIT_POOLS];      /* see max_wait_pool() */
    struct hang_ups hang_ups[PEER_ADDRESS_HASHES][2]; /* by address, and memcached or RESP */
    struct lessees *lessees;
    struct advice advice;
    _Atomic uint64_t waits[BINS];    /* histogram of the times that answered requests have waited */
    struct fetch_times *fetch_times; /* NULL until an eviction policy needs it */
    /* Fills that await their EXPIRE (refresh.c): the upper bits of the key's hash, and the load time. */
    _Atomic uint64_t untimed[HERD_UNTIMED];
    struct recent_keys probed;     /* see refresh_note_probe() */
    struct recent_keys hidden;     /* see refresh_note_hidden() */
    struct recent_keys filled;     /* see loads/reload.c */
    _Atomic uint64_t disconnected; /* like tally.disconnected, for keys without a rule */
    struct tally *tallies;         /* an array of TALLIES structs, which exists as long as the server */
    struct herd_rules *retired;    /* old rules that other workers may still use; under options_lock */
};

/* Returns the current rules, or NULL if there are none. Only use them inside the current batch, because they
 * may be freed after it. */
static inline const struct herd_rules *herd_rules_now(const struct server *server)
{
    /* Pairs with the release store in protect_rules.c. */
    return atomic_load_explicit(&server->herd_rules, memory_order_acquire);
}
/* Called for each value that is stored, see struct store_shaper. Applies the rules to the value. */
uint32_t herd_shape(void *server, const struct store_edit *before, struct store_value *value);

/* The same as herd_lease_ms(), if the prefix is known already. */
uint32_t herd_lease_for(struct exec *x, struct prefix prefix);

/* Counts an event for the node, and for its rule unless `rule_tally` is NULL. */
#define HERD_COUNT(x, counter, rule_tally, figure)                                                           \
    do {                                                                                                     \
        struct tally *tally_ = (rule_tally);                                                                 \
        counter_add((x)->counters, counter, 1);                                                              \
        if (tally_ != NULL)                                                                                  \
            tally_add(&tally_->figure, 1);                                                                   \
    } while (0)

/* Lets a waiting request ask again. `who` is 0 or a result of waiters_first(). */
void herd_wake(void *server, uint64_t who);
/* Call this when up to `places` more fetches may begin. Wakes requests for the keys whose turn it is. May be
 * called under the lock of a shard. */
void herd_call_next(struct server *server, struct limit *limit, instant steady, uint32_t places);

static inline struct prefix herd_prefix(const struct exec *x, struct slice name)
{
    return prefix_of(name, x->server->herd->seed);
}
static inline struct slice herd_name(const struct store_edit *edit)
{
    return key_slice(&edit->key);
}

#endif
