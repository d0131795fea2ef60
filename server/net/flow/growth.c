#include "server/net/flow/growth.h"

#include <sys/param.h>

#include "server/net/conn.h"
#include "server/net/memory.h"
#include "server/net/overload.h"
#include "server/store/eviction/overdraft.h"

enum {
    NEVER_STOPPED_BYTES = 2 << 20,
    LARGE_BYTES = 4 << 20,
    CONSTANT_BYTES = 48 << 20, /* of docs/MEMORY.md */
    RESERVE_BYTES = 6 << 20,   /* the part of it for the first megabytes of another worker's request */
};

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
static const bool is_sanitized = true; /* most of the resident memory is the sanitizer's then */
#else
static const bool is_sanitized = false;
#endif

static bool on_take(void *arg, size_t bytes, bool may_fail)
{
    struct worker *w = arg;

    if (may_fail)
        return growth_take(w, bytes, true);
    if (growth_take(w, bytes, true))
        return true;
    w->growth.stops_answer = true;
    return growth_take(w, bytes, false);
}

static void on_release(void *w, size_t bytes)
{
    growth_release(w, bytes);
}

void growth_init(struct worker *w)
{
    w->growth.meter = (struct out_meter){.take = on_take, .release = on_release, .arg = w, .also = &w->out};
}

static uint64_t promised_max(const struct server *server)
{
    enum { LARGE_NODE = 1 << 30, LARGE_PART = 50 };
    uint64_t limit = server_memory_limit(&server->options);

    return limit + CONSTANT_BYTES + (limit > LARGE_NODE && server->workers_len > 1 ? limit / LARGE_PART : 0);
}

/* A script that has written may use the whole overdraft to finish. */
static uint64_t resident_max(const struct worker *w)
{
    enum { OVERDRAFT_MIN = 16 << 20 };
    uint64_t most = promised_max(w->server) - RESERVE_BYTES;

    if (w->growth.script_has_written)
        most += MAX(store_overdraft_bytes(w->server->store), OVERDRAFT_MIN) - OVERDRAFT_MIN;
    return MAX(most, w->growth.resident_before + LARGE_BYTES);
}

static bool fits_process(const struct worker *w, size_t bytes)
{
    if (is_sanitized || server_memory_limit(&w->server->options) == 0 ||
        server_rss() + bytes <= resident_max(w))
        return true;
    memory_give_back();
    return server_rss() + bytes <= resident_max(w);
}

/* If the process is too large already, for example because maxmemory has just been lowered, that is not the
 * fault of this request. Returns 0 otherwise, so that requests cannot raise the limit for each other. */
static uint64_t resident_beside_clients(struct worker *w)
{
    struct server *server = w->server;
    uint64_t clients =
        server_client_bytes(server) + atomic_load_explicit(&server->overload.growing, memory_order_relaxed);
    uint64_t resident;

    if (fits_process(w, NEVER_STOPPED_BYTES))
        return 0;
    resident = server_rss();
    return resident > promised_max(server) ? resident - MIN(resident, clients) : 0;
}

static bool may_be_stopped(const struct worker *w)
{
    return w->growth.bytes > NEVER_STOPPED_BYTES && server_client_bytes_max(w->server) != 0 &&
           w->serving != NULL && (conn_is_link(w->serving) || !conn_is_spared(w->serving));
}

/* Rule 3. Scripts have lua-memory-limit instead. */
static bool exceeds_clients(const struct worker *w, uint64_t all)
{
    return !w->growth.is_in_script && all > server_client_bytes_max(w->server) &&
           all - w->growth.bytes > LARGE_BYTES;
}

bool growth_take(struct worker *w, size_t bytes, bool may_fail)
{
    struct growth *g = &w->growth;
    const struct out_meter *meter = out_meter;
    uint64_t all;
    bool fits;

    if (meter == NULL)
        return true;
    if (g->peak_bytes == 0)
        g->resident_before = resident_beside_clients(w);
    g->bytes += bytes;
    g->peak_bytes = MAX(g->peak_bytes, g->bytes);
    all = atomic_fetch_add_explicit(&w->server->overload.growing, bytes, memory_order_relaxed) + bytes;
    may_fail = may_fail && may_be_stopped(w);
    fits = !may_fail || !exceeds_clients(w, all);
    out_meter = NULL; /* evictions write messages */
    memory_take_while_locked(w->server, bytes, fits);
    out_meter = meter;
    if (fits && (!may_fail || fits_process(w, bytes)))
        return true;
    growth_release(w, bytes);
    return false;
}

void growth_release(struct worker *w, size_t bytes)
{
    bytes = MIN(bytes, w->growth.bytes); /* a buffer may have grown in an earlier turn */
    w->growth.bytes -= bytes;
    memory_let_go_while_locked(w->server, bytes);
    atomic_fetch_sub_explicit(&w->server->overload.growing, bytes, memory_order_relaxed);
}

bool growth_admits_answer(const struct conn *c, size_t received)
{
    return received <= NEVER_STOPPED_BYTES || conn_is_spared(c) ||
           server_client_bytes_max(c->worker->server) == 0 || fits_process(c->worker, OUT_METER_STEP);
}

void growth_prepare(struct worker *w, size_t bytes)
{
    if (bytes > LARGE_BYTES && growth_take(w, bytes, false))
        growth_release(w, bytes);
}

/* The remaining bytes count as memory of a connection from now on. */
void growth_forget(struct worker *w)
{
    growth_release(w, w->growth.bytes);
    memory_let_go(w->server, 0);
    w->backpressure.grown_bytes = w->growth.peak_bytes + OUT_METER_STEP;
    w->growth.peak_bytes = w->growth.resident_before = 0;
    w->growth.stops_answer = false;
}
