/* gather.h - collects the replies of several nodes to one request.
 *
 * A gather belongs to the session, while its request waits at the head of the connection. Its parts are asks
 * (ask/ask.h), which say which node was asked, and what it replied. Whenever the request is executed again,
 * the caller checks which replies are still missing and asks for them by the current routes. Then it either
 * continues to wait, or uses the replies. So if a key moves to another node in the meantime, the request
 * follows it there. Replies that have arrived are kept.
 *
 * Rules:
 * 1. A part whose reply was lost is asked again, unless `once` is set and no lock protects it.
 * 2. After `cluster-forward-timeout`, nothing is asked again. The missing replies are lost, and the caller
 *    returns an error unless a node was only busy. During an outage, the client's wait budget may end this
 *    time earlier (ask/outage.h).
 * 3. A gather always waits for calls that are under way, because every call ends by itself. This may take
 *    longer if the request has to wait at the other node, for example for a lease. After
 *    CLIENT UNBLOCK, and if this node stops, the other node has to reply at once.
 * 4. The size of all collected replies is limited to the size of one reply. */
#ifndef CORRAL_GATHER_H
#define CORRAL_GATHER_H

#include "server/nodes/control/routes.h"
#include "server/nodes/remote/ask/ask.h"

/* Where the reply for a key comes from: one of these values, or else the index of a part. */
enum { FROM_HERE = 0xffff, FROM_NOBODY = 0xfffe, FROM_OPEN = 0xfffd, PARTS_MAX = 0xfff0 };

struct cluster_scan;
struct snapshot;

struct gather {
    /* the end of the waiting time. It moves while an asked node is busy or lets the request wait */
    instant began, deadline;
    instant last; /* the latest end if a node is busy */
    /* With `is_hasty`: the deadline from which outage.h counts. At a third node, it is that of the client's
     * node. */
    instant outage_deadline;
    /* earliest time to repeat requests without a reply. With newer routes than `version`, they are repeated
     * at once */
    instant again;
    instant hurry_at;    /* at a node that stops: until when the parts may wait. 0: the stop has not begun */
    uint64_t version;    /* the version of the routes by which the requests were sent */
    size_t limit, bytes; /* of all replies together: the allowed and the current number */
    bool over;           /* the replies were longer than `limit` */
    bool abandoned;      /* another node cannot reply yet, and the request must not wait any longer */
    bool by_dump;        /* for expected.c: a node has refused WATCH, so it is asked for the value */
    bool has_missed;     /* for everywhere.c: a node may have gone before it has replied */
    bool settles;        /* for invalidate_all.c: all nodes have executed it, and are being told so */
    /* the handler has already run for the keys on this node, perhaps without success */
    bool here_begun;
    bool once;               /* no part may be executed twice */
    bool repeats_lost;       /* `once` was cleared for a lost part, because its lock protects it */
    uint64_t unlocked_node;  /* for gather_admits(): its mark, or 0 */
    bool has_keys;           /* otherwise, it concerns all nodes, like SCAN */
    bool is_split;           /* for split_transaction.c: this gather belongs to a transaction, ... */
    bool is_cut_up;          /* ... and several nodes, including this one, answer its current request */
    _Atomic uint64_t *ended; /* a count that gather_end() raises, or NULL */
    /* The state of a transaction that only reads, or NULL; snapshot/snapshot.h */
    struct snapshot *snapshot;
    void (*free_snapshot)(struct snapshot *snapshot);
    /* The same for SCAN, KEYS, DBSIZE and RANDOMKEY; cluster_scan/cluster_scan.h */
    struct cluster_scan *scan;
    void (*free_scan)(struct cluster_scan *scan);
    size_t scan_bytes;
    struct quiet_read *quiet; /* for several_nodes.c, if the read has no locks; snapshot/quiet_reads.h */
    uint32_t under_way;
    uint32_t failures; /* how many calls have ended without a reply */
    struct ask **parts;
    uint32_t parts_len, parts_cap;
    struct request words; /* room for the words of the request that one part needs */
    uint8_t text[20];     /* a number as text, used as a word of the request */
    /* For several_nodes.c and everywhere.c. */
    bool lost;     /* for some keys, no node has replied */
    bool is_hasty; /* no key has MAX_WAIT_FULL */
    bool writes;
    bool is_cut_off;             /* ... because the joint node is out of reach */
    struct node_id cut_off_node; /* the last one that has answered PEER_CUT_OFF; it gets no extra time */
    bool plain;                  /* the session remembers the misses of this request: remote_misses.h */
    bool stores;                 /* it may fill keys that the session has missed */
    bool insists;                /* a key has a rule of herd-protect, so the request waits for its value */
    bool may_block_itself;       /* so the wait must hold up nothing; see remote_misses.h */
    struct tally *tally;         /* with `insists`: of the first rule that a key has */
    size_t mark;                 /* where the reply to this request begins in the client's output */
    const struct request *whole; /* set while the handler runs; NULL in a transaction */
    uint32_t first_key, step;    /* which words of it are keys */
    uint32_t at;                 /* the key whose reply is used next */
    uint32_t keys;               /* in a transaction: the end of the keys of the current request */
    uint16_t from[];             /* for each key, in the order of the request */
};

