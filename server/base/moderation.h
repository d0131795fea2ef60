/* moderation.h - decides whether a thread pauses briefly before it waits for more events.
 * If many clients send single requests, a thread that is not fully busy sleeps and wakes up for nearly each
 * of them. That takes longer than to answer. After a pause, it finds several requests at once. Network cards
 * moderate their interrupts in the same way. But the pause delays each reply, so it must not slow down
 * clients that only wait for their replies.
 * Rules:
 * (1) The thread pauses only if it has so many events that one pause saves several wake-ups.
 * (2) The thread does not pause while any source has more than two events in a millisecond.
 * (3) A busy client may also use many connections in turn. So the thread regularly goes without pauses for a
 * moment. If it then gets over an eighth more events, it pauses less and less often. A client that causes
 * only a small part of all events goes unnoticed.
 * The functions are pure: the caller passes the time. */
#ifndef CORRAL_MODERATION_H
#define CORRAL_MODERATION_H

#include <stdint.h>

enum {
    MODERATION_PAUSE_US = 45,
    MODERATION_PERIOD_MS = 16,
    MODERATION_SOURCE_MAX = 2 * MODERATION_PERIOD_MS, /* rule 2 */
    MODERATION_FOUND_ENOUGH = 8, /* a thread that finds so many events at once has little to save */
};

/* Each source of events has one. Zeroed memory is a valid start. */
struct moderation_source {
    uint32_t period, events;
};

/* Zeroed memory is a valid start. */
struct moderation {
    uint32_t period; /* number of the present period */
    int64_t began_ms;
    uint32_t events, busiest; /* in this period: of all sources, and of the busiest one */
    uint32_t paused_events;   /* in the period before, if it had pauses. Otherwise 0 */
    int trust;                /* rises if pauses have cost no events, and falls if they have */
    unsigned pausing, rests;  /* number of periods that follow with pauses, or without them */
};

static inline void moderation_count(struct moderation *m, struct moderation_source *source)
{
    if (source->period != m->period)
        *source = (struct moderation_source){.period = m->period};
    m->events++;
    if (++source->events > m->busiest)
        m->busiest = source->events;
}

/* Only for moderation_pauses(). */
void moderation_end_period(struct moderation *m, int64_t now_ms);

/* Returns true if the thread should pause now. `found` is the number of events of its last wait. */
static inline bool moderation_pauses(struct moderation *m, int found, int64_t now_ms)
{
    if (now_ms - m->began_ms >= MODERATION_PERIOD_MS)
        moderation_end_period(m, now_ms);
    return m->pausing > 0 && m->busiest <= MODERATION_SOURCE_MAX && found > 0 &&
           found < MODERATION_FOUND_ENOUGH;
}

#endif
