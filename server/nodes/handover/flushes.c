#include "server/nodes/handover/flushes.h"

void flushes_add(struct flushes *f, unsigned db, unsigned g)
{
    f->rows[db][g / 8] |= (uint8_t)(1U << g % 8);
    f->any[g / 8] |= (uint8_t)(1U << g % 8);
}

/* Most rows are never written, and so need no memory. */
void flushes_forget(struct flushes *f, unsigned g)
{
    uint8_t others = (uint8_t) ~(1U << g % 8);

    for (unsigned db = 0; flushes_have_any(f, g) && db < STORE_DATABASES_MAX; db++) {
        if (flushes_have(f, db, g))
            f->rows[db][g / 8] &= others;
    }
    f->any[g / 8] &= others;
}
