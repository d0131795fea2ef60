/* connection.c - AUTH, HELLO, PING, CLIENT and other commands about connections. */
#include <stdlib.h>

#include "server/core/clients.h"
#include "server/core/login/password.h"
#include "server/core/login/session_user.h"
#include "server/core/transaction.h"
#include "server/command/appearance.h"
#include "server/command/client.h"
#include "server/command/databases.h"
#include "server/command/handlers.h"
#include "server/herd/max_wait.h"
#include "server/push/push.h"

/* Returns true if the text contains only visible characters. CLIENT LIST writes names into a line, with
 * blanks between the fields. */
static bool is_plain(struct slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '!' || text.data[i] > '~')
            return false;
    }
    return true;
}

/* Returns false if it has replied with an error. */
static bool text_is_right(struct exec *x, struct slice what, struct slice text)
{
    if (!is_plain(text))
        reply_error(x, "ERR %.*s cannot contain spaces, newlines or special characters.", EXEC_QUOTED(what));
    else if (text.len > SESSION_TEXT_MAX)
        reply_error(x, "ERR %.*s cannot be longer than %d bytes.", EXEC_QUOTED(what), SESSION_TEXT_MAX);
    else
        return true;
    return false;
}

/* The registry must be locked, because CLIENT LIST of other workers reads these strings. */
static void set_text(struct exec *x, char **field, struct slice text)
{
    clients_lock_session(x->server->registry, x->session);
    if (!session_set_text(field, text.data, text.len))
        x->out->failed = true; /* there is no memory for a few bytes, so the connection cannot continue */
    clients_unlock_session(x->server->registry, x->session);
}

static void set_protocol(struct exec *x, int resp)
{
    clients_lock_session(x->server->registry, x->session);
    x->session->resp = resp;
    clients_unlock_session(x->server->registry, x->session);
}

/* ---- login and protocol ---- */

static bool password_fits(struct exec *x, struct slice user, struct slice password)
{
    bool is_sentinel = x->session->role == ROLE_SENTINEL;
    struct user *known = is_sentinel ? NULL : users_find(x->server->users, user);

    if (is_sentinel && sentinel_password_fits(x->server, password)) {
        x->session->knows_sentinel = true;
        return true;
    }
    if (known != NULL && rights_open(known->rights, password)) {
        session_set_user(x->server, x->session, known);
        x->session->authenticated = true;
        return true;
    }
    password_refused(x, user);
    return reply_error(x, "WRONGPASS invalid username-password pair or user is disabled.");
}

void cmd_auth(struct exec *x, struct request *rq)
{
    if (rq->argc > 3) {
        reply_syntax_error(x);
        return;
    }
    if (rq->argc == 2 && (x->session->role == ROLE_SENTINEL ? !sentinel_password_set(x->server)
                                                            : x->server->default_user->rights->no_password)) {
        reply_error(x, "ERR AUTH <password> called without any password configured for the default user. "
                       "Are you sure your configuration is correct?");
        return;
    }
    if (password_fits(x, rq->argc == 3 ? rq->argv[1] : slice_of("default"), rq->argv[rq->argc - 1]))
        reply_ok(x);
}

struct hello {
    int resp; /* 0: keep the present version */
    const struct slice *user, *password, *name;
};

static bool hello_version(struct exec *x, const struct request *rq, struct hello *hello)
{
    int64_t version;

    if (rq->argc < 2)
        return true;
    if (!slice_to_i64(rq->argv[1], &version))
        return reply_error(x, "ERR Protocol version is not an integer or out of range");
    if (version < 2 || version > 3)
        return reply_error(x, "NOPROTO unsupported protocol version");
    hello->resp = (int)version;
    return true;
}

static bool hello_options(struct exec *x, const struct request *rq, struct hello *hello)
{
    for (uint32_t i = 2; i < rq->argc; i++) {
        uint32_t more = rq->argc - 1 - i;

        if (slice_is(rq->argv[i], "auth") && more >= 2) {
            hello->user = &rq->argv[i + 1];
            hello->password = &rq->argv[i + 2];
            i += 2;
        } else if (slice_is(rq->argv[i], "setname") && more >= 1) {
            hello->name = &rq->argv[++i];
        } else {
            return reply_error(x, "ERR Syntax error in HELLO option '%.*s'", EXEC_QUOTED(rq->argv[i]));
        }
        if (hello->name != NULL && !text_is_right(x, slice_of("Client names"), *hello->name))
            return false;
    }
    return true;
}

