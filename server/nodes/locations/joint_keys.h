/* joint_keys.h - the keys that one node serves for others, because some requests need them together.
 *
 * Scripts, transactions, RENAME or BLPOP may need keys of several nodes. Redis Cluster refuses such requests
 * with CROSSSLOT, and many databases use two-phase commit. Corral moves the keys instead. One node executes
 * all such requests, the *joint node* (joint/joint.h). It gets each key from the node that serves the key's
 * slot, which is called the *home* of the key. From then on the joint node serves the key, also for all other
 * requests, until the home takes it back.
 *
 * This module only remembers which keys these are. At their home, they are *away*. At the joint node, they
 * are *guests*.
 *
 * Rules:
 * (1) The joint node may serve guests only during a *grant* of their home. The grant begins before the joint
 *     node asks for it, and is measured by the clock on which most time has passed. The home waits longer
 *     than it has said. So the joint node stops first; only a script that has begun goes on with its declared
 *     keys.
 * (2) The home gives up a key that is away only if the grant is over and the joint node has gone. The key is
 *     then a miss. Everything that the joint node got before is void. The joint node learns this from `since`
 *     in the next answer of the home, and ignores older answers.
 * (3) Keys are known by their whole names. If two keys had the same hash, one of them could otherwise be
 *     served by two nodes.
 *
 * (4) With the option standby, kept keys are *noted*. They are never given up, but asked back from whichever
 *     node serves the granule of their host (joint/hosting.h).
 *
 * Any thread may call these functions. `db` is the store's number of a database. */
#ifndef CORRAL_JOINT_KEYS_H
#define CORRAL_JOINT_KEYS_H

#include "cluster/node_id.h"
#include "cluster/placement.h"
#include "server/nodes/near/borrowed.h"
#include "server/store/store.h"

struct joint_keys;

/* Returns NULL if there is not enough memory. */
struct joint_keys *joint_keys_new(void);
void joint_keys_free(struct joint_keys **joint_keys);

/* Returns false if no key of this slot is away or a guest. Takes no lock, so most requests cost no more. */
bool joint_keys_in_slot(const struct joint_keys *joint_keys, unsigned slot);
/* Returns true if the name has a *split* hash tag: some key with this tag is away or a guest. Rarely, it also
 * returns true for another tag of the same slot. Takes no lock. */
bool joint_keys_tag_is_split(const struct joint_keys *joint_keys, struct slice name);
/* Returns a number that changes whenever a key leaves this node or arrives. */
uint64_t joint_keys_version(const struct joint_keys *joint_keys);
/* Returns a number that is different in each process. */
uint64_t joint_keys_process(const struct joint_keys *joint_keys);

/* Sends no more keys of this granule away until then. */
void joint_keys_close(struct joint_keys *joint_keys, unsigned granule, instant until);
bool joint_keys_is_closed(const struct joint_keys *joint_keys, unsigned granule, instant now);

/* Requests that would starve if keys went on moving to the joint node and back. */
enum joint_keys_waiter {
    WAITER_FLUSH_HERE,      /* a flush at this node waits for its keys to come home */
    WAITER_FLUSH_ELSEWHERE, /* the same at the home of some guests */
    WAITER_SCRIPT,          /* a late script waits until no guest is leaving */
    JOINT_KEYS_WAITERS
};
/* Gives such a request priority. joint_keys_has_priority() returns true for it until `until`, so a request
 * that still waits has to call this again. */
void joint_keys_give_priority(struct joint_keys *joint_keys, enum joint_keys_waiter waiter, instant until);
bool joint_keys_has_priority(const struct joint_keys *joint_keys, enum joint_keys_waiter waiter, instant now);

/* The node is about to stop. From now on, no key leaves for the joint node, and none is asked for. */
void joint_keys_shut(struct joint_keys *joint_keys);
bool joint_keys_is_shut(struct joint_keys *joint_keys);

/* Remembers the scripts that need undeclared keys of other nodes, by their text, SHA-1 or name. If there are
 * many, some are forgotten. */
void joint_keys_note_script(struct joint_keys *joint_keys, struct slice script);
bool joint_keys_knows_script(const struct joint_keys *joint_keys, struct slice script);
/* The same for *late* scripts: they had written something by then, so they could not start again. */
void joint_keys_note_late_script(struct joint_keys *joint_keys, struct slice script);
bool joint_keys_is_late_script(const struct joint_keys *joint_keys, struct slice script);

