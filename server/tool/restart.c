#include "server/tool/restart.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cluster/slot.h"
#include "server/base/escape.h"
#include "server/tool/node_list.h"
#include "server/tool/process.h"
#include "server/tool/survey/replicas.h"
#include "server/tool/survey/share.h"
#include "server/tool/survey/voters.h"

enum { LOOK_US = 50 * 1000, VOTERS_WAIT_S = 5, SOME_MISSING_S = 5, ALL_MISSING_S = 15 };

struct plan {
    const char *name;    /* NULL: all nodes */
    const char *command; /* NULL: use the command line of the running process */
    long timeout_s;
    bool force;
};

/* The state of a node before its restart. Afterwards, the tool waits until the node reaches it again. */
struct before {
    char run_id[VALUE_MAX], config[VALUE_MAX];
    pid_t pid;
    double granules, voters;
    bool in_cluster;
    bool must_save;      /* it must not stop if it can neither hand over its keys nor save them */
    double seen_running; /* the last time at which the old process was known to run */
};

static double seconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

/* Returns the reply to INFO, also if it is an error. Returns NULL if the node does not answer. */
static redisReply *try_info(const struct listed_member *m, const char *password)
{
    struct node node = member_node(m, password);
    redisReply *info = try_link(&node) ? redisCommand(node.link, "INFO everything") : NULL;

    redisFree(node.link);
    if (info != NULL && info->type == REDIS_REPLY_ERROR) {
        freeReplyObject(info);
        info = NULL;
    }
    return info;
}

/* ---- before the restart ---- */

static bool complain(const struct listed_member *m, const char *what)
{
    fprintf(stderr, "corral: %s %s\n", m->label, what);
    return false;
}

/* If another voter is already missing, the cluster could not serve any key during the restart. */
static bool refuse_for_voters(const struct listed_member *m, const redisReply *info)
{
    char advice[VALUE_MAX];

    complain(m, "is not restarted: not all voters answer and are up to date, so the cluster might stop or "
                "lose keys without this node");
    field(info, "cluster_advice", advice);
    if (advice[0] != '\0')
        fprintf(stderr, "%s\n", advice);
    return false;
}

/* The node can be restarted, but clients will notice it. */
static void warn_of_only_voter(const struct listed_member *m, const redisReply *info)
{
    if (voter_is_only(info, m->id))
        complain(m, "is the only voter: until it answers again, reads are misses and writes are refused; "
                    "with three cluster-seeds, this does not happen");
}

static void note(const redisReply *info, struct before *b)
{
    field(info, "run_id", b->run_id);
    field(info, "config_file", b->config);
    b->pid = (pid_t)figure(info, "process_id");
    b->granules = figure(info, "cluster_granules_held");
    b->voters = voters_vouching(info);
    b->in_cluster = info_has_cluster(info);
}

/* If only two of three voters know which keys a node serves, the node loses its keys when one of these two
 * stops. */
static bool others_are_vouched(const struct listed_members *members, const struct listed_member *m,
                               const char *password)
{
    bool all = true;

    for (size_t i = 0; i < members->len && all; i++) {
        const struct listed_member *other = &members->all[i];
        redisReply *info =
            other != m && strstr(other->flags, "fail") == NULL ? try_info(other, password) : NULL;

        all = info == NULL || voters_all_vouch(info);
        freeReplyObject(info);
    }
    return all;
}

/* Gossip would admit an upgraded node beside one that is too old for its links, and keys would be
 * unreachable. */
static bool are_all_supported(const struct listed_members *members, const char *password)
{
    bool all = true;

    for (const struct listed_member *m = members->all; m < members->all + members->len; m++) {
        redisReply *info = strstr(m->flags, "fail") == NULL ? try_info(m, password) : NULL;
        char version[VALUE_MAX];

        if (info == NULL)
            continue;
        field(info, "corral_version", version);
        if (strverscmp(version, "0.4.0") < 0)
            all = complain(m, "runs a version before 0.4.0, so no node is restarted. Upgrade all nodes to "
                              "0.4.0 first, with the programs of that version");
        freeReplyObject(info);
    }
    return all;
}

/* Waits until the cluster can continue without this node. */
static bool look(const struct listed_members *members, const struct listed_member *m, const char *password,
                 struct before *b, long timeout_s)
{
    double now = seconds(), until = now + (double)timeout_s, heard_by = now + VOTERS_WAIT_S;