static void hello_reply(struct exec *x)
{
    bool is_sentinel = x->session->role == ROLE_SENTINEL;

    reply_map(x, is_sentinel ? 6 : 7);
    reply_text(x, "server");
    reply_text(x, "redis"); /* clients expect this word */
    reply_text(x, "version");
    reply_text(x, SERVER_REDIS_VERSION);
    reply_text(x, "proto");
    reply_integer(x, x->session->resp);
    reply_text(x, "id");
    reply_integer(x, (int64_t)x->session->id);
    reply_text(x, "mode");
    reply_text(x, is_sentinel ? "sentinel" : sees_cluster(x) ? "cluster" : "standalone");
    if (!is_sentinel) {
        reply_text(x, "role");
        reply_text(x, x->session->role == ROLE_REPLICA ? "replica" : "master");
    }
    reply_text(x, "modules");
    reply_array(x, 0);
}

static bool is_stranger(struct exec *x)
{
    if (x->session->role == ROLE_SENTINEL)
        return !sentinel_lets_in(x->server, x->session);
    if (!x->session->authenticated && !server_password_set(x->server))
        x->session->authenticated = true;
    return !x->session->authenticated;
}

void cmd_hello(struct exec *x, struct request *rq)
{
    struct hello hello = {0};

    if (!hello_version(x, rq, &hello) || !hello_options(x, rq, &hello))
        return;
    if (hello.user != NULL && !password_fits(x, *hello.user, *hello.password))
        return;
    if (is_stranger(x)) {
        reply_error(x, "NOAUTH HELLO must be called with the client already authenticated, otherwise the "
                       "HELLO AUTH <user> <pass> option can be used to authenticate the client and select "
                       "the RESP protocol version at the same time");
        return;
    }
    if (hello.name != NULL)
        set_text(x, &x->session->name, *hello.name);
    if (hello.resp != 0) {
        set_protocol(x, hello.resp);
        x->session->said_hello_2 = hello.resp == 2;
    }
    hello_reply(x);
}

void cmd_ping(struct exec *x, struct request *rq)
{
    bool subscribed = (x->session->modes & SESSION_SUBSCRIBED) && x->session->resp == 2;

    if (rq->argc > 2) {
        reply_wrong_arity(x, "ping");
    } else if (subscribed) { /* in this mode, the client expects the format of messages */
        reply_array(x, 2);
        reply_text(x, "pong");
        reply_bulk(x, rq->argc == 2 ? rq->argv[1] : slice_of(""));
    } else if (rq->argc == 2) {
        reply_bulk(x, rq->argv[1]);
    } else {
        reply_simple(x, "PONG");
    }
}

void cmd_echo(struct exec *x, struct request *rq)
{
    reply_bulk(x, rq->argv[1]);
}

void cmd_quit(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_ok(x);
    x->session->close_after_reply = true;
}

void cmd_reset(struct exec *x, struct request *rq)
{
    struct session *s = x->session;

    (void)rq;
    push_reset(x);
    s->modes &= ~(unsigned)(SESSION_NO_TOUCH | SESSION_DEBUGS);
    s->polls = false;
    session_show(s, SHOWN_NO_EVICT, false);
    set_text(x, &s->name, (struct slice){0});
    set_protocol(x, 2);
    s->replies = REPLY_ON;
    s->authenticated = !server_password_set(x->server);
    session_set_user(x->server, s, x->server->default_user);
    transaction_end(x->server, s);
    select_database(x, 0);
    reply_simple(x, "RESET");
}

/* ---- CLIENT: settings and data of this client ---- */

static void client_id(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_integer(x, (int64_t)x->session->id);
}

static void client_getname(struct exec *x, struct request *rq)
{
    (void)rq;
    if (x->session->name != NULL)
        reply_text(x, x->session->name);
    else
        reply_null(x);
}

static void client_setname(struct exec *x, struct request *rq)
{
    if (!text_is_right(x, slice_of("Client names"), rq->argv[2]))
        return;
    set_text(x, &x->session->name, rq->argv[2]);
    reply_ok(x);
}

static void client_setinfo(struct exec *x, struct request *rq)
{
    struct slice what = rq->argv[2];
    char **field;

    if (slice_is(what, "lib-name")) {
        field = &x->session->lib_name;
    } else if (slice_is(what, "lib-ver")) {
        field = &x->session->lib_version;
    } else {
        reply_error(x, "ERR Unrecognized option '%.*s'", EXEC_QUOTED(what));
        return;
    }
    if (!text_is_right(x, what, rq->argv[3]))
        return;
    set_text(x, field, rq->argv[3]);
    max_wait_learn_library(x->session);
    reply_ok(x);
}

