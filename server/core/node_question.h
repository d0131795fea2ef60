/* node_question.h - a question that another node asks on its own behalf, and not for a client: it wants
 * items, copies, or news about changes. protocol/messages.def has a row for each kind. */
#ifndef CORRAL_NODE_QUESTION_H
#define CORRAL_NODE_QUESTION_H

#include "cluster/node_id.h"
#include "protocol/peer.h"
#include "server/base/clock.h"
#include "server/core/out.h"

struct gate_keys;
struct move_terms;
struct session;
struct worker;

struct node_question {
    const struct node_id *from; /* the node that asks */
    uint16_t member;            /* its index in the worker's routes; only set within a batch */
    struct session *link;       /* the connection over which the question came */
    const struct peer_header *header;
    struct slice body;
    /* When this node began to write the answer, by the clock of items and by the steady clock; only set
     * within a batch. The answer carries this time, so the times of all its items must count from here. */
    instant began, began_steady;
    uint32_t fence_count;     /* server->fence_count before the answer was begun */
    struct move_terms *terms; /* if the question is inside of a MOVE (nodes/handover/move.h); else NULL */
};

/* Writes the body of the answer. If the result is not PEER_OK, the answer has no body. */
typedef enum peer_status node_question_serve(struct worker *worker, const struct node_question *question,
                                             struct out *out);
/* Returns true if the question concerns one of these keys. */
typedef bool node_question_is_about(const struct worker *worker, const struct node_question *question,
                                    const struct gate_keys *keys);

#define MESSAGE(name, kind, needs, serve, ...) node_question_serve serve;
#include "protocol/messages.def"
node_question_is_about handover_take_is_about, joint_is_about, lend_is_about, move_is_about;

#endif