    for (;; usleep(LOOK_US)) {
        redisReply *info = try_info(m, password);
        bool all, ok, soon;

        if (info == NULL)
            return complain(m, "does not answer, and is not restarted");
        soon = some_voter_is_silent(info) ||
               figure(info, "cluster_seats_answering") >= figure(info, "cluster_seats");
        all = voters_all_vouch(info) && others_are_vouched(members, m, password);
        if (!all && seconds() < (soon ? until : heard_by)) {
            freeReplyObject(info);
            continue;
        }
        note(info, b);
        ok = all || refuse_for_voters(m, info);
        if (ok)
            warn_of_only_voter(m, info);
        freeReplyObject(info);
        return ok;
    }
}

/* ---- the restart ---- */

static void say(const char *what)
{
    printf("%s", what);
    fflush(stdout);
}

static void say_stops(const struct before *b)
{
    if (b->granules > 0)
        say(" moving its keys to other nodes ...");
    else if (!b->in_cluster)
        say(" saving its keys ...");
}

static bool refuse(const struct listed_member *m, const char *why)
{
    say("\n");
    fprintf(stderr, "corral: %s is not restarted: %s\n", m->label, LOG_STRING(why));
    return false;
}

/* Returns true, and says so, if this reply to SHUTDOWN SAVE means that the save-file could not be written. */
static bool cannot_save(const struct listed_member *m, const redisReply *reply)
{
    const char *why = reply != NULL && reply->type == REDIS_REPLY_ERROR
                          ? strstr(reply->str, "the keys cannot be saved")
                          : NULL;
    char text[VALUE_MAX];

    if (why == NULL)
        return false;
    /* The advice after the first sentence is for clients. */
    snprintf(text, sizeof text, "%.*s. To accept their loss, add --force", (int)strcspn(why, "."), why);
    refuse(m, text);
    return true;
}

/* Some nodes cannot restart themselves, because they need the rights of root to start. */
enum answer { RESTARTS, REFUSED, CANNOT };

/* Asks the node to restart itself, and waits until it has stopped. */
static enum answer ask_node(const struct listed_member *m, const char *password, const struct before *b,
                            long timeout_s)
{
    struct node node = member_node(m, password);
    enum answer answer = RESTARTS;
    redisReply *reply = NULL;

    if (try_link(&node)) {
        redisSetTimeout(node.link, (struct timeval){.tv_sec = timeout_s});
        reply = redisCommand(node.link, b->must_save ? "SHUTDOWN RESTART SAVE" : "SHUTDOWN RESTART");
    }
    if (reply == NULL) {
        answer = REFUSED;
        refuse(m, "it does not answer");
    } else if (cannot_save(m, reply)) {
        answer = REFUSED;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        answer = strstr(reply->str, "could not start") != NULL ? REFUSED : CANNOT;
        if (answer == REFUSED)
            refuse(m, reply->str + strcspn(reply->str, " ") + 1);
    } else {
        say_stops(b);
        if (redisBufferRead(node.link) != REDIS_OK && node.link->err == REDIS_ERR_EOF)
            say(" stopped ..."); /* the connection ends when the old process does */
    }
    freeReplyObject(reply);
    redisFree(node.link);
    return answer;
}

static bool stop(const struct listed_member *m, const char *password, const struct before *b, long timeout_s)
{
    struct node node = member_node(m, password);
    double until = seconds() + (double)timeout_s;
    redisReply *reply =
        try_link(&node) ? redisCommand(node.link, b->must_save ? "SHUTDOWN SAVE" : "SHUTDOWN") : NULL;
    bool refused = cannot_save(m, reply);

    freeReplyObject(reply);
    redisFree(node.link);
    if (refused)
        return false;
    while (!process_has_ended(b->pid)) {
        if (seconds() > until) {
            say("\n");
            return complain(m, "does not stop: see its log");
        }
        usleep(LOOK_US);
    }
    return true;
}

/* Creates the process that will replace the node. Returns false if the node could not start again. It then
 * stays as it is. */
static bool prepare(const struct listed_member *m, const char *password, const struct before *b,
                    struct process *process)
{
    const char *user = getenv("CORRAL_USER"); /* the password of another user is not requirepass */
    bool is_default = user == NULL || user[0] == '\0' || strcmp(user, "default") == 0;
    struct node node = member_node(m, password);
    const char *why = "it does not answer";
    char fault[FAULT_MAX];

    *process = (struct process){.tool = -1};
    if (try_link(&node))
        why = process_note(process, &node, b->pid, b->config, is_default ? password : NULL);
    redisFree(node.link);
    if (why != NULL) {
        say("\n");
        fprintf(
            stderr,
            "corral: process %d cannot be started again from here: %s. Set a command that restarts it with "
            "--command\n",
            (int)b->pid, why);
        return false;
    }
    return process_prepare(process, fault) || refuse(m, fault);
}

