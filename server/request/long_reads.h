/* long_reads.h - delays reads of long compressed values while these are unpacked in steps, so that the
 * worker's other clients do not wait for all of it (store/packing/unpack_ahead.h).
 *
 * For a client, the steps are those of a producer that writes nothing. For another node, see
 * nodes/inbound/delayed_reads.c. Afterwards, the requests are executed as if they had just arrived. */
#ifndef CORRAL_LONG_READS_H
#define CORRAL_LONG_READS_H

#include "server/core/batch.h"

/* Call it before the worker's batch is executed. Returns true if the session has got a producer instead. */
bool long_reads_delay(struct worker *w, const struct dispatch_input *in);

struct long_read {
    uint64_t ticket;    /* of its last value. 0: it has no reason to wait */
    uint64_t paused_at; /* ticks_now() after the last step */
};

/* Queues the long values of one request of the worker's current session. */
struct long_read long_read_begin(struct worker *w, const struct entry *e);
/* Does the steps of one turn. Returns false if the request should be executed now. */
bool long_read_go_on(struct worker *w, struct long_read *read);

#endif
