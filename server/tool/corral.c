/* corral.c - the program `corral` for operators: sends commands to a node over its redis port, and prints the
 * results. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/base/process/secret_file.h"
#include "server/base/process/standard_streams.h"
#include "server/base/process/version.h"
#include "server/tool/advise/advise_tool.h"
#include "server/tool/args/help.h"
#include "server/tool/backup_tool.h"
#include "server/tool/config_tool.h"
#include "server/tool/flush_tool.h"
#include "server/tool/follow/follow.h"
#include "server/tool/import/import.h"
#include "server/tool/import/source_url.h"
#include "server/tool/journal_tool.h"
#include "server/tool/keygen.h"
#include "server/tool/survey/keys_tool.h"
#include "server/tool/manage_cluster.h"
#include "server/tool/node.h"
#include "server/tool/protect/protect_keys.h"
#include "server/tool/record/record_tool.h"
#include "server/tool/restart.h"
#include "server/tool/restore/restore.h"
#include "server/tool/sample/pack_try.h"
#include "server/tool/status.h"
#include "server/tool/survey/loss_reports.h"
#include "server/tool/top.h"
#include "server/tool/tunnel.h"
#include "server/tool/up.h"
#include "server/tool/why_tool.h"

/* The server of `-u URL`. */
static struct side url = {.only_db = -1};

/* ---- the commands ---- */

static int do_info(struct node *node, const struct args *args)
{
    redisReply *info = ask(node, 1 + args->count, (const char *[]){"INFO", args->words[0]});

    escape_print(stdout, slice_of(info->str), true);
    freeReplyObject(info);
    return 0;
}

/* Many URLs end with /0 by default, so this limits nothing. */
static int do_why(struct node *node, const struct args *args)
{
    int only_db = args->why_db.is_set ? (int)args->why_db.integer : url.only_db > 0 ? url.only_db : -1;

    return why_print(node, args->count > 0 ? args->words[0] : NULL, only_db);
}

/* A node that runs a long script or has too many clients is alive. A supervisor must not restart it for that
 * reason. */
static bool is_alive(const redisReply *reply)
{
    return reply->type != REDIS_REPLY_ERROR || strncmp(reply->str, "BUSY", 4) == 0 ||
           strstr(reply->str, "max number of clients") != NULL;
}

static int do_ping(struct node *node, const struct args *args)
{
    redisReply *reply = ask_openly(node, 1, (const char *[]){"PING"});
    bool alive = is_alive(reply);

    (void)args;
    fprintf(alive ? stdout : stderr, "%s\n", reply->str);
    freeReplyObject(reply);
    return !alive;
}

/* ---- the options for the connection ---- */

/* As in redis-cli, the URL replaces earlier options, but only with the parts that it has. */
static bool read_url(char *word, struct node *node)
{
    if (!source_read(word, &url))
        return false;
    node->path = url.node.path;
    if (node->path == NULL)
        node->host = url.node.host;
    if (url.has_port)
        node->port = url.node.port;
    if (url.node.user[0] != '\0')
        setenv("CORRAL_USER", url.node.user, 1);
    if (url.node.password != NULL)
        node->password = url.node.password;
    nodes_have_tls |= url.node.tls == TLS_ALWAYS;
    return true;
}

/* Only `why` can be limited to a database, and `ring` has the same answer for all. Many URLs end with /0 by
 * default, so only `flush` refuses that. */
static bool refuse_database(const char *command)
{
    if (url.only_db < 0 || (url.only_db == 0 && strcmp(command, "flush") != 0) ||
        strcmp(command, "why") == 0 || strcmp(command, "ring") == 0)
        return false;
    fprintf(stderr, "corral: %s cannot be limited to database %d; remove it from the URL\n",
            LOG_STRING(command), url.only_db);
    return true;
}

/* Without a password, no user is sent. So with `-u host:port`, the command would go to the local node. */
static bool refuse_address_as_user(const struct node *node, const char *user)
{
    if (node->password != NULL || strchr(user, ':') == NULL)
        return false;
    fputs("corral: -u takes a URL that begins with redis://, or a user whose password is given with -a\n",
          stderr);
    return true;
}

/* Applies the options in their order, because a URL overrides earlier ones. Returns false after an error. */
static bool choose_node(const struct args *args, struct node *node)
{
    static char *password; /* a copy, because the word itself is hidden */
    const char *user = "";

    for (const struct given_option *o = args->given; o < args->given + args->given_len; o++) {
        bool may_be_url = o->id == OPT_any_user || o->id == OPT_any_host;

        if (o->id == OPT_any_url || (may_be_url && strstr(o->text, "://") != NULL)) {
            if (!read_url(o->text, node))
                return false;
        } else if (o->id == OPT_any_host) {
            node->host = o->text;
        } else if (o->id == OPT_any_port) {
            node->port = (int)args->any_port.integer;
        } else if (o->id == OPT_any_unixsocket) {
            node->path = o->text;
        } else if (o->id == OPT_any_user) {
            setenv("CORRAL_USER", user = o->text, 1);
        } else if (o->id == OPT_any_password) {
            free(password);
            node->password = password = strdup(o->text);
            secret_word_hide(o->text);
        }
    }
    nodes_have_tls |= args->any_tls.is_set;
    if (args->any_cacert.is_set)
        tunnel_trust.ca_file = args->any_cacert.text;
    if (args->any_cert.is_set)
        tunnel_trust.cert_file = args->any_cert.text;
    if (args->any_key.is_set)
        tunnel_trust.key_file = args->any_key.text;
    tunnel_trust.everybody = args->any_insecure.is_set;
    return !refuse_address_as_user(node, user) && !refuse_database(args->command->name);
}

/* ---- the program ---- */

static int refuse(const struct args *args)
{
    fprintf(stderr, "corral: %s\n", args->error);
    return 1;
}

static int run(struct args *args)
{
    static int (*const commands[TOOL_COMMANDS])(struct node *, const struct args *) = {
#define COMMAND(id, ...) do_##id,
#define OPTION(...)
#include "server/tool/args/tool_commands.def"
    };
    struct node node = {.host = tool_options[OPT_any_host].preset,
                        .port = (int)args->any_port.integer,
                        .password = getenv("CORRAL_PASSWORD")};
    int code;

    if (!choose_node(args, &node))
        return 1;
    if (args->command->connects)
        open_link(&node);
    code = commands[args->command->id](&node, args);
    redisFree(node.link);
    if (code != WRONG_ARGUMENTS)
        return code;
    args_refuse_words(args);
    return refuse(args);
}

int main(int argc, char **argv)
{
    struct args args;
    int code = 0;

    standard_streams_open();
    switch (args_read(&args, argc, argv)) {
    case ARGS_RUN: code = run(&args); break;
    case ARGS_HELP: help_show(&args); break;
    case ARGS_VERSION: printf("corral %s\n", version_text); break;
    case ARGS_WRONG: code = refuse(&args); break;
    case ARGS_NO_COMMAND:
        help_overview(stderr);
        code = 1;
        break;
    }
    args_free(&args);
    return code;
}
