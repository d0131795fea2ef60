/* ask.h - one question that this node sends to another one for a client, and the answer.
 *
 * The question is a request, a transaction, or a *bundle*: several requests of a pipeline in one frame. An
 * ask only notes what has happened to its question. Its owner decides whether to send it again: forward.h for
 * requests that one node executes, and gather/gather.h for those that need several nodes. */
#ifndef CORRAL_ASK_H
#define CORRAL_ASK_H

#include "server/core/out.h"
#include "server/nodes/remote/link/call.h"
#include "server/options/options.h"

enum ask_state {
    ASK_OPEN, /* not sent yet, or the call has ended without a reply: `end` says why */
    ASK_SENT,
    ASK_ANSWERED,
    ASK_GONE /* not asked any more, for example because the node has left the cluster */
};

enum { ASK_LARGE_BYTES = 16 * 1024 /* from this size on, a reply is not copied */ };

struct ask {
    struct session *session;
    /* Called when the call has ended, and when the other node reports that the request has to wait there. */
    void (*changed)(struct ask *ask);
    struct call *call; /* set in the state ASK_SENT */
    enum ask_state state;
    enum call_end end; /* of the last call */
    /* Set in the state ASK_ANSWERED. The bytes are in `room`, in `blob`, or in allocated memory. */
    struct slice reply;
    struct slice left; /* the part of the reply that the owner has not used yet */
    struct blob *blob;
    uint16_t users;   /* how many requests need this ask */
    uint16_t parts;   /* how many replies were cut off `left`, if the question is a bundle */
    uint16_t node;    /* to which it was last sent: an index in the routes with this `version` */
    uint16_t tries;   /* how often it has failed */
    bool repeats;     /* it may be executed twice */
    bool lost;        /* a node may have executed it, although no reply has arrived */
    bool cut_off;     /* it was handed back with PEER_CUT_OFF, or while slots have long had no holder */
    bool waits_there; /* it has to wait at the other node, perhaps for a long time */
    bool hurried;     /* this node has asked the other one not to wait any longer */
    bool through;     /* it was sent by a detour (link/detour.h) */
    bool with_text;   /* the other node did not know the script, so its text is sent too */
    bool is_poll;     /* it is sent again and again, so a wait moves the deadline only by its own length */
    uint64_t version;
    instant began;     /* only set by queue.c */
    instant deadline;  /* no node may begin to execute it after this time. It moves if the request waits */
    instant last;      /* the latest deadline if the other node is busy; ms 0: it was not found busy */
    instant look;      /* when to send it again if the routes stay the same */
    uint64_t tickets;  /* for the part of a multi-get, see near_find_part() */
    struct node_id to; /* only set in a gather or a round */
    uint8_t room[128];
};

/* Returns an open ask with one user, or NULL if memory is short. Its memory counts for the session. */
struct ask *ask_new(struct session *session, instant deadline, void (*changed)(struct ask *ask));
/* Frees the ask if this was its last user. A call that is under way is forgotten. */
void ask_release(struct ask *ask);

/* Returns the options for a call with this question. Call ask_sent() with the call, which may be NULL. */
struct call_options ask_options(const struct exec *x, struct ask *ask, enum peer_kind kind);
void ask_sent(const struct exec *x, struct ask *ask, uint16_t node, struct call *call);
/* Returns the client that waits for this call, or NULL if it is not the call of an ask. */
struct session *ask_client_of(const struct call *call);
/* Notes that the question could not be sent, so that the next attempt comes after a pause. */
void ask_later(struct ask *ask, instant steady);
/* Returns true if all nodes of the cluster are stopping, so no node will take over the keys of another. */
bool ask_all_nodes_stop(const struct exec *x);
/* Returns the deadline of a request that begins now. One of another node gets only the time that is left. */
instant ask_deadline(const struct exec *x);
/* Returns when the wait began that ends at this deadline. */
static inline instant ask_wait_began(const struct options *o, instant deadline)
{
    return after(deadline, (span){-option_live(o, cluster_forward_timeout)});
}

/* Answers the ask with a copy of these bytes. Returns false if memory is short. */
bool ask_answer(struct ask *ask, struct slice reply);
/* The same for a part of another ask's reply. A large one is not copied. */
bool ask_share_answer(struct ask *ask, const struct ask *other, struct slice reply);
/* Drops the reply because it cannot be used. The ask is open again. */
void ask_again(struct ask *ask);

/* Returns true if the other node has replied that the key is unavailable, or that a script keeps it busy. */
bool ask_has_failed_there(const struct ask *ask);

/* Returns true if the last call may have been executed, although its reply has not arrived. */
static inline bool ask_is_lost(const struct ask *ask)
{
    return ask->end == CALL_LOST || ask->end == CALL_BUSY;
}

/* Appends these bytes of the reply to a client's output. */
static inline void ask_put(const struct ask *ask, struct slice bytes, struct out *out)
{
    if (ask->blob == NULL || bytes.len < ASK_LARGE_BYTES) {
        out_append(out, bytes.data, bytes.len);
        return;
    }
    blob_pin(ask->blob);
    out_blob(out, ask->blob, bytes);
}

#endif
