/* async_copy.c - asynchronous replication of the keys that the option standby names and that are not kept.
 *
 * Rules:
 * 1. A copied item is marked. Its next change records only that the copy is deleted (store/copied.h).
 * 2. New items are copied in each tick, and changed ones after a second, because they may change again.
 * 3. A search through all items finds the rest, and counts the copies. It takes 2% of the time at most.
 * 4. A mark does not say who has the copy. So the first search for a standby copies marked items, too, and so
 *    does a later one if the standby has had no room for some.
 * 5. If rule 2 may have overlooked items, the percentage is 99 at most until a later search has ended.
 * 6. Items are skipped while this node does not serve their granule, for example without a lease. The granule
 *    then counts as having no copies until a later search has copied all its items, marked or not.
 *
 * Only worker 0 uses this, except where a comment says otherwise. */
#include <stdlib.h>
#include <string.h>

#include "cluster/slot.h"
#include "protocol/key_names.h"
#include "server/base/gate.h"
#include "server/base/glob.h"
#include "server/base/lock.h"
#include "server/journal/core/standby_records.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/handover/hidden.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/options/keep_words.h"

enum {
    LOOK = 256,        /* items that one step visits */
    LOOK_PAUSE_MS = 4, /* after a search, for each of its steps */
    SEARCH_MS = 1000,
    SHORT_MS = 4000, /* an item that lives no longer is not worth a copy */
    CHANGED_MS = 1000,
    CHANGED_BYTES = 64 * 1024,
    LACKING_MS = 4000, /* until lacking copies are made again. It doubles with each failed attempt */
    LACKING_DOUBLINGS = 7,
    BACKLOG_BYTES = 256 * 1024, /* so that replies do not wait behind copies */
};

/* How many items should have a copy, and how many have one. */
struct tally {
    uint64_t all, copies;
};

/* The items that one call of the store has found. `names.sent` bytes are done. */
struct step {
    enum { STEP_NONE, STEP_NEW, STEP_SEARCH } kind;
    struct worker *worker;
    bool copies_all, is_last, skips;
    struct out names;
    struct tally tally;
    uint64_t stored; /* items_total of the store before */
};

struct async_copy {
    pthread_mutex_t lock; /* for the fields up to `group`; no other lock is taken while it is held */
    struct out changed;   /* the names of items whose copies were deleted */
    int64_t changed_ms;   /* when the first of them was noted */
    struct tally tally;
    bool is_counted;   /* `tally` is about the present standby */
    bool has_skipped;  /* new or changed items may have been overlooked since the last search began */
    bool had_skipped;  /* the same for the time before, until that search ends */
    uint64_t stored;   /* items_total of the store when all new items had been copied */
    uint64_t forgiven; /* how many of the copies that the standby lacked were sent again */
    uint64_t group;    /* the journal's group of the last copy */

    /* Searches are numbered. Any thread may read these. */
    _Atomic uint64_t last_begun, last_ended;
    _Atomic uint64_t awaited[GRANULES_MAX]; /* the search of rule 6 */

    uint64_t session; /* of the standby */
    bool may_copy, has_new, was_new;
    struct store_place *newest;
    struct step step;
    struct out due; /* changed items that are being copied again; `sent` bytes are done */
    bool searches, copies_all;
    bool skips_new; /* the search is about to copy all items, so none of them counts as new */
    uint64_t cursor, steps, lacked;
    struct tally found;
    int64_t search_ms, retry_ms;
    unsigned retries;
    int64_t allowed_bytes, refilled_ms; /* half of cluster-handover-rate */
};

/* Any thread calls it, while a shard and the journal are locked. If there is no room for the name, the next
 * search finds the item. */
static void on_changed(void *arg, const struct key *key)
{
    struct async_copy *c = arg;
    LOCKED(&c->lock);

    if (c->changed.len + KEY_NAME_HEAD + key->len > CHANGED_BYTES) {
        c->has_skipped = true;
        return;
    }
    if (c->changed.len == 0)
        c->changed_ms = clock_ticks_ms();
    out_commit(&c->changed,
               key_name_put(out_room(&c->changed, KEY_NAME_HEAD + key->len), key->db, key_slice(key)));
}

bool async_copy_init(struct server *server)
{
    struct slice words = slice_of(server->options.standby), word;
    struct async_copy *c;
    bool has_others = false;

    while (keep_word_next(&words, &word))
        has_others |= !slice_equals(word, slice_of("kept"));
    if (!has_others)
        return true;
    if ((c = server->standby->async_copy = calloc(1, sizeof *c)) == NULL)
        return false;
    pthread_mutex_init(&c->lock, NULL);
    return (c->newest = calloc(store_places(server->store), sizeof *c->newest)) != NULL &&
           journal_watch_copies(server->journal, on_changed, c);
}

