/* corral.c - the program `corral` for operators: sends commands to a node over its redis port, and prints the
 * results. */
#include <getopt.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/base/nearest.h"
#include "server/base/process/secret_file.h"
#include "server/base/process/standard_streams.h"
#include "server/base/process/version.h"
#include "server/tool/backup_tool.h"
#include "server/tool/config_tool.h"
#include "server/tool/follow/follow.h"
#include "server/tool/import/import.h"
#include "server/tool/import/source_url.h"
#include "server/tool/journal_tool.h"
#include "server/tool/keygen.h"
#include "server/tool/manage_cluster.h"
#include "server/tool/node.h"
#include "server/tool/pack_try.h"
#include "server/tool/protect_keys.h"
#include "server/tool/record/record_tool.h"
#include "server/tool/restart.h"
#include "server/tool/restore/restore.h"
#include "server/tool/status.h"
#include "server/tool/survey/loss_reports.h"
#include "server/tool/top.h"
#include "server/tool/tunnel.h"
#include "server/tool/up.h"

static const char usage[] =
    "usage: corral [-h host] [-p port] [-s unixsocket] [-u user|url] [-a password] [--tls] <command>\n"
    "\n"
    "Commands for a node or a cluster:\n"
    "  status             shows the state and totals of the cluster, and details of this node\n"
    "  top                shows all nodes with their traffic and memory, until q or Ctrl-C\n"
    "  info [section]     prints what the command INFO returns\n"
    "  why [key]          says why a key is gone, or why keys were missing in the last hour\n"
    "  ping               exits with 0 if the node answers, otherwise with 1\n"
    "  config get <glob>  shows options and their values\n"
    "  config set [--all] <option> <value> changes an option at this node, or at all nodes\n"
    "  protect <glob>     protects these keys from cache stampedes and stale sets, at all nodes\n"
    "  flush              removes all keys, in a cluster from all nodes\n"
    "  journal check|cut <file> checks the journal (AOF) for damage, or truncates it there\n"
    "  import <host:port> copies all keys from another server\n"
    "  backup <file>      writes the kept keys of all nodes to a file\n"
    "  restore <file>     stores the keys of a backup\n"
    "  follow <database>  deletes keys when their rows change in PostgreSQL, until Ctrl-C\n"
    "  pack-try <host:port> estimates how much memory compression would save at another server\n"
    "  record <host:port> writes the requests of a Corral, Redis or memcached to a trace for corral-sim\n"
    "\n"
    "Commands for a cluster:\n"
    "  nodes              lists the nodes, and how many slots each of them has\n"
    "  ring <key>         shows which node has a key\n"
    "  join <host>[:port] connects this node to the cluster of another node. The port is its cluster-port\n"
    "  drain <node>       moves the keys of a node to the others, and then stops it\n"
    "  restart --all      restarts the nodes one by one (a rolling restart)\n"
    "  forget <id>        removes a failed node from the lists of all other nodes\n"
    "  losses [--clear]   shows which kept keys were lost and how to restore them, or ends this report\n"
    "  voters --lost      chooses new voters if most of them have stopped for good. All keys are lost\n"
    "  keygen [file]      generates a key for the option cluster-secret-file\n"
    "  up <n>             runs n nodes on this machine, until Ctrl-C\n"
    "\n"
    "'corral help <command>' explains a command. The options may also follow the command.\n"
    "\n"
    "<node> is an address:port, or an id from 'corral nodes'. The first digits of the id are enough.\n"
    "The long forms are --host, --port, --unixsocket, --user and --password. You can also put the\n"
    "user and the password into the environment, as CORRAL_USER and CORRAL_PASSWORD.\n"
    "\n"
    "  -u <url>           connects to redis://[[user]:password@]host[:port], or with TLS to rediss://...\n"
    "  --tls              connects with TLS, and trusts the certificates of the system\n"
    "  --cacert <file>    trusts the certificates in this file instead\n"
    "  --cert <file>, --key <file>\n"
    "                     show this certificate to the node\n"
    "  --insecure         trusts every certificate\n"
    "  --help, --version\n";

