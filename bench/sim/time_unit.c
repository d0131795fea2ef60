/* time_unit.c - guesses the time unit of a trace from the first time and the length of the trace.
 *
 * Rules:
 * 1. Times since 1970 show their unit by their number of digits. Times since 1601 (Windows) are in tenths of
 *    a microsecond.
 * 2. All other times are taken for seconds, like times to live. If the trace would then be longer than any
 *    known trace, the coarsest unit is chosen in which it is not too long. So a short trace in a finer unit
 *    is taken for a long one. For such a trace, the user must set --time-unit. */
#include "bench/sim/time_unit.h"

#include <stddef.h>

enum { THREE_YEARS = 3 * 366 * 86400 };

static const struct {
    uint64_t per_second;
    const char *name;
} units[] = {
    {1, "seconds"},
    {1000, "milliseconds"},
    {1000000, "microseconds"},
    {1000000000, "nanoseconds"},
    {10000000, "tenths of a microsecond"},
};
enum { DECIMAL_UNITS = 4, TENTHS = 4 };

/* Returns true if the trace begins between 2001 and 2100 and lasts at most three years. */
static bool is_since(uint64_t first, uint64_t span, uint64_t per_second, uint64_t epoch)
{
    const uint64_t y2001 = UINT64_C(978307200), y2100 = UINT64_C(4102444800);
    uint64_t seconds = first / per_second;

    return seconds >= epoch + y2001 && seconds < epoch + y2100 && span / per_second < THREE_YEARS;
}

uint64_t time_unit_guess(int64_t first, int64_t last)
{
    const uint64_t from_1601_to_1970 = UINT64_C(11644473600);
    uint64_t span = (uint64_t)(last - first);

    if (is_since((uint64_t)first, span, units[TENTHS].per_second, from_1601_to_1970))
        return units[TENTHS].per_second;
    for (size_t i = 0; i < DECIMAL_UNITS; i++)
        if (is_since((uint64_t)first, span, units[i].per_second, 0))
            return units[i].per_second;
    for (size_t i = 0; i < DECIMAL_UNITS; i++)
        if (span / units[i].per_second < THREE_YEARS)
            return units[i].per_second;
    return units[DECIMAL_UNITS - 1].per_second;
}

const char *time_unit_name(uint64_t per_second)
{
    for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
        if (units[i].per_second == per_second)
            return units[i].name;
    return "?";
}
