/* manifest_send.c - keeps this node's manifest and its notes consistent with its routes.
 *
 * The control thread does most of this. A manifest is queued after all earlier changes and before all later
 * ones, so it must be queued before the routes that depend on it are published. */
#include <string.h>

#include "cluster/slot.h"
#include "server/base/lock.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/locations/move_notes.h"
#include "server/nodes/standby/replica.h"
#include "server/nodes/standby/standby_inside.h"
#include "protocol/key_names.h"
#include "server/nodes/handover/retention.h"

static const struct node_process nobody;

/* ---- the manifest ---- */

/* If a source was removed, this node is about to serve keys without asking it. Not all of their changes have
 * records, so all replies wait until the standby knows. The caller holds the lock. */
static void tell_standbys(struct server *server, bool has_lost_source)
{
    struct standby *s = server->standby;

    for (struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state != FEED_HAS_MANIFEST)
            continue;
        feed_collect(f);
        feed_tell(f, &s->manifest, s->version, f == s->successor);
    }
    if (has_lost_source)
        journal_fence(server->journal);
    s->has_news = true;
    worker_wake(server->workers[0]);
}

static bool is_same(const struct manifest_entry *a, const struct manifest_entry *b)
{
    return data_epoch_compare(&a->data_epoch, &b->data_epoch) == 0 && a->has_items == b->has_items &&
           process_equals(&a->source, &b->source) && process_equals(&a->recipient, &b->recipient);
}

/* Returns true if the standbys have to learn of the new entry. */
static bool revise_entry(struct standby *s, unsigned g, struct manifest_entry b, bool *has_lost_source)
{
    struct manifest_entry *was = &s->manifest.granules[g];

    if (b.transfer != was->transfer)
        flushes_forget(&s->manifest.flushes, g);
    was->transfer = b.transfer;
    b.has_items = b.data_epoch.number > 0 && b.items_id == s->opened[g];
    if (s->sources[g] == SOURCE_STALE)
        b.source = nobody;
    if (is_same(&b, was))
        return false;
    *has_lost_source |= was->source.boots > 0 && !process_equals(&was->source, &b.source);
    if (b.recipient.boots > 0 && was->recipient.boots == 0)
        s->yielded = s->version + 1;
    if (was->has_items && b.has_items && !data_epoch_continues(&was->data_epoch, &b.data_epoch))
        s->renamed = s->version + 1;
    *was = b;
    return true;
}

/* `news` has no entries if nothing has changed. So `opened` and `sources` may change only before new
 * routes, or together with the manifest. */
static void revise(struct server *server, const struct manifest_news *news)
{
    static const struct manifest_entry empty;
    struct standby *s = server->standby;
    uint64_t host = joint_keys_host(server->joint_keys, 0).own;
    uint64_t script_host = joint_keys_script_host(server->joint_keys).number;
    bool differs = host != s->manifest.host || script_host != s->manifest.script_host,
         has_lost_source = false;

    s->manifest.host = host;
    s->manifest.script_host = script_host;
    for (unsigned word = 0; news->filled != NULL && word < GRANULES_MAX / 64; word++) {
        for (uint64_t bits = s->filled[word] | news->filled[word]; bits != 0; bits &= bits - 1) {
            unsigned g = word * 64 + (unsigned)__builtin_ctzll(bits);
            bool is_filled = news->filled[word] >> g % 64 & 1;

            differs |= revise_entry(s, g, is_filled ? news->manifest[g] : empty, &has_lost_source);
        }
        s->filled[word] = news->filled[word];
    }
    if (differs) {
        s->version++;
        tell_standbys(server, has_lost_source);
    }
}

bool standby_update_manifest(struct server *server, const struct manifest_news *news)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);
    bool is_known = s->fencing == FENCING_NONE;

    revise(server, news);
    s->manifest_counts = news->counts;
    s->has_quorum = news->has_quorum;
    if (s->is_recovering && !news->is_recovering) {
        s->recovered_version = s->version;
        s->recovered_group = journal_last(server->journal);
    }
    s->is_recovering = news->is_recovering;
    protection_state_update(server);
    for (const struct feed *f = s->feeds; f < s->feeds + FEEDS; f++)
        is_known &= f->state == FEED_UNUSED || !f->was_told || f->manifest_confirmed == s->version;
    if (is_known && s->manifest.script_host != 0)
        joint_keys_on_script_host_known(server->joint_keys, s->manifest.script_host);
    return is_known;
}

void standby_mark_source_stale(struct server *server, unsigned granule)
{
    struct standby *s = server->standby;
    bool differs = false;

    if (s == NULL)
        return;
    LOCKED(&s->lock);
    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        if (s->sources[g] != SOURCE_VALID || (g != granule && granule != GRANULES_MAX))
            continue;
        s->sources[g] = SOURCE_STALE;
        s->stale_sources++;
        differs |= s->manifest.granules[g].source.boots > 0;
        s->manifest.granules[g].source = nobody;
    }
    if (differs) {
        s->version++;
        tell_standbys(server, true);
    }
    protection_state_update(server);
}

/* ---- flushes during a transfer ---- */

