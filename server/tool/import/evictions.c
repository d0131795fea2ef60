#include "server/tool/import/evictions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/slot.h"
#include "server/tool/node_list.h"

static double evicted_at(struct node node)
{
    redisReply *info = try_link(&node) ? redisCommand(node.link, "INFO stats") : NULL;
    double evicted = info != NULL && info->type != REDIS_REPLY_ERROR ? figure(info, "evicted_keys") : 0;

    freeReplyObject(info);
    redisFree(node.link);
    return evicted;
}

uint64_t evictions_of(const struct node *of)
{
    struct node node = *of;
    redisReply *info = try_link(&node) ? redisCommand(node.link, "INFO cluster") : NULL;
    struct listed_members members = {NULL, 0};
    double evicted = evicted_at(*of);

    if (info != NULL && info->type != REDIS_REPLY_ERROR && figure(info, "cluster_members_alive") > 1)
        members = members_ask(&node, SLOTS);
    for (size_t i = 0; i < members.len; i++) {
        const struct listed_member *m = &members.all[i];

        if (!member_is_asked(m) && strstr(m->flags, "fail") == NULL)
            evicted += evicted_at(member_node(m, of->password));
    }
    free(members.all);
    freeReplyObject(info);
    redisFree(node.link);
    return (uint64_t)evicted;
}

void evictions_advise(const struct node *of, uint64_t evicted)
{
    const double spare =
        1.25; /* a full node packs its values, so it has had more keys than it will have then */
    struct node node = *of;
    redisReply *info, *keys;
    char now[VALUE_MAX], enough[VALUE_MAX];
    double most, there;

    open_link(&node);
    info = ask_info(&node);
    keys = ask(&node, 1, (const char *[]){"DBSIZE"});
    most = figure(info, "maxmemory");
    there = keys->integer > 0 ? (double)keys->integer : 1;
    human(most, now);
    human(most * (there + (double)evicted) / there * spare, enough);
    fprintf(
        stderr,
        "corral: there was no room for all keys, and %llu were evicted. To keep them all, raise maxmemory "
        "from %s to about %s, and import again\n",
        (unsigned long long)evicted, now, enough);
    freeReplyObject(keys);
    freeReplyObject(info);
    redisFree(node.link);
}