/* ---- the commands ---- */

static int do_info(struct node *node, int argc, char **argv)
{
    redisReply *info = ask(node, argc > 1 ? 2 : 1, (const char *[]){"INFO", argc > 1 ? argv[1] : ""});

    escape_print(stdout, slice_of(info->str), true);
    freeReplyObject(info);
    return 0;
}

static int do_why(struct node *node, int argc, char **argv)
{
    redisReply *reply = ask(node, argc + 1, (const char *[]){"CORRAL", "WHY", argc > 1 ? argv[1] : ""});
    bool is_list = reply->type == REDIS_REPLY_ARRAY;

    for (size_t i = 0; i < (is_list ? reply->elements : 1); i++) {
        const redisReply *line = is_list ? reply->element[i] : reply;

        escape_print(stdout, (struct slice){(const uint8_t *)line->str, line->len}, true);
        putchar('\n');
    }
    freeReplyObject(reply);
    return 0;
}

/* A node that runs a long script or has too many clients is alive. A supervisor must not restart it for that
 * reason. */
static bool is_alive(const redisReply *reply)
{
    return reply->type != REDIS_REPLY_ERROR || strncmp(reply->str, "BUSY", 4) == 0 ||
           strstr(reply->str, "max number of clients") != NULL;
}

static int do_ping(struct node *node, int argc, char **argv)
{
    redisReply *reply = ask_openly(node, 1, (const char *[]){"PING"});
    bool alive = is_alive(reply);

    (void)argc;
    (void)argv;
    fprintf(alive ? stdout : stderr, "%s\n", reply->str);
    freeReplyObject(reply);
    return !alive;
}

static int do_flush(struct node *node, int argc, char **argv)
{
    (void)argc;
    (void)argv;
    freeReplyObject(ask(node, 1, (const char *[]){"FLUSHALL"}));
    printf("all keys are gone\n");
    return 0;
}

