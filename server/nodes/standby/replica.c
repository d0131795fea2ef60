/* replica.c - the standby's thread: applies the feeds of other nodes to their replicas, and frees these. */
#include "server/nodes/standby/replica.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <utlist.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/process/spent_pages.h"
#include "server/command/databases.h"
#include "server/net/conn.h"
#include "server/net/memory.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/nodes/standby/transitions.h"
#include "server/tls/channel.h"

enum {
    TICK_MS = 100,
    MEASURE_MS = 1000,
    FREEING_MS = 2000,
    REFILL_MS = 300000,     /* evicted copies are sent again at most once in this time */
    CLAIM_LEASES = 6,       /* after a holder's death, its granules are claimed within this time */
    UNCONNECTED_MS = 10000, /* by then, a holder that is alive has fenced this standby */
    SILENT_MS = 120000,     /* the same if its end of the connection may have gone unnoticed */
    SPARE_LEASES = 20,      /* longer than a holder defers a fence */
    RELIED_ON_MS = 1000,
    DROP_TRIES = 300, /* of a millisecond each */
    FULL_PART = 2,    /* while memory is short, at most one item in FULL_PART is a copy */
};

/* The connection of a holder. */
struct feed_conn {
    struct feed_wire wire; /* must be the first member */
    struct feed_conn *next;
    struct replicas *replicas;
    struct replica *replica;
    struct handshake handshake;
    uint8_t question[PEER_FEED_BYTES];
    int64_t read_ms; /* the holder's time in its last message */
    int64_t refused_ms;
};

/* ---- room ---- */

/* Replicas may use the memory of the cache, but leave some to keys that move here. */
static uint64_t kept_bytes_limit(const struct server *server, const struct store_stats *stats)
{
    uint64_t limit =
        option_share(option_live(&server->options, keep_memory), server_memory_limit(&server->options));
    uint64_t most = stats->capacity_bytes / 8 * 7;

    return limit > most && limit < stats->capacity_bytes ? limit : most;
}

static bool is_freeing(const struct replicas *all)
{
    return all->freed_ms != 0 && clock_ticks_ms() - all->freed_ms < FREEING_MS;
}

static bool has_room_for(struct server *server, uint64_t bytes)
{
    struct store_stats stats;

    store_stats(server->store, &stats);
    return bytes == 0 || stats.kept_bytes + bytes <= kept_bytes_limit(server, &stats);
}

/* The caller holds the lock. */
static void make_void(struct replica *replica, enum feed_status why)
{
    if (replica->state != REPLICA_OPEN)
        return;
    replica_set_state(replica, REPLICA_VOID);
    replica->end = why;
}

static bool has_kept_items(const struct replica *replica)
{
    bool some = false;

    for (int db = 0; db < replica->server->options.databases && !some; db++)
        some = hidden_find(replica->server, replica->owner, (unsigned)db, true) != 0;
    return some;
}

static bool is_fed(const struct replica *replica)
{
    return replica->feed_conn != NULL && clock_ticks_ms() - replica->heard_ms < RELIED_ON_MS;
}

/* A holder that defers its fence has no other valid replica. */
static bool may_be_relied_on(const struct replica *replica)
{
    return replica->manifest != NULL && !replica->is_superseded && !replica->is_abandoned &&
           option_live(&replica->server->options, min_replicas_to_write) != 0;
}

/* Returns true if there were any. The caller holds the lock. */
static bool shed_spares(struct replicas *all)
{
    bool some = false;

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if ((replica->state != REPLICA_OPEN && replica->state != REPLICA_CLOSED) || replica->spare_ms == 0 ||
            replica->uses > 0 || may_be_relied_on(replica))
            continue;
        replica_set_state(replica, REPLICA_VOID);
        replica->end = FEED_OVER;
        some = true;
    }
    return some;
}

