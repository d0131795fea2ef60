#include "server/tool/import/older_node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

static long long stat_of(const char *stats, const char *line)
{
    const char *at = strstr(stats, line);

    return at != NULL ? atoll(at + strlen(line)) : 0;
}

/* Only the memcached port counts the requests of memcached clients. Behind a port mapping, another server may
 * answer there, so the process id must match. */
static bool has_memcached_values(const struct side *source, const redisReply *info)
{
    const struct timeval max_wait = {.tv_sec = 5};
    int port = (int)figure(info, "memcache_port");
    const char *host = source->node.host != NULL ? source->node.host : "127.0.0.1";
    redisContext *link = port != 0 ? redisConnectWithTimeout(host, port, max_wait) : NULL;
    char stats[16 * 1024] = "";
    size_t len = 0;
    ssize_t got;

    if (link != NULL && link->err == 0 && redisSetTimeout(link, max_wait) == REDIS_OK &&
        send(link->fd, "stats\r\nquit\r\n", 13, MSG_NOSIGNAL) == 13) {
        while ((got = recv(link->fd, stats + len, sizeof stats - 1 - len, 0)) > 0)
            len += (size_t)got;
    }
    redisFree(link);
    return stat_of(stats, "STAT pid ") == (long long)figure(info, "process_id") &&
           stat_of(stats, "STAT cmd_set ") > 0;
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