static const struct verb {
    const char *name;
    int least, most; /* how many words the command takes, including its name */
    int (*run)(struct node *node, int argc, char **argv);
    bool connects;       /* the command needs the node of --host and --port */
    const char *needs;   /* what the user has forgotten if there are too few words */
    const char *example; /* the words after "corral" */
    const char *usage;
} verbs[] = {
    {"status", 1, 1, do_status, true, NULL, "status",
     "usage: corral status\n\n"
     "Shows the state of the cluster, the totals of all nodes, and details of this node. If it finds a\n"
     "fault, it says what to do.\n"},
    {"top", 1, 1, do_top, true, NULL, "top",
     "usage: corral top\n\n"
     "Shows a line for each node of the cluster, and what is wrong, until q or Ctrl-C. If the output\n"
     "is no terminal, this node gets a new line each second.\n"},
    {"info", 1, 2, do_info, true, NULL, "info memory",
     "usage: corral info [section]\n\n"
     "Prints what the command INFO returns: all of it, or one section.\n"},
    {"why", 1, 2, do_why, true, NULL, "why user:1",
     "usage: corral why [key]\n\n"
     "Says when and why a key of database 0 was removed. Without a key, it says why keys were missing in\n"
     "the last hour.\n"},
    {"ping", 1, 1, do_ping, true, NULL, "ping",
     "usage: corral ping\n\n"
     "Exits with 0 if the node answers, otherwise with 1. A node that runs a long script is alive, too.\n"},
    {"flush", 1, 1, do_flush, true, NULL, "flush",
     "usage: corral flush\n\n"
     "Removes all keys, in a cluster from all nodes.\n"},
    {"config", 3, 5, do_config, false, "'get' and an option, or 'set', an option and its value",
     "config set --all maxmemory-policy allkeys-arc", config_usage},
    {"protect", 2, 2, do_protect, false, "a pattern without blanks", "protect 'page:*'", protect_usage},
    {"nodes", 1, 1, do_nodes, true, NULL, "nodes",
     "usage: corral nodes\n\n"
     "Lists the nodes of the cluster, and how many slots each of them has.\n"},
    {"ring", 2, 2, do_ring, true, "a key", "ring user:1",
     "usage: corral ring <key>\n\n"
     "Shows the slot of a key, and which node has it.\n"},
    {"join", 2, 2, do_join, true, "the address of a node of the cluster", "join 10.0.0.1:7946",
     "usage: corral join <host>[:port]\n\n"
     "Connects this node to the cluster of another node. The port is the other node's cluster-port.\n"},
    {"drain", 2, 3, do_drain, true, "a node, as 'corral nodes' shows it", "drain 10.0.0.2:6379",
     "usage: corral drain <node> [--force]\n\n"
     "Moves the keys of a node to the others, and then stops it. The node is an address:port, or the\n"
     "first digits of its id.\n\n"
     "If the other nodes are full, the command says how much of the cache they will evict. If they have\n"
     "no room for the kept keys, it stops the node only with --force. If kept keys were lost, it exits\n"
     "with 1.\n"},
    {"forget", 2, 2, do_forget, true, "the whole id of a node, as 'corral nodes' shows it",
     "forget 07c37dfeb235213a872192d90877d0cd55635b91",
     "usage: corral forget <id>\n\n"
     "Removes a failed node from the lists of all other nodes, if it will not come back.\n"},
    {"losses", 1, 2, do_losses, true, NULL, "losses --clear", losses_usage},
    {"voters", 2, 2, do_voters, false, "--lost", "voters --lost", voters_usage},
    {"keygen", 1, 2, do_keygen, false, NULL, "keygen cluster.key",
     "usage: corral keygen [file]\n\n"
     "Makes a key for the option cluster-secret-file. Without a file, it prints the key.\n"},
    {"journal", 3, 3, do_journal, false, "'check', 'cut' or 'decompress', and a file",
     "journal check journal.corral", journal_usage},
    {"up", 2, INT_MAX, do_up, false, "a number of nodes from 1 to 32", "up 3", up_usage},
    {"restart", 2, INT_MAX, do_restart, false, "--all, or a node as 'corral nodes' shows it", "restart --all",
     restart_usage},
    {"import", 2, 3, do_import, false, "the address of the other server", "import redis://old-host:6379",
     import_usage},
    {"backup", 2, 3, do_backup, false, "the name of a file", "backup backup.corral", backup_usage},
    {"restore", 2, INT_MAX, do_restore, false, "a file that BGSAVE has written", "restore backup.corral",
     restore_usage},
    {"follow", 2, INT_MAX, do_follow, false, "the address of a database",
     "follow postgres://cache@db/shop --rule 'products: product:{id}'", follow_usage},
    {"pack-try", 2, 2, do_pack_try, false, "the address of a running server", "pack-try 10.0.0.1:6379",
     pack_try_usage},
    {"record", 2, INT_MAX, do_record, false, "the address of a running server",
     "record 10.0.0.1:6379 --seconds 300 --hash", record_usage},
};

static int refuse_verb(const char *word)
{
    struct nearest near = nearest_to(word);

    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
        nearest_consider(&near, verbs[i].name);
    if (near.name != NULL)
        fprintf(stderr, "corral: what is '%s'? Did you mean '%s'?\n", LOG_STRING(word), near.name);
    else
        fprintf(stderr, "corral: what is '%s'?\n%s", LOG_STRING(word), usage);
    return 1;
}

static int show(const char *text)
{
    fputs(text, stdout);
    return 0;
}

/* The key of `corral ring` can be any word, also "help". */
static bool wants_help(const struct verb *verb, int argc, char **argv)
{
    return argc == 2 &&
           (strcmp(argv[1], "--help") == 0 ||
            (verb->run != do_ring && (strcmp(argv[1], "help") == 0 || strcmp(argv[1], "-h") == 0)));
}

static int refuse_words(const struct verb *verb, int argc, char **argv)
{
    if (argc <= verb->least && verb->needs != NULL)
        fprintf(stderr, "corral: %s needs %s, for example: corral %s\n", verb->name, verb->needs,
                verb->example);
    else
        fprintf(stderr, "corral: %s: '%s' was not expected; see corral %s --help\n", verb->name,
                LOG_STRING(argv[argc > verb->most ? verb->most : verb->least]), verb->name);
    return 1;
}