void manifest_note_flush(struct server *server, unsigned db)
{
    struct standby *s = server->standby;
    unsigned first = db == STORE_ALL_DATABASES ? 0 : db;
    unsigned end = db == STORE_ALL_DATABASES ? (unsigned)server->options.databases : db + 1;
    bool differs = false;
    LOCKED(&s->lock);

    for (unsigned g = 0; g < GRANULES_MAX; g++) {
        const struct manifest_entry *b = &s->manifest.granules[g];

        for (unsigned d = first; b->transfer != TRANSFER_NONE && d < end; d++) {
            differs |= b->source.boots > 0 && !flushes_have(&s->manifest.flushes, d, g);
            flushes_add(&s->manifest.flushes, d, g);
        }
    }
    if (differs) {
        s->version++;
        tell_standbys(server, true);
    }
    protection_state_update(server);
}

void manifest_adopt_flushes(struct server *server, unsigned g, const bool *databases)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    flushes_forget(&s->manifest.flushes, g);
    s->manifest.granules[g].transfer = TRANSFER_RECIPIENT; /* or revise() would forget them */
    s->filled[g / 64] |= UINT64_C(1) << g % 64;
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        if (databases[db])
            flushes_add(&s->manifest.flushes, db, g);
    }
}

bool standby_has_flushed(struct server *server, unsigned db, unsigned g, enum transfer_role role)
{
    struct standby *s = server->standby;
    LOCKED(&s->lock);

    return s->manifest.granules[g].transfer == role && flushes_have(&s->manifest.flushes, db, g);
}

/* ---- new routes ---- */

struct change {
    struct server *server;
    const struct routes *next;
    bool is_new[GRANULES_MAX]; /* the granule has got a source, or has none any more */
};

static bool is_of_other_pull(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct change *c = arg;
    unsigned g = routes_granule(c->next, slot_of_key(name));

    (void)db;
    (void)note;
    return c->is_new[g] && c->next->source[g] != NOBODY;
}

/* Another node has served the key's granule since, so the retained item is outdated. It is dropped when the
 * key arrives again, or when its recipient confirms. */
static bool is_of_other_items(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct change *c = arg;

    (void)db;
    return note->local != c->next->generation[routes_granule(c->next, slot_of_key(name))];
}

static bool is_guest_at_home(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct change *c = arg;

    (void)db;
    return note->party == PEER_BACK && routes_holder(c->next, slot_of_key(name)) == ROUTE_HERE;
}

/* This node is about to be the home of some of its retained guests. Unless such a key is away, its next item
 * would count as a guest. */
static void forget_orphans(struct change *c)
{
    struct server *server = c->server;
    struct out names = {0};
    struct slice name;
    uint8_t db;

    (void)notes_select(server->notes, NOTE_RETAINED, is_guest_at_home, c, SIZE_MAX, &names);
    for (struct slice list = {names.data, names.len}; key_name_cut(&list, &db, &name);) {
        struct key key = store_key_in(server->store, db, name);
        LOCKED(retention_lock(server, &key));

        if (retention_has(server, &key, PEER_BACK) && !notes_get(server->notes, NOTE_AWAY, &key, NULL))
            retention_drop(server, server->standby->local, &key);
    }
    out_free(&names);
}

static void follow_sources(struct change *c)
{
    struct standby *s = c->server->standby;
    LOCKED(&s->lock);

    for (unsigned g = 0; g < c->next->view->rules.granules; g++) {
        c->is_new[g] = (s->sources[g] == SOURCE_NONE) != (c->next->source[g] == NOBODY);
        if (c->is_new[g]) {
            s->stale_sources -= s->sources[g] == SOURCE_STALE;
            s->sources[g] = s->sources[g] == SOURCE_NONE ? SOURCE_VALID : SOURCE_NONE;
        }
    }
}

static void follow_hosts(struct server *server, const struct routes *next)
{
    bool serves[GRANULES_MAX];

    for (unsigned g = 0; g < next->view->rules.granules; g++)
        serves[g] = next->holders[g] == ROUTE_HERE;
    joint_keys_follow_hosts(server->joint_keys, next->generation, serves, next->view->rules.granules);
}

void standby_before_routes(struct server *server, const struct routes *next)
{
    struct change c = {.server = server, .next = next};

    if (server->standby == NULL)
        return;
    follow_sources(&c);
    notes_remove_some(server, server->standby->local, NOTE_ARRIVED, is_of_other_pull, &c);
    retention_forget_stays(server, server->standby->local, is_of_other_items, &c);
    follow_hosts(server, next);
    promotion_take_notes(server, next);
    forget_orphans(&c);
}

void standby_opens(struct server *server, const struct routes *next)
{
    struct standby *s = server->standby;

    if (s == NULL)
        return;
    LOCKED(&s->lock);
    for (unsigned g = 0; g < next->view->rules.granules; g++) {
        if (next->holders[g] == ROUTE_HERE)
            s->opened[g] = next->items_id[g];
    }
}

/* ---- for worker 0 ---- */

/* The standby must first know that the source has gone. */
static bool is_after_its_pull(void *arg, uint8_t db, struct slice name, const struct note *note)
{
    const struct change *c = arg;
    unsigned g = routes_granule(c->next, slot_of_key(name));
    const struct standby *s = c->server->standby;

    (void)db;
    (void)note;
    return s->sources[g] == SOURCE_NONE && s->manifest.granules[g].source.boots == 0;
}

void manifest_tick(struct worker *w)
{
    struct change c = {.server = w->server, .next = w->routes.routes};

    if (notes_count(w->server->notes, NOTE_ARRIVED) == 0 || w->routes.routes->pulls)
        return;
    LOCKED(&w->server->standby->lock);
    notes_remove_some(w->server, w->exec.local, NOTE_ARRIVED, is_after_its_pull, &c);
}
