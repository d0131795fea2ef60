/* policy_clock.c - the policy CLOCK: a FIFO in which an item that was hit gets a second chance.
 *
 * Rules:
 * (1) When an item reaches the old end, it is evicted if it was not hit. Otherwise, it goes back to the
 *     new end, and its hit bits are cleared.
 * (2) The number of hits does not matter: three hits also give only one more round.
 * (3) If a search takes too long (search_limit.h), the oldest item is evicted whatever its hits. */
#include "server/evict/counted.h"

static evict_id clock_victim(struct evict_policy *p)
{
    const struct evict_host *host = p->host;

    for (unsigned left = search_steps(&p->search); left > 0; left--) {
        evict_id id = evict_host_oldest(host, 0);

        if (id == EVICT_NOBODY || evict_host_hits(host, id) == 0) {
            search_reset(&p->search);
            return id;
        }
        evict_host_requeue(host, id, 0, 0);
    }
    search_gave_up(&p->search);
    return evict_host_oldest(host, 0);
}

const struct evict_type evict_clock = {.name = "clock",
                                       .queues = 1,
                                       .wants_hits = true,
                                       .victim = clock_victim,
                                       .check = counted_check,
                                       COUNTED};
