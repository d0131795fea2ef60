/* locking_inside.h - what locking.c and lock_outage.c share. The rules are those of locking.h. */
#ifndef CORRAL_LOCKING_INSIDE_H
#define CORRAL_LOCKING_INSIDE_H

#include "server/base/check.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/nodes/remote/locks/locking.h"

enum {
    /* See rule 5. The coordinator may have no entry of its own while it waits in a queue, so the others must
     * not ask it about their locks before this time. */
    ACQUIRE_MS = KEY_LOCKS_ASK_MS * 4 / 5,
    SLOT_BYTES = 2,
};

/* Why an attempt has to end, from the mildest reason to the worst. */
enum setback {
    NO_SETBACK,
    NEEDS_OTHER_NODES,
    IS_TOO_EARLY,
    TOO_SLOW,
    NODE_IS_PAUSED,
    SLOTS_MOVE,
    KEY_IS_BLOCKED,
    NODE_IS_DOWN,
    NODE_IS_SILENT,
    NO_LOCKS, /* memory is short, or a node is of 0.4.0 */
    NODE_REFUSES
};

/* One node of the span. */
struct party {
    struct locking *locking;
    struct node_id id;
    uint16_t member; /* or ROUTE_HERE */
    enum { PARTY_OPEN, PARTY_ASKED, PARTY_BUSY, PARTY_GRANTED } state;
    enum setback setback;
    bool gets_all_keys;
    bool may_have_entry;
    bool awaits_intents; /* its last LOCK has left them out */
    struct call *call;
};

struct span_piece {
    uint64_t ends;
    size_t keys_end;
};

struct locking {
    struct session *session;
    enum { BEGINS_ATTEMPT, ACQUIRES, HAS_ENDED_ATTEMPTS } step;
    bool is_pipeline, was_fresh, writes, only_here, has_borrowed_key, has_hidden_key;
    bool lacks_intents; /* of some write. These four are for recovery.h */
    bool is_committed;  /* a frame has said so */
    bool has_failure;   /* a request has got no answer */
    bool is_abandoned;  /* its client is gone */
    /* Only for a pipeline. This node executes its own requests in their order: at their turn, or ahead of it.
     */
    uint64_t turns_until, ran_ahead_until;
    bool has_refusal; /* so the remaining intents must not be executed */
    /* Only for a single request: */
    bool runs_here;  /* this node has decided to execute its share, ... */
    bool waits_here; /* ... but the request still waits */
    bool is_transaction, only_deletes;
    bool may_miss;          /* its reply can report any key as missing */
    bool validates_itself;  /* it is a snapshot */
    bool can_restart;       /* see LOCK_CAN_RESTART */
    bool unlocks_early;     /* see rule 9 */
    bool omits_unserved;    /* like `omitted`, for keys without a holder */
    bool is_refused;        /* see locking_refuses() */
    uint16_t behind_detour; /* see locking_detour() */

    uint64_t ends, ends_if_borrowed; /* the latter is 0 while there is no request that needs homes */
    struct out keys;                 /* each with its slot, and then as in a LOCK */
    struct out pieces;    /* a struct span_piece for each request or transaction, from the first write on */
    struct out borrowers; /* the marks of the nodes that have to get all keys */
    struct out omitted;   /* the marks of the nodes that a read leaves out */
    struct out texts;     /* a mark for each script whose text goes to a node */
    struct out refusal;   /* with NODE_REFUSES: the error */
    instant began, again;
    instant moves_since;  /* ms 0: the last attempt has met no moving slot */
    instant outage_since; /* ms 0: no attempt has met an unavailable node */
    unsigned slow_attempts;
    size_t intents_bytes; /* in `keys` */
    /* Long intents are not sent with each attempt. If a LOCK was in vain, they wait until all nodes have
     * granted their locks. */
    bool defers_intents;
    /* The current attempt: */
    uint64_t own_mark, token, version;
    instant locks_since; /* when it began to collect the locks that it has */
    instant until;       /* when its locks end */
    enum setback setback;
    bool has_queued;
    unsigned queue; /* the party at which it has last waited, while it keeps its place or lock there */
    unsigned under_way, parties_len;
    struct party *parties; /* in the order of their ids */
};

/* Cuts off the next key, and returns its home. */
static inline uint16_t cut_key(const struct routes *routes, struct slice *keys, struct share_key *key)
{
    unsigned slot = (unsigned)number_get(keys->data, SLOT_BYTES);

    *keys = (struct slice){keys->data + SLOT_BYTES, keys->len - SLOT_BYTES};
    CHECK(share_key_cut(keys, key));
    return routes_holder(routes, slot);
}

/* If a span ends early because of a borrowed key, its intents would reach too far. */
static inline bool has_intents(const struct locking *l)
{
    return l->writes && !l->lacks_intents && !(l->has_borrowed_key && l->ends_if_borrowed != 0);
}

static inline bool has_mark(const struct out *marks, uint64_t mark)
{
    size_t at = 0;

    while (at < marks->len && memcmp(marks->data + at, &mark, sizeof mark) != 0)
        at += sizeof mark;
    return at < marks->len;
}

static inline bool is_borrower(const struct locking *l, uint64_t mark)
{
    return has_mark(&l->borrowers, mark);
}

/* A write does not give up a path that is only slow or lossy. A pipeline loses nothing without locks. */
static inline bool is_patient(const struct locking *l)
{
    return l->writes && !l->is_pipeline;
}

/* ---- lock_outage.c ---- */

/* Returns false if the span goes on without locks when a node is unavailable. */
bool lock_outage_needs_locks(const struct exec *x, const struct locking *l);
/* Call it when an attempt has met an unavailable node or key. Returns true if there is another attempt. */
bool lock_outage_goes_on(struct exec *x, struct locking *l);
/* Returns true if some keys may be at nodes where they are not locked. */
bool lock_outage_has_gaps(const struct routes *r, const struct locking *l);

#endif
