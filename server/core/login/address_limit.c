#include "server/core/login/address_limit.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "server/base/check.h"
#include "server/base/lock.h"

enum { BUCKETS_FIRST = 64 };

struct address_count {
    struct address_count *next;   /* in its bucket */
    uint64_t network;             /* an IPv4 address, or the upper half of an IPv6 address */
    _Atomic uint32_t connections; /* only increases under the lock */
    bool is_v6;
};

struct address_limit {
    pthread_mutex_t lock;
    struct address_count **buckets;
    size_t buckets_len, len; /* buckets_len is a power of two */
    /* Random, because otherwise an attacker could choose addresses that are all in the same bucket. */
    uint64_t seed;
};

struct address_limit *address_limit_new(void)
{
    struct address_limit *p = calloc(1, sizeof *p);

    if (p == NULL || (p->buckets = calloc(BUCKETS_FIRST, sizeof(struct address_count *))) == NULL) {
        free(p);
        return NULL;
    }
    p->buckets_len = BUCKETS_FIRST;
    if (getrandom(&p->seed, sizeof p->seed, 0) != sizeof p->seed)
        p->seed = (uintptr_t)p;
    pthread_mutex_init(&p->lock, NULL);
    return p;
}

/* Frees the addresses that have no connections any more. */
static void sweep(struct address_limit *p)
{
    for (size_t i = 0; i < p->buckets_len; i++) {
        for (struct address_count **at = &p->buckets[i], *peer; (peer = *at) != NULL;) {
            if (peer->connections > 0) {
                at = &peer->next;
                continue;
            }
            *at = peer->next;
            p->len--;
            free(peer);
        }
    }
}

void address_limit_free(struct address_limit **limit)
{
    struct address_limit *p = *limit;

    *limit = NULL;
    if (p == NULL)
        return;
    sweep(p);
    CHECK(p->len == 0);
    pthread_mutex_destroy(&p->lock);
    free(p->buckets);
    free(p);
}

static struct address_count **bucket_of(struct address_limit *p, uint64_t network)
{
    return &p->buckets[XXH3_64bits_withSeed(&network, sizeof network, p->seed) & (p->buckets_len - 1)];
}

/* If there are too many addresses, frees the unused ones, and doubles the number of buckets unless that was
 * enough. If memory is short, the buckets just get longer. */
static void make_room(struct address_limit *p)
{
    struct address_count **old = p->buckets, **more;
    size_t old_len = p->buckets_len;

    if (p->len < old_len)
        return;
    sweep(p);
    if (p->len < old_len / 2 || (more = calloc(2 * old_len, sizeof(struct address_count *))) == NULL)
        return;
    p->buckets = more;
    p->buckets_len = 2 * old_len;
    for (size_t i = 0; i < old_len; i++) {
        struct address_count *peer, *next;

        for (peer = old[i]; peer != NULL; peer = next) {
            struct address_count **bucket = bucket_of(p, peer->network);

            next = peer->next;
            peer->next = *bucket;
            *bucket = peer;
        }
    }
    free(old);
}

static bool network_of(const struct sockaddr_storage *from, uint64_t *network)
{
    *network = 0;
    if (from->ss_family == AF_INET)
        memcpy(network, &((const struct sockaddr_in *)from)->sin_addr, 4);
    else if (from->ss_family == AF_INET6)
        memcpy(network, &((const struct sockaddr_in6 *)from)->sin6_addr, 8);
    else
        return false;
    return true;
}

struct address_count *address_limit_enter(struct address_limit *p, const struct sockaddr_storage *from,
                                          uint32_t *count)
{
    bool is_v6 = from->ss_family == AF_INET6;
    uint64_t network;
    struct address_count *peer;

    *count = 0;
    if (!network_of(from, &network))
        return NULL;
    LOCKED(&p->lock);
    for (peer = *bucket_of(p, network); peer != NULL; peer = peer->next) {
        if (peer->network == network && peer->is_v6 == is_v6)
            break;
    }
    if (peer == NULL && (peer = calloc(1, sizeof *peer)) != NULL) {
        make_room(p);
        struct address_count **bucket = bucket_of(p, network);
        *peer = (struct address_count){.next = *bucket, .network = network, .is_v6 = is_v6};
        *bucket = peer;
        p->len++;
    }
    if (peer != NULL)
        *count = ++peer->connections;
    return peer;
}

void address_limit_leave(struct address_count **peer)
{
    struct address_count *gone = *peer;

    *peer = NULL;
    if (gone != NULL)
        CHECK(atomic_fetch_sub(&gone->connections, 1) > 0);
}

bool address_is_local(const struct sockaddr_storage *from)
{
    if (from->ss_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)from)->sin_addr.s_addr) >> 24 == 127;
    if (from->ss_family == AF_INET6)
        return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)from)->sin6_addr);
    return true; /* Unix sockets */
}
