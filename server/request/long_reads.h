/* long_reads.h - delays reads of long compressed values while these are unpacked in steps, so that the
 * worker's other clients do not wait for all of it (store/packing/unpack_ahead.h).
 *
 * The steps are those of a producer that writes nothing. Afterwards, the requests are executed as if they had
 * just arrived. */
#ifndef CORRAL_LONG_READS_H
#define CORRAL_LONG_READS_H

#include "server/core/batch.h"

/* Call it before the worker's batch is executed. Returns true if the session has got a producer instead. */
bool long_reads_delay(struct worker *w, const struct dispatch_input *in);

#endif
