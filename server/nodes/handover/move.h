/* move.h - the one way in which items go from one node to another.
 *
 * It does the job of Redis's MIGRATE. But the new node pulls the items, and a broken connection does not
 * leave it unclear which node has them.
 *
 * The *recipient* asks the *donor* for items with TAKE (handover.h), JOIN or BACK (joint.h). Such a question
 * and its answer are a *move*. This module wraps the question into a MOVE, and adds these rules:
 *
 * 1. The recipient says how much room it has for unevictable items (store/eviction/moved.h). The donor sends
 *    no more than that. An item without room stays where it is.
 * 2. The recipient stores each unevictable item that it gets, whatever keep-memory says, and evicts other
 *    items for it. If several donors use the same room at the same moment, the recipient exceeds its limit.
 * 3. The donor keeps its answer until the recipient has confirmed it (reply_cache.h). If a link breaks, the
 *    recipient repeats the question and gets the same answer. For the callers, that is only an answer that
 *    comes late. The one exception is in hosting_may_repeat().
 * 4. A move ends without its items only if one of the nodes fails. In a plain cache, or with a donor of
 *    0.4.0, it also ends if they cannot talk for a minute. The recipient then tells the donor before it
 *    confirms later answers, so that a drain can report the loss. The donor sets unevictable items aside.
 * 5. An item keeps its rank.
 *
 * 6. If both nodes have the option standby, the donor also *retains* kept items until the recipient's standby
 *    has them (retention.h). The parts in brackets exist only then, and the highest bit of the kind says so.
 * 7. The open loads of a key, and the age of a lock, move with it (herd/moves/). A donor of 0.4.0 sends them
 *    only if the next two bits of the kind are set.
 *
 * A question without keys is sent bare, and none of these rules holds for it.
 *
 * Numbers are little-endian, and the number in front of each field is its length in bytes:
 *   MOVE   8 process of the recipient   8 floor   8 number   8 bytes of room   1 kind
 *          [8 uncertain   8 host]
 *          the body of that kind. A TAKE has the boots of the donor in place of the host
 *          answer: 4 milliseconds since it was first written   1 enum move_flags   [4 fence count]
 *          the answer of that kind
 *   A MOVE that only confirms earlier answers: 8 process   8 floor   [8 uncertain]   answer: [4 fence count]
 *   A MOVE that gives up the answer at the floor: 8 process   8 floor   1 zero. 0.4.0 refuses it
 *   Each key of these answers has one byte: enum taken_what, TAKEN_UNEVICTABLE, TAKEN_NOTED, and the rank in
 *   the upper half.
 *   After TAKEN_WIRE_ITEM, a wire item (wire_item.h) follows.
 *   A key with loads ends with: 1 TAKEN_LOADS   4 length of the rest   its name (key_names.h)   the record */
#ifndef CORRAL_MOVE_H
#define CORRAL_MOVE_H

#include "server/core/node_question.h"
#include "server/core/state.h"
#include "server/nodes/handover/wire_item.h"
#include "server/nodes/handover/reply_cache.h"
#include "server/nodes/remote/link/call.h"

struct node_process;
struct moves;

/* NULL when memory is short. */
struct moves *moves_new(void);
void moves_free(struct moves **moves);

enum taken_what {
    TAKEN_NONE, /* there is no item */
    TAKEN_WIRE_ITEM,
    TAKEN_LATER,  /* ask again */
    TAKEN_NO_ROOM /* the item is larger than the recipient's room; only in a MOVE */
};

enum move_flags {
    MOVE_PACKS = 1,   /* the donor packs its values */
    MOVE_REFUSED = 2, /* like PEER_NOT_MINE, but final: a repeated question is refused, too */
    MOVE_RETAINS = 4,
    /* The answer could not wait for the invalidations and events of its keys, so their writers must. */
    MOVE_UNDELIVERED = 8
};

/* Sets MOVE_UNDELIVERED in an answer to a MOVE with items, which begins at this place. */
void move_mark_undelivered(struct out *answer, size_t at);

/* ---- the recipient: move_take.c ---- */

/* How much of the store's overdraft (overdraft.h) a move may use, in eighths. From a quarter on, the store
 * refuses some scripts, and from a half on all of them. */
enum move_priority {
    PRIORITY_BACKGROUND = 1,
    PRIORITY_REQUEST = 3,
    PRIORITY_CRITICAL = 8 /* without the item, a granule cannot move on, or a script cannot finish */
};

struct move_options {
    enum peer_kind kind;
    enum move_priority priority;
    uint64_t host;   /* for a JOIN: see hosting_for() */
    bool is_awaited; /* see PEER_AWAITED */
    bool bare;       /* the answer has no items, so it may be lost */
    /* Stores the items. It is called exactly once, also if the move fails, and within a batch. The worker
     * need not be the one that has begun the move. CALL_BUSY: the donor lives, but its answer is lost. */
    void (*store)(struct worker *worker, void *arg, const struct call_answer *answer);
    /* Called afterwards by the worker that has begun the move: between two batches, or within move_await().
     */
    void (*done)(void *arg);
    void *arg;
};

/* Begins a move, within a batch. The body is copied. Returns the number of the move, or 0 if memory is short.
 * The callbacks are never called from within this function. */
uint64_t move_begin(struct worker *w, uint16_t donor, struct slice body, const struct move_options *options);
/* Repeats questions, and confirms answers. Each worker calls it regularly. */
void move_tick(struct worker *w);
/* Returns the highest fence count that this donor has sent since this node last had nothing to pull. */
uint32_t move_fence_count_of(struct server *server, const struct node_process *donor);
void move_forget_fence_counts(struct server *server);
/* move_has_committed() returns true if this node's standby has the items of all TAKEs to this donor, up to a
 * number that move_last_number() has returned. */
