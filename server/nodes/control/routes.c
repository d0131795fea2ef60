/* routes.c - publishes routes, and waits until all workers use them.
 *
 * A worker first stores which version it uses, and then checks whether this is the latest one. The
 * publishing thread first stores the latest version, and then checks which ones the workers use. All four
 * steps are sequentially consistent, so at least one of the two threads sees the other. gate.c uses the
 * same method. */
#include "server/nodes/control/routes.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "server/base/spin.h"
#include "server/core/state.h"

enum {
    SPINS = 2000,          /* about as long as a batch of small requests takes */
    LOOK_NS = 50 * 1000,   /* after that, the first pause between two checks */
    LOOK_MAX_NS = 1000000, /* the pause doubles up to this limit */
    /* The thread gives up after this time. It is the time for all workers together, and long enough for a
     * busy machine. */
    MAX_WAIT_MS = 100
};

struct routes *routes_new(const struct view *view, uint16_t self)
{
    struct routes *r = malloc(sizeof *r);

    if (r == NULL)
        return NULL;
    atomic_init(&r->pins, 1);
    r->version = 0;
    r->view = view_pin(view);
    r->since = clock_steady();
    r->unserved_since = r->moving_since = r->failed_at = r->resumed_at = (instant){0};
    r->self = self;
    r->all_slots = r->pulls = r->pulls_from_standby = false;
    r->description = NULL;
    r->slot_bits = (unsigned)__builtin_ctz(SLOTS / view->rules.granules);
    for (unsigned granule = 0; granule < GRANULES_MAX; granule++) {
        r->holders[granule] = ROUTE_NOBODY;
        r->source[granule] = NOBODY;
    }
    for (unsigned granule = 0, count = view->rules.granules; granule < count; granule++) {
        r->losses[granule] = 0;
        r->failed_over[granule] = r->lacks_loads[granule] = false;
        r->items_id[granule] = r->generation[granule] = r->moved[granule] = 0;
    }
    return r;
}

void routes_close(struct routes *r, const bool *granules)
{
    r->pulls = false;
    for (unsigned g = 0; g < r->view->rules.granules; g++) {
        if (granules[g]) {
            r->holders[g] = ROUTE_NOBODY;
            r->source[g] = NOBODY;
            r->all_slots = false;
        }
        r->pulls |= r->source[g] != NOBODY;
    }
}

bool routes_have_more(const struct routes *a, const struct routes *b)
{
    for (unsigned g = 0; a != NULL && g < a->view->rules.granules; g++) {
        if (a->holders[g] == ROUTE_HERE && (b == NULL || b->holders[g] != ROUTE_HERE))
            return true;
    }
    return false;
}

const struct routes *routes_pin(const struct routes *routes)
{
    /* the pins are the only field that is ever written */
    struct routes *r = (struct routes *)(uintptr_t)routes;

    atomic_fetch_add_explicit(&r->pins, 1, memory_order_relaxed);
    return routes;
}

void routes_unpin(const struct routes **routes)
{
    struct routes *r = (struct routes *)(uintptr_t)*routes;

    *routes = NULL;
    /* The thread that frees the table must do so after all threads that have read it. Release and acquire
     * ensure this. */
    if (r == NULL || atomic_fetch_sub_explicit(&r->pins, 1, memory_order_acq_rel) > 1)
        return;
    describe_free(&r->description);
    view_unpin(&r->view);
    free(r);
}

const struct routes *routes_pin_current(struct server *server)
{
    LOCKED(&server->routes_lock);
    const struct routes *r = atomic_load_explicit(&server->routes, memory_order_relaxed);

    if (r != NULL)
        routes_pin(r);
    return r;
}

/* ---- workers ---- */

static void take_latest(struct server *server, struct routes_user *user)
{
    const struct routes *latest = routes_pin_current(server);

    routes_unpin(&user->routes);
    user->routes = latest;
}

void routes_enter(struct server *server, struct routes_user *user)
{
    for (;;) {
        atomic_store(&user->acting_by, user->routes != NULL ? user->routes->version : 0);
        user->term = serving_term(&server->serving); /* first, so that old routes never get a new term */
        /* This worker's table has a pin, so no newer table can have the same address. */
        if (atomic_load(&server->routes) == user->routes)
            return;
        atomic_store(&user->acting_by, 0); /* so that routes_publish() does not wait for this worker */
        take_latest(server, user);
    }
}

void routes_leave(struct routes_user *user)
{
    /* Pairs with the load in wait_for(): the publishing thread then sees everything that was done in the
     * batch. */
    atomic_store_explicit(&user->acting_by, 0, memory_order_release);
}

/* ---- publishing ---- */

static bool follows(const struct routes_user *user, uint64_t version)
{
    uint64_t by = atomic_load(&user->acting_by);

    return by == 0 || by >= version;
}

/* Returns false if the worker still uses an older version at the time `until`. */
static bool wait_for(const struct routes_user *user, uint64_t version, instant until)
{
    struct timespec pause = {.tv_nsec = LOOK_NS};

    for (unsigned spins = 0;; spins++) {
        if (follows(user, version))
            return true;
        if (spins < SPINS) {
            spin_pause();
            continue;
        }
        if (!is_before(clock_steady(), until))
            return false;
        nanosleep(&pause, NULL);
        if (pause.tv_nsec < LOOK_MAX_NS)
            pause.tv_nsec *= 2;
    }
}

void routes_address(const struct view_member *member, char text[ADDRESS_TEXT_MAX])
{
    char ip[INET6_ADDRSTRLEN] = "?";

    inet_ntop(member->ip_bytes == 4 ? AF_INET : AF_INET6, member->ip, ip, sizeof ip);
    snprintf(text, ADDRESS_TEXT_MAX, member->ip_bytes == 4 ? "%s:%u" : "[%s]:%u", ip, member->port);
}

bool routes_are_followed(const struct server *server)
{
    const struct routes *latest = atomic_load(&server->routes); /* only the calling thread replaces it */

    for (unsigned i = 0; i < server->workers_len; i++) {
        if (!follows(&server->workers[i]->routes, latest->version))
            return false;
    }
    return true;
}

bool routes_publish(struct server *server, struct routes *routes)
{
    instant until = after(clock_steady(), (span){MAX_WAIT_MS});
    const struct routes *before;
    uint64_t version;
    bool followed = true;

    pthread_mutex_lock(&server->routes_lock);
    before = atomic_load_explicit(&server->routes, memory_order_relaxed);
    routes->version = version = before != NULL ? before->version + 1 : 1;
    atomic_store(&server->routes, routes);
    pthread_mutex_unlock(&server->routes_lock);
    for (unsigned i = 0; i < server->workers_len; i++)
        followed &= wait_for(&server->workers[i]->routes, version, until);
    routes_unpin(&before);
    return followed;
}