/* If a replica has a manifest and its holder has died, it is the only copy of these keys. So such a replica
 * is deleted only when a message that was sent after this moment shows that the holder is alive. The caller
 * holds the lock. */
static void shed_one(struct replicas *all)
{
    struct replica *victim = NULL;

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if (replica->state == REPLICA_OPEN && has_kept_items(replica) &&
            (replica->manifest == NULL || (victim == NULL && is_fed(replica))))
            victim = replica;
    }
    if (victim != NULL && victim->manifest == NULL)
        make_void(victim, FEED_NO_ROOM);
    else if (victim != NULL && victim->unwanted_ms == 0)
        victim->unwanted_ms = clock_items().ms;
}

/* The standby reports no single evictions, only how many copies are left. It asks for all copies again when
 * it has plenty of room, because they would otherwise evict other items. */
static void count_copies(struct replicas *all, const struct store_stats *stats)
{
    bool has_evicted = stats->evicted != all->evicted;
    bool has_room = !has_evicted && stats->value_bytes < stats->capacity_bytes / 2;

    all->evicted = stats->evicted;
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        struct replica_copies *c = &replica->copies;

        c->needs_refill |= has_evicted;
        if (c->needs_refill && has_room && all->measured_ms >= c->refill_ends_ms) {
            c->needs_refill = false;
            c->refills++;
            c->refill_ends_ms = all->measured_ms + REFILL_MS;
        }
        if (c->needs_refill || all->is_full || all->measured_ms < c->refill_ends_ms)
            c->count = hidden_count_copies(all->server, replica->owner);
        else
            c->count = FEED_UNCOUNTED;
    }
}

/* The node's own keys have priority, so this may delete a replica. */
static void measure(struct replicas *all, bool must_shed)
{
    struct server *server = all->server;
    uint64_t hidden, kept = store_kept_bytes(server->store, &hidden);
    struct store_stats stats;

    store_stats(server->store, &stats);
    all->is_full = stats.value_bytes >= stats.capacity_bytes / 10 * 9 &&
                   hidden_count(server, false) * FULL_PART > stats.items;
    count_copies(all, &stats);
    if (is_freeing(all) ||
        (kept <= kept_bytes_limit(server, &stats) && !(must_shed && hidden > stats.capacity_bytes / 64)))
        return;
    LOCKED(&all->lock);
    if (!shed_spares(all))
        shed_one(all);
}

void standby_on_no_room(struct server *server)
{
    if (server->standby != NULL)
        server->standby->replicas->must_shed = true;
}

/* ---- what a replay needs ---- */

static uint8_t on_database(void *arg, unsigned number, bool is_kept, bool creates)
{
    struct replica *replica = arg;
    uint8_t db = hidden_find(replica->server, replica->owner, number, is_kept);

    if (db != 0 || !creates)
        return db;
    if (is_kept &&
        hidden_create(replica->server, HIDDEN_RETENTION, number, true) == 0) /* guests and offers need it */
        return 0;
    db = hidden_create(replica->server, replica->owner, number, is_kept);
    if (is_kept && store_keep_version(replica->server->store) == 0) {
        LOCKED(&replica->server->options_lock);

        if (databases_keep(replica->server) != NULL)
            return 0;
    }
    return db;
}

static void on_flush(void *arg, unsigned number)
{
    struct replica *replica = arg;

    hidden_flush(replica->server, replica->owner, number);
    LOCKED(&replica->server->standby->replicas->lock);
    drops_came(replica, number, NULL);
}

/* The workers make room for more groups when they have removed the items of earlier ones. */
static bool on_drop(void *arg, const struct group_drop *drop)
{
    struct replica *replica = arg;
    unsigned tries = 0;

    while (!hidden_drop(replica->server, replica->owner, drop)) {
        if (++tries > DROP_TRIES)
            return false;
        usleep(1000);
    }
    LOCKED(&replica->server->standby->replicas->lock);
    drops_came(replica, drop->db, drop);
    return true;
}

