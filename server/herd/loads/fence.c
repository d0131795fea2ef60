#include "server/herd/loads/fence.h"

#include <sys/param.h>

#include "server/base/check.h"

void fence_expire(struct fence *f, instant now, span longest)
{
    if (since(now, f->missed).ms >= longest.ms)
        f->open = 0;
    if (since(now, f->old_missed).ms >= longest.ms)
        f->old = 0;
    CHECK(f->old <= f->open);
}

void fence_missed(struct fence *f, instant now)
{
    if (f->open < FENCE_TOO_MANY)
        f->open++;
    f->missed.ms = MAX(f->missed.ms, now.ms); /* another worker may have read the clock later */
}

void fence_deleted(struct fence *f, instant when)
{
    f->old = f->open;
    f->old_missed.ms = MAX(f->old_missed.ms, MIN(f->missed.ms, when.ms));
    f->bytes = 0;
    CHECK(!is_before(f->missed, f->old_missed));
}

/* If more values in a row are equal than there were old loads, one of them is fresh, and so all of them are.
 */
bool fence_proves(struct fence *f, uint64_t bytes)
{
    if (bytes == 0 || bytes != f->bytes)
        f->suspects = f->old;
    f->bytes = bytes;
    if (f->old == 0 || f->suspects == 0)
        return true;
    if (f->suspects < FENCE_TOO_MANY)
        f->suspects--;
    return false;
}

/* It is unknown which loads have ended, so the old ones count as the last. */
void fence_answered(struct fence *f, unsigned loads)
{
    if (f->open < FENCE_TOO_MANY)
        f->open = (uint16_t)(f->open - MIN(loads, f->open));
    f->old = MIN(f->old, f->open);
}
