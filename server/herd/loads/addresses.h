/* addresses.h - counts the fetches of a key for each client address, if its rule has `addresses fixed`.
 *
 * A pool hides which thread stores a value, but not which machine. So a value is new if all fetches of its
 * address began after the last delete. Addresses with the same session.address_hash count as one. The hash 0
 * stands for an unknown address, whose value may come from anywhere. */
#ifndef CORRAL_LOAD_ADDRESSES_H
#define CORRAL_LOAD_ADDRESSES_H

#include "protocol/peer.h"

struct address_loads {
    uint8_t fetches[PEER_ADDRESS_HASHES]; /* UINT8_MAX: too many to count */
    uint16_t old;                         /* a bit for each address that may have an old fetch */
    bool has_new_value;                   /* one has come since the last delete */
};

static inline void addresses_missed(struct address_loads *loads, unsigned address)
{
    if (loads->fetches[address] < UINT8_MAX)
        loads->fetches[address]++;
}

static inline void addresses_deleted(struct address_loads *loads)
{
    loads->has_new_value = false;
    for (unsigned i = 0; i < PEER_ADDRESS_HASHES; i++)
        loads->old |= (uint16_t)((loads->fetches[i] > 0) << i);
}

/* Ends a fetch, and returns true if its value is new. A value without a fetch may be a writer's. */
static inline bool addresses_stored(struct address_loads *loads, unsigned address)
{
    bool is_new = !(loads->old & (1u << address | 1));

    if (address == 0 || loads->fetches[address] == 0) {
        addresses_deleted(loads);
        return false;
    }
    if (loads->fetches[address] < UINT8_MAX && --loads->fetches[address] == 0)
        loads->old &= (uint16_t) ~(1u << address);
    loads->has_new_value |= is_new;
    return is_new;
}

#endif
