/* corral.c - the program `corral` for operators: sends commands to a node over its redis port, and prints the
 * results. */
#include <getopt.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/placement.h"
#include "server/base/escape.h"
#include "server/base/nearest.h"
#include "server/base/process/secret_file.h"
#include "server/base/process/standard_streams.h"
#include "server/base/process/version.h"
#include "server/options/options.h"
#include "server/tool/follow/follow.h"
#include "server/tool/import/import.h"
#include "server/tool/journal_tool.h"
#include "server/tool/keygen.h"
#include "server/tool/manage_cluster.h"
#include "server/tool/node.h"
#include "server/tool/pack_try.h"
#include "server/tool/protect_keys.h"
#include "server/tool/survey/replicas.h"
#include "server/tool/restart.h"
#include "server/tool/restore.h"
#include "server/tool/top.h"
#include "server/tool/tunnel.h"
#include "server/tool/up.h"
#include "server/tool/survey/voters.h"

static const char usage[] =
    "usage: corral [-h host] [-p port] [-s unixsocket] [-u user] [-a password] [--tls] <command>\n"
    "\n"
    "Commands for one node:\n"
    "  status             shows the node and its cluster on one screen\n"
    "  top                shows all nodes with their traffic and memory, until q or Ctrl-C\n"
    "  info [section]     prints what the command INFO returns\n"
    "  why [key]          says why a key is gone, or why keys were missing in the last hour\n"
    "  ping               exits with 0 if the node answers, otherwise with 1\n"
    "  config get <glob>  shows options and their values\n"
    "  config set <option> <value>\n"
    "  protect <glob>     says that these keys are copies of something, in a cluster to all nodes\n"
    "  flush              removes all keys, in a cluster from all nodes\n"
    "  journal check|cut <file> says whether the file of appendonly is damaged, or cuts the damage off\n"
    "  import <host:port> copies all keys from another server\n"
    "  restore <file>     stores the keys of a backup that BGSAVE has written\n"
    "  follow <database>  deletes keys when their rows change in PostgreSQL, until Ctrl-C\n"
    "  pack-try <host:port> says how much memory the option pack would save at another server\n"
    "\n"
    "Commands for a cluster:\n"
    "  nodes              lists the nodes, and how many slots each of them has\n"
    "  ring <key>         shows which node has a key\n"
    "  join <host>[:port] connects this node to the cluster of another node. The port is its cluster-port\n"
    "  drain <node>       moves the keys of a node to the others, and then stops it\n"
    "  restart --all      restarts one node after the other\n"
    "  forget <id>        removes a failed node from the lists of all other nodes\n"
    "  voters --lost      chooses new voters if most of them have stopped for good. All keys are lost\n"
    "  keygen [file]      makes a key for the option cluster-secret-file\n"
    "  up <n>             runs n nodes on this machine, until Ctrl-C\n"
    "\n"
    "'corral <command> --help' explains a command.\n"
    "\n"
    "<node> is an address:port, or an id from 'corral nodes'. The first digits of the id are enough.\n"
    "The long forms are --host, --port, --unixsocket, --user and --password. You can also put the\n"
    "user and the password into the environment, as CORRAL_USER and CORRAL_PASSWORD.\n"
    "\n"
    "  --tls              connects with TLS, and trusts the certificates of the system\n"
    "  --cacert <file>    trusts the certificates in this file instead\n"
    "  --cert <file>, --key <file>\n"
    "                     show this certificate to the node\n"
    "  --insecure         trusts every certificate\n"
    "  --help, --version\n";

/* ---- the commands ---- */

static void show_uptime(const redisReply *info)
{
    long seconds = (long)figure(info, "uptime_in_seconds");

    if (seconds >= 86400)
        printf("up %ld d %ld h", seconds / 86400, seconds / 3600 % 24);
    else
        printf("up %ld h %ld min %ld s", seconds / 3600, seconds / 60 % 60, seconds % 60);
}

/* If there is only a port for TLS, `port` is that one. */
static void show_port(const char *protocol, const char *port, double tls_port)
{
    printf("%s %s", protocol, port);
    if (tls_port != 0 && tls_port == strtod(port, NULL))
        printf(" (only TLS)");
    else if (tls_port != 0)
        printf(" (TLS: %.0f)", tls_port);
}

