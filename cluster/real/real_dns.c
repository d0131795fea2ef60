/* real_dns.c - looks up names in a thread, because the resolver of the C library blocks */
#include "cluster/real/real_inside.h"

#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <resolv.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

enum { FOUND_MAX = 256, NAME_MAX_BYTES = 256, LEADS_MAX = 8 };

/* In many networks of containers, a name has an address only while its container runs. If a whole cluster
 * starts, the first nodes cannot find the others yet, so they try again soon. A name that is still missing
 * after a minute may be misspelt, or its machine may be gone for good. Then the usual period is enough. */
enum { SOON_MS = 500, SOON_TIMES = 120 };

/* The addresses of one name: the number and the first one, for IPv6 [0] and IPv4 [1]. */
struct lead {
    struct address first[2];
    uint32_t count[2];
};

struct name {
    char text[NAME_MAX_BYTES];
    struct address *found; /* the result of the last successful lookup */
    size_t count;
};

/* Belongs to the thread and to the transport. The last of them to end frees it. So the transport can end
 * without waiting for a name server that does not answer. */
struct real_resolver {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    unsigned owners;
    bool stop;
    bool hurries; /* only the transport's thread changes it, with the lock */
    int event_fd, period_ms;
    struct name *names; /* used only by the thread */
    size_t name_count;
    struct address found[FOUND_MAX]; /* protected by the lock */
    size_t found_count;
    struct lead leads[LEADS_MAX]; /* for the first names; protected by the lock */
};

static void leave(struct real_resolver *r)
{
    unsigned owners;

    pthread_mutex_lock(&r->lock);
    owners = --r->owners;
    r->stop = true;
    pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->lock);
    if (owners > 0)
        return;
    for (size_t i = 0; i < r->name_count; i++)
        free(r->names[i].found);
    free(r->names);
    close(r->event_fd);
    pthread_cond_destroy(&r->wake);
    pthread_mutex_destroy(&r->lock);
    free(r);
}

static void look_up(struct name *name)
{
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICSERV}, *list = NULL;
    char host[NAME_MAX_BYTES], *colon;
    struct address *found;
    size_t count = 0;

    memcpy(host, name->text, sizeof host);
    if ((colon = strrchr(host, ':')) == NULL)
        return;
    *colon = '\0';
    if (host[0] == '[' && colon[-1] == ']') { /* an IPv6 address */
        colon[-1] = '\0';
        memmove(host, host + 1, strlen(host));
    }
    if (getaddrinfo(host, colon + 1, &hints, &list) != 0)
        return;
    for (struct addrinfo *a = list; a != NULL; a = a->ai_next)
        count++;
    if ((found = calloc(count + 1, sizeof *found)) != NULL) {
        count = 0;
        for (struct addrinfo *a = list; a != NULL; a = a->ai_next) {
            struct sockaddr_storage at = {0};
            if (a->ai_addrlen > sizeof at)
                continue;
            memcpy(&at, a->ai_addr, a->ai_addrlen);
            count += real_from_sockaddr(&at, &found[count]);
        }
        free(name->found);
        name->found = found;
        name->count = count;
    }
    freeaddrinfo(list);
}

static int by_bytes(const void *a, const void *b)
{
    const struct address *x = a, *y = b;
    int order = memcmp(x->ip, y->ip, sizeof x->ip);

    return order != 0 ? order : (int)x->port - (int)y->port;
}

/* Returns all addresses without duplicates. They are sorted, because name servers may change the order. */
static size_t gather(const struct real_resolver *r, struct address all[FOUND_MAX])
{
    size_t count = 0, kept = 0;

    for (size_t i = 0; i < r->name_count; i++)
        for (size_t j = 0; j < r->names[i].count && count < FOUND_MAX; j++)
            all[count++] = r->names[i].found[j];
    qsort(all, count, sizeof *all, by_bytes);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !address_equals(&all[kept - 1], &all[i]))
            all[kept++] = all[i];
    return kept;
}

static bool all_found(const struct real_resolver *r)
{
    for (size_t i = 0; i < r->name_count; i++)
        if (r->names[i].count == 0)
            return false;
    return true;
}

static struct lead lead_of(const struct name *name)
{
    struct lead lead = {.count = {0}};

    for (size_t i = 0; i < name->count; i++) {
        bool v4 = address_is_v4(&name->found[i]);
        if (lead.count[v4]++ == 0)
            lead.first[v4] = name->found[i];
    }
    return lead;
}

static bool same(const struct real_resolver *r, const struct address *all, size_t count,
                 const struct lead *leads)
{
    if (r->found_count != count || memcmp(r->leads, leads, sizeof r->leads) != 0)
        return false;
    for (size_t i = 0; i < count; i++)
        if (!address_equals(&r->found[i], &all[i]))
            return false;
    return true;
}

/* If a packet is lost, ask the name server again after one second, not after five. With this change, the C
 * library no longer notices that /etc/resolv.conf has changed, so read it before each round. */
static void read_name_servers(void)
{
    _res.retrans = 0; /* the default, until the file has been read */
    if (res_init() == 0)
        _res.retrans = 1;
}

