#include "server/tool/up.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/tool/up_config.h"

enum {
    /* on a very busy machine, running nodes can be declared dead. Then they get no keys for 30 s */
    START_MS = 120 * 1000,
    STOP_MS = 20 * 1000,
    LOOK_MS = 50,
};

/* The format of a node's name, with its redis port. */
#define NAME "127.0.0.1:%d"

/* ---- starting ---- */

static bool start(struct up *up, unsigned i)
{
    char config[PATH_MAX];
    pid_t parent = getpid();
    sigset_t none;

    up_name_file(up, i, "conf", config);
    if ((up->pids[i] = fork()) < 0) {
        up->pids[i] = 0;
        return up_fail("cannot start", up->corrald);
    }
    if (up->pids[i] > 0)
        return true;
    setpgid(0, 0); /* Ctrl-C must reach only this program, which then stops the nodes */
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(1);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    execl(up->corrald, up->corrald, config, (char *)NULL);
    up_fail("cannot start", up->corrald);
    _exit(127);
}

static void say_ended(const struct up *up, unsigned i, int status)
{
    if (WIFSIGNALED(status))
        printf(NAME " was ended by signal %d. ", up->port + (int)i, WTERMSIG(status));
    else
        printf(NAME " has ended with code %d. ", up->port + (int)i, WEXITSTATUS(status));
    printf("Its log is %s/node-%u.log; to start it again: %s %s/node-%u.conf\n", up->dir, i + 1, up->corrald,
           up->dir, i + 1);
    fflush(stdout);
}

/* Returns true if a node that this program started has ended since the last call. */
static bool reap(struct up *up, bool say)
{
    bool some = false;

    for (unsigned i = 0; i < up->nodes; i++) {
        int status;

        if (up->pids[i] == 0 || waitpid(up->pids[i], &status, WNOHANG) != up->pids[i])
            continue;
        up->pids[i] = 0;
        some = true;
        if (say)
            say_ended(up, i, status);
    }
    return some;
}

/* Returns the process of node i, which can also have been started by another program. Returns 0 if the node
 * does not run. */
static pid_t running(const struct up *up, unsigned i)
{
    char path[PATH_MAX];
    FILE *file;
    int pid = 0;

    if (up->pids[i] != 0)
        return up->pids[i];
    up_name_file(up, i, "pid", path);
    if ((file = fopen(path, "re")) == NULL)
        return 0;
    if (fscanf(file, "%d", &pid) != 1)
        pid = 0;
    fclose(file);
    return pid > 0 && kill(pid, 0) == 0 ? pid : 0;
}

/* Another program may have taken the node's port. */
static bool leads_to_process(redisContext *link, pid_t pid)
{
    redisReply *info = redisCommand(link, "INFO server");
    bool does = info != NULL && info->type == REDIS_REPLY_STRING && figure(info, "process_id") == pid;

    freeReplyObject(info);
    return does;
}

/* Runs one command without error messages, because the node may not be ready yet or may have stopped. */
static redisReply *try_command(const struct up *up, unsigned i, const char *command)
{
    struct timeval max_wait = {.tv_sec = 1};
    redisContext *link = redisConnectWithTimeout("127.0.0.1", up->port + (int)i, max_wait);
    const char *changed = getenv("CORRAL_PASSWORD"); /* the nodes may have saved another password */
    redisReply *reply = NULL;

    if (link != NULL && link->err == 0) {
        redisSetTimeout(link, max_wait);
        if (up->password[0] != '\0')
            freeReplyObject(redisCommand(link, "AUTH %s", up->password));
        if (changed != NULL && !leads_to_process(link, running(up, i)))
            freeReplyObject(redisCommand(link, "AUTH %s", changed));
        if (leads_to_process(link, running(up, i)))
            reply = redisCommand(link, command);
    }
    redisFree(link);
    return reply;
}

static bool sees_all(const struct up *up, unsigned i)
{
    redisReply *info = try_command(up, i, "INFO cluster");
    bool all = info != NULL && info->type != REDIS_REPLY_ERROR &&
               figure(info, "cluster_members_alive") == up->nodes &&
               figure(info, "cluster_granules_held") > 0 &&
               (up->nodes == 1 || figure(info, "cluster_granules_held") < figure(info, "cluster_granules"));
    char state[VALUE_MAX] = "";

    if (all)
        field(info, "cluster_state", state);
    freeReplyObject(info);
    return all && strcmp(state, "ok") == 0;
}

static bool wait_until_together(struct up *up, const sigset_t *signals)
{
    static const struct timespec none = {0};
    unsigned i = 0;

    for (int waited = 0; waited < START_MS; waited += LOOK_MS) {
        int signal = sigtimedwait(signals, NULL, &none);

        if (signal == SIGINT || signal == SIGTERM || reap(up, true))
            return false;
        while (i < up->nodes && sees_all(up, i))
            i++;
        if (i == up->nodes)
            return true;
        usleep(LOOK_MS * 1000);
    }
    fprintf(stderr, "corral: the nodes did not find each other; their logs are in %s\n", up->dir);
    if (!up->own_dir)
        fprintf(stderr, "corral: if a command has changed their password, put it into CORRAL_PASSWORD\n");
    up->own_dir = false;
    return false;
}

/* Returns 0 if the user did not ask for an HTTP port. */
static int http_port(const struct up *up)
{
    int port = 0;

    for (int i = 0; i + 1 < up->more_len; i++) {
        if (strcmp(up->more[i], "--http-port") == 0)
            port = atoi(up->more[i + 1]);
    }
    return port;
}

