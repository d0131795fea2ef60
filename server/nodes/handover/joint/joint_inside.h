/* joint_inside.h - what the files about the joint node share; see joint.h.
 *
 *   joint.c           finds out where keys are, and brings those of a request
 *   joint_question.c  questions between nodes, and the items in their answers
 *   joint_home.c      the other side: sends keys away, and takes them back
 *   joint_script.c    brings keys that a script, or SORT, has not declared
 *   joint_refusals.c  finds out that a home has lost its serving leases
 *   joint_tags.c      finds out which hash tags are still needed at the joint node
 *   read_ahead.c      adds the keys that the script will probably need next
 *   hosting.c         kept keys at the joint node, with the option standby
 *   joint_tidy.c      gives back what is not needed any more */
#ifndef CORRAL_JOINT_INSIDE_H
#define CORRAL_JOINT_INSIDE_H

#include "server/core/post.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/handover/wire_item.h"
#include "server/nodes/near/borrowed.h"
#include "server/nodes/remote/link/link.h"

/* The state of this module in each worker. */
struct joint_state {
    /* The current request, and joint_keys_version() when its keys were found here. */
    struct {
        const struct command *command;
        const struct request *request;
        uint64_t version;
        uint64_t tag; /* joint_common_tag() of a script or EXEC */
    } placed;
    bool has_brief_moves; /* when all slots were last served, some node lacked PEER_IS_AFTER_0_4 */
};

enum {
    JOINT_PROCESS_BYTES = 8,
    JOINT_LOOK_MS = 2,      /* between two looks for keys that are on their way */
    JOINT_FLUSH_MS = 50,    /* a flush that still waits for keys says so again within this time */
    JOINT_CONNECT_MS = 100, /* how long a request waits for new connections to other nodes */
    JOINT_MOVES_MS = 2500,  /* slots usually change their node within this time */
};

/* ---- joint_question.c ---- */

/* Removes a number from the beginning of the bytes. Returns false if it is not complete. */
bool joint_cut_number(struct slice *bytes, unsigned len, uint64_t *value);

/* A question to another node about some keys, and the names of these keys. */
struct question {
    struct question *next;
    struct worker *worker;
    post_address who; /* the request that needs the keys, or 0 */
    struct node_id to;
    uint16_t member;
    uint64_t settled; /* for wire_item_store() */
    bool ends_stays;  /* the answer to a BACK has ended the stay of some noted key */
    uint64_t host;    /* for a JOIN with kept keys: see hosting_for() */
    struct clock_sample sent;
    bool brings_loads; /* false if this node answers the question itself */
    bool failed;       /* memory was short */
    size_t len, cap;
    size_t guessed_len; /* the keys in these last bytes of the body are only read ahead */
    uint8_t *body;
};

/* `process` is the first field of the body. Returns NULL if memory is short. */
struct question *question_new(struct worker *w, uint16_t member, uint64_t process);
void question_free(struct question *q);
/* Returns room for so many bytes, and question_key() appends a key. They fail if memory is short. */
uint8_t *question_room(struct question *q, size_t more);
bool question_key(struct question *q, uint8_t db, struct slice name);
/* Appends a key to the question of the list that is for this home, or to a new one. */
void question_add(struct question **list, struct worker *w, uint16_t home, uint8_t db, struct slice name);
bool question_may_send(const struct question *q);
/* Sends a JOIN or BACK, which then belongs to the move. `options` needs no `arg`. Returns the number of the
 * move, or 0 if it could not be sent. */
uint64_t question_send(struct question *q, struct move_options options);
/* Sends a SPARED, and frees the question. */
void question_tell(struct question *q);

/* Stores an item that has arrived from another node; NULL: there is none. An older one with this key may be
 * left from an earlier time, in which this node served its slot. */
void joint_store_item(struct worker *w, const struct key *key, const struct wire_item *wire_item,
                      uint64_t settled);
/* Takes over the open loads of a key that has arrived, before it is served. */
void joint_take_loads(struct worker *w, const struct question *q, const struct key *key,
                      const struct wire_item_trip *trip, instant written);
/* Counts a key whose item, if it had one, is lost, and notes this for CORRAL WHY. */
void joint_note_lost(struct worker *w, const struct key *key);
/* Reads what another node has sent for one key. `written` is that of the answer, and the times of the wire
 * item count from w->now. Returns false if the answer is malformed. */
bool joint_cut_item(struct worker *w, struct slice *bytes, const struct call_answer *answer,
                    const struct key *key, enum taken_what *what, struct wire_item *wire_item);
