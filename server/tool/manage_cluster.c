#include "server/tool/manage_cluster.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cluster/slot.h"
#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/node_list.h"
#include "server/tool/survey/share.h"

enum { LOOK_US = 200 * 1000 };

/* ---- showing the cluster ---- */

/* Writes the state of the node as a voter to `text`, or "" if the node is not a voter. */
static void voter_of(const redisReply *info, const char *id, char text[VALUE_MAX])
{
    text[0] = '\0';
    for (unsigned i = 0;; i++) {
        char name[32], value[VALUE_MAX], has[ID_LEN + 1], state[16];

        snprintf(name, sizeof name, "cluster_seat%u", i);
        field(info, name, value);
        if (value[0] == '\0')
            return;
        if (sscanf(value, "node=%40[0-9a-f],addr=%*[^,],state=%15s", has, state) != 2 || strcmp(has, id) != 0)
            continue;
        snprintf(text, VALUE_MAX, "  voter%s%s", strcmp(state, "answers") == 0 ? "" : ", ",
                 strcmp(state, "answers") == 0 ? "" : state);
        return;
    }
}

/* Returns true if the node gets no keys for a while, because it has failed too often. */
static bool is_on_probation(const redisReply *info, const char *id)
{
    char name[32], value[VALUE_MAX] = "-", has[ID_LEN + 1];

    for (unsigned i = 0; value[0] != '\0'; i++) {
        snprintf(name, sizeof name, "cluster_probation%u", i);
        field(info, name, value);
        if (sscanf(value, "node=%40[0-9a-f]", has) == 1 && strcmp(has, id) == 0)
            return true;
    }
    return false;
}

static void print_advice(const redisReply *info)
{
    char advice[VALUE_MAX];

    field(info, "cluster_advice", advice);
    if (advice[0] != '\0')
        printf("\n%s\n", advice);
    field(info, "cluster_disk_advice", advice);
    if (advice[0] != '\0')
        printf("\n%s\n", advice);
}

static void print_absent(struct node *node, const redisReply *info)
{
    redisReply *names = names_ask(node);
    struct absent_member m;

    for (unsigned i = 0; absent_member_read(info, names, i, &m); i++) {
        const char *colon = strrchr(m.cluster_address, ':');

        printf("%s  %-21s %-12s %6s  %-15s  %s\n", m.id, m.label, colon != NULL ? colon + 1 : "-", "-", "-",
               m.state);
    }
    freeReplyObject(names);
    print_advice(info);
}

/* Returns true if the node serves no slots, although CLUSTER NODES may say so. For example, a node names
 * itself as the owner of all slots if it knows no other node, because clients need an owner. */
static bool serves_nothing(const redisReply *info)
{
    return figure(info, "cluster_granules") > 0 && figure(info, "cluster_granules_held") == 0;
}

int do_nodes(struct node *node, const struct args *args)
{
    struct listed_members members = members_ask_named(node, SLOTS);
    redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"});

    (void)args;
    printf("%-40s  %-21s %-12s %6s  %s\n", "id", "node", "cluster-port", "slots", "cluster clients");
    for (size_t i = 0; i < members.len; i++) {
        struct listed_member *m = &members.all[i];
        char voter[VALUE_MAX];

        voter_of(info, m->id, voter);
        if (member_is_asked(m) && serves_nothing(info))
            m->slots = 0;
        printf("%s  %-21s %-12d %6u  %-15d%s%s%s%s\n", m->id, m->label, m->cluster_port, m->slots,
               m->client_port, member_is_asked(m) ? "  asked" : "",
               strstr(m->flags, "fail") != NULL ? "  failed" : "", voter,
               is_on_probation(info, m->id) ? "  on probation: it was declared dead twice within a minute"
                                            : "");
    }
    print_absent(node, info);
    freeReplyObject(info);
    free(members.all);
    return 0;
}

