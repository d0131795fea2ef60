#include "server/tool/node.h"

#include <ctype.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/escape.h"
#include "server/tool/tunnel.h"

bool nodes_have_tls;

static bool is_encrypted(const struct node *node)
{
    return node->path == NULL && (node->tls == TLS_ALWAYS || (node->tls == TLS_AS_TOLD && nodes_have_tls));
}

const char *node_label(const struct node *node)
{
    static char text[LOG_TEXT_MAX + 16];

    if (node->label != NULL)
        return node->label;
    snprintf(text, sizeof text, "%s:%d", LOG_STRING(node->host), node->port);
    return text;
}

/* ---- connecting and sending ---- */

static const char *hint_for_failure(const struct node *node)
{
    const char *why = node->link->errstr;

    /* memcached's protocol answers with ERROR or CLIENT_ERROR. */
    if (strstr(why, "got \"E\"") != NULL || strstr(why, "got \"C\"") != NULL)
        return " (this is a port for memcached clients; -p takes the node's redis port, 6379 by default)";
    return is_encrypted(node)
               ? ""
               : " (check that -p is the node's redis port; if the port accepts TLS only, add --tls)";
}

/* Prints an error and exits if the connection broke. */
static redisReply *expect(const struct node *node, redisReply *reply)
{
    if (reply == NULL) {
        fprintf(stderr, "corral: the connection broke: %s%s\n", node->link->errstr, hint_for_failure(node));
        exit(1);
    }
    return reply;
}

/* Prints an error and exits if the node has not answered or has refused. */
static redisReply *judge(struct node *node, redisReply *reply)
{
    expect(node, reply);
    if (reply->type == REDIS_REPLY_ERROR) {
        const char *hint = strncmp(reply->str, "NOAUTH", 6) == 0 ? " (give the password with -a)" : "";
        bool alone = strstr(reply->str, "cluster support disabled") != NULL;

        fputs("corral: ", stderr);
        escape_print(stderr, slice_of(alone ? "this node is alone (cluster-enabled is no)" : reply->str),
                     false);
        fprintf(stderr, "%s\n", hint);
        freeReplyObject(reply);
        redisFree(node->link);
        exit(1);
    }
    return reply;
}

/* If the node closes the connection while hiredis writes, SIGPIPE would end this program without a message.
 * Elsewhere the signal is useful: it ends `corral ... | head`. */
static redisReply *exchange(struct node *node, int argc, const char **argv)
{
    void (*before)(int) = signal(SIGPIPE, SIG_IGN);
    redisReply *reply = redisCommandArgv(node->link, argc, argv, NULL);

    signal(SIGPIPE, before);
    return reply;
}

redisReply *ask_openly(struct node *node, int argc, const char **argv)
{
    return expect(node, exchange(node, argc, argv));
}

redisReply *try_asking(struct node *node, int argc, const char **argv, char why[VALUE_MAX])
{
    redisReply *reply = exchange(node, argc, argv);

    if (reply != NULL && reply->type != REDIS_REPLY_ERROR)
        return reply;
    snprintf(why, VALUE_MAX, "%s", reply != NULL ? reply->str : node->link->errstr);
    freeReplyObject(reply);
    return NULL;
}

redisReply *try_asking_for_texts(struct node *node, int argc, const char **argv)
{
    redisReply *reply = exchange(node, argc, argv);
    bool is_valid = reply != NULL && reply->type == REDIS_REPLY_ARRAY;

    for (size_t i = 0; is_valid && i < reply->elements; i++)
        is_valid = reply->element[i]->type == REDIS_REPLY_STRING;
    if (is_valid)
        return reply;
    freeReplyObject(reply);
    return NULL;
}

redisReply *ask(struct node *node, int argc, const char **argv)
{
    return judge(node, ask_openly(node, argc, argv));
}

/* CORRAL_USER applies to all nodes. Servers before redis 6 have no users, and the URLs of some providers
 * contain an invented one. So if the server refuses a login with a user because of the number of arguments,
 * only the password is sent. Returns NULL if the connection broke. */
static redisReply *give_password(struct node *node)
{
    const char *user = node->user != NULL ? node->user : getenv("CORRAL_USER");
    bool has_user = user != NULL && user[0] != '\0';
    redisReply *reply = has_user ? redisCommand(node->link, "AUTH %s %s", user, node->password) : NULL;

    if (has_user &&
        (reply == NULL || reply->type != REDIS_REPLY_ERROR || strstr(reply->str, "number of arg") == NULL))
        return reply;
    freeReplyObject(reply);
    return redisCommand(node->link, "AUTH %s", node->password);
}

static redisReply *login(struct node *node)
{
    void (*before)(int) = signal(SIGPIPE, SIG_IGN);
    redisReply *reply = give_password(node);

    signal(SIGPIPE, before);
    return reply;
}

static const struct timeval max_wait = {.tv_sec = 5};
/* While a script runs, a node answers BUSY only after busy-reply-threshold, which is 5 s by default. */
static const struct timeval script_max_wait = {.tv_sec = 10};