/* Clients of Valkey announce here which replies they understand. Corral sends none of these replies. */
static void client_capa(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_ok(x);
}

static void client_info(struct exec *x, struct request *rq)
{
    char line[SESSION_LINE_MAX];
    size_t len;

    (void)rq;
    len = session_line(x->session, x->steady, line, sizeof line);
    reply_verbatim(x, (struct slice){(const uint8_t *)line, len});
}

static void client_reply(struct exec *x, struct request *rq)
{
    struct session *s = x->session;

    if (slice_is(rq->argv[2], "on")) {
        s->replies = REPLY_ON;
        reply_ok(x);
    } else if (slice_is(rq->argv[2], "off")) {
        s->replies = REPLY_OFF;
    } else if (slice_is(rq->argv[2], "skip")) {
        if (s->replies != REPLY_OFF)
            s->replies = REPLY_SKIP_NEXT;
    } else {
        reply_syntax_error(x);
    }
}

/* ---- CLIENT LIST ---- */

/* Returns true if the word is valid after TYPE. In Corral, no client is a master or a replica. */
static bool is_client_type(struct slice word)
{
    return slice_is(word, "normal") || slice_is(word, "master") || slice_is(word, "replica") ||
           slice_is(word, "slave") || slice_is(word, "pubsub");
}

/* Returns true if `type` is NULL or fits the session. */
static bool is_of_type(const struct session *s, const struct slice *type)
{
    bool subscribed = atomic_load_explicit(&s->shown, memory_order_relaxed) & SHOWN_PUBSUB;

    return type == NULL || slice_is(*type, subscribed ? "pubsub" : "normal");
}

/* A sorted list of ids. So the search stays fast even for a million ids and ten thousand clients. */
struct id_list {
    int64_t *ids; /* NULL: all clients */
    size_t len;
};

static int by_value(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;

    return (left > right) - (left < right);
}

static bool is_wanted(const struct session *s, const struct id_list *list, const struct slice *type)
{
    int64_t id = (int64_t)s->id;

    if (list->ids == NULL)
        return is_of_type(s, type);
    return bsearch(&id, list->ids, list->len, sizeof id, by_value) != NULL;
}

/* Replies with a line for each session that has one of these ids, or this type. */
static void list_sessions(struct exec *x, const struct id_list *ids, const struct slice *type)
{
    struct out lines = {.limit = x->out->limit};

    clients_lock(x->server->registry);
    for (struct session *s = clients_first(x->server->registry); s != NULL;
         s = clients_next(x->server->registry)) {
        char *line;

        /* sentinel-port may have no password, so it must not reveal the clients of other ports. */
        if (!is_wanted(s, ids, type) || (x->session->role == ROLE_SENTINEL && s->role != ROLE_SENTINEL))
            continue;
        line = (char *)out_room(&lines, SESSION_LINE_MAX);
        out_commit(&lines, (uint8_t *)line + session_line(s, x->steady, line, SESSION_LINE_MAX));
    }
    clients_unlock(x->server->registry);
    if (!lines.failed)
        reply_verbatim(x, (struct slice){lines.data, lines.len});
    x->out->failed |= lines.failed;
    x->out->over |= lines.over;
    out_free(&lines);
}

/* Reads the ids from argument `first` on, which must exist. Returns false if one is not valid, or if there is
 * no memory. */
static bool read_ids(const struct request *rq, uint32_t first, struct id_list *list)
{
    if ((list->ids = calloc(rq->argc - first, sizeof *list->ids)) == NULL)
        return false;
    for (uint32_t i = first; i < rq->argc; i++) {
        int64_t *id = &list->ids[list->len++];

        if (!slice_to_i64(rq->argv[i], id) || *id < 0)
            return false;
    }
    qsort(list->ids, list->len, sizeof *list->ids, by_value);
    return true;
}

static void list_by_id(struct exec *x, const struct request *rq)
{
    struct id_list list = {0};

    if (read_ids(rq, 3, &list))
        list_sessions(x, &list, NULL);
    else
        reply_error(x, "ERR Invalid client ID");
    free(list.ids);
}

