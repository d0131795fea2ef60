#include "server/core/blocked_pops.h"

#include <stdlib.h>
#include <utlist.h>

#include "server/base/check.h"
#include "server/base/table.h"
#include "server/core/changes.h"
#include "server/core/post.h"
#include "server/core/state.h"

/* What the requests wait for. If one request finds nothing in a list or sorted set, the others for this type
 * are not tried. But requests for a stream want different entries, so each of them is tried. */
enum { FROM_LISTS, FROM_SORTED_SETS, FROM_STREAMS, KINDS };

enum { MARKS = 4096 };

/* The requests that wait for a key. The key is identified by its hash (64 bits, seeded) and database. If two
 * keys have the same hash, requests may be tried for nothing. */
struct blocked_queue {
    struct {
        uint64_t hash, db;
    } key;
    struct blocked_place *places; /* in the order in which the requests began to wait */
    struct blocked_place *at;     /* the next one to be tried */
    uint32_t waiting[KINDS];
    unsigned tried; /* a bit for each type of which the key had nothing */
    bool ready;
    struct blocked_queue *next, *prev; /* links in the list `ready` */
    UT_hash_handle hh;
};

struct blocked_pops {
    pthread_mutex_t lock;
    struct blocked_queue *queues, *ready;
    _Atomic uint64_t len;
    /* Number of waiting requests by hash, so that writes to other keys take no lock. */
    _Atomic uint32_t marks[MARKS];
    /* Number of waiting requests that may move an element to a key with this hash. */
    _Atomic uint32_t fills[MARKS];
    _Atomic uint64_t streams; /* how many of the keys in `len` are expected to be streams */
};

static struct blocked_pops *table_of(const struct server *server)
{
    return server->blocked_pops;
}

bool blocked_pops_init(struct server *server)
{
    struct blocked_pops *t = server->blocked_pops = calloc(1, sizeof *t);

    if (t != NULL)
        pthread_mutex_init(&t->lock, NULL);
    return t != NULL;
}

void blocked_pops_free(struct server *server)
{
    struct blocked_pops *t = server->blocked_pops;

    server->blocked_pops = NULL;
    if (t == NULL)
        return;
    CHECK(t->queues == NULL && t->ready == NULL);
    pthread_mutex_destroy(&t->lock);
    free(t);
}

uint64_t blocked_pops_keys(const struct server *server)
{
    return atomic_load_explicit(&table_of(server)->len, memory_order_relaxed);
}

/* ---- queues, locked ---- */

static unsigned kind_of(const struct blocked_pop *p)
{
    const char *group = p->command->group;

    return group[0] == 'l' ? FROM_LISTS : strcmp(group, "stream") == 0 ? FROM_STREAMS : FROM_SORTED_SETS;
}

static struct blocked_queue *find(struct blocked_pops *t, const struct key *key)
{
    struct blocked_queue *q, like = {.key = {key->hash, key->db}};

    HASH_FIND(hh, t->queues, &like.key, sizeof like.key, q);
    return q;
}

static struct blocked_queue *find_or_make(struct blocked_pops *t, const struct key *key)
{
    struct blocked_queue *q = find(t, key);

    if (q != NULL || (q = calloc(1, sizeof *q)) == NULL)
        return q;
    q->key.hash = key->hash;
    q->key.db = key->db;
    HASH_ADD(hh, t->queues, key, sizeof q->key, q);
    if (q->hh.tbl != NULL)
        return q;
    free(q);
    return NULL;
}

static void enter(struct blocked_pops *t, struct blocked_queue *q, struct blocked_place *place)
{
    place->queue = q;
    DL_APPEND(q->places, place);
    q->waiting[kind_of(place->pop)]++;
    atomic_fetch_add_explicit(&t->streams, kind_of(place->pop) == FROM_STREAMS, memory_order_relaxed);
    atomic_fetch_add_explicit(&t->marks[q->key.hash % MARKS], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&t->len, 1, memory_order_relaxed);
}

static void leave_queue(struct blocked_pops *t, struct blocked_place *place)
{
    struct blocked_queue *q = place->queue;

    if (q == NULL)
        return;
    place->queue = NULL;
    if (q->at == place)
        q->at = place->next;
    DL_DELETE(q->places, place);
    q->waiting[kind_of(place->pop)]--;
    atomic_fetch_sub_explicit(&t->streams, kind_of(place->pop) == FROM_STREAMS, memory_order_relaxed);
    atomic_fetch_sub_explicit(&t->marks[q->key.hash % MARKS], 1, memory_order_relaxed);
    atomic_fetch_sub_explicit(&t->len, 1, memory_order_relaxed);
    if (q->places != NULL)
        return;
    if (q->ready)
        DL_DELETE(t->ready, q);
    HASH_DEL(t->queues, q);
    free(q);
}