/* Removes the next key from the body of a BACK. */
bool joint_cut_back(struct slice *keys, uint64_t *number, uint8_t *db, struct slice *name);
/* Returns true if a script has paused and has perhaps changed a key. */
bool joint_is_busy(const struct worker *w);
/* Closes the gate for this key, so that no other worker executes a request about it. */
void joint_begin_alone(struct worker *w, const struct key *key);

/* ---- joint.c ---- */

/* Returns false if some living node is known to lack these bits of enum peer_knows. */
bool joint_all_know(struct worker *w, uint64_t features);

/* The keys of a request that are searched, and the questions about those that are not here. */
struct search {
    struct exec *x;
    struct question *questions;
    bool all;
    bool lacks_room; /* this node has just had no room for one of them */
    bool now;        /* for a script that cannot wait */
};
void joint_look_for(void *search, struct slice name);
/* Adds a key to the question for its home, unless it is here or on its way. */
void joint_ask_for(struct search *s, uint16_t home, struct slice name);
/* Asks for the keys that are not here. `ahead` may be NULL. */
struct search joint_look_for_all(struct exec *x, const struct command *c, const struct request *rq,
                                 struct read_ahead *ahead);
/* Sends a JOIN, or ends it at once if that is impossible. Returns the number of its move, or 0. */
uint64_t joint_ask(struct question *q, enum move_priority priority);
/* Asks a home for a longer grant, if it ends soon. */
void joint_renew(struct worker *w, uint16_t home, const struct clock_sample *now);

/* ---- joint_home.c ---- */

/* Returns which node has a key that belongs to this node: ROUTE_HERE, a member, or ROUTE_NOBODY while the key
 * is on its way. */
uint16_t joint_place_of_away(struct worker *w, uint8_t db, struct slice name);
/* Asks for all keys that should come back. */
void joint_call_back(struct worker *w);
/* The same for noted keys if this node serves granule 0 itself. Call it between requests. */
void joint_call_back_here(struct worker *w);

/* ---- joint_refusals.c ---- */

/* Call it with the end of each JOIN. */
void joint_note_answer(struct worker *w, const struct question *q, enum call_end end);
/* For a script that waits for this member. Returns true if the member has refused keys for so long that it
 * must have lost its leases. The next late scripts then wait, so that they do not fail, too. */
bool joint_give_up_lapsed_home(const struct exec *x, uint16_t home);
/* Returns true if this is the joint node, no slots move, and a script has just failed because a home
 * refuses. Asks for the refused key now and then, to learn when the home has recovered. */
bool joint_probe_refusing_home(struct exec *x);

/* ---- joint_tags.c ---- */

/* Returns tag_hash_of() if it is the same for all keys of the request, or else 0. */
uint64_t joint_common_tag(struct exec *x, const struct command *c, const struct request *rq);
/* Notes which hash tags a joint request uses. Returns true if it must borrow nothing, because its tag is on
 * its way home. */
bool joint_holds_back(struct exec *x, const struct command *c, const struct request *rq);

/* ---- joint_tidy.c ---- */

/* Calls joint_note_lost() for the keys that this node has given up. */
void joint_report_lost(struct worker *w);

/* ---- joint_script.c ---- */

/* Returns true if this worker has just begun to connect to some node. */
bool joint_is_connecting(struct worker *w, int64_t max_ms);
/* Returns false while this worker connects to some node, or one of its links is about to be replaced. */
bool joint_has_links(struct worker *w);
bool joint_has_time(const struct exec *x);
/* Returns how long a request waits that is unlikely to get its keys, or 0 ms if it gets the usual time. */
span joint_short_wait(struct exec *x, const struct command *c, const struct request *rq);
/* Returns how long the request may wait in all. Nodes may keep joining and stopping for seconds, so unless
 * one has failed, cluster-forward-timeout begins again whenever slots move. */
span joint_max_wait(const struct exec *x);
/* Returns true if the request gets more time for a move. A home keeps the keys of a granule that is about to
 * move, and several such moves may follow each other. */
bool joint_waits_for_move(struct exec *x, const struct command *c, const struct request *rq);
/* A late script (locations/joint_keys.h) does not begin while it could not get its keys. Other scripts wait
 * only while a link ends. Returns true if the request waits. Call it before the gate, and again when the
 * request has become alone. */
bool joint_script_waits(struct exec *x, const struct command *c, const struct request *rq);

#endif
