/* traffic.h - what a server shows about its requests, reduced to what matters for a cache: which key is read,
 * written or deleted, with which size and TTL.
 *
 * `corral record` decodes a live stream into these events, and corral-sim a saved one. */
#ifndef CORRAL_TRAFFIC_H
#define CORRAL_TRAFFIC_H

#include "protocol/bytes.h"

enum traffic_op {
    TRAFFIC_GET,  /* a read. If it has a size, it was a hit. Otherwise the server does not say */
    TRAFFIC_MISS, /* a read that has missed */
    TRAFFIC_SET,
    TRAFFIC_ADD,    /* a write that takes effect only if the key is missing */
    TRAFFIC_CHANGE, /* a write of a part of the value. It creates a missing key, and keeps the TTL */
    TRAFFIC_EXPIRE, /* sets or removes the TTL */
    TRAFFIC_DELETE,
    TRAFFIC_REPLACE, /* a write that takes effect only if the key exists */
    /* These set the TTL only if the key has none, has one, has a shorter one, or has a longer one. */
    TRAFFIC_EXPIRE_NX,
    TRAFFIC_EXPIRE_XX,
    TRAFFIC_EXPIRE_GT,
    TRAFFIC_EXPIRE_LT,
    /* The others are not requests. The recorder has looked the key up, and has found its size and remaining
     * TTL, or nothing. */
    TRAFFIC_FOUND,
    TRAFFIC_ABSENT,
    TRAFFIC_CENSUS, /* like TRAFFIC_FOUND, for a random key after the last request */
    TRAFFIC_OPS
};

struct traffic_event {
    enum traffic_op op;
    int64_t time_us; /* by the server's clock */
    unsigned db;
    struct slice key;
    uint64_t size;      /* of the key and the value; 0 if it is unknown */
    uint64_t ttl_ms;    /* 0: none */
    uint64_t packed;    /* the size with the option pack, if the recorder has estimated it; otherwise 0 */
    struct slice value; /* as far as the server shows it. For a collection, the longest new element */
    /* The request has only this key, and is not part of a script. In a Corral cluster, both the node that
     * forwards such a request and the node that executes it show it. */
    bool may_repeat;
};

/* Gets the events of a decoder. The slices are valid only during the call. */
struct traffic_sink {
    void (*take)(void *arg, const struct traffic_event *);
    void *arg;
    /* The decoders add to these. */
    uint64_t lost;        /* lines or keys that the server says it has left out */
    uint64_t wholesale;   /* requests that delete keys without naming them, for example FLUSHALL */
    uint64_t field_reads; /* HGET and HMGET, which may miss although the key exists */
};

/* Sizes and TTLs are cut to these limits, so that sums cannot overflow. */
#define TRAFFIC_SIZE_MAX   UINT64_C(0xffffffff)
#define TRAFFIC_TTL_MAX_MS (UINT64_C(10) * 365 * 24 * 3600 * 1000)

/* Reads a time like 1339518083.107412 from the beginning of the text, and cuts it off. */
static inline bool traffic_take_time(struct slice *text, int64_t *time_us)
{
    enum { SECONDS_DIGITS_MAX = 11 };
    int64_t seconds = 0, fraction = 0;
    size_t i = 0;

    for (; i < text->len && i < SECONDS_DIGITS_MAX && text->data[i] >= '0' && text->data[i] <= '9'; i++)
        seconds = seconds * 10 + (text->data[i] - '0');
    if (i == 0 || i == text->len || text->data[i++] != '.')
        return false;
    /* memcached leaves out the leading zeros, so this is a number of microseconds, and not a fraction. */
    for (; i < text->len && fraction < 100000 && text->data[i] >= '0' && text->data[i] <= '9'; i++)
        fraction = fraction * 10 + (text->data[i] - '0');
    *time_us = seconds * 1000000 + fraction;
    *text = (struct slice){text->data + i, text->len - i};
    return true;
}

#endif
