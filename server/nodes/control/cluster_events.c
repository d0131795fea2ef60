/* cluster_events.c - the hooks through which the cluster reports on members, voters and losses. */
#include "server/core/stats/command_stats.h"
#include "server/core/stats/slow_requests.h"
#include "server/core/stats/statistics.h"
#include "server/nodes/control/control_inside.h"
#include "server/nodes/loss/losses.h"
#include "server/store/eviction/moved.h"

/* Time for the loss counts to arrive after a partition. Leftover keys stay meanwhile. */
enum { RETURN_MS = 2000 };

static void on_member(void *owner, enum member_event event, const struct record *record)
{
    struct control *c = owner;

    drain_note_member(c, event, record); /* first, because an operator may react to the log */
    publish_log_member(event, record);
    if (event == MEMBER_SUSPECTED && record->probation == 0)
        c->suspected_ms = clock_ticks_ms();
    if (event == MEMBER_FAILED) {
        const struct transport seam = real_transport_seam(c->transport);

        atomic_store_explicit(&c->failed_ms, clock_ticks_ms(), memory_order_relaxed);
        c->unconfirmed_us = seam.now_us(seam.ctx);
    }
    if (event == MEMBER_REVIVED && c->server->standby != NULL && store_has_keep_rules(c->server->store))
        c->sweeps_from_ms = clock_ticks_ms() + RETURN_MS;
    if (event == MEMBER_REMOVED)
        seeds_drop(c, &record->address);
    c->members_changed = true;
    c->state_dirty = true;
}

static bool on_lost(void *owner, unsigned granule, bool had_holder)
{
    struct control *c = owner;

    if (!store_spares_keys(c->server->store))
        return false;
    server_note_loss(c->server); /* a node without its files cannot tell a new cluster from a lost one */
    if (!had_holder && !c->was_in_cluster)
        return false;
    losses_add_granule(c->losses, granule);
    return true;
}

static void on_failed_over(void *owner, unsigned granule)
{
    struct control *c = owner;

    if (store_spares_unkept_keys(c->server->store))
        losses_add_failover(c->losses, granule);
}

static bool has_written(void *owner)
{
    struct control *c = owner;
    struct stats *stats = slow_requests_stats(c->server);
    bool some = stats == NULL;
    struct counters n;

    for (size_t i = 0; !some && i < command_count(); i++)
        some = (command_at(i)->flags & CMD_WRITE) && stats->rows[i].calls > 0;
    stats_free(&stats);
    statistics_sum(c->server, &n);
    return some || n.mc_cmd_set + n.mc_cmd_meta + n.mc_cmd_flush + n.mc_cmd_touch + n.mc_delete_misses > 0;
}

static bool has_items(void *owner)
{
    struct control *c = owner;
    struct store_stats stats;

    store_stats(c->server->store, &stats);
    return stats.items > 0;
}

/* Written at once, because a voter must not answer before. */
static void on_remember(void *owner, const struct voters_memory *memory, uint64_t save)
{
    struct control *c = owner;

    c->state.voters = *memory;
    c->state.save = save;
    if (c->writer != NULL)
        state_writer_give(c->writer, &c->state);
}

static void on_voters(void *owner, const struct voters_record *record, enum voters_cause cause)
{
    char text[VOTERS_MAX * (NODE_ID_TEXT + 2)] = "", endpoints[VOTERS_MAX * ADDRESS_TEXT_MAX] = "";
    size_t len = 0;

    for (unsigned i = 0; i < record->count; i++) {
        if (!(record->voter[i].sets & VOTER_NOW))
            continue;
        if (len > 0) {
            text[len++] = ' ';
            strcat(endpoints, " ");
        }
        control_print_name(owner, &record->voter[i].id, endpoints + strlen(endpoints));
        node_id_to_text(&record->voter[i].id, text + len);
        len += NODE_ID_TEXT;
        text[len] = '\0';
    }
    log_event(LOG_LEVEL_NOTICE, "cluster_voters", "record=%llu complete=%d voters=\"%s\" endpoints=\"%s\"",
              (unsigned long long)record->number, !voters_are_joint(record), text, endpoints);
    if (cause == VOTERS_OF_TWO_HISTORIES)
        log_event(
            LOG_LEVEL_WARNING, "cluster_begins_empty",
            "reason=\"two clusters with the same seeds have met\": each may have outdated values, so all "
            "nodes drop their keys");
    else if (record->number % VOTERS_LOST_STEP == 0)
        log_event(LOG_LEVEL_WARNING, "cluster_begins_empty",
                  "reason=\"a majority of the voters is lost, or has returned without its "
                  "cluster-config-file, or two "
                  "clusters have met\": no voter can confirm the keys, so all nodes drop them");
    else if (cause != VOTERS_FOLLOW)
        log_event(LOG_LEVEL_WARNING, "cluster_begins_empty",
                  "reason=\"other nodes have formed their own cluster, perhaps after losing their files\": "
                  "this node joins them, and their voters cannot confirm its keys");
}

struct cluster_hooks events_hooks(struct control *c)
{
    struct cluster_hooks on = {.owner = c,
                               .publish = publish_routes,
                               .changed = on_member,
                               .leased = terms_leased,
                               .let_go = publish_let_go,
                               .voters = on_voters,
                               .has_written = has_written,
                               .has_items = has_items,
                               .saves = drain_saves,
                               .returns_keys = drain_returns_keys,
                               .lost = on_lost,
                               .failed_over = on_failed_over,
                               .may_leave = drain_may_leave};

    if (c->state_dirty) /* there will be a state file */
        on.remember = on_remember;
    if (c->server->standby != NULL)
        standbys_add_hooks(&on);
    return on;
}
