/* fill_profiles.h - learns for each kind of key whether clients load what they miss, and how long it takes.
 *
 * In a cache, clients that miss a key load it from a database and store it. Then it pays to let other clients
 * wait. But many programs ask for keys that no client stores, for example flags and locks. These must not
 * wait.
 *
 * A lease should last a little longer than nearly all fills: 1.5 times as long as 99 % of the latest ones
 * took.
 *
 * A kind is a prefix (prefix.h). A key without a prefix is learned by itself, but the length of its leases is
 * learned from all of them together. The table has a fixed size and forgets the kind that was used longest
 * ago. If a kind has many misses, it learns from a sample, so that workers rarely write the same memory.
 * Any thread may call these functions. fill_profiles_of() takes no lock. The others take the lock of a
 * stripe, and no other lock under it. */
#ifndef CORRAL_FILL_PROFILES_H
#define CORRAL_FILL_PROFILES_H

#include <stdint.h>

#include "server/base/clock.h"
#include "server/herd/loads/own_lock.h"
#include "server/herd/prefix.h"

struct fill_profiles;

/* Returns NULL if memory is short. */
struct fill_profiles *fill_profiles_new(void);
void fill_profiles_free(struct fill_profiles **fill_profiles);

struct fill_profile {
    bool filled; /* clients usually store what they have missed, so it pays to wait for them */
    bool rarely; /* clients rarely store what they have missed */
    bool never;  /* clients store nearly no values, even if those of the latest misses will still come */
    /* Clients have waited in vain, so no request should wait for a while. Perhaps they lock a key and read it
     * again before they load it: then they wait for themselves. */
    bool wasted_wait;
    bool looks_twice; /* the same, but over one connection, so the node recognises the second read */
    bool tagged;      /* values have come with tags */
    bool pooled;      /* values often come over another connection than their miss */
    bool measured; /* `took_ms` comes from several loads, or from one for which clients have waited in vain */
    bool busy;     /* there are enough samples for the moment, so do not report ordinary events */
    enum own_lock lock;  /* only learned for keys with a rule */
    uint32_t took_ms;    /* how long the latest values took, as an average; 0: unknown */
    uint32_t slowest_ms; /* the slowest load of the last minutes */
};
struct fill_profile fill_profiles_of(const struct fill_profiles *fill_profiles, struct prefix prefix,
                                     instant steady);

/* Returns how many kinds have keys for which no request waits. */
unsigned fill_profiles_stopped(const struct fill_profiles *fill_profiles);

struct fill_profiles_bounds {
    uint32_t min_ms, max_ms;
    uint32_t default_ms; /* the least length until enough fills are known */
};
uint32_t fill_profiles_lease_ms(const struct fill_profiles *fill_profiles, struct prefix prefix,
                                const struct fill_profiles_bounds *bounds);
/* Call this when a client with a lease has stored its value. */
void fill_profiles_took(struct fill_profiles *fill_profiles, struct prefix prefix, uint32_t took_ms,
                        instant steady);

/* Call this when a client was sent to load a key. For `repeats`, see fetching_miss. */
void fill_profiles_sent(struct fill_profiles *fill_profiles, struct prefix prefix, bool repeats,
                        instant steady);
/* Takes back so many of these misses, because their values will go to another node. */
void fill_profiles_moved(struct fill_profiles *fill_profiles, struct prefix prefix, unsigned misses);
/* What a loaded value shows about its kind. */
struct fill_sample {
    span took; /* the time since the first client was sent */
    /* How many of the misses that count this value answers. All clients of a herd store their values at
     * nearly the same time. If one comes later, its client has probably not asked for the key at all. */
    unsigned answers;
    bool teaches;       /* the load was chosen as a sample, or it was unusual */
    bool tagged;        /* the value has tags */
    bool looked_twice;  /* the client that stored it has read the key twice */
    bool unmatched;     /* the client that stored it is not one that missed the key */
    bool reread;        /* a connection that was loading the key has also waited for it, as in a pool */
    bool first;         /* it is the first value of the load */
    bool measures;      /* the same, and `took` says something about the kind */
    bool gains;         /* it has paid to wait for this value */
    bool includes_wait; /* its client has probably waited, so `took` may be too long */
    bool without_rule;
};
void fill_profiles_filled(struct fill_profiles *fill_profiles, struct prefix prefix,
                          const struct fill_sample *sample);
/* Call this for each loaded value of a key with a rule. It takes no lock, and rarely writes. */
void fill_profiles_note_sign(struct fill_profiles *fill_profiles, struct prefix prefix,
                             const struct fetching_value *value, instant steady);
/* Call this when a client has locked a key of this kind; see lock_names.h. */
void fill_profiles_note_lock(struct fill_profiles *fill_profiles, struct prefix prefix);
/* Call this when a value has come over a connection that had not missed the key. If such a value turns out to
 * have been a writer's, call it again with `was_writer`. */
void fill_profiles_unmatched(struct fill_profiles *fill_profiles, struct prefix prefix, bool was_writer,
                             instant steady);
/* Call this when a request has waited for a value that did not come in time. Returns true if no request waits
 * for such keys from now on. */
bool fill_profiles_wasted_wait(struct fill_profiles *fill_profiles, struct prefix prefix, instant steady);

#endif
