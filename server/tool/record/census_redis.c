/* census_redis.c - draws the keys of a census at Redis or Corral. A SCAN goes by the hashes of the keys, so
 * its beginning is a fair sample. RANDOMKEY prefers some keys, and repeats them. But a node of a Redis
 * Cluster answers SCAN slot by slot, so RANDOMKEY is used there, unless the census takes all keys. */
#include <math.h>
#include <stdlib.h>

#include "server/tool/import/key_set.h"
#include "server/tool/record/record_census.h"
#include "server/tool/record/record_packing.h"

enum { BATCH = 50 };

struct source {
    struct census *census;
    redisContext *link;
    enum record_server server;
    bool may_read, scans_by_slot;
    unsigned db;
};

struct drawn_key {
    const redisReply *name;
    struct traffic_event item; /* its size is 0 if the key is gone */
    const char *read;          /* the request for its value, or NULL */
};

/* Returns NULL unless the next reply has this type. */
static redisReply *next_reply(const struct source *s, int type)
{
    void *reply = NULL;

    if (redisGetReply(s->link, &reply) == REDIS_OK && reply != NULL && ((redisReply *)reply)->type == type)
        return reply;
    freeReplyObject(reply);
    return NULL;
}

/* Returns 0 unless the next reply is a positive number. */
static uint64_t next_number(const struct source *s, uint64_t most)
{
    redisReply *reply = next_reply(s, REDIS_REPLY_INTEGER);
    uint64_t number = reply != NULL && reply->integer > 0 ? (uint64_t)reply->integer : 0;

    freeReplyObject(reply);
    return number < most ? number : most;
}

static bool is_accepted(const struct source *s)
{
    redisReply *reply = next_reply(s, REDIS_REPLY_STATUS);
    bool ok = reply != NULL;

    freeReplyObject(reply);
    return ok;
}

static void send_for(const struct source *s, const char *command, const struct drawn_key *k)
{
    redisAppendCommand(s->link, "%s %b", command, k->name->str, k->name->len);
}

/* Large collections are not compressed, so they are not read. */
static const char *read_for(const char *type, uint64_t size)
{
    if (strcmp(type, "string") == 0)
        return "GETRANGE";
    if (size > RECORD_PACKED_COLLECTION_MAX)
        return NULL;
    return strcmp(type, "hash") == 0   ? "HGETALL"
           : strcmp(type, "set") == 0  ? "SMEMBERS"
           : strcmp(type, "list") == 0 ? "LRANGE"
                                       : NULL;
}

static void describe(const struct source *s, struct drawn_key *keys, unsigned n)
{
    for (struct drawn_key *k = keys; k < keys + n; k++) {
        redisAppendCommand(s->link, "MEMORY USAGE %b", k->name->str, k->name->len);
        send_for(s, RECORD_OWN_PTTL, k);
        send_for(s, "TYPE", k);
    }
    for (struct drawn_key *k = keys; k < keys + n; k++) {
        uint64_t usage = next_number(s, TRAFFIC_SIZE_MAX);
        redisReply *type;

        k->item.ttl_ms = next_number(s, TRAFFIC_TTL_MAX_MS);
        if ((type = next_reply(s, REDIS_REPLY_STATUS)) != NULL && usage > 0) {
            k->item.op = strcmp(type->str, "string") == 0 ? TRAFFIC_SET : TRAFFIC_CHANGE;
            k->item.size = record_size_of_usage(s->server, (long long)usage, k->name->len);
            k->read = s->may_read ? read_for(type->str, k->item.size) : NULL;
        }
        freeReplyObject(type);
    }
}

static void ask_for_value(const struct source *s, const struct drawn_key *k)
{
    if (k->item.op == TRAFFIC_SET)
        send_for(s, "STRLEN", k);
    if (strstr(k->read, "RANGE") != NULL)
        redisAppendCommand(s->link, "%s %b 0 %d", k->read, k->name->str, k->name->len,
                           RECORD_TRIED_BYTES - 1);
    else
        send_for(s, k->read, k);
}

static void add_string(const struct source *s, struct traffic_event item)
{
    uint64_t len = next_number(s, TRAFFIC_SIZE_MAX - item.key.len);
    redisReply *value = next_reply(s, REDIS_REPLY_STRING);

    if (value != NULL && len > 0) {
        item.size = item.key.len + len;
        item.value = (struct slice){(uint8_t *)value->str, value->len};
    }
    census_add(s->census, &item);
    freeReplyObject(value);
}

/* As in a node, each element follows its length. */
static void add_collection(const struct source *s, struct traffic_event item)
{
    redisReply *all = next_reply(s, REDIS_REPLY_ARRAY);
    uint8_t value[RECORD_PACKED_COLLECTION_MAX];
    size_t len = 0;

    for (size_t i = 0; all != NULL && i < all->elements; i++) {
        const redisReply *element = all->element[i];

        if (element->type != REDIS_REPLY_STRING || element->len >= sizeof value - len)
            break;
        value[len++] = (uint8_t)element->len;
        memcpy(value + len, element->str, element->len);
        len += element->len;
    }
    item.value = (struct slice){value, len};
    census_add(s->census, &item);
    freeReplyObject(all);
}