void async_copy_free(struct async_copy **async_copy)
{
    struct async_copy *c = *async_copy;

    *async_copy = NULL;
    if (c == NULL)
        return;
    pthread_mutex_destroy(&c->lock);
    out_free(&c->changed);
    out_free(&c->due);
    out_free(&c->step.names);
    free(c->newest);
    free(c);
}

/* ---- one step ---- */

bool standby_replicates(const struct server *server, struct slice name)
{
    struct slice words = slice_of(server->options.standby), word;
    bool named = false;

    while (!named && keep_word_next(&words, &word))
        named = slice_equals(word, slice_of("yes")) ||
                (!slice_equals(word, slice_of("kept")) && glob_matches(word, name));
    return named;
}

/* A marked item always needs its copy, because it keeps the mark if its life is prolonged. */
static bool is_worth_a_copy(const struct worker *w, uint8_t state, instant expires, bool is_marked)
{
    return (state & ~(unsigned)(ITEM_FILTER | ITEM_COLLECTION)) == 0 &&
           (is_marked || expires.ms == 0 || expires.ms - w->now.ms >= SHORT_MS);
}

static bool awaits_search(const struct async_copy *c, unsigned granule)
{
    return c != NULL && c->awaited[granule] > c->last_ended;
}

static bool is_cache_key(const struct worker *w, uint8_t db, struct slice name)
{
    return !server_db_is_hidden(w->server, db) && !store_keeps(w->server->store, db, name);
}

static unsigned granule_of(const struct worker *w, struct slice name)
{
    return routes_granule(w->routes.routes, slot_of_key(name));
}

/* Returns true if an item of this granule has to be left to the next search (rule 6). */
static bool postpone_if_unserved(const struct worker *w, struct async_copy *c, unsigned granule)
{
    if (w->routes.routes->holders[granule] == ROUTE_HERE)
        return false;
    c->awaited[granule] = c->last_begun + 1;
    return true;
}

static void choose(void *arg, const struct scan_item *item)
{
    struct step *s = arg;
    const struct worker *w = s->worker;
    struct async_copy *c = w->server->standby->async_copy;
    unsigned granule;

    if (!is_worth_a_copy(w, item->state, item->expires, item->copied) ||
        !is_cache_key(w, item->db, item->key) || !standby_replicates(w->server, item->key))
        return;
    granule = granule_of(w, item->key);
    if (postpone_if_unserved(w, c, granule))
        return;
    s->tally.all++;
    if (item->copied && !s->copies_all && c->awaited[granule] != c->last_begun)
        s->tally.copies++;
    else
        out_commit(&s->names,
                   key_name_put(out_room(&s->names, KEY_NAME_HEAD + item->key.len), item->db, item->key));
}

static bool copy(struct worker *w, uint8_t db, struct slice name, bool even_if_marked)
{
    struct key key = store_key_in(w->server->store, db, name);
    struct store_edit e;
    bool is_marked, copied;

    store_edit_begin(w->server->store, w->exec.local, &key, w->now, &e);
    is_marked = e.found && store_edit_is_copied(&e);
    copied = e.found && is_worth_a_copy(w, e.state, e.expires, is_marked) && e.herd.token == 0 &&
             (even_if_marked || !is_marked) && journal_copy(w->server->journal, &e);
    if (copied)
        w->server->standby->async_copy->allowed_bytes -= (int64_t)(name.len + e.stored.len);
    store_edit_end(&e);
    return copied;
}

static bool may_go_on(const struct worker *w, const struct async_copy *c)
{
    return c->allowed_bytes > 0 && journal_backlog(w->server->journal) <= BACKLOG_BYTES;
}

/* Copies the next items of a list. Returns their number. */
static unsigned copy_listed(struct worker *w, struct async_copy *c, struct out *names, bool even_if_marked)
{
    struct slice list = {out_pending(names) > 0 ? names->data + names->sent : NULL, out_pending(names)}, name;
    unsigned copies = 0;
    uint8_t db;

    for (unsigned i = 0; i < LOOK && may_go_on(w, c) && key_name_cut(&list, &db, &name); i++)
        copies += is_cache_key(w, db, name) && !postpone_if_unserved(w, c, granule_of(w, name)) &&
                  copy(w, db, name, even_if_marked);
    names->sent = names->len - list.len;
    return copies;
}

