/* session.h - the state of one client, for all protocols; it contains no socket code.
 *
 * Only the session's own worker writes to it. Other workers read it for CLIENT LIST and CLIENT KILL while
 * they hold the lock of the registry (clients.h). So the owner takes the same lock when it changes a plain
 * field that they read: name, lib, resp or db. Fields that change with every request are atomic instead, and
 * need no lock. Their values may be slightly out of date. */
#ifndef CORRAL_SESSION_H
#define CORRAL_SESSION_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "server/base/clock.h"
#include "server/core/out.h"
#include "server/core/wait_budget.h"
#include "server/core/waiters.h"

enum dialect { DIALECT_RESP, DIALECT_MEMCACHE, DIALECT_PEER };
/* What a RESP client takes the node for. It depends on the port; see sentinel/sentinel.h. */
enum __attribute__((packed)) role { ROLE_MASTER, ROLE_REPLICA, ROLE_SENTINEL };
enum reply_mode { REPLY_ON, REPLY_OFF, REPLY_SKIP_NEXT, REPLY_SKIPPING };

/* Modes in which a request needs more than its handler. If neither the session nor the server has a mode set,
 * a request only costs the test of a single word. */
enum session_mode {
    SESSION_MULTI = 1 << 0,      /* between MULTI and EXEC: requests are queued */
    SESSION_SUBSCRIBED = 1 << 1, /* has subscriptions; in RESP2 few commands are allowed */
    SESSION_TRACKING = 1 << 2,   /* the server remembers which keys this client reads */
    SESSION_MONITOR = 1 << 3,    /* receives the requests of all clients */
    SESSION_NO_TOUCH = 1 << 4,   /* its reads do not count as use of the key */
    SESSION_LIMITED = 1 << 5,    /* its user may not do everything; session_user.h */
    SESSION_TRACED = 1 << 6,     /* executes CORRAL TRACE; request/trace.h */
    SESSION_DEBUGS = 1 << 7,     /* has asked for the Lua debugger, so its scripts are refused */
};
enum server_mode {
    SERVER_MONITORED = 1 << 16, /* at least one client uses MONITOR */
    SERVER_PAUSED = 1 << 17,    /* CLIENT PAUSE */
    SERVER_ORIGINS = 1 << 19,   /* missing keys may have to be loaded from an origin; origin/origins.h */
    SERVER_CLUSTER = 1 << 20,   /* other nodes may serve some keys; control/routes.h */
    SERVER_EVENTS = 1 << 21,    /* changes of keys are published; push/events.h */
    /* A script runs for a long time, and no other client may see its unfinished changes; scripts.h */
    SERVER_BUSY = 1 << 22,
    SERVER_USERS = 1 << 23,    /* the rights of users have changed; session_user.h */
    SERVER_HOT_KEYS = 1 << 24, /* the cost of each request is added to its keys; stats/hot_keys.h */
    SERVER_DISK = 1 << 25,     /* the journal's file cannot take all writes now; admission/kept_writes.h */
    SERVER_STANDBY = 1 << 26,  /* the same for the standby */
    SERVER_BEHIND = 1 << 18,   /* the node may lack changes of users and options; remote/news/rule_news.h */
};

/* How far a client can be trusted because of the way it is connected. */
enum standing {
    STANDING_REMOTE, /* from another machine, or forwarded by another node */
    STANDING_LOCAL,  /* a user of this machine */
    STANDING_OWNER,  /* root, or the user that runs this node; known from the Unix socket */
    STANDING_ITSELF, /* this node, which needs no password; web/own_client.h */
};

