/* corral_commands.c - the command CORRAL, and the INFO sections about eviction and the miss-ratio curve.
 *
 * CORRAL TRACE is in request/trace.c. Most of this file shows the results of the shadows: which policy `auto`
 * follows and why, and how the hit ratio would change with more or less memory. */
#include "server/command/operator/corral_commands.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/core/hooks.h"
#include "server/command/dump/dump.h"
#include "server/command/handlers.h"
#include "server/command/settings/settings.h"
#include "server/command/operator/max_age.h"
#include "server/command/operator/why.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/loss/losses.h"
#include "server/store/eviction/sample_queue.h"

struct lines {
    shadow_line *at;
    size_t count;
};

__attribute__((format(printf, 2, 3))) static void say(struct lines *lines, const char *format, ...)
{
    va_list args;

    if (lines->count == SHADOW_LINES_MAX)
        return;
    va_start(args, format);
    (void)vsnprintf(lines->at[lines->count++], sizeof(shadow_line), format, args);
    va_end(args);
}

/* ---- eviction ---- */

static void say_why(struct lines *lines, const struct store_shadow_report *r)
{
    const struct auto_stats *a = &r->chosen;

    if (a->before == NULL)
        say(lines, "auto_why:nothing was better than %s by enough", a->now->name);
    else
        say(lines, "auto_why:%s missed %.1f%% less than %s in %.0f sampled reads", a->now->name,
            100 * a->margin, a->before->name, a->reads);
}

size_t eviction_lines(struct server *server, shadow_line at[SHADOW_LINES_MAX])
{
    struct store_shadow_report r;
    struct lines lines = {at, 0};

    store_shadow_report(server->store, &r);
    say(&lines, "eviction_policy:%s", r.policy);
    say(&lines, "eviction_handing_over:%llu", (unsigned long long)r.handing_over);
    say(&lines, "shadow_bytes:%llu", (unsigned long long)r.bytes);
    say(&lines, "shadow_sample_rate:%.6g", r.rate);
    say(&lines, "auto_enabled:%d", r.follows);
    if (!r.follows)
        return lines.count;
    say(&lines, "auto_switches:%llu", (unsigned long long)r.chosen.switches);
    say(&lines, "auto_epochs:%llu", (unsigned long long)r.chosen.epochs);
    say(&lines, "auto_best:%s", r.chosen.best->name);
    say(&lines, "auto_shards_to_change:%u", r.shards_to_change);
    say_why(&lines, &r);
    for (unsigned i = 0; i < STORE_AUTO_CANDIDATES; i++) {
        const struct shadow_stats *f = &r.candidates[i].stats;
        say(&lines, "auto_%s:sampled_hit_ratio=%.4f,error=%.4f,sampled_reads=%.0f,items=%llu,full=%d",
            r.candidates[i].policy, f->hit_ratio, f->error, f->reads, (unsigned long long)f->items, f->full);
    }
    return lines.count;
}

/* ---- the miss-ratio curve ---- */

static uint64_t memory_at(const struct server *server, double scale)
{
    return (uint64_t)((double)server_memory_limit(&server->options) * scale);
}

size_t mrc_lines(struct server *server, shadow_line at[SHADOW_LINES_MAX])
{
    struct store_shadow_report r;
    struct lines lines = {at, 0};

    store_shadow_report(server->store, &r);
    say(&lines, "mrc_enabled:%d", r.curve);
    say(&lines, "mrc_memory:%llu", (unsigned long long)memory_at(server, 1));
    say(&lines, "mrc_sample_readers:%d", sample_queue_is_on(server->store));
    if (!r.curve)
        return lines.count;
    say(&lines, "mrc_policy:%s", r.policy);
    say(&lines, "mrc_sample_rate:%.6g", r.rate);
    say(&lines, "mrc_sampled_reads:%.0f", r.points[0].stats.reads);
    for (unsigned i = 0; i < STORE_CURVE_POINTS; i++) {
        const struct shadow_stats *f = &r.points[i].stats;
        say(&lines, "mrc_%gx:memory=%llu,hit_ratio=%.4f,error=%.4f,full=%d", r.points[i].scale,
            (unsigned long long)memory_at(server, r.points[i].scale), f->hit_ratio, f->error, f->full);
    }
    return lines.count;
}

static void corral_mrc(struct exec *x, struct request *rq)
{
    struct store_shadow_report r;

    (void)rq;
    store_shadow_report(x->store, &r);
    if (!r.curve) {
        reply_error(x, "ERR There is no miss-ratio curve: CONFIG SET mrc-enabled yes");
        return;
    }
    reply_array(x, STORE_CURVE_POINTS);
    for (unsigned i = 0; i < STORE_CURVE_POINTS; i++) {
        reply_array(x, 2);
        reply_integer(x, (int64_t)memory_at(x->server, r.points[i].scale));
        reply_double(x, r.points[i].stats.hit_ratio);
    }
}

/* ---- the sample for corral advise ---- */

static void sample_start(struct exec *x, struct slice word)
{
    uint64_t halvings;

    if (!slice_to_u64(word, &halvings) || halvings > SAMPLE_HALVINGS_MAX)
        reply_not_integer(x);
    else if (!sample_queue_start(x->store, x->session->id, (unsigned)halvings))
        reply_error(x, "ERR another client reads the sample, or did so in the last %d seconds",
                    SAMPLE_READER_TIMEOUT_MS / 1000);
    else
        reply_ok(x);
}

