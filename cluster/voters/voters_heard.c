#include "cluster/voters/voters_heard.h"

void voter_heard(struct voter_heard *heard, uint64_t boots, int64_t asked_us, int64_t lease_us)
{
    if (asked_us <= heard->last_us)
        return;
    if (boots != heard->boots || !voter_answers(heard, asked_us, lease_us))
        heard->since_us = asked_us;
    heard->last_us = asked_us;
    heard->boots = boots;
    heard->is_forgotten = false;
}

bool voter_answers(const struct voter_heard *heard, int64_t now_us, int64_t lease_us)
{
    return heard->last_us > 0 && now_us - heard->last_us < lease_us;
}

/* A voter is ready after three quarters of a lease, because nodes send questions four times in each lease. */
bool voter_is_settled(const struct voter_heard *heard, uint64_t boots, int64_t now_us, int64_t lease_us)
{
    return boots == heard->boots && voter_answers(heard, now_us, lease_us) &&
           now_us - heard->since_us >= lease_us - lease_us / 4;
}