static uint64_t items_total(struct server *server)
{
    struct store_stats stats;

    store_stats(server->store, &stats);
    return stats.items_total;
}

/* New items and the search take turns. */
static void begin_step(struct worker *w, struct async_copy *c)
{
    struct step *s = &c->step;

    if (c->skips_new) {
        *s = (struct step){.kind = STEP_NEW, .worker = w, .stored = items_total(w->server)};
        store_skip_new(w->server->store, c->newest);
        c->has_new = c->skips_new = false;
    } else if (c->has_new && !(c->searches && c->was_new)) {
        *s = (struct step){.kind = STEP_NEW, .worker = w, .stored = items_total(w->server)};
        c->has_new = store_scan_new(w->server->store, c->newest, LOOK, w->now, &s->skips, choose, s);
    } else if (c->searches) {
        *s = (struct step){.kind = STEP_SEARCH, .worker = w, .copies_all = c->copies_all};
        c->cursor = store_scan(w->server->store, STORE_ALL_DATABASES, c->cursor, LOOK, w->now, choose, s);
    }
    c->was_new = s->kind == STEP_NEW;
    s->is_last = s->kind == STEP_NEW ? !c->has_new : c->cursor == 0;
}

static void end_search(const struct worker *w, struct async_copy *c)
{
    int64_t pause_ms = (int64_t)c->steps * LOOK_PAUSE_MS;

    c->search_ms = w->ticks_ms + (pause_ms > SEARCH_MS ? pause_ms : SEARCH_MS);
    c->tally = c->found;
    c->last_ended = c->last_begun;
    c->is_counted = true;
    c->had_skipped = false;
    c->forgiven = c->copies_all ? c->lacked : c->forgiven;
    c->searches = c->copies_all = false;
}

static void forget_step(struct async_copy *c)
{
    out_free(&c->step.names);
    c->step = (struct step){0};
}

/* The caller holds the lock. */
static void end_step(const struct worker *w, struct async_copy *c)
{
    const struct step *s = &c->step;
    struct tally *sum = s->kind == STEP_NEW ? &c->tally : &c->found;

    sum->all += s->tally.all;
    sum->copies += s->tally.copies;
    c->steps += s->kind == STEP_SEARCH;
    c->has_skipped |= s->skips;
    if (s->is_last && s->kind == STEP_NEW)
        c->stored = s->stored;
    else if (s->is_last)
        end_search(w, c);
    forget_step(c);
}

bool async_copy_turn(struct worker *w)
{
    struct async_copy *c = w->server->standby->async_copy;

    if (!c->may_copy ||
        !(c->has_new || c->searches || c->step.kind != STEP_NONE || out_pending(&c->due) > 0) ||
        !may_go_on(w, c))
        return false;
    (void)gate_enter(w->server->gate, w->index);
    routes_enter(w->server, &w->routes);
    if (c->step.kind == STEP_NONE)
        begin_step(w, c);
    c->step.tally.copies += copy_listed(w, c, &c->step.names, true);
    (void)copy_listed(w, c, &c->due, false);
    routes_leave(&w->routes);
    gate_leave(w->server->gate, w->index);
    LOCKED(&c->lock);
    if (c->step.kind != STEP_NONE && out_pending(&c->step.names) == 0)
        end_step(w, c);
    c->group = journal_last(w->server->journal);
    return true;
}

/* ---- regularly ---- */

static void begin_search(struct async_copy *c, bool copies_all, uint64_t lacks)
{
    if (c->step.kind == STEP_SEARCH)
        forget_step(c);
    c->searches = true;
    c->last_begun++;
    c->copies_all = c->skips_new = copies_all;
    c->had_skipped |= c->has_skipped;
    c->has_skipped = false;
    c->lacked = lacks;
    c->cursor = c->steps = 0;
    c->found = (struct tally){0};
}

static bool serves_skipped_granule(const struct async_copy *c, const struct routes *r)
{
    for (unsigned g = 0; r != NULL && g < r->view->rules.granules; g++) {
        if (r->holders[g] == ROUTE_HERE && awaits_search(c, g))
            return true;
    }
    return false;
}

static void plan_search(const struct worker *w, struct async_copy *c, const struct feed *standby_node)
{
    bool lacks = standby_node->lacks > c->forgiven;

    if (standby_node->session != c->session) {
        c->session = standby_node->session;
        c->is_counted = false;
        c->forgiven = c->retries = 0;
        begin_search(c, true, standby_node->lacks);
    } else if (!lacks) {
        c->retry_ms = w->ticks_ms + LACKING_MS;
        c->retries = 0;
    } else if (!c->searches && w->ticks_ms >= c->retry_ms) {
        c->retries += c->retries < LACKING_DOUBLINGS;
        c->retry_ms = w->ticks_ms + ((int64_t)LACKING_MS << c->retries);
        begin_search(c, true, standby_node->lacks);
    }
    if (!c->searches && (w->ticks_ms >= c->search_ms || serves_skipped_granule(c, w->routes.routes)))
        begin_search(c, false, standby_node->lacks);
}

