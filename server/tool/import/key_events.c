#include "server/tool/import/key_events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/tool/import/masters.h"
#include "server/tool/import/published.h"
#include "server/tool/node_list.h"

enum { READS_MAX = 64 }; /* reads of 16 KB from one connection before the next one is read */

struct listener {
    struct node node;
    char *before; /* the old value of notify-keyspace-events, or NULL if it was not changed */
};

/* ---- events ---- */

static void hear_key(struct pair *pair, const struct side *side, int db, struct slice key, const char *event)
{
    struct known_key *known;

    known_reserve(pair->known, 1, pair_now(pair));
    known = known_key(pair->known, db, key);
    switch (verdict_hear(known, side->which, event)) {
    case HEARD_NOTHING: return;
    case HEARD_TOO_LATE: pair_report_clash(pair, known, db, key, "a delete is lost"); return;
    case HEARD_WRITE: pair->situation.clients_moved |= side->which == KNOWN_HERE; break;
    case HEARD_DELETE: break;
    }
    key_set_add(&pair->changed, db, key);
}

/* The message is the name of a client, a space, and the name of the group. */
static void hear_drop(struct pair *pair, const struct side *side, int db, struct slice message,
                      const char *kind)
{
    const uint8_t *space = memchr(message.data, ' ', message.len);
    size_t head = space != NULL ? (size_t)(space - message.data) : 0;

    if (space != NULL && !slice_is((struct slice){message.data, head}, side_client_name()))
        key_set_add(&pair->drops[side->which][strcmp(kind, "tag") == 0 ? DROP_TAG : DROP_PREFIX], db,
                    (struct slice){space + 1, message.len - head - 1});
}

static bool is_event(const redisReply *message)
{
    return message->type == REDIS_REPLY_ARRAY && message->elements == 4;
}

static void hear(struct pair *pair, const struct side *side, const redisReply *message)
{
    char event[64];
    struct slice text;
    bool is_key;
    int db;

    if (!is_event(message))
        return;
    is_key = sscanf(message->element[2]->str, "__keyevent@%d__:%63s", &db, event) == 2;
    if ((!is_key && sscanf(message->element[2]->str, "__corral@%d__:invalidate-%63s", &db, event) != 2) ||
        (side->only_db >= 0 && side->only_db != db))
        return;
    text = (struct slice){(const uint8_t *)message->element[3]->str, message->element[3]->len};
    if (is_key)
        hear_key(pair, side, db, text, event);
    else
        hear_drop(pair, side, db, text, event);
}

static void hear_buffered(struct pair *pair, const struct side *side, redisContext *link)
{
    void *message = NULL;

    while (redisGetReplyFromReader(link, &message) == REDIS_OK && message != NULL) {
        hear(pair, side, message);
        freeReplyObject(message);
    }
}

void changes_read(struct pair *pair, struct side *side)
{
    for (size_t i = 0; i < side->listeners_len; i++) {
        redisContext *link = side->listeners[i].node.link;
        struct pollfd ready = {.fd = link->fd, .events = POLLIN};

        hear_buffered(pair, side, link);
        for (unsigned reads = 0; reads < READS_MAX && link->err == 0 && poll(&ready, 1, 0) > 0; reads++) {
            if (redisBufferRead(link) != REDIS_OK)
                break;
            hear_buffered(pair, side, link);
        }
        if (link->err != 0)
            side_lose(side, link->errstr);
    }
}

static void hear_until_pong(struct pair *pair, struct side *side, redisContext *link)
{
    void *message = NULL;
    bool more = redisAppendCommand(link, "PING") == REDIS_OK;

    while (more && redisGetReply(link, &message) == REDIS_OK) {
        more = is_event(message);
        hear(pair, side, message);
        freeReplyObject(message);
    }
    if (link->err != 0)
        side_lose(side, link->errstr);
}

/* A worker of Corral may answer the first PING before it has read the events that other workers have sent. */
void changes_await(struct pair *pair, struct side *side)
{
    for (size_t i = 0; i < 2 * side->listeners_len; i++)
        hear_until_pong(pair, side, side->listeners[i / 2].node.link);
}

nfds_t changes_polled(const struct side *side, struct pollfd fds[LISTENERS_MAX])
{
    for (size_t i = 0; i < side->listeners_len; i++)
        fds[i] = (struct pollfd){.fd = side->listeners[i].node.link->fd, .events = POLLIN};
    return side->listeners_len;
}

/* ---- listening ---- */

/* Returns true if notify-keyspace-events already publishes all changes. */
static bool is_enough(const char *flags)
{
    return strchr(flags, 'E') != NULL && strchr(flags, 'A') != NULL;
}

/* Returns the value in a reply of CONFIG GET, or NULL if the server has refused. */
static const char *flags_of(const redisReply *reply)
{
    return reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 ? reply->element[1]->str
                                                                                     : NULL;
}

