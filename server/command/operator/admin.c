/* admin.c - TIME and SHUTDOWN. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/log.h"
#include "server/base/process/start_again.h"
#include "server/client/state.h"
#include "server/command/handlers.h"
#include "server/nodes/control/control.h"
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

/* Asks the installed program whether it could start. */
struct check {
    struct slow_job job;
    bool was_stopping, ok;
    char why[OPTION_ERROR_MAX];
};

static void run_check(struct slow_job *job)
{
    struct check *check = (struct check *)job;

    check->ok = start_again_check(check->why, sizeof check->why);
}

static void free_check(struct slow_job *job)
{
    free(job);
}

static struct slow_job *make_check(struct exec *x)
{
    struct check *check = malloc(sizeof *check);

    if (check == NULL)
        return NULL;
    *check = (struct check){.job = {.run = run_check, .free = free_check},
                            .was_stopping = server_is_stopping(x->server)};
    return &check->job;
}

/* Returns false if the request waits, or after an error reply. With the option `user`, the node has given up
 * the rights that it needed for its start. And systemd copies the configuration for the node only when it
 * starts the unit. */
static bool can_restart(struct exec *x)
{
    struct check *check;
    bool ok;

    if (x->options->user[0] != '\0')
        return reply_error(x, "ERR with the option user, a node cannot restart itself");
    if (getenv("INVOCATION_ID") != NULL && getppid() == 1)
        return reply_error(x, "ERR systemd runs this node, so it cannot restart itself");
    if ((check = (struct check *)slow_job_result(x, make_check)) == NULL)
        return false;
    if (server_is_stopping(x->server) && !check->was_stopping) /* the later wish counts */
        ok = reply_error(x, "ERR the new process could not start: the node was told to stop in the meantime");
    else
        ok = check->ok || reply_error(x, "ERR the new process could not start: %s", check->why);
    free(check);
    return ok;
}

/* If save-file is set, SHUTDOWN saves the items unless NOSAVE is given. Without save-file, SAVE has no file
 * to write to, and the log says so. NOW does not wait for clients. FORCE changes nothing, because no error
 * can stop the shutdown. ABORT always fails, because no requests are executed after a shutdown has begun.
 * RESTART is Corral's own: the node starts again. If it could not start, it does not stop either. */
void cmd_shutdown(struct exec *x, struct request *rq)
{
    bool save = false, nosave = false, now = false, abort_it = false, again = false;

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
        else if (!slice_is(rq->argv[i], "force")) {
            reply_syntax_error(x);
            return;
        }
    }
    if ((save && nosave) || (abort_it && rq->argc > 2)) {
        reply_syntax_error(x);
    } else if (abort_it) {
        reply_error(x, "ERR No shutdown in progress.");
    } else if (!again || can_restart(x)) {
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