static bool on_note(void *arg, struct slice note)
{
    const struct replica *replica = arg;

    return notes_apply(replica->notes, note);
}

/* ---- replicas ---- */

static void close_feed_conn(struct feed_conn *in)
{
    if (in->replica != NULL)
        in->replica->feed_conn = NULL;
    in->replica = NULL;
    feed_wire_close(&in->wire);
}

static bool put_status(struct feed_conn *in, enum feed_status status)
{
    const struct replica *replica = in->replica;
    const size_t bytes = FEED_STATUS_BYTES;
    struct feed_message m = {
        FEED_STATUS, replica != NULL ? replica->applied : 0, clock_items().ms, in->read_ms, {NULL, bytes}};
    uint8_t *to;

    feed_put_head(&in->wire.out, &m);
    to = number_put(out_room(&in->wire.out, bytes), status, 1);
    to = number_put(to, in->replicas->is_full, 1);
    to = number_put(
        to, replica != NULL ? replay_report(replica->replay).copies_refused + replica->copies.refills : 0, 8);
    to = number_put(to, FEED_KNOWS_FLUSHES | FEED_KNOWS_SCRIPT_HOSTS, 1);
    out_commit(&in->wire.out, number_put(to, replica != NULL ? replica->copies.count : FEED_UNCOUNTED, 8));
    return feed_wire_send(&in->wire);
}

/* The connection stays until the holder closes it, so that this answer is not lost. */
static void refuse(struct feed_conn *in, enum feed_status status)
{
    if (in->replica != NULL)
        in->replica->feed_conn = NULL;
    in->replica = NULL;
    blob_unpin(&in->wire.large);
    in->refused_ms = clock_ticks_ms();
    if (!put_status(in, status))
        close_feed_conn(in);
}

/* No other thread uses a void replica. */
static void free_replica(struct replicas *all, struct replica *replica)
{
    if (replica->feed_conn != NULL)
        refuse(replica->feed_conn, replica->end);
    if (has_kept_items(replica)) {
        all->freed_ms = clock_ticks_ms();
        for (struct replica *other = all->all; other < all->all + HIDDEN_REPLICAS; other++)
            other->unwanted_ms = 0; /* there may be enough room now */
    }
    hidden_release(all->server, replica->owner);
    replay_end(&replica->replay);
    notes_clear(replica->notes);
    missed_expiries_clear(&replica->expiries);
    LOCKED(&all->lock);
    drops_forget(replica);
    free(replica->manifest);
    replica->manifest = NULL;
    replica_set_state(replica, REPLICA_FREE);
}

static void free_void(struct replicas *all)
{
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        bool is_void;

        pthread_mutex_lock(&all->lock);
        is_void = replica->state == REPLICA_VOID;
        pthread_mutex_unlock(&all->lock);
        if (is_void && replica_set_aside(replica))
            free_replica(all, replica);
    }
}

static struct replica *begin_replica(struct replicas *all, const struct node_process *holder,
                                     uint64_t session)
{
    LOCKED(&all->lock);
    struct replica *replica = all->all;
    struct replay_replica calls = {on_database, on_flush, on_drop, on_note, NULL};

    while (replica < all->all + HIDDEN_REPLICAS && replica->state != REPLICA_FREE)
        replica++;
    if (replica == all->all + HIDDEN_REPLICAS ||
        (replica->notes == NULL && (replica->notes = notes_new()) == NULL))
        return NULL;
    calls.arg = replica;
    if ((replica->replay = replay_begin_replica(all->server, all->local, &calls)) == NULL)
        return NULL;
    replica_set_state(replica, REPLICA_OPEN);
    replica->holder = *holder;
    replica->session = session;
    replica->applied = 0;
    replica->copies = (struct replica_copies){.count = FEED_UNCOUNTED};
    replica->hosts_to_adopt = 0;
    replica->is_superseded = false;
    replica->unwanted_ms = replica->spare_ms = 0;
    replica->needed_ms = clock_ticks_ms();
    memset(replica->recent, 0, sizeof replica->recent);
    return replica;
}

