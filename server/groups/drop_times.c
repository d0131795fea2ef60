#include "server/groups/drop_times.h"

void drop_times_add(struct drop_times *t, uint32_t last, instant now)
{
    if (t->len > 0 && !is_before(t->at[(t->len - 1) % DROP_TIMES], now))
        return;
    t->at[t->len % DROP_TIMES] = now;
    t->before[t->len++ % DROP_TIMES] = last;
}

uint32_t drop_times_before(const struct drop_times *t, uint32_t last, instant then)
{
    uint64_t low = t->len > DROP_TIMES ? t->len - DROP_TIMES : 0, high = t->len;

    if (low > 0 && is_before(then, t->at[low % DROP_TIMES]))
        return last - DROP_TIMES_LONG_AGO;
    while (low < high) {
        uint64_t middle = (low + high) / 2;

        if (is_before(t->at[middle % DROP_TIMES], then))
            low = middle + 1;
        else
            high = middle;
    }
    return low < t->len ? t->before[low % DROP_TIMES] : last;
}

instant drop_times_of(const struct drop_times *t, uint32_t number)
{
    uint64_t low = t->len > DROP_TIMES ? t->len - DROP_TIMES : 0, high = t->len;

    while (low + 1 < high) {
        uint64_t middle = low + (high - low) / 2;

        if ((int32_t)(number - t->before[middle % DROP_TIMES]) > 0)
            low = middle;
        else
            high = middle;
    }
    return t->at[low % DROP_TIMES];
}
