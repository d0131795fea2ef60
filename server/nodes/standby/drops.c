/* drops.c - applies FLUSHALL and INVALIDATE to the replicas and the retained items.
 *
 * All nodes execute these commands, each at its own time. This node must not apply its own drop to an open
 * replica, because the holder may have written the key again since. The replica gets the drop through the
 * feed. But the holder may be dead, or may have fenced this standby. So this node remembers its own drop as
 * *doubtful*, and applies it if it closes the replica while the doubt lasts. If the list becomes too long, it
 * closes the replica early. The replica stays valid unless the holder returns, which then has to fence this
 * standby. */
#include <stdlib.h>
#include <string.h>

#include <utlist.h>
#include <xxhash.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/core/changes.h"
#include "server/nodes/control/control.h"
#include "server/nodes/standby/drop_scan.h"
#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"

enum {
    SAME_MS = 5000, /* two nodes execute the same command within this time */
    DOUBTFUL_BYTES = 1 << 20,
    UNCONFIRMED_BYTES_MAX = 8 * DOUBTFUL_BYTES, /* the standby's thread may be too busy to close the replica */
    NOTED_BYTES = 16 * 1024, /* a longer list is left to a scan, so that it does not fill the store's notes */
};

struct doubtful_drop {
    struct doubtful_drop *next, *prev;
    uint64_t hash;
    int64_t ms; /* on the clock of items */
    size_t bytes;
    unsigned db;
    struct group_drop drop; /* no names: a flush */
    struct slice names[];
};

static uint64_t hash_of(unsigned db, const struct group_drop *drop)
{
    uint64_t hash = db + 1 + (drop != NULL ? (drop->kind + UINT64_C(1)) << 32 : 0);

    for (unsigned i = 0; drop != NULL && i < drop->len; i++)
        hash = XXH3_64bits_withSeed(drop->names[i].data, drop->names[i].len, hash);
    return hash;
}

/* Returns false if the store cannot note more groups at the moment. */
static bool apply(struct server *server, unsigned owner, unsigned db, const struct group_drop *drop)
{
    if (drop != NULL)
        return hidden_drop(server, owner, drop);
    hidden_flush(server, owner, db);
    return true;
}

static void forget(struct replica *e, struct doubtful_drop *d)
{
    DL_DELETE(e->drops, d);
    e->drops_bytes -= d->bytes;
    free(d);
}

bool drops_apply(struct replica *e)
{
    while (e->drops != NULL && e->drops_bytes <= NOTED_BYTES &&
           apply(e->server, e->owner, e->drops->db, e->drops->drop.len > 0 ? &e->drops->drop : NULL))
        forget(e, e->drops);
    return e->drops == NULL && e->scan == NULL;
}

void drops_forget(struct replica *e)
{
    while (e->drops != NULL)
        forget(e, e->drops);
    drop_scan_free(&e->scan);
}

/* If memory is short, the list stays for the next attempt. */
static void begin_scan(struct replica *e)
{
    struct drop_scan *scan = drop_scan_new(e->server, e->owner);

    for (const struct doubtful_drop *d = e->drops; d != NULL && scan != NULL; d = d->next) {
        if (d->drop.len == 0)
            hidden_flush(e->server, e->owner, d->db);
        else if (!drop_scan_add(scan, &d->drop))
            drop_scan_free(&scan);
    }
    if (scan != NULL)
        drops_forget(e);
    e->scan = scan;
}

void drops_tend(struct replica *e)
{
    if (e->state == REPLICA_OPEN && e->drops_bytes > DOUBTFUL_BYTES)
        replica_set_state(e, REPLICA_CLOSED);
    if (e->state != REPLICA_CLOSED || e->scan != NULL || drops_apply(e))
        return;
    CHECK(e->uses == 0);
    begin_scan(e);
}

bool drops_scan(struct replicas *all)
{
    bool more = false;

    for (struct replica *e = all->all; e < all->all + HIDDEN_REPLICAS; e++) {
        if (e->scan == NULL)
            continue;
        if (drop_scan_step(e->scan, all->local)) {
            more = true;
            continue;
        }
        LOCKED(&all->lock);
        drop_scan_free(&e->scan);
    }
    return more;
}

void drops_came(struct replica *e, unsigned db, const struct group_drop *drop)
{
    uint64_t hash = hash_of(db, drop);
    struct doubtful_drop *d;

    DL_SEARCH_SCALAR(e->drops, d, hash, hash);
    if (d != NULL)
        forget(e, d);
    else
        e->recent[e->recent_next++ % RECENT_DROPS] = (struct recent_drop){hash, clock_items().ms};
}

void drops_note_manifest(struct replica *e)
{
    unsigned g = 0;

    while (g < GRANULES_MAX && e->manifest->granules[g].recipient.boots == 0)
        g++;
    e->has_given_granules = g < GRANULES_MAX;
}