/* The holder may vanish before its new full sync is complete, and the old replica may still be valid then.
 * With min-replicas-to-write, the holder relies on that. The caller holds the lock. */
static void abandon(struct replica *replica, enum feed_start start)
{
    if (replica->manifest == NULL || !store_has_keep_rules(replica->server->store)) {
        make_void(replica, FEED_OVER);
        return;
    }
    if (replica->feed_conn != NULL)
        close_feed_conn(replica->feed_conn);
    replica->is_abandoned = start != FEED_IS_NEW_UNFENCED;
    if (!replica->is_abandoned)
        replica->spare_ms = 0; /* its time as a spare begins again */
    else if (replica->state == REPLICA_OPEN)
        replica->spare_ms = clock_ticks_ms();
}

/* Returns the open replica of this session. A process that begins a new one has given up the others. */
static struct replica *find_session(struct replicas *all, const struct node_process *holder, uint64_t session,
                                    enum feed_start start)
{
    LOCKED(&all->lock);
    struct replica *found = NULL;

    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if ((replica->state != REPLICA_OPEN && replica->state != REPLICA_CLOSED) ||
            !process_equals(&replica->holder, holder))
            continue;
        if (replica->session == session && replica->state == REPLICA_OPEN)
            found = replica;
        else if (start != FEED_RESUMES)
            abandon(replica, start);
    }
    return found;
}

/* The holder was declared dead. A second replica of it could not be offered while the first one is. */
static bool uses_replica_of(struct replicas *all, const struct node_process *holder)
{
    LOCKED(&all->lock);
    const struct replica *replica = all->all;

    while (replica < all->all + HIDDEN_REPLICAS && !(replica->state == REPLICA_CLOSED && replica->uses > 0 &&
                                                     process_equals(&replica->holder, holder)))
        replica++;
    return replica < all->all + HIDDEN_REPLICAS;
}

/* Returns true if it has given up spares. */
static bool make_room_for(struct replicas *all, uint64_t bytes, bool is_new_replica)
{
    bool fits = has_room_for(all->server, bytes);
    unsigned used = 0;
    LOCKED(&all->lock);

    for (const struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++)
        used += replica->state != REPLICA_FREE;
    return (!fits || (is_new_replica && used == HIDDEN_REPLICAS)) && shed_spares(all);
}

static void greet(struct replicas *all, struct feed_conn *in)
{
    struct node_process holder = {in->handshake.other, number_get(in->question + 8, 8)};
    uint64_t session = number_get(in->question, 8);
    enum feed_start start = in->question[24];
    bool is_new = start != FEED_RESUMES;
    struct replica *replica = find_session(all, &holder, session, start);

    if (replica == NULL && is_new)
        (void)make_room_for(all, number_get(in->question + 16, 8), true);
    free_void(all);
    if (replica == NULL && (!is_new || server_is_stopping(all->server) || uses_replica_of(all, &holder))) {
        refuse(in, is_new ? FEED_DELETED : FEED_OVER);
        return;
    }
    if (replica == NULL &&
        (!(is_freeing(all) || has_room_for(all->server, number_get(in->question + 16, 8))) ||
         (replica = begin_replica(all, &holder, session)) == NULL)) {
        refuse(in, FEED_NO_ROOM);
        return;
    }
    if (replica->feed_conn != NULL)
        close_feed_conn(replica->feed_conn);
    replica->feed_conn = in;
    replica->is_abandoned = false;
    replica->heard_ms = clock_ticks_ms();
    in->replica = replica;
    if (!put_status(in, FEED_GOES_ON))
        close_feed_conn(in);
}

/* ---- messages ---- */

