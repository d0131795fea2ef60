/* drops.c - applies FLUSHALL and INVALIDATE to the replicas and the retained items.
 *
 * All nodes execute these commands, each at its own time. This node must not apply its own drop to an open
 * replica, because the holder may have written the key again since. The replica gets the drop through the
 * feed. But the holder may be dead, or may have fenced this standby. So this node remembers its own drop as
 * *unconfirmed*, and applies it if it closes the replica in the meantime. If the list becomes too long,
 * it closes the replica early. The replica stays valid unless the holder returns, which then has to fence
 * this standby. */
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
    UNCONFIRMED_BYTES = 1 << 20,
    /* the standby's thread may be too busy to close the replica */
    UNCONFIRMED_BYTES_MAX = 8 * UNCONFIRMED_BYTES,
    NOTED_BYTES = 16 * 1024, /* a longer list is left to a scan, so that it does not fill the drop table */
};

struct unconfirmed_drop {
    struct unconfirmed_drop *next, *prev;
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

static void forget(struct replica *replica, struct unconfirmed_drop *d)
{
    DL_DELETE(replica->drops, d);
    replica->drops_bytes -= d->bytes;
    free(d);
}

bool drops_apply(struct replica *replica)
{
    while (replica->drops != NULL && replica->drops_bytes <= NOTED_BYTES &&
           apply(replica->server, replica->owner, replica->drops->db,
                 replica->drops->drop.len > 0 ? &replica->drops->drop : NULL))
        forget(replica, replica->drops);
    return replica->drops == NULL && replica->scan == NULL;
}

void drops_forget(struct replica *replica)
{
    while (replica->drops != NULL)
        forget(replica, replica->drops);
    drop_scan_free(&replica->scan);
}

/* If memory is short, the list stays for the next attempt. */
static void begin_scan(struct replica *replica)
{
    struct drop_scan *scan = drop_scan_new(replica->server, replica->owner);

    for (const struct unconfirmed_drop *d = replica->drops; d != NULL && scan != NULL; d = d->next) {
        if (d->drop.len == 0)
            hidden_flush(replica->server, replica->owner, d->db);
        else if (!drop_scan_add(scan, &d->drop))
            drop_scan_free(&scan);
    }
    if (scan != NULL)
        drops_forget(replica);
    replica->scan = scan;
}

void drops_maintain(struct replica *replica)
{
    if (replica->state == REPLICA_OPEN && replica->drops_bytes > UNCONFIRMED_BYTES)
        replica_set_state(replica, REPLICA_CLOSED);
    if (replica->state != REPLICA_CLOSED || replica->scan != NULL || drops_apply(replica))
        return;
    CHECK(replica->uses == 0);
    begin_scan(replica);
}

bool drops_scan(struct replicas *all)
{
    bool more = false;

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if (replica->scan == NULL)
            continue;
        if (drop_scan_step(replica->scan, all->local)) {
            more = true;
            continue;
        }
        LOCKED(&all->lock);
        drop_scan_free(&replica->scan);
    }
    return more;
}

void drops_came(struct replica *replica, unsigned db, const struct group_drop *drop)
{
    uint64_t hash = hash_of(db, drop);
    struct unconfirmed_drop *d;

    DL_SEARCH_SCALAR(replica->drops, d, hash, hash);
    if (d != NULL)
        forget(replica, d);
    else
        replica->recent[replica->recent_next++ % RECENT_DROPS] = (struct recent_drop){hash, clock_items().ms};
}

void drops_note_manifest(struct replica *replica)
{
    unsigned g = 0;

    while (g < GRANULES_MAX && replica->manifest->granules[g].recipient.boots == 0)
        g++;
    replica->has_given_granules = g < GRANULES_MAX;
}

/* If the holder dies before it has executed the command, all nodes are asked again. But a node of an older
 * version does not do that. And the holder may execute it and then fence this standby, which has no effect on
 * granules that it has already transferred. */
void drops_heard(struct replica *replica, int64_t sent_ms)
{
    bool has_given = replica->manifest != NULL && replica->has_given_granules;
    int64_t margin_ms =
        replica->drops != NULL && (replica->server->standby->is_mixed || has_given) ? SAME_MS : 0;

    while (replica->drops != NULL && replica->drops->ms + margin_ms < sent_ms)
        forget(replica, replica->drops);
}

static bool has_come(struct replica *replica, uint64_t hash, int64_t now_ms)
{
    for (struct recent_drop *r = replica->recent; r < replica->recent + RECENT_DROPS; r++) {
        if (r->hash == hash && now_ms - r->ms < SAME_MS) {
            r->hash = 0;
            return true;
        }
    }
    return false;
}

/* Returns false if there is no room. */
static bool remember(struct replica *replica, unsigned db, const struct group_drop *drop, uint64_t hash,
                     int64_t now_ms)
{
    unsigned count = drop != NULL ? drop->len : 0;
    size_t bytes = sizeof(struct unconfirmed_drop) + count * sizeof(struct slice);
    struct unconfirmed_drop *d;
    uint8_t *text;

    for (unsigned i = 0; i < count; i++)
        bytes += drop->names[i].len;
    if ((replica->drops != NULL && replica->drops_bytes + bytes > UNCONFIRMED_BYTES_MAX) ||
        (d = malloc(bytes)) == NULL)
        return false;
    *d = (struct unconfirmed_drop){.hash = hash, .ms = now_ms, .bytes = bytes, .db = db};
    if (drop != NULL)
        d->drop = (struct group_drop){.kind = drop->kind, .db = drop->db, .names = d->names, .len = count};
    text = (uint8_t *)&d->names[count];
    for (unsigned i = 0; i < count; text += drop->names[i++].len)
        d->names[i] =
            (struct slice){memcpy(text, drop->names[i].data, drop->names[i].len), drop->names[i].len};
    DL_APPEND(replica->drops, d);
    replica->drops_bytes += bytes;
    return true;
}

/* Returns false if the store cannot note more groups at the moment. */
static bool reach_closed(struct server *server, unsigned db, const struct group_drop *drop)
{
    struct replicas *all = server->standby->replicas;
    bool fits = apply(server, HIDDEN_RETENTION, db, drop);
    LOCKED(&all->lock);

    for (struct replica *replica = all->all; fits && replica < all->all + HIDDEN_REPLICAS; replica++) {
        replica->has_last_drop = replica->state == REPLICA_CLOSED;
        fits = !replica->has_last_drop || apply(server, replica->owner, db, drop);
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

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if (replica->state == REPLICA_CLOSED && (drop == NULL || !replica->has_last_drop) &&
            !apply(server, replica->owner, db, drop)) {
            hidden_flush(server, replica->owner, db); /* a miss is better than an old value */
        } else if (replica->state == REPLICA_OPEN && !has_come(replica, hash, now_ms) &&
                   !remember(replica, db, drop, hash, now_ms)) {
            replica_set_state(replica, REPLICA_VOID);
            replica->end = FEED_DELETED;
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
        standby_mark_source_stale(server, GRANULES_MAX);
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
