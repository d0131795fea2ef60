#include "server/push/pubsub.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "protocol/resp.h"
#include "server/base/check.h"
#include "server/base/glob.h"
#include "server/base/table.h"
#include "server/core/state.h"
#include "server/push/push.h"

enum {
    FIRST_SUBSCRIBERS = 2,
    SHARE = 8, /* use at most one eighth of maxmemory */
};

/* A name that has subscribers. */
struct topic {
    UT_hash_handle hh;
    enum pubsub_kind kind;
    uint32_t len, cap;
    uint32_t ordinary;            /* how many subscribers are not at cluster-client-port */
    post_address *to;             /* the addresses of the subscribers; `len` of them */
    struct subscription **owners; /* the subscription that belongs to each address */
    size_t name_len;
    uint8_t name[];
};

struct subscription {
    UT_hash_handle hh; /* in the set of its client; the key is the topic */
    struct topic *topic;
    uint32_t place; /* its index in topic->to */
    bool ordinary;  /* the client is not at cluster-client-port */
};

struct pubsub {
    pthread_rwlock_t lock;
    struct topic *topics[PUBSUB_KINDS];
    struct pubsub_place *places; /* the positions of all running loops over the names */
    size_t bytes;                /* memory of all topics and subscriptions */
    struct peer_counts *counts;  /* or NULL */
    _Atomic size_t clients;
    _Atomic uint64_t event_names; /* pubsub_event_names_version() */
};

struct pubsub *pubsub_new(void)
{
    struct pubsub *p = calloc(1, sizeof *p);
    pthread_rwlockattr_t attr;

    if (p == NULL)
        return NULL;
    pthread_rwlockattr_init(&attr);
#ifdef __GLIBC__
    /* Without this, clients that publish all the time can prevent others from subscribing. */
    pthread_rwlockattr_setkind_np(&attr, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
#endif
    pthread_rwlock_init(&p->lock, &attr);
    pthread_rwlockattr_destroy(&attr);
    return p;
}

void pubsub_free(struct pubsub **pubsub)
{
    if (*pubsub == NULL)
        return;
    for (unsigned kind = 0; kind < PUBSUB_KINDS; kind++)
        CHECK((*pubsub)->topics[kind] == NULL);
    pthread_rwlock_destroy(&(*pubsub)->lock);
    free(*pubsub);
    *pubsub = NULL;
}

void pubsub_report_to(struct pubsub *p, struct peer_counts *counts)
{
    p->counts = counts;
}

size_t pubsub_bytes_max(struct server *server)
{
    return server_at_most(server, option_live(&server->options, pubsub_max_memory), SHARE);
}

/* ---- topics; call these functions under the lock ---- */

static size_t topic_bytes(const struct topic *t)
{
    return sizeof *t + t->name_len + t->cap * (sizeof *t->to + sizeof *t->owners);
}

static struct topic *topic_find(struct pubsub *p, enum pubsub_kind kind, struct slice name)
{
    struct topic *t;

    HASH_FIND(hh, p->topics[kind], name.data, name.len, t);
    return t;
}

static struct topic *topic_new(struct pubsub *p, enum pubsub_kind kind, struct slice name)
{
    struct topic *t = calloc(1, sizeof *t + name.len);