/* Starts the node again with its old command line. Returns 0 if this fails. */
static pid_t start_again(const struct listed_member *m, const char *password, const struct before *b,
                         long timeout_s)
{
    struct process process;
    pid_t pid = 0;

    if (prepare(m, password, b, &process)) {
        say_stops(b);
        if (stop(m, password, b, timeout_s)) {
            say(" stopped ...");
            if ((pid = process_start(&process)) == 0)
                complain(m, "cannot be started: its new process has ended");
        }
    }
    process_forget(&process);
    return pid;
}

static bool run_command(const struct listed_member *m, const char *command)
{
    char port[16];
    int status;

    snprintf(port, sizeof port, "%d", m->client_port);
    setenv("CORRAL_HOST", m->host, 1);
    setenv("CORRAL_PORT", port, 1);
    setenv("CORRAL_NODE", m->id, 1);
    if ((status = system(command)) == 0)
        return true;
    say("\n");
    return complain(m, "is left as it is: the command has failed");
}

/* ---- after the restart ---- */

/* Returns true if as many voters as before confirm the node's keys, or all voters that it now asks. Nodes
 * with the mode `available` ask none. */
static bool hears_voters(const redisReply *info, const struct before *b)
{
    double voters = figure(info, "cluster_seats");

    return voters_vouching(info) >= (voters < b->voters ? voters : b->voters);
}

/* Returns true if the node has its share of the keys again. The share may be much smaller than before, for
 * example if the node has a lower weight or a new id. While granules still move, most of the expected share
 * is enough. */
static bool has_its_share(const redisReply *info, const struct before *b)
{
    double alive = figure(info, "cluster_members_alive");
    double even = alive > 0 ? figure(info, "cluster_granules") / alive : b->granules;
    double held = figure(info, "cluster_granules_held");
    bool has_all = held > 0 && figure(info, "cluster_granules_moving") == 0;
    bool has_enough = held >= (even < b->granules ? even : b->granules) * 3 / 4;

    return (has_all || has_enough) && figure(info, "cluster_granules_pulling") == 0;
}

/* Returns true if the node has the weight 0, and so will get no keys. */
static bool only_votes(const struct listed_member *m, const char *password)
{
    struct node node = member_node(m, password);
    redisReply *reply = try_link(&node) ? redisCommand(node.link, "CONFIG GET weight") : NULL;
    bool does = reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
                reply->element[1]->type == REDIS_REPLY_STRING && strcmp(reply->element[1]->str, "0") == 0;

    freeReplyObject(reply);
    redisFree(node.link);
    return does;
}

static bool refuses_login(const struct listed_member *m, const char *password)
{
    struct node node = member_node(m, password);
    redisReply *reply = try_link(&node) ? redisCommand(node.link, "PING") : NULL;
    bool does = reply != NULL && reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "NOAUTH", 6) == 0;

    freeReplyObject(reply);
    redisFree(node.link);
    return does;
}

/* Returns how far the restart has got. */
enum way { WAY_GONE, WAY_REFUSES, WAY_UNCHANGED, WAY_RUNS, WAY_BACK };

static enum way look_again(const struct listed_member *m, const char *password, const struct before *b)
{
    redisReply *info = try_info(m, password);
    char run_id[VALUE_MAX], state[VALUE_MAX];
    enum way way = WAY_RUNS;

    if (info == NULL)
        return refuses_login(m, password) ? WAY_REFUSES : WAY_GONE;
    field(info, "run_id", run_id);
    field(info, "cluster_state", state);
    if (strcmp(run_id, b->run_id) == 0)
        way = WAY_UNCHANGED;
    else if ((state[0] == '\0' || strcmp(state, "ok") == 0) && hears_voters(info, b) &&
             (has_its_share(info, b) || only_votes(m, password)))
        way = WAY_BACK;
    freeReplyObject(info);
    return way;
}

/* `pid` is the process that this tool has started, or 0 if another program has started the node. */
static bool has_failed(pid_t pid)
{
    int status;

    return pid != 0 && waitpid(pid, &status, WNOHANG) == pid && status != 0;
}

