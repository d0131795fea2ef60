#include "server/aof/aof_writer_info.h"

#include <stdlib.h>
#include <time.h>

#include "server/base/clock.h"

enum {
    CLOCK_AT = 1 + MACHINE_BOOT_ID,
    LAST_LOSS_AT = CLOCK_AT + 4 * 8,
    ROUNDING_MS = 20, /* two clocks cannot be read at the same moment */
};
#define TIME_MAX (INT64_C(1) << 50) /* so that sums cannot overflow */

int64_t aof_writer_ahead_ms(void)
{
    instant now = clock_items();

    return since(clock_to_unix(now), now).ms;
}

struct aof_writer_info aof_writer_info_now(uint64_t process, bool is_lazy)
{
    struct aof_writer_info info = {.is_lazy = is_lazy, .has_clock = true, .process = process};
    struct timespec up;

    machine_boot_id(info.boot);
    info.ahead_ms = aof_writer_ahead_ms();
    /* If the thread is paused between two readings, they are of no use. */
    do {
        info.now_ms = clock_items().ms;
        clock_gettime(CLOCK_BOOTTIME, &up);
    } while (clock_items().ms - info.now_ms > ROUNDING_MS / 4);
    info.up_ms = (int64_t)up.tv_sec * 1000 + up.tv_nsec / 1000000;
    return info;
}

void aof_writer_info_put(const struct aof_writer_info *info, uint8_t bytes[AOF_WRITER_INFO_BYTES])
{
    uint8_t *at = bytes + CLOCK_AT;

    bytes[0] = info->is_lazy;
    memcpy(bytes + 1, info->boot, sizeof info->boot);
    at = number_put(at, info->process, 8);
    at = number_put(at, (uint64_t)info->now_ms, 8);
    at = number_put(at, (uint64_t)info->up_ms, 8);
    at = number_put(at, (uint64_t)info->ahead_ms, 8);
    number_put(at, info->last_loss_us, 8);
}

static bool take_time(const uint8_t *at, int64_t *ms)
{
    *ms = (int64_t)number_get(at, 8);
    return *ms > -TIME_MAX && *ms < TIME_MAX;
}

bool aof_writer_info_take(struct slice bytes, struct aof_writer_info *info)
{
    const uint8_t *at;

    if (bytes.len < CLOCK_AT)
        return false;
    *info = (struct aof_writer_info){.is_lazy = bytes.data[0] != 0};
    memcpy(info->boot, bytes.data + 1, sizeof info->boot);
    if (bytes.len < LAST_LOSS_AT)
        return true;
    at = bytes.data + CLOCK_AT;
    info->process = number_get(at, 8);
    info->has_clock = take_time(at + 8, &info->now_ms) && take_time(at + 16, &info->up_ms) &&
                      take_time(at + 24, &info->ahead_ms);
    if (bytes.len >= AOF_WRITER_INFO_BYTES)
        info->last_loss_us = number_get(bytes.data + LAST_LOSS_AT, 8);
    return true;
}

static bool is_same_boot(const struct aof_writer_info *earlier, const struct aof_writer_info *later)
{
    return later->boot[0] != '\0' && memcmp(earlier->boot, later->boot, sizeof later->boot) == 0 &&
           later->up_ms >= earlier->up_ms;
}

int64_t aof_writer_shift_ms(const struct aof_writer_info *earlier, const struct aof_writer_info *later)
{
    int64_t by_wall, by_uptime, without_pause;

    if (!earlier->has_clock)
        return 0;
    if (!later->has_clock)
        return earlier->ahead_ms;
    if (earlier->process == later->process)
        return 0;
    by_wall = earlier->ahead_ms - later->ahead_ms;
    without_pause = later->now_ms - earlier->now_ms;
    if (!is_same_boot(earlier, later)) /* a machine without a battery for its clock starts in the past */
        return by_wall < without_pause ? by_wall : without_pause;
    by_uptime = without_pause - (later->up_ms - earlier->up_ms);
    return llabs(by_uptime - by_wall) <= ROUNDING_MS ? by_wall : by_uptime;
}