static void leave_queues(struct blocked_pops *t, struct blocked_pop *p)
{
    for (uint32_t i = 0; i < p->places_len; i++)
        leave_queue(t, &p->places[i]);
    if (p->fills != 0)
        atomic_fetch_sub_explicit(&t->fills[p->fills % MARKS], 1, memory_order_relaxed);
    p->fills = 0;
}

/* ---- waiting ---- */

static size_t bytes_of(const struct request *rq)
{
    size_t bytes = 0;

    for (uint32_t i = 0; i < rq->argc; i++)
        bytes += rq->argv[i].len;
    return bytes;
}

static struct blocked_pop *pop_new(const struct exec *x, const struct command *command,
                                   const struct request *rq, uint32_t keys)
{
    size_t bytes = sizeof(struct blocked_pop) + keys * sizeof(struct blocked_place) +
                   rq->argc * sizeof(struct slice) + bytes_of(rq);
    struct blocked_pop *p = calloc(1, bytes);
    uint8_t *at;

    if (p == NULL)
        return NULL;
    p->command = command;
    p->resp = x->session->resp;
    p->db = x->session->db;
    p->store_db = x->db;
    p->answer.limit = x->out->limit;
    p->who = address_of(x->session);
    p->killed = &x->session->killed;
    p->bytes = bytes;
    p->places_len = keys;
    p->request = (struct request){
        .argv = (struct slice *)(void *)&p->places[keys], .argc = rq->argc, .argv_max = rq->argc};
    at = (uint8_t *)&p->request.argv[rq->argc];
    for (uint32_t i = 0; i < rq->argc; i++) {
        p->request.argv[i] = (struct slice){at, rq->argv[i].len};
        if (rq->argv[i].len > 0)
            memcpy(at, rq->argv[i].data, rq->argv[i].len);
        at += rq->argv[i].len;
    }
    return p;
}

static void pop_free(struct blocked_pop *p)
{
    out_free(&p->answer);
    free(p);
}

bool blocked_pops_join(struct exec *x, const struct command *command, const struct request *rq,
                       struct key_words keys, const struct key *fills)
{
    struct blocked_pops *t = table_of(x->server);
    uint32_t count = keys_count(keys);
    struct blocked_pop *p;
    bool ok = true;

    CHECK(x->session->pop == NULL);
    if (blocked_pops_keys(x->server) + count > (uint64_t)option_live(x->options, blocked_keys_limit) ||
        (p = pop_new(x, command, rq, count)) == NULL)
        return false;
    changes_want(x->server, CHANGES_POPS);
    if (fills != NULL) {
        p->fills = fills->hash;
        atomic_fetch_add_explicit(&t->fills[p->fills % MARKS], 1, memory_order_relaxed);
    }
    pthread_mutex_lock(&t->lock);
    for (uint32_t i = 0; i < count && ok; i++) {
        struct key key = exec_key(x, &p->request, keys_word(keys, i));
        struct blocked_queue *q = find_or_make(t, &key);

        p->places[i].pop = p;
        if ((ok = q != NULL))
            enter(t, q, &p->places[i]);
    }
    if (!ok)
        leave_queues(t, p);
    pthread_mutex_unlock(&t->lock);
    x->session->pop = p;
    x->session->holding |= HOLDS_POP;
    if (!ok)
        blocked_pops_leave(x->server, x->session);
    return ok;
}

bool blocked_pops_has(struct server *server, const struct key *key)
{
    struct blocked_pops *t = table_of(server);

    if (atomic_load_explicit(&t->marks[key->hash % MARKS], memory_order_relaxed) == 0)
        return false;
    LOCKED(&t->lock);
    return find(t, key) != NULL;
}

bool blocked_pops_may_fill(const struct server *server, const struct key *key)
{
    return atomic_load_explicit(&table_of(server)->fills[key->hash % MARKS], memory_order_relaxed) > 0;
}

void blocked_pops_leave(struct server *server, struct session *session)
{
    struct blocked_pops *t = table_of(server);
    struct blocked_pop *p = session->pop;
    bool served_now;

    if (p == NULL)
        return;
    session->pop = NULL;
    session->holding &= ~(unsigned)HOLDS_POP;
    pthread_mutex_lock(&t->lock);
    leave_queues(t, p);
    p->left = true;
    served_now = p->being_served;
    pthread_mutex_unlock(&t->lock);
    changes_unwant(server, CHANGES_POPS);
    if (!served_now)
        pop_free(p);
}

bool blocked_pops_is_served(struct server *server, const struct session *session)
{
    struct blocked_pops *t = table_of(server);
    const struct blocked_pop *p = session->pop;

    if (p == NULL)
        return false;
    LOCKED(&t->lock);
    return p->being_served || p->answered;
}

