/* item_transfer.h - reads a key with its time to live, flags and tags, and writes it to another server. */
#ifndef CORRAL_TOOL_ITEM_TRANSFER_H
#define CORRAL_TOOL_ITEM_TRANSFER_H

#include "server/tool/import/side.h"

struct item {
    redisReply *reply;    /* NULL, or what item_free() frees. The slices point into it */
    struct slice payload; /* empty if the key does not exist */
    uint32_t flags;
    struct slice tags;
    int64_t left_ms;     /* 0 if the key does not expire */
    char why[VALUE_MAX]; /* empty unless the server has refused to show the key */
};

enum { ITEM_REPLIES = 2 };
/* Sends the requests that read a key. */
void item_ask(struct side *side, struct slice key);
/* Receives their replies. Returns false if the connection broke. The caller must call item_free(). */
bool item_receive(struct side *side, struct slice key, struct item *item);
/* The same for replies inside that of EXEC. The item points into them. */
void item_read(const redisReply *dump, const redisReply *left, struct item *item);
void item_free(struct item *item);
/* `asked_ms` is the time of clock_steady() before the requests were sent. */
struct summary item_summary(const struct item *item, int64_t asked_ms);

/* Sends RESTORE, or DEL if the item does not exist. */
void item_send(struct side *side, struct slice key, const struct item *item, bool replaces);

#endif
