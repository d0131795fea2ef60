#include "server/tool/sample/server_sample.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/check.h"
#include "server/tool/import/key_set.h"
#include "server/tool/import/must.h"
#include "server/tool/import/source_url.h"
#include "server/tool/sample/memcached_reader.h"

enum { KEYS = 4000, BATCH = 100, MEMCACHED_PORT = 11211 };

/* Only a part of a long value is known, so `len` is its whole length. */
static void note(struct server_sample *result, size_t key_len, struct slice value, double len)
{
    result->strings++;
    result->key_bytes += (double)key_len;
    if (value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        result->other_bytes += len;
    else
        result->packable_bytes += len;
    sample_add(result->sample, value, NULL);
}

/* ---- redis, valkey, Corral ---- */

static void queue(struct side *side, int argc, const char **argv, size_t key_len)
{
    size_t lens[4];

    for (int i = 0; i < argc; i++)
        lens[i] = strlen(argv[i]);
    if (key_len != 0)
        lens[1] = key_len;
    side_send(side, argc, argv, lens);
}

static redisReply *next_reply(struct side *side)
{
    redisReply *reply = side_receive(side);

    if (reply == NULL)
        side_end(side, "the connection broke", side->why);
    return reply;
}

/* Returns the length of a value that GETRANGE has cut. */
static double whole_length(struct side *side, const redisReply *name)
{
    const char *words[] = {"STRLEN", name->str};
    const size_t lens[] = {6, name->len};
    redisReply *reply;
    double len;

    side_send(side, 2, words, lens);
    reply = next_reply(side);
    len = reply->type == REDIS_REPLY_INTEGER ? (double)reply->integer : 0;
    freeReplyObject(reply);
    return len;
}

/* Notes the reply to GETRANGE. */
static void take_reply(struct side *side, const redisReply *name, const redisReply *value,
                       struct server_sample *result)
{
    double len = (double)value->len;

    result->keys++;
    if (value->type == REDIS_REPLY_ERROR && strncmp(value->str, "WRONGTYPE", 9) != 0)
        side_end(side, "GETRANGE", value->str);
    if (value->type != REDIS_REPLY_STRING || value->len == 0)
        return;
    if (value->len > PACK_VALUE_MAX)
        len = whole_length(side, name);
    note(result, name->len, (struct slice){(const uint8_t *)value->str, value->len}, len);
}

/* Returns the memory of one item, or 0 if the server is so empty that its buffers would distort this. */
static double bytes_each(const redisReply *info)
{
    enum { TELLING_BYTES = 32 << 20 };
    double used = figure(info, "used_memory") - figure(info, "used_memory_startup");

    return used >= TELLING_BYTES ? used / keys_held(info, "keys=") : 0;
}

struct database {
    int number;
    double keys;
    double due; /* how many keys it should give next */
};

/* Returns the databases to read. The last entry has no keys. The caller frees the list. */
static struct database *find_databases(const redisReply *info, int only_db)
{
    struct database *all = must_have(calloc(2 + info->len / strlen("\ndb0:keys=1"), sizeof *all)),
                    *next = all;

    for (const char *line = info->str; (line = strstr(line, "\ndb")) != NULL; line++) {
        if (sscanf(line, "\ndb%d:keys=%lf", &next->number, &next->keys) == 2 && next->keys > 0 &&
            (only_db < 0 || only_db == next->number))
            next++;
    }
    if (next == all) /* the user may lack the right to INFO */
        *next++ = (struct database){.number = only_db > 0 ? only_db : 0, .keys = 1};
    next->keys = 0;
    return all;
}

/* Draws keys from the selected database, and returns how many of them were new. RANDOMKEY returns each key of
 * a small server many times, and a dictionary packs such twins to nothing. */
static unsigned draw(struct side *side, unsigned count, struct key_set **drawn, struct server_sample *result)
{
    redisReply *names[BATCH], *values[BATCH];
    unsigned found = 0;
    char most[16];

    CHECK(count <= BATCH);
    snprintf(most, sizeof most, "%d", PACK_VALUE_MAX); /* one byte more than may be packed */
    for (unsigned i = 0; i < count; i++)
        queue(side, 1, (const char *[]){"RANDOMKEY"}, 0);
    for (unsigned i = 0; i < count; i++) {
        redisReply *name = next_reply(side);

        if (name->type == REDIS_REPLY_ERROR)
            side_end(side, "RANDOMKEY", name->str);
        if (name->type == REDIS_REPLY_STRING &&
            key_set_add(drawn, side->link->db, (struct slice){(const uint8_t *)name->str, name->len}))
            names[found++] = name;
        else
            freeReplyObject(name);
    }
    for (unsigned i = 0; i < found; i++)
        queue(side, 4, (const char *[]){"GETRANGE", names[i]->str, "0", most}, names[i]->len);
    for (unsigned i = 0; i < found; i++)
        values[i] = next_reply(side);
    for (unsigned i = 0; i < found; i++) {
        take_reply(side, names[i], values[i], result);
        freeReplyObject(values[i]);
        freeReplyObject(names[i]);
    }
    return found;
}

/* In each round, each database gives keys in proportion to its size. So the sample is fair whenever it ends.
 */
static void draw_from_all(struct side *side, struct database *all, double keys, struct server_sample *result)
{
    struct key_set *drawn = NULL;
    bool needs_more = true;

    while (needs_more) {
        unsigned tried = 0, found = 0;

        for (struct database *d = all; d->keys > 0; d++) {
            unsigned count = (unsigned)(d->due += BATCH * (d->keys / keys));

            if (count == 0)
                continue;
            d->due -= count;
            tried += count;
            side_select(side, d->number);
            found += draw(side, count, &drawn, result);
        }
        needs_more =
            (found > 0 || tried == 0) && result->keys < KEYS && sample_count(result->sample) < SAMPLE_VALUES;
    }
    key_set_free(&drawn);
}

void server_sample_redis(struct side *side, struct server_sample *result)
{
    redisReply *info = side_ask(side, 1, (const char *[]){"INFO"});
    struct database *all;
    double keys = 0;

    if (info == NULL || info->str == NULL)
        side_end(side, "INFO", info == NULL ? side->why : "unexpected answer");
    all = find_databases(info, side->only_db);
    for (const struct database *d = all; d->keys > 0; d++)
        keys += d->keys;
    draw_from_all(side, all, keys, result);
    if (keys == keys_held(info, "keys=")) /* otherwise, the memory also has keys of other databases */
        result->bytes_each = bytes_each(info);
    free(all);
    freeReplyObject(info);
}

/* ---- memcached ---- */

bool server_read_address(char *word, struct side *side, bool *is_memcached)
{
    static const char scheme[] = "memcached://";

    *is_memcached = strncmp(word, scheme, strlen(scheme)) == 0;
    if (!source_read(word + (*is_memcached ? strlen(scheme) : 0), side))
        return false;
    if (*is_memcached && !side->has_port)
        side->node.port = MEMCACHED_PORT;
    if (strstr(side->name, "://") != NULL && strstr(word, "redis") == NULL)
        side->name = strstr(side->name, "://") + strlen("://");
    *is_memcached |= strstr(word, "://") == NULL && !nodes_have_tls && memcached_answers(side->node);
    if (*is_memcached)
        side->node.password = NULL; /* memcached would take the lines of AUTH for commands */
    return true;
}

static bool take_item(void *arg, const struct memcached_item *item)
{
    struct server_sample *result = arg;

    if (item->value.len == 0 && item->value_len >= PACK_VALUE_MIN && item->value_len <= PACK_VALUE_MAX)
        return true; /* it was not read, so it is unknown how well it packs */
    result->keys++;
    note(result, item->key.len, item->value, item->value_len);
    return sample_count(result->sample) < SAMPLE_VALUES;
}

void server_sample_memcached(const struct side *side, struct server_sample *result)
{
    char text[MEMCACHED_STATS_MAX], why[VALUE_MAX];
    const redisReply stats = {.str = text};
    struct node node = side->node;

    if (!try_link(&node))
        side_end(side, "cannot connect", "it does not answer");
    if (memcached_stats(&node, text) && figure(&stats, "curr_items") > 0)
        result->bytes_each =
            (figure(&stats, "bytes") + figure(&stats, "hash_bytes")) / figure(&stats, "curr_items");
    redisFree(node.link);
    if (!memcached_sample(side->node, KEYS, take_item, result, why))
        side_end(side, "no key can be read", why);
}
