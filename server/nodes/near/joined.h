/* joined.h - the keys that one node serves for others, because some requests need them together.
 *
 * Scripts, transactions, RENAME or BLPOP may need keys of several nodes. One node executes all such requests,
 * the *joint node* (handover/joint.h). It gets each key from the node that serves the key's slot, which is
 * called the *home* of the key. From then on the joint node serves the key, also for all other requests,
 * until the home takes it back.
 *
 * This module only remembers which keys these are. At their home, they are *away*. At the joint node, they
 * are *guests*.
 *
 * Rules:
 * (1) The joint node may serve guests only during a *grant* of their home. The grant begins before the joint
 * node asks for it, and is measured by the clock on which most time has passed. The home waits longer than it
 * has said. So the joint node stops first; only a script that has begun goes on with its declared keys.
 * (2) The home gives up a key that is away only if the grant is over and the joint node has gone. The key is
 * then a miss. Everything that the joint node got before is void. The joint node learns this from `since` in
 * the next answer of the home, and ignores older answers.
 * (3) Keys are known by their whole names. If two keys had the same hash, one of them could otherwise be
 * served by two nodes.
 *
 * (4) With the option standby, kept keys are *noted*. They are never given up, but asked back from whichever
 * node serves granule 0 (handover/hosting.h).
 *
 * Any thread may call these functions. `db` is the store's number of a database. */
#ifndef CORRAL_JOINED_H
#define CORRAL_JOINED_H

#include "cluster/node_id.h"
#include "server/nodes/near/borrowed.h"
#include "server/store/store.h"

struct joined;

/* Returns NULL if there is not enough memory. */
struct joined *joined_new(void);
void joined_free(struct joined **joined);

/* Returns false if no key of this slot is away or a guest. Takes no lock, so most requests cost no more. */
bool joined_in_slot(const struct joined *joined, unsigned slot);
/* Returns a number that changes whenever a key leaves this node or arrives. */
uint64_t joined_version(const struct joined *joined);
/* Returns a number that is different in each process. */
uint64_t joined_process(const struct joined *joined);

/* Sends no more keys of this granule away until then. */
void joined_close(struct joined *joined, unsigned granule, instant until);
bool joined_is_closed(const struct joined *joined, unsigned granule, instant now);

/* A flush waits for keys to go home: one at this node, or one at the home of some guests. */
enum joined_flush { FLUSH_HERE, FLUSH_ELSEWHERE, JOINED_FLUSHES };
/* Notes such a flush. joined_is_flushing() returns true for it until `until`. */
void joined_flush_waits(struct joined *joined, enum joined_flush where, instant until);
bool joined_is_flushing(const struct joined *joined, enum joined_flush where, instant now);

/* The node is about to stop. From now on, no key leaves for the joint node, and none is asked for. */
void joined_shut(struct joined *joined);
bool joined_is_shut(struct joined *joined);

/* Remembers the scripts that need undeclared keys of other nodes, by their text, SHA-1 or name. If there are
 * many, some are forgotten. */
void joined_note_script(struct joined *joined, struct slice script);
bool joined_knows_script(const struct joined *joined, struct slice script);
/* The same for *late* scripts: they had written something by then, so they could not start again. */
void joined_note_late_script(struct joined *joined, struct slice script);
bool joined_is_late_script(const struct joined *joined, struct slice script);

struct joined_sizes {
    size_t away, guests;
};
struct joined_sizes joined_sizes(const struct joined *joined);

/* What a home says in each answer. */
struct joined_grant {
    uint64_t process; /* joined_process() of the home */
    uint64_t since;   /* keys that the joint node got with a smaller number are void */
    uint64_t number;  /* of the keys in this answer */
    uint32_t ms;      /* length of the grant. 0: there is none */
    bool lists;       /* the home's SCAN includes the keys that are away: PEER_KNOWS_SCANS */
};

/* ---- at the home ---- */

/* Grants the joint node `taker` the use of all keys that it has or gets now. Returns false if this is not
 * possible yet: another process of the same node may still serve keys, or there are too many joint nodes. */
bool joined_give_grant(struct joined *joined, const struct node_id *taker, uint64_t process, instant now,
                       uint32_t ms, struct joined_grant *grant);

/* Returns true if a grant of this process had this number. */
bool joined_has_granted(struct joined *joined, uint64_t number);

enum joined_place {
    JOINED_HOME,      /* the key is not away */
    JOINED_AWAY,      /* the joint node serves it */
    JOINED_COMES_BACK /* no node serves it until it has arrived */
};
enum joined_place joined_place(struct joined *joined, uint8_t db, struct slice name, struct node_id *taker);
/* Notes that a key is away. If it was already, the joint node has lost the answer with its item. Returns
 * false if there is no memory, or if `most` keys are away. `place` is that of store_scan_place(). `host` is 0
 * unless the key is noted. */
