/* policy_random.c - the policy random: evicts any item, and all have the same chance.
 *
 * The policy has its own random numbers, which start from a seed. So a replay gives the same result
 * again. The host chooses the item for a random number, because only the host knows all items. */
#include "server/evict/counted.h"

static bool random_begin(struct evict_policy *p, const struct evict_config *config)
{
    /* The multiplier is odd. So different seeds give different results, and only one seed in 2^64 gives
     * 0. xorshift would stay at 0. */
    p->rng = (config->seed + 1) * UINT64_C(0xD1342543DE82EF95);
    if (p->rng == 0)
        p->rng = 1;
    return true;
}

/* This is xorshift64. The multiplication improves the high bits, because the host may use only these. */
static uint64_t random_roll(struct evict_policy *p)
{
    p->rng ^= p->rng >> 12;
    p->rng ^= p->rng << 25;
    p->rng ^= p->rng >> 27;
    return p->rng * UINT64_C(0x2545F4914F6CDD1D);
}

static evict_id random_victim(struct evict_policy *p)
{
    return evict_host_any(p->host, random_roll(p));
}

static void random_check(const struct evict_policy *p)
{
    CHECK(p->rng != 0);
}

const struct evict_type evict_random = {
    .name = "random", .begin = random_begin, .victim = random_victim, .check = random_check, COUNTED};
