/* hooks.c - the table of functions that lower layers call in higher layers. */
#include "server/core/hooks.h"

#include "server/core/blocked_pops.h"
#include "server/filter/change_times.h"
#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/core/transaction.h"
#include "server/herd/moves/moving_loads.h"
#include "server/nodes/cluster_scan/cluster_scan.h"
#include "server/nodes/handover/handover.h"
#include "server/nodes/handover/joint/joint.h"
#include "server/nodes/handover/stopping.h"
#include "server/nodes/handover/joint/joint_scan.h"
#include "server/herd/herd.h"
#include "server/herd/protect.h"
#include "server/herd/rule_stats.h"
#include "server/journal/backup.h"
#include "server/nodes/inbound/inbound.h"
#include "server/origin/origins.h"
#include "server/push/events.h"
#include "server/push/push.h"
#include "server/push/slow_job.h"
#include "server/nodes/remote/ask/forward.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/news/flush_news.h"
#include "server/nodes/remote/news/protection_news.h"
#include "server/nodes/remote/news/rule_news.h"
#include "server/nodes/remote/gather/everywhere.h"
#include "server/nodes/remote/gather/everywhere_now.h"
#include "server/nodes/remote/gather/expected.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/gather/split_transaction.h"
#include "server/nodes/remote/locks/lock_waits.h"
#include "server/nodes/remote/locks/locking.h"
#include "server/nodes/remote/lost_slots.h"
#include "server/request/dispatch.h"
#include "server/request/parse.h"
#include "server/request/trace.h"
#include "server/script/script.h"
#include "server/script/undo.h"
#include "server/nodes/standby/standby.h"
#include "server/nodes/handover/move.h"
#include "server/request/unanswered.h"

/* ---- parts of a session ---- */

static void end_fill(struct worker *w, struct session *s, enum ending ending)
{
    /* If the request comes back to this node, it keeps its place in the queue, so the bit stays set. */
    if (ending != ENDS_ANSWERED && ending != ENDS_IN_PIECES) {
        herd_leave(w->server, s);
        return;
    }
    s->holding &= ~(unsigned)HOLDS_FILL;
    herd_answered(&w->exec);
}

static void end_origin_write(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    origins_leave(w->server, s);
}

static void end_pop(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    blocked_pops_leave(w->server, s);
}

static void end_gather(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    (void)ending;
    gather_end(s);
}

static void end_calls(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    if (ending == ENDS_REFUSED)
        queue_refuse(s, s->refused);
    else
        queue_leave(s);
}

static void end_locks(struct worker *w, struct session *s, enum ending ending)
{
    if (ending == ENDS_CLOSED)
        locking_abandon(w, s);
    else
        locking_end(w, s);
}

static void end_lock_turn(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    lock_waits_end(w, s);
}

static void end_trace(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    (void)ending;
    trace_end(s);
}

static void end_joint(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    (void)ending;
    s->holding &= ~(unsigned)(HOLDS_JOINT | HOLDS_SPLIT_TAG);
}

static void end_slow_job(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    (void)ending;
    slow_job_leave(s);
}

static void end_scan(struct worker *w, struct session *s, enum ending ending)
{
    (void)w;
    (void)ending;
    joint_scan_end(s);
}

static void end_leases(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    protect_leave(w, s);
    if (s->got_lease)
        herd_lessees_gone(w->server, (struct lessee_route){.connection = s});
    if (s->forwarded_lease)
        calls_client_gone(w, s);
    s->got_lease = s->forwarded_lease = false;
}

static void end_script(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    interpreter_leave(w, s);
}

static void end_push(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    push_leave(w, s);
}

static void end_transaction(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    transaction_free(w->server, s);
}

static void end_backup(struct worker *w, struct session *s, enum ending ending)
{
    (void)ending;
    backup_stream_leave(w->server, s);
}

