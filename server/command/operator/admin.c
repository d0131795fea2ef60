/* admin.c - TIME and SHUTDOWN. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/base/process/start_again.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/nodes/control/control.h"
#include "server/nodes/control/routes.h"
#include "server/push/slow_job.h"

void cmd_time(struct exec *x, struct request *rq)
{
    int64_t us = clock_now_us();
    char text[24];

    (void)rq;
    reply_array(x, 2);
    snprintf(text, sizeof text, "%lld", (long long)us / 1000000);
    reply_text(x, text);
    snprintf(text, sizeof text, "%lld", (long long)us % 1000000);
    reply_text(x, text);
}

/* ---- SHUTDOWN ---- */

/* Finds out whether the save-file could be written, and whether the installed program could start. */
struct check {
    struct slow_job job;
    const char *save_file; /* the option never changes */
    uint64_t bytes;        /* of the items */
    bool restarts, was_stopping;
    const char *cannot_save;
    bool can_start;
    char why[OPTION_ERROR_MAX];
};

/* Returns NULL if a file of this size can probably be written. */
static const char *why_not_writable(const char *path, uint64_t bytes)
{
    char copy[PATH_MAX];
    const char *folder;
    struct statvfs disk;

    snprintf(copy, sizeof copy, "%s", path);
    folder = dirname(copy);
    if (access(folder, W_OK | X_OK) != 0 || statvfs(folder, &disk) != 0)
        return strerror(errno);
    return disk.f_blocks > 0 && (uint64_t)disk.f_bavail * disk.f_frsize <= bytes ? strerror(ENOSPC) : NULL;
}

static void run_check(struct slow_job *job)
{
    struct check *check = (struct check *)job;

    if (check->save_file[0] != '\0')
        check->cannot_save = why_not_writable(check->save_file, check->bytes);
    check->can_start = !check->restarts || start_again_check(check->why, sizeof check->why);
}

static void free_check(struct slow_job *job)
{
    free(job);
}

static struct slow_job *make_check(struct exec *x)
{
    struct check *check = malloc(sizeof *check);
    struct store_stats stats;

    if (check == NULL)
        return NULL;
    store_stats(x->store, &stats);
    *check = (struct check){.job = {.run = run_check, .free = free_check},
                            .save_file = x->options->save_file,
                            .bytes = stats.value_bytes,
                            .was_stopping = server_is_stopping(x->server)};
    return &check->job;
}

static struct slow_job *make_restart_check(struct exec *x)
{
    struct slow_job *job = make_check(x);

    if (job != NULL)
        ((struct check *)job)->restarts = true;
    return job;
}

/* With the option `user`, the node has given up the rights that it needed for its start. And systemd copies
 * the configuration for the node only when it starts the unit. */
static bool may_restart(struct exec *x)
{
    if (x->options->user[0] != '\0')
        return reply_error(x, "ERR with the option user, a node cannot restart itself");
    if (getenv("INVOCATION_ID") != NULL && getppid() == 1)
        return reply_error(x, "ERR systemd runs this node, so it cannot restart itself");
    return true;
}

static bool refuse_to_stop(struct exec *x, const char *why)
{
    return reply_error(x,
                       "ERR Errors trying to SHUTDOWN: the keys cannot be saved: %s. To stop without them, "
                       "use SHUTDOWN NOSAVE",
                       why);
}

/* Returns true if other nodes take the slots of this one when it stops. */
static bool has_successors(const struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;

    for (uint16_t i = 0; r != NULL && i < r->view->member_count; i++) {
        if (i != r->self && r->view->members[i].state == VIEW_ACTIVE)
            return true;
    }
    return false;
}

static bool hands_over(const struct exec *x, bool now)
{
    return !now && option_live(x->options, cluster_drain_timeout) > 0 && has_successors(x);
}

/* Returns false if the request waits, or after an error reply. */
static bool can_stop(struct exec *x, bool must_save, bool restarts)
{
    struct check *check;
    bool ok = true;

    if (must_save && has_successors(x))
        return refuse_to_stop(x,
                              "other nodes take its slots, and it would not wait until they have its keys");
    if (must_save && x->options->save_file[0] == '\0')
        return refuse_to_stop(x, "the option save-file is not set");
    if (must_save && x->server->control != NULL && !control_is_strict(x->server->control))
        return refuse_to_stop(x, "a node of a cluster saves its keys only with consistency strict");
    if (!must_save && !restarts)
        return true;
    if ((restarts && !may_restart(x)) ||
        (check = (struct check *)slow_job_result(x, restarts ? make_restart_check : make_check)) == NULL)
        return false;
    if (restarts && server_is_stopping(x->server) && !check->was_stopping) /* the later wish counts */
        ok = reply_error(x, "ERR the new process could not start: the node was told to stop in the meantime");
    else if (!check->can_start)
        ok = reply_error(x, "ERR the new process could not start: %s", check->why);
    else if (must_save && check->cannot_save != NULL)
        ok = refuse_to_stop(x, check->cannot_save);
    free(check);
    return ok;
}

/* If save-file is set, SHUTDOWN saves the items unless NOSAVE is given. With SAVE, the node does not stop
 * if it would lose them, unless FORCE is given, too. NOW does not wait for clients.
 * ABORT always fails, because no requests are executed after a shutdown has begun.
 * RESTART is Corral's own: the node starts again. If it could not start, it does not stop either. */
void cmd_shutdown(struct exec *x, struct request *rq)
{
    bool save = false, nosave = false, now = false, force = false, abort_it = false, again = false;

    for (uint32_t i = 1; i < rq->argc; i++) {
        if (slice_is(rq->argv[i], "save"))
            save = true;
        else if (slice_is(rq->argv[i], "nosave"))
            nosave = true;
        else if (slice_is(rq->argv[i], "abort"))
            abort_it = true;
        else if (slice_is(rq->argv[i], "now"))
            now = true;
        else if (slice_is(rq->argv[i], "restart"))
            again = true;
        else if (slice_is(rq->argv[i], "force"))
            force = true;
        else {
            reply_syntax_error(x);
            return;
        }
    }
    if ((save && nosave) || (abort_it && rq->argc > 2)) {
        reply_syntax_error(x);
    } else if (abort_it) {
        reply_error(x, "ERR No shutdown in progress.");
    } else if (can_stop(x, save && !force && !hands_over(x, now), again)) {
        start_again_want(again);
        log_event(LOG_LEVEL_NOTICE, "stopping", "command=shutdown%s addr=%s", again ? " restart=1" : "",
                  x->session->address);
        if (save && x->options->save_file[0] == '\0')
            log_event(LOG_LEVEL_WARNING, "items_not_saved", "reason=\"there is no save-file\"");
        if (again)
            reply_ok(x);
        x->session->close_after_reply = x->session->awaits_end = true;
        atomic_store_explicit(&x->server->saves_not, nosave, memory_order_relaxed);
        server_shutdown(x->server, !now && !nosave, now);
    }
}