int do_ring(struct node *node, const struct args *args)
{
    redisReply *reply = ask(node, 3, (const char *[]){"CLUSTER", "KEYSLOT", args->words[0]});
    unsigned slot = (unsigned)reply->integer;
    struct listed_members members = members_ask_named(node, slot);
    redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"});
    int code = 1;

    freeReplyObject(reply);
    escape_print(stdout, slice_of(args->words[0]), false);
    printf(" is in slot %u", slot);
    for (size_t i = 0; i < members.len; i++) {
        const struct listed_member *m = &members.all[i];

        if (!m->has || (member_is_asked(m) && serves_nothing(info)))
            continue;
        printf(", which %s has at %s%s\n", m->id, m->label,
               member_is_asked(m) ? ": the node that was asked" : "");
        code = 0;
    }
    if (code != 0) {
        printf(", which no node has at the moment\n");
        print_advice(info);
    }
    freeReplyObject(info);
    free(members.all);
    return code;
}

/* ---- adding and removing nodes ---- */

int do_join(struct node *node, const struct args *args)
{
    char *host = args->words[0], *port = strrchr(host, ':');

    if (host[0] == '[' && port != NULL && port[-1] == ']') { /* an IPv6 address and a port */
        port[-1] = '\0';
        host++;
    } else if (port != NULL && strchr(host, ':') != port) { /* an IPv6 address without a port */
        port = NULL;
    }
    if (port != NULL)
        *port++ = '\0';
    freeReplyObject(ask(node, port != NULL ? 5 : 4,
                        (const char *[]){"CLUSTER", "MEET", host, "0", port != NULL ? port : ""}));
    printf("the node looks for a cluster at %s from now on: 'corral nodes' shows what it finds\n", host);
    return 0;
}

/* Returns true, and says why, if the cluster needs the vote of this node, and a disk keeps the node from
 * handing it over. */
static bool disk_is_in_the_way(const redisReply *info)
{
    char advice[VALUE_MAX];

    if (figure(info, "cluster_vote_needed") == 0 || figure(info, "cluster_disks_failing") == 0)
        return false;
    field(info, "cluster_disk_advice", advice);
    fprintf(stderr,
            "corral: the cluster would serve nothing without this voter, which cannot hand over its vote.\n"
            "It says that %s\n",
            advice);
    return true;
}

/* Waits until the node closes the connection. Returns false if the other nodes still needed its vote. */
static bool wait_for_end(struct node *node)
{
    bool needed = false, told = false;
    redisReply *info;

    while ((info = redisCommand(node->link, "INFO cluster")) != NULL) {
        if (info_has_cluster(info)) /* otherwise, the reply is an error */
            needed = figure(info, "cluster_vote_needed") > 0;
        told = told || disk_is_in_the_way(info);
        freeReplyObject(info);
        usleep(LOOK_US);
    }
    return !needed;
}

/* `config` is the configuration file that the node has reported. Under systemd, it is a copy in a folder with
 * the name of the unit. */
static void say_how_to_start(const char *config)
{
    static const char units[] = "/run/credentials/";

    printf("To start it again, run this on its machine: ");
    if (strncmp(config, units, strlen(units)) == 0)
        printf("sudo systemctl start %.*s\n", (int)strcspn(config + strlen(units), "/"),
               config + strlen(units));
    else
        printf("corrald %s\n", config[0] != '\0' ? config : "with the same options as before");
}

/* Returns false if the cluster serves nothing afterwards. */
static bool drain(struct node *to, const struct listed_member *m, const char *config)
{
    bool ok;

    freeReplyObject(ask(to, 2, (const char *[]){"CLUSTER", "DRAIN"}));
    printf("%s hands its %u slots to the other nodes ...\n", m->label, m->slots);
    fflush(stdout);
    ok = wait_for_end(to);
    printf("%s has stopped\n", m->label);
    say_how_to_start(config);
    if (!ok)
        fprintf(
            stderr,
            "corral: the node could not hand over its vote, so the other nodes serve nothing without it\n");
    return ok;
}

/* Returns false if the node was not stopped, or if its stop has done harm. */
static bool drain_if_safe(struct node *to, const struct listed_members *members,
                          const struct listed_member *m, bool force)
{
    struct holdings held = holdings_ask(members, to->password), left = {0};
    redisReply *info = ask_info(to);
    int64_t began_ms = clock_ticks_ms();
    char config[VALUE_MAX];
    bool ok = false;

    field(info, "config_file", config);
    if (disk_is_in_the_way(info)) {
        fprintf(stderr, "corral: %s is not stopped\n", m->label);
    } else if (share_foresee(&held, m, true, stderr) == COST_KEPT && !force) {
        fprintf(stderr, "corral: %s is not stopped. To accept this, add --force\n", m->label);
    } else {
        ok = drain(to, m, config);
        double stop_s = (double)(clock_ticks_ms() - began_ms) / 1000;

        fflush(stdout);
        left = holdings_ask(members, to->password);
        ok = !share_was_lost(&held, &left, m, stop_s, stderr) && ok;
    }
    freeReplyObject(info);
    free(held.all);
    free(left.all);
    return ok;
}