uint64_t move_last_number(struct server *server);
bool move_has_committed(struct server *server, const struct node_id *donor, uint64_t last);
/* No move so far is confirmed any more, so their notes of arrival stay. */
void move_mark_all_uncertain(struct server *server);
/* Ends the moves of a worker that has no links any more. */
void move_end_all(struct worker *w);

/* These two are for a script that runs alone. The first one returns the number of a move of any worker that
 * is going to bring this key, or 0. The second one gets its answer on the spot. It returns false if that is
 * not possible within this time. */
uint64_t move_that_brings(struct worker *w, enum peer_kind kind, const struct key *key);
bool move_await(struct worker *w, uint64_t number, int64_t max_ms);

/* These five let a cluster scan (cluster_scan.h) find a moment at which no item is on its way. */

/* Returns a number that rises before this node asks for items, and before it gives some away. */
uint64_t move_activity(const struct server *server);
/* Returns true if items may be on their way to this node. The moves that ask the node `except` do not count,
 * unless that is NULL. Their numbers are appended to `numbers` instead, with 8 bytes each. */
bool move_is_open(struct server *server, const struct node_id *except, struct out *numbers);
/* Returns true if this node has answered such a move. */
bool move_was_answered(struct server *server, struct cached_reply_id id);
/* Delays new moves for this time. No move waits for more than one pause, and a script for none. */
void move_pause(struct worker *w, span time);
/* Like move_await(), for all moves that have been sent. */
void move_await_all(struct worker *w, int64_t max_ms);

/* Removes what an answer says about one key from `bytes`, the rest of the answer. The times of
 * the wire item then count from w->now. Returns false if the answer is malformed. The caller compares the
 * item's key with the one that it has asked for. wire_item->trip is also set if there is no item. */
bool move_cut_item(struct worker *w, struct slice *bytes, const struct call_answer *answer,
                   enum taken_what *what, struct wire_item *wire_item);
/* Returns the key and the record of the loads that came with it, or false if none came. */
bool move_open_loads(struct worker *w, const struct wire_item_trip *trip, struct key *key,
                     struct slice *record);
/* Stores an item like wire_item_store(). If that fails, notes the loss and returns false. */
bool move_store_item(struct worker *w, const struct wire_item *wire_item, uint64_t settled,
                     const _Atomic bool *refused);

/* Returns how many bytes of unevictable items this node can take. */
uint64_t move_room(struct server *server, enum move_priority priority);
/* Notes that a key has stayed at another node, because this one has no room. If a request has asked for it,
 * move_lacks_room() then returns true for a moment. */
void move_note_no_room(struct worker *w, uint64_t hash, bool for_request);
bool move_lacks_room(const struct worker *w, uint64_t hash);
/* Returns false if the room has only just run out. The buffers of earlier moves may take it, or still count
 * until the heap is measured again. */
bool move_stays_full(const struct exec *x);
/* Replies to a request that needs such a key. */
void move_refuse(struct exec *x, const struct request *rq);

/* ---- the donor: move_give.c ---- */

/* What the recipient of the current question has room for. It is part of struct node_question. */
struct move_terms {
    uint64_t room;                 /* what it has said, without the items of this answer */
    uint64_t on_the_way;           /* bytes of earlier answers, which it may have counted or not */
    struct cached_reply_load load; /* of this answer */
    bool is_sent;  /* to another node, so it has loads and ages, and may refer to large values */
    size_t pinned; /* bytes of its large values */
    bool retains;  /* both nodes have the option standby, and the next fields are set */
    uint64_t process, move, host; /* of the question */
};

/* Writes what the answer says about one key, and takes its item out of the store. `begun` is the length of
 * the output before the first key of this answer. Returns true unless the item stays. */
bool move_give(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
               size_t begun);
/* The same, but the key is retained even if it has no item, and the answer says that it is noted. */
bool move_give_noted(struct worker *w, const struct node_question *q, const struct key *key, struct out *out,
                     size_t begun);
/* The same for a key that is retained already. */
bool move_give_retained(struct worker *w, const struct node_question *q, const struct key *key,
                        struct out *out, size_t begun);
/* Answers a BACK for a guest that has never arrived. */
void move_give_never(struct out *out);
/* Answers for a key whose item and loads this node should have, but has lost. */
void move_give_lost(struct worker *w, const struct node_question *q, const struct key *key, struct out *out);
/* Writes an answer without an item for one key. */
void move_give_no_item(const struct node_question *q, struct out *out, enum taken_what what);
/* Like TAKEN_LATER, but this may last. The other node sees `is_noted` in the trip. */
void move_give_cut_off(struct out *out);

/* For a node that stops. The first one returns true if it has yet to get or to send a confirmation, and the
 * second one if another node has lately had no room for an item of this one. */
bool move_is_unconfirmed(struct server *server);
bool move_was_refused(struct server *server);
/* Returns true if this node has lately had no room for an item. */
bool move_has_refused(struct server *server);
/* Returns true if some unevictable items exist only in answers to living nodes. */
bool move_has_last_copies(struct server *server);
/* Returns how many unevictable items have left the store, but were lost on their way during the drain, or are
 * still unconfirmed. Retained items do not count. */
uint64_t move_count_undelivered(struct server *server);
/* Sets the unconfirmed ones aside. Call it when the workers have ended. */
void move_set_undelivered_aside(struct server *server);

#endif
