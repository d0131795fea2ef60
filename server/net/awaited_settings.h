/* awaited_settings.h - replies wait until a change of users or options is saved, and other nodes have it.
 *
 * A node numbers its own changes (command/settings/settings.h). A session and its withheld replies hold such
 * a number, doubled, plus 1 if other nodes have to confirm it. 0 means that nothing is awaited. */
#ifndef CORRAL_AWAITED_SETTINGS_H
#define CORRAL_AWAITED_SETTINGS_H

#include "server/core/state.h"

/* Returns what is awaited after one more change. */
static inline uint64_t awaited_settings_of(uint64_t before, uint64_t change, bool is_shared)
{
    return (before & 1) && !is_shared ? before : change << 1 | is_shared;
}

static inline bool awaited_settings_are_confirmed(const struct server *server, uint64_t awaited)
{
    return atomic_load(awaited & 1 ? &server->settings_spread : &server->settings_saved) >= awaited >> 1;
}

/* Long enough for other nodes to take over from one that has failed. */
static inline span settings_max_wait(const struct options *o)
{
    return (span){3000 + 3 * (int64_t)o->cluster_lease_ms};
}

#endif
