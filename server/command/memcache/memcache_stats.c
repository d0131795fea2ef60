/* memcache_stats.c - memcached's `stats`, with all values that exporters, dashboards and memcached-tool need.
 *
 * The names and formats are those of memcached. Some values do not exist in Corral, for example slab classes
 * and the LRU crawler. They are left out, or sent as one class or as zero if a reader needs them. All items
 * are in class 1. The parts that exist only in the text protocol are in stats_lines.c. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "server/core/stats/statistics.h"
#include "server/core/hooks.h"
#include "server/core/protection.h"
#include "server/core/login/memcache_auth.h"
#include "server/core/state.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/operator/effects.h"
#include "server/command/operator/key_specs.h"
#include "server/nodes/control/cluster_report.h"
#include "server/herd/herd_report.h"
#include "server/origin/origins.h"

enum {
    STAT_LINE_MAX = 512,
    MS = 1000,
};

/* ---- lines ---- */

static void stat_text(const struct stats_reply *to, const char *name, const char *value)
{
    struct slice name_bytes = slice_of(name), value_bytes = slice_of(value);
    char line[STAT_LINE_MAX];
    uint8_t *p;

    if (to->binary == NULL) {
        snprintf(line, sizeof line, "STAT %s %s", name, value);
        reply_line(to->x, line);
        return;
    }
    p = out_room(to->x->out, BINARY_STAT_ROOM(name_bytes.len, value_bytes.len));
    out_commit(to->x->out, binary_put_stat(p, to->binary, name_bytes, value_bytes));
}

static void stat_number(const struct stats_reply *to, const char *name, uint64_t value)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRIu64, value);
    stat_text(to, name, text);
}

static void stat_flag(const struct stats_reply *to, const char *name, bool value)
{
    stat_text(to, name, value ? "yes" : "no");
}

/* Writes a value of a class, for example "items:1:number" or "1:chunk_size". */
static void stat_of_class(const struct stats_reply *to, const char *prefix, const char *name, uint64_t value)
{
    char full[STAT_LINE_MAX / 2];

    snprintf(full, sizeof full, "%s%s", prefix, name);
    stat_number(to, full, value);
}

/* Writes the counters mc_get_hits, mc_get_misses ... The names do not contain "mc_". */
static void stat_counters(const struct stats_reply *to, const char *prefix, const char *names,
                          const struct counters *c)
{
    struct slice name;
    char full[64];

    while ((name = list_word(&names)).len > 0) {
        snprintf(full, sizeof full, "mc_%.*s", (int)name.len, name.data);
        stat_of_class(to, prefix, full + 3, counters_named(c, slice_of(full)));
    }
}

/* Writes values that do not exist in Corral. */
static void stat_zeros(const struct stats_reply *to, const char *prefix, const char *names)
{
    struct slice name;
    char full[64];

    while ((name = list_word(&names)).len > 0) {
        snprintf(full, sizeof full, "%.*s", (int)name.len, name.data);
        stat_of_class(to, prefix, full, 0);
    }
}

static void stat_cpu(const struct stats_reply *to, const char *name, struct timeval t)
{
    char text[48];

    snprintf(text, sizeof text, "%lld.%06ld", (long long)t.tv_sec, (long)t.tv_usec);
    stat_text(to, name, text);
}

/* ---- stats ---- */

static void process_stats(const struct stats_reply *to, const struct counters *c)
{
    uint64_t clients = atomic_load_explicit(&to->x->server->clients, memory_order_relaxed);
    struct rusage usage;

    getrusage(RUSAGE_SELF, &usage);
    stat_number(to, "pid", (uint64_t)getpid());
    stat_number(to, "uptime", (uint64_t)(since(to->x->steady, to->x->server->up_since).ms / MS));
    stat_number(to, "time", (uint64_t)(clock_to_unix(to->x->now).ms / MS));
    stat_text(to, "version", MEMCACHE_VERSION);
    stat_number(to, "pointer_size", sizeof(void *) * 8);
    stat_cpu(to, "rusage_user", usage.ru_utime);
    stat_cpu(to, "rusage_system", usage.ru_stime);
    stat_number(to, "max_connections", (uint64_t)option_live(to->x->options, maxclients));
    stat_number(to, "curr_connections", clients);
    stat_number(to, "total_connections", c->connections_received);
    stat_number(to, "rejected_connections", c->connections_rejected);
    stat_number(to, "connection_structures", clients);
    stat_zeros(to, "", "response_obj_oom read_buf_oom");
}

static void command_stats(const struct stats_reply *to, const struct counters *c)
{
    stat_counters(to, "",
                  "cmd_get cmd_set cmd_flush cmd_touch cmd_meta get_hits get_misses get_expired get_flushed "
                  "delete_misses delete_hits incr_misses incr_hits decr_misses decr_hits cas_misses cas_hits "
                  "cas_badval touch_hits touch_misses",
                  c);
    stat_number(to, "store_too_large", c->too_large);
    stat_number(to, "store_no_memory", c->oom_refused);
    stat_number(to, "auth_errors", c->auth_failures);
}

