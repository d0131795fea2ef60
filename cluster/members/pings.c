#include "cluster/members/pings.h"

enum {
    HISTORY = 64,          /* pings */
    AGEING_US = 80 * 1000, /* such a pause counts as one ping, so a loss is forgotten within about 5 s */
    LOSSY_GAPS = 2,
    LAST_THREE = 7, /* a long round trip counts only while these pings are under way, too */
    /* A sequence number has the count of its ping, and below it the time in milliseconds. */
    TIME_BITS = 16,
    COUNT_MASK = (1 << 15) - 1
};

uint32_t pings_next(struct pings *p, int64_t now, int64_t break_us)
{
    uint64_t steps = 1 + (uint64_t)(now - p->sent_us) / AGEING_US;
    bool had_break = now - p->sent_us > break_us;

    /* After a break, the last ping may just have been lost, or this node was frozen itself. */
    if (p->unanswered_us == 0 || had_break)
        p->unanswered_us = now;
    if (had_break) /* if the path is still slow, the silence or the next answer shows it */
        p->round_trip_ms = 0;
    p->sent_us = now;
    p->answered = steps < HISTORY ? p->answered << steps : 0;
    p->missing = (steps < HISTORY ? p->missing << steps : 0) | 1;
    p->count = (p->count + steps) & COUNT_MASK;
    return PINGS_BIT | (uint32_t)p->count << TIME_BITS | (uint16_t)(now / 1000);
}

void pings_answered(struct pings *p, uint32_t seq, int64_t now)
{
    uint32_t age = (p->count - (seq >> TIME_BITS)) & COUNT_MASK;

    p->unanswered_us = 0;
    if (!(seq & PINGS_BIT))
        return;
    p->round_trip_ms = (uint16_t)(now / 1000 - seq);
    if (age < HISTORY) {
        p->answered |= UINT64_C(1) << age;
        p->missing &= ~p->answered;
    }
}

struct ping_report pings_report(const struct pings *p, int64_t now)
{
    return (struct ping_report){
        .unanswered_ms = p->unanswered_us != 0 ? (now - p->unanswered_us) / 1000 : 0,
        .round_trip_ms = (p->missing & LAST_THREE) == LAST_THREE ? p->round_trip_ms : 0,
        .is_lossy = __builtin_popcountll(p->missing & p->answered << 1) >= LOSSY_GAPS};
}
