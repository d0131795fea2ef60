#include "server/tool/advise/advise_watch.h"

#include <math.h>
#include <stdlib.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/import/must.h"
#include "server/traffic/sizing.h"

enum {
    SAMPLED_KEYS = 20000, /* of all nodes together */
    SAMPLED_KEYS_EACH_MIN = 2000,
    SAMPLED_REQUESTS_PER_S = 100000,
    MOMENT_MS_MIN = 250,
};

static bool fail(const struct watched_node *n, const char *why)
{
    fprintf(stderr, "corral: advise: %s: %s\n", node_label(&n->node), LOG_STRING(why));
    return false;
}

static redisReply *ask_sample(struct watched_node *n, const char *action, const char *word,
                              char why[VALUE_MAX])
{
    return try_asking(&n->node, word != NULL ? 4 : 3, (const char *[]){"CORRAL", "SAMPLE", action, word},
                      why);
}

/* ---- figures ---- */

static struct node_figures figures_of(const redisReply *info)
{
    return (struct node_figures){.reads = figure(info, "keyspace_hits") + figure(info, "keyspace_misses"),
                                 .misses = figure(info, "keyspace_misses"),
                                 .requests_per_s = figure(info, "instantaneous_ops_per_sec"),
                                 .evicted = figure(info, "evicted_keys"),
                                 .granules = figure(info, "cluster_granules_held"),
                                 .keys = node_cached_keys(info),
                                 .kept = named_in_keep(info, "kept_bytes"),
                                 .kept_max = figure(info, "kept_bytes_max"),
                                 .memory = node_sizing(info, figure(info, "mrc_memory")),
                                 .is_packed = figure(info, "packed_saved_bytes") > 0};
}

static bool ask_figures(struct watched_node *n)
{
    struct node_figures before = n->figures;
    char text[VALUE_MAX];
    redisReply *info = try_asking(&n->node, 4, (const char *[]){"INFO", "default", "eviction", "mrc"}, text);

    if (info == NULL)
        return fail(n, text);
    if (info->type == REDIS_REPLY_STRING) {
        n->figures = figures_of(info);
        field(info, "eviction_policy", text);
        n->policy = evict_type_find(text);
    }
    freeReplyObject(info);
    if (n->figures.memory.maxmemory == 0 || n->policy == NULL)
        return fail(n, "this server is not Corral. Use corral record for it");
    if (n->is_started && (n->figures.memory.maxmemory != before.memory.maxmemory ||
                          n->figures.granules != before.granules || n->figures.reads < before.reads))
        return fail(n, "its maxmemory or its slots have changed, or its statistics were reset. Start again");
    return true;
}

static double usable_share(const struct evict_type *type)
{
    return sizing_usable_share(type->queues > 0, type->linked);
}

double advise_room(const struct watched_node *n, const struct evict_type *type, unsigned size)
{
    struct sizing_line line = sizing_line_of(&n->figures.memory);
    double maxmemory = advise_scale(size) * n->figures.memory.maxmemory;

    if (size > SIZE_NOW)
        line = sizing_line_above(line, n->figures.memory.maxmemory);
    line.yield *= usable_share(type) / usable_share(n->policy);
    return sizing_room_at_least((maxmemory - line.fixed) * line.yield, maxmemory);
}

static void fit_model(const struct advise_watch *w, struct watched_node *n)
{
    cache_model_set_evicting(n->model, n->figures.evicted > 0);
    for (unsigned i = 0; i < w->policy_count * ADVISE_SIZES; i++) {
        double room = advise_room(n, w->policies[i / ADVISE_SIZES], i % ADVISE_SIZES);

        cache_model_set_room(n->model, i, ldexp(room, -(int)w->halvings),
                             i % ADVISE_SIZES >= SIZE_NOW || room >= n->figures.memory.used);
    }
}