struct joint_keys_sizes {
    size_t away, guests;
};
struct joint_keys_sizes joint_keys_sizes(const struct joint_keys *joint_keys);
/* Returns the number of guests, without those that this node has only asked for. */
size_t joint_keys_arrived(struct joint_keys *joint_keys);

/* Returns true if `lives` selects the home of some guest, or a node that has keys of this one. */
bool joint_keys_has_partner(struct joint_keys *joint_keys,
                            bool (*lives)(void *arg, const struct node_id *node), void *arg);

/* Sums of the hashes of the keys that `counts` selects. If no key is on its way, `away` and `guests` add up
 * to the same number over all nodes. */
struct joint_keys_sums {
    uint64_t away, guests;
    bool has_stale; /* the store may have an item of a key that its home has given up */
};
struct joint_keys_sums joint_keys_sums(struct joint_keys *joint_keys,
                                       bool (*counts)(void *arg, uint8_t db, struct slice name), void *arg);

/* What a home says in each answer. */
struct joint_keys_grant {
    uint64_t process; /* joint_keys_process() of the home */
    uint64_t since;   /* keys that the joint node got with a smaller number are void */
    uint64_t number;  /* of the keys in this answer */
    uint32_t ms;      /* length of the grant. 0: there is none */
};

/* Whether a stay has notes, and which kind of host. The number of a host tells its kind. */
enum stay_kind { STAY_WITHOUT_NOTES, STAY_AT_JOINT_NODE, STAY_FOR_SCRIPT, STAY_KINDS };

static inline enum stay_kind stay_kind_of(uint64_t host)
{
    return host == 0 ? STAY_WITHOUT_NOTES : host % 4 != 0 ? STAY_AT_JOINT_NODE : STAY_FOR_SCRIPT;
}

/* Returns the granule to whose items the guests of this host belong. */
static inline unsigned host_granule(uint64_t host)
{
    return stay_kind_of(host) == STAY_FOR_SCRIPT ? host / 4 % GRANULES_DEFAULT : 0;
}

/* ---- at the home ---- */

/* Grants the joint node `recipient` the use of all keys that it has or gets now. Returns false if this is not
 * possible yet: another process of the same node may still serve keys, or there are too many joint nodes. */
bool joint_keys_give_grant(struct joint_keys *joint_keys, const struct node_id *recipient, uint64_t process,
                           instant now, uint32_t ms, struct joint_keys_grant *grant);

/* Returns true if a grant of this process had this number. */
bool joint_keys_has_granted(struct joint_keys *joint_keys, uint64_t number);

enum joint_keys_place {
    JOINT_KEYS_HOME,      /* the key is not away */
    JOINT_KEYS_AWAY,      /* the joint node serves it */
    JOINT_KEYS_COMES_BACK /* no node serves it until it has arrived */
};
enum joint_keys_place joint_keys_place(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                                       struct node_id *recipient);
/* Notes that a key is away. If it was already, the joint node has lost the answer with its item. Returns
 * false if there is no memory, or if `most` keys are away. `place` is that of store_scan_place(). `host` is 0
 * unless the key is noted. */
bool joint_keys_leaves(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                       const struct node_id *recipient, uint64_t number, uint64_t place, size_t most,
                       uint64_t host);
/* Adds a noted key that was away when its previous home died. Returns false if memory is short. */
bool joint_keys_take_over(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t host,
                          uint64_t number, uint64_t place);
/* Visits the keys of a database that are away, and that a scan passes between two cursors. `to` is 0 for the
 * end. Returns `to`, or an earlier cursor if it has stopped there because it has seen more than `most` keys.
 */
uint64_t joint_keys_scan_away(struct joint_keys *joint_keys, uint8_t db, uint64_t from, uint64_t to,
                              size_t most, void (*visit)(void *arg, uint8_t db, struct slice name),
                              void *arg);
/* Returns a number that changes whenever a key stops being away. */
uint64_t joint_keys_returns(const struct joint_keys *joint_keys);

/* The key is not away, for example because the item did not fit into the answer. */
void joint_keys_stays(struct joint_keys *joint_keys, uint8_t db, struct slice name);

/* Says that a key, or all keys that `wanted` selects, should come back. joint_keys_next_back() then returns
 * them, until joint_keys_on_back() is called for each. The second function returns how many of the keys are
 * away. */
void joint_keys_want_back(struct joint_keys *joint_keys, uint8_t db, struct slice name);
size_t joint_keys_want_all_back(struct joint_keys *joint_keys,
                                bool (*wanted)(void *arg, uint8_t db, struct slice name), void *arg);
