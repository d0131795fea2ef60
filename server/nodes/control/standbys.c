/* standbys.c - connects the cluster with replication: passes the manifest on, and fences failed standbys.
 *
 * The manifest is computed only after a change (cluster_take_changes()), and for new routes. */
#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/hooks.h"
#include "server/nodes/control/control_inside.h"

enum { CHECK_TURNS = 32 }; /* with self-check: turns without a change for each check */

/* ---- hooks of cluster.h ---- */

static bool on_manifest_entry(void *owner, const struct node_process *dead, unsigned granule,
                              struct manifest_entry *out)
{
    const struct control *c = owner;

    return hooks.manifest_entry(c->server, dead, granule, out);
}

static void on_takes_over(void *owner, unsigned granule, const struct node_process *dead,
                          enum promotion promotion)
{
    const struct control *c = owner;

    hooks.takes_over(c->server, granule, dead, promotion);
}

static uint32_t on_fence_count(void *owner, const struct node_process *donor)
{
    const struct control *c = owner;

    return hooks.fence_count_of(c->server, donor);
}

void standbys_add_hooks(struct cluster_hooks *on)
{
    on->manifest_entry = on_manifest_entry;
    on->fence_count = on_fence_count;
    on->takes_over = on_takes_over;
}

/* ---- the manifest ---- */

static unsigned granules_of(const struct control *c)
{
    return cluster_state(c->cluster)->view->rules.granules;
}

static void check_unchanged(const struct control *c)
{
    static const struct manifest_entry empty;
    const struct cached_manifest *m = &c->manifest;
    struct manifest_entry *entries = malloc(granules_of(c) * sizeof *entries);
    uint64_t filled[GRANULES_MAX / 64];

    if (entries == NULL)
        return;
    cluster_manifest(c->cluster, entries, filled);
    for (unsigned g = 0, count = granules_of(c); g < count; g++) {
        const struct manifest_entry *is = filled[g / 64] >> g % 64 & 1 ? &entries[g] : &empty;
        const struct manifest_entry *was = m->filled[g / 64] >> g % 64 & 1 ? &m->entries[g] : &empty;

        CHECK(data_epoch_compare(&is->data_epoch, &was->data_epoch) == 0 && is->items_id == was->items_id);
        CHECK(process_equals(&is->source, &was->source) && process_equals(&is->recipient, &was->recipient));
        CHECK(is->transfer == was->transfer);
    }
    CHECK(cluster_is_recovering(c->cluster) == m->is_recovering);
    free(entries);
}

/* Returns true if the standbys already have the current manifest. */
static bool send_manifest(struct control *c)
{
    struct cached_manifest *m = &c->manifest;
    struct manifest_news news = {.manifest = m->entries};

    if (!m->is_current) {
        cluster_manifest(c->cluster, m->entries, m->filled);
        m->is_recovering = cluster_is_recovering(c->cluster);
        m->is_current = true;
        m->is_acked = false;
        news.filled = m->filled;
    }
    news.is_recovering = m->is_recovering;
    news.counts = cluster_manifest_counts(c->cluster);
    news.has_quorum = cluster_hears_voters(c->cluster);
    return hooks.update_manifest(c->server, &news);
}

void standbys_before_routes(struct control *c)
{
    c->manifest.is_current = false;
    (void)send_manifest(c);
}

/* Like send_manifest(), between the events of the cluster. */
static bool follow_changes(struct control *c)
{
    struct cached_manifest *m = &c->manifest;

    if (cluster_take_changes(c->cluster))
        m->is_current = false;
    if (m->is_current && option_live(&c->server->options, self_check) && ++m->quiet_turns % CHECK_TURNS == 0)
        check_unchanged(c);
    return send_manifest(c);
}

/* ---- each turn ---- */

static void log_awaited(struct control *c)
{
    unsigned granules = cluster_awaited_granules(c->cluster);

    if (granules > 0 && !c->awaits_holder && cluster_hears_voters(c->cluster)) {
        c->awaits_holder = true;
        log_event(LOG_LEVEL_WARNING, "holder_awaited",
                  "granules=%u: a node has vanished without a valid replica, so its slots wait for it. "
                  "If its process has ended, restart it or run \"corral forget\"",
                  granules);
    } else if (granules == 0 && c->awaits_holder) {
        c->awaits_holder = false;
        log_event(LOG_LEVEL_NOTICE, "holder_wait_ended", "granules=0: no slot waits for an absent node");
    }
}

static void begin_fence(struct control *c)
{
    enum fence_task task = hooks.fence_task(c->server);

    cluster_set_replication(c->cluster, option_live(&c->server->options, min_replicas_to_write) != 0,
                            task == FENCE_IS_DEFERRED || task == FENCE_BY_TRANSFER);
    c->is_fencing = task == FENCE_AT_ONCE || task == FENCE_BY_TRANSFER;
    if (task == FENCE_AT_ONCE)
        cluster_raise_epochs(c->cluster);
    else if (task == FENCE_BY_TRANSFER)
        cluster_transfer_to_self(c->cluster);
}

/* Fences a failed standby by raising the data epochs of all granules. Once a quorum has recorded them, the
 * standby can no longer take over with its manifest. */
void standbys_turn(struct control *c)
{
    cluster_set_keeps_keys(c->cluster, store_has_keep_rules(c->server->store));
    log_awaited(c);
    if (c->is_fencing && cluster_has_raised_epochs(c->cluster)) {
        c->is_fencing = false;
        (void)follow_changes(c); /* the next standby must get the new data epochs with its first manifest */
        /* Without leases, a fence ends without the voters, so the withheld replies must not be sent. If this
         * node has left, its routes have no granules, and terms_look() has not noticed the lapse. */
        if (cluster_state(c->cluster)->self == NOBODY)
            serving_lapsed(&c->server->serving);
        hooks.fenced(c->server);
        terms_look(c);
    }
    if (!c->is_fencing)
        begin_fence(c);
    if (follow_changes(c) && !c->manifest.is_acked) {
        c->manifest.is_acked = true;
        cluster_on_manifest_acked(c->cluster);
    }
}
