/* snapshot_share.h - what each node does for its share of a snapshot: it dates and locks the keys.
 *
 * A share is a TRANSACTION with an extra part. Its word is "snapshot", and its data is:
 *
 *   1 is_check   8 token   2 lock_ms   8 recent_ns
 *
 * The answer is an error, a list of the keys that other nodes have (locate.h), or the reply of EXEC followed
 * by a stamp. For a CHECK, that reply is an empty array.
 *
 *   8 process   8 read_ns   8 changed_ns   8 now_ns   4 existing */
#ifndef CORRAL_SNAPSHOT_SHARE_H
#define CORRAL_SNAPSHOT_SHARE_H

#include "server/core/command.h"

/* No lock lasts longer, and no write waits longer for all locks together. Memcached clients give up a server
 * after half a second. */
enum { SHARE_LOCK_MAX_MS = 200 };

struct share_terms {
    bool is_check;
    uint64_t token;    /* names the locks */
    uint16_t lock_ms;  /* 0: no locks */
    int64_t recent_ns; /* only keys that have changed within this time are locked */
};

/* The times are those of the answering process. */
struct share_stamp {
    uint64_t process;
    int64_t read_ns, changed_ns, now_ns;
    uint32_t existing; /* the number of keys with a value */
};

enum { SHARE_TERMS_BYTES = 19 };
struct share_part {
    struct request request;
    struct slice word;
    uint8_t data[SHARE_TERMS_BYTES];
};
void share_put_terms(struct share_part *part, const struct share_terms *terms);
/* Both return false if the input is something else. */
bool share_read_terms(const struct request *part, struct share_terms *terms);
bool share_read_stamp(struct slice answer, struct share_stamp *stamp);

/* ---- the keys of a share ---- */

struct share_keys {
    struct exec *x;
    struct out hashes;
    uint32_t existing; /* only counted for a stamp */
};
/* For keys_each(). If memory is short, the keys count as changed. */
void share_add_key(void *keys, struct slice name);
/* Returns when one of the keys last changed, or 0 if there are none. */
int64_t share_changed_ns(const struct share_keys *keys);
void share_lock(struct share_keys *keys, const struct share_terms *terms);
void share_unlock(struct exec *x, uint64_t token);

/* Call it before any request is executed. Returns false if it writes a locked key, and waits. */
bool share_admits(struct exec *x, const struct command *command, const struct request *rq);

/* ---- answering another node ---- */

/* The session's transaction is the share. `run` executes EXEC. */
struct entry;
void share_serve(struct exec *x, const struct share_terms *terms, struct entry *exec,
                 void (*run)(struct exec *x, struct entry *e));

#endif
