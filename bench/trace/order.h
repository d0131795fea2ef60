/* order.h - finds out whether the rows of a trace are in the order of their times. Exports of databases and
 * logs of several servers often are not. */
#ifndef CORRAL_BENCH_TRACE_ORDER_H
#define CORRAL_BENCH_TRACE_ORDER_H

#include <stdint.h>

struct order {
    int64_t lowest, highest;
    uint64_t count;
    double sum;  /* of the distances from the first time */
    double late; /* sum of the distances from the highest time so far */
    int64_t first;
};

static inline void order_add(struct order *o, int64_t time)
{
    if (o->count++ == 0)
        o->first = o->lowest = o->highest = time;
    o->highest = time > o->highest ? time : o->highest;
    o->lowest = time < o->lowest ? time : o->lowest;
    o->sum += (double)(time - o->first);
    o->late += (double)(o->highest - time);
}

/* Returns true if the order of the rows is not that of their times. Small steps backwards do not matter,
 * because many servers log a request when it ends. */
static inline bool order_is_broken(const struct order *o)
{
    return o->late > (double)(o->highest - o->lowest) * (double)o->count / 100;
}

/* Returns true if the numbers are durations rather than the times of requests: they have no order, and most
 * of them are small. */
static inline bool order_is_of_durations(const struct order *o)
{
    double span = (double)(o->highest - o->lowest),
           mean = o->sum / (double)o->count + (double)(o->first - o->lowest);

    return order_is_broken(o) && mean < span / 5;
}

#endif
