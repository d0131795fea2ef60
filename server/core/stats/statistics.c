#include "server/core/stats/statistics.h"

#include <string.h>

static_assert((int)COUNTED_DATABASES == (int)STORE_DATABASES_MAX, "each database has its counters");

void statistics_sum(struct server *server, struct counters *out)
{
    memset(out, 0, sizeof *out);
    for (unsigned i = 0; i < server->workers_len; i++) {
        struct counters *one = &server->workers[i]->counters;
        struct counters before = *out;

        counters_sum((struct counters *const[]){&before, one}, 2, out);
    }
    for (int db = 0; db < server->options.databases; db++) {
        struct read_counts *sum = &out->reads[db];

        for (unsigned i = 0; i < server->workers_len; i++) {
            sum->hits += __atomic_load_n(&server->workers[i]->counters.reads[db].hits, __ATOMIC_RELAXED);
            sum->misses += __atomic_load_n(&server->workers[i]->counters.reads[db].misses, __ATOMIC_RELAXED);
        }
        out->keyspace_hits += sum->hits;
        out->keyspace_misses += sum->misses;
    }
}

/* A count may fall below its baseline, because reads can be taken back. */
static uint64_t count_since(uint64_t count, uint64_t baseline)
{
    return count > baseline ? count - baseline : 0;
}

void server_counters(struct server *server, struct counters *out)
{
    statistics_sum(server, out);
    LOCKED(&server->baseline.lock);
    counters_subtract(out, &server->baseline.counters);
    for (int db = 0; db < server->options.databases; db++) {
        const struct read_counts *baseline = &server->baseline.counters.reads[db];

        out->reads[db].hits = count_since(out->reads[db].hits, baseline->hits);
        out->reads[db].misses = count_since(out->reads[db].misses, baseline->misses);
    }
}

void server_db_usage(struct server *server, struct db_usage out[STORE_DATABASES_MAX])
{
    store_db_usage(server->store, out);
    LOCKED(&server->baseline.lock);
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        out[db].evicted = count_since(out[db].evicted, server->baseline.db_evicted[db]);
}

void server_store_stats(struct server *server, struct store_stats *out)
{
    const struct store_stats *since = &server->baseline.store;

    store_stats(server->store, out);
    LOCKED(&server->baseline.lock);
    out->evicted -= since->evicted;
    out->expired -= since->expired;
    out->items_total -= since->items_total;
    out->relocated -= since->relocated;
    out->segments_compacted -= since->segments_compacted;
    out->put_refused -= since->put_refused;
    out->flushes -= since->flushes;
    out->negatives_refused -= since->negatives_refused;
}

void statistics_reset(struct server *server)
{
    struct counters counters;
    struct store_stats stats;
    struct db_usage usage[STORE_DATABASES_MAX];

    store_db_usage(server->store, usage);
    statistics_sum(server, &counters);
    store_stats(server->store, &stats);
    pthread_mutex_lock(&server->baseline.lock);
    server->baseline.counters = counters;
    server->baseline.store = stats;
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        server->baseline.db_evicted[db] = usage[db].evicted;
    pthread_mutex_unlock(&server->baseline.lock);
    pthread_mutex_lock(&server->errors.lock);
    server->errors.len = 0;
    pthread_mutex_unlock(&server->errors.lock);
    atomic_store_explicit(&server->memory_peak, 0, memory_order_relaxed);
}

void server_count_error(struct server *server, struct slice text)
{
    struct error_stats *errors = &server->errors;
    size_t len = 0;
    unsigned i;

    while (len < text.len && len < ERROR_CODE_LEN - 1 && text.data[len] > ' ')
        len++;
    LOCKED(&errors->lock);
    for (i = 0; i < errors->len; i++) {
        if (memcmp(errors->rows[i].code, text.data, len) == 0 && errors->rows[i].code[len] == '\0')
            break;
    }
    if (i == errors->len && i < ERROR_CODES_MAX) {
        errors->rows[i] = (struct error_stat){.count = 0};
        memcpy(errors->rows[i].code, text.data, len);
        errors->len++;
    }
    if (i < ERROR_CODES_MAX)
        errors->rows[i].count++;
}

uint64_t server_errors_total(struct server *server)
{
    struct error_stats *errors = &server->errors;
    uint64_t total = 0;
    LOCKED(&errors->lock);

    for (unsigned i = 0; i < errors->len; i++)
        total += errors->rows[i].count;
    return total;
}
