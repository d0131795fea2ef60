#include "server/tool/flush_tool.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "server/base/escape.h"

/* A job in the background would be stopped if it read from its terminal. */
static bool can_ask(void)
{
    pid_t foreground = tcgetpgrp(STDIN_FILENO);

    return isatty(STDIN_FILENO) && (foreground <= 0 || foreground == getpgrp());
}

static bool user_agrees(struct node *node)
{
    char why[VALUE_MAX], question[LOG_TEXT_MAX + 128], answer[16];
    redisReply *info = try_asking(node, 2, (const char *[]){"INFO", "cluster"}, why);
    bool has_others = info != NULL && figure(info, "cluster_members_alive") > 1;

    freeReplyObject(info);
    snprintf(question, sizeof question, "Remove all keys, including the kept ones, from %s%s? [y/N] ",
             node->path != NULL ? LOG_STRING(node->path) : node_label(node),
             has_others ? " and its cluster" : "");
    fputs(question, stderr);
    if (!isatty(STDERR_FILENO)) /* the user must see why the command waits */
        dprintf(STDIN_FILENO, "%s", question);
    if (fgets(answer, sizeof answer, stdin) == NULL)
        return false;
    answer[strcspn(answer, "\r\n")] = '\0';
    return strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0;
}

int do_flush(struct node *node, const struct args *args)
{
    if (!args->flush_yes.is_set && can_ask() && !user_agrees(node)) {
        fputs("corral: no key was removed\n", stderr);
        return 1;
    }
    freeReplyObject(ask(node, 1, (const char *[]){"FLUSHALL"}));
    printf("all keys are gone\n");
    return 0;
}
