#include "server/core/serving.h"

#include <time.h>

#include "server/base/clock.h"
#include "server/base/ticks.h"

int64_t serving_clock_us(enum serving_clock clock)
{
    struct timespec ts;

    if (clock == SERVING_TICKS)
        return (int64_t)(ticks_to_ns(ticks_now()) / 1000);
    clock_gettime(clock == SERVING_BOOT ? CLOCK_BOOTTIME : CLOCK_MONOTONIC_RAW, &ts);
    return ts.tv_sec * INT64_C(1000000) + ts.tv_nsec / 1000;
}

void clock_sample_now(struct clock_sample *now)
{
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        now->us[c] = serving_clock_us(c);
}

static bool has_run_out(const struct serving *serving, const struct clock_sample *at)
{
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        if (at->us[c] >= atomic_load_explicit(&serving->until_us[c], memory_order_relaxed))
            return true;
    }
    return false;
}

/* A node that has lost its granules gets time again, so that it can forward requests. But it may still
 * withhold replies about these granules, which must stay void. */
void serving_extend(struct serving *serving, const struct clock_sample *from, int64_t left_us)
{
    if (left_us > 0 && serving_is_strict(serving) && has_run_out(serving, from))
        serving_lapsed(serving);
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++)
        atomic_store_explicit(&serving->until_us[c], from->us[c] + left_us, memory_order_release);
}

void serving_lapsed(struct serving *serving)
{
    atomic_store(&serving->lapsed_ms, clock_steady().ms);
    atomic_fetch_add_explicit(&serving->terms, 1, memory_order_release);
}

int64_t serving_left_ms(const struct serving *serving)
{
    int64_t least = INT64_MAX;

    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        int64_t left =
            atomic_load_explicit(&serving->until_us[c], memory_order_acquire) - serving_clock_us(c);

        least = left < least ? left : least;
    }
    return least / 1000;
}

bool serving_is_over(const struct serving *serving, uint64_t term)
{
    if (!serving_is_strict(serving))
        return false;
    /* First check the time, and then the number of terms. If `until_us` already belongs to a later term, the
     * second check finds out that this term has ended. */
    for (enum serving_clock c = 0; c < SERVING_CLOCKS; c++) {
        if (serving_clock_us(c) >= atomic_load_explicit(&serving->until_us[c], memory_order_acquire))
            return true;
    }
    return atomic_load_explicit(&serving->terms, memory_order_acquire) != term;
}
