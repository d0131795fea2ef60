#include "server/tool/node_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"

/* ---- CLUSTER NODES ---- */

/* Reads words of the form "first-last" or "slot", up to the end of the line. */
static void read_slots(struct listed_member *m, char *words, unsigned wanted)
{
    for (char *word; (word = strsep(&words, " ")) != NULL;) {
        unsigned first, last;
        int read = sscanf(word, "%u-%u", &first, &last);

        if (read < 1)
            continue;
        if (read == 1)
            last = first;
        m->slots += last - first + 1;
        m->has |= first <= wanted && wanted <= last;
    }
}

void member_label_by_port(struct listed_member *m)
{
    snprintf(m->label, sizeof m->label, "%s:%d", m->host, m->client_port);
}

/* Reads a line "id host:port@cluster_port[,name] flags - 0 0 epoch state slots". */
static bool read_member(char *line, struct listed_member *m, unsigned wanted)
{
    char address[HOST_LEN + 320], *at, *colon, *name;
    int used = 0;

    *m = (struct listed_member){.slots = 0};
    if (sscanf(line, "%40s %383s %63s %*s %*s %*s %*s %*s%n", m->id, address, m->flags, &used) != 3 ||
        used == 0)
        return false;
    if ((at = strchr(address, '@')) == NULL)
        return false;
    *at = '\0';
    if ((name = strchr(at + 1, ',')) != NULL)
        snprintf(m->name, sizeof m->name, "%.*s", (int)strcspn(name + 1, ","), name + 1);
    if ((colon = strrchr(address, ':')) == NULL || (size_t)(colon - address) >= sizeof m->host)
        return false;
    *colon = '\0';
    m->cluster_port = atoi(at + 1);
    m->client_port = atoi(colon + 1);
    memcpy(m->host, address, (size_t)(colon - address) + 1);
    member_label_by_port(m);
    if (line[used] == ' ')
        read_slots(m, line + used + 1, wanted);
    return true;
}

struct listed_members members_read(char *text, unsigned wanted)
{
    struct listed_members members = {NULL, 0};
    char *rest = text, *line;
    size_t lines = 1;

    for (const char *at = text; *at != '\0'; at++)
        lines += *at == '\n';
    if ((members.all = calloc(lines, sizeof *members.all)) == NULL) {
        fprintf(stderr, "corral: out of memory\n");
        exit(1);
    }
    while ((line = strsep(&rest, "\n")) != NULL)
        members.len += read_member(line, &members.all[members.len], wanted);
    return members;
}

struct listed_members members_ask(struct node *node, unsigned wanted)
{
    char why[VALUE_MAX];
    redisReply *reply = try_asking(node, 2, (const char *[]){"CLUSTER", "HOLDERS"}, why);
    struct listed_members members;

    if (reply == NULL) /* the node is older, or the user has no right to it */
        reply = ask(node, 2, (const char *[]){"CLUSTER", "NODES"});
    members = members_read(reply->str, wanted);
    freeReplyObject(reply);
    return members;
}

bool member_is_asked(const struct listed_member *m)
{
    return strstr(m->flags, "myself") != NULL;
}

struct node member_node(const struct listed_member *m, const char *password)
{
    return (struct node){.host = m->host,
                         .label = m->label,
                         .path = m->path,
                         .port = m->client_port,
                         .password = password,
                         .certified = m->name[0] != '\0' ? m->name : NULL};
}

/* ---- names ---- */

redisReply *names_ask(struct node *node)
{
    return try_asking_for_texts(node, 2, (const char *[]){"CORRAL", "NAMES"});
}

/* Leaves the label as it is if the id is unknown. */
static void look_up(const redisReply *names, const char *id, char label[LABEL_LEN])
{
    for (size_t i = 0; names != NULL && i + 1 < names->elements; i += 2) {
        if (strcmp(names->element[i]->str, id) == 0)
            snprintf(label, LABEL_LEN, "%.*s", LABEL_LEN - 1, LOG_STRING(names->element[i + 1]->str));
    }
}

struct listed_members members_ask_named(struct node *node, unsigned wanted)
{
    struct listed_members members = members_ask(node, wanted);
    redisReply *names = names_ask(node);

    for (size_t i = 0; i < members.len; i++)
        look_up(names, members.all[i].id, members.all[i].label);
    freeReplyObject(names);
    return members;
}

bool absent_member_read(const redisReply *info, const redisReply *names, unsigned n, struct absent_member *m)
{
    char value[VALUE_MAX];

    if (!nth_field(info, "cluster_absent", n, value) ||
        sscanf(value, "node=%40[0-9a-f],addr=%63[^,],state=%15s", m->id, m->cluster_address, m->state) != 3)
        return false;
    strcpy(m->label, m->cluster_address);
    look_up(names, m->id, m->label);
    return true;
}

/* ---- finding a node ---- */

/* Checks the other client ports of the node. Only the node itself reports them. */
static bool has_port(const struct listed_member *m, int port, const char *password)
{
    struct node node = member_node(m, password);
    redisReply *info = try_link(&node) ? redisCommand(node.link, "INFO server") : NULL;
    bool has = info != NULL && info->type != REDIS_REPLY_ERROR &&
               (figure(info, "tcp_port") == port || figure(info, "memcache_port") == port);

    freeReplyObject(info);
    redisFree(node.link);
    return has;
}

enum look { BY_ID_OR_LABEL, BY_CLUSTER_PORTS, BY_OTHER_PORTS, LOOKS };

static bool is_meant(const struct listed_member *m, const char *name, enum look look, const char *password)
{
    const char *colon = strrchr(name, ':');

    if (look == BY_ID_OR_LABEL)
        return strncmp(m->id, name, strlen(name)) == 0 || strcmp(m->label, name) == 0;
    if (colon == NULL || strlen(m->host) != (size_t)(colon - name) ||
        strncmp(m->host, name, strlen(m->host)) != 0)
        return false;
    return look == BY_CLUSTER_PORTS ? atoi(colon + 1) == m->client_port || atoi(colon + 1) == m->cluster_port
                                    : has_port(m, atoi(colon + 1), password);
}

const struct listed_member *members_find(const struct listed_members *members, const char *name,
                                         const char *password)
{
    const struct listed_member *found = NULL;

    for (enum look look = BY_ID_OR_LABEL; look < LOOKS && found == NULL; look++) {
        for (size_t i = 0; i < members->len; i++) {
            const struct listed_member *m = &members->all[i];

            if (!is_meant(m, name, look, password))
                continue;
            if (found != NULL) {
                fprintf(stderr, "corral: %s matches more than one node: see 'corral nodes'\n",
                        LOG_STRING(name));
                return NULL;
            }
            found = m;
        }
    }
    if (found == NULL)
        fprintf(stderr, "corral: no node %s in the cluster: see 'corral nodes'\n", LOG_STRING(name));
    return found;
}