/* Adds TLS between hiredis and the server. */
static void begin_tls(struct node *node)
{
    redisContext *link = node->link;
    int fd = dup(link->fd);
    char why[sizeof link->errstr];

    redisFree(link);
    fd = tunnel_open(fd, node->certified != NULL ? node->certified : node->host, why, sizeof why);
    node->link = redisConnectFd(fd);
    if (node->link != NULL && fd < 0) {
        node->link->err = REDIS_ERR_OTHER;
        snprintf(node->link->errstr, sizeof node->link->errstr, "%s", why);
    }
}

static unsigned own_port(int fd)
{
    struct sockaddr_storage at = {.ss_family = AF_UNSPEC};
    socklen_t len = sizeof at;

    getsockname(fd, (struct sockaddr *)&at, &len);
    if (at.ss_family == AF_INET6)
        return ntohs(((struct sockaddr_in6 *)&at)->sin6_port);
    return at.ss_family == AF_INET ? ntohs(((struct sockaddr_in *)&at)->sin_port) : 0;
}

static void connect_to(struct node *node)
{
    node->link = node->path != NULL ? redisConnectUnixWithTimeout(node->path, max_wait)
                                    : redisConnectWithTimeout(node->host, node->port, max_wait);
    if (node->link == NULL || node->link->err != 0)
        return;
    node->own_port = own_port(node->link->fd);
    if (is_encrypted(node))
        begin_tls(node);
}

bool try_link(struct node *node)
{
    redisReply *reply = NULL;

    connect_to(node);
    if (node->link == NULL || node->link->err != 0)
        return false;
    redisSetTimeout(node->link, max_wait);
    if (node->password != NULL) {
        reply = login(node);
        freeReplyObject(reply);
    }
    return node->password == NULL || reply != NULL;
}

void open_link(struct node *node)
{
    connect_to(node);
    if (node->link == NULL || node->link->err != 0) {
        if (node->link != NULL && node->link->err == REDIS_ERR_OTHER && is_encrypted(node))
            fprintf(stderr, "corral: no TLS with %s port %d (--cacert names the certificates to trust)",
                    LOG_STRING(node->host), node->port);
        else if (node->path != NULL)
            fprintf(stderr, "corral: no node at %s", LOG_STRING(node->path));
        else
            fprintf(stderr, "corral: no node at %s port %d", LOG_STRING(node->host), node->port);
        fprintf(stderr, ": %s\n", node->link != NULL ? node->link->errstr : "out of memory");
        redisFree(node->link);
        exit(1);
    }
    redisSetTimeout(node->link, script_max_wait);
    if (node->password != NULL)
        freeReplyObject(judge(node, login(node)));
}

/* ---- reading INFO ---- */

redisReply *ask_info(struct node *node)
{
    return ask(node, 1, (const char *[]){"INFO"});
}

/* Copies the text behind "name:" in an INFO reply, or "" if the field does not exist. */
void field(const redisReply *info, const char *name, char value[VALUE_MAX])
{
    size_t len = strlen(name);
    const char *at = info->str;

    value[0] = '\0';
    while (at != NULL) {
        if (strncmp(at, name, len) == 0 && at[len] == ':') {
            at += len + 1;
            snprintf(value, VALUE_MAX, "%.*s", (int)strcspn(at, "\r\n"), at);
            return;
        }
        at = strchr(at, '\n');
        at = at != NULL ? at + 1 : NULL;
    }
}

bool nth_field(const redisReply *info, const char *name, unsigned n, char value[VALUE_MAX])
{
    char numbered[VALUE_MAX];

    snprintf(numbered, sizeof numbered, "%s%u", name, n);
    field(info, numbered, value);
    return value[0] != '\0';
}

double figure(const redisReply *info, const char *name)
{
    char value[VALUE_MAX];

    field(info, name, value);
    return strtod(value, NULL);
}

bool node_is_at_other_port(const struct node *node, const redisReply *info)
{
    return node->path == NULL && node->port != figure(info, "tcp_port") &&
           node->port != figure(info, "tls_port");
}

double percent(double part, double whole)
{
    return whole > 0 ? 100 * part / whole : 0;
}

bool info_has_cluster(const redisReply *info)
{
    return figure(info, "cluster_enabled") == 1 || figure(info, "cluster_members_alive") > 0;
}

double keys_held(const redisReply *info, const char *which)
{
    double sum = 0;

    for (const char *line = info->str; (line = strstr(line, "\ndb")) != NULL; line++) {
        const char *at = strstr(line, which), *end = strchr(line + 1, '\n');

        if (isdigit((unsigned char)line[3]) && at != NULL && (end == NULL || at < end))
            sum += strtod(at + strlen(which), NULL);
    }
    return sum;
}

void human(double bytes, char text[VALUE_MAX])
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    size_t i = 0;

    while (bytes >= 1024 && i + 1 < sizeof units / sizeof units[0]) {
        bytes /= 1024;
        i++;
    }
    snprintf(text, VALUE_MAX, i == 0 ? "%.0f %s" : "%.1f %s", bytes, units[i]);
}
