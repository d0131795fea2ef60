/* key_scan.h - the steps of SCAN. In a cluster, joint/joint_scan.h adds keys between them. */
#ifndef CORRAL_KEY_SCAN_H
#define CORRAL_KEY_SCAN_H

#include "server/command/scan/scan_words.h"

enum { KEY_SCAN_MAX = 10000 }; /* one call visits about so many keys at most, even if COUNT is higher */

/* The keys for the reply. The reply begins with the next cursor, which is known only at the end, so they are
 * first written to a separate buffer. */
struct key_listing {
    const struct scan_words *words;
    /* Returns true for a key that must not be listed; may be NULL. Called while a shard is locked. */
    bool (*leaves_out)(struct exec *x, struct slice name);
    struct out keys;
    size_t listed;
};

/* Lists the next keys of the store, and returns the next cursor. */
uint64_t key_scan(struct exec *x, uint64_t cursor, struct key_listing *list);
/* Returns true if the item is a key that fits MATCH and TYPE. */
bool key_scan_wants(const struct scan_words *words, const struct scan_item *item);
/* Returns true if the type is not "none", and fits TYPE. */
bool key_scan_wants_type(const struct scan_words *words, const char *type);
/* Returns true if the name fits MATCH. */
bool key_scan_wants_name(const struct scan_words *words, struct slice name);
/* Lists one more key with such a name, unless its type is "none" or does not fit TYPE. */
void key_scan_add(struct key_listing *list, struct slice name, const char *type);
/* Returns the type of a key of this node, as TYPE does, but without counting a read. */
const char *key_scan_type(struct exec *x, struct slice name);
/* Writes the reply, and frees the buffer. */
void key_scan_reply(struct exec *x, uint64_t cursor, struct key_listing *list);

/* Hides the questions of a cluster scan (nodes/cluster_scan/scan_questions.h) from MONITOR. */
uint32_t scan_flags(uint32_t flags, const struct request *rq);

#endif