static void add_node_to(struct advise_moment *sum, const struct watched_node *n)
{
    const struct model_counts *counts = cache_model_counts(n->model);

    sum->reads += n->figures.reads;
    sum->misses += n->figures.misses;
    sum->evicted += n->figures.evicted;
    sum->used += n->figures.memory.used;
    sum->room += n->figures.memory.room;
    sum->sampled.reads += counts->reads;
    sum->sampled.key_misses += counts->key_misses;
    sum->sampled.field_misses += counts->field_misses;
    for (unsigned i = 0; i < MODEL_CACHES_MAX; i++) {
        sum->sampled.caches[i].misses += counts->caches[i].misses;
        sum->sampled.caches[i].uncertain += counts->caches[i].uncertain;
    }
    for (unsigned size = 0; size < ADVISE_SIZES; size++)
        sum->fill_levels[size] = fmin(sum->fill_levels[size], cache_model_fill_level(n->model, size));
}

static double seconds_so_far(const struct advise_watch *w)
{
    return (double)(clock_ticks_ms() - w->start_ms) / 1000;
}

static void add_moment(struct advise_watch *w)
{
    struct advise_moment now = {.seconds = seconds_so_far(w), .fill_levels = {1, 1, 1, 1, 1}};

    for (size_t i = 0; i < w->count; i++) {
        fit_model(w, &w->nodes[i]);
        add_node_to(&now, &w->nodes[i]);
    }
    w->history = must_have(realloc(w->history, (w->moments + 1) * sizeof now));
    w->history[w->moments++] = now;
}

/* ---- starting ---- */

static uint32_t keys_each(const struct advise_watch *w)
{
    return (uint32_t)fmax(SAMPLED_KEYS / (double)w->count, SAMPLED_KEYS_EACH_MIN);
}

static bool start_node(struct advise_watch *w, struct watched_node *n)
{
    struct shadow_kind kinds[MODEL_CACHES_MAX];
    char halvings[16], why[VALUE_MAX];
    redisReply *reply;

    for (unsigned i = 0; i < w->policy_count * ADVISE_SIZES; i++)
        kinds[i] =
            (struct shadow_kind){w->policies[i / ADVISE_SIZES], w->scope, advise_scale(i % ADVISE_SIZES)};
    cache_model_free(&n->model);
    n->model = must_have(cache_model_new(kinds, w->policy_count * ADVISE_SIZES, keys_each(w)));
    snprintf(halvings, sizeof halvings, "%u", w->halvings);
    if ((reply = ask_sample(n, "START", halvings, why)) == NULL)
        return fail(n, why);
    freeReplyObject(reply);
    n->is_started = true;
    return ask_figures(n);
}

static bool start(struct advise_watch *w)
{
    for (size_t i = 0; i < w->count; i++) {
        const struct node_figures *f = &w->nodes[i].figures;
        double excess =
            fmax(f->keys / keys_each(w), f->requests_per_s * (double)w->count / SAMPLED_REQUESTS_PER_S);

        while (w->halvings < SAMPLE_HALVINGS_MAX && excess > 1 << w->halvings)
            w->halvings++;
    }
    for (size_t i = 0; i < w->count; i++)
        if (!start_node(w, &w->nodes[i]))
            return false;
    w->start_ms = clock_ticks_ms();
    w->moments = 0;
    add_moment(w);
    return true;
}

/* INFO would say noeviction if database 0 is kept. */
static bool ask_setting(struct advise_watch *w, struct watched_node *n)
{
    redisReply *reply =
        try_asking_for_texts(&n->node, 3, (const char *[]){"CONFIG", "GET", "maxmemory-policy"});
    bool ok = (reply != NULL && reply->elements == 2) || fail(n, "it refuses CONFIG GET");

    if (ok && n == w->nodes)
        snprintf(w->setting, sizeof w->setting, "%s", reply->element[1]->str);
    ok = ok &&
         (strcmp(w->setting, reply->element[1]->str) == 0 || fail(n, "the nodes differ in maxmemory-policy"));
    freeReplyObject(reply);
    return ok;
}

