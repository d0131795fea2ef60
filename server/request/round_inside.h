/* round_inside.h - what the files of a round share. The rules are those of round.h. */
#ifndef CORRAL_ROUND_INSIDE_H
#define CORRAL_ROUND_INSIDE_H

#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"
#include "server/request/round.h"

enum {
    ROUND_KEYS = 4096,
    ROUND_NODES = 64,
    ROUND_BUCKETS = 512,
    ROUND_PART_WORDS = 512, /* a request with several keys and more words ends the round */
    BUNDLED_BYTES = 4096    /* a longer write is sent by itself, because the store may keep its memory */
};

/* Another node, and what the round sends to it. */
struct target {
    uint16_t node;
    bool keeps_order; /* among all frames of the round. Otherwise see rule 6 */
    bool takes_bundles;
    bool has_frames; /* some were sent */
    bool is_closed;  /* nothing more may be sent */
    /* The bundle that is not sent yet: */
    struct ask *bundle;
    struct out body;
    bool writes, is_patient;
    const struct entry *last; /* its latest request, which has this place in the queue */
    unsigned last_place;
};

enum round_reach {
    REACH_UNKNOWN, /* until the first request is sent */
    REACHES_ONE_NODE,
    REACHES_SPAN,
    REACHES_QUIET_KEYS, /* it only reads, and is validated afterwards */
    REACHES_ALL_NODES,
    WAITS_FOR_LOCKS
};

/* While requests are being sent. Nothing in it outlasts the batch, except for the steps. */
struct round {
    struct exec *x;
    unsigned modes;
    const struct entry *first;
    enum round_reach reach;   /* see rule 8 */
    struct quiet_read *quiet; /* with REACHES_QUIET_KEYS, until the queue gets it */
    struct step *steps;
    unsigned steps_len, steps_cap;
    unsigned steps_at, steps_end; /* those of the current request */
    unsigned first_open;          /* no step before this one is an open write */
    /* The replies that this node has written are behind this mark of the output, in the form of an answer to
     * a bundle. `own` gets them in the end. */
    size_t mark;
    struct ask *own;
    struct ask *deferred; /* shared by the deferred requests */
    bool runs, could_run; /* see rule 3: now, and when the round began */
    bool has_left_write;  /* for its turn at this node */
    /* See rule 1: it has a script; it has a transaction or a request with several keys. */
    bool has_script, has_several;
    bool several_write;   /* see rule 7: one of the latter writes */
    unsigned wholes_left; /* see rule 9 */
    unsigned targets_len;
    /* round_init() does not clear these: */
    struct target targets[ROUND_NODES];
    uint16_t buckets[ROUND_BUCKETS]; /* 1 + the latest step with such a hash, or 0 */
};

static inline void round_init(struct round *r, struct exec *x, const struct entry *first)
{
    memset(r, 0, offsetof(struct round, targets));
    r->x = x;
    r->first = first;
    r->wholes_left = x->session->whole_requests + 1u;
}

static inline struct forward *round_place(const struct round *r, unsigned place)
{
    return &r->x->session->queue->of[place];
}

/* ---- round.c ---- */

/* Returns true if the batch has this entry, which may be the next one to be parsed. */
bool round_has_entry(struct exec *x, const struct entry *e);
/* Returns true if the request is complete and permitted. It leaves before it has passed check_user. */
bool round_may_take(const struct exec *x, const struct entry *e);
/* Like key_holder(), but may guess that the joint node has the key (ask/borrowed_guesses.h). That node would
 * not pass a script on, but fetch its key, which the script's own span may have locked. */
static inline uint16_t round_holder(struct exec *x, struct entry *e, const struct key *key)
{
    struct worker *w = x->worker;
    uint16_t node = key_holder(w, key, entry_key_slot(e, key)), joint = w->routes.routes->holders[0];

    if (!borrowed_guesses_have(&w->links->borrowed_guesses, key->hash, x->steady) || node >= ROUTE_HERE ||
        joint >= ROUTE_HERE)
        return node;
    return command_is_script(e->command) || link_is_bad(links_find(w->links, joint)) ? node : joint;
}
/* Adds a step to the current request. *before becomes the place of the previous request for the key, unless
 * that has its reply or is left for its turn. Returns false if the round has to end before the request. */
