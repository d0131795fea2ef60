#include "server/tool/status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cluster/placement.h"
#include "server/base/escape.h"
#include "server/tool/status_json.h"
#include "server/tool/survey/db_totals.h"
#include "server/tool/survey/health_verdict.h"
#include "server/tool/survey/node_texts.h"
#include "server/tool/survey/replicas.h"
#include "server/tool/survey/slot_waits.h"
#include "server/tool/survey/totals.h"
#include "server/tool/survey/voters.h"

/* ---- figures, of one node or of all ---- */

static void show_memory(const struct totals *t)
{
    char used[VALUE_MAX], most[VALUE_MAX], resident[VALUE_MAX];

    human(t->memory, used);
    human(t->maxmemory, most);
    human(t->resident, resident);
    printf("memory    %s of %s (%.0f %%), resident %s, policy %s\n", used, most,
           percent(t->memory, t->maxmemory), resident,
           t->policies_differ ? "differs by node" : LOG_STRING(t->policy));
    if (t->kept == 0)
        return;
    human(t->kept_bytes, used);
    human(t->kept_bytes_max, most);
    printf("kept      %s of %s, %.0f keys", used, most, t->kept - t->kept_replicas);
    if (t->kept_replicas > 0)
        printf(" and %.0f replicas", t->kept_replicas);
    putchar('\n');
}

static void show_stats(const struct totals *t, bool verbose)
{
    show_memory(t);
    printf("keys      %.0f, %.0f of them with a time to live\n", t->keys, t->expiring);
    printf("hits      %.2f %% of %.0f look-ups\n", percent(t->hits, t->hits + t->misses),
           t->hits + t->misses);
    if (verbose || t->avoided + t->fetches > 0)
        printf("queries   %.0f avoided by stampede protection, %.0f let through\n", t->avoided, t->fetches);
    printf("gone      %.0f evicted, %.0f expired\n", t->evicted, t->expired);
    printf("clients   %.0f of %.0f", t->clients, t->maxclients);
    if (verbose || t->rejected > 0)
        printf(", %.0f turned away", t->rejected);
    putchar('\n');
    printf("requests  %.0f a second now, %.0f in all, %.0f errors\n", t->rate, t->requests, t->errors);
}

/* ---- the node that was asked ---- */

