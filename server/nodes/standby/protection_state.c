/* protection_state.c - says whether a crash of this node would lose an acknowledged change of a kept key. */
#include <string.h>

#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/nodes/handover/retention.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/nodes/standby/standby_inside.h"
#include "server/store/eviction/keep_watch.h"
#include "server/nodes/control/control.h"

static enum protection_gap gap_without_standby(const struct standby *s)
{
    for (const struct feed *f = s->feeds; f < s->feeds + FEEDS; f++) {
        if (f->state >= FEED_SYNCING && f->state <= FEED_HAS_MANIFEST && f->is_greeted && f->failure == NULL)
            return GAP_COPYING;
    }
    return replication_lacks_room(s) ? GAP_NO_ROOM : s->is_mixed ? GAP_OTHER_NODE : GAP_NO_STANDBY;
}

/* Writes of the items that this node has taken over were acknowledged long ago. So no reply waits until its
 * own standby has them. */
static bool is_recovering(const struct server *server, const struct feed *standby_node)
{
    const struct standby *s = server->standby;

    return s->is_recovering || standby_node->manifest_confirmed < s->recovered_version ||
           journal_committed(server->journal) < s->recovered_group;
}

static enum protection_gap stable_gap(struct server *server)
{
    struct standby *s = server->standby;
    const struct feed *standby_node = replication_standby(s);

    if (!serving_is_strict(&server->serving))
        return control_is_strict(server->control) && !s->is_mixed ? GAP_NO_STANDBY : GAP_NOT_STRICT;
    if (standby_node == NULL)
        return gap_without_standby(s);
    if (s->is_mixed)
        return GAP_OTHER_NODE;
    if (!s->manifest_counts)
        return GAP_VOTERS;
    return is_recovering(server, standby_node) || s->stale_sources > 0 || s->lacks_retained ? GAP_RECOVERING
                                                                                            : GAP_NONE;
}

static bool has_manifest_entries(const struct standby *s)
{
    unsigned g = 0;

    while (g < GRANULES_MAX && s->manifest.granules[g].data_epoch.number == 0)
        g++;
    return g < GRANULES_MAX;
}

/* The gaps that other threads can open at any moment. */
static enum protection_gap transient_gap(struct server *server)
{
    const struct standby *s = server->standby;
    struct joint_keys_sizes joint_keys = joint_keys_sizes(server->joint_keys);

    if (serving_left_ms(&server->serving) <= 0 ||
        (serving_is_cut_off(&server->serving) && has_manifest_entries(s)))
        return GAP_VOTERS;
    if (store_has_moves(server->store))
        return GAP_COPYING; /* the option keep has changed */
    if (joint_keys.away + joint_keys.guests > 0 &&
        (s->may_lack_notes || s->keep_version != store_keep_version(server->store)))
        return GAP_COPYING;
    if (joint_keys_script_host(server->joint_keys).is_used_early)
        return GAP_COPYING;
    /* No manifest lists an adopted host, and its retained guests are not replicated. */
    return joint_keys_answers_for_dead(server->joint_keys, clock_ticks_ms()) ? GAP_RECOVERING : GAP_NONE;
}

static void note_gap(struct server *server, enum protection_gap gap)
{
    struct standby *s = server->standby;

    if ((gap == GAP_NONE) == (s->logged == GAP_NONE))
        return;
    s->logged = gap;
    s->since_ms = clock_ticks_ms();
    if (store_keep_version(server->store) == 0)
        return;
    if (gap == GAP_NONE)
        log_event(LOG_LEVEL_NOTICE, "kept_protected", "heir=%s", replication_standby(s)->address);
    else
        log_event(LOG_LEVEL_NOTICE, "kept_unprotected", "reason=%s: %s", protection_word(gap),
                  protection_sentence(gap));
}

void protection_state_update(struct server *server)
{
    enum protection_gap gap = stable_gap(server);

    if (gap == server->standby->gap)
        return;
    server->standby->gap = gap;
    note_gap(server, gap != GAP_NONE ? gap : transient_gap(server));
}

void standby_protection(struct server *server, struct protection *out)
{
    struct standby *s = server->standby;
    const struct feed *standby_node;

    *out = (struct protection){.gap = GAP_OFF, .since_ms = server->up_since.ms};
    if (s == NULL)
        return;
    LOCKED(&s->lock);
    s->gap = stable_gap(server);
    out->gap = s->gap != GAP_NONE ? s->gap : transient_gap(server);
    note_gap(server, out->gap);
    out->since_ms = s->since_ms;
    if ((standby_node = replication_standby(s)) != NULL)
        memcpy(out->standby_node, standby_node->address, sizeof out->standby_node);
}

/* ---- what the standby may lack ---- */

void standby_on_missing_note(struct server *server, const struct key *key)
{
    if (server->standby != NULL && store_keeps(server->store, key->db, key_slice(key)))
        server->standby->may_lack_notes = true;
}

static bool is_kept(void *arg, uint8_t db, struct slice name)
{
    return store_keeps(arg, db, name);
}

/* Keys that have become kept at the joint node go home, and get their notes when they leave again. */
static void look_for_missing_notes(struct server *server)
{
    struct standby *s = server->standby;
    uint64_t version = store_keep_version(server->store);
    bool calls_back = !s->is_mixed && serving_is_strict(&server->serving);

    if (s->keep_version == version && !s->may_lack_notes)
        return;
    s->keep_version = 0; /* so the gap stays open meanwhile */
    s->may_lack_notes = false;
    if (joint_keys_lacks_notes(server->joint_keys, is_kept, server->store, calls_back))
        s->may_lack_notes = true;
    s->keep_version = version;
}

void protection_state_tick(struct worker *w)
{
    struct standby *s = w->server->standby;
    struct protection ignored;

    look_for_missing_notes(w->server);
    pthread_mutex_lock(&s->lock);
    s->lacks_retained = retention_has_taken_over(w->server);
    pthread_mutex_unlock(&s->lock);
    standby_protection(w->server, &ignored); /* for the log */
}