/* A closed replica ends later, because a claim may still use it. The caller holds the lock. */
static void supersede_others(struct replicas *all, const struct replica *newest)
{
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if (replica == newest || !process_equals(&replica->holder, &newest->holder))
            continue;
        replica->is_superseded = true;
        make_void(replica, FEED_OVER);
    }
}

static enum feed_status take_manifest(struct replicas *all, struct replica *replica, struct slice bytes)
{
    struct manifest *manifest = malloc(sizeof *manifest);

    if (manifest == NULL || !manifest_take(bytes, manifest)) {
        free(manifest);
        return FEED_DELETED;
    }
    LOCKED(&all->lock);
    if (replica->manifest == NULL)
        supersede_others(all, replica);
    free(replica->manifest);
    replica->manifest = manifest;
    drops_note_manifest(replica);
    return FEED_GOES_ON;
}

/* A change that does not fit its key has come too late, so the replica is incomplete. */
static enum feed_status take_records(struct replicas *all, struct replica *replica,
                                     const struct feed_message *m, struct blob *large)
{
    struct replay_report before = replay_report(replica->replay), after;
    enum replay_status status;

    replay_set_ahead(replica->replay, m->other_ms + REPLICA_LATE_MS);
    status = large != NULL ? replay_large_frame(replica->replay, m->body, large)
                           : replay_frame(replica->replay, m->body);
    after = replay_report(replica->replay);
    if (after.copies != before.copies || after.prolonged != before.prolonged) {
        all->copies += after.copies - before.copies;
        all->prolonged += after.prolonged - before.prolonged;
    }
    if (status == REPLAY_NO_SPACE || status == REPLAY_NO_DATABASE)
        return FEED_NO_ROOM;
    return status == REPLAY_OK && after.mismatches == 0 ? FEED_GOES_ON : FEED_DELETED;
}

static enum feed_status take(struct replicas *all, struct replica *replica, const struct feed_message *m,
                             struct blob *large)
{
    if (m->kind == FEED_BEAT)
        return FEED_GOES_ON;
    if ((m->kind != FEED_RECORDS && m->kind != FEED_MANIFEST) || m->number != replica->applied + 1)
        return FEED_DELETED;
    CHECK(replica->is_applying && replica->uses == 0);
    replica->applied++;
    return m->kind == FEED_MANIFEST ? take_manifest(all, replica, m->body)
                                    : take_records(all, replica, m, large);
}

static enum feed_status take_large(struct replicas *all, struct feed_conn *in, struct feed_message *m)
{
    enum feed_status status;
    struct blob *large;

    memory_make_way(all->server, in->wire.large_len);
    if ((large = feed_wire_next_large(&in->wire, m)) == NULL)
        return FEED_GOES_ON;
    in->read_ms = m->time_ms;
    status = take(all, in->replica, m, large);
    blob_unpin(&large);
    memory_measure(all->server);
    return status;
}

/* If a huge message cannot be kept, the cache must not be evicted for it. A shorter one may only replace
 * other values. */
static enum feed_status expect_large(struct replicas *all, struct feed_wire *wire)
{
    enum { HUGE_PART = 8 };
    uint64_t bytes = feed_wire_expected(wire), limit = server_memory_limit(&all->server->options);

    if (bytes >= limit / HUGE_PART) {
        bool sheds = make_room_for(all, bytes < limit ? bytes : limit, false);

        if (bytes > limit || !(sheds || is_freeing(all) || has_room_for(all->server, bytes)))
            return FEED_NO_ROOM;
    }
    if (!feed_wire_expect_large(wire))
        return FEED_NO_ROOM;
    memory_take(all->server, bytes);
    return FEED_GOES_ON;
}

