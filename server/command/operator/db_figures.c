#include "server/command/operator/db_figures.h"

#include <stdio.h>
#include <stdlib.h>

#include "server/core/stats/statistics.h"
#include "server/store/eviction/shares.h"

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
    uint64_t memory, kept_bytes, overhead_bytes; /* of the whole node, at the last sample */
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

/* The store does not weigh its victims, so this assumes that they have the average size. If all items have
 * come and gone between two samples, it is enough that they count at all. */
static void follow(struct trend *t, struct read_counts reads, const struct db_usage *usage)
{
    uint64_t items = usage->items + t->usage.items;
    double item_bytes = items > 0 ? (double)(usage->bytes + t->usage.bytes) / (double)items : 1;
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
    uint64_t overhead_bytes, hidden;

    if (is_before(steady, trends->next))
        return;
    trends->next = after(steady, (span){SAMPLE_MS});
    statistics_sum(server, &counters);
    store_db_usage(server->store, usage);
    overhead_bytes = store_shares_overhead(server->store);
    LOCKED(&trends->lock);
    trends->memory = server_memory_limit(&server->options);
    trends->kept_bytes = store_kept_bytes(server->store, &hidden);
    trends->overhead_bytes = overhead_bytes;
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
                               .replica_bytes = usage[db].replica_bytes,
                               .limits = usage[db].limits};

        if (f.hits + f.misses + f.evicted + f.bytes > 0 ||
            (f.limits.reserved | f.limits.max | f.limits.kept_max) != 0)
            out[len++] = f;
    }
    return len;
}

/* ---- advice ---- */

/* These functions get the trends with their lock. */
typedef bool adviser(const struct db_trends *trends, int databases, char text[DB_ADVICE_MAX]);

/* Returns true if the database has no share, loses keys, and its clients notice. */
static bool suffers(const struct trend *t)
{
    enum { MISSES_MIN = 100, READS_PER_MISS = 50, BYTES_PER_EVICTED = 100 };

    return t->usage.limits.reserved == 0 && t->usage.limits.max == 0 && t->misses >= MISSES_MIN &&
           t->misses * READS_PER_MISS >= t->hits + t->misses && t->evicted_bytes > 0 &&
           t->evicted_bytes * BYTES_PER_EVICTED >= (double)t->usage.bytes;
}

/* Returns true if the operator has given the database all the memory that it uses. */
static bool is_within_share(const struct trend *t)
{
    return t->usage.limits.max > 0 || t->usage.bytes - t->usage.kept_bytes < t->usage.limits.reserved;
}

/* In a full node, all databases evict each other's keys. This names one that causes far more evictions than
 * another one that suffers from them. */
static bool advise_on_evictions(const struct db_trends *trends, int databases, char text[DB_ADVICE_MAX])
{
    const struct trend *all = trends->dbs, *end = all + databases;
    const struct trend *cause = NULL, *victim = NULL;

    for (const struct trend *t = all; t < end; t++)
        if (!is_within_share(t) && (cause == NULL || t->demand > cause->demand))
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

static bool advise_on_kept_keys(const struct db_trends *trends, int databases, char text[DB_ADVICE_MAX])
{
    enum { LATELY_MS = 60 * 1000, NEARLY_PERCENT = 90 };
    static const char remedy[] = "Raise it, or look for a queue that no worker empties: corral keys";
    int nearly_full = -1;

    for (int db = 0; db < databases; db++) {
        const struct db_usage *u = &trends->dbs[db].usage;

        if (u->kept_full.ms != 0 && since(clock_items(), u->kept_full).ms < LATELY_MS) {
            snprintf(text, DB_ADVICE_MAX, "Database %d has reached its db-keep-memory in the last minute. %s",
                     db, remedy);
            return true;
        }
        if (u->limits.kept_max > 0 && u->kept_bytes > u->limits.kept_max / 100 * NEARLY_PERCENT)
            nearly_full = db;
    }
    if (nearly_full >= 0)
        snprintf(text, DB_ADVICE_MAX, "Database %d uses over %d%% of its db-keep-memory. %s", nearly_full,
                 NEARLY_PERCENT, remedy);
    return nearly_full >= 0;
}

static bool advise_on_reservations(const struct db_trends *trends, int databases, char text[DB_ADVICE_MAX])
{
    uint64_t reserved = 0;

    for (int db = 0; db < databases; db++)
        reserved += trends->dbs[db].usage.limits.reserved;
    if (reserved == 0 || reserved + trends->kept_bytes <= trends->memory + trends->memory / 100)
        return false;
    snprintf(text, DB_ADVICE_MAX,
             "Kept keys use memory that db-reserved-memory has reserved. Reserve less, or raise maxmemory");
    return true;
}

static bool advise_on_overhead(const struct db_trends *trends, int databases, char text[DB_ADVICE_MAX])
{
    enum { PERCENT_MAX = 5 };

    (void)databases;
    if (trends->overhead_bytes <= trends->memory / 100 * PERCENT_MAX)
        return false;
    snprintf(text, DB_ADVICE_MAX,
             "db-reserved-memory and db-maxmemory leave over %d%% of the memory unused. Write them into the "
             "configuration file and restart the node, or name fewer databases",
             PERCENT_MAX);
    return true;
}

bool db_advice(struct server *server, unsigned kind, char text[DB_ADVICE_MAX])
{
    static adviser *const kinds[DB_ADVICE_KINDS] = {advise_on_evictions, advise_on_kept_keys,
                                                    advise_on_reservations, advise_on_overhead};
    LOCKED(&server->db_trends->lock);

    return kinds[kind](server->db_trends, server->options.databases, text);
}