bool blocked_pops_withdraw(struct server *server, struct session *session)
{
    struct blocked_pops *t = table_of(server);
    struct blocked_pop *p = session->pop;

    if (p == NULL)
        return true;
    LOCKED(&t->lock);
    if (p->being_served || p->answered)
        return false;
    leave_queues(t, p);
    return true;
}

size_t blocked_pops_holds(const struct session *session, size_t *blobs)
{
    (void)blobs;
    return session->pop->bytes;
}

/* ---- writing ---- */

static thread_local bool is_sparing;

void blocked_pops_spare(bool spares)
{
    is_sparing = spares;
}

void blocked_pops_written(struct server *server, struct exec *by, const struct key *key)
{
    struct blocked_pops *t = table_of(server);
    struct blocked_queue *q;

    if (by == NULL || atomic_load_explicit(&t->marks[key->hash % MARKS], memory_order_relaxed) == 0 ||
        is_sparing)
        return;
    LOCKED(&t->lock);
    if ((q = find(t, key)) != NULL) {
        if (!q->ready)
            DL_APPEND(t->ready, q);
        /* Otherwise the queue is being processed already, and this continues. */
        if (!q->ready || q->tried != 0) {
            q->at = q->places;
            q->tried = 0;
        }
        q->ready = true;
        by->turn_bytes = 0;
    }
}

void blocked_pops_lost(struct server *server, uint8_t db, struct slice name)
{
    struct blocked_pops *t = table_of(server);
    struct blocked_queue *q;
    struct key key;

    if (atomic_load_explicit(&t->streams, memory_order_relaxed) == 0)
        return;
    key = store_key_in(server->store, db, name);
    if (atomic_load_explicit(&t->marks[key.hash % MARKS], memory_order_relaxed) == 0)
        return;
    LOCKED(&t->lock);
    q = find(t, &key);
    for (const struct blocked_place *place = q != NULL ? q->places : NULL; place != NULL; place = place->next)
        if (kind_of(place->pop) == FROM_STREAMS)
            post_later(server, WORKER_MSG_WAKE, NULL, 0, &place->pop->who, 1);
}

void blocked_pops_look_again(struct server *server)
{
    struct blocked_pops *t = table_of(server);
    LOCKED(&t->lock);

    for (const struct blocked_queue *q = t->queues; q != NULL; q = q->hh.next)
        for (const struct blocked_place *place = q->places; place != NULL; place = place->next)
            post_later(server, WORKER_MSG_WAKE, NULL, 0, &place->pop->who, 1);
}

/* ---- serving ---- */

/* A killed client gets no element, because its worker will close the connection without a reply. */
static bool has_hope(const struct blocked_queue *q, const struct blocked_pop *p)
{
    return (q->tried & 1U << kind_of(p)) == 0 && !atomic_load_explicit(p->killed, memory_order_relaxed);
}

/* Returns the next request of a queue that has to be tried, or NULL if the key has nothing for the others. */
static struct blocked_pop *next_of(struct blocked_queue *q)
{
    bool some = false;

    for (unsigned kind = 0; kind < KINDS; kind++)
        some |= q->waiting[kind] > 0 && (q->tried & 1U << kind) == 0;
    while (some && q->at != NULL && !has_hope(q, q->at->pop))
        q->at = q->at->next;
    return some && q->at != NULL ? q->at->pop : NULL;
}

struct blocked_pop *blocked_pops_next(struct server *server)
{
    struct blocked_pops *t = table_of(server);
    struct blocked_pop *p = NULL;
    LOCKED(&t->lock);

    while (t->ready != NULL && (p = next_of(t->ready)) == NULL) {
        struct blocked_queue *q = t->ready;

        q->ready = false;
        DL_DELETE(t->ready, q);
    }
    if (p != NULL)
        p->being_served = true;
    return p;
}

void blocked_pops_back(struct server *server, struct blocked_pop *p, bool served)
{
    struct blocked_pops *t = table_of(server);
    post_address who = p->who;
    bool left;

    pthread_mutex_lock(&t->lock);
    p->being_served = false;
    left = p->left;
    if (served && !left) {
        p->answered = true;
        leave_queues(t, p);
    } else if (!left && t->ready != NULL) {
        if (kind_of(p) != FROM_STREAMS && !p->lacks_key)
            t->ready->tried |= 1U << kind_of(p);
        else if (t->ready->at != NULL && t->ready->at->pop == p)
            t->ready->at = t->ready->at->next;
    }
    pthread_mutex_unlock(&t->lock);
    if (left)
        pop_free(p);
    else if (served)
        post_later(server, WORKER_MSG_WAKE, NULL, 0, &who, 1);
}
