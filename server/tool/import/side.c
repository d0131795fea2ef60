#include "server/tool/import/side.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/slot.h"
#include "protocol/resp.h"
#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/import/masters.h"
#include "server/tool/import/must.h"

enum { MAX_WAIT_MS = 30 * 1000 }; /* a server may need long for a large value or a script */

static const char LACKS_SLOTS[] = "no node serves some slots of its cluster";

void side_end(const struct side *side, const char *what, const char *why)
{
    fprintf(stderr, "corral: %s: %s: %s\n", side->name, what, LOG_STRING(why));
    exit(1);
}

void side_lose(struct side *side, const char *why)
{
    if (!side->lost)
        snprintf(side->why, sizeof side->why, "%s", why);
    side->lost = true;
}

/* ---- connecting ---- */

const char *side_client_name(void)
{
    static char name[64];

    if (name[0] == '\0')
        snprintf(name, sizeof name, "corral-import-%d-%lld", (int)getpid(), (long long)clock_now_us());
    return name;
}

static bool open_one(struct side *side)
{
    struct node *node = &side->link->node;
    redisReply *named;

    redisFree(node->link);
    if (!try_link(node)) {
        char why[VALUE_MAX];

        must_have(node->link);
        snprintf(why, sizeof why, "master %s port %d: %s", side->link->host, node->port, node->link->errstr);
        side_lose(side, side->link_of_slot != NULL ? why : node->link->errstr);
        return false;
    }
    /* Reading a key to copy it is no use of the key. Versions before redis 7.2 do not know this. */
    freeReplyObject(redisCommand(node->link, "CLIENT NO-TOUCH ON"));
    named = redisCommand(node->link, "CLIENT SETNAME %s", side_client_name());
    side->is_named = named != NULL && named->type == REDIS_REPLY_STATUS;
    freeReplyObject(named);
    /* The tool must read while it writes, because a server that cannot send its replies stops reading. */
    node->link->flags &= ~REDIS_BLOCK;
    side->link->db = 0;
    (void)fcntl(node->link->fd, F_SETFL, fcntl(node->link->fd, F_GETFL) | O_NONBLOCK);
    return true;
}

/* Reads what kind of server answers. Returns false if the connection broke. */
static bool read_info(struct side *side, bool *is_cluster)
{
    redisReply *info = side_ask(side, 1, (const char *[]){"INFO"});
    char value[VALUE_MAX];

    if (info == NULL)
        return false;
    if (info->type == REDIS_REPLY_ERROR)
        side_end(side, "INFO", info->str);
    field(info, "run_id", value);
    side->has_restarted |= side->link->run_id[0] != '\0' && strcmp(side->link->run_id, value) != 0;
    memcpy(side->link->run_id, value, sizeof value);
    field(info, "corral_version", value);
    side->is_corral = value[0] != '\0';
    field(info, "role", value);
    side->is_replica = strcmp(value, "slave") == 0 || strcmp(value, "replica") == 0;
    side->wants_valkey_hash = figure(info, "valkey_version") >= 9;
    field(info, "cluster_state", value);
    side->lacks_slots = side->is_source && side->is_corral && strcmp(value, "fail") == 0;
    field(info, "cluster_epoch", side->epoch);
    *is_cluster = !side->is_corral && figure(info, "cluster_enabled") > 0;
    freeReplyObject(info);
    return true;
}

/* Plain DUMP would lose tags and memcached's flags in silence. */
static void check_right_to_dump(struct side *side)
{
    redisReply *reply = side_ask(side, 3, (const char *[]){"CORRAL", "DUMP", side_client_name()});

    if (reply != NULL && reply->type == REDIS_REPLY_ERROR && strstr(reply->str, "command") != NULL)
        side_end(side, "it refuses CORRAL DUMP, which copies flags and tags",
                 "give the user the right +corral|dump");
    freeReplyObject(reply);
}

void side_read_clock(struct side *side)
{
    int64_t max_ms = INT64_MIN;

    for (size_t i = 0; i < side->links_len; i++) {
        int64_t sent_ms = clock_now().ms, ahead_ms = 0;
        redisReply *time;

        side->link = &side->links[i];
        time = side_ask(side, 1, (const char *[]){"TIME"});
        if (time != NULL && time->elements == 2 && time->element[0]->str != NULL &&
            time->element[1]->str != NULL)
            ahead_ms = atoll(time->element[0]->str) * 1000 + atoll(time->element[1]->str) / 1000 - sent_ms;
        max_ms = ahead_ms > max_ms ? ahead_ms : max_ms;
        freeReplyObject(time);
    }
    side->ahead_ms = max_ms;
}

bool side_open(struct side *side)
{
    bool is_cluster;

    for (size_t i = 0; i < side->links_len; i++) {
        side->link = &side->links[i];
        if (!open_one(side) || !read_info(side, &is_cluster))
            return false;
    }
    if (side->is_corral && !side->is_write_only)
        check_right_to_dump(side);
    side_read_clock(side);
    masters_check(side);
    if (side->lacks_slots)
        side_lose(side, LACKS_SLOTS);
    return !side->lost;
}

void side_check_slots(struct side *side, bool may_retry)
{
    char before[VALUE_MAX];
    const char *why;
    bool is_cluster;

    memcpy(before, side->epoch, sizeof before);
    if (!side->is_source || !side->is_corral || before[0] == '\0' || !read_info(side, &is_cluster) ||
        (!side->lacks_slots && strcmp(before, side->epoch) == 0))
        return;
    why = side->lacks_slots ? LACKS_SLOTS : "the nodes or slots of its cluster have changed";
    if (!may_retry)
        side_end(side, "keys may be missing, so import again when the cluster is stable", why);
    side_lose(side, why);
}