/* The flags in CLIENT LIST, in the order of their letters. "N" means that none is set. */
enum session_shown {
    SHOWN_MONITOR = 1 << 0,         /* O */
    SHOWN_PUBSUB = 1 << 1,          /* P */
    SHOWN_MULTI = 1 << 2,           /* x */
    SHOWN_BLOCKED = 1 << 3,         /* b */
    SHOWN_TRACKING = 1 << 4,        /* t */
    SHOWN_BROKEN_REDIRECT = 1 << 5, /* R */
    SHOWN_BROADCAST = 1 << 6,       /* B */
    SHOWN_DIRTY = 1 << 7,           /* d */
    SHOWN_UNIX = 1 << 8,            /* U */
    SHOWN_NO_EVICT = 1 << 9,        /* e */
};
#define SESSION_SHOWN_LETTERS "OPxbtRBdUe"

/* Why the first request of a session is waiting ("parked"), and why the wait has ended; see push/park.h. */
enum park_kind {
    PARK_NOT,
    PARK_PAUSED,
    PARK_WAITING,
    PARK_CALL, /* for the reply of another node */
    /* For an origin. Only request/ sees this value: it executes the request again at once. */
    PARK_ASKING,
};
/* What a session holds. So one test shows whether a request has left something behind. Modules are
 * only asked how much memory they use if their bit is set. See session_part in hooks.h. */
enum session_holds {
    /* These belong to the first request, until it has its reply: */
    HOLDS_FILL = 1 << 0,   /* it waits for the value of a key, or has waited for it */
    HOLDS_POP = 1 << 1,    /* it waits for an element */
    HOLDS_WRITE = 1 << 2,  /* origins are writing its keys, or have written them */
    HOLDS_GATHER = 1 << 3, /* replies of several nodes */
    HOLDS_TRACE = 1 << 4,  /* the lines of CORRAL TRACE */
    /* The replies of other nodes to the first request, and to later ones that were sent ahead. */
    HOLDS_FORWARDS = 1 << 5,
    HOLDS_TRANSACTION = 1 << 6,
    HOLDS_JOINT = 1 << 7,    /* its script needs keys of several nodes; joint/joint.h */
    HOLDS_SLOW_JOB = 1 << 8, /* another thread works for it; push/slow_job.h */
    HOLDS_SCAN = 1 << 9,     /* its SCAN waits for the joint node; joint/joint_scan.h */
    /* With HOLDS_JOINT: the only reason is that its hash tag is split. */
    HOLDS_SPLIT_TAG = 1 << 10,
    HOLDS_LOCK_TURN = 1 << 11, /* it has an entry among the locks of keys; remote/locks/lock_waits.h */
    HOLDS_LOCKS = 1 << 12,     /* it is part of a span, and so may be later ones; remote/locks/locking.h */
    HOLDS_OF_REQUEST = HOLDS_FILL | HOLDS_POP | HOLDS_WRITE | HOLDS_GATHER | HOLDS_TRACE | HOLDS_FORWARDS |
                       HOLDS_JOINT | HOLDS_SLOW_JOB | HOLDS_SCAN | HOLDS_LOCK_TURN
};
enum park_outcome { PARK_FRESH, PARK_WOKEN, PARK_TIMED_OUT, PARK_UNBLOCKED };

struct push;
struct user;
struct transaction;
struct exec;
struct misses;
struct queue;
struct blocked_pop;
struct sentinel_topics;
struct slow_job;
struct trace;

/* Produces a reply that is too long to be written at once. The connection asks for the next piece when the
 * client has received the one before. The connection executes no other request until the reply is
 * complete. */
struct producer {
    /* Appends the next piece to x->out, in a limited time. Returns false if that was the last piece. */
    bool (*more)(struct exec *x, struct producer *p);
    void (*free)(struct producer *p);
    size_t held;      /* bytes of memory that the producer uses */
    uint64_t took_ns; /* the time for all pieces so far, except the first one */
    /* A large value from which the reply is made, or NULL. The producer has pinned it. It is not in `held`,
     * because the store may still have it. */
    struct blob *blob;
    const struct out *rest; /* the same for the large values of a reply that is already written, or NULL */
    /* Messages for the client, kept until the reply is complete, because they must not appear inside it. */
    struct out aside;
};