static const struct session_part parts[] = {
    {"another-node", HOLDS_GATHER, gather_holds, end_gather},
    {"another-node", HOLDS_FORWARDS, NULL, end_calls},
    {NULL, HOLDS_LOCKS, locking_holds, end_locks},
    {NULL, HOLDS_LOCK_TURN, NULL, end_lock_turn},
    {"a-fill", HOLDS_FILL, NULL, end_fill},
    {NULL, 0, NULL, end_leases},
    {"an-origin", HOLDS_WRITE, NULL, end_origin_write},
    {NULL, 0, NULL, end_script},
    {NULL, 0, NULL, end_push},
    {NULL, 0, NULL, end_backup},
    {"an-element", HOLDS_POP, blocked_pops_holds, end_pop},
    {NULL, HOLDS_TRACE, trace_holds, end_trace},
    {NULL, HOLDS_JOINT, NULL, end_joint},
    {NULL, HOLDS_SLOW_JOB, NULL, end_slow_job},
    {NULL, HOLDS_SCAN, joint_scan_holds, end_scan},
    {NULL, HOLDS_TRANSACTION, transaction_holds, end_transaction},
};

const char *session_waits_for(const struct session *s)
{
    size_t i = 0;

    if (s->parked == PARK_PAUSED)
        return "the-end-of-a-pause";
    if (s->parked == PARK_CALL)
        return "another-node";
    if (s->waits_for != NULL)
        return s->waits_for;
    /* HOLDS_FORWARDS may belong to later requests. */
    while (i < sizeof parts / sizeof *parts &&
           (parts[i].name == NULL || !(s->holding & ~(unsigned)HOLDS_FORWARDS & parts[i].bit)))
        i++;
    return i < sizeof parts / sizeof *parts ? parts[i].name : "its-turn";
}

void session_parts_end(struct worker *w, struct session *s, enum ending ending)
{
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        unsigned bit = parts[i].bit;

        if ((s->holding & (unsigned)ending & bit) || (bit == 0 && ending == ENDS_CLOSED))
            parts[i].end(w, s, ending);
    }
}

static void lose_turn(struct worker *w, struct session *s)
{
    herd_leave(w->server, s);
}

/* Finds the rule because of which a read waits: here, at the node of its key, or at one of several nodes. */
static void count_hang_up(struct server *server, const struct session *s)
{
    const struct forward_extras *extras = queue_waits_long(s) ? queue_first(s)->extras : NULL;
    struct tally *tally = s->waiter.tally;

    if (tally == NULL && extras != NULL && extras->reads && extras->has_miss)
        tally = extras->miss.tally;
    if (tally == NULL && s->gather != NULL && s->yields)
        tally = s->gather->tally;
    if (tally != NULL || s->waiter.candidate_since_ms != 0)
        herd_note_disconnected(server, s, tally);
}

static bool may_be_served(struct exec *x, const struct command *command, const struct request *rq)
{
    return joint_serves(x, command, rq) && !lock_waits_delay_pop(x, command, rq);
}

/* ---- routes ---- */

/* This node does not know which keys were deleted lately at the node that served them. */
static void before_routes(struct server *server, const struct routes *before, struct routes *next)
{
    struct followed *followed = store_followed(server->store);

    rule_news_follow(server, before, next);
    standby_before_routes(server, next);
    handover_before(server, before, next);
    standby_opens(server, next);
    loads_follow_routes(server, before, next);
    if (routes_have_more(next, before))
        change_times_note_all(server->change_times, clock_ticks_ns());
    if (followed != NULL && routes_have_more(next, before))
        followed_all_deleted(followed, clock_items());
}

/* If a machine loses its power, its links do not close. */
static void end_leases_of_failed_nodes(struct server *server, const struct view *before,
                                       const struct view *now)
{
    for (size_t i = 0; i < before->member_count; i++) {
        const struct view_member *m = &before->members[i];
        uint16_t at = view_find(now, &m->id);

        if (m->state != VIEW_FAILED && (at == NOBODY || now->members[at].state == VIEW_FAILED))
            herd_lessees_gone(server, (struct lessee_route){.node = node_id_mark(&m->id)});
    }
}

static void after_routes(struct server *server, const struct routes *before, const struct routes *now)
{
    handover_after(server, before, now);
    if (before == NULL)
        return;
    lost_slots(server, before, now);
    end_leases_of_failed_nodes(server, before->view, now->view);
    joint_follow(server, before, now);
    protection_news_follow(server, before, now);
}