static void client_list(struct exec *x, struct request *rq)
{
    const struct id_list all = {0};

    if (rq->argc == 2) {
        list_sessions(x, &all, NULL);
    } else if (rq->argc == 4 && slice_is(rq->argv[2], "type")) {
        if (!is_client_type(rq->argv[3]))
            reply_error(x, "ERR Unknown client type '%.*s'", EXEC_QUOTED(rq->argv[3]));
        else
            list_sessions(x, &all, &rq->argv[3]);
    } else if (rq->argc > 3 && slice_is(rq->argv[2], "id")) {
        list_by_id(x, rq);
    } else {
        reply_syntax_error(x);
    }
}

/* ---- CLIENT KILL ---- */

struct kill_filter {
    uint64_t id;       /* 0: any id */
    int64_t min_age_s; /* 0: any age */
    const struct slice *address, *local_address, *type, *user;
    bool skip_me;
};

static bool is_address(const struct slice *wanted, const char *address)
{
    return wanted == NULL || slice_equals(*wanted, slice_of(address));
}

static bool is_target(const struct exec *x, const struct session *s, const struct kill_filter *f)
{
    if (!is_of_type(s, f->type) || (f->skip_me && s == x->session) || (f->id != 0 && f->id != s->id))
        return false;
    if (f->min_age_s > since(x->steady, s->created).ms / 1000)
        return false;
    if (f->user != NULL && !slice_equals(*f->user, slice_of(session_user_name(s))))
        return false;
    return is_address(f->address, s->address) && is_address(f->local_address, s->local_address);
}

/* Marks the sessions, so that their workers close them. Returns how many there are. */
static int64_t kill_sessions(struct exec *x, const struct kill_filter *filter)
{
    struct server *server = x->server;
    bool concerned[256] = {0};
    int64_t killed = 0;

    clients_lock(server->registry);
    for (struct session *s = clients_first(server->registry); s != NULL; s = clients_next(server->registry)) {
        if (!is_target(x, s, filter))
            continue;
        killed++;
        if (s == x->session) {
            s->close_after_reply = true;
            continue;
        }
        atomic_store_explicit(&s->killed, true, memory_order_relaxed);
        concerned[s->worker] = true;
    }
    clients_unlock(server->registry);
    for (unsigned i = 0; i < server->workers_len; i++) {
        if (concerned[i])
            worker_notice_killed(server->workers[i]);
    }
    return killed;
}

static bool read_min_age(struct exec *x, struct slice word, int64_t *seconds)
{
    bool is_integer = slice_to_i64(word, seconds);

    if (!is_integer)
        reply_error(x, "ERR maxage is not an integer or out of range");
    else if (*seconds <= 0)
        reply_error(x, "ERR maxage should be greater than 0");
    return is_integer && *seconds > 0;
}

/* Reads one option and its value. Returns false if it has replied with an error. */
static bool kill_option(struct exec *x, struct kill_filter *f, const struct slice *option,
                        const struct slice *value)
{
    int64_t id;

    if (slice_is(*option, "id")) {
        if (!slice_to_i64(*value, &id) || id < 1)
            return reply_error(x, "ERR client-id should be greater than 0");
        f->id = (uint64_t)id;
    } else if (slice_is(*option, "maxage")) {
        return read_min_age(x, *value, &f->min_age_s);
    } else if (slice_is(*option, "type")) {
        if (!is_client_type(*value))
            return reply_error(x, "ERR Unknown client type '%.*s'", EXEC_QUOTED(*value));
        f->type = value;
    } else if (slice_is(*option, "addr")) {
        f->address = value;
    } else if (slice_is(*option, "laddr")) {
        f->local_address = value;
    } else if (slice_is(*option, "user")) {
        if (users_find(x->server->users, *value) == NULL)
            return reply_error(x, "ERR No such user '%.*s'", EXEC_QUOTED(*value));
        f->user = value;
    } else if (slice_is(*option, "skipme") && (slice_is(*value, "yes") || slice_is(*value, "no"))) {
        f->skip_me = slice_is(*value, "yes");
    } else {
        return reply_syntax_error(x);
    }
    return true;
}

