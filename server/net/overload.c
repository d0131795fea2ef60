#include "server/net/overload.h"

#include "server/base/client_memory.h"
#include "server/base/log.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/net/memory.h"

/* With less than MIN_BYTES for all clients, the node could not even answer an administrator. */
enum { MIN_BYTES = 1 << 20, MEASURE_BYTES = 4 << 20, ARRIVING_BYTES = 4 << 20 };

uint64_t server_client_bytes(struct server *server)
{
    struct overload *o = &server->overload;
    int64_t buffers = atomic_load_explicit(&o->buffers, memory_order_relaxed);

    return (buffers > 0 ? (uint64_t)buffers : 0) + atomic_load_explicit(&o->detached, memory_order_relaxed);
}

uint64_t server_client_bytes_max(struct server *server)
{
    uint64_t max =
        option_share(option_live(&server->options, maxmemory_clients), server_memory_limit(&server->options));

    return max == 0 || max > MIN_BYTES ? max : MIN_BYTES;
}

bool overload_is_on(struct server *server)
{
    uint64_t max = server_client_bytes_max(server);

    return max != 0 && server_client_bytes(server) > max;
}

bool overload_is_far(struct server *server, size_t more)
{
    enum { MEMORY_PART = 16 };
    uint64_t most = server_client_bytes_max(server), bytes = server_client_bytes(server) + more;

    return (most == 0 || bytes <= most / 2) && bytes <= server_memory_limit(&server->options) / MEMORY_PART;
}

bool overload_would_be_near(struct server *server, size_t more)
{
    uint64_t max = server_client_bytes_max(server);

    return max != 0 && server_client_bytes(server) + more > max / 4 * 3;
}

static struct worker *with_the_heaviest(struct server *server)
{
    struct worker *found = NULL;
    unsigned heaviest = 0;

    for (unsigned i = 0; i < server->workers_len; i++) {
        unsigned class = client_memory_class(&server->workers[i]->memories);

        if (class > heaviest) {
            heaviest = class;
            found = server->workers[i];
        }
    }
    return found;
}

static void tell_the_heaviest(struct server *server)
{
    struct worker *w = with_the_heaviest(server);

    if (w != NULL)
        worker_notice_overload(w);
}

void overload_exempt(struct conn *c, size_t bytes)
{
    if (bytes == c->exempt)
        return;
    atomic_fetch_add_explicit(&c->worker->server->overload.exempt, (int64_t)bytes - (int64_t)c->exempt,
                              memory_order_relaxed);
    c->exempt = bytes;
}

void overload_add(const struct conn *c, int64_t bytes, int64_t blobs)
{
    struct worker *w = c->worker;
    struct overload *o = &w->server->overload;

    atomic_fetch_add_explicit(&o->buffers, bytes, memory_order_relaxed);
    if (blobs != 0)
        atomic_fetch_add_explicit(&o->blobs, blobs, memory_order_relaxed);
    if (bytes > 0 && overload_is_on(w->server)) {
        tell_the_heaviest(w->server);
        /* handle the overload before a hundred other connections of this round ask for more memory */
        loop_cut(w->loop);
    }
}

void overload_measure(struct server *server, const struct store_stats *stats)
{
    struct overload *o = &server->overload;
    int64_t received = atomic_load_explicit(&o->blobs, memory_order_relaxed);
    int64_t detached = (int64_t)blob_bytes_total() -
                       (int64_t)(stats->blob_bytes + stats->plain_copies_bytes + blob_bytes_moving()) -
                       received;

    atomic_store_explicit(&o->detached, detached > 0 ? (uint64_t)detached : 0, memory_order_relaxed);
    backpressure_measure(server, stats);
    if (overload_is_on(server))
        tell_the_heaviest(server);
}

void overload_moved(struct worker *w, uint64_t bytes)
{
    w->unmeasured_bytes += bytes;
    if (w->unmeasured_bytes < MEASURE_BYTES)
        return;
    w->unmeasured_bytes = 0;
    memory_measure(w->server);
    w->store_busy = true;
}

void overload_close(struct conn *c)
{
    struct worker *w = c->worker;
    struct store_stats stats;
    const struct producer *producer = c->session.producer;
    bool had_values =
        c->pending.pins_len > 0 || (producer != NULL && (producer->blob != NULL || producer->rest != NULL));

    counter_add(&w->counters, evicted_clients, 1);
    if (worker_may_log(w))
        log_event(LOG_LEVEL_WARNING, "client_evicted",
                  "addr=%s held=%zu limit=%llu: maxmemory-clients; closed", c->session.address, conn_holds(c),
                  (unsigned long long)server_client_bytes_max(w->server));
    socket_memory_discard(c);
    conn_close(c);
    /* Measure again at once. Otherwise the values of the closed client would still count, and all other
     * clients would be closed, too, until the next measurement. */
    if (had_values) {
        store_stats(w->server->store, &stats);
        overload_measure(w->server, &stats);
    }
}

/* Links are never closed for their memory, and they may need more than the whole limit while keys move to
 * many nodes. Closing clients would not help then, so links do not count. Nor does a backup, which has limits
 * of its own. Small items that have arrived from other nodes are detached until they are stored, so in a
 * cluster the first such bytes do not count either. */
static uint64_t counted_bytes(struct server *server)
{
    const struct overload *o = &server->overload;
    uint64_t all = server_client_bytes(server),
             detached = atomic_load_explicit(&o->detached, memory_order_relaxed),
             arriving = server->options.cluster_enabled ? ARRIVING_BYTES : 0;
    int64_t spared = atomic_load_explicit(&o->exempt, memory_order_relaxed) +
                     (int64_t)(detached < arriving ? detached : arriving);

    return spared <= 0 ? all : all > (uint64_t)spared ? all - (uint64_t)spared : 0;
}

static bool must_shed(struct server *server)
{
    uint64_t max = server_client_bytes_max(server);

    return max != 0 && counted_bytes(server) > max;
}

/* The worker with the heaviest connection may have lost its processor. */
bool overload_is_due_to(const struct conn *c)
{
    struct server *server = c->worker->server;
    struct worker *heaviest;

    if (conn_is_spared(c) || !must_shed(server) || (heaviest = with_the_heaviest(server)) == NULL)
        return false;
    return c->client_memory.class >= client_memory_class(&heaviest->memories) ||
           counted_bytes(server) > server_client_bytes_max(server) / 4 * 5;
}

void overload_shed(struct worker *w)
{
    while (must_shed(w->server)) {
        struct worker *heaviest = with_the_heaviest(w->server);

        if (heaviest == NULL)
            return;
        if (heaviest != w) {
            worker_notice_overload(heaviest);
            return;
        }
        struct conn *c = conn_of_memory(client_memory_heaviest(&w->memories));
        if (conn_is_spared(c))
            return; /* these count as the lightest, so no other client is left */
        overload_close(c);
    }
}

/* the size that is always allowed for a request, however little memory is left */
enum { REQUEST_MIN = 64 * 1024 };

void worker_set_limits(struct worker *w)
{
    uint64_t clients = server_client_bytes_max(w->server), held = counted_bytes(w->server);
    size_t replies = option_live(w->exec.options, client_output_buffer_limit);
    size_t request = w->exec.options->max_item_size;

    if (clients != 0) {
        uint64_t left = clients > held ? clients - held : 0;

        if (replies > clients)
            replies = (size_t)clients;
        if (request > left)
            request = left > REQUEST_MIN ? (size_t)left : REQUEST_MIN;
    }
    w->out.limit = replies;
    w->request_max = request;
}
