/* queue.h - the requests of a client that are under way at other nodes, in their order: `session->queue`.
 *
 * The queue has the requests of one *round*: a request for another node, and those of its batch that were
 * sent or executed together with it (request/round.h). The next round begins when the queue is empty. When it
 * is a request's turn, its reply is appended to the client's output. If the reply is not here yet, the
 * connection waits (PARK_CALL). */
#ifndef CORRAL_REMOTE_QUEUE_H
#define CORRAL_REMOTE_QUEUE_H

#include "server/core/batch.h"
#include "server/core/state.h"
#include "server/nodes/remote/ask/ask.h"
#include "server/nodes/remote/copies/near.h"
#include "server/nodes/remote/ask/put_back.h"
#include "server/nodes/remote/ask/remote_misses.h"

/* What a few requests need when they end. */
struct forward_extras {
    enum put_back puts_back; /* where to put an element back if the client disconnects */
    struct near_read near;   /* if it has a ticket, the reply may also answer other clients */
    bool reads, has_miss;    /* has_miss: `miss` is set */
    struct remote_miss miss;
};

enum __attribute__((packed)) forward_kind {
    FORWARD_REQUEST,
    FORWARD_PART,       /* the keys of a request that one node has. Its other parts are next to it */
    FORWARD_TRANSACTION /* all requests from MULTI to EXEC */
};

/* A request in the queue: its place in the client's input, and its ask, which a bundle shares. */
struct forward {
    uint64_t begins, ends;
    const struct command *row;
    struct ask *ask;
    struct forward_extras *extras; /* usually NULL */
    uint16_t nth;                  /* its number in a bundle, counted from 1; 0: the ask is its own */
    bool of_one_key;               /* see struct plan */
    enum forward_kind kind;
    /* Only set in a round: the steps of the whole request, and whether it may change their keys. */
    uint16_t steps_at, steps_end;
    bool writes;
    /* It was not sent, and only has its place reserved (rule 4 of request/round.h). Its ask is never used. */
    bool is_deferred;
};

enum { STEP_NO_PLACE = UINT16_MAX, STEP_ANY_KEY = 0 /* the hash for rule 9 of request/round.h */ };

/* One key of a request in a round. */
struct step {
    uint64_t hash;
    uint16_t node;          /* that served the key when the round began */
    uint16_t place;         /* in the queue; STEP_NO_PLACE: the key is left for the request's turn */
    uint16_t chain;         /* 1 + the previous step in the same bucket of the round's hash table, or 0 */
    bool is_open_write : 1; /* it is a write that pushes wait for, and may not have been executed yet */
    bool limits_key : 1;    /* it removes members, or changes a TTL */
    bool is_pushed_to : 1;  /* its key is that of a push */
};

struct queue {
    unsigned at, len, cap; /* of[at] is the first request, and of[len - 1] the last */
    unsigned sent;         /* how many asks have no answer yet, while `holds` is set */
    bool holds;            /* see queue_hold() */
    bool resend_failed;    /* a request was left out even at its turn, so parts are not bundled again */
    struct ask *front;     /* the replies to earlier requests that queue_hold() keeps, or NULL */
    struct step *steps;    /* in the order of the requests; owned */
    unsigned steps_len, steps_cap;
    struct quiet_read *quiet; /* until the replies of a round without locks are validated; owned */
    uint64_t told;            /* for copies/tracked.c: tracking_state.told when the round was sent */
    uint64_t resumed_at;      /* the end of the last request at whose turn others were sent again */
    struct forward of[];
};

/* Returns the position of byte `at` of the current input in all bytes that the client has sent. */
static inline uint64_t queue_place(const struct session *s, size_t at)
{
    return s->position + at;
}

/* Returns the first request of the queue, or NULL. */
static inline struct forward *queue_first(const struct session *s)
{
    return s->queue != NULL ? &s->queue->of[s->queue->at] : NULL;
}

/* Returns the first request of the queue. If it has parts, returns the first one that is under way, if any.
 */
static inline const struct forward *queue_awaited(const struct queue *q)
{
    const struct forward *first = &q->of[q->at];

    for (const struct forward *f = first; f < &q->of[q->len] && f->ends == first->ends; f++) {
        if (f->ask->state == ASK_SENT)
            return f;
    }
    return first;
}

/* Returns true if no stage would refuse or delay a request that the user has the right to send, and the
 * session has no further modes than these. */
static inline bool queue_is_open(const struct exec *x, unsigned session_modes, unsigned more_modes)
{
    const struct session *s = x->session;
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);

    return s->authenticated && !s->redirects &&
           (s->modes & ~(SESSION_NO_TOUCH | SESSION_LIMITED | session_modes)) == 0 &&
           !(modes & (SERVER_PAUSED | SERVER_USERS | SERVER_BUSY | SERVER_BEHIND | more_modes));
}

