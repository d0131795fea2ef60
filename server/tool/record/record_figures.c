#include "server/tool/record/record_figures.h"

#include <math.h>

#include "server/tool/sample/memcached_reader.h"

/* The log shows all these commands as reads. gat counts as touch. */
static double lookups(const redisReply *stats, const char *outcome)
{
    static const char *const commands[] = {"get", "touch", "incr", "decr"};
    char name[32];
    double sum = 0;

    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        snprintf(name, sizeof name, "%s_%s", commands[i], outcome);
        sum += figure(stats, name);
    }
    return sum;
}

static bool ask_memcached(struct node *node, struct record_figures *f, char why[VALUE_MAX])
{
    char text[MEMCACHED_STATS_MAX];
    const redisReply stats = {.str = text};

    if (!memcached_stats(node, text)) {
        snprintf(why, VALUE_MAX, "%.*s", VALUE_MAX - 1, text[0] != '\0' ? text : "it does not answer stats");
        return false;
    }
    *f = (struct record_figures){
        .hits = lookups(&stats, "hits"),
        .misses = lookups(&stats, "misses"),
        .deletes = figure(&stats, "delete_hits"),
        .missed_deletes = figure(&stats, "delete_misses"),
        .evicted = figure(&stats, "evictions"),
        .keys = figure(&stats, "curr_items"),
        .held = figure(&stats, "bytes"),
        .commands = figure(&stats, "cmd_get") + figure(&stats, "cmd_set"),
        .cpu_seconds = figure(&stats, "rusage_user") + figure(&stats, "rusage_system"),
        .dropped = figure(&stats, "log_worker_dropped") + figure(&stats, "log_watcher_skipped"),
        .maxmemory = figure(&stats, "limit_maxbytes")};
    return true;
}

static void read_info(const redisReply *info, struct record_figures *f)
{
    enum { HEADER_BYTES = 6, TTL_BYTES = 4 }; /* of an item, with its average padding */
    double headers = HEADER_BYTES * keys_held(info, "keys=") + TTL_BYTES * keys_held(info, "expires=");
    char value[VALUE_MAX];

    *f = (struct record_figures){.hits = figure(info, "keyspace_hits"),
                                 .misses = figure(info, "keyspace_misses"),
                                 .near_hits = figure(info, "cluster_near_hits"),
                                 .commands = figure(info, "total_commands_processed"),
                                 .cpu_seconds = figure(info, "used_cpu_user") + figure(info, "used_cpu_sys"),
                                 .evicted = figure(info, "evicted_keys"),
                                 .dropped = figure(info, "push_dropped"),
                                 .maxmemory = figure(info, "maxmemory"),
                                 .memory = node_sizing(info, figure(info, "maxmemory")),
                                 .keys = node_cached_keys(info),
                                 .item_bytes = fmax(figure(info, "store_live") - headers, 0),
                                 .saved_bytes = figure(info, "packed_saved_bytes"),
                                 .origins = nth_field(info, "origin", 0, value)};
    f->hits -= f->near_hits; /* the recording lacks these reads */
    f->held = f->memory.room > 0 ? fmax(figure(info, "store_live") - figure(info, "kept_bytes"), 0)
                                 : figure(info, "used_memory_dataset");
    field(info, "maxmemory_policy", value);
    snprintf(f->policy, sizeof f->policy, "%.*s", RECORDING_NAME_MAX - 1, value);
}

bool record_figures_ask(struct node *node, bool is_memcached, struct record_figures *f, char why[VALUE_MAX])
{
    redisReply *info;
    bool ok;

    if (is_memcached)
        return ask_memcached(node, f, why);
    if ((info = try_asking(node, 1, (const char *[]){"INFO"}, why)) == NULL)
        return false;
    if ((ok = info->type == REDIS_REPLY_STRING))
        read_info(info, f);
    else
        snprintf(why, VALUE_MAX, "unexpected answer to INFO");
    freeReplyObject(info);
    return ok;
}

void record_history_add(struct record_history *h, const struct record_figures *f)
{
    if (h->len == RECORD_HISTORY) {
        for (unsigned i = 1; i < RECORD_HISTORY / 2; i++)
            h->at[i] = h->at[2 * i];
        h->len /= 2;
        h->thinned++;
    }
    h->at[h->len++] = *f;
}

static double reads_of(const struct record_figures *f)
{
    return f->hits + f->misses;
}

static double half_of_reads(const struct record_history *h)
{
    return (reads_of(h->at) + reads_of(&h->at[h->len - 1])) / 2;
}

/* The second half is the part that corral-sim counts after its warm-up. */
static const struct record_figures *middle_of(const struct record_history *h)
{
    unsigned i = 0;

    while (i + 2 < h->len && reads_of(&h->at[i + 1]) <= half_of_reads(h))
        i++;
    return &h->at[i];
}

/* Counters may have been reset, so no difference is negative. */
double record_history_sum_requests(const struct record_history *h, struct recording_facts *facts)
{
    const struct record_figures *first = h->at, *last = &h->at[h->len - 1], *middle = middle_of(h);
    double half = half_of_reads(h), share = 0;

    if (middle < last && reads_of(middle + 1) > reads_of(middle))
        share = fmin(fmax((half - reads_of(middle)) / (reads_of(middle + 1) - reads_of(middle)), 0), 1);
    if (middle < last) {
        facts->hits += ceil(fmax(last->hits - middle->hits - share * (middle[1].hits - middle->hits), 0));
        facts->misses += fmax(last->misses - middle->misses - share * (middle[1].misses - middle->misses), 0);
    }
    facts->reads += fmax(last->near_hits - first->near_hits, 0); /* only the forwarding node shows these */
    facts->lost += fmax(last->dropped - first->dropped, 0);
    facts->hidden_deletes += fmax(last->deletes - first->deletes, 0);
    facts->missed_deletes += fmax(last->missed_deletes - first->missed_deletes, 0);
    return reads_of(last) - reads_of(first);
}

void record_history_sum_memory(const struct record_history *h, struct recording_facts *facts,
                               struct record_bytes *bytes)
{
    const struct record_figures *last = &h->at[h->len - 1], *middle = middle_of(h);
    double entries = (double)(last - middle + 1);

    facts->nodes++;
    facts->keys += last->keys;
    facts->held += last->held;
    facts->evicted += last->evicted;
    facts->maxmemory += last->maxmemory;
    facts->origins = fmax(facts->origins, last->origins);
    memcpy(facts->policy, last->policy, sizeof facts->policy);
    for (const struct record_figures *f = middle; f <= last; f++) {
        if (f->memory.room > 0 && f->maxmemory > 0) {
            facts->reserved += fmax(f->maxmemory - f->memory.room, 0) / entries;
            facts->fixed += sizing_line_of(&f->memory).fixed / entries;
            facts->yield += sizing_line_of(&f->memory).yield / entries;
        }
        bytes->stored += f->item_bytes / entries;
        bytes->plain += (f->item_bytes + f->saved_bytes) / entries;
    }
}