    if (t == NULL)
        return NULL;
    t->kind = kind;
    t->name_len = name.len;
    if (name.len > 0)
        memcpy(t->name, name.data, name.len);
    HASH_ADD_KEYPTR(hh, p->topics[kind], t->name, t->name_len, t);
    if (t->hh.tbl == NULL) {
        free(t);
        return NULL;
    }
    p->bytes += topic_bytes(t);
    return t;
}

static void topic_drop_if_empty(struct pubsub *p, struct topic *t)
{
    if (t->len > 0)
        return;
    for (struct pubsub_place *place = p->places; place != NULL; place = place->other)
        if (place->next == t)
            place->next = t->hh.next;
    p->bytes -= topic_bytes(t);
    HASH_DEL(p->topics[t->kind], t);
    free(t->to);
    free(t->owners);
    free(t);
}

static bool topic_grow(struct pubsub *p, struct topic *t)
{
    uint32_t cap = t->cap > 0 ? 2 * t->cap : FIRST_SUBSCRIBERS;
    post_address *to = realloc(t->to, cap * sizeof *to);
    struct subscription **owners;

    if (to == NULL)
        return false;
    t->to = to;
    if ((owners = realloc(t->owners, cap * sizeof(*owners))) == NULL)
        return false;
    t->owners = owners;
    p->bytes -= topic_bytes(t);
    t->cap = cap;
    p->bytes += topic_bytes(t);
    return true;
}

static bool begins_like(enum pubsub_kind kind, struct slice name, const char *head)
{
    size_t i = 0;

    while (i < name.len && head[i] != '\0' && name.data[i] == (uint8_t)head[i])
        i++;
    return head[i] == '\0' ||
           (kind == PUBSUB_PATTERN && i < name.len && strchr("*?[\\", name.data[i]) != NULL);
}

bool pubsub_is_for_events(enum pubsub_kind kind, struct slice name)
{
    return kind != PUBSUB_SHARD && begins_like(kind, name, "__key");
}

static bool is_for_events(const struct topic *t)
{
    return pubsub_is_for_events(t->kind, (struct slice){t->name, t->name_len});
}

static void count_ordinary(struct pubsub *p, struct topic *t, const struct subscription *sub, int change)
{
    bool before = t->ordinary > 0;

    t->ordinary += sub->ordinary ? (uint32_t)change : 0;
    if (before != (t->ordinary > 0) && is_for_events(t))
        atomic_fetch_add_explicit(&p->event_names, 1, memory_order_relaxed);
}

static void report(const struct pubsub *p, const struct topic *t)
{
    if (p->counts != NULL)
        peer_counts_set(p->counts, (enum count_kind)t->kind, (struct slice){t->name, t->name_len}, t->len);
}

static bool topic_add(struct pubsub *p, struct topic *t, struct subscription *sub, post_address who)
{
    if (t->len == t->cap && !topic_grow(p, t))
        return false;
    sub->place = t->len;
    t->to[t->len] = who;
    t->owners[t->len++] = sub;
    count_ordinary(p, t, sub, 1);
    report(p, t);
    p->bytes += sizeof *sub;
    return true;
}

static void topic_remove(struct pubsub *p, struct topic *t, struct subscription *sub)
{
    uint32_t last = --t->len;

    t->to[sub->place] = t->to[last];
    t->owners[sub->place] = t->owners[last];
    t->owners[sub->place]->place = sub->place;
    p->bytes -= sizeof *sub;
    count_ordinary(p, t, sub, -1);
    report(p, t);
}

/* ---- subscriptions ---- */

static uint32_t total(const struct session *s)
{
    uint32_t sum = 0;

    for (unsigned kind = 0; kind < PUBSUB_KINDS; kind++)
        sum += atomic_load_explicit(&s->subscriptions[kind], memory_order_relaxed);
    return sum;
}

static void count(struct pubsub *p, struct session *s, enum pubsub_kind kind, int change)
{
    bool before = total(s) > 0, now;

    atomic_fetch_add_explicit(&s->subscriptions[kind], (uint32_t)change, memory_order_relaxed);
    now = total(s) > 0;
    if (before == now)
        return;
    atomic_fetch_add_explicit(&p->clients, now ? 1 : (size_t)-1, memory_order_relaxed);
    session_show(s, SHOWN_PUBSUB, now);
    s->modes = now ? s->modes | SESSION_SUBSCRIBED : s->modes & ~(unsigned)SESSION_SUBSCRIBED;
}

static struct subscription *find(struct pubsub *p, struct push *push, enum pubsub_kind kind,
                                 struct slice name)
{
    struct topic *t = topic_find(p, kind, name);
    struct subscription *sub = NULL;

