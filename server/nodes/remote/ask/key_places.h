/* key_places.h - finds out to which slots and nodes the keys of a request belong. */
#ifndef CORRAL_KEY_PLACES_H
#define CORRAL_KEY_PLACES_H

#include "server/core/batch.h"
#include "server/core/hooks.h"
#include "server/core/transaction.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/locations/joint_keys.h"

/* Where the keys of one or more requests are. Begin with zeros, which mean "no keys so far". */
struct key_place {
    bool some;         /* there is at least one key */
    bool many_slots;   /* the keys are in more than one slot */
    bool many_holders; /* the keys are served by more than one node */
    bool many_homes;   /* more than one node serves the slots of the keys, wherever the keys are now */
    bool joint_keys;   /* some key is not served by the node that serves its slot: locations/joint_keys.h */
    unsigned slot;     /* slot of the first key */
    uint16_t holder;   /* holder of the first key: index of a member, ROUTE_HERE or ROUTE_NOBODY */
    uint16_t home;     /* the node that serves the slot of the first key */
};
/* Add all keys of a request, or one key of this database of the store. */
void keys_place(struct exec *x, const struct command *c, const struct request *rq, struct key_place *place);
void key_place(struct exec *x, uint8_t db, struct slice name, struct key_place *place);
static inline bool keys_are_here(const struct key_place *place)
{
    return !place->some || (!place->many_holders && place->holder == ROUTE_HERE);
}

/* Returns true if the request writes to a key of another database, as MOVE does. That key may be at another
 * node than the one with the same name in x->db, so it counts as one more key of the request. */
bool keys_target(struct exec *x, const struct command *c, const struct request *rq, struct key *target);

/* Calls `each` for every key of the request, while x->db is its database. For EXEC, these are the keys of the
 * queued requests, and those that the client watches at other nodes. */
void keys_each(struct exec *x, const struct command *c, const struct request *rq,
               void (*each)(void *arg, struct slice name), void *arg);

/* Returns which node serves a key, by the routes of the current batch: ROUTE_HERE, a member, or ROUTE_NOBODY.
 * `db` is the store's number of the database. */
uint16_t keys_holder(struct worker *worker, uint8_t db, struct slice name);
/* The same if the slot is known. */
static inline uint16_t key_holder(struct worker *w, const struct key *key, unsigned slot)
{
    uint16_t holder = routes_holder(w->routes.routes, slot);

    if (__builtin_expect(joint_keys_in_slot(w->server->joint_keys, slot), 0))
        return hooks.place_of_joint_keys(w, key->db, key_slice(key), holder);
    return holder;
}

/* Returns the only key of a request. It has no data if the request has none, several, or is never forwarded
 * by its key. `room` is for a key that is encoded as base64. */
struct key entry_key(const struct exec *x, const struct entry *e, uint8_t room[COMMAND_KEY_ROOM]);
/* Returns the slot of this key of the request. */
static inline unsigned entry_key_slot(struct entry *e, const struct key *key)
{
    return key->data == e->key.data ? entry_slot(e) : slot_of_key(key_slice(key));
}

/* Returns true for a script that may write, and declares a key with a split hash tag
 * (locations/joint_keys.h). Also for an EXEC with such a script. */
bool keys_of_script_are_split(const struct exec *x, const struct command *c, const struct request *rq);

/* Returns true if the last key of an MSET has no value. The handler will refuse such a request. */
bool keys_lack_words(const struct command *command, const struct request *rq);

/* Returns true if a key that the client watches has changed, or if this node does not serve it any more,
 * which counts as a change. EXEC then returns null, no matter where its keys are, because clients repeat a
 * transaction only after this reply. */
bool keys_are_broken(struct exec *x, struct transaction *t);

#endif
