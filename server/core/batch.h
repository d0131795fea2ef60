/* batch.h - structs for a batch of requests on its way from received bytes to replies; contains only data.
 *
 * request/ fills and executes a batch. remote/ask/forward.h also looks at the following requests of a batch.
 * inbound/ fills batches of its own with the requests of other nodes. */
#ifndef CORRAL_BATCH_H
#define CORRAL_BATCH_H

#include "cluster/slot.h"
#include "protocol/memcache_binary.h"
#include "protocol/memcache_text.h"
#include "protocol/peer.h"
#include "protocol/resp.h"
#include "server/core/command.h"

/* A request that another node has forwarded, while it is executed. struct exec points to it. */
struct asked {
    struct peer_header header;
    uint64_t asker;  /* the id of the client at the other node */
    uint64_t writer; /* the same, but also known for a transaction; for NOLOOP */
    /* The status that is returned; PEER_OK unless the code that executes the request changes it. */
    enum peer_status status;
    struct session *link;      /* the connection from which the request came */
    uint64_t node;             /* a number that identifies the other node */
    struct delete_guard guard; /* only with PEER_GUARDED */
    uint64_t lock;             /* enum peer_lock, or 0. A guard hides it */
    bool has_all_locks;        /* its locks cover its keys, so it need not look at other locks */
    bool lacks_lock;           /* it must be refused; see enum peer_lock */
    bool frees_keys;           /* see PEER_LOCK_ENDS */
    bool is_running;           /* see LOOK_RUNS */
    bool is_blocked;           /* with PEER_NOT_MINE: see PEER_BLOCKED */
    unsigned parts;            /* number of requests in its frame; 0 if it is not the first of them */
    bool has_waited;           /* the other node knows that the request waits, and allows it more time */
    bool is_queued; /* its answer is not in the output of the batch, but waits in a buffer of the link */
};

/* Returns true if the keys of the current request are locked for it; nodes/remote/locks/locking.h. */
static inline bool exec_has_locks(const struct exec *x)
{
    return x->session->has_locks || (x->asked != NULL && x->asked->header.has_locks);
}

/* Returns true if these locks are sure to cover its keys. They may not if a node has failed. */
static inline bool exec_has_all_locks(const struct exec *x)
{
    return x->session->has_all_locks || (x->asked != NULL && x->asked->has_all_locks);
}

union dispatch_parser {
    struct resp_parser resp;
    struct memcache_parser memcache;
    struct binary_parser binary; /* used if session->binary is set */
};

struct dispatch_input {
    /* Begins with the first byte of a request; the quotes of inline requests are removed in place. */
    uint8_t *data;
    size_t len;
    struct blob *blob; /* the blob that contains `data`, or NULL */
    struct session *session;
    union dispatch_parser *parser;
    /* The results: */
    size_t consumed; /* how many bytes have been processed */
    size_t wanted;   /* with DISPATCH_MORE: the length of the unfinished request, as far as it is known */
    /* With DISPATCH_MORE: the client is still sending the rest of a request that was refused. */
    bool swallowing;
    /* With DISPATCH_PARKED: the mean length of the last requests, if they wait for other nodes. Or 0. */
    size_t forwarded_size;
};

enum dispatch_status {
    DISPATCH_MORE, /* all complete requests have been executed; receive more bytes */
    /* There is much to send, or one reply is not complete yet (session->producer): send the replies, then
     * call again. */
    DISPATCH_FULL,
    DISPATCH_PARKED, /* the next request has to wait; session->parked says for what */
    DISPATCH_CLOSE   /* send the replies, then close the connection */
};

/* How many requests are parsed together, and to how many a round may extend its batch (request/round.h). */
enum { BATCH = 32, BATCH_EXTENDED = 256 };

struct entry {
    struct request request;
    enum parse_status status;      /* PARSE_DONE or PARSE_REFUSED */
    bool repeats;                  /* it has the same command as the entry before */
    const struct command *command; /* NULL: unknown command */
    struct key key;                /* the first key; data NULL: there is none */
    uint16_t slot;                 /* its slot + 1; 0: not computed yet. Use entry_slot() */
    size_t begin, end;             /* the position of the request in the input */
    const char *error;
    bool silent, too_large; /* only with PARSE_REFUSED, like the next two fields */
    size_t refused;         /* only for RESP: the length that was too large */
    struct slice begun;     /* the part of the request that had been received */
};

/* Returns the slot of the first key. */
static inline unsigned entry_slot(struct entry *e)
{
    if (e->slot == 0)
        e->slot = (uint16_t)(slot_of_key(key_slice(&e->key)) + 1);
    return e->slot - 1u;
}

struct batch {
    struct dispatch_input *input; /* of a client's batch, while it is executed */
    unsigned len, cap;
    bool lacks_words;         /* so it could not be extended */
    bool large;               /* a large collection was opened; see command/collection/ahead.h */
    unsigned loaded;          /* ahead.c has loaded the members of the requests before this one */
    size_t end;               /* how much of the input has been parsed */
    enum parse_status status; /* why parsing stopped */
    struct slice *words;      /* the words of all requests, one after the other */
    uint32_t words_len, words_cap;
    uint8_t *line; /* a copy of an inline request, in case it has to be parsed again */
    size_t line_at, line_len, line_cap;
    /* Only for requests of other nodes: one struct for each entry; owned by inbound/. */
    struct asked *asked;
    struct entry entries[];
};

#endif
