/* binary_verbs.h - what the handlers of memcached's binary protocol share.
 *
 * (1) A quiet opcode sends no reply after a success. A quiet get sends none after a miss. All other errors
 *     are always sent.
 * (2) If the parts of a packet do not fit its opcode, the client gets an error and the connection is closed,
 *     because client and server disagree about where packets begin.
 * (3) Every reply that contains or changes a value also contains the item's cas number. So an item has a cas
 *     number once it was read by this protocol, or stored with an opcode that is not quiet. */
#ifndef CORRAL_BINARY_VERBS_H
#define CORRAL_BINARY_VERBS_H

#include "protocol/memcache_binary.h"
#include "server/core/command.h"
#include "server/core/exec.h"
#include "server/command/memcache/memcache_edit.h"

struct verb;
typedef void binary_handler(struct exec *x, struct request *rq, const struct binary_header *h,
                            const struct verb *verb);

enum verb_marks {
    QUIET = 1,
    WITH_KEY = 2,  /* the reply contains the key, even after a miss */
    WITH_TIME = 4, /* the request also changes the expiry time */
    NO_VALUE = 8,  /* the request changes only the expiry time */
    FOR_ALL = 16,  /* allowed before the client has sent its password */
    KEY_NEEDED = 32,
    KEY_ALLOWED = 64,
    VALUE_TAKEN = 128,
};

struct verb {
    struct command command; /* the same struct as for the commands of all other protocols */
    binary_handler *handler;
    uint8_t marks; /* a combination of enum verb_marks */
    uint8_t extras;
    uint8_t extras_or; /* a second length of the extras that is also valid */
};

/* ---- the handlers ---- */

binary_handler bin_get, bin_touch, bin_config;                          /* binary_reads.c */
binary_handler bin_store, bin_append, bin_prepend, bin_delete, bin_sum; /* binary_writes.c */
binary_handler bin_noop, bin_quit, bin_version, bin_flush, bin_stat, bin_sasl_list,
    bin_sasl_auth; /* binary_admin.c */

/* ---- functions for the handlers ---- */

static inline const uint8_t *binary_extras(const struct request *rq)
{
    return rq->argv[0].data + BINARY_HEADER;
}

/* Prepares an expiry time for memcache_expiry(). This protocol has no signed numbers. So if a client sends
 * -1, this means a time in 2106, while in the text protocol it means that the item has expired. */
static inline int64_t binary_seconds(uint32_t seconds)
{
    return seconds < MEMCACHE_MOMENT_MAX ? seconds : MEMCACHE_MOMENT_MAX;
}

static inline bool binary_is_set(uint8_t opcode)
{
    return opcode == BINARY_SET || opcode == BINARY_SETQ;
}

static inline void binary_reply_error(struct exec *x, const struct binary_header *h,
                                      enum binary_status status)
{
    out_commit(x->out, binary_put_error(out_room(x->out, BINARY_ERROR_ROOM), h, status));
}

static inline void binary_reply_done(struct exec *x, const struct binary_header *h, uint64_t cas)
{
    uint8_t *p = out_room(x->out, BINARY_HEADER);

    out_commit(x->out, binary_put_header(p, h, BINARY_OK, 0, 0, 0, cas));
}

#endif
