/* move_inside.h - what move_take.c and move_give.c share; see move.h. */
#ifndef CORRAL_MOVE_INSIDE_H
#define CORRAL_MOVE_INSIDE_H

#include "server/nodes/handover/handover_inside.h"
#include "server/nodes/handover/move.h"
#include "server/nodes/handover/reply_cache.h"

enum { MOVE_RECEIPT = 16, MOVE_HEAD = 33, MOVE_ANSWER_HEAD = 5 }; /* bytes */
enum { MOVE_UNCERTAIN = 8, MOVE_HOST = 8, MOVE_FENCE_COUNT = 4 }; /* more bytes with MOVE_KIND_RETAINS */
enum { MOVE_GIVEN_UP = MOVE_RECEIPT + 1 }; /* bytes of a MOVE that gives up an answer */
enum { MOVE_KIND = 31, MOVE_KIND_AGES = 32, MOVE_KIND_LOADS = 64, MOVE_KIND_RETAINS = 128 };
/* In the answer to a BACK, TAKEN_NOTED without an item means that the key has never arrived. With
 * TAKEN_LATER, it means that the joint node has lost its leases. */
enum { TAKEN_WHAT = 3, TAKEN_UNEVICTABLE = 4, TAKEN_NOTED = 8, TAKEN_RANK_SHIFT = 4 };
enum { TAKEN_LOADS = TAKEN_LATER | TAKEN_UNEVICTABLE, LOADS_HEAD = 5 }; /* no key begins with this byte */
enum { REFUSALS = 256 };
enum { REFUSED_MS = 3000 }; /* a recipient without room asks again within this time */

struct moves {
    _Atomic int64_t moved_ms;  /* when this node last took items, or answered a JOIN or BACK */
    _Atomic uint64_t activity; /* see move_activity() */
    /* as the recipient */
    _Atomic int64_t paused_until_ms; /* see move_pause() */
    pthread_mutex_t lock;            /* for `donors`, their lists, and `last` */
    struct donor *donors;
    uint64_t last;                   /* number of the latest move */
    _Atomic uint64_t last_uncertain; /* this node's standby may lack the items of the moves up to this one */
    struct fenced *fenced;           /* the donors that have fenced a standby */
    _Atomic bool has_donors;         /* so that an idle node needs no lock */
    struct refusal {                 /* keys for which requests have found no room */
        _Atomic uint64_t hash;
        _Atomic int64_t until_ms;
    } refusals[REFUSALS];
    _Atomic int64_t next_warning_ms;
    _Atomic int64_t no_room_since_ms, no_room_ms; /* the first and last refusal of the latest series */
    /* as the donor */
    struct reply_cache *reply_cache;
    _Atomic int64_t refused_until_ms; /* see move_was_refused() */
    _Atomic uint64_t lost_in_drain;   /* see move_count_undelivered() */
};

static inline struct moves *moves_of(const struct server *server)
{
    return server->handover->moves;
}

/* Returns true if this node counts as dead, but may return before any node has taken over from it. Only
 * without standbys, because retained items have to be asked from the next node. */
bool move_partner_is_absent(const struct worker *w, const struct node_id *partner);
/* Writes off the answers that no recipient will confirm any more. One worker calls it regularly. */
void move_give_tick(struct worker *w);
/* Returns true if the body of a TAKE, JOIN or BACK names one of these keys. */
bool move_names_some(const struct worker *w, enum peer_kind kind, struct slice body,
                     const struct gate_keys *keys);

#endif
