/* open_misses.h - the unanswered misses of the keys with a rule that this node serves.
 *
 * They are filed by key, and not by connection. So a fill finds its miss by whichever link it arrives, and
 * the misses can move with their key (moving_loads.h). If there are too many, old ones are replaced. The
 * fence (loads/fence.h) does not depend on them.
 *
 * Any worker may call these functions, also under the lock of a shard. */
#ifndef CORRAL_OPEN_MISSES_H
#define CORRAL_OPEN_MISSES_H

#include "server/herd/misses.h"

enum { OPEN_MISSES_PER_KEY = 512 };

struct open_misses;

/* Returns NULL if memory is short. */
struct open_misses *open_misses_new(void);
void open_misses_free(struct open_misses **table);
/* Frees some of the misses that have timed out. One thread calls it regularly. */
void open_misses_tidy(struct open_misses *table, instant oldest);

/* These are like their counterparts in misses.h. */
void open_misses_add(const struct worker *w, const struct miss *miss);
bool open_misses_take(const struct worker *w, uint64_t key, uint64_t client, struct miss *taken);
/* Copies the misses of this key by this client. Returns false if there are none. */
bool open_misses_get(const struct worker *w, uint64_t key, uint64_t client, struct miss *found);
/* Replaces them. */
void open_misses_put(const struct worker *w, const struct miss *miss);
void open_misses_remove(const struct worker *w, uint64_t key, uint64_t client);

/* Returns true if any client has missed the key. */
bool open_misses_has(const struct worker *w, uint64_t key);
/* Removes the misses of all clients, and passes those to `visit` that have not timed out. */
void open_misses_extract(const struct worker *w, uint64_t key,
                         void (*visit)(void *arg, const struct miss *miss), void *arg);

#endif
