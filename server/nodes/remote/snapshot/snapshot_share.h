/* snapshot_share.h - what each node does for its share of a snapshot: it dates the keys.
 *
 * A share is a TRANSACTION with an extra part. Its word is "snapshot", and its data is:
 *
 *   1 is_check   8 token   10 zeros, with which a node of 0.4.0 asks for locks that it can do without
 *
 * The answer is an error, a list of the keys that other nodes have (locate.h), or the reply of EXEC followed
 * by a stamp. For a CHECK, that reply is an empty array, and the stamp is missing if a span may write a key.
 *
 *   8 process   8 read_ns   8 changed_ns   8 now_ns   4 existing */
#ifndef CORRAL_SNAPSHOT_SHARE_H
#define CORRAL_SNAPSHOT_SHARE_H

#include "server/core/command.h"
#include "server/nodes/near/key_locks.h"

struct clock_sample;

struct share_terms {
    bool is_check;
    uint64_t token; /* of the transaction's locks, or 0 */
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
    uint64_t token;    /* of the locks that the transaction may have for them */
    uint32_t existing; /* only counted for a stamp */
};
/* For keys_each(). If memory is short, the keys count as changed. */
void share_add_key(void *keys, struct slice name);
/* Returns when one of the keys last changed, or 0 if there are none. Changes before their lock do not count.
 */
int64_t share_changed_ns(const struct share_keys *keys);
/* Call it first, unless the request is alone with these keys. */
void share_await_writers(const struct share_keys *keys);
/* Returns for how long the keys of another node must not have changed, by its clock, so that they have not
 * changed since this moment. */
int64_t share_quiet_ns(const struct clock_sample *began);

/* ---- answering another node ---- */

/* The session's transaction is the share. `run` executes EXEC. */
struct entry;
void share_serve(struct exec *x, const struct share_terms *terms, struct entry *exec,
                 void (*run)(struct exec *x, struct entry *e));

#endif
