/* state.h - the data that all workers share (struct server), and the data of each worker (struct worker).
 *
 * This header contains only data. server.c and worker.c, in the top layer, fill it in and run the threads.
 * Some fields belong to one module, which their comment names. Other modules do not touch them. */
#ifndef CORRAL_STATE_H
#define CORRAL_STATE_H

#include <stdatomic.h>

#include "server/base/client_memory.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/base/loop.h"
#include "server/base/machine.h"
#include "server/base/process/pidfile.h"
#include "server/base/process/stop_signals.h"
#include "server/base/timers.h"
#include "server/core/exec.h"
#include "server/core/out_meter.h"
#include "server/core/stats/last_loss.h"
#include "server/core/login/refused_clients.h"
#include "server/core/post.h"
#include "server/core/delivery/receipts.h"
#include "server/core/serving.h"
#include "server/core/session.h"
#include "server/metrics/counters.h"
#include "server/metrics/prefixes.h"
#include "server/options/options.h"
#include "server/pack/pack_budget.h"
#include "server/store/store.h"

/* The version of redis that clients see, because they compare versions to find out which commands exist. For
 * example, redis-py and Jedis cache values in the client only from 7.4 on. */
#define SERVER_REDIS_VERSION "7.4.0"

struct listener;
struct changes;
struct watches;
struct blocked_pops;
struct pubsub;
struct tracking;
struct monitors;
struct memcache_auth;
struct users;
struct user;
struct denials;
struct address_limit;
struct herd;
struct fetching;
struct herd_rules;
struct open_fills;
struct stale_key;
struct origins;
struct handover;
struct loans;
struct key_locks;
struct change_times;
struct borrowed;
struct joint_keys;
struct notes;
struct standby;
struct routes;
struct control;
struct worker;
struct conn;
struct batch;
struct stats;
struct links;
struct group_io;
struct scripts;
struct libraries;
struct interpreter;
struct hot_keys;

enum { ERROR_CODES_MAX = 64, ERROR_CODE_LEN = 24 };

/* The memory that all clients use together; see overload.h. */
struct overload {
    _Atomic int64_t buffers; /* bytes in the buffers of all connections */
    _Atomic int64_t blobs;   /* the part of `buffers` that is in blobs */
    _Atomic int64_t exempt;  /* bytes of links to other nodes and of backups; see overload_exempt() */
    _Atomic int64_t sockets; /* the part of `buffers` that is in the kernel; net/socket_memory.h */
    /* Bytes of values that left the store while a reply still needs them; updated by overload_measure(). */
    _Atomic uint64_t detached;
    /* For net/flow/backpressure.h: the unread replies of clients; how much they may take before requests
     * wait; and how much if they are read slowly. A budget of 0 means no limit. */
    _Atomic uint64_t replies, budget, ceiling;
    _Atomic uint64_t growing; /* the sum of growth.bytes of all workers */
};

/* The memory of the requests that a worker is executing; net/flow/growth.h. */
struct growth {
    struct out_meter meter;
    size_t bytes, peak_bytes;
    uint64_t resident_before; /* of the process, when they began to grow */
    bool is_in_script, script_has_written;
    bool stops_answer; /* the buffer of a link must not fail, so the current answer counts as too long */
    const struct out *queued_out; /* during command_run_queued(); see collection/long_reply.h */
};

/* What a worker knows about the unread replies of its clients; net/flow/backpressure.h. */
struct backpressure {
    bool is_on;         /* the replies of all clients take so much memory that requests may have to wait */
    bool is_impatient;  /* clients from the queue are closed unless they read at once */
    bool has_misjudged; /* a reply was much longer than its guess */
    uint8_t stalled;    /* how many of them were closed in a row, at most STALLED_MAX */
    struct conn *queue, *holders;      /* the oldest ones are the first */
    size_t bytes, reserve_bytes;       /* of the holders, and the part of it that is in the reserve */
    size_t recent_bytes;               /* about the length of the latest long replies */
    size_t grown_bytes;                /* the memory that the latest large request took while it ran */
    int64_t moved_ms;                  /* when a waiting request or link last got a part of the budget */
    int64_t decided_ms;                /* when the worker last decided whether one of them may go on */
    int64_t waited_ms, link_waited_ms; /* when anything was last found waiting, and when a link was */
    /* Keys for which other nodes are being asked: now, at most, and the peak since peak_ms. */
    size_t keys, window, keys_peak;
    int64_t peak_ms, widened_ms;
    struct timer timer;
};

