#include "server/request/memcached.h"

#include "server/core/login/memcache_auth.h"
#include "server/core/login/password.h"
#include "server/core/state.h"
#include "server/command/memcache/lines.h"
#include "server/command/memcache/memcache.h"
#include "server/command/users/permit.h"

bool memcached_is_stranger(const struct exec *x)
{
    return !x->session->authenticated && memcache_lacks_login(x->server, x->session);
}

static bool is_set(const struct entry *e)
{
    return e->status == PARSE_DONE && slice_equals(e->request.argv[0], slice_of("set"));
}

/* As in memcached's text protocol, a login is a `set` with any key and the value "user password". */
static bool read_login(const struct entry *e, struct slice *user, struct slice *password)
{
    struct slice data = e->request.data;
    const uint8_t *blank = is_set(e) && data.len > 0 ? memchr(data.data, ' ', data.len) : NULL;

    if (blank == NULL)
        return false;
    *user = (struct slice){data.data, (size_t)(blank - data.data)};
    *password = (struct slice){blank + 1, data.len - user->len - 1};
    return user->len > 0 && password->len > 0;
}

/* A trusted client may log in all the same. Its password must not become the value of a key then. */
bool memcached_admit(struct exec *x, const struct entry *e)
{
    struct slice user, password;

    if (!memcache_is_trusted(x->server, x->session->address) ||
        (x->session->binary && binary_needs_no_login(&e->request)))
        return true;
    if (!x->session->binary && read_login(e, &user, &password) && memcache_log_in(x, user, password)) {
        reply_line(x, "STORED");
        return false;
    }
    memcache_log_in_trusted(x);
    x->db = server_db(x->server, x->session->db); /* that of the new user */
    return true;
}

static void run_memcache_stranger(struct exec *x, const struct entry *e)
{
    struct slice user, password;

    if (!read_login(e, &user, &password)) {
        reply_line(x, is_set(e) ? "CLIENT_ERROR bad authentication token format"
                                : "CLIENT_ERROR unauthenticated");
    } else if (memcache_log_in(x, user, password)) {
        reply_line(x, "STORED");
        return;
    } else {
        password_refused(x, user);
        reply_line(x, "CLIENT_ERROR authentication failure");
    }
    memcache_note_no_login(x);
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
