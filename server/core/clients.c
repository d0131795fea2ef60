#include "server/core/clients.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/lock.h"

/* Nodes of 0.4.0 count from 1, and stay below this id. */
#define SPREAD_IDS_FROM (UINT64_C(1) << 40)
#define SPREAD_IDS      (UINT64_C(1) << 46)

enum {
    PARTS_MAX = 32
}; /* further workers share them, because ThreadSanitizer limits the locks of a thread */

struct part {
    alignas(64) pthread_mutex_t lock;
    struct session *first;    /* the oldest */
    struct session *unlisted; /* the first one that clients_next() has not returned yet */
};

struct clients {
    unsigned parts_len;
    struct part parts[PARTS_MAX];
    _Atomic uint64_t last_id;
    uint64_t ids_above;
};

struct clients *clients_new(unsigned workers)
{
    struct clients *clients = aligned_alloc(alignof(struct clients), sizeof *clients);

    if (clients == NULL)
        return NULL;
    memset(clients, 0, sizeof *clients);
    clients->parts_len = workers < PARTS_MAX ? workers : PARTS_MAX;
    for (unsigned i = 0; i < clients->parts_len; i++)
        pthread_mutex_init(&clients->parts[i].lock, NULL);
    return clients;
}

void clients_free(struct clients **clients)
{
    struct clients *c = *clients;

    *clients = NULL;
    for (unsigned i = 0; c != NULL && i < c->parts_len; i++) {
        CHECK(c->parts[i].first == NULL);
        pthread_mutex_destroy(&c->parts[i].lock);
    }
    free(c);
}

void clients_spread_ids(struct clients *clients, uint64_t random)
{
    CHECK(clients->last_id == 0);
    clients->last_id = clients->ids_above = SPREAD_IDS_FROM + random % SPREAD_IDS;
}

bool clients_may_be_elsewhere(const struct clients *clients, uint64_t id)
{
    return id > SPREAD_IDS_FROM && (id <= clients->ids_above || id > clients->last_id);
}

/* ---- one session ---- */

static struct part *part_of(struct clients *clients, const struct session *session)
{
    return &clients->parts[session->worker % PARTS_MAX];
}

void clients_name(struct clients *clients, struct session *session)
{
    session->id = atomic_fetch_add_explicit(&clients->last_id, 1, memory_order_relaxed) + 1;
}

void clients_add(struct clients *clients, struct session *session)
{
    struct part *part = part_of(clients, session);
    LOCKED(&part->lock);

    clients_name(clients, session);
    DL_APPEND(part->first, session);
}

void clients_remove(struct clients *clients, struct session *session)
{
    struct part *part = part_of(clients, session);
    LOCKED(&part->lock);

    DL_DELETE(part->first, session);
}

void clients_lock_session(struct clients *clients, const struct session *session)
{
    pthread_mutex_lock(&part_of(clients, session)->lock);
}

void clients_unlock_session(struct clients *clients, const struct session *session)
{
    pthread_mutex_unlock(&part_of(clients, session)->lock);
}

/* ---- all sessions ---- */

void clients_lock(struct clients *clients)
{
    for (unsigned i = 0; i < clients->parts_len; i++)
        pthread_mutex_lock(&clients->parts[i].lock);
}

void clients_unlock(struct clients *clients)
{
    for (unsigned i = clients->parts_len; i-- > 0;)
        pthread_mutex_unlock(&clients->parts[i].lock);
}

struct session *clients_first(struct clients *clients)
{
    for (unsigned i = 0; i < clients->parts_len; i++)
        clients->parts[i].unlisted = clients->parts[i].first;
    return clients_next(clients);
}

struct session *clients_next(struct clients *clients)
{
    struct session *oldest = NULL;

    for (unsigned i = 0; i < clients->parts_len; i++) {
        struct session *s = clients->parts[i].unlisted;

        if (s != NULL && (oldest == NULL || s->id < oldest->id))
            oldest = s;
    }
    if (oldest != NULL)
        part_of(clients, oldest)->unlisted = oldest->next;
    return oldest;
}