static void show_node(const redisReply *info)
{
    char version[VALUE_MAX], pid[VALUE_MAX], port[VALUE_MAX], memcache[VALUE_MAX], workers[VALUE_MAX];

    field(info, "corral_version", version);
    field(info, "process_id", pid);
    field(info, "tcp_port", port);
    field(info, "memcache_port", memcache);
    field(info, "worker_threads", workers);
    printf("node      corral %s, pid %s, ", version[0] != '\0' ? version : "(not a corral node)", pid);
    show_uptime(info);
    printf("\nports     ");
    show_port("redis", port, figure(info, "tls_port"));
    show_port(", memcached", memcache, figure(info, "memcache_tls_port"));
    printf("; %s workers\n", workers);
}

static void show_memory(const redisReply *info)
{
    char used[VALUE_MAX], most[VALUE_MAX], rss[VALUE_MAX], policy[VALUE_MAX], advice[VALUE_MAX];
    /* used_memory is the whole process. maxmemory does not limit the program itself and its stacks. */
    double counted = figure(info, "store_memory") > 0
                         ? figure(info, "store_memory") + figure(info, "used_memory_heap")
                         : figure(info, "used_memory");

    human(counted, used);
    human(figure(info, "maxmemory"), most);
    human(figure(info, "used_memory_rss"), rss);
    field(info, "maxmemory_policy", policy);
    printf("memory    %s of %s (%.0f %%), resident %s, policy %s\n", used, most,
           percent(counted, figure(info, "maxmemory")), rss, policy);
    if (figure(info, "kept_keys") > 0) {
        human(figure(info, "kept_bytes"), used);
        human(figure(info, "kept_bytes_max"), most);
        printf("kept      %s of %s, %.0f keys\n", used, most, figure(info, "kept_keys"));
    }
    field(info, "kept_advice", advice);
    if (advice[0] != '\0')
        printf("warning   %s\n", advice);
}

static void show_journal(const redisReply *info)
{
    char size[VALUE_MAX], failure[VALUE_MAX];

    if (figure(info, "aof_enabled") == 0)
        return;
    human(figure(info, "aof_current_size"), size);
    printf("journal   %s%s\n", size,
           figure(info, "aof_rewrite_in_progress") > 0 ? ", a new file is being written" : "");
    field(info, "aof_last_write_error", failure);
    if (failure[0] != '\0')
        printf("warning   writes of kept keys are refused: %s. Check the disk of the option dir\n", failure);
}

/* Says for each limit of max-age how old answers can be. */
static void show_follows(const redisReply *info)
{
    char name[32], line[VALUE_MAX];
    const char *state;

    for (unsigned i = 0;; i++) {
        snprintf(name, sizeof name, "follow%u", i);
        field(info, name, line);
        if ((state = strstr(line, ",state=")) == NULL)
            return;
        printf("follows   %.*s: %s\n", (int)strcspn(line + strlen("name="), ","), line + strlen("name="),
               state + strlen(",state="));
    }
}

static void show_traffic(const redisReply *info)
{
    double hits = figure(info, "keyspace_hits"), misses = figure(info, "keyspace_misses");
    char advice[VALUE_MAX];

    printf("keys      %.0f, %.0f of them with a time to live\n", keys_held(info, "keys="),
           keys_held(info, "expires="));
    printf("hits      %.2f %% of %.0f look-ups\n", percent(hits, hits + misses), hits + misses);
    field(info, "misses_advice", advice);
    if (advice[0] != '\0')
        printf("misses    %s\n", advice);
    for (unsigned i = 0;; i++) {
        char name[32];

        snprintf(name, sizeof name, "herd_advice%u", i);
        field(info, name, advice);
        if (advice[0] == '\0')
            break;
        printf("herds     %s\n", advice);
    }
    show_follows(info);
    printf("gone      %.0f evicted, %.0f expired\n", figure(info, "evicted_keys"),
           figure(info, "expired_keys"));
    printf("clients   %.0f of %.0f, %.0f turned away\n", figure(info, "connected_clients"),
           figure(info, "maxclients"), figure(info, "rejected_connections"));
    field(info, "clients_advice", advice);
    if (advice[0] != '\0')
        printf("          %s\n", advice);
    printf("requests  %.0f a second now, %.0f in all, %.0f errors\n",
           figure(info, "instantaneous_ops_per_sec"), figure(info, "total_commands_processed"),
           figure(info, "total_error_replies"));
    if (figure(info, "cluster_forward_served") > 0)
        printf("          and %.0f in all for clients of other nodes\n",
               figure(info, "cluster_forward_served"));
}

