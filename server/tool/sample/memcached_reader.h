/* memcached_reader.h - reads the statistics and random items of a memcached, without harming it.
 *
 * No other file of `corral` may send a key to memcached. A key can contain any byte, so a line break in it
 * would begin another command. */
#ifndef CORRAL_TOOL_MEMCACHED_READER_H
#define CORRAL_TOOL_MEMCACHED_READER_H

#include "protocol/bytes.h"
#include "server/tool/node.h"

enum { MEMCACHED_STATS_MAX = 32 * 1024 };

/* Returns true if a server at this address speaks memcached's protocol. */
bool memcached_answers(struct node address);

/* Sends `stats` over node->link, and writes lines like those of INFO, so that figure() can read them. If it
 * returns false, the text is the server's error, or empty. */
bool memcached_stats(struct node *node, char text[MEMCACHED_STATS_MAX]);

struct memcached_item {
    struct slice key;
    struct slice value; /* empty if it is too long for compression, or if it cannot be read safely */
    uint32_t value_len; /* may be off by a few bytes if the value was not read */
    uint32_t ttl_s;     /* 0: it does not expire */
};

/* The item is valid only during the call. Returns false if no more items are needed. */
typedef bool memcached_visitor(void *arg, const struct memcached_item *item);

/* Visits up to `most` random items, over connections of its own. Returns false if the server does not list
 * its keys, or if a connection breaks, and then sets `why`. */
bool memcached_sample(struct node address, unsigned most, memcached_visitor *visit, void *arg,
                      char why[VALUE_MAX]);

#endif
