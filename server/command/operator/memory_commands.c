/* memory_commands.c - MEMORY: shows how the memory is used. ARCHITECTURE.md explains the layout. */
#include "server/command/operator/keep_advice.h"
#include "server/net/memory.h"
#include "server/net/overload.h"

#include <stdio.h>

#include "server/core/stats/statistics.h"
#include "server/core/scripts.h"
#include "server/core/state.h"
#include "server/command/handlers.h"

/* ---- one key ---- */

enum {
    ITEM_BYTES = 8,  /* the header of an item */
    INDEX_BYTES = 9, /* memory of the index for each item, at the usual load */
    CAS_BYTES = 8,
    FLAGS_BYTES = 4,
    BLOB_BYTES = 64, /* extra memory for a value that has its own block */
};

/* Returns how much memory the key needs in the log and the index. This does not count as a use of the key,
 * like in redis. */
static void memory_usage(struct exec *x, struct request *rq)
{
    struct key key;
    struct store_peek peek;
    enum peek_status status;
    int64_t samples, bytes;

    if (rq->argc != 3 && (rq->argc != 5 || !slice_is(rq->argv[3], "samples"))) {
        reply_syntax_error(x);
        return;
    }
    if (rq->argc == 5 && !slice_to_i64(rq->argv[4], &samples)) {
        reply_not_integer(x);
        return;
    }
    if (rq->argc == 5 && samples < 0) {
        reply_syntax_error(x);
        return;
    }
    key = exec_key(x, rq, 2);
    do
        status = store_peek(x->store, x->local, &key, x->now, false, &peek);
    while (status == PEEK_HIT && !store_peek_ok(&peek));
    if (status == PEEK_BLOB)
        blob_unpin(&peek.blob);
    if (status == PEEK_MISS || !state_exists(peek.state)) {
        reply_null(x);
        return;
    }
    bytes = ITEM_BYTES + INDEX_BYTES + (int64_t)key.len + (int64_t)peek.len;
    bytes += (peek.flags != 0 ? FLAGS_BYTES : 0) + (peek.cas != 0 ? CAS_BYTES : 0);
    reply_integer(x, bytes + (status == PEEK_BLOB ? BLOB_BYTES : 0));
}

/* ---- the whole node ---- */

struct figure {
    const char *name;
    bool is_ratio;
    uint64_t value;
    double ratio;
};

static double share(uint64_t part, uint64_t whole)
{
    return whole > 0 ? (double)part / (double)whole : 0;
}

/* Uses the names of redis. Values that do not exist in Corral are 0. */
static void memory_stats(struct exec *x, struct request *rq)
{
    struct server *server = x->server;
    uint64_t rss = server_rss(), used = rss != 0 ? rss : server_used_memory(server), dataset, peak;
    struct store_stats s;
    struct memory_heap heap = memory_heap_measured();

    (void)rq;
    store_stats(x->store, &s);
    peak = atomic_load_explicit(&server->memory_peak, memory_order_relaxed);
    peak = peak > used ? peak : used;
    dataset = s.value_bytes < used ? s.value_bytes : used;

    const struct figure stats[] = {
        {"peak.allocated", false, peak, 0},
        {"total.allocated", false, used, 0},
        {"startup.allocated", false, server->base_bytes, 0},
        {"replication.backlog", false, 0, 0},
        {"clients.slaves", false, 0, 0},
        {"clients.normal", false, server_client_bytes(server), 0},
        {"cluster.links", false, 0, 0},
        {"aof.buffer", false, 0, 0},
        {"lua.caches", false, scripts_stats(server).lua_bytes, 0},
        {"functions.caches", false, 0, 0},
        {"store.segments", false, s.segment_bytes, 0},
        {"store.index", false, s.index_bytes, 0},
        {"store.policy", false, s.policy_bytes, 0},
        {"store.blobs", false, s.blob_bytes, 0},
        {"overhead.total", false, used - dataset, 0},
        {"keys.count", false, s.items, 0},
        {"keys.bytes-per-key", false, s.items > 0 ? s.memory_bytes / s.items : 0, 0},
        {"dataset.bytes", false, dataset, 0},
        {"dataset.percentage", true, 0, 100 * share(dataset, used)},
        {"peak.percentage", true, 0, 100 * share(used, peak)},
        {"allocator.allocated", false, heap.allocated, 0},
        {"allocator.active", false, heap.active, 0},
        {"allocator.resident", false, heap.resident, 0},
        {"allocator-fragmentation.ratio", true, 0, share(heap.active, heap.allocated)},
        {"allocator-fragmentation.bytes", false, heap.active - heap.allocated, 0},
        {"allocator-rss.ratio", true, 0, share(heap.resident, heap.active)},
        {"allocator-rss.bytes", false, heap.resident - heap.active, 0},
        {"fragmentation", true, 0, share(rss, used)},
        {"fragmentation.bytes", false, rss - used, 0},
    };

    reply_map(x, sizeof stats / sizeof stats[0]);
    for (size_t i = 0; i < sizeof stats / sizeof stats[0]; i++) {
        reply_text(x, stats[i].name);
        if (stats[i].is_ratio)
            reply_double(x, stats[i].ratio);
        else
            reply_integer(x, (int64_t)stats[i].value);
    }
}