/* The same for the noted keys whose host's granule has different numbers in the two arrays. */
void joint_keys_want_back_if_moved(struct joint_keys *joint_keys, const uint32_t *before,
                                   const uint32_t *now);
/* Visits up to `most` keys that have to be asked back from one node. Returns their number. `recipient` is set
 * before the first visit, and `process` identifies the process that got the keys. */
struct joint_keys_back {
    struct node_id recipient;
    uint64_t process;
    enum stay_kind kind; /* set by the caller. For noted keys, `process` is their host */
    /* Returns false if the key has to wait, or memory is short. */
    bool (*visit)(struct joint_keys_back *back, uint8_t db, struct slice name, uint64_t number);
};
unsigned joint_keys_next_back(struct joint_keys *joint_keys, struct joint_keys_back *back, unsigned most);
/* The joint node has sent the key back, or does not have it. */
void joint_keys_on_back(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* The same for a noted key whose host is lost. joint_keys_each_lost() then visits it. */
void joint_keys_on_lost(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* The joint node may have sent the key in an answer that this node no longer waits for. */
void joint_keys_on_answer_lost(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* Like joint_keys_on_back(), if there is no item. After a lost answer, the key counts as lost instead. */
void joint_keys_on_no_item(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* Returns true if this node waits for this item. `number` is the one that joint_keys_leaves() got. */
bool joint_keys_awaits(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* There was no answer, or the joint node needs the key for a moment longer. `gone`: another process of the
 * same node has answered, so the key is a miss as soon as the grant is over. */
void joint_keys_on_not_back(struct joint_keys *joint_keys, uint8_t db, struct slice name, bool gone,
                            instant now);
/* This node serves the slot, but has no room for the item. So the joint node goes on serving the key. */
void joint_keys_stays_away(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* Visits the keys that were given up since the last call, and returns their number. No lock is held during
 * the visits. */
size_t joint_keys_each_lost(struct joint_keys *joint_keys,
                            void (*visit)(void *arg, uint8_t db, struct slice name), void *arg);
/* The joint node has said that it cannot return keys, because it has lost its leases. This holds `until`. */
void joint_keys_on_stuck(struct joint_keys *joint_keys, instant until);
bool joint_keys_are_stuck(const struct joint_keys *joint_keys, instant now);
/* The joint node has answered a question for keys. */
void joint_keys_on_heard(struct joint_keys *joint_keys, const struct node_id *recipient, instant now);
enum presence {
    NODE_IS_PRESENT,
    NODE_IS_ABSENT, /* it counts as dead, but may return before any node takes over from it */
    NODE_HAS_GONE
};
/* Gives up all keys that are at nodes that have gone, if their grants are over. Also those at a node that is
 * absent, or has not answered for the time `silence` although keys should come back, unless this would lose
 * one that `is_spared` selects. That may be NULL. Returns their number. Call it regularly. */
size_t joint_keys_give_up(struct joint_keys *joint_keys,
                          enum presence (*presence_of)(void *arg, const struct node_id *recipient),
                          bool (*is_spared)(void *arg, uint8_t db, struct slice name), void *arg, instant now,
                          span silence);
enum slot_change {
    SLOT_IS_AS_BEFORE,
    SLOT_LAPSES,      /* this node has ceased to serve it, but may serve the same items again */
    SLOT_LAPSE_FAILS, /* no node served it, and now this node's items of it are invalid */
    SLOT_IS_LOST
};
/* This node has new routes. If it has lost the slot of a key that is away, another node may have served that
 * key. Then all keys are given up when their grants are over. A lapse has the same effect, unless this would
 * lose a key that `is_spared` selects. The keys of the lapsed slots are then asked back, and their joint node
 * gets no grant until they are home. */
void joint_keys_follow_slots(struct joint_keys *joint_keys,
                             enum slot_change (*change_of)(void *arg, struct slice name),
                             bool (*is_spared)(void *arg, uint8_t db, struct slice name), void *arg);
/* This node begins to drop the old items of some slots. An item that returned later would outlive them, and
 * hide a newer value. So the keys of these slots are not awaited any more, unless they are noted. */
void joint_keys_outdate(struct joint_keys *joint_keys,
                        bool (*is_swept)(void *arg, uint8_t db, struct slice name), void *arg);
/* This node flushes a database, or all if `db` is negative. A delayed flush cannot wait for the keys that are
 * away, and the joint node may return them before it has flushed, too. So they are asked back, and
 * joint_keys_is_flushed() says that their items must be dropped. */
void joint_keys_flush(struct joint_keys *joint_keys, int db);
bool joint_keys_is_flushed(struct joint_keys *joint_keys, uint8_t db, struct slice name);

/* ---- at the joint node ---- */

enum guest_state {
    GUEST_NOT,
    GUEST_COMES, /* this node has asked for the key */
    GUEST_LATE,  /* the key is here, but the grant has to be renewed first */
    GUEST_HERE
};
/* `now` must have been read after the request arrived. */
enum guest_state joint_keys_guest(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                                  const struct node_id *home, const struct clock_sample *now);
/* Returns true if this node has the key from any home. While it only waits for it, the store may still have
 * an older item, from the time when this node was the home. The next home needs that item. */
bool joint_keys_is_guest(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* The same, or its item is being stored, or the guest is noted and its item has not been put away yet. To be
 * sure that an item is an older one, ask while its shard is locked. */
bool joint_keys_has_item(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* Returns true if the store may have an item that has come without notes. No other node has a copy of it. */
bool joint_keys_has_only_copy(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* The home asks the key of this stay back. Returns true if the answer with it may still be on its way. */
bool joint_keys_may_come(struct joint_keys *joint_keys, uint8_t db, struct slice name, uint64_t number);
/* Returns true if the request that needs this guest should have a moment to use it. */
bool joint_keys_has_just_arrived(struct joint_keys *joint_keys, uint8_t db, struct slice name, instant now);
/* Returns true for a guest that SCAN finds at its home. The caller may hold the lock of a shard. */
bool joint_keys_is_listed_at_home(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* Like joint_keys_guest(), if the key is needed for a joint request. It then stays for at least a moment. */
enum guest_state joint_keys_needs(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                                  const struct node_id *home, const struct clock_sample *now, instant steady);
/* Returns true if the grant of this home should be renewed, and no worker has asked for that yet. The caller
 * must ask then, and call joint_keys_heard(). */
bool joint_keys_should_renew(struct joint_keys *joint_keys, const struct node_id *home,
                             const struct clock_sample *now);
/* A circuit breaker for each home. A script that waits for a key stops the whole node. So after it has waited
 * for a home without success, scripts that have a choice do not wait for this home before `until`. */
void joint_keys_open_breaker(struct joint_keys *joint_keys, const struct node_id *home, instant until);
bool joint_keys_breaker_is_open(struct joint_keys *joint_keys, const struct node_id *home, instant now);
/* A home *refuses* from the first question for a key that it refuses, until it answers one. After a long
 * time without questions, a new refusal begins. */
void joint_keys_note_refusal(struct joint_keys *joint_keys, const struct node_id *home, uint8_t db,
                             struct slice name, instant now);
void joint_keys_end_refusal(struct joint_keys *joint_keys, const struct node_id *home);
/* Returns true if the refusal has lasted for `least`, and the last refused question is more recent than
 * that. The refusal then counts as renewed. */
bool joint_keys_renew_refusal(struct joint_keys *joint_keys, const struct node_id *home, span least,
                              instant now);
struct refused_key {
    bool is_due; /* the caller should ask for the key again */
    uint8_t db;
    size_t len;
    uint8_t name[STORE_KEY_MAX];
};
/* Returns true if some refusal was renewed within this time. Sets *key to the last refused key. */
bool joint_keys_find_refusal(struct joint_keys *joint_keys, span within, instant now,
                             struct refused_key *key);
/* Says of which granules this node is the home. joint_keys_asks() refuses their keys. */
void joint_keys_set_home(struct joint_keys *joint_keys, const bool *is_home, unsigned granules);
/* Notes that this node asks the home for a key. Returns false if it already has, or if there is no memory.
 * `routes` is the version of the routes that name this home. */
bool joint_keys_asks(struct joint_keys *joint_keys, uint8_t db, struct slice name, const struct node_id *home,
                     uint64_t routes);
/* An answer of a home has arrived; `grant` is NULL if the question was lost. `sent` is the time of the
 * question, or earlier. Returns false if the answer is too old to be used. */
bool joint_keys_heard(struct joint_keys *joint_keys, const struct node_id *home,
                      const struct joint_keys_grant *grant, const struct clock_sample *sent);
/* Call it before the item of an answer is stored, and joint_keys_arrives() afterwards. Returns false if no
 * request waits for this answer. */
bool joint_keys_begin_arrival(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                              const struct node_id *home);
/* The answer for one key has arrived. If `here` is true, this node serves the key from now on. Returns false
 * if no request waits for this answer; its item must then not be stored. `host` is 0 unless the key is noted.
 */
bool joint_keys_arrives(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                        const struct node_id *home, uint64_t number, bool here, uint64_t host, instant now);

/* Returns how many keys are on their way to this node. No node has such a key at the moment. */
size_t joint_keys_coming(struct joint_keys *joint_keys);

/* Returns when a joint request last needed the key. */
instant joint_keys_needed(struct joint_keys *joint_keys, uint8_t db, struct slice name);
enum joint_keys_return {
    RETURN_NONE, /* this node does not have the key */
    RETURN_LATER,
    RETURN_NOW /* send the item, and then call joint_keys_forget() */
};
enum joint_keys_return joint_keys_return(struct joint_keys *joint_keys, uint8_t db, struct slice name,
                                         uint64_t number, instant now);
void joint_keys_forget(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* Like joint_keys_forget(), but a question for the key stays valid. */
void joint_keys_item_left(struct joint_keys *joint_keys, uint8_t db, struct slice name);
/* Stops serving the guests that `wanted` selects, and stops waiting for those that are on their way. Appends
 * them to `names` unless that is NULL, in the form of protocol/key_names.h. */
struct out;
void joint_keys_dismiss(struct joint_keys *joint_keys, bool (*wanted)(void *arg, struct slice name),
                        void *arg, struct out *names);
/* Visits some guests, others each time. Forgets a guest if `visit` returns true. */
void joint_keys_look_through(struct joint_keys *joint_keys, unsigned most,
                             bool (*visit)(void *arg, uint8_t db, struct slice name,
                                           const struct node_id *home, enum guest_state state,
                                           instant needed),
                             void *arg);
/* Forgets the guests that `lost` selects. Returns their number. */
size_t joint_keys_forget_some(struct joint_keys *joint_keys, bool (*lost)(void *arg, struct slice name),
                              void *arg);

/* ---- the hosts of noted guests ---- */

/* The hosts of one granule. */
struct joint_keys_host {
    uint64_t own;             /* 0, except for granule 0 and for that of the host for scripts */
    uint64_t adopted;         /* the dead host whose guests this node has taken over; 0: none */
    bool is_adopting;         /* not all of them are retained items yet */
    int64_t adopted_until_ms; /* their homes ask for them until then */
    int64_t stays_until_ms;   /* the same for the standbys of homes, after a question has failed */
    unsigned questions;       /* the JOINs under way that name a host of this granule */
    uint32_t generation;      /* see joint_keys_follow_hosts() */
    bool serves;
};
struct joint_keys_host joint_keys_host(struct joint_keys *joint_keys, unsigned granule);
void joint_keys_count_question(struct joint_keys *joint_keys, uint64_t host, int more);
/* Call it before new routes are published, with their generation of each granule, and whether this node
 * serves it. If a generation has changed, the hosts of that granule end, and their guests are lost. Granule 0
 * then gets a new host. */
void joint_keys_follow_hosts(struct joint_keys *joint_keys, const uint32_t *generations, const bool *serves,
                             unsigned granules);
void joint_keys_host_stays(struct joint_keys *joint_keys, uint64_t host, int64_t until_ms);
void joint_keys_adopts(struct joint_keys *joint_keys, uint64_t host);
void joint_keys_on_adopted(struct joint_keys *joint_keys, uint64_t host, int64_t until_ms);
/* Returns true while homes may ask for the guests of some adopted host. */
bool joint_keys_answers_for_dead(struct joint_keys *joint_keys, int64_t now_ms);

struct script_host {
    uint64_t number; /* 0: there is none */
    instant opened;
    bool is_known;      /* all standbys have a manifest with it */
    bool is_used_early; /* it is not known yet, but a script has not waited for that */
};
struct script_host joint_keys_script_host(struct joint_keys *joint_keys);
/* Replaces the host for scripts, which must not be in use. Returns false if this node has ceased to serve
 * this generation of the granule. */
bool joint_keys_open_script_host(struct joint_keys *joint_keys, unsigned granule, uint32_t generation,
                                 instant now);
/* Returns its number for a JOIN. */
uint64_t joint_keys_use_script_host(struct joint_keys *joint_keys);
void joint_keys_on_script_host_known(struct joint_keys *joint_keys, uint64_t host);

/* Returns true if some key is away or a guest without notes, although `is_kept` selects it. With
 * `calls_back`, such keys of this node are asked back. */
bool joint_keys_lacks_notes(struct joint_keys *joint_keys,
                            bool (*is_kept)(void *arg, uint8_t db, struct slice name), void *arg,
                            bool calls_back);

#endif