/* How often each kind of error was returned, for INFO errorstats. */
struct error_stats {
    pthread_mutex_t lock;
    unsigned len;
    struct error_stat {
        char code[ERROR_CODE_LEN]; /* "WRONGTYPE" */
        uint64_t count;
    } rows[ERROR_CODES_MAX];
};

/* Requests and bytes per second, averaged over about the last 1.5 seconds. Worker 0 updates them. */
enum { RATE_SAMPLES = 16 };
struct rate_ring {
    struct rate_sample {
        int64_t ms;
        uint64_t commands, input, output;
    } samples[RATE_SAMPLES];
    unsigned next;
};
struct server_rates {
    _Atomic uint64_t commands, input_bytes, output_bytes;
    struct rate_ring ring; /* only worker 0 uses it */
};

/* The signals of stop_signals_list() stop the node, and SIGHUP reopens the log file. Worker 0 reads them. */
struct server_signals {
    /* Must be first, because the loop passes a pointer to it to the callback. */
    struct loop_source source;
    struct server *server;
    int fd;
    struct stop_signals stops;
};

/* The statistics at the last CONFIG RESETSTAT. They are subtracted from the current ones. */
struct server_baseline {
    pthread_mutex_t lock;
    struct counters counters;
    struct store_stats store;
    uint64_t db_evicted[STORE_DATABASES_MAX];
};

/* CLIENT PAUSE and UNPAUSE at the `port` of a cluster; see pause.h. */
struct cluster_pause {
    uint64_t latest, ended; /* the highest version of both commands, and that of UNPAUSE */
    uint64_t version;       /* of the PAUSE that lasts longest */
    instant until;          /* by this node's steady clock; ms 0: there is no pause */
    bool all;
};

/* The state of CLIENT PAUSE; see pause.h. */
struct server_pause {
    pthread_mutex_t lock;
    _Atomic int64_t until_ms;
    _Atomic bool all;              /* true: all requests wait; false: only writes */
    _Atomic int64_t kept_until_ms; /* see pause_kept_keys() */
    struct cluster_pause of_cluster;
};

/* What INFO shows of the backups; journal/backup.c changes it. */
struct server_backups {
    _Atomic int64_t began_ms; /* on the steady clock; 0: no backup runs */
    _Atomic int64_t took_ms;  /* of the last one; -1: there was none */
    _Atomic int64_t saved_unix_ms;
    _Atomic uint64_t count;
    _Atomic bool has_failed;
    /* Split transactions with kept keys, of which a backup must not have only a part: journal/backup_cut.h */
    _Atomic uint64_t splits_begun, splits_ended;
};

/* How a delayed flush reaches nodes that join: nodes/remote/news/flush_news.h. */
struct flush_news {
    _Atomic int64_t asked_ms; /* when a client has last sent flush_all, by the steady clock; 0: unknown */
    _Atomic uint64_t told;    /* a hash of the processes that know about the delayed flush */
    /* Only for worker 0: the same hash for the calls that are under way, or 0 if one has failed. */
    uint64_t telling;
    unsigned under_way;
};