static bool add_node(struct advise_watch *w, struct node node)
{
    struct watched_node *n = &w->nodes[w->count++];

    n->node = node;
    n->node.link = NULL;
    return (try_link(&n->node) || fail(n, "it does not answer")) && ask_figures(n) && ask_setting(w, n);
}

static bool add_nodes(struct advise_watch *w, struct node *first)
{
    redisReply *info = ask_info(first);
    bool ok = true;

    if (info->type == REDIS_REPLY_STRING && info_has_cluster(info))
        w->members = members_ask_named(first, 0);
    freeReplyObject(info);
    w->nodes = must_have(calloc(w->members.len + 1, sizeof *w->nodes));
    for (size_t i = 0; ok && w->members.len > 1 && i < w->members.len; i++)
        if (w->members.all[i].slots > 0)
            ok = add_node(w, member_node(&w->members.all[i], first->password));
    return ok && (w->count > 0 || add_node(w, *first));
}

/* A node that spares some keys, or chooses its policy itself, gets no advice to change that. */
bool advise_watch_open(struct advise_watch *w, struct node *first, const struct evict_type *const *rivals)
{
    if (!add_nodes(w, first))
        return false;
    w->scope = strstr(w->setting, "allkeys-") != NULL    ? SHADOW_EVICTS_ALL
               : strstr(w->setting, "volatile-") != NULL ? SHADOW_EVICTS_EXPIRING
                                                         : SHADOW_EVICTS_NONE;
    w->policies[w->policy_count++] = w->nodes[0].policy;
    for (; *rivals != NULL && w->scope == SHADOW_EVICTS_ALL && strcmp(w->setting, "allkeys-auto") != 0;
         rivals++)
        if (*rivals != w->policies[0])
            w->policies[w->policy_count++] = *rivals;
    return start(w);
}

/* ---- watching ---- */

/* The moments get rarer, so that the history of a week is small. */
bool advise_watch_read(struct advise_watch *w, bool is_last)
{
    double last = w->history[w->moments - 1].seconds;
    bool is_due = is_last || seconds_so_far(w) - last >= fmax(MOMENT_MS_MIN / 1000.0, last / 100),
         fits = true;
    char why[VALUE_MAX];

    for (struct watched_node *n = w->nodes; fits && n < w->nodes + w->count; n++) {
        redisReply *events;

        if (is_due && !ask_figures(n))
            return false;
        if ((events = ask_sample(n, "READ", NULL, why)) == NULL && strstr(why, "OVERFLOW") != why)
            return fail(n, why);
        fits = events != NULL &&
               cache_model_replay(n->model, (struct slice){(uint8_t *)events->str, events->len});
        freeReplyObject(events);
    }
    if (fits && is_due)
        add_moment(w);
    if (fits || is_last)
        return true;
    fprintf(stderr, "The sample was too large. Starting again with half as many keys.\n");
    w->halvings++;
    return start(w);
}

void advise_watch_publish(struct advise_watch *w, const double miss_ratios[ADVISE_SIZES])
{
    const char *words[3 + ADVISE_SIZES] = {"CORRAL", "SAMPLE", "CURVE"};
    char numbers[ADVISE_SIZES][16], ignored[VALUE_MAX];

    for (unsigned size = 0; size < ADVISE_SIZES; size++) {
        snprintf(numbers[size], sizeof numbers[size], "%.0f", 1e6 * (1 - miss_ratios[size]));
        words[3 + size] = numbers[size];
    }
    for (size_t i = 0; i < w->count; i++)
        freeReplyObject(try_asking(&w->nodes[i].node, 3 + ADVISE_SIZES, words, ignored));
}

void advise_watch_close(struct advise_watch *w)
{
    char ignored[VALUE_MAX];

    for (struct watched_node *n = w->nodes; n < w->nodes + w->count; n++) {
        if (n->is_started)
            freeReplyObject(ask_sample(n, "STOP", NULL, ignored));
        cache_model_free(&n->model);
        redisFree(n->node.link);
    }
    free(w->nodes);
    free(w->members.all);
    free(w->history);
}
