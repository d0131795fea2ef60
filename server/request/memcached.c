#include "server/request/memcached.h"

#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/command/memcache/lines.h"
#include "server/command/memcache/memcache.h"
#include "server/command/users/permit.h"

bool memcached_is_stranger(const struct exec *x)
{
    return !x->session->authenticated && memcache_auth_needed(x->server);
}

/* Handles a client that has not logged in. As in memcached's text protocol, its first request must be a `set`
 * with any key and the value "user password". */
static void run_memcache_stranger(struct exec *x, struct entry *e)
{
    const struct request *rq = &e->request;
    const uint8_t *blank;

    if (e->status != PARSE_DONE || !slice_equals(rq->argv[0], slice_of("set"))) {
        reply_line(x, "CLIENT_ERROR unauthenticated");
        return;
    }
    blank = rq->data.len > 0 ? memchr(rq->data.data, ' ', rq->data.len) : NULL;
    struct slice user = {0}, password = {0};
    if (blank != NULL) {
        user = (struct slice){rq->data.data, (size_t)(blank - rq->data.data)};
        password = (struct slice){blank + 1, rq->data.len - user.len - 1};
    }
    if (user.len == 0 || password.len == 0) {
        reply_line(x, "CLIENT_ERROR bad authentication token format");
        return;
    }
    if (memcache_log_in(x, user, password)) {
        reply_line(x, "STORED");
        return;
    }
    password_refused(x, user);
    reply_line(x, "CLIENT_ERROR authentication failure");
}

bool memcached_may_fail(struct exec *x, const struct entry *e)
{
    const struct request *rq = &e->request;
    const struct command *command = e->command;

    if (command == NULL && rq->argc > 0)
        command = x->session->binary ? binary_command(rq) : memcache_command(rq->argv[0]);
    return command == NULL || permit(x, command, rq);
}

static void run_binary(struct exec *x, struct entry *e)
{
    session_doing(x->session, "memcached");
    if (e->status == PARSE_DONE)
        binary_execute(x, &e->request);
    else
        binary_refused(x, &e->request);
}

static void run_memcache_text(struct exec *x, struct entry *e)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;

    if (memcached_is_stranger(x)) {
        run_memcache_stranger(x, e);
        return;
    }
    session_doing(x->session, "memcached");
    if (e->status == PARSE_DONE) {
        memcache_execute(x, e->command, &e->request);
        return;
    }
    counter_add(x->counters, protocol_errors, 1);
    memcache_refused(x, &e->request, e->error, e->too_large);
    if (e->silent)
        out_cut(x->out, mark, pins);
}

void memcached_run(struct exec *x, struct entry *e)
{
    if (x->session->binary)
        run_binary(x, e);
    else
        run_memcache_text(x, e);
}