int do_drain(struct node *node, const struct args *args)
{
    struct listed_members members;
    const struct listed_member *m;
    struct node to;
    bool ok;

    members = members_ask_named(node, SLOTS);
    if ((m = members_find(&members, args->words[0], node->password)) == NULL) {
        free(members.all);
        return 1;
    }
    to = member_node(m, node->password);
    open_link(&to);
    ok = drain_if_safe(&to, &members, m, args->drain_force.is_set);
    redisFree(to.link);
    free(members.all);
    return !ok;
}

/* Replaces a voter's cluster address with its label, if the node is known. */
static void label_voter(const redisReply *info, const redisReply *names, const struct listed_members *members,
                        const char *id, char address[LABEL_LEN])
{
    struct absent_member m;

    for (unsigned i = 0; absent_member_read(info, names, i, &m); i++) {
        if (strcmp(m.id, id) == 0 || strcmp(m.cluster_address, address) == 0)
            strcpy(address, m.label);
    }
    for (size_t i = 0; i < members->len; i++) {
        if (strcmp(members->all[i].id, id) == 0)
            strcpy(address, members->all[i].label);
    }
}

static int list_voters(struct node *node)
{
    struct listed_members members = members_ask_named(node, SLOTS);
    redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"}), *names = names_ask(node);
    char line[VALUE_MAX], id[ID_LEN + 1], address[LABEL_LEN], state[16];

    if (figure(info, "cluster_seats") > 0)
        printf("%-40s  %-21s %s\n", "id", "voter", "state");
    else
        printf("this node knows no voters\n");
    for (unsigned i = 0; nth_field(info, "cluster_seat", i, line); i++) {
        if (sscanf(line, "node=%40[^,],addr=%63[^,],state=%15[^,]", id, address, state) != 3)
            continue;
        label_voter(info, names, &members, id, address);
        printf("%-40s  %-21s %s\n", id, address, state);
    }
    print_advice(info);
    freeReplyObject(names);
    freeReplyObject(info);
    free(members.all);
    return 0;
}

int do_voters(struct node *node, const struct args *args)
{
    if (!args->voters_lost.is_set)
        return list_voters(node);
    freeReplyObject(ask(node, 3, (const char *[]){"CLUSTER", "VOTERS", "LOST"}));
    printf("the cluster gets new voters, and begins without keys: see 'corral nodes'\n");
    return 0;
}

/* Does not use ask(), because the other nodes must be asked even if one node refuses. */
static bool forget_at(struct node *node, const char *id)
{
    redisReply *reply = redisCommand(node->link, "CLUSTER FORGET %s", id);
    bool ok = reply != NULL && reply->type != REDIS_REPLY_ERROR;

    if (!ok)
        fprintf(stderr, "corral: %s: %s\n", node_label(node),
                reply != NULL ? reply->str : node->link->errstr);
    freeReplyObject(reply);
    return ok;
}

int do_forget(struct node *node, const struct args *args)
{
    struct listed_members members = members_ask_named(node, SLOTS);
    size_t done = 0;

    if (strlen(args->words[0]) != ID_LEN) {
        fprintf(stderr, "corral: forget needs the whole id of the node, which 'corral nodes' shows\n");
        free(members.all);
        return 1;
    }
    for (size_t i = 0; i < members.len; i++) {
        struct node one =
            member_is_asked(&members.all[i]) ? *node : member_node(&members.all[i], node->password);

        if (!member_is_asked(&members.all[i]))
            open_link(&one);
        done += forget_at(&one, args->words[0]);
        if (!member_is_asked(&members.all[i]))
            redisFree(one.link);
    }
    printf("forgotten by %zu of %zu nodes\n", done, members.len);
    free(members.all);
    return done == 0;
}