/* Returns false if the connection broke. */
static bool publish_all(struct side *side, struct listener *listener)
{
    redisContext *link = listener->node.link;
    redisReply *now = redisCommand(link, "CONFIG GET notify-keyspace-events"), *set = NULL;
    const char *flags = flags_of(now);

    if (flags != NULL && !is_enough(flags))
        set = redisCommand(link, "CONFIG SET notify-keyspace-events AE%s", flags);
    if (set != NULL && set->type == REDIS_REPLY_STATUS)
        listener->before = strdup(flags);
    else if (link->err == 0 && (flags == NULL || !is_enough(flags)) && !published_all(&listener->node))
        side_end(side, "it does not publish all changes, and refuses CONFIG SET",
                 "set notify-keyspace-events to AE in its settings");
    freeReplyObject(now);
    freeReplyObject(set);
    if (link->err != 0)
        side_lose(side, link->errstr);
    return link->err == 0;
}

/* Returns false if the connection broke. */
static bool subscribe(struct side *side, struct node *node)
{
    redisReply *reply;

    /* If the user has no right to these channels, the comparison at the end finds the dropped keys. */
    if (side->is_corral)
        freeReplyObject(redisCommand(node->link, "PSUBSCRIBE __corral@*__:*"));
    reply = redisCommand(node->link, "PSUBSCRIBE __keyevent@*__:*");
    if (reply == NULL)
        side_lose(side, node->link->errstr);
    else if (reply->type == REDIS_REPLY_ERROR)
        side_end(side, "PSUBSCRIBE", reply->str);
    freeReplyObject(reply);
    return node->link->err == 0;
}

static bool listen_at(struct side *side, struct node node)
{
    struct listener *listener = &side->listeners[side->listeners_len];

    node.link = NULL;
    *listener = (struct listener){.node = node};
    if (!try_link(&listener->node)) {
        side_lose(side, listener->node.link != NULL ? listener->node.link->errstr : "out of memory");
        redisFree(listener->node.link);
        return false;
    }
    side->listeners_len++;
    return publish_all(side, listener) && subscribe(side, &listener->node);
}

/* Each node of a cluster publishes only the changes of its own keys. */
static bool listen_at_members(struct side *side)
{
    struct node node = side->node;
    struct listed_members members;
    bool ok = true;

    node.link = NULL;
    if (!try_link(&node)) {
        redisFree(node.link);
        return false;
    }
    members = members_ask(&node, 0);
    redisFree(node.link);
    side->members = members.all;
    for (size_t i = 0; i < members.len && side->listeners_len < LISTENERS_MAX && ok; i++) {
        struct node one = member_node(&members.all[i], side->node.password);

        one.user = side->node.user;
        one.tls = side->node.tls;
        if (strstr(members.all[i].flags, "fail") == NULL)
            ok = listen_at(side, one);
    }
    return ok;
}

/* Returns how many nodes a Corral cluster has, 0 if the server is not Corral, or -1 if the connection
 * broke. */
static int count_members(struct side *side)
{
    redisReply *info = side_ask(side, 1, (const char *[]){"INFO"});
    int members = info != NULL ? (int)figure(info, "cluster_members_alive") : -1;

    freeReplyObject(info);
    return members < LISTENERS_MAX ? members : LISTENERS_MAX;
}

static void check_members(struct side *side)
{
    int members = side->has_members ? count_members(side) : 0;

    if (members > 0 && (size_t)members != side->listeners_len)
        side_lose(side, "nodes have joined or left");
}

void changes_check(struct side *side)
{
    check_members(side);
    masters_check(side);
    for (size_t i = 0; i < side->links_len; i++) {
        redisReply *now;

        side->link = &side->links[i];
        now = side_ask(side, 3, (const char *[]){"CONFIG", "GET", "notify-keyspace-events"});
        if (flags_of(now) != NULL && !is_enough(flags_of(now)))
            side_lose(side, "somebody has changed notify-keyspace-events");
        freeReplyObject(now);
    }
}

bool changes_listen(struct side *side)
{
    int members = count_members(side);

    if (members < 0)
        return false;
    if (side->listeners == NULL && (side->listeners = calloc(LISTENERS_MAX, sizeof *side->listeners)) == NULL)
        side_end(side, "cannot follow its changes", "out of memory");
    side->has_members = members > 0;
    if (members <= 1) {
        for (size_t i = 0; i < side->links_len; i++)
            if (!listen_at(side, side->links[i].node))
                return false;
        return true;
    }
    if (!listen_at_members(side))
        return false;
    check_members(side);
    return !side->lost;
}

void changes_hush(struct side *side)
{
    for (size_t i = 0; i < side->listeners_len; i++) {
        struct listener *listener = &side->listeners[i];
        struct node node = listener->node;

        if (listener->before == NULL)
            continue;
        node.link = NULL;
        if (try_link(&node)) /* needs its own connection, because a subscriber may not send CONFIG */
            freeReplyObject(
                redisCommand(node.link, "CONFIG SET notify-keyspace-events %s", listener->before));
        redisFree(node.link);
        free(listener->before);
        listener->before = NULL;
    }
}

void changes_close(struct side *side)
{
    changes_hush(side);
    while (side->listeners_len > 0)
        redisFree(side->listeners[--side->listeners_len].node.link);
    free(side->members);
    side->members = NULL;
}