bool joined_leaves(struct joined *joined, uint8_t db, struct slice name, const struct node_id *taker,
                   uint64_t number, uint64_t place, size_t most, uint64_t host);
/* Adds a noted key that was away when its previous home died. Returns false if memory is short. */
bool joined_inherits(struct joined *joined, uint8_t db, struct slice name, uint64_t host, uint64_t number,
                     uint64_t place);
/* Visits the keys of a database that are away, and that a scan passes between two cursors. `to` is 0 for the
 * end. Returns `to`, or an earlier cursor if it has stopped there because it has seen more than `most` keys.
 */
uint64_t joined_scan_away(struct joined *joined, uint8_t db, uint64_t from, uint64_t to, size_t most,
                          void (*visit)(void *arg, uint8_t db, struct slice name), void *arg);
/* Returns a number that changes whenever a key stops being away. */
uint64_t joined_returns(const struct joined *joined);

/* The key is not away, for example because the item did not fit into the answer. */
void joined_stays(struct joined *joined, uint8_t db, struct slice name);

/* Says that a key, or all keys that `wanted` selects, should come back. joined_next_back() then returns them,
 * until joined_is_back() is called for each. The second function returns how many of the keys are away. */
void joined_want_back(struct joined *joined, uint8_t db, struct slice name);
size_t joined_want_all_back(struct joined *joined, bool (*wanted)(void *arg, uint8_t db, struct slice name),
                            void *arg);
/* Visits up to `most` keys that have to be asked back from one node. Returns their number. `taker` is set
 * before the first visit, and `process` identifies the process that got the keys. */
struct joined_back {
    struct node_id taker;
    uint64_t process;
    bool is_noted; /* set by the caller: visit noted keys. `process` is their host */
    /* Returns false if the key has to wait, or memory is short. */
    bool (*visit)(struct joined_back *back, uint8_t db, struct slice name, uint64_t number);
};
unsigned joined_next_back(struct joined *joined, struct joined_back *back, unsigned most);
/* The joint node has sent the key back, or does not have it. */
void joined_is_back(struct joined *joined, uint8_t db, struct slice name, uint64_t number);
/* The same for a noted key whose host is lost. joined_each_lost() then visits it. */
void joined_is_lost(struct joined *joined, uint8_t db, struct slice name, uint64_t number);
/* Returns true if this node waits for this item. `number` is the one that joined_leaves() got. */
bool joined_awaits(struct joined *joined, uint8_t db, struct slice name, uint64_t number);
/* There was no answer, or the joint node needs the key for a moment longer. `gone`: another process of the
 * same node has answered, so the key is a miss as soon as the grant is over. */
void joined_is_not_back(struct joined *joined, uint8_t db, struct slice name, bool gone, instant now);
/* This node has no room for the item, so the joint node goes on serving the key. */
void joined_stays_away(struct joined *joined, uint8_t db, struct slice name, uint64_t number);
/* Visits the keys that were given up since the last call, and returns their number. No lock is held during
 * the visits. */
size_t joined_each_lost(struct joined *joined, void (*visit)(void *arg, uint8_t db, struct slice name),
                        void *arg);
/* The joint node has answered a question for keys. */
void joined_is_heard(struct joined *joined, const struct node_id *taker, instant now);
/* Gives up all keys that are at nodes that have gone, if their grants are over. Also those at a node that has
 * not answered for the time `silence` although keys should come back. Returns their number. Call it
 * regularly. */
size_t joined_give_up(struct joined *joined, bool (*has_gone)(void *arg, const struct node_id *taker),
                      void *arg, instant now, span silence);
/* This node has lost some slots. If `lost` returns true for a key that is away, this node could not take it
 * back, and another node may have served it. Then all keys are given up when their grants are over. */
void joined_lose_all(struct joined *joined, bool (*lost)(void *arg, struct slice name), void *arg);
/* This node begins to drop the old items of some slots. An item that returned later would outlive them, and
 * hide a newer value. So the keys of these slots are not awaited any more, unless they are noted. */
void joined_outdate(struct joined *joined, bool (*is_swept)(void *arg, struct slice name), void *arg);

/* ---- at the joint node ---- */

enum guest_state {
    GUEST_NOT,
    GUEST_COMES, /* this node has asked for the key */
    GUEST_LATE,  /* the key is here, but the grant has to be renewed first */
    GUEST_HERE
};
/* `now` must have been read after the request arrived. */
enum guest_state joined_guest(struct joined *joined, uint8_t db, struct slice name,
                              const struct node_id *home, const struct borrowed_moment *now);
/* Returns true if this node has the key from any home. While it only waits for it, the store may still have
 * an older item, from the time when this node was the home. The next home needs that item. */