struct server {
    /* CONFIG SET changes it under options_lock; other threads read it with relaxed loads. */
    struct options options;
    pthread_mutex_t options_lock;
    struct store *store;
    struct gate *gate;
    struct changes *changes; /* which modules want to know about changed keys; changes.h */
    struct watches *watches; /* keys under WATCH; watch.h */
    /* Requests that wait for lists, sorted sets or streams; blocked_pops.h */
    struct blocked_pops *blocked_pops;
    struct herd *herd; /* leases, and the requests that wait for a fill; herd.h */
    /* The rules of herd-protect, owned by herd/protect_rules.c; NULL: there are none. */
    struct herd_rules *_Atomic herd_rules;
    /* The keys that clients are loading now, see herd/loads/fetching.h; NULL: herd-protect says `no`. */
    struct fetching *_Atomic herd_fetching;
    struct open_fills *open_fills;   /* command/fills/open_fills.h */
    struct store_shaper herd_shaper; /* also owned by herd/protect_rules.c */
    struct handover *handover;       /* moves granules between nodes; handover/handover.h */
    /* For transactions that read keys of several nodes: remote/snapshot/snapshot.h */
    struct change_times *change_times;
    struct key_locks *key_locks; /* of requests for several nodes; near/key_locks.h */
    struct loans *loans;         /* keys of this node of which other nodes have near copies; near/loans.h */
    /* Near copies that this node has of keys of other nodes; near/borrowed.h */
    struct borrowed *borrowed;
    /* Keys that the joint node serves in place of others; locations/joint_keys.h */
    struct joint_keys *joint_keys;
    /* The notes about moving keys (locations/move_notes.h), and this node's replication state, both as a
     * holder and as a standby (standby/standby.h). Both are NULL if the option standby is off. */
    struct notes *notes;
    struct standby *standby;
    _Atomic uint64_t fence;          /* all replies wait for this group of the journal; 0: there is none */
    _Atomic uint32_t fence_count;    /* how many standbys this node has fenced */
    _Atomic uint32_t withheld_moves; /* answers to MOVE that are unfinished, withheld or partly sent */
    struct journal *journal;         /* the changes of kept keys; journal/core/journal.h */
    struct aof *aof;                 /* the option appendonly; aof/aof.h */
    struct backup *backup;           /* journal/backup.h */
    struct copy_check *copy_check;   /* journal/copy_check.h */
    struct server_backups backups;
    struct backup_times *backup_times;
    _Atomic uint64_t copy_checks; /* how often copy_check has found its copy equal */
    struct origins *origins;      /* servers from which missing keys are loaded; origin/origins.h */
    _Atomic unsigned modes;       /* enum server_mode */
    /* The store's number for each database; SWAPDB swaps two of them. */
    _Atomic uint8_t databases[STORE_DATABASES_MAX];
    struct pubsub *pubsub;
    struct peer_counts *peer_counts;   /* NULL without a cluster */
    struct peer_streams *peer_streams; /* the same */
    struct event_interest *event_interest;
    struct settings *settings;                        /* command/settings/settings.h */
    _Atomic uint64_t settings_saved, settings_spread; /* net/awaited_settings.h */
    struct key_rules *key_rules;
    struct rule_news *rule_news;
    struct protection_news *protection_news; /* for WAIT */
    _Atomic int64_t standby_looked_ms;       /* when SERVER_STANDBY was last updated, on the steady clock */
    struct sentinel *sentinel;               /* NULL without sentinel-port */
    _Atomic uint64_t event_news; /* the version that the other nodes have; remote/news/event_news.c */
    struct tracking *tracking;
    struct monitors *monitors;
    struct server_pause pause;
    _Atomic uint32_t blocked; /* connections whose first request waits */
    _Atomic uint32_t hung_up; /* the part of `blocked` whose clients have closed their sending side */
    struct worker **workers;
    unsigned workers_len;
    instant started;  /* in Unix time */
    instant up_since; /* the same moment on the steady clock */
    char run_id[41];
    /* Set by SHUTDOWN or a signal: each worker still answers the requests that it has received. */
    _Atomic bool stopping;
    /* Also set if the workers must not wait until clients have read their replies. */
    _Atomic bool stopping_now;
    _Atomic unsigned workers_ended;
    _Atomic bool saves_not;    /* SHUTDOWN NOSAVE: do not write the save-file */
    struct pidfile save_claim; /* this field and the next one belong to save/saved_claim.c */
    int64_t save_try_ms;
    _Atomic uint32_t clients;
    struct clients *registry;    /* the sessions of all clients; clients.h */
    struct listener **listeners; /* only worker 0 uses them */
    unsigned listeners_len;
    struct address_limit *address_limit; /* the number of connections of each client address */
    /* Closed for a moment when no file descriptor is left, so that a new client can get an error. */
    int spare_fd;
    struct overload overload;
    struct error_stats errors;
    struct server_signals signals;
    struct server_rates rates;
    struct server_baseline baseline;
    struct slow_requests *slow_requests; /* stats/slow_requests.h */
    struct hot_keys *hot_keys;           /* stats/hot_keys.h */
    struct history *history;             /* command/operator/history.h */
    struct db_trends *db_trends;         /* command/operator/db_figures.h */
    uint64_t base_bytes;                 /* resident memory at the start, before there was any data */
    _Atomic uint64_t memory_peak;
    /* Resident memory outside the store, for example connections and buffers; measured by worker 0. */
    _Atomic uint64_t heap_bytes;
    _Atomic uint64_t other_bytes;   /* the memory outside the store, as last reported to the store */
    _Atomic uint64_t touched_bytes; /* of the workers' buffers; see memory_use_buffer() */
    /* Bytes that are about to become values in the store; see memory_becomes_value(). */
    _Atomic uint64_t becoming_values;
    int64_t next_tick_ms; /* when worker 0 calls server_tick() again */
    /* When a delayed flush is due, see server_flush_at(); 0: none is planned. */
    _Atomic int64_t flush_at_ms;
    struct flush_news flush_news;
    /* Owned by memcache_auth.c, under options_lock; NULL: there is no such file. */
    struct memcache_auth *memcache_auth;
    struct refused_clients refused_clients[REFUSED_REASONS]; /* under options_lock */
    struct last_loss last_loss;
    /* access/users.h; read inside the gate, and changed while no other worker is inside. */
    struct users *users;
    struct user *default_user; /* one of `users`, and always the same struct */
    int aclfile_kept;          /* see secret_file_read() */
    struct denials *denials;   /* access/denials.h */
    /* default_open: the user `default` needs no password. default_limited: it may not do everything. */
    _Atomic bool default_open, default_limited;
    _Atomic int default_memcache_db; /* see user_memcache_database() */
    _Atomic uint64_t users_version;
    struct web *web;          /* web/web.h; NULL: http-port is off */
    struct tls_identity *tls; /* net/certificates.h, under options_lock; NULL: no TLS */
    /* Identifies the certificate files that were read last; only worker 0 uses this field and the next
     * one. */
    uint64_t certificates_mark;
    int64_t certificates_look_ms;
    struct scripts *scripts;     /* scripts.h */
    struct libraries *libraries; /* libraries.h */
    struct prefixes prefixes;    /* statistics for each prefix of keys: memcached's "stats detail" */
    struct control *control;     /* control/control.h; NULL: this node is not in a cluster */
    _Atomic uint32_t hints;      /* number of failed deletes that will be repeated; remote/hints/hints.h */
    _Atomic uint32_t links;      /* number of connections from other nodes to cluster-link-port */
    _Atomic int64_t stall_from_ms, stall_until_ms; /* on the steady clock; see outage_note_stall() */
    _Atomic int64_t found_mute_ms; /* when a worker last found that a node has fallen mute; link_path.h */
    /* The latest routes, pinned; NULL: there are none. See control/routes.h */
    _Atomic(const struct routes *) routes;
    pthread_mutex_t routes_lock; /* held while a thread pins `routes` */
    struct serving serving;      /* until when this node may serve its keys; serving.h */
    struct receipts receipts;
};