void side_connect(struct side *side)
{
    side->node.link = NULL;
    side->link = side->links = must_have(calloc(SIDE_LINKS_MAX, sizeof *side->links));
    side->links_len = 1;
    side->link->node = side->node;
    open_link(&side->link->node); /* ends the program with a better message than open_one() */
    if (!open_one(side))
        side_end(side, "cannot connect", side->why);
}

void side_begin(struct side *side)
{
    bool is_cluster = false;

    side_connect(side);
    if (!read_info(side, &is_cluster))
        side_end(side,
                 side->node.tls == TLS_NEVER
                     ? "the connection broke (if the server accepts only TLS, write rediss://)"
                     : "the connection broke",
                 side->why);
    if (side->lacks_slots)
        side_end(side, LACKS_SLOTS, "start the nodes that corral status names, and import again");
    if (is_cluster)
        masters_find(side);
    if (!side_open(side))
        side_end(side, "cannot connect", side->why);
}

void side_reconnect(struct side *side)
{
    int db = side->link->db;

    side->lost = false;
    if (!side_open(side))
        side_end(side, "the connection broke", side->why);
    if (side->has_restarted)
        side_end(side, "the connection broke", "the server has restarted");
    side_select(side, db);
}

void side_close(struct side *side)
{
    while (side->links_len > 0)
        redisFree(side->links[--side->links_len].node.link);
    free(side->links);
    free(side->link_of_slot);
    side->link = side->links = NULL;
    side->link_of_slot = NULL;
}

/* ---- requests ---- */

void side_aim(struct side *side, struct slice key)
{
    if (side->link_of_slot != NULL)
        side->link = &side->links[side->link_of_slot[slot_of_key(key)]];
}

static void append(struct side *side, const void *bytes, size_t len)
{
    redisContext *link = side->link->node.link;

    if (len > 0 && redisAppendFormattedCommand(link, bytes, len) != REDIS_OK && link->err == 0)
        side_end(side, "a request", "out of memory");
}

/* redisAppendCommandArgv() would take three times as long, and copy each value once more. */
void side_send(struct side *side, int argc, const char **argv, const size_t *lens)
{
    uint8_t text[512], *end = resp_put_array(text, (size_t)argc);

    for (int i = 0; i < argc; i++) {
        struct slice word = {(const uint8_t *)argv[i], lens != NULL ? lens[i] : strlen(argv[i])};

        if (RESP_BULK_MAX(word.len) + RESP_HEADER_MAX <= (size_t)(text + sizeof text - end)) {
            end = resp_put_bulk(end, word);
            continue;
        }
        append(side, text, (size_t)(resp_put_bulk_header(end, word.len) - text));
        append(side, word.data, word.len);
        end = resp_put_eol(text);
    }
    append(side, text, (size_t)(end - text));
}

void side_send_key(struct side *side, const char *command, const char *subcommand, struct slice key)
{
    const char *name = (const char *)key.data;

    side_aim(side, key);
    if (subcommand != NULL)
        side_send(side, 3, (const char *[]){command, subcommand, name},
                  (const size_t[]){strlen(command), strlen(subcommand), key.len});
    else
        side_send(side, 2, (const char *[]){command, name}, (const size_t[]){strlen(command), key.len});
}

/* Sends and receives as much as possible without waiting. */
static bool exchange(redisContext *link)
{
    int sent = 0;
    struct pollfd ready = {.fd = link->fd, .events = POLLIN};

    if (redisBufferWrite(link, &sent) != REDIS_OK)
        return false;
    ready.events |= sent ? 0 : POLLOUT;
    if (poll(&ready, 1, MAX_WAIT_MS) == 0) {
        link->err = REDIS_ERR_IO;
        snprintf(link->errstr, sizeof link->errstr, "no answer for %d s", MAX_WAIT_MS / 1000);
        return false;
    }
    return (ready.revents & ~POLLOUT) == 0 || redisBufferRead(link) == REDIS_OK;
}

static void check_redirect(const struct side *side, const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ERROR ||
        (strncmp(reply->str, "MOVED ", 6) != 0 && strncmp(reply->str, "ASK ", 4) != 0))
        return;
    if (side->is_corral)
        side_end(side, "this is the cluster-client-port of a node", "name its ordinary port instead");
    masters_have_changed(side, reply->str);
}

redisReply *side_receive(struct side *side)
{
    redisContext *link = side->link->node.link;
    void *reply = NULL;

    while (link->err == 0 && redisGetReplyFromReader(link, &reply) == REDIS_OK && reply == NULL) {
        if (!exchange(link))
            break;
    }
    if (reply == NULL)
        side_lose(side, link->errstr);
    else
        check_redirect(side, reply);
    return reply;
}

redisReply *side_ask(struct side *side, int argc, const char **argv)
{
    side_send(side, argc, argv, NULL);
    return side_receive(side);
}

bool side_try_select(struct side *side, int db)
{
    char number[16];
    bool exists = true;

    snprintf(number, sizeof number, "%d", db);
    for (size_t i = 0; i < side->links_len && exists; i++) {
        redisReply *reply;

        if (side->links[i].db == db)
            continue;
        side->link = &side->links[i];
        reply = side_ask(side, 2, (const char *[]){"SELECT", number});
        exists = reply == NULL || reply->type != REDIS_REPLY_ERROR;
        if (exists)
            side->link->db = db;
        else if (!side->lost)
            snprintf(side->why, sizeof side->why, "%s", reply->str);
        freeReplyObject(reply);
    }
    return exists;
}

void side_select(struct side *side, int db)
{
    if (!side_try_select(side, db))
        side_end(side, "SELECT", side->why);
}
