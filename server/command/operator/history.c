#include "server/command/operator/history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/lock.h"
#include "server/core/stats/command_stats.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/stats/statistics.h"
#include "server/core/state.h"
#include "server/net/memory.h"

/* Totals since the start of the node. */
struct totals {
    struct moment sums;
    uint64_t durations[STATS_BUCKETS];
};

struct history {
    pthread_mutex_t lock;
    struct moment ring[HISTORY_LEN];
    uint64_t added;
    /* the command that took most of the time of a processor in the last moment. Its requests took so long
     * that others had to wait. NULL: there is none */
    const char *slow_command;
    unsigned slow_percent;
    instant next;
    /* Only worker 0 uses these: */
    struct totals before; /* at the last moment */
    uint64_t *ns, *calls; /* of each command until then */
};

struct history *history_new(void)
{
    struct history *h = calloc(1, sizeof *h + 2 * stats_rows() * sizeof *h->ns);

    if (h == NULL)
        return NULL;
    pthread_mutex_init(&h->lock, NULL);
    h->ns = (uint64_t *)(h + 1);
    h->calls = h->ns + stats_rows();
    return h;
}

void history_free(struct history **history)
{
    if (*history != NULL)
        pthread_mutex_destroy(&(*history)->lock);
    free(*history);
    *history = NULL;
}

static void sum_up(struct server *server, struct totals *out)
{
    struct store_stats store;
    struct counters all;

    *out = (struct totals){.sums.seconds = (int64_t)clock_now_us() / 1000000};
    statistics_sum(server, &all);
    store_stats(server->store, &store);
    out->sums.requests = all.commands_processed;
    out->sums.hits = all.keyspace_hits;
    out->sums.misses = all.keyspace_misses;
    out->sums.evicted = store.evicted;
    out->sums.spared = all.herd_fetches_avoided;
    out->sums.refused = all.oom_refused + all.too_large;
    out->sums.unread = all.client_output_limit_closed + all.evicted_clients;
    for (unsigned i = 0; i < server->workers_len; i++)
        stats_durations(server->workers[i]->stats, out->durations);
}

static uint64_t slow_us(const struct totals *now, const struct totals *before)
{
    uint64_t grown[STATS_BUCKETS];

    for (unsigned i = 0; i < STATS_BUCKETS; i++)
        grown[i] = now->durations[i] - before->durations[i];
    return stats_percentile(grown, 99) / 1000;
}

/* Finds out which command took most time since the last moment. Very many quick requests are normal, so this
 * leaves out commands that take less than a millisecond. */
static void find_slow_command(struct server *server, struct history *h)
{
    enum { SLOW_NS = 1000 * 1000, MIN_PERCENT = 20 };
    struct stats *all = slow_requests_stats(server);
    uint64_t most = (uint64_t)HISTORY_MS * 1000000 / 100 * MIN_PERCENT;
    const struct command_stats *row;
    const char *name, *slow = NULL;

    for (size_t i = 0; all != NULL && i < stats_rows(); i++) {
        uint64_t ns, calls;

        if ((name = stats_row(all, i, &row)) == NULL)
            continue;
        /* After CONFIG RESETSTAT, the figures begin at 0 again. */
        ns = stats_ns(row) > h->ns[i] ? stats_ns(row) - h->ns[i] : 0;
        calls = row->calls > h->calls[i] ? row->calls - h->calls[i] : 1;
        h->ns[i] = stats_ns(row);
        h->calls[i] = row->calls;
        if (ns > most && ns / calls > SLOW_NS) {
            most = ns;
            slow = name;
        }
    }
    stats_free(&all);
    LOCKED(&h->lock);
    h->slow_command = slow;
    h->slow_percent = (unsigned)(most / (HISTORY_MS * 10000));
}

void history_tick(struct server *server, instant steady)
{
    struct history *h = server->history;
    struct totals now;
    struct moment m;

    if (is_before(steady, h->next))
        return;
    sum_up(server, &now);
    m = (struct moment){.seconds = now.sums.seconds,
                        .requests = now.sums.requests - h->before.sums.requests,
                        .hits = now.sums.hits - h->before.sums.hits,
                        .misses = now.sums.misses - h->before.sums.misses,
                        .evicted = now.sums.evicted - h->before.sums.evicted,
                        .refused = now.sums.refused - h->before.sums.refused,
                        .spared = now.sums.spared - h->before.sums.spared,
                        .unread = now.sums.unread - h->before.sums.unread,
                        .used = server_used_memory(server),
                        .slow_us = slow_us(&now, &h->before)};
    if (h->next.ms > 0) { /* the first call only notes where the counters begin */
        LOCKED(&h->lock);
        h->ring[h->added++ % HISTORY_LEN] = m;
    }
    find_slow_command(server, h);
    h->before = now;
    h->next = after(steady, (span){HISTORY_MS});
}

size_t history_read(struct server *server, struct moment out[HISTORY_LEN])
{
    struct history *h = server->history;
    LOCKED(&h->lock);
    size_t len = h->added < HISTORY_LEN ? (size_t)h->added : HISTORY_LEN;

    for (size_t i = 0; i < len; i++)
        out[i] = h->ring[(h->added - len + i) % HISTORY_LEN];
    return len;
}

/* Returns the sums of the last five minutes. Until the first moment, these are the totals. */
static struct moment lately(struct server *server)
{
    enum { RECENT = 10 };
    struct moment all[HISTORY_LEN], sum = {0};
    struct counters counters;
    size_t len = history_read(server, all);

    if (len == 0) {
        statistics_sum(server, &counters);
        return (struct moment){.hits = counters.keyspace_hits, .misses = counters.keyspace_misses};
    }
    for (size_t i = len > RECENT ? len - RECENT : 0; i < len; i++) {
        sum.hits += all[i].hits;
        sum.misses += all[i].misses;
        sum.unread += all[i].unread;
    }
    return sum;
}

bool history_misses_much(struct server *server)
{
    struct moment sum = lately(server);

    return sum.misses > sum.hits / 4;
}

void history_advice(struct server *server, char text[HISTORY_ADVICE_MAX])
{
    struct history *h = server->history;
    uint64_t unread = lately(server).unread;
    const char *slow;
    unsigned percent;
    char name[COMMAND_SPELLED_MAX];

    pthread_mutex_lock(&h->lock);
    slow = h->slow_command;
    percent = h->slow_percent;
    pthread_mutex_unlock(&h->lock);
    text[0] = '\0';
    if (slow != NULL) {
        command_spell(slow, name);
        snprintf(
            text, HISTORY_ADVICE_MAX,
            "%s takes %u %% of the time of a processor, so other requests wait: SLOWLOG GET and CLIENT LIST "
            "show which client sends it",
            name, percent);
    } else if (unread > 0) {
        snprintf(text, HISTORY_ADVICE_MAX,
                 "clients do not read their replies, so %llu were disconnected: the log names them",
                 (unsigned long long)unread);
    }
}