static void client_kill(struct exec *x, struct request *rq)
{
    struct kill_filter filter = {.skip_me = true};

    if (rq->argc == 3) { /* the old form has only an address, which may be that of this client */
        filter = (struct kill_filter){.address = &rq->argv[2]};
        if (kill_sessions(x, &filter) > 0)
            reply_ok(x);
        else
            reply_error(x, "ERR No such client");
        return;
    }
    if (rq->argc % 2 != 0) {
        reply_syntax_error(x);
        return;
    }
    for (uint32_t i = 2; i < rq->argc; i += 2) {
        if (!kill_option(x, &filter, &rq->argv[i], &rq->argv[i + 1]))
            return;
    }
    reply_integer(x, kill_sessions(x, &filter));
}

/* ---- CLIENT ---- */

static const struct subcommand client_subcommands[] = {
    {"caching", "client|caching", 3, client_caching},
    {"getredir", "client|getredir", 2, client_getredir},
    {"tracking", "client|tracking", -3, client_tracking},
    {"trackinginfo", "client|trackinginfo", 2, client_trackinginfo},
    {"pause", "client|pause", -3, client_pause},
    {"unpause", "client|unpause", 2, client_unpause},
    {"unblock", "client|unblock", -3, client_unblock},
    {"no-evict", "client|no-evict", 3, client_no_evict},
    {"no-touch", "client|no-touch", 3, client_no_touch},
    {"polling", "client|polling", 3, client_polling},
    {"maint_notifications", "client|maint_notifications", -3, client_maint_notifications},
    {"id", "client|id", 2, client_id},
    {"getname", "client|getname", 2, client_getname},
    {"setname", "client|setname", 3, client_setname},
    {"setinfo", "client|setinfo", 4, client_setinfo},
    {"capa", "client|capa", -3, client_capa},
    {"info", "client|info", 2, client_info},
    {"list", "client|list", -2, client_list},
    {"kill", "client|kill", -3, client_kill},
    {"reply", "client|reply", 3, client_reply},
    {0},
};

static const char *const client_help[] = {
    "CACHING (YES|NO)",
    "    Sets whether the keys of the next command are tracked, with OPTIN or OPTOUT.",
    "CAPA <capability> [<capability> ...]",
    "    Says which new kinds of replies the client understands. Corral sends none of them.",
    "GETREDIR",
    "    Returns the id of the connection that gets the invalidations: 0 for this one, -1 without tracking.",
    "GETNAME",
    "    Returns the name of this connection.",
    "ID",
    "    Returns the id of this connection.",
    "INFO",
    "    Shows the line of LIST for this connection.",
    "KILL <ip:port>",
    "    Closes the connection from this address.",
    "KILL <option> <value> [<option> <value> [...]]",
    "    Closes all connections that match every option:",
    "    * ID <number>",
    "    * MAXAGE <seconds>: connected for at least this time",
    "    * ADDR (<ip:port>|<unixsocket>:0)",
    "    * LADDR (<ip:port>|<unixsocket>:0)",
    "    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)",
    "    * USER <name>",
    "    * SKIPME (YES|NO): whether to keep this connection (default: yes)",
    "LIST [TYPE (NORMAL|MASTER|REPLICA|PUBSUB) | ID <number> [<number> ...]]",
    "    Shows a line for each connection.",
    "MAINT_NOTIFICATIONS (ON|OFF) [MOVING-ENDPOINT-TYPE <type>]",
    "    Sets whether this connection gets the address of another node before this node stops.",
    "NO-EVICT (ON|OFF)",
    "    Sets whether maxmemory-clients never closes this connection.",
    "NO-TOUCH (ON|OFF)",
    "    Sets whether reads of this connection do not count for eviction.",
    "PAUSE <milliseconds> [WRITE|ALL]",
    "    Delays the requests of all clients, or only their writes.",
    "POLLING (ON|OFF)",
    "    Sets whether this connection polls for protected keys, and returns the patterns of the rules.",
    "REPLY (ON|OFF|SKIP)",
    "    Sets whether this connection gets replies. SKIP leaves out the next one.",
    "SETINFO (LIB-NAME|LIB-VER) <value>",
    "    Sets the name or version of the client library.",
    "SETNAME <name>",
    "    Sets the name of this connection.",
    "TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]]",
    "         [OPTIN] [OPTOUT] [NOLOOP]",
    "    Sets whether this connection gets a message when keys change that it has read.",
    "TRACKINGINFO",
    "    Shows how this connection tracks keys.",
    "UNBLOCK <number> [TIMEOUT|ERROR]",
    "    Ends the blocked request of a connection.",
    "UNPAUSE",
    "    Ends a PAUSE early.",
    NULL,
};

const struct command_family client_family = {"CLIENT", "client|help", client_subcommands, client_help};
