/* hooks.h - a table of functions with which lower layers call higher ones.
 *
 * A folder of server/ includes only files from folders below it. But sometimes an event in a lower layer has
 * to start something in a higher one. For example, a connection has received bytes, so a request must be
 * executed. Or the routes have changed, so waiting requests must be tried again. Then the lower layer calls a
 * function of this table. server/hooks.c fills it in at compile time, and it never changes. */
#ifndef CORRAL_HOOKS_H
#define CORRAL_HOOKS_H

#include "server/core/batch.h"
#include "server/store/store.h"
#include "cluster/manifest.h"

struct conn;
struct node_id;
struct protection;
struct routes;
struct scan_words;
struct transaction;
struct undo;
struct server;
struct worker;

/* How a request ends, or the whole session. Each value consists of the bits of session->holding for the
 * things that are removed then. */
enum ending {
    /* The request has its reply. Other nodes may still execute later requests, so HOLDS_FORWARDS stays.
     * Called inside the gate, except if the reply came from another node and no handler ran
     * (queue_answer()). */
    ENDS_ANSWERED = HOLDS_FILL | HOLDS_POP | HOLDS_WRITE | HOLDS_GATHER | HOLDS_TRACE | HOLDS_JOINT |
                    HOLDS_SLOW_JOB | HOLDS_SCAN | HOLDS_LOCK_TURN,
    /* The same, but session->producer writes the rest of the reply. For KEYS, it still needs the replies of
     * other nodes. */
    ENDS_IN_PIECES = ENDS_ANSWERED & ~HOLDS_GATHER,
    /* Another node executes the request now, or its client does not want the result any more. So nothing at
     * this node may go on with it. Called inside the gate, because another worker could otherwise take an
     * element for the request at the same moment. */
    ENDS_ELSEWHERE = HOLDS_FILL | HOLDS_POP | HOLDS_WRITE | HOLDS_SCAN,
    /* The request gets an error instead of the replies of other nodes. The next request must not get them.
     * session->refused says where the request ends. Called inside the gate. If the request has waited,
     * ENDS_ANSWERED follows. */
    ENDS_REFUSED = HOLDS_GATHER | HOLDS_FORWARDS,
    /* The connection closes. Called outside the gate, because some parts have to enter it. */
    ENDS_CLOSED = -1
};

/* Something that a module keeps for a client for longer than a call of a handler. server/hooks.c has the
 * list of all parts. */
struct session_part {
    /* What a request with this part waits for, for example "a-fill". CLIENT LIST shows this name, so it has
     * no blanks. NULL: no request waits for this part. */
    const char *name;
    /* Set in session->holding while the module keeps something. 0: end() finds out itself, and is only called
     * with ENDS_CLOSED. */
    enum session_holds bit;
    /* Returns how many bytes the module keeps for this session. Adds those in blobs to *blobs, too. Only
     * called while the bit is set. NULL: it uses no memory that has to be counted. */
    size_t (*holds)(const struct session *session, size_t *blobs);
    /* Frees what the module keeps for this session, and clears the bit if nothing is left.
     * worker->exec.session is this session, except with ENDS_CLOSED. */
    void (*end)(struct worker *worker, struct session *session, enum ending ending);
};

enum sweep_result {
    SWEEP_IDLE,
    SWEEP_MORE,
    /* Some closed granules contain no old items any more, so they can be opened: publish the routes again. */
    SWEEP_OPENS
};

enum departure {
    DEPARTURE_FREE,
    DEPARTURE_WAITS, /* keys are at the joint node, or another node has not confirmed that it has stored some
                      */
    DEPARTURE_IS_STANDBY,   /* another node is still making a new replica */
    DEPARTURE_RETURNS_KEYS, /* like DEPARTURE_WAITS, for keys that may be unevictable and can still arrive */
    DEPARTURE_NO_ROOM       /* another node has just had no room for a kept key of this one */
};

/* The state of this node's manifest, as the functions of cluster/cluster.h report it. */
struct manifest_news {
    const struct manifest_entry *manifest;
    const uint64_t *filled; /* NULL if the manifest has not changed */
    bool counts, is_recovering, has_quorum;
};