static void show_consistency(const redisReply *info)
{
    char promised[VALUE_MAX], advice[VALUE_MAX];

    field(info, "cluster_consistency", promised);
    field(info, "cluster_advice", advice);
    printf("promised  %s", promised[0] != '\0' ? promised : "available, as by all nodes of older versions");
    printf("%s%s\n", advice[0] != '\0' ? "; " : "", advice);
    if (figure(info, "cluster_seats") > 0)
        printf("voters    %.0f of %.0f answer, and %.0f confirm the keys of this node\n",
               figure(info, "cluster_seats_answering"), figure(info, "cluster_seats"), seats_vouching(info));
    field(info, "cluster_disk_advice", advice);
    if (advice[0] != '\0')
        printf("disk      %s\n", advice);
}

/* Names the nodes that do not answer. For voters, cluster_advice says what to do. */
static void show_absent(const redisReply *info)
{
    char name[32], value[VALUE_MAX], address[VALUE_MAX], state[16], copies[VALUE_MAX], id[41];

    field(info, "cluster_standby_percent", copies);
    for (unsigned i = 0;; i++) {
        snprintf(name, sizeof name, "cluster_absent%u", i);
        field(info, name, value);
        if (sscanf(value, "node=%40[0-9a-f],addr=%399[^,],state=%15s", id, address, state) != 3)
            return;
        printf("          the node with cluster-port %s does not answer%s. Start it again\n", address,
               strcmp(state, "dead") != 0 || copies[0] != '\0'
                   ? ""
                   : ", and its keys are misses until clients store them again");
        if (strcmp(state, "dead") == 0)
            printf("          If it is gone for good, type 'corral forget %s'\n", id);
    }
}

static void show_cluster(const redisReply *info)
{
    char state[VALUE_MAX];

    field(info, "cluster_state", state);
    if (state[0] == '\0')
        return;
    printf("cluster   %s, %.0f node%s", state, figure(info, "cluster_members_alive"),
           figure(info, "cluster_members_alive") == 1 ? "" : "s");
    if (figure(info, "cluster_members_dead") + figure(info, "cluster_members_suspect") > 0)
        printf(" and %.0f that do not answer",
               figure(info, "cluster_members_dead") + figure(info, "cluster_members_suspect"));
    printf(", %.1f %% of the slots are here%s\n",
           percent(figure(info, "cluster_granules_held"), figure(info, "cluster_granules")),
           figure(info, "cluster_draining") > 0 ? ", draining" : "");
    if (figure(info, "cluster_members_alive") > PLACEMENT_NODES_EVEN)
        printf("          With more than %d nodes, some get no keys, and others up to twice their share\n",
               PLACEMENT_NODES_EVEN);
    show_absent(info);
    show_consistency(info);
}

static void show_options(const redisReply *info)
{
    char name[32], advice[VALUE_MAX];

    for (unsigned i = 0;; i++) {
        snprintf(name, sizeof name, "config_advice%u", i);
        field(info, name, advice);
        if (advice[0] == '\0')
            return;
        printf("warning   %s\n", advice);
    }
}

static int do_status(struct node *node, int argc, char **argv)
{
    redisReply *info = ask_info(node);

    (void)argc;
    (void)argv;
    show_node(info);
    show_options(info);
    show_cluster(info);
    replicas_show(node, info);
    show_memory(info);
    show_journal(info);
    show_traffic(info);
    freeReplyObject(info);
    return 0;
}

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

static void print_option(const char *name, const char *between, const char *value)
{
    escape_print(stdout, slice_of(name), false);
    fputs(between, stdout);
    escape_print(stdout, slice_of(value), false);
    putchar('\n');
}

/* Changes an option of the node. If the value is a secret, it is not printed, and is hidden in the list of
 * processes. */
static void set_option(struct node *node, const char *name, char *value)
{
    char *copy = strdup(value);

    if (copy == NULL)
        exit(1);
    if (options_is_secret(name))
        secret_word_hide(value);
    freeReplyObject(ask(node, 4, (const char *[]){"CONFIG", "SET", name, copy}));
    if (options_is_secret(name))
        print_option(name, " has changed", "");
    else
        print_option(name, " is now ", copy);
    free(copy);
}