/* Returns NULL if there is no such command. */
static const struct verb *find_verb(const char *name)
{
    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
        if (strcmp(name, verbs[i].name) == 0)
            return &verbs[i];
    }
    return NULL;
}

static int explain(const char *name)
{
    const struct verb *verb = find_verb(name);

    if (verb == NULL)
        return show(usage);
    printf("%s\nExample: corral %s\n", verb->usage, verb->example);
    return 0;
}

static int run(struct node *node, int argc, char **argv)
{
    const struct verb *verb = find_verb(argv[0]);
    int code;

    if (verb == NULL)
        return refuse_verb(argv[0]);
    if (wants_help(verb, argc, argv))
        return explain(verb->name);
    if (argc < verb->least || argc > verb->most)
        return refuse_words(verb, argc, argv);
    if (verb->connects)
        open_link(node);
    code = verb->run(node, argc, argv);
    return code != WRONG_ARGUMENTS ? code : refuse_words(verb, argc, argv);
}

/* ---- the command line ---- */

enum { OPTION_TLS = 256, OPTION_CACERT, OPTION_CERT, OPTION_KEY, OPTION_INSECURE };

static const struct option options[] = {
    {"host", required_argument, NULL, 'h'},
    {"port", required_argument, NULL, 'p'},
    {"unixsocket", required_argument, NULL, 's'},
    {"user", required_argument, NULL, 'u'},
    {"password", required_argument, NULL, 'a'},
    {"help", no_argument, NULL, 'H'},
    {"version", no_argument, NULL, 'V'},
    {"tls", no_argument, NULL, OPTION_TLS},
    {"cacert", required_argument, NULL, OPTION_CACERT},
    {"cert", required_argument, NULL, OPTION_CERT},
    {"key", required_argument, NULL, OPTION_KEY},
    {"insecure", no_argument, NULL, OPTION_INSECURE},
    {0},
};

static int refuse_option(const char *word)
{
    struct nearest near = nearest_to(word + strspn(word, "-"));

    for (const struct option *o = options; o->name != NULL; o++)
        nearest_consider(&near, o->name);
    if (word[1] == '-' && near.name != NULL)
        fprintf(stderr, "corral: no such option: %s; did you mean --%s?\n", LOG_STRING(word), near.name);
    else
        fprintf(stderr, "corral: no such option: %s; see corral --help\n", LOG_STRING(word));
    return 1;
}

static bool read_port(const char *text, int *port)
{
    char *end;
    long number = strtol(text, &end, 10);

    if (end == text || *end != '\0' || number < 1 || number > 65535) {
        fprintf(stderr, "corral: a port is a number from 1 to 65535, not '%s'\n", LOG_STRING(text));
        return false;
    }
    *port = (int)number;
    return true;
}

/* The server of `-u URL`. */
static struct side url = {.only_db = -1};

/* As in redis-cli, the URL replaces earlier options, but only with the parts that it has. */
static bool read_url(char *word, struct node *node)
{
    if (!source_read(word, &url))
        return false;
    node->path = url.node.path;
    if (node->path == NULL) {
        node->host = url.node.host;
        node->port = url.node.port;
    }
    if (url.node.user[0] != '\0')
        setenv("CORRAL_USER", url.node.user, 1);
    if (url.node.password != NULL)
        node->password = url.node.password;
    nodes_have_tls |= url.node.tls == TLS_ALWAYS;
    return true;
}

/* No command can be limited to a database. Many URLs end with /0 by default, so only `flush` refuses that.
 */