enum {
    FULL_PERCENT = 95,
    HEAP_PERCENT = 25,
    /* how much memory a process may use beyond maxmemory; docs/MEMORY.md promises this limit */
    ABOVE_BYTES = 48 << 20,
};

static void describe_full(struct exec *x, uint64_t evicted, struct out *text)
{
    char policy[32];

    pthread_mutex_lock(&x->server->options_lock);
    snprintf(policy, sizeof policy, "%s", x->options->maxmemory_policy);
    pthread_mutex_unlock(&x->server->options_lock);
    if (strcmp(policy, "noeviction") == 0)
        out_format(text, "The memory is full, and noeviction removes nothing, so new values are refused.\n");
    else if (strncmp(policy, "volatile-", 9) == 0)
        out_format(text,
                   "The memory is full. %s evicts only keys with a time to live: %llu so far. When none of "
                   "them are left, new values are refused.\n",
                   policy, (unsigned long long)evicted);
    else
        out_format(text,
                   "The cache is full, and evicts old keys to make room for new ones: %llu so far. This is "
                   "normal. Watch the hit ratio to see whether more memory would help.\n",
                   (unsigned long long)evicted);
}

static void diagnose(struct exec *x, struct out *text)
{
    uint64_t used = server_used_memory(x->server), limit = option_live(x->options, maxmemory);
    uint64_t clients = server_client_bytes(x->server);
    char about_kept[KEEP_ADVICE_MAX];
    struct store_stats s;

    server_store_stats(x->server, &s);
    keep_advice(x->store, x->now, about_kept);
    if (s.kept_refused > 0)
        out_format(text, "%llu writes of kept keys were refused because keep-memory was used up.\n",
                   (unsigned long long)s.kept_refused);
    if (about_kept[0] != '\0')
        out_format(text, "%s.\n", about_kept);
    keep_advice_on_replica(x->server, x->steady, about_kept);
    if (about_kept[0] != '\0')
        out_format(text, "%s.\n", about_kept);
    if (s.put_refused > s.kept_refused)
        out_format(text,
                   "%llu writes were refused because memory was full: raise maxmemory, or choose a "
                   "maxmemory-policy that may evict keys.\n",
                   (unsigned long long)(s.put_refused - s.kept_refused));
    if (limit > 0 && used > limit + ABOVE_BYTES)
        out_format(text, "The node uses %llu bytes more than maxmemory.\n",
                   (unsigned long long)(used - limit));
    if (limit > 0 && clients > limit / 100 * HEAP_PERCENT)
        out_format(
            text,
            "Connections and their buffers take %llu bytes, more than a quarter of maxmemory: look for "
            "clients that do not read (CLIENT LIST, omem), or lower client-output-buffer-limit.\n",
            (unsigned long long)clients);
    if (s.capacity_bytes > 0 && s.value_bytes > s.capacity_bytes / 100 * FULL_PERCENT)
        describe_full(x, s.evicted, text);
}

static void memory_doctor(struct exec *x, struct request *rq)
{
    struct out text = {0};

    (void)rq;
    diagnose(x, &text);
    if (text.len == 0)
        out_format(&text, "There is no problem with the memory.\n");
    reply_written(x, &text);
}

static void memory_purge(struct exec *x, struct request *rq)
{
    (void)rq;
    memory_give_back();
    reply_ok(x);
}

static void memory_malloc_stats(struct exec *x, struct request *rq)
{
    struct out text = {0};

    (void)rq;
    memory_report(&text);
    reply_written(x, &text);
}

static const struct subcommand memory_subcommands[] = {
    {"doctor", "memory|doctor", 2, memory_doctor},
    {"malloc-stats", "memory|malloc-stats", 2, memory_malloc_stats},
    {"purge", "memory|purge", 2, memory_purge},
    {"stats", "memory|stats", 2, memory_stats},
    {"usage", "memory|usage", -3, memory_usage},
    {0},
};

static const char *const memory_help[] = {
    "DOCTOR",
    "    Describes problems with the memory.",
    "MALLOC-STATS",
    "    Shows the statistics of the allocator.",
    "PURGE",
    "    Returns free memory of the allocator to the system.",
    "STATS",
    "    Shows how the memory is used.",
    "USAGE <key> [SAMPLES <count>]",
    "    Returns the memory of a key and its value in bytes. SAMPLES is ignored.",
    NULL,
};

const struct command_family memory_family = {"MEMORY", "memory|help", memory_subcommands, memory_help};
