/* own_lock.h - notices that an application prevents stampedes with a lock of its own.
 *
 * Such a client misses the key, takes the lock, and reads the key again. It loads the value only after a
 * second miss. So most misses bring no value, although they look like loads that a delete can overtake. And
 * the holder of the lock must not wait, because no other client can load the key.
 *
 * The sign of a lock is a load whose other misses bring no value. It counts only when these values are
 * overdue, and a single one of them ends the guess for long. The guess only chooses who waits. */
#ifndef CORRAL_OWN_LOCK_H
#define CORRAL_OWN_LOCK_H

#include <stdint.h>

#include "server/base/clock.h"

enum own_lock {
    OWN_LOCK_NONE,
    /* A loader reads twice over its own connection. The lock may be local to its process, so others wait. */
    OWN_LOCK_REREADS,
    OWN_LOCK_EXCLUDES, /* many clients miss a key, and only one stores it. No reader waits */
    OWN_LOCK_NAMED,    /* the same, and the rule says so. One value ends all loads of the key */
};

/* What a value shows. */
enum lock_sign {
    SIGN_NONE,
    SIGN_ONE_MISS,     /* its load had no other miss */
    SIGN_REREAD,       /* its connection has missed the key twice, and seems to serve one thread */
    SIGN_SPARE_MISSES, /* other misses have no value yet */
    SIGN_OLD_VALUE,    /* a delete has overtaken it, so it may answer a miss that seemed spare */
    SIGN_SERIAL_VALUE, /* the same, but values come too rarely for so many loads at once */
    SIGN_SECOND_VALUE, /* another value has come since the last miss */
};

/* The signs of one kind of key. It is small enough for an atomic variable. Zero bytes say that there are
 * none. */
struct lock_evidence {
    alignas(8) uint32_t due_ds; /* when `suspected` becomes certain, in tenths of a second */
    uint8_t certain, suspected; /* enum own_lock */
    uint8_t serial : 4;         /* such values in a row */
    uint8_t spare : 4;          /* misses without a value */
    uint8_t ignores;            /* so many signs of a lock do not count */
};

static inline enum own_lock own_lock_of(struct lock_evidence e, instant now)
{
    return e.suspected != e.certain && (int32_t)((uint32_t)(now.ms / 100) - e.due_ds) > 0 ? e.suspected
                                                                                          : e.certain;
}

/* Returns the evidence of a lock that excludes all other clients. */
struct lock_evidence own_lock_certain(void);

struct fetching_value;
/* Returns the evidence after this value. */
struct lock_evidence own_lock_learn(struct lock_evidence evidence, const struct fetching_value *value,
                                    instant now);

#endif