static void show_uptime(const redisReply *info)
{
    long seconds = (long)figure(info, "uptime_in_seconds");

    if (seconds >= 86400)
        printf("up %ld d %ld h", seconds / 86400, seconds / 3600 % 24);
    else
        printf("up %ld h %ld min %ld s", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

/* If there is only a port for TLS, `port` is that one. */
static void show_port(const char *protocol, const char *port, double tls_port)
{
    printf("%s %s", protocol, port);
    if (tls_port != 0 && tls_port == strtod(port, NULL))
        printf(" (only TLS)");
    else if (tls_port != 0)
        printf(" (TLS: %.0f)", tls_port);
}

static void show_node(const redisReply *info, bool verbose)
{
    char version[VALUE_MAX], pid[VALUE_MAX], port[VALUE_MAX], memcache[VALUE_MAX], workers[VALUE_MAX];

    field(info, "corral_version", version);
    field(info, "process_id", pid);
    field(info, "tcp_port", port);
    field(info, "memcache_port", memcache);
    field(info, "worker_threads", workers);
    printf("node      corral %s, pid %s, ", version[0] != '\0' ? version : "(not a corral node)", pid);
    show_uptime(info);
    putchar('\n');
    if (!verbose)
        return;
    printf("ports     ");
    show_port("redis", port, figure(info, "tls_port"));
    show_port(", memcached", memcache, figure(info, "memcache_tls_port"));
    printf("; %s workers\n", workers);
}

static void show_journal(const redisReply *info)
{
    char size[VALUE_MAX], failure[VALUE_MAX];

    if (figure(info, "aof_enabled") == 0)
        return;
    human(figure(info, "aof_current_size"), size);
    printf("journal   %s%s\n", size,
           figure(info, "aof_rewrite_in_progress") > 0 ? ", a new file is being written" : "");
    field(info, "aof_last_write_error", failure);
    if (failure[0] != '\0')
        printf("warning   writes of kept keys are refused: %s. Check the disk of the option dir\n", failure);
}

static void show_backup(const redisReply *info)
{
    time_t when = (time_t)figure(info, "backup_last_success_time");
    char text[VALUE_MAX];
    struct tm parts;

    if (when > 0 && gmtime_r(&when, &parts) != NULL && strftime(text, sizeof text, "%F %T UTC", &parts) > 0)
        printf("backup    last success at %s\n", text);
}

/* Says for each limit of max-age how old answers can be. */
static void show_follows(const redisReply *info)
{
    char line[VALUE_MAX];
    const char *state;

    for (unsigned i = 0; nth_field(info, "follow", i, line) && (state = strstr(line, ",state=")) != NULL; i++)
        printf("follows   %.*s: %s\n", (int)strcspn(line + strlen("name="), ","), line + strlen("name="),
               state + strlen(",state="));
}

/* Prints a field of INFO unless it is empty, and its numbered forms. */
static void show_advice(const char *title, const redisReply *info, const char *name)
{
    char advice[VALUE_MAX];

    field(info, name, advice);
    if (advice[0] != '\0')
        printf("%-9s %s\n", title, advice);
    for (unsigned i = 0; nth_field(info, name, i, advice); i++)
        printf("%-9s %s\n", title, advice);
}

static void show_findings(const redisReply *info)
{
    show_journal(info);
    show_backup(info);
    show_follows(info);
    show_advice("misses", info, "misses_advice");
    show_advice("herds", info, "herd_advice");
    show_advice("warning", info, "config_advice");
    show_advice("warning", info, "kept_loss_advice");
    show_advice("warning", info, "kept_advice");
    show_advice("warning", info, "database_advice");
    show_advice("warning", info, "backup_advice");
    show_advice("warning", info, "clients_advice");
}

static void show_share(const redisReply *info, const struct totals *own, bool verbose)
{
    bool is_draining = figure(info, "cluster_draining") > 0;
    char used[VALUE_MAX], most[VALUE_MAX];

    if (!verbose && !is_draining)
        return;
    human(own->memory, used);
    human(own->maxmemory, most);
    printf("share     %.1f %% of the slots, %.0f keys, %s of %s%s\n",
           percent(figure(info, "cluster_granules_held"), figure(info, "cluster_granules")), own->keys, used,
           most, is_draining ? ", draining" : "");
    if (verbose)
        printf("served    %.0f requests for its own clients, and %.0f for clients of other nodes\n",
               own->requests, figure(info, "cluster_forward_served"));
}

static void show_hints(const redisReply *info, bool verbose)
{
    double waiting = figure(info, "cluster_hints_waiting"), dropped = figure(info, "cluster_hints_dropped");

    if (waiting + dropped > 0 || (verbose && figure(info, "cluster_hints_stored") > 0))
        printf("hints     failed deletes: %.0f repeated, %.0f waiting, %.0f dropped%s\n",
               figure(info, "cluster_hints_delivered"), waiting, dropped,
               dropped > 0 ? ". Old values may stay until they expire" : "");
}

/* ---- the cluster ---- */

static void show_state(const redisReply *info, const redisReply *names)
{
    double alive = figure(info, "cluster_members_alive"), suspects = figure(info, "cluster_members_suspect");
    bool needs_all_voters =
        2 * (figure(info, "cluster_seats_answering") - 1) <= figure(info, "cluster_seats");
    char state[VALUE_MAX];

    field(info, "cluster_state", state);
    if (health_is_down(info)) {
        printf("cluster   DOWN: no keys are served through this node. Cache reads miss, and writes fail\n");
    } else if (!health_lacks_node(info)) {
        printf("cluster   %s, %.0f node%s\n", state, alive, alive == 1 ? "" : "s");
    } else {
        printf("cluster   DEGRADED: ");
        health_print_absent(stdout, info, names);
        printf(". %.0f %s up, and %s slots are served\n", alive, alive == 1 ? "node is" : "nodes are",
               strcmp(state, "ok") == 0 && suspects == 0 ? "all" : "not all");
        if (strcmp(state, "ok") == 0 && health_lacks_voter(info) && needs_all_voters)
            printf("          If another voter fails, the cluster stops\n");
    }
    if (alive > PLACEMENT_NODES_EVEN)
        printf("          With more than %d nodes, some get no keys, and others up to twice their share\n",
               PLACEMENT_NODES_EVEN);
}

/* Names the nodes that do not answer. For voters, cluster_advice says what to do. */
static void show_absent(const redisReply *info, const redisReply *names)
{
    char copies[VALUE_MAX];
    struct absent_member m;

    field(info, "cluster_standby_percent", copies);
    for (unsigned i = 0; absent_member_read(info, names, i, &m); i++) {
        bool is_dead = strcmp(m.state, "dead") == 0;

        if (strcmp(m.state, "left") == 0)
            printf("          %s was stopped\n", m.label);
        else
            printf("          %s does not answer%s. Start it again\n", m.label,
                   is_dead && copies[0] == '\0' ? ", and its keys are misses until clients store them again"
                                                : "");
        if (is_dead)
            printf("          If it is gone for good, type 'corral forget %s'\n", m.id);
    }
}

static void show_voters(const redisReply *info, bool verbose)
{
    double voters = figure(info, "cluster_seats"), answering = figure(info, "cluster_seats_answering");
    bool must_wait = voters_vouching(info) < answering && !health_is_down(info);
    bool lacks_nodes = voters == 5 && figure(info, "cluster_members_alive") < 5;

    if (!verbose && answering == voters && !must_wait && !lacks_nodes)
        return;
    printf("voters    %.0f of %.0f answer", answering, voters);
    if (must_wait)
        printf(", but not all of them know yet which keys this node serves. Wait before you stop a node");
    putchar('\n');
    if (lacks_nodes)
        printf("          Five voters need five nodes. To run fewer, first name three cluster-seeds\n"
               "          on all five, and restart them one by one (with Helm: voters=3)\n");
}

static void show_promise(const redisReply *info, bool verbose)
{
    char promised[VALUE_MAX], advice[VALUE_MAX];

    field(info, "cluster_consistency", promised);
    field(info, "cluster_advice", advice);
    if (strcmp(promised, "strict") != 0)
        printf("promised  answers in a network partition, which may be outdated (consistency available)");
    else if (verbose || advice[0] != '\0')
        printf("promised  no outdated reads in a network partition (consistency strict)");
    else
        return;
    printf("%s%s\n", advice[0] != '\0' ? "; " : "", advice);
}

static void show_consistency(const redisReply *info, bool verbose)
{
    show_promise(info, verbose);
    if (figure(info, "cluster_seats") > 0)
        show_voters(info, verbose);
    show_advice("disk", info, "cluster_disk_advice");
    show_advice("warning", info, "cluster_zone_advice");
    show_advice("advice", info, "cluster_seeds_advice");
}

static void show_policies(const redisReply *nodes)
{
    char name[VALUE_MAX], policy[VALUE_MAX];

    printf("warning   the eviction policies differ. Choose one: corral config set --all maxmemory-policy "
           "<name>\n");
    for (size_t i = 0; i < nodes->elements; i++) {
        const char *text = nodes->element[i]->str;

        if (node_text_word(text, "address", name) && node_text_word(text, "policy", policy))
            printf("          %s has %s\n", LOG_STRING(name), LOG_STRING(policy));
    }
}

static void show_totals(const struct totals *all, const redisReply *info, const redisReply *nodes,
                        bool verbose)
{
    double members = figure(info, "cluster_members_alive") + figure(info, "cluster_members_suspect");
    char name[VALUE_MAX], prefix[LOG_TEXT_MAX + 16];

    if (all->nodes < members)
        printf("\nTotals of the %u of %.0f nodes that have answered\n", all->nodes, members);
    else
        printf("\nTotals of %u nodes\n", all->nodes);
    show_stats(all, verbose);
    db_totals_print(nodes);
    if (all->policies_differ)
        show_policies(nodes);
    for (size_t i = 1; i < nodes->elements; i++) {
        (void)node_text_word(nodes->element[i]->str, "address", name);
        snprintf(prefix, sizeof prefix, "warning   %s: ", LOG_STRING(name));
        node_texts_print_advice(nodes, i, prefix);
    }
}

static void explain_missing_totals(const struct node *node, const redisReply *info)
{
    printf("totals    not known, because ");
    if (node_is_at_other_port(node, info))
        printf("no other node has answered. For totals, use the node's main port (%.0f)\n",
               figure(info, "tcp_port"));
    else
        printf("some nodes did not answer in time\n");
}

/* `names` and `nodes` are NULL if the node has not answered these questions. */
static void show_cluster(struct node *node, const redisReply *info, const redisReply *names,
                         const redisReply *nodes, bool verbose)
{
    struct totals own = totals_of_node(info), all = nodes != NULL ? totals_of_cluster(nodes) : own;
    bool has_totals = all.nodes > 1;
    char name[VALUE_MAX] = ":";

    show_state(info, names);
    show_absent(info, names);
    show_advice("unserved", info, "cluster_unserved");
    slot_waits_print(stdout, nodes);
    show_consistency(info, verbose);
    replicas_show(node, info, nodes);
    if (has_totals)
        show_totals(&all, info, nodes, verbose);
    else if (figure(info, "cluster_members_alive") > 1)
        explain_missing_totals(node, info);
    if (nodes != NULL && nodes->elements > 0)
        (void)node_text_word(nodes->element[0]->str, "address", name);
    printf("\nThis node only (%s)\n", name[0] != ':' ? LOG_STRING(name) : node_label(node));
    show_node(info, verbose);
    show_share(info, &own, verbose);
    show_hints(info, verbose);
    if (has_totals)
        return;
    show_stats(&own, verbose);
    db_totals_print(nodes);
}

/* ---- the command ---- */

/* Adds the replies about the other nodes, if there are any. */
static void ask_cluster(struct node *node, struct status_replies *r)
{
    struct node second = *node; /* a connection that can be given up */
    char why[VALUE_MAX];
    redisReply *info;

    if (figure(r->info, "cluster_members_alive") == 0)
        return;
    if (try_link(&second)) {
        r->names = names_ask(&second);
        r->nodes = node_texts_ask(&second);
    }
    redisFree(second.link);
    /* NODES may have waited for a node that is suspected by now. */
    if (r->names != NULL && (info = try_asking(node, 1, (const char *[]){"INFO"}, why)) != NULL) {
        freeReplyObject(r->info);
        r->info = info;
    }
}

/* Their figures are in the reply to NODES, which the verdict on a single node does not need. */
static void ask_databases(struct node *node, struct status_replies *r)
{
    if (r->info != NULL && figure(r->info, "cluster_members_alive") == 0)
        r->nodes = node_texts_ask(node);
}

/* Without `verbose`, lines that call for no action are left out, so that the others stand out. */
static void show_text(struct node *node, struct status_replies *r, bool verbose)
{
    open_link(node);
    r->info = ask_info(node);
    ask_cluster(node, r);
    if (figure(r->info, "cluster_members_alive") > 0) {
        show_cluster(node, r->info, r->names, r->nodes, verbose);
    } else {
        struct totals own = totals_of_node(r->info);

        show_node(r->info, verbose);
        show_stats(&own, verbose);
        ask_databases(node, r);
        db_totals_print(r->nodes);
    }
    show_findings(r->info);
}

/* A monitor needs a verdict even if the node does not answer. */
static struct health_verdict ask_health(struct node *node, struct status_replies *r)
{
    char why[VALUE_MAX] = "out of memory";
    struct health_verdict verdict;
    bool is_silent;

    if (try_link(node) && (r->info = try_asking(node, 1, (const char *[]){"INFO"}, why)) != NULL) {
        ask_cluster(node, r);
        return health_judge(r);
    }
    is_silent = node->link != NULL && node->link->err != 0;
    verdict.state = is_silent ? HEALTH_DOWN : HEALTH_UNKNOWN;
    snprintf(verdict.reason, sizeof verdict.reason, "%.500s %s: %s",
             node->path != NULL ? node->path : node_label(node), is_silent ? "does not answer" : "refuses",
             is_silent ? node->link->errstr : why);
    return verdict;
}

/* Without --check, a cluster that is only degraded still counts as a success, because it serves keys. */
static int plain_exit_code(const struct status_replies *r)
{
    return r->info == NULL || health_is_down(r->info);
}

/* Returns the exit code. */
static int show_verdict(struct node *node, struct status_replies *r, const struct args *args)
{
    static const char *const states[] = {"OK", "DEGRADED", "DOWN", "UNKNOWN"};
    struct health_verdict verdict = ask_health(node, r);

    if (args->status_json.is_set) {
        ask_databases(node, r);
        status_json_print(node, r, &verdict);
    } else {
        printf("%s: ", states[verdict.state]);
        escape_print(stdout, slice_of(verdict.reason), false);
        putchar('\n');
    }
    return args->status_check.is_set ? (int)verdict.state : plain_exit_code(r);
}

int do_status(struct node *node, const struct args *args)
{
    struct status_replies replies = {0};
    int code;

    if (args->status_check.is_set || args->status_json.is_set) {
        code = show_verdict(node, &replies, args);
    } else {
        show_text(node, &replies, args->status_verbose.is_set);
        code = plain_exit_code(&replies);
    }
    freeReplyObject(replies.nodes);
    freeReplyObject(replies.names);
    freeReplyObject(replies.info);
    return code;
}