/* Returns false if the replica takes no more messages. */
static bool take_all(struct replicas *all, struct feed_conn *in)
{
    struct replica *replica = in->replica;
    enum feed_status status = FEED_GOES_ON;
    struct feed_message m = {0};
    bool is_open;

    pthread_mutex_lock(&all->lock);
    is_open = replica->is_applying = replica->state == REPLICA_OPEN;
    pthread_mutex_unlock(&all->lock);
    if (is_open && in->wire.large != NULL)
        status = take_large(all, in, &m);
    while (is_open && status == FEED_GOES_ON && feed_wire_next(&in->wire, &m)) {
        in->read_ms = m.time_ms;
        status = take(all, replica, &m, NULL);
    }
    if (is_open && status == FEED_GOES_ON && feed_wire_expected(&in->wire) >= SPENT_BUFFER_MIN)
        status = expect_large(all, &in->wire);
    LOCKED(&all->lock);
    replica->is_applying = false;
    replica->heard_ms = clock_ticks_ms();
    if (status == FEED_GOES_ON && replica->unwanted_ms != 0 && m.kind != 0 &&
        m.time_ms + m.other_ms >= replica->unwanted_ms)
        status = FEED_NO_ROOM;
    if (status != FEED_GOES_ON) {
        make_void(replica, status);
    } else if (m.kind != 0) {
        drops_heard(replica, m.time_ms + m.other_ms);
        missed_expiries_heard(&replica->expiries, m.time_ms + m.other_ms);
    }
    return replica->state == REPLICA_OPEN;
}

static void on_ready(struct loop_source *source, unsigned events)
{
    struct feed_conn *in = (struct feed_conn *)source;
    enum feed_read read = in->wire.loop != NULL ? feed_wire_receive(&in->wire) : FEED_READ_NOTHING;

    (void)events;
    if (in->wire.loop == NULL)
        return;
    if (in->replica == NULL) {
        in->wire.in.sent = in->wire.in.len;
    } else if (read == FEED_READ_SOME && !take_all(in->replicas, in)) {
        free_void(in->replicas);
        if (in->replica != NULL)
            refuse(in, FEED_OVER);
        return;
    }
    if (read == FEED_READ_FAILED ||
        !(read == FEED_READ_SOME && in->replica != NULL ? put_status(in, FEED_GOES_ON)
                                                        : feed_wire_send(&in->wire)))
        close_feed_conn(in);
}

/* ---- regularly ---- */

static bool lives(const struct view *view, const struct node_process *holder)
{
    uint16_t member = view_find(view, &holder->id);

    return view_lives(view, member) && routes_boots(&view->members[member]) == holder->boots;
}

/* Without a majority of the voters, nobody can claim a granule for a long time. */
static bool may_be_claimed(const struct replica *replica, const struct view *view)
{
    unsigned g = 0;

    while (g < view->rules.granules &&
           (replica->manifest->granules[g].data_epoch.number == 0 || view->holder[g] != NOBODY))
        g++;
    return g < view->rules.granules;
}

static bool is_needed(struct replica *replica, const struct view *view, int64_t now_ms)
{
    bool holder_lives = lives(view, &replica->holder);

    if (replica->state == REPLICA_OPEN && holder_lives) {
        replica->needed_ms = now_ms;
        if (replica->is_abandoned)
            return false;
        return now_ms - replica->heard_ms < (replica->feed_conn != NULL  ? SILENT_MS
                                             : replica->manifest != NULL ? UNCONNECTED_MS
                                                                         : RELIED_ON_MS);
    }
    if (replica->manifest == NULL)
        return now_ms - replica->heard_ms < RELIED_ON_MS; /* this node may not know the holder yet */
    if (replica->uses > 0 || replica->hosts_to_adopt != 0 || may_be_claimed(replica, view))
        replica->needed_ms = now_ms;
    return now_ms - replica->needed_ms < CLAIM_LEASES * (int64_t)replica->server->options.cluster_lease_ms;
}

/* A holder that has stopped feeding this node may have no other replica yet. Only the voters know whether
 * this one is still valid, so it stays for a while as a spare. */
