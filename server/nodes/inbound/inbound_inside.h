/* inbound_inside.h - what the files of inbound/ share: a link from another node, and its requests. */
#ifndef CORRAL_INBOUND_INSIDE_H
#define CORRAL_INBOUND_INSIDE_H

#include "server/base/table.h"
#include "server/nodes/inbound/pipeline_order.h"
#include "server/nodes/inbound/round_order.h"
#include "server/nodes/inbound/inbound.h"
#include "server/net/conn.h"
#include "server/nodes/remote/link/handshake.h"
#include "server/request/long_reads.h"

struct inbound_state {
    uint64_t inbound_keys; /* value of link_demands() at the last check */
    /* The links whose nodes have not proven their identity yet. */
    struct inbound *strangers;
    uint32_t strangers_len;
    struct remote_request *delayed; /* the oldest one is the first */
};

/* One incoming link. */
struct inbound {
    struct conn *link;
    /* until the other node has proven its identity; handshake.other is its id from then on */
    struct handshake handshake;
    uint64_t node; /* a number for the other node */
    bool greeted, proven;
    /* the key of this link was removed: begin no more requests */
    bool ends;
    struct inbound *next_stranger,
        *prev_stranger; /* in inbound_state.strangers, until the identity is proven */
    /* the remote request whose session executes the next frame */
    struct conn *spare;
    struct conn *waiting; /* requests that have to wait */
    uint32_t waiting_len;
    struct remote_request *lines;
    struct pipeline_order pipeline_order;
    struct round_order round_order;
    struct user *script_user; /* for frames.c: the user of the last script that has limited rights */
};

struct remote_request {
    struct conn conn; /* must be the first member, because conn_close() frees it */
    struct asked asked;
    bool answered;
    bool waits_here;  /* the asking node knows that the request waits at this node, not at a third one */
    bool yields;      /* it also knows that it may end this wait; see PEER_PARKED_YIELDS */
    bool is_recalled; /* a FORGET has arrived after the request was passed on */
    /* Waiting requests of the same client for the same key form a line. Only the first one has been
     * executed so far; the others wait for their turn. */
    uint64_t line; /* 0: the request has no client or no key, so it stands in no line */
    struct remote_request *before, *behind;
    bool stood_behind;
    UT_hash_handle hh;     /* for the last request of a line, in inbound->lines */
    struct long_read read; /* has a ticket while the request is in inbound_state.delayed */
    struct remote_request *next_delayed, *prev_delayed;
};

static inline struct remote_request *request_of(struct conn *c)
{
    return (struct remote_request *)c;
}

/* Makes sure that the link has a session for the next frame. Returns false if memory is short. */
bool inbound_needs_spare(struct inbound *inbound);
/* Returns the number of the line of a request: the same for all requests of one client for one key.
 * Returns 0 if the request has no client or no key, or was forwarded before. The last case matters while
 * slots move, when two nodes may each take the other for the holder: a request that comes back to a node
 * that has forwarded it must not wait there for itself. */
uint64_t inbound_line(const struct exec *x, const struct asked *asked, const struct entry *e);
/* Returns true if a request in the line of this one is waiting. */
bool inbound_has_line(const struct exec *x, const struct inbound *inbound, const struct asked *asked,
                      const struct entry *e);
/* Returns true if a third node may execute this request, so that it must not be reported as not executed.
 * What a BLPOP has taken there is put back instead. */
bool inbound_is_passed_on(const struct conn *request);
/* Closes a waiting request for which no element was taken (inbound_is_served()). The asking node learns that
 * it was not executed, unless it was passed on. */
void inbound_withdraw(struct conn *request);
/* Returns the waiting request with this id, or NULL. */
struct conn *inbound_find(const struct inbound *inbound, uint32_t id);
/* Lets a request wait, behind the other ones of its line. It must have been the spare request of the link. */
void inbound_enlist(struct inbound *inbound, struct conn *request, uint64_t line);

/* Returns the buffer for answers that the link sends after the turn. */
struct out *inbound_answers(struct conn *link);
uint64_t inbound_epoch(const struct worker *w);
void inbound_put_parked(struct out *out, struct conn *request, uint32_t ms);
/* Writes an answer without a reply. The status says why there is none. */
void inbound_put_status(struct out *out, const struct worker *w, const struct peer_header *asked,
                        enum peer_status status);
struct peer_header inbound_answer_header(const struct worker *w, const struct peer_header *asked);

/* ---- questions.c ---- */
enum { INBOUND_ANSWER_HEAD = PEER_HEADER + 1 };
/* Begins the frame of an answer. All that is appended from now on is the reply. */
void inbound_begin_answer(struct out *out);
/* Ends this frame. All that was appended since `mark` is the reply. */
void inbound_end_answer(struct worker *w, struct out *out, size_t mark, size_t pinned,
                        const struct asked *asked);
/* If this answer depends on a change that other nodes must be told first, keeps it until then
 * (net/withheld.h). The answer begins at the mark in the worker's `out`. Returns false if the link should be
 * closed. */
bool inbound_hold(struct worker *w, const struct inbound *inbound, const struct peer_header *asked,
                  size_t mark, size_t pins);
/* Returns true if the time of a request has passed. Its client has already been told that it failed, or
 * another node has executed it. */
bool inbound_is_late(struct worker *w, const struct peer_header *asked);
bool inbound_is_question(const struct peer_header *header);
/* Answers a question of the other node itself, not of a client. Returns false if the link should be closed.
 */
bool inbound_answer_node(struct worker *w, const struct inbound *inbound, const struct peer_header *header,
                         struct slice body);

/* Executes the requests of a bundle in x->session, and writes their answer. `first` is the index of the first
 * one in the batch. */
void inbound_run_bundle(struct worker *w, struct inbound *inbound, unsigned first);

/* Handles one frame of the handshake. Returns false if the link should be closed. */
bool inbound_greet(struct worker *w, struct inbound *inbound, const struct peer_header *header,
                   struct slice body);
/* Logs why a link is refused, and returns false. */
bool inbound_turn_away(struct worker *w, const struct conn *link, enum handshake_fault fault);

/* ---- delayed_reads.c ---- */
/* Returns true if this entry of the batch has to wait, as the link's spare request. */
bool inbound_delay(struct worker *w, struct inbound *inbound, const struct entry *e,
                   const struct asked *asked);
/* Call it when a request is executed again or closed. Returns false if it was not delayed. */
bool inbound_end_delay(struct conn *request);
/* Does the steps of one turn, and wakes the requests that are ready. */
void inbound_unpack(struct worker *w);

static inline bool inbound_is_delayed(struct conn *request)
{
    return request_of(request)->read.ticket != 0;
}

/* ---- frames.c ---- */
/* Call this when a waiting request is about to end without a reply. Returns true if an element was already
 * taken for it. This is then its reply, because the other node may still be able to send it to the client.
 * Otherwise no element will be taken any more. */
bool inbound_is_served(struct worker *w, struct session *s);

#endif