static void traffic_stats(const struct stats_reply *to, const struct counters *c, const struct store_stats *s)
{
    stat_number(to, "bytes_read", c->net_input_bytes);
    stat_number(to, "bytes_written", c->net_output_bytes);
    stat_number(to, "limit_maxbytes", option_live(to->x->options, maxmemory));
    stat_number(to, "accepting_conns", 1);
    stat_zeros(to, "", "listen_disabled_num time_in_listen_disabled_us");
    stat_number(to, "threads", to->x->server->workers_len);
    stat_number(to, "conn_yields", 0);
    stat_number(to, "hash_bytes", s->index_bytes);
    stat_zeros(to, "", "hash_is_expanding slab_reassign_running");
    stat_number(to, "slabs_moved", s->segments_compacted);
    stat_zeros(to, "", "lru_crawler_running lru_crawler_starts malloc_fails");
}

static void item_stats(const struct stats_reply *to, const struct store_stats *s)
{
    stat_number(to, "bytes", s->value_bytes);
    stat_number(to, "curr_items", s->items);
    stat_number(to, "total_items", s->items_total);
    stat_zeros(to, "", "slab_global_page_pool expired_unfetched evicted_unfetched evicted_active");
    stat_number(to, "evictions", s->evicted);
    stat_number(to, "reclaimed", s->expired);
    stat_number(to, "crawler_reclaimed", s->expired);
    stat_zeros(to, "",
               "crawler_items_checked lrutail_reflocked moves_to_cold moves_to_warm moves_within_lru");
    stat_number(to, "direct_reclaims", s->evicted);
    stat_number(to, "lru_bumps_dropped", 0);
}

static void general(const struct stats_reply *to, const struct counters *c, const struct store_stats *s)
{
    process_stats(to, c);
    command_stats(to, c);
    traffic_stats(to, c, s);
    item_stats(to, s);
}

/* ---- stats settings ---- */

/* Writes the addresses with commas between them. memcached has them in this form, and readers of stats ignore
 * a line with more than three words. */
static void stat_inter(const struct stats_reply *to, const char *bind)
{
    char list[STAT_LINE_MAX / 2];

    snprintf(list, sizeof list, "%s", bind);
    for (char *at = list; (at = strchr(at, ' ')) != NULL;)
        *at = ',';
    stat_text(to, "inter", list[0] != '\0' ? list : "NULL");
}

static void settings(const struct stats_reply *to)
{
    struct exec *x = to->x;
    const struct options *o = x->options;

    stat_number(to, "maxbytes", option_live(o, maxmemory));
    stat_number(to, "maxconns", (uint64_t)option_live(o, maxclients));
    stat_number(to, "tcpport", (uint64_t)o->memcache_port);
    stat_number(to, "udpport", 0);
    stat_inter(to, o->bind);
    stat_zeros(to, "", "verbosity oldest");
    pthread_mutex_lock(&to->x->server->options_lock);
    stat_text(to, "evictions", strcmp(o->maxmemory_policy, "noeviction") == 0 ? "off" : "on");
    pthread_mutex_unlock(&to->x->server->options_lock);
    stat_text(to, "domain_socket", "NULL");
    stat_text(to, "shutdown_command", "no");
    stat_number(to, "num_threads", to->x->server->workers_len);
    stat_text(to, "stat_key_prefix", ":");
    stat_flag(to, "detail_enabled", prefixes_on(&to->x->server->prefixes));
    stat_flag(to, "cas_enabled", true);
    stat_number(to, "tcp_backlog", (uint64_t)o->tcp_backlog);
    stat_text(to, "binding_protocol", "auto-negotiate");
    stat_flag(to, "auth_enabled_sasl", memcache_auth_needed(to->x->server));
    stat_flag(to, "auth_enabled_ascii", memcache_auth_needed(to->x->server));
    stat_number(to, "item_size_max", option_live(o, max_item_size));
    stat_flag(to, "maxconns_fast", true);
    stat_flag(to, "slab_reassign", true);
    stat_number(to, "slab_automove", 1);
    stat_flag(to, "lru_crawler", true); /* expired items are removed even if no client asks for them */
    stat_flag(to, "flush_enabled", option_live(o, memcache_flush_enabled));
    stat_flag(to, "dump_enabled", true);
    stat_text(to, "hash_algorithm", "xxh3");
    stat_flag(to, "lru_maintainer_thread", true);
    stat_flag(to, "lru_segmented", false);
    stat_number(to, "idle_timeout", (uint64_t)option_live(o, timeout));
    stat_flag(to, "track_sizes", false);
    stat_flag(to, "ssl_enabled", false);
}

/* ---- stats items, slabs ---- */

