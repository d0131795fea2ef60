/* joint_keys_inside.h - shared only by joint_keys*.c and tag_returns.c */
#ifndef CORRAL_JOINT_KEYS_INSIDE_H
#define CORRAL_JOINT_KEYS_INSIDE_H

#include "cluster/placement.h"
#include "cluster/slot.h"
#include "server/base/lock.h"
#include "server/base/table.h"
#include "server/nodes/locations/joint_keys.h"

enum {
    RECIPIENTS_MAX = 8, /* joint nodes that may have keys of this node at the same time */
    SCRIPTS = 512,
    TAG_CELLS = 16384,
    RECALLS = 256,
    STRETCHES = 4096, /* lists of the keys that are away, by the first bits of their place in a scan */
    STRETCH_BITS = STORE_CURSOR_BITS - 12, /* the other bits */
};

/* A joint node that may have keys of this node. */
struct recipient {
    struct node_id id;
    uint64_t process, since;
    instant until;       /* end of its grant */
    instant heard;       /* when it last answered, or when no key had to come back */
    size_t keys, wanted; /* `wanted`: the keys that should come back */
    size_t lapsed;       /* the keys with is_lapsed */
    bool lost;           /* its keys are given up when the grant is over */
};

struct away {
    UT_hash_handle hh;
    struct recipient *recipient;
    uint64_t number, host;        /* host 0: the key is not noted */
    bool comes_back, asked;       /* the joint node was asked to send it back, and has not answered yet */
    bool is_lapsed;               /* see joint_keys_follow_slots() */
    bool is_outdated;             /* see joint_keys_outdate() */
    bool is_flushed;              /* see joint_keys_flush() */
    bool is_in_doubt;             /* see joint_keys_on_answer_lost() */
    struct away *next, *prev;     /* in `wanted`, unless it was asked */
    struct away *before, *behind; /* in its stretch */
    uint32_t place;
    size_t len;
    uint8_t id[]; /* the database and the name */
};

/* See joint_keys_note_refusal(). */
struct refusal {
    instant began, last;
    instant renewed; /* when a script last failed because of this refusal; ms 0: none has */
    instant probed;
    size_t len;
    uint8_t id[]; /* of the latest refused key */
};

/* A node of which this one has keys. */
struct home {
    struct home *next;
    struct node_id id;
    uint64_t process, since;
    int64_t until_us[SERVING_CLOCKS], half_us; /* half_us, heard_us, ask_at_us: by SERVING_TICKS */
    int64_t heard_us;                          /* when the last question that got an answer was sent */
    int64_t ask_at_us;                         /* do not ask for a new grant before this time */
    instant breaker_closes;                    /* see joint_keys_open_breaker() */
    struct refusal *refusal;                   /* NULL: it does not refuse */
};

struct guest {
    UT_hash_handle hh;
    struct home *home;
    uint64_t number;
    uint64_t ask;           /* the value of `asks` for the last question about it */
    uint64_t routes;        /* the version of the routes for that question */
    enum guest_state state; /* GUEST_NOT: the home has given the key up, and the item must be deleted */
    bool has_item;          /* the key has arrived before, so the store may have an item of it */
    bool is_arriving;       /* with GUEST_COMES: a worker is storing its item */
    bool is_noted;
    uint16_t host_granule; /* if it is noted */
    instant arrived, needed;
    size_t len;
    uint8_t id[];
};

/* A stay that was asked back while this node was asking for one of its keys. */
struct recall {
    uint64_t number;
    uint64_t asks; /* at that time */
};

struct tag_return {
    _Atomic int64_t used_ms, needed_ms;
    _Atomic int64_t until_ms; /* end of the return */
    _Atomic unsigned doublings;
};

struct joint_keys {
    _Atomic uint32_t away_len, guests_len;
    _Atomic uint32_t in_slot[SLOTS];
    _Atomic uint32_t with_tag[TAG_CELLS]; /* by a hash of the tag that is independent of its slot */
    struct tag_return tag_returns[TAG_CELLS];
    _Atomic int64_t tag_returns_until_ms;
    _Atomic uint64_t version, returns;
    _Atomic int64_t closed_until_ms[GRANULES_MAX];
    _Atomic int64_t priority_until_ms[JOINT_KEYS_WAITERS];
    _Atomic bool some_scripts;
    _Atomic uint64_t scripts[SCRIPTS], late_scripts[SCRIPTS];
    pthread_mutex_t lock;
    uint64_t process, number, first_number;
    struct recipient recipients[RECIPIENTS_MAX];
    _Atomic int64_t stuck_until_ms; /* see joint_keys_on_stuck() */
    struct recipient no_recipient;  /* has the noted keys whose joint node has gone */
    struct away *wanted[STAY_KINDS];
    struct away *away, *stretches[STRETCHES];
    _Atomic(struct away *) lost; /* the keys that were given up, linked by `next` */
    bool is_shut;
    struct joint_keys_host hosts[GRANULES_DEFAULT];
    struct script_host script_host;
    uint64_t hosts_made;
    unsigned adopting;          /* number of hosts with is_adopting */
    int64_t adopted_until_ms;   /* the latest of all hosts */
    bool is_home[GRANULES_MAX]; /* see joint_keys_set_home() */
    unsigned granules;
    struct home *homes;
    struct guest *guests;
    size_t coming;                  /* number of guests in the state GUEST_COMES */
    uint64_t asks;                  /* how often a key was asked for */
    struct recall recalls[RECALLS]; /* by the last bits of their number */
    struct guest *next;             /* where joint_keys_look_through() goes on */
};

/* Writes the id of a key into its table, and returns the length. */
size_t joint_keys_make_id(uint8_t id[1 + STORE_KEY_MAX], uint8_t db, struct slice name);
static inline struct slice joint_keys_name_in(const uint8_t *id, size_t len)
{
    return (struct slice){id + 1, len - 1};
}
/* Counts a key that has left this node or arrived. `all` is away_len or guests_len, and `more` 1 or -1. */
void joint_keys_count(struct joint_keys *joint_keys, _Atomic uint32_t *all, const uint8_t *id, size_t len,
                      uint32_t more);

/* Remove a key from its table. */
void joint_keys_drop_away(struct joint_keys *joint_keys, struct away *away);
void joint_keys_drop_guest(struct joint_keys *joint_keys, struct guest *guest);

bool joint_keys_has_kept_guest(struct joint_keys *joint_keys,
                               bool (*is_kept)(void *arg, uint8_t db, struct slice name), void *arg);
/* Returns a random number for a host of this granule. */
uint64_t joint_keys_new_host(struct joint_keys *joint_keys, unsigned granule);

#endif
