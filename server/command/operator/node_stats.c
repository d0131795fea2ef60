/* node_stats.c - the command NODES: the figures of all nodes, for the status page and the tool.
 *
 * The reply has one text for each node. Its first line consists of words such as `keys=12`, separated by
 * blanks. Then there is a line for each advice to the operator, which begins with "! ". With NODES HISTORY,
 * lines with the figures of the last hour follow, one for each moment (history.h). With NODES KEYS, those of
 * node_keys.h follow. */

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#include "config.h"
#include "protocol/cut.h"
#include "server/base/lock.h"
#include "server/core/stats/statistics.h"
#include "server/core/hooks.h"
#include "server/core/protection.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/command/operator/backup_status.h"
#include "server/command/operator/db_figures.h"
#include "server/command/operator/db_options.h"
#include "server/command/operator/history.h"
#include "server/command/operator/keep_advice.h"
#include "server/command/operator/key_rules_sync.h"
#include "server/command/operator/max_age.h"
#include "server/command/operator/keys/node_keys.h"
#include "server/command/operator/why.h"
#include "server/nodes/control/cluster_report.h"
#include "server/nodes/control/consistency.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/control/unserved.h"
#include "server/nodes/loss/losses.h"
#include "server/options/announce.h"
#include "server/herd/advice.h"
#include "server/net/memory.h"

enum { LINE_MAX_BYTES = 100 + CONSISTENCY_ADVICE_MAX };

__attribute__((format(printf, 2, 3))) static void say(struct out *text, const char *format, ...)
{
    char line[LINE_MAX_BYTES];
    va_list words;
    int len;

    va_start(words, format);
    len = vsnprintf(line, sizeof line, format, words);
    va_end(words);
    out_append(text, line, (size_t)len < sizeof line ? (size_t)len : sizeof line - 1);
}

/* ---- this node ---- */

static uint64_t processor_ms(void)
{
    struct rusage all = {0};

    getrusage(RUSAGE_SELF, &all);
    return (uint64_t)(all.ru_utime.tv_sec + all.ru_stime.tv_sec) * 1000 +
           (uint64_t)(all.ru_utime.tv_usec + all.ru_stime.tv_usec) / 1000;
}

/* A single node does not know by which address clients reach it. */
static void say_place(struct exec *x, struct out *text)
{
    const struct routes *r = x->worker->routes.routes;
    char id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX];
    bool is_down = cluster_is_down(x->server, r);
    unsigned slots = 0;

    if (!routes_of_several(r) && !is_down) {
        say(text, "node=%s address=:%d state=ok slots=%d", x->server->run_id, x->options->port, SLOTS);
        return;
    }
    node_id_to_text(&r->view->members[r->self].id, id);
    routes_address(&r->view->members[r->self], address);
    for (unsigned slot = 0; slot < SLOTS; slot++)
        slots += routes_holder(r, slot) == ROUTE_HERE;
    say(text, "node=%s address=%s state=%s slots=%u", id, address,
        control_drains(x->server->control) ? "stopping"
        : is_down                          ? "down"
                                           : "ok",
        slots);
}

/* Counts the keys that clients can see, so without replicas. */
static struct store_db_count count_keys(struct server *server)
{
    struct store_db_count all = {0};

    for (unsigned db = 0; !server_db_is_hidden(server, db); db++) {
        struct store_db_count one = store_key_count(server->store, db);

        all.items += one.items;
        all.expiring += one.expiring;
    }
    return all;
}

static void say_policy(struct server *server, struct out *text)
{
    LOCKED(&server->options_lock);
    say(text, " policy=%s", server->options.maxmemory_policy);
}

