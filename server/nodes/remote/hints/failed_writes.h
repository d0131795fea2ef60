/* failed_writes.h - decides which failed writes leave an outdated value, which a hint then deletes.
 *
 * Many applications store a new value after they have changed their database, and ignore errors of the cache.
 * A single server that was only frozen would still execute such a write.
 *
 * Rules:
 * 1. A write that replaces the value without a condition outdates it, like a delete.
 * 2. So does any other change of a string by a memcached client, and SET with XX or GET. But these spare all
 *    possible locks (store/history/write_times.h), because clients renew locks and count semaphores in this
 * way.
 * 3. Other writes of Redis clients outdate nothing. A queue, an index or a counter has more in it than any
 *    client could store again.
 * 4. The value stays if it equals the one that the client wanted to store.
 * 5. It also stays if the write is a fill: the last request of this connection for the key was a read, and
 *    has missed only because of an outage. Otherwise, each outage would cost the most used keys. */
#ifndef CORRAL_FAILED_WRITES_H
#define CORRAL_FAILED_WRITES_H

#include "server/core/command.h"

enum write_effect { WRITE_OUTDATES_NOTHING, WRITE_REPLACES, WRITE_CHANGES };

struct failed_write {
    enum write_effect effect;
    bool has_digest; /* the whole new value is known */
    uint64_t digest; /* the same number as in DIGEST */
};

struct failed_write failed_write_of(const struct command *command, const struct request *rq);

/* ---- the misses of rule 5. If one is forgotten, this only costs another miss ---- */

struct outage_misses;

/* Creates the table if *misses is NULL. */
void outage_misses_add(struct outage_misses **misses, const struct exec *x, const struct key *key);
/* Call it for each request that is forwarded. */
void outage_misses_note_request(struct outage_misses *misses, const struct exec *x, const struct key *key);
/* Returns true if the current write is the fill for a miss, and forgets that miss. `misses` may be NULL. */
bool outage_misses_take(struct outage_misses *misses, const struct exec *x, const struct key *key);
/* Frees the table if all its misses are too old at this time. */
void outage_misses_expire(struct outage_misses **misses, instant steady);

#endif