bool joined_is_guest(struct joined *joined, uint8_t db, struct slice name);
/* The same, or the guest is noted, and its item has not been put away yet. */
bool joined_has_item(struct joined *joined, uint8_t db, struct slice name);
/* The home asks the key of this stay back. Returns true if the answer with it may still be on its way. */
bool joined_may_come(struct joined *joined, uint8_t db, struct slice name, uint64_t number);
/* Returns true if the request that needs this guest should have a moment to use it. */
bool joined_has_just_arrived(struct joined *joined, uint8_t db, struct slice name, instant now);
/* Returns true for a guest that SCAN finds at its home. The caller may hold the lock of a shard. */
bool joined_is_listed_at_home(struct joined *joined, uint8_t db, struct slice name);
/* Like joined_guest(), if the key is needed for a joint request. It then stays for at least a moment. */
enum guest_state joined_needs(struct joined *joined, uint8_t db, struct slice name,
                              const struct node_id *home, const struct borrowed_moment *now, instant steady);
/* Returns true if the grant of this home should be renewed, and no worker has asked for that yet. The caller
 * must ask then, and call joined_heard(). */
bool joined_should_renew(struct joined *joined, const struct node_id *home,
                         const struct borrowed_moment *now);
/* Notes that this node asks the home for a key. Returns false if it already has, or if there is no memory.
 * `routes` is the version of the routes that name this home. */
bool joined_asks(struct joined *joined, uint8_t db, struct slice name, const struct node_id *home,
                 uint64_t routes);
/* An answer of a home has arrived; `grant` is NULL if the question was lost. `sent` is the time of the
 * question, or earlier. Returns false if the answer is too old to be used. */
bool joined_heard(struct joined *joined, const struct node_id *home, const struct joined_grant *grant,
                  const struct borrowed_moment *sent);
/* The answer for one key has arrived. If `here` is true, this node serves the key from now on. Returns false
 * if no request waits for this answer; its item must then not be stored. `host` is 0 unless the key is noted.
 */
bool joined_arrives(struct joined *joined, uint8_t db, struct slice name, const struct node_id *home,
                    uint64_t number, bool here, uint64_t host, instant now);

/* Returns how many keys are on their way to this node. No node has such a key at the moment. */
size_t joined_coming(struct joined *joined);

/* Returns when a joint request last needed the key. */
instant joined_needed(struct joined *joined, uint8_t db, struct slice name);
enum joined_return {
    RETURN_NONE, /* this node does not have the key */
    RETURN_LATER,
    RETURN_NOW /* send the item, and then call joined_forget() */
};
enum joined_return joined_return(struct joined *joined, uint8_t db, struct slice name, uint64_t number,
                                 instant now);
void joined_forget(struct joined *joined, uint8_t db, struct slice name);
/* Like joined_forget(), but a question for the key stays valid. */
void joined_item_left(struct joined *joined, uint8_t db, struct slice name);
/* Stops serving the guests that `wanted` selects, and stops waiting for those that are on their way. Appends
 * them to `names` unless that is NULL, in the form of protocol/key_names.h. */
struct out;
void joined_dismiss(struct joined *joined, bool (*wanted)(void *arg, struct slice name), void *arg,
                    struct out *names);
/* Visits some guests, others each time. Forgets a guest if `visit` returns true. */
void joined_look_through(struct joined *joined, unsigned most,
                         bool (*visit)(void *arg, uint8_t db, struct slice name, const struct node_id *home,
                                       enum guest_state state, instant needed),
                         void *arg);
/* Forgets the guests that `lost` selects. Returns their number. */
size_t joined_forget_some(struct joined *joined, bool (*lost)(void *arg, struct slice name), void *arg);

/* ---- the host of noted guests ---- */

struct joined_host {
    uint64_t own;
    uint64_t adopted;         /* the dead host whose guests this node has inherited; 0: none */
    bool is_adopting;         /* they are not all in the freezer yet */
    int64_t adopted_until_ms; /* their homes ask for them until then */
    int64_t stays_until_ms;   /* the same for the heirs of homes, after a question has failed */
    unsigned questions;       /* the JOINs under way that name a host */
};
struct joined_host joined_host(struct joined *joined);
void joined_count_question(struct joined *joined, int more);
/* Call it before new routes are published. `generation` is theirs for granule 0. If it has changed, the
 * noted guests are lost, and there is a new host. */
void joined_follow_host(struct joined *joined, uint32_t generation, bool serves);
void joined_host_stays(struct joined *joined, int64_t until_ms);
void joined_adopts(struct joined *joined, uint64_t host);
void joined_has_adopted(struct joined *joined, uint64_t host, int64_t until_ms);

/* Returns true if some key is away or a guest without notes, although `is_kept` selects it. With
 * `calls_back`, such keys of this node are asked back. */
bool joined_lacks_notes(struct joined *joined, bool (*is_kept)(void *arg, uint8_t db, struct slice name),
                        void *arg, bool calls_back);

#endif
