#include "cluster/members/suspicion.h"

#include <math.h>

int64_t suspicion_min_us(unsigned mult, uint32_t nodes, int64_t period_us)
{
    double scale = nodes > 10 ? log10(nodes) : 1;

    return (int64_t)(mult * scale * (double)period_us);
}

int64_t suspicion_span_us(int64_t min_us, int64_t max_us, unsigned confirmations, unsigned wanted)
{
    double part;

    if (confirmations >= wanted)
        return min_us;
    part = log(confirmations + 1.0) / log(wanted + 1.0);
    return max_us - (int64_t)((double)(max_us - min_us) * part);
}