/* The routes that a worker uses at the moment; see control/routes.h. */
struct routes_user {
    const struct routes *routes; /* pinned; NULL before the worker has its first routes */
    /* The version of these routes while the worker executes a batch; 0 between two batches. */
    _Atomic uint64_t acting_by;
    uint64_t term; /* the term of server->serving in which the batch began; serving.h */
};

enum {
    /* The size of the shared input buffer; a larger request gets its own buffer. */
    WORKER_INPUT_BYTES = 64 * 1024,
    WORKER_STAGE_BYTES = 8 * 1024, /* how much is read in advance from each connection of a group */
    /* If the reply buffer is larger than this after a turn, it is freed. A full turn needs more than
     * EXEC_TURN_BYTES. */
    WORKER_OUT_KEPT = 512 * 1024,
};

/* Other threads write to the inbox: they pass on sockets, messages and notices. Only the worker itself uses
 * the rest of struct worker. */
struct worker_inbox {
    struct loop_source source; /* for the eventfd that wakes the worker */
    int eventfd;
    pthread_mutex_t lock;
    struct conn *arrived;     /* new connections for this worker; under the lock */
    struct post_box post;     /* messages for clients of this worker; post.h */
    _Atomic bool killed_some; /* true if another thread has marked a session of this worker as killed */
    /* True if all clients together use too much memory, and the largest one belongs to this worker. */
    _Atomic bool overloaded;
    _Atomic bool holds; /* some replies of this worker wait for changes to be committed; net/withheld.h */
    /* When the first tracking lease of this worker's links ends, or 0; push/tracking_peers.h */
    _Atomic int64_t tracks_until_ms;
    /* When the first writer at another node may stop waiting for an invalidation that this worker has not
     * confirmed, or has yet to get; and when the first redirect lease of its links ends. 0: never */
    _Atomic int64_t awaited_until_ms, listens_until_ms;
    _Atomic int64_t relays_until_ms; /* the latter, but only of the links with RELAYED */
};

