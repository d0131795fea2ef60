/* exec.h - everything that a command handler may use, and the functions that write replies.
 *
 * A handler gets the request and the store, and appends its reply to `out`. It does no I/O, and keeps no
 * pointer into the request after it has returned. */
#ifndef CORRAL_EXEC_H
#define CORRAL_EXEC_H

#include "protocol/resp.h"
#include "server/base/clock.h"
#include "server/core/out.h"
#include "server/core/session.h"
#include "server/metrics/counters.h"
#include "server/options/options.h"
#include "server/store/store.h"

struct server; /* the whole process: options, workers, clients; see server.h */
struct worker;
struct command;
struct several_keys;
struct gather;
struct asked;
struct origin_findings;

struct exec {
    struct server *server;
    struct worker *worker;
    struct session *session;
    struct store *store;
    struct store_local *local;
    struct counters *counters;
    const struct options *options;
    struct out *out;
    instant now; /* the time at the beginning of this loop turn; decides whether items have expired */
    /* `now` on the steady clock, which nobody can set; used for timeouts and durations. */
    instant steady;
    /* The request has come back from another node, where it began to wait at this time. ms 0: it has not. */
    instant waits_since;
    uint8_t db;    /* the store's number of the session's database */
    bool checking; /* only check the words of a subcommand, and do not execute it; see transaction.h */
    bool alone;    /* an atomic request runs, so no other worker uses its keys; see gate.h */
    bool claims;   /* with `alone`: the gate is not closed, so it may only use the keys that it has claimed */
    bool declares; /* each request of this batch has to declare its keys: GATE_DECLARE */
    /* If this read misses a key that has an origin, it waits (PARK_ASKING) and is executed again. */
    bool park_on_origin_miss;
    bool scripted; /* called by a script */
    /* The script has only read so far, so it may wait for a fill, and is then executed again from its
     * beginning. A script or transaction that asks all nodes may also do this if its writes can be undone. */
    bool restarts;
    /* Executed for a waiting client by another one; if it must go on waiting, it writes no reply;
     * blocked_pops.h */
    bool for_waiting_client;
    bool no_touch;   /* reads do not count as use of the key: CLIENT NO-TOUCH */
    bool renews;     /* the request is memcached's `gat`, which sets a new TTL after the read */
    bool wants_cas;  /* the request is memcached's `gets` */
    bool woken;      /* the requests of a connection are executed because its wait has ended */
    uint8_t token;   /* enum protect_token, while SET LEASE stores its value; see herd/protect.h */
    unsigned errors; /* number of errors returned for the current request */
    /* The batch ends when its replies have this number of bytes. 0: it ends now, because other clients wait
     * for a key that it has written. */
    size_t turn_bytes;
    /* The command whose handler runs, only while SERVER_EVENTS is set; else NULL. */
    const struct command *running;
    /* The frame of another node that is executed, see inbound/inbound.h; NULL: a request of a client. */
    struct asked *asked;
    struct key first_key; /* if the command has a key, this one is already hashed and prefetched */
    /* The state of a read of several keys, see herd/protect.h; else NULL. */
    struct several_keys *several_keys;
    /* The replies of other nodes that take part in the request, see remote/plan.h; else NULL. */
    struct gather *gathered;
    /* Set while a request runs whose keys were loaded from their origins, see origin/findings.h; else NULL.
     */
    struct origin_findings *origin_findings;
    uint32_t writes;      /* counts some writes, to note a part of them; see herd/protect.h */
    uint64_t reloader;    /* with `woken`: the client that reloads a key, or 0; see herd/loads/reload.h */
    uint64_t alone_count; /* how often `alone` has become true */
    struct blob *backing; /* the blob that contains the request's bytes, or NULL */
    const struct delete_guard
        *guard; /* of a client's delete that has waited, or NULL; see delete_guard_of() */
};

enum { EXEC_TURN_BYTES = 256 * 1024 };

/* Returns argument i as a key. If it is the first key, the hash from the dispatch is used again. */
static inline struct key exec_key(const struct exec *x, const struct request *rq, uint32_t i)
{
    /* The key was hashed before the requests in front of this one were executed, and one of them may have
     * been SELECT. */
    if (x->first_key.data == rq->argv[i].data && x->first_key.len == rq->argv[i].len &&
        x->first_key.db == x->db)
        return x->first_key;
    return store_key_in(x->store, x->db, rq->argv[i]);
}
/* Opens an edit of the item whose key is argument i. */
static inline void exec_edit(const struct exec *x, const struct request *rq, uint32_t i,
                             struct store_edit *edit)
{
    struct key key = exec_key(x, rq, i);

    store_edit_begin(x->store, x->local, &key, x->now, edit);
}
/* Looks up a key that a command reads. This counts as use of the key, except after CLIENT NO-TOUCH. */
static inline enum peek_status exec_peek(struct exec *x, const struct key *key, struct store_peek *peek)
{
    return store_peek(x->store, x->local, key, x->now, !x->no_touch, peek);
}