static bool wait_until_back(const struct listed_member *m, const char *password, struct before *b, pid_t pid,
                            long timeout_s)
{
    static const char *const complaints[] = {
        [WAY_GONE] = "does not come back: see its log",
        [WAY_REFUSES] = "runs, but wants another password now: its configuration was edited",
        [WAY_UNCHANGED] = "runs as before: it was not restarted",
        [WAY_RUNS] = "runs, but has not got its share of the keys back: see 'corral status' and its log"};
    double until = seconds() + (double)timeout_s;
    enum way way, last = WAY_GONE;

    for (; (way = look_again(m, password, b)) != WAY_BACK; last = way, usleep(LOOK_US)) {
        if (way == WAY_UNCHANGED)
            b->seen_running = seconds();
        if (way == WAY_RUNS && last != WAY_RUNS)
            say(" started ...");
        if (has_failed(pid)) {
            say("\n");
            return complain(m, "has ended right after its start: see its log");
        }
        if (seconds() > until) {
            say("\n");
            return complain(m, complaints[way]);
        }
    }
    return true;
}

static bool stop_and_start(const struct listed_member *m, const char *password, const struct plan *plan,
                           struct before *before)
{
    pid_t pid = 0;

    printf("%.8s  %s ", m->id, m->label);
    fflush(stdout);
    if (plan->command != NULL) {
        if (!run_command(m, plan->command))
            return false;
    } else {
        enum answer answer = ask_node(m, password, before, plan->timeout_s);

        if (answer == CANNOT)
            pid = start_again(m, password, before, plan->timeout_s);
        if (answer == REFUSED || (answer == CANNOT && pid == 0))
            return false;
    }
    before->seen_running = seconds();
    return wait_until_back(m, password, before, pid, plan->timeout_s);
}

enum outcome { RESTARTED, LOST_KEYS, FAILED };

static enum outcome restart(const struct listed_members *members, const struct listed_member *m,
                            const char *password, const struct plan *plan, unsigned *gaps_said)
{
    struct plan patient = *plan;
    struct holdings held, back = {0};
    const struct holding *own;
    double began = seconds(), asked;
    enum outcome outcome = FAILED;
    struct before before;

    if (!look(members, m, password, &before, plan->timeout_s))
        return FAILED;
    if (!replicas_await(members, password, plan->timeout_s, gaps_said) && !plan->force) {
        complain(m, "is not restarted. Raise --timeout, or add --force");
        return FAILED;
    }
    held = holdings_ask(members, password);
    own = holding_of(&held, m);
    /* With cluster-drain-timeout 0, the operator has chosen that a node of a cluster leaves without its keys.
     */
    before.must_save = own->saves && !plan->force && (members->len == 1 || own->drain_timeout_s > 0);
    patient.timeout_s += (long)share_extra_seconds(&held, m);
    asked = seconds();
    if (share_foresee(&held, m, false, stderr) >= COST_TIME && !plan->force) {
        complain(m, "is not restarted. To accept this loss, add --force");
    } else if (stop_and_start(m, password, &patient, &before)) {
        bool has_share = before.granules > 0 && !only_votes(m, password);

        printf(" %s: %.1f s\n", has_share ? "has its share again" : "is back", seconds() - began);
        fflush(stdout);
        back = holdings_ask(members, password);
        outcome =
            share_was_lost(&held, &back, m, before.seen_running - asked, stderr) ? LOST_KEYS : RESTARTED;
    }
    free(held.all);
    free(back.all);
    return outcome;
}

/* ---- the command ---- */

static bool restart_all(const struct listed_members *members, const char *password, const struct plan *plan,
                        unsigned *gaps_said)
{
    size_t done = 0, there = 0;
    bool lost = false;

    for (size_t i = 0; i < members->len; i++)
        there += strstr(members->all[i].flags, "fail") == NULL;
    for (size_t i = 0; i < members->len; i++) {
        const struct listed_member *m = &members->all[i];
        enum outcome outcome;

        if (strstr(m->flags, "fail") != NULL)
            continue;
        outcome = restart(members, m, password, plan, gaps_said);
        done += outcome != FAILED;
        lost |= outcome == LOST_KEYS;
        if (outcome == FAILED || (lost && !plan->force && done < there)) {
            fprintf(stderr, "corral: %zu of %zu nodes were restarted; the others run as before\n", done,
                    there);
            return false;
        }
    }
    return !lost;
}

/* Returns a list with a single member, for a node that is not in a cluster. If the tool uses a Unix socket,
 * the port is only for messages. */
static struct listed_members itself(const struct node *node, const redisReply *info)
{
    struct listed_members members = {calloc(1, sizeof *members.all), 1};
    char run_id[VALUE_MAX];