bool round_add_step(struct round *r, const struct command *c, uint32_t flags, uint64_t hash, uint16_t node,
                    const struct forward **before);
/* Gives the current request a place in the queue, with the user that was last added to `ask`, which may be
 * NULL. It stands for the steps of this node. Earlier places may move. Returns NULL if it fails. */
struct forward *round_add(struct round *r, const struct entry *e, struct ask *ask, uint16_t node);
/* Answers the part for this node from near copies. Otherwise returns false, and sets *tickets as
 * near_find_part() does. */
bool round_copy_part(struct round *r, const struct entry *e, uint16_t node, const struct request *part,
                     uint64_t *tickets);
/* Returns true if the current request could overtake an earlier write if it were sent to `t` now.
 * Without `t`, it would be executed here. */
bool round_overtakes_write(struct round *r, const struct target *t, bool bundled);

/* Call it before the first request is taken. Returns false if it waits for locks. */
bool round_find_reach(struct round *r, struct entry *e);

/* ---- round_span.c ---- */

/* `e` is the client's next request. Locks the keys of the next ones if that saves round trips, or sets
 * r->quiet. */
enum round_reach round_choose_reach(struct round *r, struct entry *e);

/* Returns true for a read of one key whose reply may be dropped, so that a round needs no locks for it. */
bool round_may_repeat(struct exec *x, const struct entry *e);

/* ---- round_send.c ---- */

/* Returns NULL if the round has too many nodes. */
struct target *round_target(struct round *r, uint16_t node);
/* Returns true if a request with one key could go into the target's bundle, unless its extras forbid it. */
bool round_fits_bundle(const struct exec *x, const struct target *t, const struct entry *e);
/* Returns false if the request needs a frame of its own for a flag. Call it just before it is bundled. */
bool round_bundle_extras(struct exec *x, const struct target *t, const struct entry *e,
                         struct forward_extras *extras);
/* Returns the ask for the next request, with one more user. Returns NULL if nothing can be sent. */
struct ask *round_ask(struct round *r, struct target *t, bool bundled, uint32_t flags);
/* These send the place `f`, which has got such an ask. `rq` is the request or its part. */
void round_bundle(struct round *r, struct target *t, struct forward *f, const struct entry *e,
                  const struct request *rq);
void round_send_request(struct round *r, struct target *t, struct forward *f, const struct entry *e,
                        const struct key *key, uint8_t marks);
/* For other frames: call the first one for the options of the call, and the second one with the call. */
struct call_options round_options(struct round *r, const struct target *t, struct ask *a,
                                  enum peer_kind kind);
void round_sent(struct round *r, struct target *t, struct ask *a, bool writes, struct call *call);
/* Sends the target's bundle, if it has one. */
void round_flush(struct round *r, struct target *t);
/* Sends all bundles, and frees what the targets hold. */
void round_end_sending(struct round *r);

/* ---- round_several.c ---- */

/* Returns true for a request of which each node can get a part. */
bool round_has_parts(const struct entry *e);
/* Returns the EXEC of a transaction that has arrived completely, has only plain requests, and whose keys are
 * all at their home, *node. Returns NULL for any other. */
struct entry *round_find_exec(struct exec *x, struct entry *multi, uint16_t *node);
/* Takes a request with several keys, or the transaction that begins with `e`. Returns the last entry that it
 * has taken, or NULL if the round ends. */
struct entry *round_take_several(struct round *r, struct entry *e);
/* Sends a part or transaction again that was left out. Returns false if this is not possible now. */
bool round_resend_several(struct round *r, struct target *t, struct forward *f, struct entry *e);

/* ---- round_whole.c ---- */

/* Takes a request by rule 9. Returns false if the round ends. */
bool round_take_whole(struct round *r, struct entry *e);

/* Gives a place the ask that round_ask() has returned. Returns false if that is NULL. */
static inline bool round_replace_ask(struct forward *f, struct ask *ask)
{
    if (ask == NULL)
        return false;
    ask_release(f->ask);
    f->ask = ask;
    f->nth = 0;
    f->is_deferred = false;
    return true;
}

#endif