/* What a late delete must spare; command/delete_guard.h. The times are on the clock of items. */
struct delete_guard {
    instant locks_after;
    instant values_after; /* only for a hint; otherwise ms is 0 */
    bool goes_last;
};

struct session {
    uint64_t id;
    unsigned modes;   /* enum session_mode */
    unsigned holding; /* enum session_holds */
    enum dialect dialect;
    /* Connected to cluster-client-port, so the client gets MOVED if another node serves a key. */
    bool redirects;
    enum role role;
    /* At sentinel-port, the client has sent sentinel-password. This does not set `authenticated`, so its
     * requests must stay short. */
    bool knows_sentinel;
    bool binary;               /* uses memcached's binary protocol; only the session's worker reads this */
    bool asked_version;        /* the same client has asked for the version; see PEER_ASKER_VERSION */
    uint8_t library;           /* which client library this is, for herd/max_wait.c */
    uint8_t address_hash;      /* without the port; see PEER_ADDRESS_HASHES */
    struct producer *producer; /* of the reply that is being sent, or NULL; owned */
    int resp;                  /* 2 or 3 */
    bool said_hello_2;         /* its last HELLO has asked for RESP2; command/appearance.h */
    bool authenticated;        /* also true if no password was needed when the client connected */
    struct user *user;         /* pinned; NULL: the session may do everything. See session_user.h */
    /* Which address the client wants when it has to leave: CLIENT MAINT_NOTIFICATIONS;
     * push/maint_notifications.h */
    uint8_t moving;
    bool moving_told;
    enum standing standing;
    uint32_t early_login; /* 1 + user->late_revocations if it has logged in while the node was behind; or 0 */
    uint32_t wrong_passwords; /* how many wrong passwords this client has sent */
    enum reply_mode replies;  /* CLIENT REPLY */
    bool close_after_reply;   /* after QUIT, a protocol error, or a CLIENT KILL of its own connection */
    /* The client sent SHUTDOWN: its connection stays open until the process ends, which is the reply. */
    bool awaits_end;
    enum park_kind parked;
    /* How the wait of the first request ended; PARK_FRESH: the request has not waited. */
    enum park_outcome outcome;
    /* When the first request began to wait for the first time; not valid with PARK_FRESH. This time and all
     * the following ones are on the steady clock. */
    instant parked_first;
    instant park_until; /* with PARK_WAITING: when the wait times out; ms 0: never */
    /* With PARK_WAITING or PARK_CALL: when the request is tried again if nothing wakes it; ms 0: never. */
    instant park_look;
    /* With PARK_WAITING: what the request waits for, if no session_part says it, for example "a-script". */
    const char *waits_for;
    struct push *push; /* NULL until the client can get messages without a request; push/push.h */
    /* Another client sent CLIENT KILL: the session's worker closes the connection. */
    _Atomic bool killed;
    int db;
    int fd;
    unsigned worker;                     /* the index of the worker that owns the session */
    char *name, *lib_name, *lib_version; /* NULL until set; owned */
    char *address, *local_address;       /* "127.0.0.1:1234", or "/path:0"; owned */
    instant created;
    _Atomic int64_t last_active_ms;
    _Atomic(const char *) last_command; /* "get", "client|list"; static text; NULL: no request yet */
    _Atomic size_t input_bytes;         /* of an unfinished request */
    _Atomic size_t output_bytes;        /* replies that the client has not read yet */
    struct transaction *transaction;    /* transaction.h; NULL until the first MULTI or WATCH */
    _Atomic int32_t queued;             /* number of requests since MULTI; -1: not in a transaction */
    _Atomic size_t queued_bytes;        /* bytes of these requests */
    _Atomic uint32_t watched;           /* number of keys after WATCH */
    _Atomic unsigned shown;             /* enum session_shown */
    _Atomic uint32_t subscriptions[3];  /* one number for each enum pubsub_kind */
    /* The client that gets this one's invalidations; -1: tracking is off, 0: this client itself. */
    _Atomic int64_t redirect_shown;
    _Atomic(const char *) waits; /* what its request waits for; static text; NULL: it does not wait */
    _Atomic bool waiting;        /* the handler of its request waits, so CLIENT UNBLOCK may end the wait */
    /* Waits because the client asked for it, for example by BLPOP; the wait ends if the client
     * disconnects. */
    bool waits_by_wish;
    /* MONITOR has shown the request that ends at this position, and that waits now; push/monitor.h */
    bool monitored;
    uint64_t monitored_end;
    /* Waits for a value that another client loads, until its client sends another request; herd/protect.h */
    bool yields;
    bool insists;     /* the same, but requests that the client has sent together with it do not count, */
    bool multiplexes; /* unless it has ever ended such a wait, which shows that several threads use it */
    /* The client has closed its sending side: it has gone, or only waits for its replies. */
    bool hung_up;
    bool reads_backup;    /* it has read frames of CORRAL BACKUP, which may be as long as any value */
    bool got_lease;       /* this node has granted a lease over this connection; herd/lessees.h */
    bool forwarded_lease; /* another node may have granted one; see calls_client_gone() */
    uint32_t asked_nodes; /* a bit for each node that got its requests; several nodes may share one */
    uint32_t pushed_key;  /* low bits of the hash of the last key that a round pushed to; request/round.h */
    /* How many requests it has sent by rule 9 of request/round.h since one was left out. */
    uint16_t whole_requests;
    struct waiter waiter; /* the place in the queue for a key that another client fills; herd.h */
    /* The keys for which its first request waits, for example BLPOP; blocked_pops.h */
    struct blocked_pop *pop;
    struct misses *misses; /* of keys with a rule; NULL until the first one. herd/misses.h */
    size_t misses_bytes;
    struct sentinel_topics *topics; /* its subscriptions at sentinel-port, or NULL; owned */
    bool polls;                     /* CLIENT POLLING ON; herd/loads/polls.h */
    bool is_pooled;                 /* the connection has stored a value that another one has missed */
    /* Replies of other nodes that take part in the first request; remote/gather/gather.h */
    struct gather *gather;
    struct joint_scan *scan;   /* see HOLDS_SCAN */
    struct trace *trace;       /* the lines of CORRAL TRACE, until its request is answered; request/trace.h */
    instant moved;             /* when the client last got MOVED; ms 0: never; remote/redirect.h */
    _Atomic uint64_t commands; /* number of requests that were answered */
    _Atomic uint64_t bytes_in, bytes_out; /* received from the client and sent to it, after decryption */
    uint64_t position;                    /* how many bytes from the client have been processed */
    uint64_t journal_seen;     /* the last group of the journal that its replies depend on; net/withheld.h */
    uint64_t counts_version;   /* its next replies wait until this is confirmed (peer_counts.h); or 0 */
    uint64_t sizes_version;    /* the same for its waiting INFO */
    uint64_t awaited_settings; /* for its next replies; net/awaited_settings.h */
    uint64_t journal_awaited;  /* the group for whose sync WAITAOF waits */
    /* Its writes at other nodes since its last WAIT; remote/news/protection_news.h */
    struct unconfirmed_writes {
        uint64_t nodes;       /* a bit for each of these nodes; several nodes may share one */
        instant since;        /* when the first of these writes was sent */
        instant own_since;    /* when the client first used a kept key of this node; ms 0: it has not */
        uint64_t question;    /* while WAIT waits: the number of the last question before it began */
        uint64_t in_doubt_at; /* journal_seen + 1 when the last WAIT found writes in doubt; otherwise 0 */
    } unconfirmed;
    struct queue *queue; /* requests that other nodes execute; remote/ask/queue.h */
    size_t asks_bytes;   /* the memory of all its questions to other nodes, with their replies */
    struct wait_budget budget;
    struct locking *locking; /* with HOLDS_LOCKS */
    /* The last span that has returned its locks early, and where it ends; nodes/remote/locks/recovery.h */
    uint64_t given_up_token, given_up_until;
    uint64_t unlocked_until; /* its pipeline does not try to lock the requests before this position again */
    bool has_locks;          /* the span has got its locks, and has not returned them */
    bool has_all_locks;      /* ... including those for this node's keys, and the routes have not changed */
    bool was_fresh;          /* with HOLDS_LOCK_TURN: the request had not waited before */
    /* Its last delete or EXEC that needed a plan; remote/ask/late_delete.h */
    struct current_delete {
        uint64_t ends; /* counted like `position` */
        instant arrived;
        struct delete_guard guard;
    } deleting;
    uint64_t refused;            /* with ENDS_REFUSED: where the request ends, counted like `position` */
    uint64_t has_seen_keys;      /* 1 + the `position` of a request that has waited here for an element */
    struct slow_job *slow_job;   /* with HOLDS_SLOW_JOB */
    struct session *next, *prev; /* links of the registry; only clients.c uses them */
};