struct worker {
    struct server *server;
    unsigned index;
    pthread_t thread;
    struct loop *loop;
    /* The context of the current request, which handlers get; filled in again for every request. */
    struct exec exec;
    struct batch *batch; /* owned by request/dispatch.c */
    uint8_t *input;      /* the input buffer of WORKER_INPUT_BYTES, shared by all connections */
    /* The shared buffer for data that is read in advance, LOOP_GROUP * WORKER_STAGE_BYTES. */
    uint8_t *stage;
    uint32_t stage_used[LOOP_GROUP]; /* for each connection's part of it; see memory_use_buffer() */
    struct out out;                  /* the shared buffer for replies */
    /* net/group_io.h; NULL: each connection reads and sends with its own system calls. */
    struct group_io *group_io;
    struct conn *conns;   /* all connections of this worker */
    struct conn *serving; /* the connection whose request is being executed */
    struct conn *shaking; /* connections whose TLS handshake can continue; net/handshakes.h */
    /* Connections that got data outside their own turn, which must still be sent. */
    struct conn *touched;
    struct conn *holding;   /* connections with replies that must not be sent yet; net/withheld.h */
    struct conn *unchecked; /* connections whose sockets may hold replies; net/socket_memory.h */
    /* Clients that may get messages without a request, by client id; push/push.h */
    struct push *pushes;
    struct push *left; /* of closed connections whose subscriptions are not cancelled yet */
    struct post_box outbox;
    struct worker_receipts receipts;
    struct tracking_peer *tracking_peers; /* push/tracking_peers.h */
    uint64_t vanished_peers;              /* peer_streams_vanished() when it last closed its listeners */
    /* Messages taken from the inbox and not delivered completely; push.c owns this field and the next two. */
    struct post_box opening;
    uint32_t opening_at; /* how many recipients of the first message in `opening` already have it */
    size_t said_bytes;   /* bytes delivered since the connections in `touched` were last sent to */
    /* Keys that this batch has changed, for clients that track prefixes; tracking.c owns this and the next
     * two. */
    struct out bcast;
    bool bcast_lost;
    post_address bcast_writer;
    struct timers timers;
    struct backpressure backpressure;
    struct growth growth;
    struct stale_key *stale_keys; /* of its atomic request; command/fills/stale_keys.h */
    instant now;                  /* the time at the beginning of this turn */
    /* `now` on the steady clock, which nobody can set; timers and deadlines use it. */
    instant steady;
    int64_t ticks_ms;      /* steady.ms; the following fields are on the steady clock, too */
    int64_t next_tick_ms;  /* when worker_tick() is due again */
    uint64_t store_ticked; /* when the last maintenance of the store ended, in ticks */
    int64_t held_ns;       /* since when frames to other nodes wait for those of the next turns; 0: none do */
    struct pack_budget pack_budget; /* how much time the worker has left for packing */
    int64_t next_sweep_ms;
    int64_t next_attack_log_ms;
    struct log_limit log;               /* limits how many lines clients can cause in the log */
    struct client_memory_list memories; /* connections that use memory beyond one request */
    size_t request_max;        /* the longest word of a request that this worker accepts at the moment */
    uint64_t unmeasured_bytes; /* bytes received since overload_measure() last ran; see overload.c */
    /* How much the clients' buffers have grown since this was last reported to the store. */
    int64_t untold_bytes;
    size_t reply_max;         /* while it serves a link: the longest reply; command/pieces.h */
    uint64_t becoming_values; /* this worker's part of server->becoming_values */
    /* The node stops: each client's connection closes with the reply to its next request. */
    bool last_call;
    bool finishing;       /* the last part of the shutdown: new connections are closed as soon as possible */
    bool copies_wait;     /* standby_turn() has more to do */
    bool awaits_replicas; /* some clients are in WAIT: see protection_news_turn() */
    bool journal_busy;    /* journal_turn() has more to do */
    bool blob_fades;      /* blob_fade() has more to do */
    bool store_busy;      /* store_tick() has more to do, and wants to be called again soon */
    bool store_packs;     /* store_pack() has more to do */
    bool has_dictionary;  /* the store had one at the last tick */
    struct worker_inbox inbox;
    /* The version of the users' rights that all sessions of this worker already use. */
    _Atomic uint64_t users_seen;
    struct counters counters;
    struct stats *stats;       /* statistics for each command */
    struct routes_user routes; /* the routes that this worker uses */
    /* Executes scripts, see script/script.h; NULL until this worker executes its first script. */
    struct interpreter *interpreter;
    /* Connections to other nodes, see remote/link/link.h; NULL: this node is not in a cluster. */
    struct links *links;
};

