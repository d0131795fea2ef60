/* group_commands.c - INVALIDATE PREFIX, INVALIDATE TAG, TAG and memcached's mi: drop groups of keys at once.
 *
 * INVALIDATE normally names keys, and in a cluster, each node handles its own ones. With PREFIX or TAG, it
 * concerns all nodes and a whole database. So it needs another row in the table of commands, and
 * invalidate_row() returns this row. */
#include <stdio.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/core/changes.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/operator/why.h"
#include "server/command/refuse.h"
#include "server/command/run.h"
#include "server/command/scan/group_scan.h"
#include "server/command/tags.h"
#include "server/command/value.h"
#include "server/command/words.h"
#include "server/journal/core/recording.h"
#include "server/nodes/control/known_members.h"
#include "server/herd/herd_rules.h"
#include "server/origin/origins.h"
#include "server/push/events.h"
#include "server/push/park.h"

enum {
    LOOK_MS = 10,   /* how often a waiting request checks whether there is room */
    WAIT_MS = 5000, /* longer than the names of groups must be kept */
};

bool is_tag_word(struct slice word)
{
    return slice_is(word, "tag") || slice_is(word, "tags");
}

bool names_group(const struct request *rq)
{
    return rq->argc >= 3 && (slice_is(rq->argv[1], "prefix") || is_tag_word(rq->argv[1]));
}

const struct command *invalidate_row(const struct command *invalidate, const struct request *rq)
{
    return names_group(rq) ? command_find(slice_of("invalidategroup")) : invalidate;
}

/* Clients that load a key at the moment need the name, too. But if there are many names, other drops count
 * more. */
enum { KEEP_FOR_LOADS_MS = 10 * 1000 };

/* Returns how long the name of a dropped group must be kept, because older items may still arrive during this
 * time. They can come from a node that drops the group later, or from an origin that was asked before. An
 * origin sends the tags of a value only together with the value. */
static span keep_for(const struct exec *x, enum group_kind kind)
{
    unsigned modes = atomic_load_explicit(&x->server->modes, memory_order_relaxed);
    int64_t moves = modes & SERVER_CLUSTER ? 3 * option_live(x->options, cluster_forward_timeout) : 0;
    int64_t comes = kind == GROUP_TAG ? origins_tagged_span(x->server).ms : 0;

    return (span){moves > comes ? moves : comes};
}

/* Returns how long dropped values can still be served as stale, like after INVALIDATE of single keys. This is
 * 0 if no rule of herd-protect serves stale values. */
static uint32_t stale_ms(const struct exec *x)
{
    const struct herd_rules *rules = atomic_load_explicit(&x->server->herd_rules, memory_order_acquire);

    return rules != NULL && rules->graces ? (uint32_t)option_live(x->options, herd_grace_ms) : 0;
}

/* Returns a number that identifies the client that drops the group, and is the same on all nodes. A client
 * never drops several groups at the same time. */
static uint64_t begun_by(const struct exec *x)
{
    if (x->asked != NULL)
        return x->asked->node * UINT64_C(0x9e3779b97f4a7c15) ^ x->asked->asker;
    return x->gathered != NULL ? address_of(x->session) : 0;
}

static bool is_from_node(const struct exec *x)
{
    return x->asked != NULL && (x->asked->header.flags & PEER_LOCAL);
}

/* Returns true if another node reports that all nodes have executed a drop (remote/gather/invalidate_all.c).
 */
static bool is_settled(const struct exec *x, const struct request *rq)
{
    return is_from_node(x) && slice_is(rq->argv[1], "settled");
}

uint32_t invalidategroup_flags(uint32_t flags, const struct request *rq)
{
    if (group_scan_is_asked(rq))
        return (flags & ~(uint32_t)CMD_WRITE) | CMD_SKIP_MONITOR;
    return rq->argc > 1 && slice_is(rq->argv[1], "settled") ? flags | CMD_SKIP_MONITOR : flags;
}

/* Other clients drop so many groups that there is no room for another name. The request waits until the
 * background walk has freed some names. */
static void wait_for_room(struct exec *x, const struct request *rq, span kept)
{
    if (exec_may_park(x) && !session_waits_no_more(x->session)) {
        exec_park_look(x, (span){kept.ms + WAIT_MS}, after(x->steady, (span){LOOK_MS}));
        x->session->waits_for = "memory";
        return;
    }
    counter_add(x->counters, groups_refused, 1);
    refuse_request(x, rq, "ERR", "too many different groups were dropped within a moment; try again");
}

void group_reply_done(struct exec *x)
{
    if (x->session->dialect == DIALECT_MEMCACHE)
        reply_line(x, "HD");
    else
        reply_ok(x);
}

/* If another node has asked, the reply contains the members of the cluster that this node knows.
 * remote/gather/invalidate_all.c compares them. */
static void reply_done(struct exec *x)
{
    const struct routes *routes = x->worker->routes.routes;
    char text[KNOWN_MEMBERS_TEXT];

    if (!is_from_node(x) || routes == NULL) {
        group_reply_done(x);
        return;
    }
    /* An absent donor has missed the drop. No node agrees with 0, so the command is not confirmed yet. */
    if (x->server->standby != NULL && known_members_may_lack_donor(routes))
        known_members_text(0, text);
    else
        known_members_text(known_members(routes), text);
    reply_raw(x, text, strlen(text));
}

