/* standalone.c - ROLE, REPLICAOF, BGREWRITEAOF, MODULE and LOLWUT: what tools expect from a single redis.
 *
 * The replies describe a node without replication. */
#include "config.h"
#include "server/aof/aof.h"
#include "server/core/state.h"
#include "server/command/appearance.h"
#include "server/command/handlers.h"

/* ---- replication ---- */

/* At sentinel-replica-port, the node is a replica of itself. */
static void reply_replica(struct exec *x)
{
    struct place place;

    own_place(x, &place);
    reply_array(x, 5);
    reply_text(x, "slave");
    reply_text(x, place.endpoint);
    reply_integer(x, place.port);
    reply_text(x, "connected");
    reply_integer(x, 0);
}

void cmd_role(struct exec *x, struct request *rq)
{
    (void)rq;
    if (x->session->role == ROLE_REPLICA) {
        reply_replica(x);
        return;
    }
    reply_array(x, 3);
    reply_text(x, "master");
    reply_integer(x, 0);
    reply_array(x, 0);
}

/* REPLICAOF NO ONE succeeds, because a node never has a master. */
void cmd_replicaof(struct exec *x, struct request *rq)
{
    if (slice_is(rq->argv[1], "no") && slice_is(rq->argv[2], "one"))
        reply_ok(x);
    else
        reply_error(x, "ERR Corral has no replication");
}

/* ---- saving ---- */

void cmd_bgrewriteaof(struct exec *x, struct request *rq)
{
    const char *why = aof_compact(x->server->aof);

    (void)rq;
    if (why != NULL)
        reply_error(x, "ERR %s", why);
    else
        reply_simple(x, "Background append only file rewriting started");
}

void cmd_lolwut(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_verbatim(x, slice_of("  o---o---o---o\n"
                               "  |  n_n  n_n |\n"
                               "  o--(_)--(_)-o\n"
                               "\n"
                               "Corral ver. " CORRAL_VERSION "\n"));
}

/* ---- MODULE ---- */

/* The list is always empty. Commands such as BF.ADD, which are in a module of redis, are built in. Clients
 * can use COMMAND INFO to find out whether a command exists. */
static void module_list(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_array(x, 0);
}

static const struct subcommand module_subcommands[] = {{"list", "module|list", 2, module_list}, {0}};
static const char *const module_help[] = {
    "LIST", "    Always returns an empty list, because Corral has no modules.", NULL};

const struct command_family module_family = {"MODULE", "module|help", module_subcommands, module_help};
