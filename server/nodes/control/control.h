/* control.h - the thread that runs this node's part of the cluster protocol (cluster/).
 * It connects cluster/ to real sockets, publishes routes to the workers, keeps the state file, and logs what
 * has changed and why.
 *
 * Rules:
 * 1. Only this thread uses cluster/. Other threads send messages to its mailbox, and read what it has
 *    published.
 * 2. A node without others is a cluster with one member.
 * 3. Before a node stops, it hands its granules over to the other nodes, within cluster-drain-timeout, and
 *    tells them that it leaves.
 * 4. If the state file cannot be read or written, the node still runs. */
#ifndef CORRAL_CONTROL_H
#define CORRAL_CONTROL_H

#include "cluster/cluster.h"
#include "cluster/real/real_transport.h"
#include "server/core/state.h"

/* Opens cluster-port and reads the files. Without cluster-enabled, it does nothing, and server->control
 * stays NULL. Returns false on errors; `err` then says what to do. */
bool control_open(struct server *server, char *err, size_t err_len);
/* Publishes the first routes and starts the thread. Call it before any client can connect. */
bool control_start(struct server *server);
/* Tells the other nodes that this one leaves, if this has not happened yet, and ends the thread. Call it
 * after the workers have ended. Returns false if the node has stopped as planned, but the other nodes have no
 * majority of the voters without it. */
bool control_stop(struct server *server);
/* After control_stop(): returns true if the node has left kept keys behind, although other nodes go on. */
bool control_has_lost_in_drain(const struct server *server);
/* Returns NULL outside of a cluster. */
struct losses *control_losses(const struct server *server);
void control_free(struct server *server);

/* ---- for any thread, while there is a control ---- */

const struct node_id *control_self(const struct control *control);
const struct cluster_identity *control_identity(const struct control *control);
/* For the handshakes of data links; see secrets.h. */
struct secrets *control_secrets(const struct control *control);

enum control_answer {
    CONTROL_DONE,
    CONTROL_BUSY,    /* the mailbox is full */
    CONTROL_UNKNOWN, /* no such node */
    CONTROL_ALIVE,   /* the node is alive, so it cannot be forgotten */
    CONTROL_SELF,    /* the id is that of this node */
    CONTROL_SERVED   /* a majority of the voters answers */
};
/* From now on, looks for a cluster at "host:port", in addition to cluster-seeds. */
enum control_answer control_meet(struct control *control, const char *seed);
/* Removes a node that has failed or left from this node's list of members. */
enum control_answer control_forget(struct control *control, const struct node_id *id);
/* Chooses new voters, because a majority of the present ones is lost for good; see cluster.h. */
enum control_answer control_voters_lost(struct control *control);
/* Called after SIGHUP: reads cluster-secret-file again. */
void control_reload(struct control *control);

/* All nodes have the present requirepass, and have saved it. */
void control_password_is_agreed(struct control *control);
/* Returns true if this is the present view, and its members include a majority of the voters. */
bool control_view_has_quorum(const struct control *control, const struct view *view);
/* Returns true if this node has granted leases only to members for two leases, and knew this half a lease ago
 * or later. */
bool control_grants_only_to_members(const struct control *control);
/* Returns the path of the state file, or "". */
const char *control_state_path(const struct control *control);
/* Begins to hand all granules over to the other nodes. The node stops when this is done, or when
 * cluster-drain-timeout is over. Returns false, and begins nothing, if there is no other node or no time
 * for it. */
bool control_drain(struct control *control);
bool control_drains(const struct control *control);
/* Leaves the cluster at once. The items of this node are lost. */
void control_leave(struct control *control);

/* Returns true if a majority of the voters answers this node, or if the node needs no majority. */
bool control_has_majority(struct control *control);
/* Returns true once this process has known its cluster and has heard a quorum, or has needed none. Until
 * then, it may be alone only because of a wrong secret or address. */
bool control_has_joined(const struct control *control);
/* Returns true if this node has joined, and still has a quorum. */
bool control_has_quorum(const struct control *control);
/* Returns true if a quorum has answered since this node last declared another one dead. Then it is not this
 * node that is cut off. */