static void sample_read(struct exec *x)
{
    uint8_t *events;
    size_t len;

    switch (sample_queue_read(x->store, x->session->id, &events, &len)) {
    case SAMPLE_READ_OK: reply_bulk(x, len > 0 ? (struct slice){events, len} : slice_of("")); break;
    case SAMPLE_READ_OVERFLOW:
        reply_error(x, "OVERFLOW events were lost: start again with a smaller sample");
        break;
    case SAMPLE_READ_NOT_STARTED: reply_err(x, "the sample was not started, or has timed out"); break;
    }
    free(events);
}

static void sample_curve(struct exec *x, const struct slice *words)
{
    enum { MILLION = 1000000 };
    double hit_ratios[STORE_CURVE_POINTS];
    uint64_t hits;

    for (unsigned i = 0; i < STORE_CURVE_POINTS; i++) {
        if (!slice_to_u64(words[i], &hits) || hits > MILLION) {
            reply_not_integer(x);
            return;
        }
        hit_ratios[i] = (double)hits / MILLION;
    }
    sample_queue_set_curve(x->store, hit_ratios);
    reply_ok(x);
}

static void corral_sample(struct exec *x, struct request *rq)
{
    if (rq->argc == 4 && slice_is(rq->argv[2], "start")) {
        sample_start(x, rq->argv[3]);
    } else if (rq->argc == 3 && slice_is(rq->argv[2], "read")) {
        sample_read(x);
    } else if (rq->argc == 3 && slice_is(rq->argv[2], "stop")) {
        sample_queue_stop(x->store, x->session->id);
        reply_ok(x);
    } else if (rq->argc == 3 + STORE_CURVE_POINTS && slice_is(rq->argv[2], "curve")) {
        sample_curve(x, &rq->argv[3]);
    } else {
        reply_syntax_error(x);
    }
}

/* ---- the commands ---- */

static void corral_trace(struct exec *x, struct request *rq)
{
    hooks.trace(x, rq);
}

static void reply_name(struct exec *x, const struct node_id *id, const char *name)
{
    char text[NODE_ID_TEXT + 1] = "";

    node_id_to_text(id, text);
    reply_text(x, text);
    reply_text(x, name);
}

/* CLUSTER NODES has only the ports for cluster clients, and NODES waits for other nodes. */
static void corral_names(struct exec *x, struct request *rq)
{
    const struct routes *r = x->worker->routes.routes;
    struct control_status status = {.absent.count = 0};
    size_t members = r != NULL ? r->view->member_count : 0, gone = 0;
    char name[ADDRESS_TEXT_MAX];

    (void)rq;
    if (r != NULL && x->server->control != NULL)
        control_status(x->server->control, &status);
    for (size_t i = 0; i < status.absent.count; i++) {
        if (view_find(r->view, &status.absent.all[i].id) == NOBODY)
            status.absent.all[gone++] = status.absent.all[i];
    }
    reply_map(x, members + gone);
    for (size_t i = 0; i < members; i++) {
        routes_address(&r->view->members[i], name);
        reply_name(x, &r->view->members[i].id, name);
    }
    for (size_t i = 0; i < gone; i++) {
        address_print(&status.absent.all[i].name, name);
        reply_name(x, &status.absent.all[i].id, name);
    }
}

static void corral_losses(struct exec *x, struct request *rq)
{
    struct losses *losses = control_losses(x->server);

    if (!slice_is(rq->argv[2], "clear"))
        reply_syntax_error(x);
    else if (losses == NULL || losses_clear(losses))
        reply_ok(x);
    else
        reply_error(x, "ERR the report stays, because its files still wait for the disk");
}

static const struct subcommand corral_subcommands[] = {
    {"backup", "corral|backup", -3, corral_backup},
    {"config", "corral|config", -3, corral_config},
    {"dump", "corral|dump", 3, corral_dump},
    {"followed", "corral|followed", -3, corral_followed},
    {"losses", "corral|losses", 3, corral_losses},
    {"mrc", "corral|mrc", 2, corral_mrc},
    {"names", "corral|names", 2, corral_names},
    {"sample", "corral|sample", -3, corral_sample},
    {"trace", "corral|trace", -3, corral_trace},
    {"why", "corral|why", -2, corral_why},
    {0},
};

static const char *const corral_help[] = {
    "BACKUP (BEGIN | READ | CUT <milliseconds> | RESUME | FINISH | DONE | FAILED <reason>)",
    "    For corral backup: returns the kept keys of this node, and their changes.",
    "CONFIG (SOURCES | RESET <option> | RESET user:<name>)",
    "    For corral config: says where options and users come from, or returns to a configured value.",
    "DUMP <key>",
    "    For corral import: returns the payload of DUMP, the flags of memcached, and the tags.",
    "FOLLOWED <name> [<ticket> FROM <lsn> TO <lsn> BY <id> [SYSTEM <id>]]",
    "    For corral follow: all changes of the database until this ticket have arrived. Returns a new "
    "ticket.",
    "FOLLOWED <name> OPTIONS",
    "    Returns the options max-age and keep, which say which keys the reports are for.",
    "LOSSES CLEAR",
    "    Ends this node's report of lost kept keys. The files with these keys stay.",
    "MRC",
    "    Returns sizes of memory in bytes, each with the estimated hit ratio. It needs mrc-enabled.",
    "NAMES",
    "    Returns the id of each node of the cluster, with the address and port by which the tools name it.",
    "SAMPLE (START <halvings> | READ | STOP | CURVE <hits per million> ...)",
    "    For corral advise: returns what happens to a sample of the keys, and takes the result.",
    "TRACE <command> [<arg> ...]",
    "    Executes a command that reads or writes keys, and returns the way that it has taken.",
    "WHY [<key>]",
    "    Says why a key is gone: it was evicted, has expired, or was deleted, and by which client.",
    "    Without a key, lists the reasons of the latest misses.",
    NULL,
};

const struct command_family corral_family = {"CORRAL", "corral|help", corral_subcommands, corral_help};