/* If the holder dies before it has executed the command, all nodes are asked again. But a node of an older
 * version does not do that. And the holder may execute it and then fence this standby, which has no effect on
 * granules that it has already transferred. */
void drops_heard(struct replica *e, int64_t sent_ms)
{
    bool has_given = e->manifest != NULL && e->has_given_granules;
    int64_t margin_ms = e->drops != NULL && (e->server->standby->is_mixed || has_given) ? SAME_MS : 0;

    while (e->drops != NULL && e->drops->ms + margin_ms < sent_ms)
        forget(e, e->drops);
}

static bool has_come(struct replica *e, uint64_t hash, int64_t now_ms)
{
    for (struct recent_drop *r = e->recent; r < e->recent + RECENT_DROPS; r++) {
        if (r->hash == hash && now_ms - r->ms < SAME_MS) {
            r->hash = 0;
            return true;
        }
    }
    return false;
}

/* Returns false if there is no room. */
static bool remember(struct replica *e, unsigned db, const struct group_drop *drop, uint64_t hash,
                     int64_t now_ms)
{
    unsigned count = drop != NULL ? drop->len : 0;
    size_t bytes = sizeof(struct doubtful_drop) + count * sizeof(struct slice);
    struct doubtful_drop *d;
    uint8_t *text;

    for (unsigned i = 0; i < count; i++)
        bytes += drop->names[i].len;
    if ((e->drops != NULL && e->drops_bytes + bytes > UNCONFIRMED_BYTES_MAX) || (d = malloc(bytes)) == NULL)
        return false;
    *d = (struct doubtful_drop){.hash = hash, .ms = now_ms, .bytes = bytes, .db = db};
    if (drop != NULL)
        d->drop = (struct group_drop){.kind = drop->kind, .db = drop->db, .names = d->names, .len = count};
    text = (uint8_t *)&d->names[count];
    for (unsigned i = 0; i < count; text += drop->names[i++].len)
        d->names[i] =
            (struct slice){memcpy(text, drop->names[i].data, drop->names[i].len), drop->names[i].len};
    DL_APPEND(e->drops, d);
    e->drops_bytes += bytes;
    return true;
}

/* Returns false if the store cannot note more groups at the moment. */
static bool reach_closed(struct server *server, unsigned db, const struct group_drop *drop)
{
    struct replicas *all = server->standby->replicas;
    bool fits = apply(server, HIDDEN_RETENTION, db, drop);
    LOCKED(&all->lock);

    for (struct replica *e = all->all; fits && e < all->all + HIDDEN_REPLICAS; e++) {
        e->has_last_drop = e->state == REPLICA_CLOSED;
        fits = !e->has_last_drop || apply(server, e->owner, db, drop);
    }
    return fits;
}

/* A replica may have been closed since reach_closed(). No item has left it yet, because that needs the
 * gate. */
static void reach_open(struct server *server, unsigned db, const struct group_drop *drop)
{
    struct replicas *all = server->standby->replicas;
    uint64_t hash = hash_of(db, drop);
    int64_t now_ms = clock_items().ms;
    LOCKED(&all->lock);

    for (struct replica *e = all->all; e < all->all + HIDDEN_REPLICAS; e++) {
        if (e->state == REPLICA_CLOSED && (drop == NULL || !e->has_last_drop) &&
            !apply(server, e->owner, db, drop)) {
            hidden_flush(server, e->owner, db); /* a miss is better than an old value */
        } else if (e->state == REPLICA_OPEN && !has_come(e, hash, now_ms) &&
                   !remember(e, db, drop, hash, now_ms)) {
            replica_set_state(e, REPLICA_VOID);
            e->end = FEED_DELETED;
        }
    }
}

/* After a local flush, a donor that is this node's standby could not use the items that it still has. */
void standby_flushed(struct server *server, int db, bool is_local)
{
    unsigned number = db == CHANGES_ALL_DATABASES ? STORE_ALL_DATABASES : (unsigned)db;

    if (server->standby == NULL)
        return;
    manifest_note_flush(server, number);
    if (is_local)
        standby_spoils_source(server, GRANULES_MAX);
    if (server->control != NULL)
        control_flushed(server->control);
    hidden_flush(server, HIDDEN_RETENTION, number);
    reach_open(server, number, NULL);
}

bool standby_drops(struct server *server, const struct group_drop *drop)
{
    return server->standby == NULL || drop->len == 0 || reach_closed(server, drop->db, drop);
}

void standby_dropped(struct server *server, const struct group_drop *drop)
{
    if (server->standby != NULL && drop->len > 0)
        reach_open(server, drop->db, drop);
}
