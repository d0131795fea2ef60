#include "server/command/operator/db_figures.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/core/stats/statistics.h"

enum { SAMPLE_MS = 1000, RECENT_SAMPLES = 30 };

struct trend {
    /* At the last sample. */
    struct read_counts reads;
    struct db_usage usage;
    /* Sums in which older samples count less and less. */
    double hits, misses;
    double evicted_bytes;
    double demand; /* bytes by which the database would have grown without evictions */
};

struct db_trends {
    pthread_mutex_t lock;
    instant next;
    struct trend dbs[STORE_DATABASES_MAX];
};

struct db_trends *db_trends_new(void)
{
    struct db_trends *trends = calloc(1, sizeof *trends);

    if (trends != NULL)
        pthread_mutex_init(&trends->lock, NULL);
    return trends;
}

void db_trends_free(struct db_trends **trends)
{
    if (*trends != NULL)
        pthread_mutex_destroy(&(*trends)->lock);
    free(*trends);
    *trends = NULL;
}

/* ---- trends ---- */

static void add_to_sum(double *sum, double more)
{
    *sum += more - *sum / RECENT_SAMPLES;
    if (*sum < 0.01)
        *sum = 0;
}

static double growth(uint64_t now, uint64_t before)
{
    return (double)(int64_t)(now - before);
}

/* The store does not weigh its victims, so this assumes that they have the average size. */
static void follow(struct trend *t, struct read_counts reads, const struct db_usage *usage)
{
    uint64_t items = usage->items + t->usage.items;
    double item_bytes = items > 0 ? (double)(usage->bytes + t->usage.bytes) / (double)items : 0;
    double evicted_bytes = growth(usage->evicted, t->usage.evicted) * item_bytes;

    add_to_sum(&t->hits, growth(reads.hits, t->reads.hits));
    add_to_sum(&t->misses, growth(reads.misses, t->reads.misses));
    add_to_sum(&t->evicted_bytes, evicted_bytes);
    add_to_sum(&t->demand, evicted_bytes + growth(usage->bytes, t->usage.bytes));
    t->reads = reads;
    t->usage = *usage;
}

void db_trends_tick(struct server *server, instant steady)
{
    struct db_trends *trends = server->db_trends;
    struct db_usage usage[STORE_DATABASES_MAX];
    struct counters counters;

    if (is_before(steady, trends->next))
        return;
    trends->next = after(steady, (span){SAMPLE_MS});
    statistics_sum(server, &counters);
    store_db_usage(server->store, usage);
    LOCKED(&trends->lock);
    for (int db = 0; db < server->options.databases; db++)
        follow(&trends->dbs[db], counters.reads[db], &usage[db]);
}

/* ---- figures ---- */

unsigned db_figures_get(struct server *server, struct db_figures out[STORE_DATABASES_MAX])
{
    struct db_trends *trends = server->db_trends;
    struct db_usage usage[STORE_DATABASES_MAX];
    struct counters counters;
    unsigned len = 0;

    server_counters(server, &counters);
    server_db_usage(server, usage);
    LOCKED(&trends->lock);
    for (unsigned db = 0; db < (unsigned)server->options.databases; db++) {
        struct db_figures f = {.db = db,
                               .hits = counters.reads[db].hits,
                               .misses = counters.reads[db].misses,
                               .evicted = usage[db].evicted,
                               .recent_hits = (uint64_t)trends->dbs[db].hits,
                               .recent_misses = (uint64_t)trends->dbs[db].misses,
                               .bytes = usage[db].bytes,
                               .kept_bytes = usage[db].kept_bytes,
                               .replica_bytes = usage[db].replica_bytes};

        if (f.hits + f.misses + f.evicted + f.bytes > 0)
            out[len++] = f;
    }
    return len;
}

/* ---- advice ---- */

/* Returns true if the database loses keys, and its clients notice. */
static bool suffers(const struct trend *t)
{
    enum { MISSES_MIN = 100, READS_PER_MISS = 50, BYTES_PER_EVICTED = 100 };

    return t->misses >= MISSES_MIN && t->misses * READS_PER_MISS >= t->hits + t->misses &&
           t->evicted_bytes > 0 && t->evicted_bytes * BYTES_PER_EVICTED >= (double)t->usage.bytes;
}

/* In a full node, all databases evict each other's keys. This names one that causes far more evictions than
 * another one that suffers from them. */
static bool advise_on_evictions(struct server *server, char text[DB_ADVICE_MAX])
{
    LOCKED(&server->db_trends->lock);
    const struct trend *all = server->db_trends->dbs, *end = all + server->options.databases;
    const struct trend *cause = NULL, *victim = NULL;

    for (const struct trend *t = all; t < end; t++)
        if (cause == NULL || t->demand > cause->demand)
            cause = t;
    for (const struct trend *t = all; t < end && cause != NULL; t++)
        if (suffers(t) && 2 * t->demand < cause->demand && (victim == NULL || t->misses > victim->misses))
            victim = t;
    if (victim == NULL)
        return false;
    snprintf(
        text, DB_ADVICE_MAX,
        "Database %td is evicting the keys of database %td. Protect database %td with db-reserved-memory, "
        "or limit database %td with db-maxmemory",
        cause - all, victim - all, victim - all, cause - all);
    return true;
}

bool db_advice(struct server *server, unsigned kind, char text[DB_ADVICE_MAX])
{
    static bool (*const kinds[DB_ADVICE_KINDS])(struct server *, char[DB_ADVICE_MAX]) = {advise_on_evictions};

    return kinds[kind](server, text);
}
