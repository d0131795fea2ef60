#include "server/tool/survey/loss_reports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/slot.h"
#include "server/base/escape.h"
#include "server/nodes/loss/aside.h"
#include "server/tool/node_list.h"

/* Returns NULL after it has printed an error. */
static redisReply *ask_member(const struct listed_member *m, redisContext *link, const char *command)
{
    redisReply *reply = link != NULL ? redisCommand(link, command) : NULL;

    if (reply != NULL && reply->type != REDIS_REPLY_ERROR)
        return reply;
    fprintf(stderr, "corral: %s: %s\n", m->label, reply != NULL ? LOG_STRING(reply->str) : "no answer");
    freeReplyObject(reply);
    return NULL;
}

/* The replica of a node's keys is at another node. So the commands for replicas go to `later`, and so does
 * the advice that follows all commands. */
static void show(const struct listed_member *m, const char *advice, FILE *later)
{
    bool is_late =
        strstr(advice, ASIDE_KIND_OPTION "replica") != NULL || strstr(advice, "losses --clear") != NULL;

    fprintf(is_late ? later : stdout, "%s: %s\n", m->label, advice);
}

/* Returns true if the node reports no loss afterwards. */
static bool visit(const struct listed_member *m, redisContext *link, bool clears, FILE *later)
{
    redisReply *info = ask_member(m, link, "INFO persistence"), *cleared = NULL;
    bool is_clear = info != NULL && figure(info, "kept_loss_reported") == 0;
    char advice[VALUE_MAX];

    if (info == NULL || is_clear) {
        freeReplyObject(info);
        return is_clear;
    }
    for (unsigned i = 0; !clears && nth_field(info, "kept_loss_advice", i, advice); i++)
        show(m, advice, later);
    if (clears && (is_clear = (cleared = ask_member(m, link, "CORRAL LOSSES CLEAR")) != NULL))
        printf("%s: the report is cleared\n", m->label);
    freeReplyObject(cleared);
    freeReplyObject(info);
    return is_clear;
}

int do_losses(struct node *node, const struct args *args)
{
    struct listed_members members;
    bool is_clear = true;
    char *last_lines = NULL;
    size_t len;
    FILE *later;

    if ((later = open_memstream(&last_lines, &len)) == NULL) {
        perror("corral: losses");
        return 1;
    }
    members = members_ask_named(node, SLOTS);
    for (const struct listed_member *m = members.all; m < members.all + members.len; m++) {
        struct node other = member_node(m, node->password);

        is_clear &= visit(m,
                          member_is_asked(m) ? node->link
                          : try_link(&other) ? other.link
                                             : NULL,
                          args->losses_clear.is_set, later);
        redisFree(other.link);
    }
    if (fclose(later) == 0 && last_lines != NULL)
        fputs(last_lines, stdout);
    free(last_lines);
    if (is_clear)
        printf("no node reports lost kept keys\n");
    free(members.all);
    return !is_clear;
}