/* What the control thread has to do about a standby that has failed. */
enum fence_task {
    FENCE_NOTHING,
    FENCE_AT_ONCE,     /* call cluster_raise_epochs() */
    FENCE_IS_DEFERRED, /* begin no transfers */
    FENCE_BY_TRANSFER  /* the same, and call cluster_transfer_to_self() */
};

enum cluster_scan_result {
    CLUSTER_SCAN_READY,    /* call the handler, which writes the result */
    CLUSTER_SCAN_STOPS,    /* the request waits, or was answered with an error */
    CLUSTER_SCAN_DECLINES, /* it is another command, or a node of 0.4.0 takes part */
};

/* Whether a client's writes of kept keys would survive a crash. */
enum writes_state {
    WRITES_PROTECTED,
    WRITES_UNKNOWN, /* not yet; the client is woken if there is news */
    WRITES_IN_DOUBT /* a failure may have lost some, so no waiting helps */
};

struct hooks {
    /* ---- net/: connections ---- */
    enum dispatch_status (*dispatch)(struct worker *worker, struct dispatch_input *in);
    uint64_t (*look_ahead)(struct worker *worker, const struct session *session, const uint8_t *data,
                           size_t len);
    /* Returns true if the session waits for a request that may take long at another node. */
    bool (*waits_long)(const struct session *session);
    /* Appends the replies that only wait in order to leave together with those of other nodes. */
    void (*put_held)(struct session *session, struct out *out);
    const struct session_part *parts;
    size_t parts_len;
    /* The session's request was woken, but its connection cannot continue yet. So it gives up its place in
     * the queue for a key, and the next waiting request gets its turn. */
    void (*lose_turn)(struct worker *worker, struct session *session);
    /* The client has disconnected while its request waits. Only for statistics. */
    void (*count_hang_up)(struct server *server, const struct session *session);
    /* The connection is broken, and these requests get no reply; request/unanswered.h */
    void (*unanswered)(struct worker *worker, struct session *session, uint8_t *data, size_t len);

    /* ---- net/, push/, remote/: connections from other nodes ("links"); inbound/inbound.h ---- */
    bool (*link_open)(struct conn *link);
    void (*link_close)(struct conn *link);
    bool (*link_is_idle)(const struct conn *link);
    /* Calls `visit` for each request of the link that waits at this node. `visit` must not remove any. */
    void (*link_each)(struct conn *link, void (*visit)(struct conn *request));
    enum dispatch_status (*link_dispatch)(struct worker *worker, struct dispatch_input *in);
    void (*request_leave)(struct conn *request);
    bool (*request_resume)(struct conn *request);
    void (*request_waits)(struct conn *request, uint32_t ms);

    /* ---- herd/ ---- */
    bool (*has_origin)(struct exec *x, uint8_t db,
                       struct slice name); /* only called while SERVER_ORIGINS is set */

    /* ---- core/changes.c: waiting requests and keyspace events ---- */
    void (*key_changed)(struct server *server, uint8_t db, struct slice name, bool written);
    void (*keys_flushed)(struct server *server, int db);
    void (*key_event)(struct server *server, struct exec *by, uint8_t db, struct slice name,
                      struct store_change change);
    void (*hidden_key_expired)(struct server *server, uint8_t db, struct slice name);

