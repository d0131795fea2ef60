/* joint_keys_hosts.c - the hosts of this node's noted guests, and those that it has adopted. */
#include "server/nodes/locations/joint_keys_inside.h"

#include <xxhash.h>

#include "server/base/check.h"

uint64_t joint_keys_new_host(struct joint_keys *j, unsigned granule)
{
    uint64_t random = XXH3_64bits_withSeed(&j->hosts_made, sizeof j->hosts_made, j->process);
    uint64_t host =
        granule == 0 ? (random | 2) & ~UINT64_C(1) : ((random | 1) * GRANULES_DEFAULT + granule) * 4;

    j->hosts_made++;
    CHECK(host != 0 && host_granule(host) == granule);
    return host;
}

struct joint_keys_host joint_keys_host(struct joint_keys *j, unsigned granule)
{
    LOCKED(&j->lock);
    return j->hosts[granule];
}

void joint_keys_count_question(struct joint_keys *j, uint64_t host, int more)
{
    LOCKED(&j->lock);
    j->hosts[host_granule(host)].questions += (unsigned)more;
}

void joint_keys_host_stays(struct joint_keys *j, uint64_t host, int64_t until_ms)
{
    LOCKED(&j->lock);
    j->hosts[host_granule(host)].stays_until_ms = until_ms;
}

/* Returns true if the granule had a host of its own. */
static bool end_hosts(struct joint_keys *j, unsigned granule, uint32_t generation)
{
    struct joint_keys_host *h = &j->hosts[granule];
    uint64_t own = h->own;

    if (own == j->script_host.number)
        j->script_host = (struct script_host){0};
    j->adopting -= h->is_adopting;
    *h = (struct joint_keys_host){.own = granule == 0 ? joint_keys_new_host(j, 0) : 0,
                                  .questions = h->questions,
                                  .generation = generation};
    return own != 0;
}

void joint_keys_follow_hosts(struct joint_keys *j, const uint32_t *generations, const bool *serves,
                             unsigned granules)
{
    LOCKED(&j->lock);

    CHECK(granules <= GRANULES_DEFAULT);
    for (unsigned granule = 0; granule < granules; granule++) {
        if (generations[granule] != j->hosts[granule].generation &&
            end_hosts(j, granule, generations[granule])) {
            for (struct guest *g = j->guests; g != NULL; g = g->hh.next) {
                if (g->is_noted && g->host_granule == granule && g->state == GUEST_HERE)
                    g->state = GUEST_NOT;
            }
            atomic_fetch_add(&j->version, 1);
        }
        j->hosts[granule].serves = serves[granule];
    }
}

/* ---- the hosts of dead nodes ---- */

void joint_keys_adopts(struct joint_keys *j, uint64_t host)
{
    LOCKED(&j->lock);
    struct joint_keys_host *h = &j->hosts[host_granule(host)];

    j->adopting += !h->is_adopting;
    h->adopted = host;
    h->is_adopting = true;
}

void joint_keys_on_adopted(struct joint_keys *j, uint64_t host, int64_t until_ms)
{
    LOCKED(&j->lock);
    struct joint_keys_host *h = &j->hosts[host_granule(host)];

    if (h->adopted != host)
        return;
    j->adopting -= h->is_adopting;
    h->is_adopting = false;
    j->adopted_until_ms = h->adopted_until_ms = until_ms;
}

bool joint_keys_answers_for_dead(struct joint_keys *j, int64_t now_ms)
{
    LOCKED(&j->lock);
    return j->adopting > 0 || now_ms < j->adopted_until_ms;
}

/* ---- the host for scripts ---- */

struct script_host joint_keys_script_host(struct joint_keys *j)
{
    LOCKED(&j->lock);
    return j->script_host;
}

bool joint_keys_open_script_host(struct joint_keys *j, unsigned granule, uint32_t generation, instant now)
{
    LOCKED(&j->lock);
    struct joint_keys_host *h = &j->hosts[granule];

    CHECK(granule != 0);
    if (!h->serves || h->generation != generation)
        return false;
    if (j->script_host.number != 0)
        j->hosts[host_granule(j->script_host.number)].own = 0;
    h->own = joint_keys_new_host(j, granule);
    j->script_host = (struct script_host){.number = h->own, .opened = now};
    return true;
}

uint64_t joint_keys_use_script_host(struct joint_keys *j)
{
    LOCKED(&j->lock);

    j->script_host.is_used_early = j->script_host.number != 0 && !j->script_host.is_known;
    return j->script_host.number;
}

void joint_keys_on_script_host_known(struct joint_keys *j, uint64_t host)
{
    LOCKED(&j->lock);

    if (host != j->script_host.number)
        return;
    j->script_host.is_known = true;
    j->script_host.is_used_early = false;
}