static int get_option(struct node *node, const char *glob)
{
    redisReply *reply = ask(node, 3, (const char *[]){"CONFIG", "GET", glob});
    bool found = reply->elements > 0;

    for (size_t i = 0; i + 1 < reply->elements; i += 2)
        print_option(reply->element[i]->str, " ", reply->element[i + 1]->str);
    if (!found)
        fprintf(stderr, "corral: there is no option %s\n", LOG_STRING(glob));
    freeReplyObject(reply);
    return !found;
}

static int do_config(struct node *node, int argc, char **argv)
{
    bool gets = argc == 3 && strcmp(argv[1], "get") == 0;

    if (!gets && (argc != 4 || strcmp(argv[1], "set") != 0))
        return WRONG_ARGUMENTS;
    open_link(node);
    if (gets)
        return get_option(node, argv[2]);
    set_option(node, argv[2], argv[3]);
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
     "Shows the node and its cluster on one screen, and says what to do if it finds a fault.\n"},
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
    {"config", 3, 4, do_config, false, "'get' and an option, or 'set', an option and its value",
     "config set maxmemory 4gb",
     "usage: corral config get <glob>\n       corral config set <option> <value>\n\n"
     "Shows options of the running node, or changes one until the next start.\n"},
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
     "no room for the kept keys, it stops the node only with --force. If kept keys were lost, it ends\n"
     "with 1.\n"},
    {"forget", 2, 2, do_forget, true, "the whole id of a node, as 'corral nodes' shows it",
     "forget 07c37dfeb235213a872192d90877d0cd55635b91",
     "usage: corral forget <id>\n\n"
     "Removes a failed node from the lists of all other nodes, if it will not come back.\n"},
    {"voters", 2, 2, do_voters, false, "--lost", "voters --lost", voters_usage},
    {"keygen", 1, 2, do_keygen, false, NULL, "keygen cluster.key",
     "usage: corral keygen [file]\n\n"
     "Makes a key for the option cluster-secret-file. Without a file, it prints the key.\n"},
    {"journal", 3, 3, do_journal, false, "'check' or 'cut', and a file", "journal check journal.corral",
     journal_usage},
    {"up", 2, INT_MAX, do_up, false, "a number of nodes from 1 to 32", "up 3", up_usage},
    {"restart", 2, INT_MAX, do_restart, false, "--all, or a node as 'corral nodes' shows it", "restart --all",
     restart_usage},
    {"import", 2, 3, do_import, false, "the address of the other server", "import redis://old-host:6379",
     import_usage},
    {"restore", 2, INT_MAX, do_restore, false, "a file that BGSAVE has written", "restore backup.corral",
     restore_usage},
    {"follow", 2, INT_MAX, do_follow, false, "the address of a database",
     "follow postgres://cache@db/shop --rule 'products: product:{id}'", follow_usage},
    {"pack-try", 2, 2, do_pack_try, false, "the address of a running server", "pack-try 10.0.0.1:6379",
     pack_try_usage},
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

static int run(struct node *node, int argc, char **argv)
{
    const struct verb *verb = verbs, *end = verbs + sizeof verbs / sizeof *verbs;
    int code;

    while (verb < end && strcmp(argv[0], verb->name) != 0)
        verb++;
    if (verb == end)
        return refuse_verb(argv[0]);
    if (wants_help(verb, argc, argv)) {
        printf("%s\nExample: corral %s\n", verb->usage, verb->example);
        return 0;
    }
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

/* Returns -1 if there is a command to run, otherwise the exit code of the program. The caller frees
 * *password. */
static int read_options(struct node *node, char **password, int argc, char **argv)
{
    int option;

    opterr = 0;
    while ((option = getopt_long(argc, argv, "+:h:p:s:u:a:", options, NULL)) != -1) {
        switch (option) {
        case 'h': node->host = optarg; break;
        case 'p':
            if (!read_port(optarg, &node->port))
                return 1;
            break;
        case 's': node->path = optarg; break;
        case 'u': setenv("CORRAL_USER", optarg, 1); break;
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
    if (optind < argc)
        return strcmp(argv[optind], "help") == 0 ? show(usage) : -1;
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
