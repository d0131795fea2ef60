#include "server/sentinel/sentinel.h"

#include <sodium.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/command.h"
#include "server/core/login/password.h"
#include "server/nodes/control/control.h"
#include "server/sentinel/sentinel_inside.h"

bool sentinel_open(struct server *server, char *err, size_t err_len)
{
    struct sentinel *s;

    if (server->options.sentinel_port == 0)
        return true;
    if (!announce_check_sentinel(&server->options, err, err_len) ||
        (s = calloc(1, sizeof *s + server->workers_len * sizeof *s->sent)) == NULL)
        return false;
    s->alone = (struct sentinel_node){
        .ports = announce_sentinel(&server->options), .is_self = true, .is_active = true};
    if (server->control != NULL)
        s->alone.id = *control_self(server->control);
    else
        CHECK(sodium_hex2bin(s->alone.id.bytes, NODE_ID_BYTES, server->run_id, NODE_ID_TEXT, NULL, NULL,
                             NULL) == 0);
    s->election.own.generation = 1;
    pthread_mutex_init(&s->lock, NULL);
    server->sentinel = s;
    return true;
}

void sentinel_free(struct sentinel **sentinel)
{
    struct sentinel *s = *sentinel;

    *sentinel = NULL;
    if (s == NULL)
        return;
    pthread_mutex_destroy(&s->lock);
    free(s->nodes.all);
    free(s);
}

void sentinel_tick(struct worker *w)
{
    struct sentinel *s = w->server->sentinel;

    if (s == NULL || w->server->control == NULL)
        return;
    if (w->index == 0)
        sentinel_follow(w, s);
    sentinel_deliver(w, s);
}

/* ---- requests ---- */

static bool is_one_of(struct slice word, const char *const *names)
{
    while (*names != NULL && !slice_is(word, *names))
        names++;
    return *names != NULL;
}

/* Allows only the subcommands that concern nothing but the connections of this port. Some libraries set up
 * all their connections in the same way. Their settings about keys and memory have no effect here. */
static void client(struct exec *x, struct request *rq)
{
    static const char *const allowed[] = {"capa", "getname", "id",      "info",
                                          "list", "setinfo", "setname", NULL};
    static const char *const ignored[] = {"caching", "no-evict", "no-touch", "tracking", NULL};

    if (is_one_of(rq->argv[1], allowed))
        command_find(rq->argv[0])->handler(x, rq);
    else if (!is_one_of(rq->argv[1], ignored))
        reply_error(x, "ERR unknown subcommand '%.*s'. Try CLIENT HELP.", EXEC_QUOTED(rq->argv[1]));
    else if (rq->argc < 3)
        reply_syntax_error(x);
    else
        reply_ok(x);
}

static const struct sentinel_verb {
    const char *name;
    int arity;
    uint32_t flags;
    command_handler *handler; /* NULL: the same as at the other ports */
} verbs[] = {
    {"auth", -2, CMD_NO_AUTH, NULL},
    {"client", -2, 0, client},
    {"hello", -1, CMD_NO_AUTH, NULL},
    {"info", -1, 0, sentinel_info},
    {"ping", -1, CMD_IN_SUBSCRIBED, NULL},
    {"psubscribe", -2, CMD_IN_SUBSCRIBED, sentinel_subscribe},
    {"punsubscribe", -1, CMD_IN_SUBSCRIBED, sentinel_unsubscribe},
    {"quit", -1, CMD_NO_AUTH | CMD_IN_SUBSCRIBED, NULL},
    {"role", 1, 0, sentinel_role},
    {"sentinel", -2, 0, sentinel_command},
    {"subscribe", -2, CMD_IN_SUBSCRIBED, sentinel_subscribe},
    {"unsubscribe", -1, CMD_IN_SUBSCRIBED, sentinel_unsubscribe},
};

bool sentinel_answer(struct exec *x, struct request *rq)
{
    const struct sentinel_verb *verb = verbs, *end = verbs + sizeof verbs / sizeof *verbs;
    struct session *s = x->session;

    while (verb < end && !slice_is(rq->argv[0], verb->name))
        verb++;
    if (verb == end)
        return false;
    session_doing(s, verb->name);
    if (!command_arity_ok(verb->arity, rq->argc))
        reply_wrong_arity(x, verb->name);
    else if (!(verb->flags & CMD_NO_AUTH) && !sentinel_lets_in(x->server, s))
        reply_error(x, "NOAUTH Authentication required.");
    else if ((s->modes & SESSION_SUBSCRIBED) && s->resp == 2 && !(verb->flags & CMD_IN_SUBSCRIBED))
        reply_error(
            x,
            "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
            "allowed in this context",
            verb->name);
    else
        (verb->handler != NULL ? verb->handler : command_find(rq->argv[0])->handler)(x, rq);
    return true;
}
