/* out_meter.h - lets a thread watch how its long buffers grow, and stop them; see net/flow/growth.h.
 *
 * The meter sees the buffers that have a limit, because only these may fail, and one further buffer. */
#ifndef CORRAL_OUT_METER_H
#define CORRAL_OUT_METER_H

#include <stddef.h>

enum { OUT_METER_STEP = 1 << 20 }; /* the first so many bytes of a buffer are not reported */

struct out_meter {
    /* Returns false if the buffer must fail instead. That is ignored unless `may_fail` is true. */
    bool (*take)(void *arg, size_t bytes, bool may_fail);
    void (*release)(void *arg, size_t bytes);
    void *arg;
    const struct out *also;
};

extern thread_local const struct out_meter *out_meter; /* NULL: nothing is reported */

#endif
