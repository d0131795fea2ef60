/* tracking_inside.h - the state that tracking.c and tracking_bcast.c share. */
#ifndef CORRAL_TRACKING_INSIDE_H
#define CORRAL_TRACKING_INSIDE_H

#include "server/core/state.h"
#include "server/push/tracked_keys.h"
#include "server/push/tracking.h"

enum { STRIPES = 64 };

struct stripe {
    alignas(64) pthread_mutex_t lock;
    struct tracked_keys keys;
    uint64_t items; /* number of clients of all these keys */
    /* Keys from before a flush, which are freed a few at a time. Their memory still counts. */
    struct tracked *forgotten;
};

struct tracking {
    struct server *server;
    _Atomic uint64_t clients, keys, items, bytes;
    _Atomic uint64_t forgotten; /* in all stripes */
    _Atomic uint64_t broadcast; /* number of clients in BCAST mode */
    _Atomic uint64_t listeners; /* see tracking_add_listener() */
    _Atomic unsigned next_victim;
    /* A flush holds the lock and sets the flag while it empties the table and posts its invalidation. */
    pthread_mutex_t flush_lock;
    _Atomic bool is_flushing;
    pthread_mutex_t prefixes_lock;
    struct tracking_prefix *prefixes;
    /* Number of names, and number of all uses by clients. */
    _Atomic uint64_t prefixes_len, prefixes_used;
    _Atomic uint64_t prefix_bytes; /* length of all names */
    _Atomic uint64_t
        wide_version; /* changes when a prefix with `wide` is added or removed, and with the first listener */
    _Atomic uint64_t wide_confirmed;
    struct stripe stripes[STRIPES];
};

#define COUNT(field)  atomic_load_explicit(&t->field, memory_order_relaxed)
#define ADD(field, n) atomic_fetch_add_explicit(&t->field, (uint64_t)(n), memory_order_relaxed)
#define SUB(field, n) atomic_fetch_sub_explicit(&t->field, (uint64_t)(n), memory_order_relaxed)

/* The header of each name in worker->bcast. The name follows it. */
struct changed_key {
    uint32_t len;
    bool own; /* changed by the client bcast_writer, which uses NOLOOP */
};

static inline uint64_t bytes_max(struct tracking *t)
{
    enum { SHARE = 4 }; /* at most one quarter of maxmemory */

    return server_at_most(t->server, option_live(&t->server->options, tracking_table_max_memory), SHARE);
}

/* Removes a client from all its prefixes, and frees its list of them. */
void tracking_remove_prefixes(struct tracking *t, struct push *push);

#endif
