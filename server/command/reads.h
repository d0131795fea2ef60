/* reads.h - decides what a read command does after a miss, and whether it refreshes a value early.
 *
 * All protocols use these functions. If the missing key has an origin (origin/origins.h), the origin loads it
 * for all clients. Otherwise, the rules of herd-protect (protect.h) may choose one client to load it. The
 * rules do not apply to keys with an origin, because no client would come to fill them. Hits do not become
 * slower. */
#ifndef CORRAL_COMMAND_READS_H
#define CORRAL_COMMAND_READS_H

#include "server/herd/loads/django_pages.h"
#include "server/herd/loads/reload.h"
#include "server/herd/refresh.h"
#include "server/origin/origins.h"

/* Call this when a read found no value. The results are those of protect_missed(). */
static inline enum protect_verdict reads_missed(struct exec *x, const struct key *key,
                                                struct store_edit *edit)
{
    if (x->park_on_origin_miss && origins_ask(x, key))
        return PROTECT_PARKED;
    if (protect_fetching(x) == NULL && !protect_on(x))
        return PROTECT_MISS;
    if (x->park_on_origin_miss && x->several_keys != NULL) {
        /* Before the request waits because of a rule, the origins of its other keys are asked. */
        x->session->parked = PARK_ASKING;
        return PROTECT_PARKED;
    }
    return protect_missed(x, key, edit, true);
}

/* Call this when a read found a value with peek->herded. Returns true if the client should get a miss
 * although there is a value, so that the client refreshes it. See herd/refresh.h. */
static inline bool reads_refresh(struct exec *x, const struct key *key, const struct store_peek *peek)
{
    if (x->park_on_origin_miss)
        origins_hit(x, key, peek);
    return refresh_is_due(peek->expires, &peek->herd, x->now) && protect_on(x) && state_shows(peek->state) &&
           refresh_send(x, key, &peek->herd);
}

/* Returns true if a value needs no further checks. This takes a single branch, because every hit asks. */
static inline bool reads_is_plain(const struct exec *x, const struct store_peek *peek)
{
    static_assert(ITEM_LIVE == 0, "a live item has no bit set");
    if (__builtin_expect((uint8_t)(peek->state | peek->herded | x->woken) == 0, 1))
        return true;
    atomic_signal_fence(memory_order_seq_cst); /* or else each hit loads the three bytes into registers */
    return false;
}

/* Returns true if the client should get a miss, so that it loads a value again. */
static inline bool reads_hide_value(struct exec *x, const struct key *key, const struct store_peek *peek)
{
    return reload_send(x, key) || (peek->herded && reads_refresh(x, key, peek));
}

/* Returns true if the request has to wait although its value has come. */
static inline bool reads_pause(struct exec *x, const struct key *key)
{
    return x->woken && django_pages_pause(x, key);
}

/* Returns true if the item is only a placeholder that a lease has left, and must look like a miss. Otherwise,
 * memcached clients would see it as the empty item that their flag N creates. */
static inline bool reads_hide_place(struct exec *x, const struct key *key, uint8_t state)
{
    struct slice name = {key->data, key->len};

    if ((state & (ITEM_PENDING | ITEM_NEGATIVE)) == 0)
        return false;
    if ((x->park_on_origin_miss || x->origin_findings != NULL) && (state & ITEM_PENDING) != 0 &&
        origins_has(x, x->db, name))
        return true;
    return protect_on(x) && protect_has_rule(x, name);
}

#endif