bool control_has_confirmed_failures(const struct control *control);
/* Returns true if a member was declared dead within this time. */
bool control_saw_failure(const struct control *control, int64_t within_ms);
/* Returns true if a member has become suspect within this time, and one still is. Members on probation do not
 * count, because they own no slots and may be suspected again and again. */
bool control_has_new_suspect(const struct control *control, int64_t within_ms);

/* Reports what the data links know about another node: control_vouch() that it has replied, and
 * control_link_refused() that its port is closed; see member.h. Such reports are dropped if too many of
 * them wait. A repeated refusal causes no new suspicion, because a node that lives would object for ever. */
void control_vouch(struct control *control, const struct node_id *id);
void control_link_refused(struct control *control, const struct node_id *id, bool is_repeated);
/* Returns true if the last such report was about this node, and came within this time. */
bool control_saw_refusal(struct control *control, const struct node_id *id, int64_t within_ms);
/* Returns true if the node is a member and is not suspect, so it answers probes. */
bool control_is_alive(struct control *control, const struct node_id *id);
/* Returns for how long the node has been suspect or dead, or 0. */
int64_t control_suspect_ms(struct control *control, const struct node_id *id);
/* Pings a node whose data link is silent. Its control thread answers even if its workers are busy. Call it
 * every CONTROL_PING_MS. Returns what the earlier pings have shown. */
enum { CONTROL_PING_MS = 25 };
struct ping_report control_ping(struct control *control, const struct node_id *id);
/* Reports that the workers have pulled all items of the granule from its source; see cluster.h. */
void control_pulled(struct control *control, uint16_t granule);
/* The same for the items of a replica. */
void control_brought(struct control *control, uint16_t granule);
/* This node has flushed a database. */
void control_flushed(struct control *control);

/* ---- statistics ---- */

/* Some of the members whose state an operator should know. */
enum { MEMBER_LIST_MAX = 16 };
struct member_list {
    struct {
        struct node_id id;
        struct address address; /* with its cluster-port */
        struct address name;    /* with its port for redis clients */
        enum member_state state;
    } all[MEMBER_LIST_MAX];
    size_t count;
};

struct control_status {
    uint32_t members[4];  /* for each enum member_state; includes this node */
    unsigned health;      /* membership_health() */
    uint32_t pulled_from; /* number of granules of which other nodes still pull items from here */
    bool draining, gone;
    uint64_t letters_dropped;
    uint64_t placements;       /* how often routes were published */
    bool learned;              /* cluster_learned() */
    bool is_unconnected;       /* it has given up waiting for its seeds, and has never joined */
    bool has_share;            /* see first_share.h */
    struct member_list absent; /* dead, suspect, or have left */
    /* alive, but get no keys for a while, because they have failed too often */
    struct member_list on_probation;
    struct cluster_voters voters;
    struct unserved_slots unserved[WAIT_REASONS];
    char disk_advice[384]; /* names a node whose disk is full or fails; "": there is none */
    struct cluster_counters cluster;
    struct membership_counters membership;
    struct real_counters transport;
};
/* Copies the current statistics. They may be a moment old. */
void control_status(struct control *control, struct control_status *out);

/* Wakes the control thread, so that it checks the standbys; see standby/standby.h. */
void control_wake(struct control *control);

/* Returns true if no other node can have served the keys of this one, or can do so while this one is
 * stopped. This is the case if it has no seeds, knows no other node, and is the only voter. */
bool control_is_lone(struct control *control);
/* Returns true with consistency strict, also while the node is alone and needs no serving leases. */
bool control_is_strict(const struct control *control);

/* Returns what the save-file must contain about the cluster, see cluster_keep(). Call it after
 * control_stop(). */
struct cluster_kept *control_keep(struct control *control);
/* See cluster_recall(). Call it before control_start(). */
void control_recall(struct control *control, struct cluster_kept *kept, uint32_t *items_id);

/* Stops the node when an operator wants it. In a cluster, with `drain`, it first hands its granules over
 * if there is another node. */
void server_shutdown(struct server *server, bool drain, bool now);
/* Returns true from then on. */
bool server_is_stopping(const struct server *server);

#endif
