#include "server/base/moderation.h"

enum {
    EVENTS_MIN = 25 * MODERATION_PERIOD_MS, /* rule 1 */
    LOSS_PART = 8,                          /* rule 3: a smaller difference may be chance */
    /* Each point of trust doubles the periods with pauses. Each point below 0 doubles those without. */
    TRUST_MAX = 4,
    TRUST_MIN = -7,
};

/* Compares a period without pauses with the one before it. */
static void judge(struct moderation *m, uint32_t events)
{
    m->trust += events > m->paused_events + m->paused_events / LOSS_PART ? -2 : 1;
    m->trust = m->trust > TRUST_MAX ? TRUST_MAX : m->trust < TRUST_MIN ? TRUST_MIN : m->trust;
    m->rests = m->trust < 0 ? 1U << -m->trust : 0;
}

void moderation_end_period(struct moderation *m, int64_t now_ms)
{
    uint32_t events = (uint32_t)((int64_t)m->events * MODERATION_PERIOD_MS / (now_ms - m->began_ms));
    bool suits = events >= EVENTS_MIN && m->busiest <= MODERATION_SOURCE_MAX;

    if (m->pausing > 0) {
        m->pausing = suits ? m->pausing - 1 : 0;
        m->paused_events = events;
    } else {
        if (m->paused_events > 0 && suits)
            judge(m, events);
        m->paused_events = 0;
        if (m->rests > 0)
            m->rests--;
        else if (suits)
            m->pausing = m->trust > 0 ? 1U << m->trust : 1;
    }
    m->period++;
    m->began_ms = now_ms;
    m->events = m->busiest = 0;
}