static void items(const struct stats_reply *to, const struct store_stats *s)
{
    static const struct {
        const char *name;
        size_t offset; /* offset of the value in struct store_stats */
    } known[] = {
        {"number", offsetof(struct store_stats, items)},
        {"number_cold", offsetof(struct store_stats, items)},
        {"mem_requested", offsetof(struct store_stats, value_bytes)},
        {"evicted", offsetof(struct store_stats, evicted)},
        {"outofmemory", offsetof(struct store_stats, put_refused)},
        {"reclaimed", offsetof(struct store_stats, expired)},
        {"crawler_reclaimed", offsetof(struct store_stats, expired)},
    };

    if (s->items == 0)
        return;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        uint64_t value;

        memcpy(&value, (const char *)s + known[i].offset, sizeof value);
        stat_of_class(to, "items:1:", known[i].name, value);
    }
    stat_zeros(to, "items:1:",
               "number_hot number_warm age_hot age_warm age evicted_nonzero evicted_time tailrepairs "
               "expired_unfetched evicted_unfetched evicted_active crawler_items_checked "
               "lrutail_reflocked moves_to_cold moves_to_warm moves_within_lru direct_reclaims "
               "hits_to_hot hits_to_warm hits_to_cold hits_to_temp");
}

/* A chunk has one byte, so the numbers of used and total chunks are right for items of all sizes. */
static void slabs(const struct stats_reply *to, const struct counters *c, const struct store_stats *s)
{
    uint64_t total = s->segment_bytes + s->blob_bytes;
    uint64_t unused = total > s->value_bytes ? total - s->value_bytes : 0;

    if (s->items != 0) {
        stat_of_class(to, "1:", "chunk_size", 1);
        stat_of_class(to, "1:", "chunks_per_page", 1 << 20);
        stat_of_class(to, "1:", "total_pages", total >> 20);
        stat_of_class(to, "1:", "total_chunks", total);
        stat_of_class(to, "1:", "used_chunks", s->value_bytes);
        stat_of_class(to, "1:", "free_chunks", unused);
        stat_of_class(to, "1:", "free_chunks_end", 0);
        stat_of_class(to, "1:", "mem_requested", s->value_bytes);
        stat_counters(
            to, "1:", "get_hits cmd_set delete_hits incr_hits decr_hits cas_hits cas_badval touch_hits", c);
    }
    stat_number(to, "active_slabs", s->items != 0);
    stat_number(to, "total_malloced", s->memory_bytes);
}

/* ---- stats herd ---- */

struct origin_stats {
    const struct stats_reply *to;
    unsigned i;
};

static void origin_stat(void *arg, const char *name, const char *value)
{
    const struct origin_stats *s = arg;
    char full[64];

    snprintf(full, sizeof full, "origin:%u:%s", s->i, name);
    stat_text(s->to, full, value);
}

static void herd(const struct stats_reply *to, const struct counters *c)
{
    struct origin_stats origin = {.to = to};
    struct herd_figure stats[HERD_STATS_MAX];
    size_t n = herd_stats(to->x->server, c, stats);
    const char *pattern;
    char prefix[32];

    for (size_t i = 0; i < n; i++)
        stat_number(to, stats[i].name, stats[i].value);
    for (unsigned rule = 0; (n = herd_rule_stats(to->x->server, rule, &pattern, stats)) > 0; rule++) {
        char name[sizeof prefix + 8];

        snprintf(prefix, sizeof prefix, "rule:%u:", rule);
        snprintf(name, sizeof name, "%spattern", prefix);
        stat_text(to, name, pattern);
        for (size_t i = 0; i < n; i++)
            stat_of_class(to, prefix, stats[i].name, stats[i].value);
    }
    while (origins_stats(to->x->server, origin.i, origin_stat, &origin))
        origin.i++;
}

static void cluster(const struct stats_reply *to, const struct counters *c)
{
    struct cluster_figure stats[CLUSTER_STATS_MAX];
    size_t n = cluster_stats(to->x->server, c, stats);
    struct protection p;

    if (n == 0)
        return;
    hooks.protection(to->x->server, &p);
    stat_text(to, "state", cluster_is_whole(to->x->server) ? "ok" : "fail");
    stat_text(to, "kept_protected", p.gap == GAP_NONE ? "yes" : "no");
    stat_text(to, "kept_unprotected_reason", protection_word(p.gap));
    for (size_t i = 0; i < n; i++)
        stat_number(to, stats[i].name, stats[i].value);
}

/* ---- the command ---- */

enum stats_outcome memcache_stats(const struct stats_reply *to, struct slice group)
{
    struct store_stats store;
    struct counters counters;

    if (slice_is(group, "reset")) {
        server_reset_stats(to->x->server);
        prefixes_forget(&to->x->server->prefixes);
        return STATS_RESET;
    }
    server_counters(to->x->server, &counters);
    server_store_stats(to->x->server, &store);
    if (group.len == 0)
        general(to, &counters, &store);
    else if (slice_is(group, "settings"))
        settings(to);
    else if (slice_is(group, "items"))
        items(to, &store);
    else if (slice_is(group, "slabs"))
        slabs(to, &counters, &store);
    else if (slice_is(group, "sizes") || slice_is(group, "sizes_enable") || slice_is(group, "sizes_disable"))
        stat_text(to, "sizes_status", "disabled");
    else if (slice_is(group, "herd"))
        herd(to, &counters);
    else if (slice_is(group, "cluster"))
        cluster(to, &counters);
    else
        return STATS_UNKNOWN;
    return STATS_DONE;
}
