/* transaction.h - the requests that a session has queued after MULTI, and its watched keys.
 *
 * Requests are copied into the queue. Their number is limited by client-multi-limit, and their size by
 * client-multi-bytes-limit. A large value that is in a blob is not copied but pinned. If a request cannot be
 * queued, the transaction fails: EXEC executes nothing, and returns EXECABORT as in redis. The handlers are
 * in command/transaction_commands.c. */
#ifndef CORRAL_TRANSACTION_H
#define CORRAL_TRANSACTION_H

#include "server/core/watch.h"

struct command;
struct script;
struct undo;

struct queued {
    struct queued *next;
    const struct command *command;
    struct request request;
    struct key first_key; /* like that of struct exec, so that it is hashed only once; data NULL: unknown */
    struct blob *backing; /* the blob that contains the bytes of the request, or NULL */
    /* The script whose text the request contains, or NULL; remote/news/script_text.h */
    struct script *script;
    int db; /* the session's database at this request, after the SELECTs before it */
    bool is_select;
    struct slice words[]; /* followed by the bytes of the words, if there is no blob */
};

/* What another node had for a key when the client watched it; gather/expected.h. */
struct expected_mark {
    uint64_t cas;     /* changes whenever the key changes. 0: unknown */
    uint8_t hash[16]; /* of the value, in case `cas` is unknown. Zeros: there was none */
    uint32_t moves;   /* only at the client's node: how often the key had changed its holder */
};
struct expected {
    struct expected *next;
    struct expected_mark mark;
    uint32_t len;
    uint8_t name[];
};

struct transaction {
    struct queued *first, *last;
    uint32_t len;
    size_t bytes, blobs; /* used memory, and the part of it that is in blobs */
    bool is_aborted;     /* a request could not be queued, so EXEC will fail */
    bool lacks_answer;   /* a node has not answered a request for all nodes. EXEC clears it first */
    int db;              /* of the next request that is queued */
    struct watch_list watched;
    struct expected *expected;
    uint32_t expected_len;
    struct undo *undo; /* while EXEC runs, and can still start again; script/undo.h */
    /* For remote/snapshot/snapshot.h: */
    bool needs_joint_node; /* the snapshot has failed */
    bool is_share;         /* of another node's snapshot */
    int64_t read_ns;       /* when that share was executed */
};

/* Sets x->db to the database of a queued request, until the end of the block. */
#define IN_DB_OF(x, q)                                                                                       \
    struct previous_db previous_db __attribute__((cleanup(restore_db), unused)) = transaction_enter_db(x, q)
struct previous_db {
    struct exec *x;
    uint8_t db;
};
struct previous_db transaction_enter_db(struct exec *x, const struct queued *q);
static inline void restore_db(const struct previous_db *previous)
{
    previous->x->db = previous->db;
}

/* Returns true if `is_such` holds for one of the queued requests. */
bool transaction_has(const struct transaction *t, bool (*is_such)(const struct queued *q));

/* Returns the transaction of a session, and creates it if necessary. Returns NULL if memory is short. */
struct transaction *transaction_of(struct session *session);
/* Returns the memory used by queued requests and watched keys. Adds the part that is in blobs to *blobs. */
size_t transaction_holds(const struct session *session, size_t *blobs);
/* Call this when the session ends. */
void transaction_free(struct server *server, struct session *session);

/* For WATCH: adds a key. Returns false if client-watch-limit or watch-limit is reached, or if memory is
 * short. The session must have a transaction. */
bool transaction_watch(struct exec *x, const struct key *key);
/* EXEC will only be successful if the key has not changed since then. Returns false if client-watch-limit is
 * reached, or if memory is short. The session must have a transaction. */
bool transaction_expect(struct exec *x, struct slice name, struct expected_mark mark);
/* Forgets the watched keys. */
void transaction_unwatch(struct server *server, struct session *session);
/* For MULTI: the following requests are queued. */
void transaction_begin(struct session *session);
/* Adds a request to the queue and replies QUEUED. If this is impossible, replies with the reason, and EXEC
 * will fail. The number of arguments and the keys must have been checked before. */
void transaction_queue(struct exec *x, const struct command *command, const struct request *rq);
/* Makes EXEC fail, because a request could not be queued. Does nothing outside of MULTI. */
void transaction_mark_aborted(struct session *session);
/* Replies that the number of arguments is wrong. If the command is EXEC, this also ends the transaction. */
void transaction_refuse_arity(struct exec *x, const struct command *command);
/* Ends MULTI and returns the queued requests, which the caller must free. */
struct queued *transaction_take(struct session *session);
/* Reverses transaction_take(). `before` is a copy of the transaction that was made just before it. */
void transaction_put_back(struct session *session, const struct transaction *before);
void transaction_free_queued(struct queued **queued);
/* For DISCARD and RESET: frees the queued requests, and forgets the watched keys. */
void transaction_end(struct server *server, struct session *session);

#endif