/* Initializes a session. Copies the addresses. Returns false if memory is short. */
bool session_init(struct session *s, enum dialect dialect, int fd, const char *address,
                  const char *local_address, instant steady);
void session_free(struct session *s); /* frees what the session owns, but not the struct itself */
/* Stops the reply that is being produced, if there is one. */
void session_end_producer(struct session *s);

/* Returns true if the session waits for something that may never happen, at this node or at another one.
 * CLIENT UNBLOCK can end such a wait. */
static inline bool session_waits_openly(const struct session *s)
{
    return s->parked == PARK_WAITING || (s->parked == PARK_CALL && s->waits_by_wish);
}
/* Returns true if the first request awaits replies or locks of other nodes. */
static inline bool session_asks_other_nodes(const struct session *s)
{
    return s->queue != NULL || s->gather != NULL || s->locking != NULL;
}
/* Returns true if the session must not wait any longer when its client sends another request. */
static inline bool session_yields(const struct session *s)
{
    return s->parked != PARK_NOT && s->yields;
}
/* Returns true if the wait of the first request was ended by its timeout or by CLIENT UNBLOCK. The request
 * must then be answered now. */
static inline bool session_waits_no_more(const struct session *s)
{
    return s->outcome == PARK_TIMED_OUT || s->outcome == PARK_UNBLOCKED;
}