static bool may_go(struct server *server, bool *granules, bool closed)
{
    return flush_news_lets_go(server) && handover_lets_go(server, granules) &&
           joint_lets_go(server, granules) && origins_let_go(server, granules, closed);
}

static enum departure departure(struct server *server)
{
    enum departure items = stopping_look(server), replicas = standby_departure(server);

    return items > replicas ? items : replicas;
}

static void old_routes_released(struct server *server)
{
    herd_flushed(server, CHANGES_ALL_DATABASES);
    lost_all_slots(server);
}

const struct hooks hooks = {
    .dispatch = dispatch,
    .look_ahead = dispatch_look_ahead,
    .waits_long = queue_waits_long,
    .put_held = queue_put_held,
    .parts = parts,
    .parts_len = sizeof parts / sizeof *parts,
    .lose_turn = lose_turn,
    .count_hang_up = count_hang_up,
    .unanswered = unanswered_input,
    .script_deletes = script_deletes,
    .link_open = inbound_open,
    .link_close = inbound_close,
    .link_is_idle = inbound_is_idle,
    .link_each = inbound_each,
    .link_dispatch = inbound_dispatch,
    .request_leave = inbound_request_leave,
    .request_resume = inbound_request_resume,
    .request_waits = inbound_request_waits,
    .has_origin = origins_has,
    .key_changed = herd_changed,
    .keys_flushed = herd_flushed,
    .key_event = events_changed,
    .hidden_key_expired = standby_on_hidden_expiry,
    .before_flush = handover_flush,
    .after_flush = standby_flushed,
    .has_flushed = standby_has_flushed,
    .before_drop = standby_drops,
    .after_drop = standby_dropped,
    .is_replicated = standby_replicates,
    .standby_is_silent = standby_is_silent,
    .bring_copy = standby_bring,
    .retain_copy = standby_retain,
    .mark_source_stale = standby_mark_source_stale,
    .on_no_room = standby_on_no_room,
    .on_missing_note = standby_on_missing_note,
    .update_manifest = standby_update_manifest,
    .manifest_entry = standby_manifest_entry,
    .takes_over = standby_takes_over,
    .fence_count_of = move_fence_count_of,
    .fence_task = standby_fence_task,
    .fenced = standby_fenced,
    .protection = standby_protection,
    .copied_percent = standby_percent,
    .trace = trace_run,
    .writes_state = protection_news_state,
    .tell_rules = rule_news_tell,
    .answers_elsewhere = several_nodes_replied,
    .put_answers_before = several_nodes_put_before,
    .put_answers_left = several_nodes_put_rest,
    .rewind_answers = several_nodes_rewind,
    .is_in_share = split_is_in_share,
    .begin_queued = split_begin,
    .end_queued = split_end,
    .run_everywhere = everywhere_run_queued,
    .keys_elsewhere = everywhere_keys,
    .put_keys_elsewhere = everywhere_put_keys,
    .answer_of_node = everywhere_answer,
    .forget_answers = everywhere_forget,
    .place_of_joint_keys = joint_place,
    .run_cluster_scan = cluster_scan_run,
    .reply_cluster_scan = cluster_scan_reply,
    .answer_cluster_scan = cluster_scan_answer,
    .scan_with_joint_keys = joint_scan,
    .joint_node = joint_node,
    .joint_ready = joint_ready,
    .joint_is_out_of_reach = joint_is_out_of_reach,
    .joint_recheck = joint_recheck,
    .keys_are_still_here = joint_still_here,
    .has_become_late = inbound_has_become_late,
    .fetches_key = joint_fetches,
    .tell_mark = expected_tell,
    .is_as_expected = expected_holds,
    .script_keeps_to_keys = script_keeps_to_keys,
    .begin_undo = undo_begin,
    .save_for_undo = undo_save_queued,
    .end_undo = undo_end,
    .may_be_served = may_be_served,
    .read_meets_lock = lock_waits_delay_read,
    .before_routes = before_routes,
    .after_routes = after_routes,
    .old_routes_released = old_routes_released,
    .may_go = may_go,
    .sweep = handover_sweep,
    .departure = departure,
    .count_lost = stopping_count_lost,
    .set_all_aside = stopping_set_aside,
};
