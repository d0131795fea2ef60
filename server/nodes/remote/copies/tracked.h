/* tracked.h - client-side caching (CLIENT TRACKING) of keys that other nodes serve.
 *
 * A client that tracks keys reads such a key through this node. So this node tracks the key at its holder
 * (PEER_TRACKS), over the same link that carries the read, and remembers which client needs the invalidation
 * (push/tracking.h). For clients in BCAST mode, worker 0 sends their prefixes to all nodes.
 *
 * Rules:
 * 1. The holder notes the link before it reads the key. This node notes the client's interest before it reads
 *    anything more from the link.
 * 2. An invalidation may overtake the reply to the read. So before the reply is written, this node checks
 *    whether the interest is still noted. If not, the client gets the invalidation again, behind the reply.
 * 3. The declared keys of a script are treated in the same way. The holder lists the keys that scripts have
 *    really read in its answer, so that this node can note the others, too. If any invalidation has arrived
 *    in the meantime, it may have been for one of them, so the client gets theirs at once.
 * 4. For each link that is used for tracking, this node asks the other one four times in cluster-lease-ms
 *    whether it still tracks. If the link ends, or if the time in the last answer has passed, all keys
 *    become invalid. So no client keeps a copy longer than the holder may serve the key. This is
 *    repeated while a node has not confirmed the prefixes.
 * 5. Writers at the other node wait until this one confirms that its clients have the invalidations. This
 *    needs a much shorter lease (push/tracking_peers.h), so the questions of rule 4 come more often. */
#ifndef CORRAL_TRACKED_H
#define CORRAL_TRACKED_H

#include "server/base/timers.h"
#include "server/core/command.h"

struct asked;
struct entry;
struct receipt;
struct link;
struct links;

/* Call these before and after each pass through the stages, for a client that tracks keys and for a node that
 * asks for such a client. */
void tracked_before(struct exec *x, const struct entry *e);
void tracked_after(struct exec *x, const struct command *command, const struct request *rq);
/* A round is about to send this request before its turn (request/round.h). */
void tracked_before_sending(struct exec *x, const struct entry *e);
/* The reply will report keys of this request as missing, because their node has not answered. That node would
 * not report a change, so the client must not keep the misses. */
void tracked_unanswered(struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if the client has sent CLIENT TRACKING ON OPTIN. */
bool tracked_is_opt_in(const struct session *session);
/* Appends the keys that scripts have read to the answer for another node, and ends the request. */
void tracked_put_reads(struct session *session, struct asked *asked, struct out *out);
/* The answer of another node has brought such a list. */
void tracked_take_reads(struct session *session, struct slice reads);
/* Returns the flags to send with the request. */
uint8_t tracked_flags(const struct exec *x, const struct session *session);

/* A request with PEER_TRACKS is about to use this link. */
void tracked_begin(struct link *link);
/* This node serves keys of another one as the joint node. If that home is lost, it or its successor may give
 * the keys up and take new values, so rule 4 applies to its link. */
void tracked_rely_on(struct worker *worker, uint16_t home);
/* Handles an INVALID frame that has arrived on this link. Returns false if it is malformed. */
bool tracked_heard(struct link *link, struct slice body);
/* Handles a RELAYED frame. */
void tracked_is_relayed(struct link *link, span lease);
/* No more invalidations will arrive on this link. */
void tracked_lost(struct link *link);
/* The connection of this link has been made, or has ended. */
void tracked_up(struct link *link);
void tracked_down(struct link *link);
/* Returns a receipt that stays open until the messages that the member has sent so far have arrived, or NULL
 * if memory is short. The caller gets no pin. */
struct receipt *tracked_await_delivery(struct worker *worker, uint16_t member);
/* Call it in each turn of the worker. */
void tracked_turn(struct links *links);
void tracked_end(struct links *links);

/* The state of this module in each worker. */
struct tracked_state {
    uint64_t heard;                 /* number of INVALID frames so far */
    uint64_t prefixes, followed_by; /* versions of the prefixes and of the routes at the last check */
    bool watch;                     /* some links had to be asked at the last check */
    instant look_at;
    struct timer timer; /* wakes the worker then */
    bool confirms;      /* there are unconfirmed invalidations */
    /* Of the invalidations for lost links, until they have arrived; and when the first of their leases ends.
     */
    struct receipt *lost;
    instant lost_until;
};

#endif