static void say_stats(struct exec *x, struct out *text)
{
    struct server *server = x->server;
    struct store_db_count keys = count_keys(server);
    unsigned misses[REMOVAL_CAUSES];
    struct store_stats store;
    struct counters c;

    server_counters(server, &c);
    server_store_stats(server, &store);
    say(text, " http=%d version=" CORRAL_VERSION " uptime=%lld", x->options->http_port,
        (long long)since(x->steady, server->up_since).ms / 1000);
    say(text,
        " requests=%" PRIu64 " hits=%" PRIu64 " misses=%" PRIu64 " evicted=%" PRIu64 " refused=%" PRIu64,
        c.commands_processed, c.keyspace_hits, c.keyspace_misses, store.evicted, c.oom_refused + c.too_large);
    say(text, " clients=%u keys=%" PRIu64 " memory=%" PRIu64 " maxmemory=%" PRIu64 " processor_ms=%" PRIu64,
        atomic_load_explicit(&server->clients, memory_order_relaxed), keys.items, server_used_memory(server),
        (uint64_t)option_live(&server->options, maxmemory), processor_ms());
    /* `memory` is the whole process, and `counted` is the part of it that maxmemory limits. */
    say(text, " counted=%" PRIu64 " served=%" PRIu64,
        store.memory_bytes + atomic_load_explicit(&server->heap_bytes, memory_order_relaxed),
        c.forward_served);
    say(text, " expiring=%" PRIu64 " expired=%" PRIu64 " fetches=%" PRIu64 " avoided=%" PRIu64, keys.expiring,
        store.expired, c.herd_fetches, c.herd_fetches_avoided);
    say(text,
        " rate=%" PRIu64 " errors=%" PRIu64 " maxclients=%d rejected=%" PRIu64 " kept_bytes_max=%" PRIu64,
        atomic_load_explicit(&server->rates.commands, memory_order_relaxed), server_errors_total(server),
        option_live(&server->options, maxclients), c.connections_rejected, store_keep_max(server->store));
    say_policy(server, text);
    why_misses(server, x->now, misses);
    for (unsigned i = 0; i < REMOVAL_CAUSES; i++)
        say(text, " missed_%s=%u", why_reason((enum removal_cause)i), misses[i]);
    if (store.kept > 0)
        say(text, " kept=%" PRIu64 " kept_bytes=%" PRIu64 " kept_replicas=%" PRIu64, store.kept,
            store.kept_bytes, store.kept_hidden);
    if (x->options->sentinel_port != 0) { /* for other nodes: sentinel/sentinel_nodes.c */
        struct sentinel_ports told = announce_sentinel(x->options);

        say(text, " master_port=%d sentinel_port=%d replica_port=%d", told.master, told.sentinel,
            told.replica);
    }
}

/* Adds a word such as db1=hits:90,misses:10,... for each database, and one by which the nodes can
 * be compared. */
static void say_databases(struct server *server, struct out *text)
{
    struct db_figures all[STORE_DATABASES_MAX];
    unsigned len = db_figures_get(server, all);
    uint32_t digest;

    for (const struct db_figures *f = all; f < all + len; f++) {
        say(text, " db%u=hits:%" PRIu64 ",misses:%" PRIu64 ",recent_hits:%" PRIu64 ",recent_misses:%" PRIu64,
            f->db, f->hits, f->misses, f->recent_hits, f->recent_misses);
        say(text, ",bytes:%" PRIu64 ",kept_bytes:%" PRIu64 ",evicted:%" PRIu64, f->bytes, f->kept_bytes,
            f->evicted);
        say(text, ",reserved_memory:%" PRIu64 ",maxmemory:%" PRIu64 ",keep_memory:%" PRIu64,
            f->limits.reserved, f->limits.max, f->limits.kept_max);
    }
    LOCKED(&server->options_lock);
    if ((digest = db_options_digest(&server->options)) != 0)
        say(text, " db_options=%" PRIu32, digest);
}

static void say_protection(struct exec *x, struct out *text)
{
    struct protection p;

    if (!protection_is_wanted(x->server))
        return;
    hooks.protection(x->server, &p);
    say(text, " unprotected=%s unprotected_ms=%" PRIu64, protection_word(p.gap),
        p.gap != GAP_NONE ? protection_age_ms(&p, x->steady) : 0);
}

/* Adds a word such as WAIT_VOTERS=slots,microseconds for each reason why slots are unserved. */
static void say_waits(const struct unserved_slots *by_reason, struct out *text)
{
    for (unsigned reason = 0; reason < WAIT_REASONS; reason++)
        if (by_reason[reason].count > 0)
            say(text, " %s=%u,%" PRId64, unserved_reason_name(reason), by_reason[reason].count,
                by_reason[reason].left_us);
}

static void say_losses(struct exec *x, struct out *text)
{
    struct losses *losses = control_losses(x->server);
    char advice[LOSS_ADVICE_MAX];

    for (unsigned i = 0; losses != NULL && losses_advice(losses, i, advice); i++)
        say(text, "\n! %s", advice);
}

static void say_backups(struct exec *x, struct out *text)
{
    struct backup_status status = backup_status_get(x->server);
    char advice[BACKUP_ADVICE_MAX];

    backup_status_advice(&status, advice);
    if (advice[0] != '\0')
        say(text, "\n! %s", advice);
}

/* The status page shows this without a password, so it names no client. */
static void say_refused_clients(struct exec *x, struct out *text)
{
    char advice[REFUSED_ADVICE_MAX];

    for (unsigned reason = 0; reason < REFUSED_REASONS; reason++)
        if (refused_clients_advice(x->server, reason, x->steady, false, advice))
            say(text, "\n! %s", advice);
}

/* The same advice as in `corral status`. `voters` is NULL if another node
 * asks, because its own is enough. */