    if (members.all == NULL) {
        fprintf(stderr, "corral: out of memory\n");
        exit(1);
    }
    field(info, "run_id", run_id);
    snprintf(members.all->id, sizeof members.all->id, "%.40s", run_id);
    snprintf(members.all->host, sizeof members.all->host, "%s", node->host);
    members.all->path = node->path;
    members.all->client_port = node->path != NULL ? (int)figure(info, "tcp_port") : node->port;
    member_label_by_port(members.all);
    return members;
}

/* After a short cut, a node believes for a moment that others have failed. These would neither be restarted
 * nor asked for their keys, so this gives them time to return. It waits longer if all others are missing,
 * because no node could take the items then. Returns the last reply to INFO. */
static redisReply *wait_for_others(struct node *node)
{
    for (double began = seconds();; usleep(LOOK_US)) {
        redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"});
        double max_s = figure(info, "cluster_members_alive") == 1 ? ALL_MISSING_S : SOME_MISSING_S;

        if (figure(info, "cluster_members_suspect") + figure(info, "cluster_members_dead") == 0 ||
            seconds() - began >= max_s)
            return info;
        freeReplyObject(info);
    }
}

/* Returns true if there are members that the list lacks because they have failed. */
static bool report_missing(struct node *node, const redisReply *info, const struct listed_members *members)
{
    redisReply *names = names_ask(node);
    struct absent_member m;
    bool some = false;

    for (unsigned n = 0; absent_member_read(info, names, n, &m); n++) {
        bool is_listed = false;

        for (size_t i = 0; i < members->len; i++)
            is_listed |= strcmp(members->all[i].id, m.id) == 0 && !strstr(members->all[i].flags, "fail");
        if (is_listed || strcmp(m.state, "left") == 0)
            continue;
        fprintf(stderr, "corral: %s does not answer, and is not restarted\n", m.label);
        some = true;
    }
    freeReplyObject(names);
    return some;
}

static bool is_set(struct node *node, const char *section, const char *flag)
{
    redisReply *info = ask(node, 2, (const char *[]){"INFO", section});
    bool enabled = figure(info, flag) == 1;

    freeReplyObject(info);
    return enabled;
}

/* Sets *is_complete, unless it is NULL. */
static struct listed_members find_members(struct node *node, bool *is_complete)
{
    redisReply *info = ask(node, 1, (const char *[]){"INFO"});
    bool cluster = info_has_cluster(info);
    struct listed_members members;

    if (cluster) {
        freeReplyObject(info);
        info = wait_for_others(node);
    }
    members = cluster ? members_ask_named(node, SLOTS) : itself(node, info);
    if (is_complete != NULL)
        *is_complete = !cluster || !report_missing(node, info, &members);
    freeReplyObject(info);
    if (members.len == 1) {
        redisReply *file = ask(node, 3, (const char *[]){"CONFIG", "GET", "save-file"});

        /* Other nodes might have served the keys in the meantime. So only a node without a cluster may load a
         * file. */
        if (cluster)
            fprintf(stderr, "corral: this is the only node of its cluster, so no other node keeps its items. "
                            "It starts empty, unless it has a save-file and no cluster-seeds\n");
        else if (file->elements == 2 && file->element[1]->len == 0)
            fprintf(stderr,
                    "corral: this node has no save-file, and no other node keeps its items. It starts %s\n",
                    is_set(node, "persistence", "aof_enabled") ? "with only the kept keys" : "empty");
        freeReplyObject(file);
    }
    return members;
}

int do_restart(struct node *node, const struct args *args)
{
    struct plan plan = {.name = args->words[0],
                        .command = args->restart_command.text,
                        .timeout_s = (long)((args->restart_timeout.ms + 999) / 1000),
                        .force = args->restart_force.is_set};
    struct listed_members members;
    unsigned gaps_said = 0;
    bool ok, is_complete = true;

    if (args->restart_all.is_set == (plan.name != NULL))
        return WRONG_ARGUMENTS;
    open_link(node);
    members = find_members(node, plan.name == NULL ? &is_complete : NULL);
    if (members.len > 1 && !are_all_supported(&members, node->password)) {
        ok = false;
    } else if (plan.name == NULL) {
        ok = restart_all(&members, node->password, &plan, &gaps_said);
    } else {
        const struct listed_member *m = members_find(&members, plan.name, node->password);

        ok = m != NULL && restart(&members, m, node->password, &plan, &gaps_said) == RESTARTED;
    }
    ok = ok && (replicas_await(&members, node->password, plan.timeout_s, &gaps_said) || plan.force);
    ok = ok && (is_complete || plan.force);
    free(members.all);
    return !ok;
}