static void count_batch(const struct source *s, redisReply *const *names, size_t count)
{
    struct drawn_key keys[BATCH];
    unsigned n = 0;

    for (size_t i = 0; i < count; i++)
        if (names[i]->type == REDIS_REPLY_STRING)
            keys[n++] = (struct drawn_key){
                .name = names[i], .item = {.db = s->db, .key = {(uint8_t *)names[i]->str, names[i]->len}}};
    describe(s, keys, n);
    for (const struct drawn_key *k = keys; k < keys + n; k++)
        if (k->read != NULL)
            ask_for_value(s, k);
    for (const struct drawn_key *k = keys; k < keys + n; k++) {
        if (k->read != NULL)
            (k->item.op == TRAFFIC_SET ? add_string : add_collection)(s, k->item);
        else if (k->item.size > 0)
            census_add(s->census, &k->item);
    }
}

/* Counts the keys of one SCAN, but at most *left. Returns the next cursor, or 0 at the end. */
static unsigned long long count_page(const struct source *s, unsigned long long cursor, size_t *left)
{
    redisReply *page;

    redisAppendCommand(s->link, "SCAN %llu COUNT %d", cursor, BATCH);
    page = next_reply(s, REDIS_REPLY_ARRAY);
    cursor = 0;
    if (page != NULL && page->elements == 2 && page->element[0]->type == REDIS_REPLY_STRING) {
        size_t count = page->element[1]->elements < *left ? page->element[1]->elements : *left;

        for (size_t at = 0; at < count; at += BATCH)
            count_batch(s, page->element[1]->element + at, count - at < BATCH ? count - at : BATCH);
        *left -= count;
        if (census_pace(s->census, count + 1))
            cursor = strtoull(page->element[0]->str, NULL, 10);
    }
    freeReplyObject(page);
    return cursor;
}

/* Draws so many times, and counts each key only once. */
static void count_random_keys(const struct source *s, size_t draws)
{
    struct key_set *drawn = NULL;

    for (size_t count = 0; draws > 0 && census_pace(s->census, count); draws -= count) {
        redisReply *names[BATCH], *name;
        size_t found = 0;

        count = draws < BATCH ? draws : BATCH;
        for (size_t i = 0; i < count; i++)
            redisAppendCommand(s->link, "RANDOMKEY");
        for (size_t i = 0; i < count; i++) {
            if ((name = next_reply(s, REDIS_REPLY_STRING)) != NULL &&
                key_set_add(&drawn, 0, (struct slice){(uint8_t *)name->str, name->len}))
                names[found++] = name;
            else
                freeReplyObject(name);
        }
        count_batch(s, names, found);
        while (found > 0)
            freeReplyObject(names[--found]);
    }
    key_set_free(&drawn);
}

/* Returns how many draws bring about this number of different keys. So a small node, whose keys repeat more
 * often, gets its share of the census, too. */
static size_t draws_for(size_t keys, double held)
{
    return (size_t)(-held * log1p(-fmin((double)keys / held, 0.9)));
}

static void count_database(const struct source *s, size_t keys, double held)
{
    unsigned long long cursor = 0;

    redisAppendCommand(s->link, "SELECT %u", s->db);
    if (!is_accepted(s) && s->db != 0)
        return;
    if (s->scans_by_slot && held > (double)keys) {
        count_random_keys(s, draws_for(keys, held));
        return;
    }
    while (keys > 0 && (cursor = count_page(s, cursor, &keys)) != 0)
        ;
}

void census_of_redis(struct census *census, struct node *node, enum record_server server, bool may_read,
                     unsigned keys)
{
    struct source s = {.census = census, .link = node->link, .server = server};
    redisReply *info;
    double held, all;

    redisAppendCommand(s.link, "CLIENT NO-TOUCH ON"); /* Redis has this since 7.2 */
    redisAppendCommand(s.link, "INFO");
    s.may_read = is_accepted(&s) && may_read;
    if ((info = next_reply(&s, REDIS_REPLY_STRING)) == NULL)
        return;
    s.scans_by_slot = server == RECORD_REDIS && figure(info, "cluster_enabled") > 0;
    all = keys_held(info, "keys=");
    for (const char *line = info->str; (line = strstr(line, "\ndb")) != NULL; line++)
        if (sscanf(line, "\ndb%u:keys=%lf", &s.db, &held) == 2 && held > 0 && held <= all)
            count_database(&s, (unsigned)lround(keys * held / all), held);
    freeReplyObject(info);
}
