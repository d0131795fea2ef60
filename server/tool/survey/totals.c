#include "server/tool/survey/totals.h"

#include <stddef.h>
#include <string.h>

#include "server/tool/survey/node_texts.h"

/* Each figure has one name in NODES, and another one in INFO. NULL: INFO has no single field for it. */
static const struct source {
    size_t offset;
    const char *in_nodes, *in_info;
} sources[] = {
    {offsetof(struct totals, memory), "counted", NULL},
    {offsetof(struct totals, maxmemory), "maxmemory", "maxmemory"},
    {offsetof(struct totals, resident), "memory", "used_memory_rss"},
    {offsetof(struct totals, keys), "keys", NULL},
    {offsetof(struct totals, expiring), "expiring", NULL},
    {offsetof(struct totals, kept), "kept", "kept_keys"},
    {offsetof(struct totals, kept_replicas), "kept_replicas", "kept_replica_keys"},
    {offsetof(struct totals, kept_bytes), "kept_bytes", "kept_bytes"},
    {offsetof(struct totals, kept_bytes_max), "kept_bytes_max", "kept_bytes_max"},
    {offsetof(struct totals, hits), "hits", "keyspace_hits"},
    {offsetof(struct totals, misses), "misses", "keyspace_misses"},
    {offsetof(struct totals, fetches), "fetches", "herd_fetches"},
    {offsetof(struct totals, avoided), "avoided", "herd_fetches_avoided"},
    {offsetof(struct totals, evicted), "evicted", "evicted_keys"},
    {offsetof(struct totals, expired), "expired", "expired_keys"},
    {offsetof(struct totals, clients), "clients", "connected_clients"},
    {offsetof(struct totals, maxclients), "maxclients", "maxclients"},
    {offsetof(struct totals, rejected), "rejected", "rejected_connections"},
    {offsetof(struct totals, rate), "rate", "instantaneous_ops_per_sec"},
    {offsetof(struct totals, requests), "requests", "total_commands_processed"},
    {offsetof(struct totals, errors), "errors", "total_error_replies"},
};
enum { SOURCES = sizeof sources / sizeof *sources };

static double *total_for(struct totals *t, const struct source *s)
{
    return (double *)(void *)((char *)t + s->offset);
}

struct totals totals_of_node(const redisReply *info)
{
    struct totals t = {.nodes = 1, .keys = keys_held(info, "keys="), .expiring = keys_held(info, "expires=")};

    for (const struct source *s = sources; s < sources + SOURCES; s++) {
        if (s->in_info != NULL)
            *total_for(&t, s) = figure(info, s->in_info);
    }
    /* used_memory is the whole process. maxmemory does not limit the program itself and its stacks. */
    t.memory = figure(info, "store_memory") + figure(info, "used_memory_heap");
    field(info, "maxmemory_policy", t.policy);
    return t;
}

static void add_node(struct totals *t, const char *text)
{
    char word[VALUE_MAX];

    if (!node_text_word(text, "keys", word))
        return; /* the node is down */
    t->nodes++;
    for (const struct source *s = sources; s < sources + SOURCES; s++)
        *total_for(t, s) += node_text_number(text, s->in_nodes);
    (void)node_text_word(text, "policy", word);
    if (t->policy[0] == '\0')
        strcpy(t->policy, word);
    else
        t->policies_differ |= strcmp(t->policy, word) != 0;
}

struct totals totals_of_cluster(const redisReply *nodes)
{
    struct totals t = {0};

    for (size_t i = 0; i < nodes->elements; i++)
        add_node(&t, nodes->element[i]->str);
    return t;
}