/* Like queue_is_plain(), for a caller that checks the rights of the user itself. */
static inline bool queue_is_plain_if_permitted(const struct exec *x, unsigned more_modes)
{
    return x->session->replies == REPLY_ON && queue_is_open(x, 0, more_modes);
}

/* Returns true if no mode of the session or the server changes how requests are executed or answered. */
static inline bool queue_is_plain(const struct exec *x, unsigned more_modes)
{
    return !(x->session->modes & SESSION_LIMITED) && queue_is_plain_if_permitted(x, more_modes);
}

/* Returns true if the request must not wait for an event at another node any longer, because of its timeout,
 * because its client does not want this any more, or because this node stops. */
static inline bool queue_is_in_a_hurry(const struct worker *w, const struct session *s,
                                       const struct command *c)
{
    return session_waits_no_more(s) || ((c->flags & CMD_BLOCKING) && w->finishing);
}

/* ---- adding ---- */

/* Returns an open ask for the queue, or NULL if memory is short. */
struct ask *queue_ask(const struct exec *x);
/* Begins a queue or enlarges it, which moves its places. Returns false if memory is short. */
bool queue_grow(struct exec *x, unsigned cap);
/* Takes over the steps of the round, which has filled the queue. */
void queue_keep_steps(struct session *s, struct step *steps, unsigned len, unsigned cap);
/* Fills in the place `f` for a request. It takes over one user of the ask. */
static inline struct forward *queue_set(const struct session *s, struct forward *f, const struct entry *e,
                                        struct ask *ask)
{
    *f = (struct forward){.begins = queue_place(s, e->begin),
                          .ends = queue_place(s, e->end),
                          .row = e->command,
                          .ask = ask,
                          .of_one_key = true};
    return f;
}
/* Adds the client's next request, with an open ask of its own. Returns NULL if memory is short. */
struct forward *queue_add_first(struct exec *x, const struct entry *e);

/* ---- replies ---- */

/* With `quiet`: call it before any reply is used. Returns false if the client waits for the verdict. If the
 * replies are invalid, the session has no queue afterwards, so its requests are executed again. */
bool queue_validate(struct exec *x);
/* Returns the place of the client's next request, or NULL if it is not in the queue. If the request was in
 * a bundle and got no reply, it gets an ask of its own. If it was deferred, it leaves the queue. */
struct forward *queue_find(struct exec *x, const struct entry *e);
/* Returns how a request that is not under way has ended. It need not be the first one. */
enum call_end queue_end_of(const struct forward *f);
/* The same for the first request. Also returns the reply, or what follows the status. */
enum call_end queue_reply(const struct session *s, struct slice *reply);
/* Returns true if a later request of the round may have changed a key of the first one. A read that is sent
 * again would see this change, and a write would undo it. But if both are writes whose replies were lost,
 * they can be sent again in their order. */
bool queue_is_overtaken(const struct queue *q);
/* If the reply to the first request has arrived, appends it to the output, removes the request, and returns
 * true. */
bool queue_give(struct exec *x);
/* Lets the client wait for the reply to the first request, or until it is time to ask again. */
void queue_wait(struct exec *x);
/* Returns true if the request is under way, and no stage has anything to do with it. The client then waits.
 */
bool queue_waits(struct exec *x, const struct entry *e);
/* Appends the replies that have arrived for the first requests of the input, without parsing these requests
 * again. Sets in->consumed to the end of the answered requests, and session->parked if the next one has to
 * wait. Call it only if the session has a queue. */
void queue_answer(struct worker *w, struct dispatch_input *in);
/* Call it when the client begins to wait for a round. The client then continues only when all nodes have
 * answered, or after a few milliseconds. So all replies of a pipeline usually leave in one packet, which
 * saves time in the kernel. If `with_output` is true, the replies in x->out wait, too. */
void queue_hold(struct exec *x, bool with_output);
/* Appends the replies that queue_hold() has taken from the output. The session must have a queue. */
void queue_put_held(struct session *s, struct out *out);
/* Returns true if the first request has to wait at the other node. This may take long. */
bool queue_waits_long(const struct session *session);

/* ---- removing ---- */

/* Removes the first request. */
void queue_pop(struct session *s);
/* Removes the request that ends at this position, if there is one, because its client gets an error. */
void queue_refuse(struct session *s, uint64_t ends);
/* Removes all requests, because the session ends, or because the client's input must not be executed any
 * more. */
void queue_leave(struct session *s);
/* This node has lost its right to serve keys during the batch. So the replies that it has written for the
 * requests of this round are worthless. */
void queue_void(struct session *s);

#endif