static void say_how(const struct up *up)
{
    char page[64] = "";

    if (http_port(up) > 0)
        snprintf(page, sizeof page, "\nThe first node shows its state at http://127.0.0.1:%d/\n",
                 http_port(up));
    printf("%u node%s, one set of keys; logs and state in %s\n\n", up->nodes, up->nodes > 1 ? "s" : "",
           up->dir);
    for (unsigned i = 0; i < up->nodes; i++)
        printf("  " NAME "   memcached %d   redis cluster clients %d\n", up->port + (int)i,
               up->memcache_port + (int)i, up->client_port + (int)i);
    printf("\nAny client may use any node, and both kinds see the same keys:\n\n"
           "  redis-cli -p %d set greeting hello\n"
           "  printf 'get greeting\\r\\nquit\\r\\n' | nc 127.0.0.1 %d\n"
           "  redis-cli -c -p %d get greeting\n"
           "  %s -p %d status\n"
           "%s%s\nCtrl-C stops %s.\n",
           up->port, up->memcache_port + (int)up->nodes - 1, up->client_port, program_invocation_name,
           up->port, page,
           up->password[0] != '\0' ? "\nThe nodes need the password. Put it into REDISCLI_AUTH for "
                                     "redis-cli, and into CORRAL_PASSWORD for corral.\n"
                                   : "",
           up->nodes > 1 ? "them all" : "it");
    fflush(stdout);
}

/* ---- stopping ---- */

/* All nodes stop, so no node can take over the items. Handing them over would only take time. */
static void tell_to_stop(const struct up *up)
{
    for (unsigned i = 0; i < up->nodes; i++) {
        if (running(up, i) != 0)
            freeReplyObject(try_command(up, i, "CONFIG SET cluster-drain-timeout 0"));
    }
    for (unsigned i = 0; i < up->nodes; i++) {
        pid_t pid = running(up, i);

        if (pid != 0)
            kill(pid, SIGTERM);
    }
}

static bool all_ended(struct up *up, bool say)
{
    reap(up, say);
    for (unsigned i = 0; i < up->nodes; i++) {
        if (running(up, i) != 0)
            return false;
    }
    return true;
}

/* Returns false if some nodes had to be killed. */
static bool stop_all(struct up *up)
{
    tell_to_stop(up);
    for (int waited = 0; waited < STOP_MS; waited += LOOK_MS) {
        if (all_ended(up, false))
            return true;
        usleep(LOOK_MS * 1000);
    }
    for (unsigned i = 0; i < up->nodes; i++) {
        pid_t pid = running(up, i);

        if (pid == 0)
            continue;
        fprintf(stderr, "corral: " NAME " does not stop, so it is killed; its log is in %s\n",
                up->port + (int)i, up->dir);
        kill(pid, SIGKILL);
    }
    return false;
}

/* ---- the command ---- */

/* This check comes before any file is written, because a running cluster may use the same --dir. */
static bool are_free(int first, unsigned count, const char *option)
{
    for (int port = first; port < first + (int)count; port++) {
        redisContext *link = redisConnectWithTimeout("127.0.0.1", port, (struct timeval){.tv_sec = 1});
        bool is_taken = link != NULL && link->err == 0;

        redisFree(link);
        if (is_taken) {
            fprintf(stderr,
                    "corral: port %d is taken, perhaps by another 'corral up'. Stop that program, or choose "
                    "another %s\n",
                    port, option);
            return false;
        }
    }
    return true;
}

static bool start_all(struct up *up)
{
    for (unsigned i = 0; i < up->nodes; i++) {
        if (!start(up, i))
            return false;
    }
    return true;
}

/* Returns true at Ctrl-C, and false when no node is left. A node that was started by hand sends no SIGCHLD,
 * and one that is being restarted is away for a moment. */
static bool watch(struct up *up, const sigset_t *signals)
{
    static const struct timespec second = {.tv_sec = 1};

    for (unsigned empty_looks = 0; empty_looks < 3;) {
        int signal = sigtimedwait(signals, NULL, &second);

        if (signal == SIGINT || signal == SIGTERM)
            return true;
        empty_looks = all_ended(up, true) ? empty_looks + 1 : 0;
    }
    return false;
}

int do_up(struct node *node, const struct args *args)
{
    struct up up = {0};
    sigset_t signals;
    bool ok;

    (void)node;
    if (!up_take_args(&up, args))
        return WRONG_ARGUMENTS;
    if (!up_choose_ports(&up))
        return 1;
    if (args->any_port.is_set && !args->up_port.is_set)
        fprintf(stderr, "corral: a port before 'up' has no effect. Write: corral up %u --port %d\n", up.nodes,
                (int)args->any_port.integer);
    if (!are_free(up.port, up.nodes, "--port") || !are_free(up.memcache_port, up.nodes, "--memcache-port"))
        return 1;
    if (!up_prepare(&up)) {
        if (up.own_dir)
            up_clean(&up);
        return 1;
    }
    options_hide_secrets(args->node_argc, args->node_argv);
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGCHLD);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    ok = start_all(&up) && wait_until_together(&up, &signals);
    if (ok) {
        say_how(&up);
        ok = watch(&up, &signals);
        printf(ok ? "\nstopping ...\n" : "\nAll nodes have stopped.\n");
    }
    ok &= stop_all(&up);
    if (up.own_dir && ok)
        up_clean(&up);
    return !ok;
}
