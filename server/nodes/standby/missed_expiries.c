#include "server/nodes/standby/missed_expiries.h"

#include <string.h>

#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/core/hooks.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/standby/replica.h"
#include "server/store/prompt_expiry.h"

enum {
    HOLDER_LAG_MS = 2 * PROMPT_EXPIRY_MS, /* for a holder to notice an expiry, and to send its event */
    NAMES_BYTES_MAX = 2 << 20,
};

void missed_expiries_init(struct missed_expiries *m)
{
    pthread_mutex_init(&m->lock, NULL);
}

void missed_expiries_free(struct missed_expiries *m)
{
    out_free(&m->names);
    pthread_mutex_destroy(&m->lock);
}

void missed_expiries_clear(struct missed_expiries *m)
{
    LOCKED(&m->lock);

    out_free(&m->names);
    m->names = (struct out){0};
    m->heard_ms = 0;
    m->dropped = 0;
    m->has_names = m->is_due = m->is_promoted = false;
    memset(m->is_taken, 0, sizeof m->is_taken);
}

/* A holder that was only frozen publishes the events itself. */
void missed_expiries_heard(struct missed_expiries *m, int64_t sent_ms)
{
    if (m->has_names)
        missed_expiries_clear(m);
    m->heard_ms = sent_ms;
}

static bool is_missed(const struct missed_expiries *m, instant expired)
{
    int64_t heard_ms = m->heard_ms;

    return heard_ms != 0 && expired.ms >= heard_ms - HOLDER_LAG_MS;
}

static void put_name(struct out *names, uint8_t db, struct slice name)
{
    uint8_t *to = out_room(names, KEY_NAME_HEAD + name.len);

    if (to != NULL)
        out_commit(names, key_name_put(to, db, name));
}

void missed_expiries_note(struct missed_expiries *m, uint8_t db, struct slice name)
{
    if (!is_missed(m, after(clock_items(), (span){-REPLICA_LATE_MS})))
        return;
    LOCKED(&m->lock);
    if (m->names.len < NAMES_BYTES_MAX)
        put_name(&m->names, db, name);
    else
        m->dropped++;
    m->has_names = true;
    m->is_due = m->is_promoted;
}

void missed_expiries_take_over(struct missed_expiries *m, unsigned granule)
{
    LOCKED(&m->lock);

    m->is_taken[granule] = m->is_promoted = true;
    m->is_due = m->has_names;
}

/* If a client has stored the key again, a late event would make subscribers clean up after a living key. */
static void publish(struct worker *w, const struct key *key)
{
    struct store_peek peek;

    if (store_look(w->server->store, w->exec.local, key, w->now, false, &peek) == PEEK_MISS)
        hooks.key_event(w->server, NULL, key->db, key_slice(key),
                        (struct store_change){.kind = CHANGE_EXPIRED});
}

void missed_expiries_publish(struct worker *w, const struct missed_expiries *m, const struct key *key,
                             instant expired)
{
    if (is_missed(m, expired))
        publish(w, key);
}

/* Moves the names of the granules that this node serves to `due`. Returns how many were dropped. */
static uint64_t take_due(struct missed_expiries *m, const struct routes *r, struct out *due)
{
    LOCKED(&m->lock);
    struct out all = m->names;
    uint64_t dropped = m->dropped;
    struct slice name;
    uint8_t db;

    m->names = (struct out){0};
    for (struct slice list = {all.data, all.len}; key_name_cut(&list, &db, &name);) {
        unsigned g = routes_granule(r, slot_of_key(name));

        put_name(m->is_taken[g] && r->holders[g] == ROUTE_HERE ? due : &m->names, db, name);
    }
    out_free(&all);
    m->is_due = false;
    m->dropped = 0;
    return dropped;
}

void missed_expiries_tick(struct worker *w, struct missed_expiries *m)
{
    struct out due = {0};
    struct slice name;
    uint64_t dropped;
    uint8_t db;

    if (!m->is_due)
        return;
    if ((dropped = take_due(m, w->routes.routes, &due)) > 0)
        log_event(LOG_LEVEL_WARNING, "expired_events_lost",
                  "keys=%llu: too many keys have expired during the failover", (unsigned long long)dropped);
    for (struct slice list = {due.data, due.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(w->server->store, db, name);

        publish(w, &key);
    }
    out_free(&due);
}
