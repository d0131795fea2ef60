/* wrap_invariants.c - runs cluster_check() and store_check(), which are too slow for the option self-check.
 *
 * The pauses between the checks are counted in turns of the event loops. So the checks take a small share of
 * the CPU time however fast the simulated time passes, and a seed repeats them at the same moments. */
#include "cluster/cluster.h"
#include "cluster/real/real_transport.h"
#include "server/journal/copy_check.h"
#include "tests/sim_nodes/layer/wrap.h"
#include "tests/sim_nodes/layer/wrap_threads.h"

enum {
    CLUSTER_PAUSE_TURNS = 16,
    STORE_PAUSE_TURNS = 16,
    /* The store's pause is one turn longer for each of these amounts. */
    ITEMS_PER_TURN = 8,
    INDEX_BYTES_PER_TURN = 4096,
    UNPACKED_BYTES_PER_TURN = 1024,
};

/* ---- the control thread ---- */

static struct cluster *cluster;

typedef struct cluster *cluster_pointer;
WRAP(cluster_pointer, cluster_new, const struct cluster_options *options, const struct membership_self *node,
     struct transport transport, struct cluster_hooks on)
{
    return cluster = __real_cluster_new(options, node, transport, on);
}

WRAP(void, real_transport_turn, struct real_transport *transport, int limit_ms)
{
    static unsigned turns;

    __real_real_transport_turn(transport, limit_ms);
    if (++turns % CLUSTER_PAUSE_TURNS == 0)
        cluster_check(cluster);
}

/* ---- worker 0 ---- */

static uint64_t pause_turns(struct store *store)
{
    struct store_stats stats;

    store_stats(store, &stats);
    return STORE_PAUSE_TURNS + stats.items / ITEMS_PER_TURN + stats.index_bytes / INDEX_BYTES_PER_TURN +
           stats.packed_plain_bytes / UNPACKED_BYTES_PER_TURN;
}

/* No other thread may change the store during the check. One that holds a mutex may be in the middle of a
 * change, so the check then waits for a later turn. */
WRAP(void, copy_check_turn, struct worker *w)
{
    static uint64_t turns, due;

    __real_copy_check_turn(w);
    if (++turns < due || is_any_mutex_held())
        return;
    preemption_disable();
    store_check(w->server->store);
    due = turns + pause_turns(w->server->store);
    preemption_enable();
}
