/* fuzz_guard.c - a node gets any guard of a late delete, and passes it on. A hint keeps its times, and an
 * acknowledged delete never spares more than before.
 *
 * Input: 7 bytes of the guard, 4 of the frame's time, and 1 of its flags. */
#include "server/nodes/remote/link/guard_wire.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    const instant now = {INT64_C(1) << 41}, steady = {1000};
    struct peer_header first, second = {.time_ms = 500};
    struct delete_guard got, passed;
    int64_t age;

    if (len < 12)
        return 0;
    first = (struct peer_header){
        .epoch = number_get(in, 7), .time_ms = (uint32_t)number_get(in + 7, 4), .flags = in[11]};
    got = guard_decode(&first, now, steady);
    second.epoch = guard_encode(&got, now, (span){second.time_ms});
    passed = guard_decode(&second, now, steady);
    age = since(now, got.locks_after).ms + second.time_ms;
    HOLDS(second.epoch >> 56 == 0 && passed.values_after.ms == got.values_after.ms);
    if (delete_is_hint(&got))
        HOLDS(age < 0 || age > GUARD_AGE_MAX || passed.locks_after.ms == got.locks_after.ms);
    else
        HOLDS(!is_before(passed.locks_after, got.locks_after) && passed.goes_last == got.goes_last);
    return 0;
}
