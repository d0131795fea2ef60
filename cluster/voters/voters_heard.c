#include "cluster/voters/voters_heard.h"

void voter_heard(struct voter_heard *s, uint64_t boots, int64_t asked_us, int64_t lease_us)
{
    if (asked_us <= s->last_us)
        return;
    if (boots != s->boots || !voter_answers(s, asked_us, lease_us))
        s->since_us = asked_us;
    s->last_us = asked_us;
    s->boots = boots;
}

bool voter_answers(const struct voter_heard *s, int64_t now_us, int64_t lease_us)
{
    return s->last_us > 0 && now_us - s->last_us < lease_us;
}

/* A voter is ready after three quarters of a lease, because nodes send questions four times in each lease. */
bool voter_is_settled(const struct voter_heard *s, uint64_t boots, int64_t now_us, int64_t lease_us)
{
    return boots == s->boots && voter_answers(s, now_us, lease_us) &&
           now_us - s->since_us >= lease_us - lease_us / 4;
}