/* Returns the hits and misses that this worker has counted for the client's database. */
static inline struct read_counts *exec_reads(const struct exec *x)
{
    return &x->counters->reads[(size_t)(uint8_t)x->session->db];
}
static inline void count_hits(struct exec *x, uint64_t keys)
{
    counter_add(x->counters, reads[(size_t)(uint8_t)x->session->db].hits, keys);
}
static inline void count_misses(struct exec *x, uint64_t keys)
{
    counter_add(x->counters, reads[(size_t)(uint8_t)x->session->db].misses, keys);
}
/* Takes back the hits and misses that were counted since *counts had the value `before`. */
static inline void uncount_reads(struct read_counts *counts, struct read_counts before)
{
    __atomic_store_n(&counts->hits, before.hits, __ATOMIC_RELAXED);
    __atomic_store_n(&counts->misses, before.misses, __ATOMIC_RELAXED);
}

/* ---- RESP replies, in the protocol version of the session ---- */
void reply_ok(struct exec *x);
void reply_simple(struct exec *x, const char *text);
/* Writes an error reply. The text must begin with the error code, for example "ERR syntax error". The format
 * is that of printf. CR and LF are replaced by blanks. Like all functions that reply with an error, it
 * returns false, so a function that reads arguments can end with `return reply_error(...)`. */
bool reply_error(struct exec *x, const char *format, ...) __attribute__((format(printf, 2, 3)));
void reply_integer(struct exec *x, int64_t value);
void reply_bool(struct exec *x, bool value);     /* RESP2: integer */
void reply_double(struct exec *x, double value); /* RESP2: bulk */
void reply_bulk(struct exec *x, struct slice value);
/* Like reply_bulk(), for a value that a writer may change at the same time. Afterwards, store_peek_ok() says
 * whether the copy is correct. */
static inline void reply_racy_bulk(struct exec *x, const uint8_t *value, size_t len)
{
    uint8_t *p = out_room(x->out, RESP_BULK_MAX(len));

    if (p == NULL)
        return;
    p = resp_put_bulk_header(p, len);
    racy_read(p, value, len);
    out_commit(x->out, resp_put_eol(p + len));
}
void reply_text(struct exec *x, const char *text);       /* a C string as a bulk */
void reply_verbatim(struct exec *x, struct slice value); /* RESP2: bulk */
/* Like reply_verbatim(), for a text that was written to an `out`. Frees it. */
void reply_written(struct exec *x, struct out *text);
void reply_null(struct exec *x);
void reply_null_array(struct exec *x);
void reply_array(struct exec *x, size_t elements);
void reply_map(struct exec *x, size_t pairs); /* RESP2: array of 2 * pairs */
void reply_set(struct exec *x, size_t elements);
/* Begins an array whose length is not known yet. Returns a mark for reply_array_close(). */
size_t reply_array_open(struct exec *x);
void reply_array_close(struct exec *x, size_t mark, size_t elements);
/* Like reply_array_close(), for a map. In RESP2, it becomes an array of 2 * pairs. */
void reply_map_close(struct exec *x, size_t mark, size_t pairs);
/* Replies with bytes of a pinned blob as a bulk, without copying them. Takes over the caller's pin. */
void reply_bulk_blob(struct exec *x, struct blob *blob, struct slice value);
/* Arguments for "%.*s" in an error text: the text that a client sent, cut to the length that redis quotes. */
#define EXEC_QUOTED(s) ((s).len < 128 ? (int)(s).len : 128), (const char *)(s).data
/* Error texts that many handlers need. reply_err() writes "ERR " in front of the text. */
bool reply_err(struct exec *x, const char *text);
bool reply_syntax_error(struct exec *x);
bool reply_wrong_arity(struct exec *x, const char *command);
bool reply_not_integer(struct exec *x);
bool reply_wrong_type(struct exec *x); /* the key has a value of another type */
/* Returns the error for a write that has just found no room. */
const char *no_room_error(const struct exec *x);
/* Out of memory, or the value is too long. */
bool reply_store_refused(struct exec *x, enum store_status why);

/* Replies to a write: OK or a number if it was successful, and otherwise the reason why the store refused
 * it. */
static inline void reply_stored(struct exec *x, enum store_status status)
{
    if (status == STORE_OK)
        reply_ok(x);
    else
        reply_store_refused(x, status);
}
static inline void reply_stored_count(struct exec *x, enum store_status status, int64_t count)
{
    if (status == STORE_OK)
        reply_integer(x, count);
    else
        reply_store_refused(x, status);
}

/* ---- raw bytes, for both memcached protocols ---- */
void reply_raw(struct exec *x, const void *data, size_t len);
void reply_line(struct exec *x, const char *text); /* adds \r\n */

typedef void command_handler(struct exec *x, struct request *rq);

#endif