void async_copy_tick(struct worker *w)
{
    struct standby *s = w->server->standby;
    struct async_copy *c = s->async_copy;
    int64_t per_ms = (int64_t)(option_live(w->exec.options, cluster_handover_rate) / 2000);
    const struct feed *standby_node;

    if (c == NULL)
        return;
    c->allowed_bytes = (c->allowed_bytes < 0 ? c->allowed_bytes : 0) +
                       per_ms * (w->ticks_ms - c->refilled_ms < 1000 ? w->ticks_ms - c->refilled_ms : 1000);
    c->refilled_ms = w->ticks_ms;
    c->has_new |= items_total(w->server) != c->stored;
    LOCKED(&s->lock);
    standby_node = s->successor == NULL ? replication_standby(s) : NULL;
    c->may_copy = standby_node != NULL && !standby_node->is_full;
    pthread_mutex_lock(&c->lock);
    if (standby_node != NULL)
        plan_search(w, c, standby_node);
    if (out_pending(&c->due) == 0 &&
        (c->changed.len > CHANGED_BYTES / 2 || w->ticks_ms - c->changed_ms >= CHANGED_MS)) {
        out_free(&c->due);
        c->due = c->changed;
        c->changed = (struct out){0};
    }
    pthread_mutex_unlock(&c->lock);
}

/* ---- figures, for any thread ---- */

uint64_t async_copy_copies(const struct server *server)
{
    struct async_copy *c = server->standby->async_copy;

    if (c == NULL)
        return 0;
    LOCKED(&c->lock);
    return c->tally.copies;
}

/* Returns the fraction of the granules whose items can have a replica. The keys of a dead node exist only
 * once until its standby has taken over, and those that are still at a source have no copy. */
static double covered_part(const struct async_copy *c, const struct routes *r)
{
    unsigned granules = r->view->rules.granules, served = 0, held = 0, covered = 0;

    for (unsigned g = 0; g < granules; g++) {
        served += r->holders[g] != ROUTE_NOBODY;
        held += r->holders[g] == ROUTE_HERE;
        covered += r->holders[g] == ROUTE_HERE && r->source[g] == NOBODY && !awaits_search(c, g);
    }
    return held > 0 ? (double)covered / held * served / granules : 0;
}

/* Adds the items that are not kept. Returns false if they have not been counted for this standby. */
static bool add_copies(struct server *server, const struct feed *standby_node, uint64_t stored,
                       struct tally *sum)
{
    struct async_copy *c = server->standby->async_copy;
    LOCKED(&c->lock);
    uint64_t lacks = standby_node->lacks > c->forgiven ? standby_node->lacks - c->forgiven : 0;
    uint64_t sent = c->tally.copies > lacks ? c->tally.copies - lacks : 0;

    sum->all += c->tally.all + (stored > c->stored ? stored - c->stored : 0) +
                (journal_committed(server->journal) < c->group);
    sum->copies += sent < standby_node->copies ? sent : standby_node->copies;
    return c->is_counted && c->session == standby_node->session;
}

static bool may_have_skipped(struct async_copy *c)
{
    if (c == NULL)
        return false;
    LOCKED(&c->lock);
    return c->has_skipped || c->had_skipped;
}

unsigned standby_percent(struct server *server, const struct routes *routes)
{
    struct standby *s = server->standby;
    uint64_t hidden = hidden_count(server, true);
    const struct feed *standby_node;
    struct store_stats stats;
    struct tally sum;
    double percent;

    store_stats(server->store, &stats);
    sum.all = sum.copies = stats.kept > hidden ? stats.kept - hidden : 0;
    LOCKED(&s->lock);
    if ((standby_node = replication_standby(s)) == NULL ||
        (s->async_copy != NULL && !add_copies(server, standby_node, stats.items_total, &sum)))
        return 0;
    percent = covered_part(s->async_copy, routes) *
              (sum.all == 0 ? 100 : (double)sum.copies * 100 / (double)sum.all);
    return percent > 99 && (s->gap == GAP_RECOVERING || may_have_skipped(s->async_copy)) ? 99
                                                                                         : (unsigned)percent;
}