/* The thread that looks up the names of the seeds from time to time. */
static void *resolve(void *arg)
{
    struct real_resolver *r = arg;
    struct address all[FOUND_MAX] = {0};
    struct lead leads[LEADS_MAX] = {0};
    struct timespec until;
    unsigned rounds = 0;
    bool stop, hurries = false;

    do {
        size_t count;
        uint64_t one = 1;
        int wait_ms = r->period_ms;

        read_name_servers();
        for (size_t i = 0; i < r->name_count; i++)
            look_up(&r->names[i]);
        count = gather(r, all);
        for (size_t i = 0; i < r->name_count && i < LEADS_MAX; i++)
            leads[i] = lead_of(&r->names[i]);
        if (wait_ms > SOON_MS && (hurries || (rounds++ < SOON_TIMES && !all_found(r))))
            wait_ms = SOON_MS;
        clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec += wait_ms / 1000;
        until.tv_nsec += wait_ms % 1000 * 1000000L;
        if (until.tv_nsec >= 1000000000) {
            until.tv_nsec -= 1000000000;
            until.tv_sec++;
        }
        pthread_mutex_lock(&r->lock);
        if (!same(r, all, count, leads)) {
            memcpy(r->leads, leads, sizeof leads);
            memcpy(r->found, all, count * sizeof *all);
            r->found_count = count;
            if (write(r->event_fd, &one, sizeof one) < 0)
                /* Should never happen; if it does, the addresses are reported after the next lookup. */
                r->found_count = 0;
        }
        while (!r->stop && r->hurries == hurries && pthread_cond_timedwait(&r->wake, &r->lock, &until) == 0)
            ;
        stop = r->stop;
        hurries = r->hurries;
        pthread_mutex_unlock(&r->lock);
    } while (!stop);
    leave(r);
    return NULL;
}

static struct real_resolver *resolver_new(const char *const *names, size_t count, int period_ms)
{
    struct real_resolver *r = calloc(1, sizeof *r);
    pthread_condattr_t monotonic;

    if (r == NULL)
        return NULL;
    if ((r->names = calloc(count + 1, sizeof *r->names)) == NULL ||
        (r->event_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0) {
        free(r->names);
        free(r);
        return NULL;
    }
    pthread_mutex_init(&r->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&r->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    r->period_ms = period_ms;
    for (size_t i = 0; i < count; i++)
        if (strlen(names[i]) < NAME_MAX_BYTES)
            strcpy(r->names[r->name_count++].text, names[i]);
    r->owners = 1;
    return r;
}

bool real_transport_seeds(struct real_transport *rt, const char *const *names, size_t count, int period_ms,
                          void (*found)(void *owner, const struct address *, size_t), void *owner)
{
    struct real_resolver *r = resolver_new(names, count, period_ms);
    pthread_attr_t detached;
    pthread_t thread;
    int error;

    if (r == NULL)
        return false;
    real_resolver_free(rt);
    rt->seeds_found = found;
    rt->seeds_owner = owner;
    r->owners = 2;
    pthread_attr_init(&detached);
    pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    error = real_watch(rt, r->event_fd, EPOLLIN, REAL_RESOLVER)
                ? pthread_create(&thread, &detached, resolve, r)
                : -1;
    pthread_attr_destroy(&detached);
    if (error != 0) {
        r->owners = 1;
        leave(r);
        return false;
    }
    rt->resolver = r;
    return true;
}

void real_transport_hurry_seeds(struct real_transport *rt, bool hurries)
{
    struct real_resolver *r = rt->resolver;

    if (r == NULL || r->hurries == hurries)
        return;
    pthread_mutex_lock(&r->lock);
    r->hurries = hurries;
    pthread_cond_signal(&r->wake);
    pthread_mutex_unlock(&r->lock);
}

unsigned real_transport_seed(struct real_transport *rt, size_t name, bool v4, struct address *out)
{
    unsigned count = 0;

    if (rt->resolver == NULL || name >= LEADS_MAX)
        return 0;
    pthread_mutex_lock(&rt->resolver->lock);
    count = rt->resolver->leads[name].count[v4];
    *out = rt->resolver->leads[name].first[v4];
    pthread_mutex_unlock(&rt->resolver->lock);
    return count;
}

void real_resolver_free(struct real_transport *rt)
{
    if (rt->resolver == NULL)
        return;
    epoll_ctl(rt->epoll_fd, EPOLL_CTL_DEL, rt->resolver->event_fd, NULL);
    leave(rt->resolver);
    rt->resolver = NULL;
}

void real_resolver_event(struct real_transport *rt)
{
    struct address found[FOUND_MAX];
    uint64_t times;
    size_t count;

    if (rt->resolver == NULL || read(rt->resolver->event_fd, &times, sizeof times) < 0)
        return;
    pthread_mutex_lock(&rt->resolver->lock);
    count = 0;
    for (size_t i = 0; i < rt->resolver->found_count; i++)
        /* Skip addresses that this socket cannot reach. */
        if (rt->family == AF_INET6 || address_is_v4(&rt->resolver->found[i]))
            found[count++] = rt->resolver->found[i];
    pthread_mutex_unlock(&rt->resolver->lock);
    rt->seeds_found(rt->seeds_owner, found, count);
}