static bool refuse_database(const char *command)
{
    if (url.only_db < 0 || (url.only_db == 0 && strcmp(command, "flush") != 0))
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

/* Returns the number of words in the option for the connection that begins with this word, or 0. */
static int option_words(const char *word)
{
    size_t len = strcspn(word, "=");

    if (strncmp(word, "-p", 2) == 0 && len > 2 && word[2 + strspn(word + 2, "0123456789")] == '\0')
        return 1;
    for (const struct option *o = options; word[0] == '-' && o->name != NULL; o++) {
        bool is_short = word[1] == o->val && word[2] == '\0';
        bool is_long =
            word[1] == '-' && len == 2 + strlen(o->name) && memcmp(word + 2, o->name, len - 2) == 0;

        if ((is_short || is_long) && o->val != 'H' && o->val != 'V')
            return o->has_arg == required_argument && word[len] != '=' ? 2 : 1;
    }
    return 0;
}

/* Moves the next such option from behind the command in argv[0] to its front.
 * getopt cannot do this, because commands have options of their own, and a key may begin with a dash. The
 * options of `corral up` are for the nodes. */
static void move_option_ahead(int argc, char **argv)
{
    const struct verb *verb = argc > 0 ? find_verb(argv[0]) : NULL;
    bool has_value = verb != NULL && verb->run == do_config && argc > 1 && strcmp(argv[1], "set") == 0;
    int least = verb != NULL ? verb->least + has_value : 0;

    for (int i = 1; verb != NULL && verb->run != do_up && i < argc; i++) {
        int len = option_words(argv[i]);
        char *option[2];

        if (len == 0 || i + len > argc || argc - len < least)
            continue;
        memcpy(option, argv + i, (size_t)len * sizeof *argv);
        memmove(argv + len, argv, (size_t)i * sizeof *argv);
        memcpy(argv, option, (size_t)len * sizeof *argv);
        return;
    }
}

/* Like getopt_long(). If "--" comes before the command, all later words belong to it. */
static int next_option(int argc, char **argv)
{
    move_option_ahead(argc - optind, argv + optind);
    return getopt_long(argc, argv, "+:h:p:s:u:a:", options, NULL);
}

/* Returns -1 if there is a command to run, otherwise the exit code of the program. The caller frees
 * *password. */
static int read_options(struct node *node, char **password, int argc, char **argv)
{
    const char *user = "";
    int option;

    opterr = 0;
    while ((option = next_option(argc, argv)) != -1) {
        switch (option) {
        case 'h': node->host = optarg; break;
        case 'p':
            if (!read_port(optarg, &node->port))
                return 1;
            break;
        case 's': node->path = optarg; break;
        case 'u':
            if (strstr(optarg, "://") == NULL)
                setenv("CORRAL_USER", user = optarg, 1);
            else if (!read_url(optarg, node))
                return 1;
            break;
        case 'a':
            free(*password);
            node->password = *password = strdup(optarg);
            secret_word_hide(optarg);
            break;
        case OPTION_TLS: nodes_have_tls = true; break;
        case OPTION_CACERT: tunnel_trust.ca_file = optarg; break;
        case OPTION_CERT: tunnel_trust.cert_file = optarg; break;
        case OPTION_KEY: tunnel_trust.key_file = optarg; break;
        case OPTION_INSECURE: tunnel_trust.everybody = true; break;
        case 'H': return show(usage);
        case 'V': printf("corral %s\n", version_text); return 0;
        case ':':
            if (optopt == 'h' && strcmp(argv[optind - 1], "-h") == 0)
                return show(usage); /* like redis-cli */
            fprintf(stderr, "corral: %s needs a value; see corral --help\n", LOG_STRING(argv[optind - 1]));
            return 1;
        default: return refuse_option(argv[optind - 1]);
        }
    }
    if (optind < argc && (refuse_address_as_user(node, user) || refuse_database(argv[optind])))
        return 1;
    if (optind < argc)
        return strcmp(argv[optind], "help") == 0 ? explain(optind + 1 < argc ? argv[optind + 1] : "") : -1;
    fputs(usage, stderr);
    return 1;
}

int main(int argc, char **argv)
{
    struct node node = {.host = "127.0.0.1", .port = 6379, .password = getenv("CORRAL_PASSWORD")};
    char *password = NULL;
    int code;

    standard_streams_open();
    code = read_options(&node, &password, argc, argv);
    if (code < 0)
        code = run(&node, argc - optind, argv + optind);
    redisFree(node.link);
    free(password);
    return code;
}
