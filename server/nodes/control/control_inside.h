/* control_inside.h - what the files of control/ share: the state of the control thread. */
#ifndef CORRAL_CONTROL_INSIDE_H
#define CORRAL_CONTROL_INSIDE_H

#include <limits.h>

#include "server/base/log.h"
#include "server/nodes/control/consistency.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/first_share.h"
#include "server/nodes/control/secrets.h"
#include "server/nodes/control/state_file.h"
#include "server/nodes/control/vote_writer.h"
#include "server/options/announce.h"

enum { CONSISTENCY_AVAILABLE, CONSISTENCY_STRICT }; /* in the order in which the option lists them */

enum notice_kind {
    NOTICE_MEET,
    NOTICE_FORGET,
    NOTICE_RELOAD,
    NOTICE_DRAIN,
    NOTICE_LEAVE,
    NOTICE_VOUCH,
    NOTICE_LINK_REFUSED,
    NOTICE_PING,
    NOTICE_VOTERS_LOST,
    NOTICE_STOP
};
struct notice {
    enum notice_kind kind;
    struct node_id id;
    int64_t replied_ns; /* NOTICE_VOUCH: clock_ticks_ns() */
    char seed[SEED_TEXT_MAX];
};

enum {
    NOTICES_MAX = 128,
    NOTICES_KEPT = 16, /* reserved for commands of operators; reports about links only get the rest */
    SEEDS_MAX = 48,
    MET_MAX = 16 /* addresses from CLUSTER MEET; a new one replaces the oldest */
};

struct known_member {
    struct node_id id;
    uint64_t incarnation;
    uint8_t state;            /* enum member_state */
    int64_t suspect_since_ms; /* 0: it is neither suspect nor dead */
    /* For control_ping(): when a worker last asked for a ping, and the result of the last one. */
    int64_t ping_asked_ms, pinged_ms;
    struct ping_report pings;
};

/* What the control thread has last passed to replication. */
struct cached_manifest {
    bool is_current;
    bool is_acked; /* the cluster knows that the standbys have it */
    bool is_recovering;
    unsigned quiet_turns;
    struct manifest_entry *entries;     /* for each granule */
    uint64_t filled[GRANULES_MAX / 64]; /* see cluster_manifest() */
};

struct control {
    struct server *server;
    pthread_t thread;
    bool running;
    struct announce place;
    struct cluster_identity identity;
    struct node_id self;
    _Atomic bool password_is_agreed; /* see control_password_is_agreed() */
    _Atomic uint64_t quorum_view;    /* the hash of the view if it has a majority of the voters, or 0 */
    _Atomic int64_t
        members_only_ms; /* when only members had last asked for leases for two leases; 0: not so */
    struct secrets *secrets;
    uint64_t keys; /* version of the keys that the workers know */
    struct real_transport *transport;
    struct cluster *cluster;
    struct losses *losses;
    bool was_in_cluster;       /* the state file named other nodes at the start */
    bool has_lost_in_drain;    /* see control_has_lost_in_drain() */
    int64_t sweeps_from_ms;    /* see RETURN_MS */
    struct store_local *local; /* to drop the items that remain after their granule has moved */

    /* Only for the control thread. */
    char state_path[PATH_MAX]; /* "": there is no state file */
    struct state state;        /* what the state file contains, or should contain */
    bool state_dirty;
    int64_t state_due_ms;
    struct state_writer *writer; /* NULL: there is no state file, or it must not be overwritten */
    struct state_written written;
    struct vote_writer *votes; /* NULL: there is no state file */
    /* those of the option cluster-seeds, then those of CLUSTER MEET */
    char seeds[SEEDS_MAX + MET_MAX][SEED_TEXT_MAX];
    size_t seed_count, met_count;
    struct address found[SEEDS_MAX + MET_MAX]; /* their current addresses */
    size_t found_count;
    unsigned voters;        /* number of seeds, from the first one on, that are voters */
    int64_t drain_until_ms; /* 0: the node does not drain */
    int64_t drain_began_ms, drain_looked_ms;
    uint64_t drain_moved; /* how many items this node had given and taken at the last look */
    int64_t
        joint_keys_until_ms; /* until then, a draining node waits for joined keys (locations/joint_keys.h) */
    /* The last node that has joined with weight 0, and until when a draining node waits for its weight. */
    struct node_id newcomer;
    _Atomic int64_t newcomer_until_ms; /* control_drain() reads it, too */
    bool told_no_room;                 /* it has logged that the other nodes have no room */
    bool waited;                       /* the drain is over, and no operator has ended it early */
    bool is_accounted_for;             /* its kept keys are at other nodes, or were set aside */
    bool told_delay;                   /* the log has said why the stop takes so long */
    bool awaits_holder;                /* the log has said so */
    bool is_fencing;                   /* waits until a quorum has the new data epochs; standby/standby.h */
    bool stop, left, members_changed, seeds_changed;
    struct first_share first_share;
    struct cached_manifest manifest;
    /* for consistency strict: until when each serving lease lasts, as reported by cluster.h */
    int64_t until_us[GRANULES_MAX];
    int64_t cut_off_us; /* when the last of them ended */
    enum term {
        TERM_ELSEWHERE,
        TERM_RUNS,
        TERM_OVER
    } terms[GRANULES_MAX];         /* of the granules, at the last check */
    uint16_t served[GRANULES_MAX]; /* the granules of this node in the routes with served_version */
    unsigned served_count;
    uint64_t served_version;
    struct consistency_log consistency;
    struct consistency_signs signs;
    /* Before granules are given away, no node serves them for a moment. These are the routes before that,
     * with a pin. */
    const struct routes *before_closing;
    /* Some worker still uses older routes; and it may serve keys that this node must not serve any more. */
    bool straggles, serves_revoked;
    int64_t next_status_ms;
    struct log_limit log; /* limits the log lines that clients can cause */