/* Returns the gather of the current request, or NULL. */
static inline struct gather *gather_of(const struct exec *x)
{
    return x->session->gather;
}
/* Creates a gather for `keys` keys, which all begin as FROM_OPEN, and for a request with `words` words. If
 * memory is short, it answers the client and returns NULL. */
struct gather *gather_new(struct exec *x, uint32_t keys, uint32_t words);
/* Gives the request its whole time again, for a further step. */
void gather_renew(const struct exec *x, struct gather *g);
/* Drops all parts, so that the request begins again. It gets new time only if no reply was lost. */
void gather_restart(const struct exec *x, struct gather *g);
/* Delays the next questions for a moment, or until the routes change. */
void gather_pause(struct gather *g, instant steady);

/* Adds a part for the member `to` of the worker's routes. Returns NULL if there are too many parts, or if
 * memory is short. */
struct ask *gather_part(struct exec *x, struct gather *g, uint16_t to);
/* Adds a part with a reply that has arrived in another way. Returns false if memory is short; the client's
 * connection is then closed. */
bool gather_add_reply(struct exec *x, struct gather *g, struct slice reply);
/* Adds a part that a round has sent with this ask, and that has ended in this way (request/round.h). If it
 * was lost, it is only asked again with `repeats`. Returns its index, or FROM_OPEN if memory is short; the
 * client's connection is then closed. */
uint16_t gather_adopt(struct exec *x, struct gather *g, const struct ask *sent, enum call_end end,
                      struct slice reply, bool repeats);
/* Returns where the reply for a key of this holder comes from: FROM_HERE, or the index of a part. Only parts
 * from index `round` on count; if there is none, a new one is added. Returns FROM_OPEN if no node serves the
 * key now, or if no part can be added. */
uint16_t gather_from(struct exec *x, struct gather *g, uint32_t round, uint16_t holder);
/* Returns false if a key must not go to this holder, because the request would lose its atomicity: see rule 7
 * of locks/locking.h. `from` is where the key has gone before. */
bool gather_admits(struct exec *x, struct gather *g, uint16_t from, uint16_t holder);
/* Returns true if `from` is a part that has a reply, waits for it, or must not be asked again. */
static inline bool gather_is_settled(const struct gather *g, uint16_t from)
{
    const struct ask *p = from < g->parts_len ? g->parts[from] : NULL;

    return p != NULL && (p->state != ASK_OPEN || (g->once && ask_is_lost(p)));
}
/* Sends a request for this part. If the call cannot be made, or not in time, the part stays ASK_OPEN. */
void gather_ask(struct exec *x, struct ask *part, const struct request *rq, uint8_t flags);
/* Drops the reply of a part because it cannot be used. The node will be asked again. */
void gather_again(struct ask *part);
/* Like gather_ask(), with the body of a TRANSACTION frame. */
void gather_ask_body(struct exec *x, struct ask *part, struct slice body);
/* Returns true if the request was made to wait for a reply. Returns false if all replies have arrived that
 * can arrive. If `open` is set, some replies are missing; false then also means that there is no time left
 * for them. */
bool gather_waits(struct exec *x, struct gather *g, bool open);

/* Like gather_waits(), for EXEC. While EXEC waits, the session leaves the state MULTI, because no request
 * may wait in this state. The queue of the transaction stays. */
bool gather_waits_in_multi(struct exec *x, struct gather *g, bool open);

/* Returns true if the replies are longer than the client's output may be. Its connection is then closed. */
bool gather_is_too_long(struct exec *x, const struct gather *g);
/* Sets x->gathered. Call it just before the handler runs. If the part of this node has to wait, too, its time
 * begins now. */
void gather_use(struct exec *x, struct gather *g);
/* Returns the first reply that is an error. Its length is 0 if there is none. */
struct slice gather_error(const struct gather *g);
/* Returns true if a living node was busy for too long. Its keys must then not be reported as missing. */
bool gather_is_busy(const struct gather *g);

/* Frees the gather, if there is one. plan.c calls this when a request was answered without its handler. */
void gather_end(struct session *session);
/* Returns how many bytes of memory the session's gather uses besides its parts. */
size_t gather_holds(const struct session *session, size_t *blobs);

#endif
