#include "server/tool/import/older_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/tool/sample/memcached_reader.h"

/* Only the memcached port counts the requests of memcached clients. Behind a port mapping, another server may
 * answer there, so the process id must match. */
static bool has_memcached_values(const struct side *source, const redisReply *info)
{
    struct node node = {.host = source->node.host != NULL ? source->node.host : "127.0.0.1",
                        .port = (int)figure(info, "memcache_port"),
                        .tls = TLS_NEVER};
    char text[MEMCACHED_STATS_MAX];
    const redisReply stats = {.str = text};
    bool has_answered = node.port != 0 && try_link(&node) && memcached_stats(&node, text);

    redisFree(node.link);
    return has_answered && figure(&stats, "pid") == figure(info, "process_id") &&
           figure(&stats, "cmd_set") > 0;
}

static bool reply_has(struct side *source, const char *command, const char *word, const char *text)
{
    redisReply *reply = side_ask(source, 2, (const char *[]){command, word});
    bool has = reply != NULL && reply->type == REDIS_REPLY_STRING && strstr(reply->str, text) != NULL;

    freeReplyObject(reply);
    return has;
}

void older_node_check(struct side *source)
{
    static const char advice[] = "upgrade that node with a save-file instead, which keeps them";
    redisReply *info = side_ask(source, 1, (const char *[]){"INFO"});

    if (info == NULL)
        return;
    if (has_memcached_values(source, info) || reply_has(source, "CLIENT", "LIST", "dialect=memcached"))
        side_end(source, "it has memcached clients, but cannot report the flags of their values", advice);
    if (figure(info, "groups_dropped") > 0 || reply_has(source, "INFO", "commandstats", "cmdstat_tag:"))
        side_end(source, "its clients use tags or drop groups of keys, but it cannot report these", advice);
    freeReplyObject(info);
    fprintf(
        stderr,
        "corral: %s has no CORRAL DUMP, so tags and memcached's flags are not copied. If your clients use "
        "them, %s\n",
        source->name, advice);
}
