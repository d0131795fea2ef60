/* removal_log.h - remembers why keys are gone, for CORRAL WHY and for the reasons of misses.
 *
 * Each shard has a ring with its last removals, which costs a write of 16 bytes for each. In a busy node, the
 * ring is soon full of newer ones. So removals of one key in 64 also go into a table, where they stay for
 * longer. A miss of such a key looks there for its reason. Hits do nothing.
 *
 * A single key can have most of all misses, and a sample of keys would overlook it or count it 64 times. So
 * each worker also probes one miss in 64. A key that it meets again and again is hot. The list of the latest
 * misses gets the probes of hot keys, and the sampled misses of all other keys. */
#ifndef CORRAL_REMOVAL_LOG_H
#define CORRAL_REMOVAL_LOG_H

#include "server/store/store.h"

struct found;
struct shard;

struct removal {
    uint32_t hash; /* a part of the hash of the key */
    uint32_t when; /* the lower part of the time, in units of 1024 ms */
    /* how long the item was there, in the same units; its time to live in ms, if it has expired and this is
     * known; or a number of an actor */
    uint32_t detail;
    uint8_t cause; /* enum removal_cause */
};

/* A miss of a key of the sample. */
struct removals_miss {
    struct removal why;
    uint8_t len;
    uint8_t name[31]; /* the beginning of the key */
};
enum { REMOVALS_MISSES = 4096, REMOVALS_DROPS = 256 };

/* A key whose misses a worker has probed. */
struct removals_hot {
    uint64_t hash;
    uint32_t lead;      /* its probes, minus those of other keys that want this place */
    struct removal why; /* looked up at most once a second, at the time why.when. It may be of another key */
};
enum { REMOVALS_HOT = 16 };

struct removals {
    struct removal *ring, *sample; /* NULL: there was no memory */
    uint32_t ring_len, sample_len; /* powers of two */
    uint32_t next;
    /* For the latest drops of groups, the lower halves of their numbers, and who has dropped them. All shards
     * share this table. */
    _Atomic uint64_t *drops;
};

/* `drops` has REMOVALS_DROPS elements; see struct removals. */
bool removals_init(struct shard *s, uint32_t shards, _Atomic uint64_t *drops);
void removals_free(struct shard *s);

static inline bool removals_sample(uint64_t hash)
{
    return (hash >> 24 & 63) == 0;
}
/* These need the lock of the shard. */
void removals_note(struct shard *s, uint64_t hash, enum removal_cause cause, uint32_t detail);
/* For an item that the store itself has removed. */
void removals_note_item(struct shard *s, const struct found *f, enum change_kind kind);
/* Notes the time to live of a new item of the sample, in case that the item expires. */
void removals_note_life(struct shard *s, uint64_t hash, span life);
void removals_note_by_client(struct store_edit *e, enum removal_cause cause);
/* These need no lock. The first one notes that up to `items` keys are gone at once, the second one counts a
 * miss of a key of the sample. `cause` is REMOVAL_UNKNOWN if the item is not there any more. */
void removals_note_vanished(struct store *store, enum removal_cause cause, uint64_t items);
void removals_note_drop(struct store *store, uint64_t number, const char *who);
void removals_missed(struct store_local *local, const struct key *key, instant now, enum removal_cause cause);
/* Call this for a miss of any key when local->misses_to_probe is used up. */
void removals_probe(struct store_local *local, const struct key *key, instant now, enum removal_cause cause);

/* ---- for commands ---- */

/* A key can be missing although nothing has removed it:
 * (1) Its value was too large. The cause is REMOVAL_UNKNOWN, because the value was never stored.
 * (2) Its expiry was in the past when a client stored it. The cause is REMOVAL_EXPIRED.
 * (3) SWAPDB has put another database in the place of its own. */

/* store_removal.lived.ms in the cases (1) and (2). */
enum { LIVED_NEVER = -1 };

/* Both note that a value for the key was too large. Do not call the first one during an edit. */
void store_note_too_large(struct store *store, const struct key *key, instant now);
void store_edit_note_too_large(struct store_edit *edit);
void store_edit_note_past_expiry(struct store_edit *edit);

void store_note_swapped(struct store *store, unsigned db, instant now);
/* Returns true if the database was swapped after the removal that store_why() has found, and sets `ago`. */
bool store_swapped_since(const struct store *store, unsigned db, const struct store_removal *removal,
                         instant now, span *ago);

#endif
