/* misses.h - the latest misses of each client, for keys with a rule.
 *
 * If a client stores a key that it has missed before, this is a fill. Several threads may share a connection,
 * so each miss counts. A miss is recorded twice:
 *
 * - With its key (open_misses.h). If the key has changed since (fetching_changed()), the fill is late.
 * - In the list of its connection, even if another node has reported it. This list survives the failure of
 *   that node. If the key has got another holder since, the fill is late, too, and is forwarded with the flag
 *   PEER_MISSED (remote/ask/remote_misses.h). A node that relays requests uses the list of the link. */
#ifndef CORRAL_MISSES_H
#define CORRAL_MISSES_H

#include "server/core/state.h"

/* The misses of one key by one client that no value has answered. Most fields describe the latest one. */
struct miss {
    uint64_t key;    /* the hash of the key, which includes the database; 0: this place is free */
    uint64_t client; /* places_owner() */
    uint64_t when;   /* fetching_time() */
    instant at, first_at;
    instant lapses; /* if `streak` is 0: until when the value of another thread is expected */
    uint32_t moved; /* how often the key had moved to another node, as far as this node knew */
    uint32_t count;
    uint32_t streak; /* how many have come since its last value */
    uint8_t db;
    bool several; /* there was more than one */
};

/* Adds a miss to those of its key and client, or puts it into a free place. */
void miss_add(const struct worker *w, struct miss *at, const struct miss *miss);
/* Like misses_take(). The last one frees the place. */
bool miss_take(const struct worker *w, struct miss *at, struct miss *taken);
/* Returns true if a value is still expected. */
bool miss_is_recent(const struct worker *w, const struct miss *miss);

enum { MISSES_MAX = 64, MISSES_LINK_MAX = 512 };
struct misses {
    unsigned len; /* the number of places */
    struct miss list[];
};

/* Returns the session that has the list for the client of a request. */
struct session *misses_owner(struct session *session, const struct asked *asked);
/* Adds a miss. If there are too many keys, it replaces the one that was missed longest ago. */
void misses_add(const struct worker *w, struct session *owner, const struct miss *miss);
/* Call this when the client stores the key. Copies its misses to *taken, and removes one of them. Returns
 * false if there is none within lease-max-ms. */
bool misses_take(const struct worker *w, struct session *owner, uint64_t key, uint64_t client,
                 struct miss *taken);
/* Undoes misses_take(), because the request was not executed. */
void misses_put_back(struct session *owner, const struct miss *taken);
/* Returns the miss of this key by this client, or NULL. To remove it, set its key to 0. */
struct miss *misses_find(const struct session *owner, uint64_t key, uint64_t client);
/* Returns how often the granule of this key has moved to another node, as far as this node knows. */
uint32_t misses_moved(const struct worker *w, struct slice name);

#endif