static void say_advice(struct exec *x, const struct cluster_voters *voters, struct out *text)
{
    char about_voters[CONSISTENCY_ADVICE_MAX] = "", about_clients[HISTORY_ADVICE_MAX],
         about_copies[FOLLOW_ADVICE_MAX], about_rules[KEY_RULES_ADVICE_MAX], about_kept[KEEP_ADVICE_MAX];
    const char *about_misses = why_advice(x->server, x->now);
    struct advice_kind kind;
    char about_herds[ADVICE_TEXT_MAX], about_databases[DB_ADVICE_MAX];

    if (voters != NULL)
        consistency_advice(voters, about_voters);
    if (about_voters[0] != '\0')
        say(text, "\n! %s", about_voters);
    for (unsigned i = 0; voters != NULL && i < KEY_RULES; i++)
        if (key_rules_advice(x->server, i, about_rules))
            say(text, "\n! %s", about_rules);
    say_losses(x, text);
    say_backups(x, text);
    say_refused_clients(x, text);
    keep_advice(x->store, x->now, about_kept);
    if (about_kept[0] != '\0')
        say(text, "\n! %s", about_kept);
    keep_advice_on_replica(x->server, x->steady, about_kept);
    if (about_kept[0] != '\0')
        say(text, "\n! %s", about_kept);
    for (unsigned i = 0; i < DB_ADVICE_KINDS; i++)
        if (db_advice(x->server, i, about_databases))
            say(text, "\n! %s", about_databases);
    if (about_misses[0] != '\0')
        say(text, "\n! %s", about_misses);
    history_advice(x->server, about_clients);
    if (about_clients[0] != '\0')
        say(text, "\n! %s", about_clients);
    for (unsigned i = 0; follow_advice(x->server, i, about_copies); i++)
        if (about_copies[0] != '\0')
            say(text, "\n! %s", about_copies);
    for (unsigned i = 0; advice_get(x->server, i, &kind); i++)
        if (kind.values > 0 && !kind.is_key) /* a node of 0.4.0 would show its name without a login */
            say(text, "\n%s%s", kind.cause.reason == ADVICE_TIMEOUTS ? "! " : ADVICE_NAMES_KEYS,
                advice_text(&kind, about_herds));
}

static void say_history(struct exec *x, struct out *text)
{
    struct moment moments[HISTORY_LEN];
    size_t len = history_read(x->server, moments);

    for (size_t i = 0; i < len; i++) {
        const struct moment *m = &moments[i];

        say(text,
            "\n%" PRId64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64
            " %" PRIu64,
            m->seconds, m->requests, m->hits, m->misses, m->evicted, m->refused, m->spared, m->used,
            m->slow_us);
    }
}

/* ---- the others ---- */

static const char *state_of(enum member_state state)
{
    return state == MEMBER_LEFT ? "stopped" : state == MEMBER_DEAD ? "failed" : "silent";
}

static void put_absent(struct exec *x, const struct member_list *absent)
{
    for (size_t i = 0; i < absent->count; i++) {
        char id[NODE_ID_TEXT + 1] = "", address[ADDRESS_TEXT_MAX], line[LINE_MAX_BYTES];

        node_id_to_text(&absent->all[i].id, id);
        address_print(&absent->all[i].name, address);
        snprintf(line, sizeof line, "node=%s address=%s state=%s", id, address,
                 state_of(absent->all[i].state));
        reply_text(x, line);
    }
}

static bool next_text(struct slice *answer, struct slice *text)
{
    struct slice reply;

    return cut_reply(answer, &reply) && cut_bulk(reply, text);
}

/* Writes the texts of the other nodes, unless it only `counts` them. Returns their number. */
static size_t put_others(struct exec *x, bool counts)
{
    struct slice answer, text;
    size_t len, all = 0;

    for (uint32_t i = 0; hooks.answer_of_node(x, i, &answer); i++) {
        if (!cut_array(&answer, &len) || len != 1 || !next_text(&answer, &text))
            continue;
        all++;
        if (!counts)
            reply_bulk(x, text);
    }
    return all;
}

void cmd_nodes(struct exec *x, struct request *rq)
{
    bool history = rq->argc == 2 && slice_is(rq->argv[1], "history");
    bool keys = rq->argc >= 2 && slice_is(rq->argv[1], "keys");
    bool starts = keys && rq->argc == 3 && slice_is(rq->argv[2], "start");
    struct control_status status = {.absent.count = 0};
    struct out text = {0};

    if (rq->argc != 1u + history + keys + starts) {
        reply_error(x, "ERR syntax error: NODES [HISTORY | KEYS [START]]");
        return;
    }
    if (x->server->control != NULL)
        control_status(x->server->control, &status);
    if (x->asked != NULL) /* the node that asks lists the absent nodes */
        status.absent.count = 0;
    say_place(x, &text);
    say_stats(x, &text);
    say_databases(x->server, &text);
    say_protection(x, &text);
    say_waits(status.unserved, &text);
    say_advice(x, x->server->control != NULL && x->asked == NULL ? &status.voters : NULL, &text);
    if (history)
        say_history(x, &text);
    else if (starts)
        node_keys_start(x);
    else if (keys)
        node_keys_write(x, &text);
    reply_array(x, 1 + put_others(x, true) + status.absent.count);
    reply_bulk(x, (struct slice){text.data, text.len});
    x->out->failed |= text.failed;
    out_free(&text);
    put_others(x, false);
    put_absent(x, &status.absent);
}
