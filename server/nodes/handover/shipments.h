/* shipments.h - keeps answers with items until the asking node has confirmed that it has stored them.
 *
 * A *shipment* is the answer to one MOVE (move.h). The asking process numbers its questions. With each one it
 * sends its *floor*: it has finished all its questions to this node with a lower number.
 *
 * Rules:
 * 1. A question is executed at most once. If it comes again, it gets the same answer.
 * 2. A question below the floor is never executed, because nobody would store its items.
 * 3. The floor never falls.
 *
 * Any thread may call these functions. */
#ifndef CORRAL_SHIPMENTS_H
#define CORRAL_SHIPMENTS_H

#include "cluster/holders/holders.h"
#include "protocol/bytes.h"
#include "server/base/clock.h"
#include "server/client/out.h"

struct shipments;

enum {
    SHIPMENTS_BYTES = 16 << 20,     /* with so many unconfirmed bytes, new questions of a process must wait */
    SHIPMENTS_KEPT_MS = 150 * 1000, /* a process that is silent for so long is forgotten */
};

struct shipment_id {
    uint64_t process, number;
};

enum shipment_state {
    SHIPMENT_NEW,   /* execute the question, and then call shipments_end() */
    SHIPMENT_AGAIN, /* the earlier answer was appended to `out` */
    SHIPMENT_LATER, /* another worker executes it now, or too much is unconfirmed, or memory is short */
    SHIPMENT_OVER   /* it is below the floor, or its answer could not be kept */
};

struct shipment_news {
    uint64_t lasting; /* SHIPMENT_NEW: bytes of lasting items in all unconfirmed answers to this process */
    instant began;    /* SHIPMENT_AGAIN: `now` of the call that has returned SHIPMENT_NEW */
};

/* What an answer contains, and for which process. */
struct shipment_load {
    struct holder taker;
    uint64_t lasting;     /* bytes of lasting items */
    uint32_t last_copies; /* lasting items that exist only in this answer */
};

/* NULL when memory is short. */
struct shipments *shipments_new(void);
void shipments_free(struct shipments **shipments);

/* Frees the answers below the floor. All times are by the steady clock. */
void shipments_confirm(struct shipments *shipments, uint64_t process, uint64_t floor, instant now);
/* Says what to do with a question. Call shipments_confirm() with its floor before. */
enum shipment_state shipments_begin(struct shipments *shipments, struct shipment_id id, instant now,
                                    struct out *out, struct shipment_news *news);
/* Keeps a copy of the answer. It is empty if it could not be written. */
void shipments_end(struct shipments *shipments, struct shipment_id id, struct slice answer,
                   struct shipment_load load);
/* The asking process has given up this question. Returns the number of last copies that are lost. */
uint64_t shipments_write_off(struct shipments *shipments, struct shipment_id id);
/* The same for all answers to processes that have ended. */
uint64_t shipments_write_off_ended(struct shipments *shipments,
                                   bool (*has_ended)(void *arg, const struct holder *taker), void *arg);

/* Returns true if an answer that was begun at `since` or later is not confirmed yet. */
bool shipments_are_open(struct shipments *shipments, instant since);
/* Returns the number of last copies in all unconfirmed answers. */
uint64_t shipments_last_copies(struct shipments *shipments);
/* Forgets the processes that have been silent for SHIPMENTS_KEPT_MS. Returns the number of last copies that
 * they have not confirmed. */
uint64_t shipments_expire(struct shipments *shipments, instant now);

#endif
