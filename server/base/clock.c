#include "server/base/clock.h"

#include <stdatomic.h>
#include <time.h>

static int64_t read_ns(clockid_t which)
{
    struct timespec ts;

    clock_gettime(which, &ts);
    return (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec;
}

instant clock_now(void)
{
    return (instant){read_ns(CLOCK_REALTIME) / 1000000};
}

/* ---- the clock of items ---- */

enum {
    /* Two clocks cannot be read at exactly the same time, so a smaller difference may only be the time
     * between the two readings. */
    SET_MS = 20,
    LOOK_TOGETHER_MS = 5
};

/* Unix time at the start of the machine, as computed when the process started */
static _Atomic int64_t began_ms;
static _Atomic int64_t set_ms; /* by how much the wall clock was set since then */

instant clock_items(void)
{
    int64_t up = read_ns(CLOCK_BOOTTIME) / 1000000;
    int64_t began = atomic_load_explicit(&began_ms, memory_order_relaxed);

    if (began == 0) { /* the first thread that asks sets the value for all */
        int64_t found = clock_now().ms - up;

        if (atomic_compare_exchange_strong(&began_ms, &began, found))
            began = found;
    }
    return (instant){began + up};
}

int64_t clock_ahead(int64_t was, instant before, instant wall, instant after)
{
    int64_t ahead = since(wall, before).ms;
    bool together = since(after, before).ms <= LOOK_TOGETHER_MS;

    return together && (ahead - was > SET_MS || was - ahead > SET_MS) ? ahead : was;
}

int64_t clock_compare(void)
{
    instant before = clock_items(), wall = clock_now(), after = clock_items();
    int64_t was = atomic_load_explicit(&set_ms, memory_order_relaxed);
    int64_t ahead = clock_ahead(was, before, wall, after);

    atomic_store_explicit(&set_ms, ahead, memory_order_relaxed);
    return ahead - was;
}

static instant shifted(instant moment, int64_t ms)
{
    return moment.ms <= 0 ? moment : expiry_after(moment, (span){ms});
}

instant clock_from_unix(instant moment)
{
    return shifted(moment, -atomic_load_explicit(&set_ms, memory_order_relaxed));
}

instant clock_to_unix(instant moment)
{
    return shifted(moment, atomic_load_explicit(&set_ms, memory_order_relaxed));
}

int64_t clock_now_us(void)
{
    return read_ns(CLOCK_REALTIME) / 1000;
}

int64_t clock_ticks_ms(void)
{
    return read_ns(CLOCK_MONOTONIC_COARSE) / 1000000;
}

int64_t clock_ticks_ns(void)
{
    return read_ns(CLOCK_MONOTONIC);
}