    if (t != NULL)
        HASH_FIND_PTR(push->subscriptions[kind], &t, sub);
    return sub;
}

/* Must be called under the lock. Returns false if memory is short. */
static bool subscribe(struct pubsub *p, struct push *push, enum pubsub_kind kind, struct slice name)
{
    struct subscription *sub = calloc(1, sizeof *sub);
    struct topic *t = topic_find(p, kind, name);

    if (sub == NULL)
        return false;
    if (t == NULL && (t = topic_new(p, kind, name)) == NULL) {
        free(sub);
        return false;
    }
    sub->topic = t;
    sub->ordinary = !push->session->redirects;
    if (topic_add(p, t, sub, address_of(push->session))) {
        HASH_ADD_PTR(push->subscriptions[kind], topic, sub);
        if (sub->hh.tbl != NULL) {
            count(p, push->session, kind, 1);
            return true;
        }
        topic_remove(p, t, sub);
    }
    topic_drop_if_empty(p, t);
    free(sub);
    return false;
}

static bool fits(struct exec *x, const struct pubsub *p, struct slice name)
{
    size_t needed = sizeof(struct topic) + sizeof(struct subscription) + name.len;

    return total(x->session) < (uint32_t)option_live(x->options, pubsub_max_subscriptions) &&
           p->bytes + needed <= pubsub_bytes_max(x->server);
}

bool pubsub_subscribe(struct exec *x, struct push *push, enum pubsub_kind kind, struct slice name)
{
    struct pubsub *p = x->server->pubsub;
    bool done;

    if (total(x->session) == 0)
        push->subscriber = (struct subscriber){.since = clock_steady()};
    push->subscriber.wants_events |= !x->session->redirects && pubsub_is_for_events(kind, name);
    push->gets_redirected |= slice_equals(name, slice_of("__redis__:invalidate"));
    pthread_rwlock_wrlock(&p->lock);
    done = find(p, push, kind, name) != NULL || (fits(x, p, name) && subscribe(p, push, kind, name));
    pthread_rwlock_unlock(&p->lock);
    if (!done)
        counter_add(x->counters, subscriptions_refused, 1);
    return done;
}

/* Must be called under the lock. */
static void unsubscribe(struct pubsub *p, struct push *push, struct subscription *sub)
{
    struct topic *t = sub->topic;
    enum pubsub_kind kind = t->kind;

    HASH_DEL(push->subscriptions[kind], sub);
    topic_remove(p, t, sub);
    topic_drop_if_empty(p, t);
    free(sub);
    if (push->session != NULL)
        count(p, push->session, kind, -1);
}

void pubsub_unsubscribe(struct server *server, struct push *push, enum pubsub_kind kind, struct slice name)
{
    struct pubsub *p = server->pubsub;
    struct subscription *sub;

    pthread_rwlock_wrlock(&p->lock);
    if ((sub = find(p, push, kind, name)) != NULL)
        unsubscribe(p, push, sub);
    pthread_rwlock_unlock(&p->lock);
}

bool pubsub_unsubscribe_any(struct server *server, struct push *push, enum pubsub_kind kind, struct out *name)
{
    struct subscription *sub = push->subscriptions[kind];

    if (sub == NULL)
        return false;
    pthread_rwlock_wrlock(&server->pubsub->lock);
    out_append(name, sub->topic->name, sub->topic->name_len);
    unsubscribe(server->pubsub, push, sub);
    pthread_rwlock_unlock(&server->pubsub->lock);
    return true;
}

bool pubsub_unsubscribe_some(struct server *server, struct push *push, unsigned most)
{
    unsigned kind = 0;

    pthread_rwlock_wrlock(&server->pubsub->lock);
    while (kind < PUBSUB_KINDS && most > 0) {
        if (push->subscriptions[kind] == NULL) {
            kind++;
        } else {
            unsubscribe(server->pubsub, push, push->subscriptions[kind]);
            most--;
        }
    }
    pthread_rwlock_unlock(&server->pubsub->lock);
    return kind < PUBSUB_KINDS;
}

bool pubsub_all_are(const struct push *push,
                    bool (*may_hear)(void *arg, enum pubsub_kind kind, struct slice name), void *arg)
{
    for (unsigned kind = 0; kind < PUBSUB_KINDS; kind++) {
        for (const struct subscription *sub = push->subscriptions[kind]; sub != NULL; sub = sub->hh.next) {
            if (!may_hear(arg, kind, (struct slice){sub->topic->name, sub->topic->name_len}))
                return false;
        }
    }
    return true;
}

void pubsub_unsubscribe_all(struct server *server, struct push *push)
{
    enum { AT_ONCE = 256 }; /* release the lock after this many, so that other clients can publish */

    while (pubsub_unsubscribe_some(server, push, AT_ONCE))
        ;
}

void pubsub_leave(struct server *server, struct push *push)
{
    for (unsigned kind = 0; kind < PUBSUB_KINDS; kind++) {
        uint32_t n = atomic_load_explicit(&push->session->subscriptions[kind], memory_order_relaxed);

        if (n > 0)
            count(server->pubsub, push->session, kind, -(int)n);
    }
    push->session = NULL;
}

/* ---- publishing ---- */

static void send_message(struct server *server, enum worker_msg_kind kind, struct post_origin origin,
                         const struct topic *t, const struct slice *words, size_t n)
{
    struct blob *body = push_words(words, n);

    post_published(server, body != NULL ? kind : WORKER_MSG_LOST, body, origin, t->to, t->len);
    blob_unpin(&body);
}

static size_t publish_to_patterns(struct server *server, enum worker_msg_kind kind, struct post_origin origin,
                                  struct slice name, struct slice payload)
{
    size_t n = 0;