    /* The mailbox and the status, both protected by `lock`. */
    pthread_mutex_t lock;
    int eventfd;
    _Atomic bool has_quiet_notices; /* they did not wake the thread */
    struct notice notices[NOTICES_MAX];
    size_t notice_count;
    struct node_id refused; /* the last node that has closed or refused a data link, and when; 0: none */
    int64_t refused_ms;
    _Atomic uint64_t pulled[GRANULES_MAX / 64];
    _Atomic uint64_t brought[GRANULES_MAX / 64]; /* the same for control_brought() */
    _Atomic bool has_flushed;
    _Atomic bool draining;
    _Atomic int64_t failed_ms;    /* when this node last declared another one dead; 0: never */
    _Atomic int64_t suspected_ms; /* for control_has_new_suspect(); 0: there is none */
    _Atomic bool has_joined, has_quorum;
    /* When this node last declared another one dead, on the clock of the transport. 0: the voters have
     * answered since. */
    _Atomic int64_t unconfirmed_us;
    _Atomic uint64_t letters_dropped;
    struct control_status status;
    struct known_member *known; /* the members, for CLUSTER FORGET */
    size_t known_count;
};

/* control.c */
void *control_run(void *arg);
/* Returns true if another node lives and has at least this weight. */
bool control_sees_others(struct control *control, unsigned weight);
/* Computes the key at the start, and whenever requirepass has changed. Returns false if memory is short. */
bool control_derive_secret(struct control *control, bool alone);
void control_show_quorum(struct control *control);

/* cluster_events.c */
struct cluster_hooks events_hooks(struct control *control);

/* drain.c: drain_may_leave() and drain_saves() are hooks of cluster.h */
void drain_begin(struct control *control);
void drain_follow(struct control *control, int64_t now);
void drain_note_member(struct control *control, enum member_event event, const struct record *record);
/* Call it when the node has left, and its workers have ended. */
void drain_end(struct control *control);
/* Leaves the cluster at once. */
void drain_leave(struct control *control);
bool drain_returns_keys(void *owner);
bool drain_may_leave(void *owner);
bool drain_saves(void *owner);
/* Returns true if cluster-drain-timeout begins again whenever items move. Any thread may call it. */
bool drain_extends(struct server *server);

/* mailbox.c */
bool mailbox_open(struct control *control);
void mailbox_close(struct control *control);
/* Returns true if this node has lately lost contact with another one. If it was only cut off for a moment, it
 * will soon find the others again. So a node that is stopping should wait for them, because they can take its
 * items. */
bool control_may_find_others(const struct control *control);
/* Returns false if the mailbox is full. */
bool mailbox_put(struct control *control, const struct notice *notice);
/* Takes all messages out and returns how many there were. */
size_t mailbox_take(struct control *control, struct notice notices[NOTICES_MAX]);
/* Sends the ping that a worker has asked for, and publishes the result. */
void mailbox_ping(struct control *control, const struct node_id *id);
/* These two publish the members and the statistics for other threads. */
void mailbox_show_members(struct control *control);
void mailbox_show_stats(struct control *control);

/* node_identity.c */
void identity_remember(struct control *control);
/* Returns the first number for the frames that this node sends. */
uint64_t self_frames_begin_at(const struct control *control);
/* Tells the cluster what was written to the state file and the vote file, and writes them when it is time. */
void identity_keep(struct control *control, int64_t now_ms);

/* seeds.c */
/* Returns false on errors; `err` is then one line that says what to do. */
bool seeds_read(struct control *control, const char *words, char *err, size_t err_len);
void seeds_choose_voters(struct control *control, struct cluster_options *options);
/* Replaces the addresses at which membership looks for other nodes: those of the seeds, and those in the
 * state file. */
void seeds_tell(struct control *control);
void seeds_look_up(struct control *control);
void seeds_meet(struct control *control, const char *seed);
/* Removes the address of a node that was forgotten, so that this node does not look for it there. */
void seeds_drop(struct control *control, const struct address *address);

/* mailbox.c: operators know a node by its address for redis clients. An unknown id, or NULL, is printed as
 * "-". */
struct address control_name_of(const struct record *record);
void control_print_name(const struct control *c, const struct node_id *id, char text[ADDRESS_TEXT_MAX]);

/* standbys.c: only with the option standby */
void standbys_add_hooks(struct cluster_hooks *on);
/* Sends the manifest, which must be on its way before the routes that depend on it are published. */
void standbys_before_routes(struct control *control);
void standbys_turn(struct control *control);

/* publish.c: publish_routes() and publish_let_go() are hooks of cluster.h */
void publish_routes(void *owner, const struct cluster_state *state, enum cluster_cause cause,
                    const struct node_id *about);
bool publish_let_go(void *owner, bool *granules);
/* Publishes the same state again, after the set of closed granules has changed. */
void publish_again(struct control *control);
/* Called in each turn: completes the work that has to wait until all workers use the latest routes. */
void publish_follow(struct control *control);
/* terms.c: terms_leased() is a hook of cluster.h; terms_look() is called when there are new routes */
void terms_leased(void *owner, const int64_t *until_us);
void terms_look(struct control *control);
void publish_log_member(enum member_event event, const struct record *record);

#endif