/* Writes for example "the tag red by 10.0.0.4:53122 (worker-3)", for CORRAL WHY. */
static void say_who(const struct exec *x, const struct group_drop *drop, char who[STORE_ACTOR_NAME])
{
    char client[STORE_ACTOR_NAME], others[20] = "";

    why_name_client(x, client, sizeof client);
    if (drop->len > 1)
        snprintf(others, sizeof others, " or %u more", drop->len - 1);
    snprintf(who, STORE_ACTOR_NAME, "the %s %.32s%s by %.56s", drop->kind == GROUP_TAG ? "tag" : "prefix",
             LOG_TEXT(drop->names[0]), others, client);
}

/* Logs at most one line each second, even if clients drop more groups. The next line says how many were left
 * out. In a cluster, only the node that got the client's request writes the line. */
static void log_drop(struct exec *x, const struct group_drop *drop)
{
    static _Atomic int64_t next_ms;
    static _Atomic uint64_t left_out;
    int64_t next = atomic_load_explicit(&next_ms, memory_order_relaxed);

    if (x->asked != NULL)
        return;
    if (x->steady.ms < next ||
        !atomic_compare_exchange_strong_explicit(&next_ms, &next, x->steady.ms + 1000, memory_order_relaxed,
                                                 memory_order_relaxed))
        atomic_fetch_add_explicit(&left_out, 1, memory_order_relaxed);
    else
        log_event(LOG_LEVEL_NOTICE, "groups_dropped", "addr=%s db=%u %s=\"%s\" groups=%u left_out=%llu",
                  x->session->address, x->session->db, drop->kind == GROUP_TAG ? "tag" : "prefix",
                  LOG_TEXT(drop->names[0]), drop->len,
                  (unsigned long long)atomic_exchange_explicit(&left_out, 0, memory_order_relaxed));
}

bool group_drop(struct exec *x, const struct group_drop *drop)
{
    struct group_drop with_who = *drop;
    char who[STORE_ACTOR_NAME];
    bool dropped;

    say_who(x, drop, who);
    with_who.who = who;
    dropped = hooks.before_drop(x->server, drop) && store_drop_groups(x->store, &with_who);
    if (dropped) {
        hooks.after_drop(x->server, drop);
        journal_dropped(x, drop);
        counter_add(x->counters, groups_dropped, drop->len);
        changes_dropped(x->server, x, drop->db);
    }
    return dropped;
}

void cmd_invalidate_group(struct exec *x, struct request *rq)
{
    enum group_kind kind = is_tag_word(rq->argv[1]) ? GROUP_TAG : GROUP_PREFIX;
    span kept = keep_for(x, kind);
    struct group_drop drop = {.kind = kind,
                              .db = x->db,
                              .names = rq->argv + 2,
                              .len = rq->argc - 2,
                              .keep = after(x->steady, kept),
                              .keep_if_room = after(x->steady, (span){KEEP_FOR_LOADS_MS}),
                              .now = x->now,
                              .stale_ms = stale_ms(x),
                              .begun_by = begun_by(x)};
    bool began, dropped;

    if (is_settled(x, rq)) {
        store_settle_drops(x->store, drop.begun_by);
        reply_ok(x);
        return;
    }
    if (is_from_node(x) && x->asked->asker == 0 && group_scan_is_asked(rq)) { /* not for a client */
        group_scan_serve(x, rq);
        return;
    }
    if (!names_group(rq)) {
        if (x->session->dialect == DIALECT_MEMCACHE)
            reply_line(x, MEMCACHE_BAD_LINE);
        else
            reply_syntax_error(x);
        return;
    }
    if (!groups_fit_at_all(drop.kind, drop.names, drop.len)) {
        counter_add(x->counters, groups_refused, 1);
        refuse_request(x, rq, "ERR", "too many different groups in one command");
        return;
    }
    if (!command_begin_ordered(x, &began))
        return;
    drop.db = x->db; /* SWAPDB may have run first */
    dropped = group_drop(x, &drop);
    command_end_ordered(x, began);
    if (!dropped) {
        wait_for_room(x, rq, kept);
        return;
    }
    log_drop(x, &drop);
    for (unsigned i = 0; i < drop.len && x->asked == NULL; i++) /* only the client's node publishes it */
        events_dropped(x, kind == GROUP_TAG, drop.names[i]);
    reply_done(x);
}

void mc_mi(struct exec *x, struct request *rq)
{
    cmd_invalidate_group(x, rq);
}

/* ---- tags ---- */

bool read_tags(struct exec *x, const struct request *rq, uint32_t from, struct store_tags *tags)
{
    tags->len = rq->argc - from;
    if (tags->len > STORE_TAGS_MAX)
        return reply_error(x, "ERR a key has %d tags at most", STORE_TAGS_MAX);
    for (unsigned i = 0; i < tags->len; i++)
        tags->tags[i] = group_tag(rq->argv[from + i]);
    return true;
}

void cmd_tag(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    struct store_tags tags;
    struct store_edit edit;
    bool there;

    if (!read_tags(x, rq, 2, &tags))
        return;
    exec_edit(x, rq, 1, &edit);
    if ((there = edit_exists(&edit)))
        status = store_edit_tag(&edit, &tags);
    if (there && status == STORE_OK && x->running != NULL) /* the store reports only changes of the value */
        hooks.key_event(x->server, x, x->db, rq->argv[1], (struct store_change){.kind = CHANGE_WRITTEN});
    store_edit_end(&edit);
    reply_stored_count(x, status, there);
}
