#include "server/core/stats/slow_requests.h"

#include <stdlib.h>

#include "server/core/login/password.h"
#include "server/core/state.h"

enum { NS_PER_US = 1000, NS_PER_MS = 1000000 };

struct slow_requests *slow_requests_new(void)
{
    struct slow_requests *w = calloc(1, sizeof *w);

    if (w == NULL)
        return NULL;
    pthread_mutex_init(&w->lock, NULL);
    if ((w->slowlog = slowlog_new()) == NULL || (w->latency = latency_new()) == NULL ||
        (w->baseline = stats_new()) == NULL)
        slow_requests_free(&w);
    return w;
}

void slow_requests_free(struct slow_requests **slow_requests)
{
    struct slow_requests *w = *slow_requests;

    *slow_requests = NULL;
    if (w == NULL)
        return;
    slowlog_free(&w->slowlog);
    latency_free(&w->latency);
    stats_free(&w->baseline);
    pthread_mutex_destroy(&w->lock);
    free(w);
}

/* ---- options ---- */

bool slow_requests_percentiles(const char *text, double percent[SLOW_REQUESTS_PERCENTILES], unsigned *n)
{
    char *end;

    for (*n = 0; *text != '\0'; text = end + strspn(end, " ")) {
        double value = strtod(text, &end);

        if (end == text || (*end != ' ' && *end != '\0') || *n == SLOW_REQUESTS_PERCENTILES ||
            !(value >= 0 && value <= 100))
            return false;
        percent[(*n)++] = value;
    }
    return true;
}

const char *slow_requests_apply(struct slow_requests *w, const struct options *o)
{
    int slower_us = option_live(o, slowlog_log_slower_than);
    int threshold_ms = option_live(o, latency_monitor_threshold);
    uint64_t slow = slower_us < 0 ? UINT64_MAX : (uint64_t)slower_us * NS_PER_US;
    uint64_t latency = threshold_ms == 0 ? UINT64_MAX : (uint64_t)threshold_ms * NS_PER_MS;
    double percent[SLOW_REQUESTS_PERCENTILES];
    unsigned n;

    if (!slow_requests_percentiles(o->latency_tracking_info_percentiles, percent, &n))
        return "latency-tracking-info-percentiles should consist of at most 16 numbers from 0.0 to 100.0";
    atomic_store_explicit(&w->slow_ns, slow, memory_order_relaxed);
    atomic_store_explicit(&w->latency_ns, latency, memory_order_relaxed);
    atomic_store_explicit(&w->min_ns, slow < latency ? slow : latency, memory_order_relaxed);
    atomic_store_explicit(&w->tracking, option_live(o, latency_tracking), memory_order_relaxed);
    slowlog_set_max(w->slowlog, (size_t)option_live(o, slowlog_max_len));
    return NULL;
}

/* ---- slow requests ---- */

static void remember(struct exec *x, const struct request *rq, unsigned followers, uint64_t ns)
{
    struct slice words[SLOWLOG_WORDS + 1];
    uint32_t known = rq->argc < SLOWLOG_WORDS + 1 ? rq->argc : SLOWLOG_WORDS + 1;
    struct slow_request slow = {.argv = words,
                                .argc = rq->argc,
                                .followers = followers,
                                .seconds = clock_now().ms / 1000,
                                .us = ns / NS_PER_US,
                                .address = x->session->address,
                                .name = x->session->name};

    for (uint32_t i = 0; i < known; i++)
        words[i] = password_in_word(rq, i) ? slice_of("(redacted)") : rq->argv[i];
    slowlog_add(x->server->slow_requests->slowlog, &slow);
}

static uint32_t to_ms(uint64_t ns)
{
    uint64_t ms = ns / NS_PER_MS;

    return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

/* EXEC is not added to the slowlog, because the slow requests inside it are there already. */
void slow_requests_add(struct exec *x, const struct command *command, const struct request *rq, uint64_t ns)
{
    struct slow_requests *w = x->server->slow_requests;

    if (ns >= atomic_load_explicit(&w->slow_ns, memory_order_relaxed) &&
        !slice_is(slice_of(command->name), "exec"))
        remember(x, rq, 0, ns);
    if (ns >= atomic_load_explicit(&w->latency_ns, memory_order_relaxed))
        latency_add(w->latency, command->flags & CMD_FAST ? LATENCY_FAST_COMMAND : LATENCY_COMMAND,
                    clock_now().ms / 1000, to_ms(ns));
}

void slow_requests_add_batch(struct exec *x, const struct request *first, unsigned followers, uint64_t ns)
{
    struct slow_requests *w = x->server->slow_requests;

    stats_look_closer(x->worker->stats);
    if (ns >= atomic_load_explicit(&w->slow_ns, memory_order_relaxed))
        remember(x, first, followers, ns);
    if (ns >= atomic_load_explicit(&w->latency_ns, memory_order_relaxed))
        latency_add(w->latency, LATENCY_FAST_COMMAND, clock_now().ms / 1000, to_ms(ns));
}

void slow_requests_upkeep(struct slow_requests *w, instant now, uint64_t ns)
{
    if (ns >= atomic_load_explicit(&w->latency_ns, memory_order_relaxed))
        latency_add(w->latency, LATENCY_EXPIRE_CYCLE, now.ms / 1000, to_ms(ns));
}

/* ---- statistics ---- */

static struct stats *sum(struct server *server)
{
    struct stats *total = stats_new();

    for (unsigned i = 0; total != NULL && i < server->workers_len; i++)
        stats_add(total, server->workers[i]->stats);
    return total;
}

struct stats *slow_requests_stats(struct server *server)
{
    struct stats *total = sum(server);

    if (total == NULL)
        return NULL;
    LOCKED(&server->slow_requests->lock);
    stats_subtract(total, server->slow_requests->baseline);
    return total;
}

/* If memory is short, the statistics are not reset. */
void slow_requests_reset(struct server *server)
{
    struct stats *total = sum(server), *before;

    if (total == NULL)
        return;
    pthread_mutex_lock(&server->slow_requests->lock);
    before = server->slow_requests->baseline;
    server->slow_requests->baseline = total;
    pthread_mutex_unlock(&server->slow_requests->lock);
    stats_free(&before);
}