    /* ---- command/ ---- */
    command_handler *trace; /* of CORRAL TRACE */
    /* Also drops items that are being received from other nodes, and copies at other nodes. `db` is the
     * store's number, or CHANGES_ALL_DATABASES. */
    void (*before_flush)(struct server *server, int db);
    /* `is_local`: the other nodes are not asked to flush. */
    void (*after_flush)(struct server *server, int db, bool is_local);
    /* With the option standby: returns true if this node has this role in a transfer of the granule, and has
     * flushed the database since the transfer began. */
    bool (*has_flushed)(struct server *server, unsigned db, unsigned granule, enum transfer_role role);
    /* The same for groups of keys. The first returns false if the store cannot note more groups. */
    bool (*before_drop)(struct server *server, const struct group_drop *drop);
    void (*after_drop)(struct server *server, const struct group_drop *drop);
    /* For WAIT, only with standby. `waits`: the request will wait if the result is WRITES_UNKNOWN. */
    enum writes_state (*writes_state)(struct exec *x, bool waits);
    /* Tells the other nodes that CONFIG SET has changed rules about keys. */
    void (*tell_rules)(struct exec *x);
    /* These three are for requests with several keys, some of which other nodes serve (x->gathered is set).
     * The handler merges their replies with its own. The first one returns the number of keys at other nodes.
     * The second one writes their replies up to the next key that this node serves. The third one writes all
     * remaining replies. */
    size_t (*answers_elsewhere)(const struct exec *x);
    void (*put_answers_before)(struct exec *x);
    void (*put_answers_left)(struct exec *x);
    void (*rewind_answers)(struct exec *x);
    /* These two do this for each queued request of an EXEC. begin_queued() returns true if this node has to
     * execute the request. It may have changed the words of the request. Then end_queued() completes the
     * reply. If begin_queued() returns false, the reply is complete already. */
    bool (*begin_queued)(struct exec *x, const struct command *command, struct request *rq);
    void (*end_queued)(struct exec *x, const struct command *command);
    /* Returns true if this node executes the requests for this key in such an EXEC. */
    bool (*is_in_share)(struct exec *x, struct slice name);
    /* For a queued request that concerns all nodes, for example KEYS. */
    void (*run_everywhere)(struct exec *x, const struct command *command, struct request *rq);
    /* For SCAN, KEYS, DBSIZE and RANDOMKEY of the whole cluster, and for the parts of other nodes:
     * cluster_scan/cluster_scan.h. */
    enum cluster_scan_result (*run_cluster_scan)(struct exec *x, const struct command *command,
                                                 const struct request *rq);
    bool (*reply_cluster_scan)(struct exec *x);
    void (*answer_cluster_scan)(struct exec *x, const struct request *rq);
    /* Executes SCAN for the keys of this node, also for those that the joint node has at the moment. */
    void (*scan_with_joint_keys)(struct exec *x, uint64_t cursor, const struct scan_words *words);
    /* For KEYS: the number of keys that the other nodes have listed, and a function that writes them. */
    size_t (*keys_elsewhere)(const struct exec *x);
    void (*put_keys_elsewhere)(struct exec *x);
    /* For PUBSUB: gets the reply of another node by its number, counted from 0. Returns false if there is no
     * such node. The replies stay valid until forget_answers(). */
    bool (*answer_of_node)(const struct exec *x, uint32_t number, struct slice *answer);
    void (*forget_answers)(struct exec *x);

    /* ---- remote/, command/: requests with keys of several nodes; joint/joint.h ---- */
    uint16_t (*place_of_joint_keys)(struct worker *worker, uint8_t db, struct slice name, uint16_t holder);
    bool (*joint_node)(struct worker *worker, uint16_t *node);
    bool (*joint_is_out_of_reach)(struct worker *worker);
    bool (*joint_ready)(struct exec *x, const struct command *command, const struct request *rq);
    void (*joint_recheck)(struct exec *x, struct slice name);
    bool (*keys_are_still_here)(struct exec *x);
    bool (*has_become_late)(struct exec *x);
    bool (*read_meets_lock)(struct exec *x, const struct request *rq);
    bool (*fetches_key)(struct exec *x, struct slice name);
    /* Replies to a WATCH that another node has sent. */
    void (*tell_mark)(struct exec *x, struct slice name);
    /* Returns true if no key that the client watches at other nodes has changed. */
    bool (*is_as_expected)(struct exec *x, const struct transaction *t);
    bool (*may_be_served)(struct exec *x, const struct command *command, const struct request *rq);

    /* ---- command/, request/: scripts; script/script.h and script/undo.h ---- */
    bool (*script_keeps_to_keys)(struct exec *x, const struct command *command, const struct request *rq);
    struct undo *(*begin_undo)(struct exec *x);
    void (*save_for_undo)(struct exec *x, struct undo **undo, const struct command *command,
                          const struct request *rq);
    void (*end_undo)(struct exec *x, struct undo **undo);