    for (struct topic *t = server->pubsub->topics[PUBSUB_PATTERN]; t != NULL; t = t->hh.next) {
        struct slice pattern = {t->name, t->name_len};

        if (!glob_matches(pattern, name))
            continue;
        n += t->len;
        send_message(server, kind, origin, t, (struct slice[]){slice_of("pmessage"), pattern, name, payload},
                     4);
    }
    return n;
}

static size_t publish(struct server *server, enum worker_msg_kind worker_msg, struct post_origin origin,
                      enum pubsub_kind kind, struct slice name, struct slice payload)
{
    struct pubsub *p = server->pubsub;
    struct topic *t;
    size_t n = 0;

    pthread_rwlock_rdlock(&p->lock);
    if ((t = topic_find(p, kind, name)) != NULL) {
        n = t->len;
        send_message(server, worker_msg, origin, t,
                     (struct slice[]){slice_of(kind == PUBSUB_SHARD ? "smessage" : "message"), name, payload},
                     3);
    }
    if (kind == PUBSUB_CHANNEL)
        n += publish_to_patterns(server, worker_msg, origin, name, payload);
    pthread_rwlock_unlock(&p->lock);
    return n;
}

size_t pubsub_publish(struct server *server, enum pubsub_kind kind, struct slice name, struct slice payload)
{
    return publish(server, WORKER_MSG_MESSAGE, (struct post_origin){0}, kind, name, payload);
}

size_t pubsub_receivers(struct pubsub *p, enum pubsub_kind kind, struct slice name)
{
    size_t n = pubsub_subscribers(p, kind, name);

    pthread_rwlock_rdlock(&p->lock);
    for (struct topic *t = kind == PUBSUB_CHANNEL ? p->topics[PUBSUB_PATTERN] : NULL; t != NULL;
         t = t->hh.next)
        n += glob_matches((struct slice){t->name, t->name_len}, name) ? t->len : 0;
    pthread_rwlock_unlock(&p->lock);
    return n;
}

void pubsub_publish_from(struct server *server, struct post_origin origin, enum pubsub_kind kind,
                         struct slice name, struct slice payload)
{
    (void)publish(server, WORKER_MSG_MESSAGE, origin, kind, name, payload);
}

/* ---- keyspace events of all nodes ---- */

void pubsub_publish_event(struct server *server, struct post_origin origin, struct slice name,
                          struct slice payload)
{
    (void)publish(server, WORKER_MSG_EVENT, origin, PUBSUB_CHANNEL, name, payload);
}

/* Calls `each` for the names for which clients of `port` may get events. Returns their number. */
static size_t each_event_name(struct pubsub *p, void (*each)(struct out *to, const struct topic *t),
                              struct out *to)
{
    size_t n = 0;

