#include "server/tool/survey/node_texts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"

enum { MAX_WAIT_S = 2 };

redisReply *node_texts_ask(struct node *node)
{
    redisSetTimeout(node->link, (struct timeval){.tv_sec = MAX_WAIT_S});
    return try_asking_for_texts(node, 1, (const char *[]){"NODES"});
}

bool node_text_word(const char *text, const char *name, char value[VALUE_MAX])
{
    const char *end = text + strcspn(text, "\n");
    size_t len = strlen(name);

    value[0] = '\0';
    for (const char *at = text; at < end; at += strcspn(at, " \n") + 1)
        if (strncmp(at, name, len) == 0 && at[len] == '=')
            snprintf(value, VALUE_MAX, "%.*s", (int)strcspn(at + len + 1, " \n"), at + len + 1);
    return value[0] != '\0';
}

double node_text_number(const char *text, const char *name)
{
    char value[VALUE_MAX];

    return node_text_word(text, name, value) ? strtod(value, NULL) : 0;
}

/* Returns true if one of the first `count` nodes gives the same advice. */
static bool was_said(const redisReply *nodes, size_t count, const char *line, size_t len)
{
    for (size_t i = 0; i < count; i++)
        if (memmem(nodes->element[i]->str, nodes->element[i]->len, line, len) != NULL)
            return true;
    return false;
}

void node_texts_print_advice(const redisReply *nodes, size_t i, const char *prefix)
{
    const char *line = strstr(nodes->element[i]->str, "\n! ");

    for (size_t len; line != NULL; line = strstr(line + len, "\n! ")) {
        len = strlen("\n! ") + strcspn(line + strlen("\n! "), "\n");
        if (was_said(nodes, i, line, len))
            continue;
        fputs(prefix, stdout);
        escape_print(stdout, (struct slice){(const uint8_t *)line + 3, len - 3}, false);
        printf("\n");
    }
}