    /* ---- handover/, control/: copies for the case that a node dies; standby/standby.h ---- */
    /* Returns true if the option standby names this key, which is not kept. */
    bool (*is_replicated)(const struct server *server, struct slice name);
    /* Pings the standby. Returns true if it has been silent for longer than a script waits for a node. */
    bool (*standby_is_silent)(struct worker *worker);
    /* For a key of this node: if its item is in a replica, moves it to the clients' database. */
    void (*bring_copy)(struct worker *worker, const struct key *key);
    /* For a key that another node pulls from a replica here: turns its item into a retained item. */
    void (*retain_copy)(struct worker *worker, const struct key *key);
    /* This node is going to serve a key of the granule without the item of its source. GRANULES_MAX: of all.
     */
    void (*mark_source_stale)(struct server *server, unsigned granule);
    void (*on_no_room)(struct server *server); /* for an unevictable item of another node */
    /* The key has left for the joint node, or has arrived there, without a note. */
    void (*on_missing_note)(struct server *server, const struct key *key);
    /* The next five are for the control thread. update_manifest() returns true if all in-sync standbys have
     * this manifest. fence_task() may ask to raise the data epochs, and fenced() is called when a quorum has
     * recorded them (cluster_has_raised_epochs()). cluster/cluster.h explains the others. */
    bool (*update_manifest)(struct server *server, const struct manifest_news *news);
    enum fence_task (*fence_task)(struct server *server);
    void (*fenced)(struct server *server);
    bool (*manifest_entry)(struct server *server, const struct node_process *dead, unsigned granule,
                           struct manifest_entry *out);
    void (*takes_over)(struct server *server, unsigned granule, const struct node_process *dead,
                       enum promotion promotion);
    uint32_t (*fence_count_of)(struct server *server, const struct node_process *donor);
    /* Any thread may call it, also outside of a cluster. It takes about a microsecond. */
    void (*protection)(struct server *server, struct protection *out);
    /* Returns how many keys of this node have a copy, in percent. */
    unsigned (*copied_percent)(struct server *server, const struct routes *routes);

    /* ---- control/: the control thread publishes routes ---- */
    /* Called before new routes are published. May close granules in `next`. */
    void (*before_routes)(struct server *server, const struct routes *before, struct routes *next);
    void (*after_routes)(struct server *server, const struct routes *before, const struct routes *now);
    /* After the routes had changed, some worker still served keys by the old ones. Called when no worker does
     * so any more. */
    void (*old_routes_released)(struct server *server);
    /* Removes granules from the set `granules` if they have old items, if the joint node has some of their
     * keys, or if some of their writes have not reached the origin yet, because writes of the next holder
     * could overtake them. If `closed` is true, this node accepts no new writes for these granules, and the
     * function waits for the pending ones, but not for long. Returns false if no granule is left in the set.
     */
    bool (*may_go)(struct server *server, bool *granules, bool closed);
    /* Drops some of the items that remain from granules that have moved to other nodes. `all`: from all of
     * them; otherwise only from granules that have come back to this node. */
    enum sweep_result (*sweep)(struct server *server, struct store_local *local, bool all);
    /* For a node that stops: says whether items are still on their way. */
    enum departure (*departure)(struct server *server);
    /* Returns how many kept keys are lost if the node stops now. `saves`: its own keys go to the save-file.
     * `is_pulled_from`: other nodes still wait for items of granules that they have taken over. */
    uint64_t (*count_lost)(struct server *server, bool saves, bool is_pulled_from);
    /* For a node that stops: begins to write the kept keys that it still has to a file.
     * `is_unconfirmed`: its standby may have taken them over. */
    void (*set_all_aside)(struct server *server, bool is_unconfirmed);

    /* ---- remote/: hints for a failed script; script/script.h ---- */
    void (*script_deletes)(const struct exec *x, const struct command *command, const struct request *rq,
                           void (*visit)(void *arg, struct slice name), void *arg);
};

extern const struct hooks hooks; /* server/hooks.c */

/* Returns what the session's first request waits for, for example "a-fill". It must be waiting. */
const char *session_waits_for(const struct session *session);
/* Calls end() for the parts that end in this way, in the order of the list. */
void session_parts_end(struct worker *worker, struct session *session, enum ending ending);
/* Call this whenever a request ends that may have waited. Most requests have left nothing behind, and only
 * cost the test of one word. */
static inline void request_ends(struct worker *worker, struct session *session, enum ending ending)
{
    if (__builtin_expect(ending == ENDS_CLOSED || (session->holding & (unsigned)ending) != 0, 0))
        session_parts_end(worker, session, ending);
}

#endif