static bool may_stay(struct replica *replica, const struct view *view, int64_t now_ms)
{
    if (is_needed(replica, view, now_ms)) {
        replica->spare_ms = 0;
        return true;
    }
    if (replica->spare_ms == 0)
        replica->spare_ms = now_ms;
    return replica->manifest != NULL && !replica->is_superseded && lives(view, &replica->holder) &&
           store_has_keep_rules(replica->server->store) &&
           now_ms - replica->spare_ms < SPARE_LEASES * (int64_t)replica->server->options.cluster_lease_ms;
}

static void forget_old(struct replicas *all, int64_t now_ms)
{
    const struct routes *r = routes_pin_current(all->server);
    LOCKED(&all->lock);

    for (struct replica *replica = all->all; r != NULL && replica < all->all + HIDDEN_REPLICAS; replica++) {
        replica_follow_losses(replica, r);
        drops_maintain(replica);
        if ((replica->state == REPLICA_OPEN || replica->state == REPLICA_CLOSED) &&
            !may_stay(replica, r->view, now_ms)) {
            replica_set_state(replica, REPLICA_VOID);
            replica->end = FEED_OVER;
        }
    }
    routes_unpin(&r);
}

/* The loop may still have an event for a connection that another one has closed, so they are freed here. */
static void sweep_feed_conns(struct replicas *all, int64_t now_ms)
{
    uint64_t demands = link_demands(all->server);
    struct feed_conn *next;

    for (struct feed_conn *in = all->feed_conns; in != NULL; in = next) {
        next = in->next;
        if ((demands != all->demands && !link_may_stay(all->server, &in->handshake)) ||
            (in->replica == NULL && now_ms - in->refused_ms >= UNCONNECTED_MS))
            close_feed_conn(in);
        if (in->wire.loop == NULL) {
            LL_DELETE(all->feed_conns, in);
            free(in);
        }
    }
    all->demands = demands;
}

static void tick(struct replicas *all)
{
    int64_t now_ms = clock_ticks_ms();
    uint64_t hidden;
    bool must_shed;

    if (now_ms - all->ticked_ms < TICK_MS)
        return;
    all->ticked_ms = now_ms;
    must_shed = atomic_exchange(&all->must_shed, false);
    if (must_shed || now_ms - all->measured_ms >= MEASURE_MS ||
        store_kept_bytes(all->server->store, &hidden) > server_memory_limit(&all->server->options) / 2) {
        all->measured_ms = now_ms;
        measure(all, must_shed);
    }
    forget_old(all, now_ms);
    free_void(all);
    sweep_feed_conns(all, now_ms);
}

/* ---- the thread ---- */

static void on_wake(struct loop_source *source, unsigned events)
{
    struct replicas *all = (struct replicas *)((uintptr_t)source - offsetof(struct replicas, source));
    struct feed_conn *arrived, *next;
    eventfd_t ignored;

    (void)events;
    eventfd_read(all->eventfd, &ignored);
    pthread_mutex_lock(&all->lock);
    arrived = all->arrived;
    all->arrived = NULL;
    pthread_mutex_unlock(&all->lock);
    for (struct feed_conn *in = arrived; in != NULL; in = next) {
        next = in->next;
        LL_PREPEND(all->feed_conns, in);
        if (feed_wire_open(&in->wire, all->loop, in->wire.fd, in->wire.tls))
            greet(all, in);
    }
}

void standby_adopt(struct conn *link, const struct handshake *handshake, struct slice body)
{
    struct standby *s = link->worker->server->standby;
    struct feed_conn *in = s != NULL ? calloc(1, sizeof *in) : NULL;

    if (in == NULL)
        return;
    *in = (struct feed_conn){.wire = {.source.ready = on_ready, .fd = link->session.fd, .tls = link->tls},
                             .replicas = s->replicas,
                             .handshake = *handshake};
    memcpy(in->question, body.data, sizeof in->question);
    loop_remove(link->worker->loop, link->session.fd);
    link->session.fd = -1;
    link->tls = NULL;
    LOCKED(&s->replicas->lock);
    LL_APPEND(s->replicas->arrived, in);
    eventfd_write(s->replicas->eventfd, 1);
}