    for (unsigned kind = 0; kind < PUBSUB_SHARD; kind++) {
        for (const struct topic *t = p->topics[kind]; t != NULL; t = t->hh.next) {
            if (t->ordinary == 0 || !is_for_events(t))
                continue;
            n++;
            if (each != NULL)
                each(to, t);
        }
    }
    return n;
}

/* Writes a letter for the kind, and the name. */
static void put_event_name(struct out *to, const struct topic *t)
{
    char head[32];
    int len =
        snprintf(head, sizeof head, "$%zu\r\n%c", t->name_len + 1, t->kind == PUBSUB_PATTERN ? 'p' : 'c');

    out_append(to, head, (size_t)len);
    out_append(to, t->name, t->name_len);
    out_append(to, "\r\n", 2);
}

size_t pubsub_event_names(struct pubsub *p, uint64_t *version, struct out *to)
{
    size_t n;

    pthread_rwlock_rdlock(&p->lock);
    *version = pubsub_event_names_version(p);
    n = each_event_name(p, NULL, to);
    out_commit(to, resp_put_array(out_room(to, RESP_HEADER_MAX), n));
    (void)each_event_name(p, put_event_name, to);
    pthread_rwlock_unlock(&p->lock);
    return n;
}

uint64_t pubsub_event_names_version(const struct pubsub *p)
{
    return atomic_load_explicit(&p->event_names, memory_order_relaxed);
}

/* ---- reading the list of names ---- */

size_t pubsub_names(struct pubsub *p, enum pubsub_kind kind)
{
    size_t n;

    pthread_rwlock_rdlock(&p->lock);
    n = HASH_COUNT(p->topics[kind]);
    pthread_rwlock_unlock(&p->lock);
    return n;
}

size_t pubsub_subscribers(struct pubsub *p, enum pubsub_kind kind, struct slice name)
{
    struct topic *t;
    size_t n;

    pthread_rwlock_rdlock(&p->lock);
    t = topic_find(p, kind, name);
    n = t != NULL ? t->len : 0;
    pthread_rwlock_unlock(&p->lock);
    return n;
}

size_t pubsub_clients(const struct pubsub *p)
{
    return atomic_load_explicit(&p->clients, memory_order_relaxed);
}

void pubsub_look_begin(struct pubsub *p, enum pubsub_kind kind, struct pubsub_place *place)
{
    pthread_rwlock_wrlock(&p->lock);
    *place = (struct pubsub_place){.next = p->topics[kind], .other = p->places, .kind = kind};
    p->places = place;
    pthread_rwlock_unlock(&p->lock);
}

bool pubsub_look_on(struct pubsub *p, struct pubsub_place *place, unsigned most, struct slice pattern,
                    void (*visit)(void *arg, struct slice name), void *arg)
{
    struct topic *t;

    pthread_rwlock_rdlock(&p->lock);
    for (t = place->next; t != NULL && most > 0; t = t->hh.next, most--) {
        struct slice name = {t->name, t->name_len};

        if (glob_matches(pattern, name))
            visit(arg, name);
    }
    place->next = t;
    pthread_rwlock_unlock(&p->lock);
    return t != NULL;
}

void pubsub_look_end(struct pubsub *p, struct pubsub_place *place)
{
    struct pubsub_place **at;

    pthread_rwlock_wrlock(&p->lock);
    for (at = &p->places; *at != place; at = &(*at)->other)
        ;
    *at = place->other;
    pthread_rwlock_unlock(&p->lock);
}