/* Returns the store's number for the database that a session has selected. */
static inline uint8_t server_db(struct server *server, int db)
{
    return atomic_load_explicit(&server->databases[db], memory_order_relaxed);
}

/* Returns true for databases that no client can select. They contain replicas and retained items. */
static inline bool server_db_is_hidden(const struct server *server, unsigned db)
{
    return db >= (unsigned)server->options.databases;
}

/* Returns `db`, or the client's database if the request only runs in DATABASE_OF_NOTHING to produce a miss.
 */
static inline uint8_t exec_meant_db(const struct exec *x, uint8_t db)
{
    return db == DATABASE_OF_NOTHING && server_db_is_hidden(x->server, db)
               ? server_db(x->server, x->session->db)
               : db;
}

/* Returns true if this node only answers the last requests. Other nodes have its keys, and it may not know
 * which. So it must not report a key of another node as missing. */
static inline bool server_stops(const struct server *server)
{
    return atomic_load_explicit(&server->stopping, memory_order_relaxed);
}

/* Wakes all workers, so that they notice a change. Any thread may call this. */
void server_wake_workers(struct server *server);
/* Wakes the workers whose replies wait for changes to be committed, except `by`, which may be NULL. */
void server_wake_holders(struct server *server, const struct worker *by);
/* Asks all workers to stop, and returns at once. Any thread may call this. `now`: do not wait until clients
 * have read their replies. */
void server_stop(struct server *server, bool now);
/* Finds out how much memory this machine or container has. Call this before maxmemory is first used, and when
 * the memory has changed. */
struct machine_memory server_look_at_memory(void);
/* Returns maxmemory. If that is 0, returns all the memory of the machine or container. */
uint64_t server_memory_limit(const struct options *o);
/* Returns `limit`, or the given part of maxmemory (1/part) if that is less. So a limit that suits a large
 * node cannot fill a small one. */
size_t server_at_most(const struct server *server, size_t limit, unsigned part);
/* Reads both clocks again, because the turn or a wait at the gate may have taken long. Only the worker's own
 * thread may call this. */
void worker_look_at_clock(struct worker *worker);
/* Wakes the worker, so that it notices a change. Any thread may call this. */
void worker_wake(struct worker *worker);
/* Tells the worker that one of its sessions was marked as killed. Any thread may call this. */
void worker_notice_killed(struct worker *worker);
/* Tells the worker that all clients together use too much memory, and that the largest one is its own. Any
 * thread may call this. */
void worker_notice_overload(struct worker *worker);
/* Returns true if one more line about clients may be written to the log. This keeps clients from filling
 * it. */
bool worker_may_log(struct worker *worker);
/* Kept keys may have been lost, so the next backup must not replace the previous one. */
void server_note_loss(struct server *server);

#endif