/* Replaces an owned string by a copy of the text, or by NULL if len is 0. Returns false if memory is
 * short. */
bool session_set_text(char **field, const uint8_t *text, size_t len);

/* Writes the line for CLIENT LIST, which ends with "\n" and is cut after `cap` bytes. Returns its length. */
size_t session_line(const struct session *s, instant steady, char *line, size_t cap);
enum {
    SESSION_TEXT_MAX = 512, /* longest name in bytes, because names use memory */
    SESSION_LINE_MAX = 2560,
};

/* Sets or clears a flag for CLIENT LIST. Only the session's own worker may call this. */
static inline void session_show(struct session *s, enum session_shown what, bool on)
{
    unsigned shown = atomic_load_explicit(&s->shown, memory_order_relaxed);

    atomic_store_explicit(&s->shown, on ? shown | what : shown & ~(unsigned)what, memory_order_relaxed);
}

/* Adds to a number that other workers read for CLIENT LIST. Only the session's own worker may call this, so a
 * locked instruction is not needed. */
static inline void session_count(_Atomic uint64_t *number, uint64_t n)
{
    atomic_store_explicit(number, atomic_load_explicit(number, memory_order_relaxed) + n,
                          memory_order_relaxed);
}

static inline void session_doing(struct session *s, const char *command)
{
    atomic_store_explicit(&s->last_command, command, memory_order_relaxed);
}

/* Returns the last command, for example "get" or "client|list". Never NULL after the first request. */
static inline const char *session_does(const struct session *s)
{
    return atomic_load_explicit(&s->last_command, memory_order_relaxed);
}

#endif
