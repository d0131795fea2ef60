#include "server/tool/import/item_transfer.h"

#include <stdio.h>

#include "server/base/clock.h"
#include "server/tool/import/valkey_hash.h"

void item_ask(struct side *side, struct slice key)
{
    if (side->is_corral)
        side_send_key(side, "CORRAL", "DUMP", key);
    else
        side_send_key(side, "DUMP", NULL, key);
    side_send_key(side, "PTTL", NULL, key);
}

static struct slice bytes_of(const redisReply *reply)
{
    return (struct slice){(const uint8_t *)reply->str, reply->type == REDIS_REPLY_STRING ? reply->len : 0};
}

void item_read(const redisReply *dump, const redisReply *left, struct item *item)
{
    *item = (struct item){.reply = NULL};
    if (dump->type == REDIS_REPLY_ERROR || left->type != REDIS_REPLY_INTEGER) {
        const redisReply *error = dump->type == REDIS_REPLY_ERROR ? dump : left;

        snprintf(item->why, sizeof item->why, "%s", error->len > 0 ? error->str : "unexpected answer");
        return;
    }
    if (left->integer == -2)
        return;
    if (dump->type == REDIS_REPLY_ARRAY && dump->elements == 3) {
        item->flags = (uint32_t)dump->element[1]->integer;
        item->tags = bytes_of(dump->element[2]);
        dump = dump->element[0];
    }
    item->payload = bytes_of(dump);
    /* if the server reports 0, the key is about to expire */
    item->left_ms = left->integer > 0 ? ttl_to_send(left->integer) : left->integer == 0;
}

bool item_receive(struct side *side, struct slice key, struct item *item)
{
    redisReply *dump, *left;

    side_aim(side, key);
    dump = side_receive(side);
    left = dump != NULL ? side_receive(side) : NULL;
    if (left != NULL)
        item_read(dump, left, item);
    item->reply = dump;
    freeReplyObject(left);
    return !side->lost;
}

void item_free(struct item *item)
{
    freeReplyObject(item->reply);
    *item = (struct item){.reply = NULL};
}

struct summary item_summary(const struct item *item, int64_t asked_ms)
{
    struct summary summary = {.digest = 0};

    if (item->payload.len == 0)
        return summary;
    summary = summary_of(item->payload, item->flags, item->tags);
    if (item->left_ms > 0)
        summary_expires(&summary, asked_ms + item->left_ms, clock_steady().ms + item->left_ms);
    return summary;
}

void item_send(struct side *side, struct slice key, const struct item *item, bool replaces)
{
    struct out translated = {.limit = 0};
    struct slice words[8] = {slice_of("RESTORE"), key, {NULL, 0}, item->payload};
    const char *argv[8];
    size_t lens[8];
    uint8_t left[24], flags[24];
    int argc = 4;

    if (item->payload.len == 0) {
        side_send_key(side, "DEL", NULL, key);
        return;
    }
    words[2] = (struct slice){left, i64_to_text(left, item->left_ms)};
    if (side->wants_valkey_hash && valkey_hash_of(item->payload, &translated))
        words[3] = (struct slice){translated.data, translated.len};
    if (replaces)
        words[argc++] = slice_of("REPLACE");
    /* redis has no flags or tags. A value from there says nothing about them, so the key keeps its own. */
    if (side->is_corral && item->tags.data != NULL) {
        words[argc++] = slice_of("ITEM");
        words[argc++] = (struct slice){flags, u64_to_text(flags, item->flags)};
        words[argc++] = item->tags;
    }
    for (int i = 0; i < argc; i++) {
        argv[i] = (const char *)words[i].data;
        lens[i] = words[i].len;
    }
    side_aim(side, key);
    side_send(side, argc, argv, lens);
    out_free(&translated);
}