/* A holder that learns that its replica was deleted need not fence this standby. */
static void give_up_all(struct replicas *all)
{
    struct feed_conn *next;

    on_wake(&all->source, 0);
    pthread_mutex_lock(&all->lock);
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++)
        make_void(replica, FEED_DELETED);
    pthread_mutex_unlock(&all->lock);
    for (struct feed_conn *in = all->feed_conns; in != NULL; in = next) {
        next = in->next;
        if (in->replica != NULL)
            refuse(in, in->replica->state == REPLICA_VOID ? in->replica->end : FEED_OVER);
        close_feed_conn(in);
        free(in);
    }
    all->feed_conns = NULL;
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++)
        (void)replica_set_aside(replica); /* control_stop() waits for the files */
}

static void *run(void *arg)
{
    struct replicas *all = arg;

    pthread_setname_np(pthread_self(), "heir");
    while (!all->stops) {
        loop_run(all->loop, loop_wait(all->loop, drops_scan(all) ? 0 : TICK_MS));
        tick(all);
    }
    give_up_all(all);
    return NULL;
}

struct replicas *replicas_new(struct server *server)
{
    struct replicas *all = calloc(1, sizeof *all);

    if (all == NULL)
        return NULL;
    pthread_mutex_init(&all->lock, NULL);
    all->server = server;
    all->source.ready = on_wake;
    for (unsigned i = 0; i < HIDDEN_REPLICAS; i++) {
        all->all[i] = (struct replica){.server = server, .owner = HIDDEN_FIRST_REPLICA + i};
        missed_expiries_init(&all->all[i].expiries);
    }
    if ((all->eventfd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) < 0 || (all->loop = loop_new()) == NULL ||
        !loop_add(all->loop, all->eventfd, LOOP_READ, &all->source) ||
        (all->local = store_local_new(server->store)) == NULL)
        replicas_free(&all);
    return all;
}

bool replicas_start(struct replicas *all)
{
    return all->runs = pthread_create(&all->thread, NULL, run, all) == 0;
}

void replicas_stop(struct replicas *all)
{
    if (!all->runs)
        return;
    all->stops = true;
    eventfd_write(all->eventfd, 1);
    pthread_join(all->thread, NULL);
    all->runs = false;
}

void replicas_free(struct replicas **replicas)
{
    struct replicas *all = *replicas;

    *replicas = NULL;
    if (all == NULL)
        return;
    for (struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        drops_forget(replica);
        replay_end(&replica->replay);
        notes_free(&replica->notes);
        missed_expiries_free(&replica->expiries);
        free(replica->manifest);
    }
    store_local_free(&all->local);
    loop_free(&all->loop);
    if (all->eventfd >= 0)
        close(all->eventfd);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

/* A silent holder may be dead, and this node should then take over before it leaves. */
enum departure standby_departure(struct server *server)
{
    struct replicas *all = server->standby != NULL ? server->standby->replicas : NULL;
    enum departure worst = DEPARTURE_FREE;

    if (all == NULL)
        return worst;
    LOCKED(&all->lock);
    for (const struct replica *replica = all->all; replica < all->all + HIDDEN_REPLICAS; replica++) {
        if (replica->state != REPLICA_OPEN || replica->manifest == NULL)
            continue;
        if (clock_ticks_ms() - replica->heard_ms < RELIED_ON_MS)
            return DEPARTURE_IS_STANDBY;
        if (replica->needed_ms + RELIED_ON_MS > clock_ticks_ms() && replica->feed_conn != NULL)
            worst = DEPARTURE_WAITS;
    }
    return worst;
}
