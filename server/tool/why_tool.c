#include "server/tool/why_tool.h"

#include <stdio.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/options/keep_words.h"

/* What the node says about the key in each database. */
struct answers {
    redisReply *of[KEEP_DATABASES_MAX];
    unsigned len;
};

static void print_line(const redisReply *line)
{
    escape_print(stdout, (struct slice){(const uint8_t *)line->str, line->len}, true);
    putchar('\n');
}

/* ---- asking ---- */

static bool try_select(struct node *node, unsigned db, char why[VALUE_MAX])
{
    char number[16];
    redisReply *reply;
    bool ok;

    snprintf(number, sizeof number, "%u", db);
    ok = (reply = try_asking(node, 2, (const char *[]){"SELECT", number}, why)) != NULL;
    freeReplyObject(reply);
    return ok;
}

static redisReply *ask_why(struct node *node, const char *key)
{
    return ask(node, key != NULL ? 3 : 2, (const char *[]){"CORRAL", "WHY", key});
}

static bool says(const redisReply *answer, const char *text)
{
    return answer->str != NULL && strstr(answer->str, text) != NULL;
}

/* A key is at the same node in all databases, so an unreachable node is asked only once. */
static void ask_all(struct node *node, const char *key, struct answers *a)
{
    char why[VALUE_MAX] = "";

    do
        a->of[a->len++] = ask_why(node, key);
    while (a->len < KEEP_DATABASES_MAX && !says(a->of[a->len - 1], "cannot be reached") &&
           try_select(node, a->len, why));
    if (why[0] != '\0' && strstr(why, "out of range") == NULL)
        fprintf(stderr, "corral: the answer does not cover database %u and higher ones: %s\n", a->len,
                LOG_STRING(why));
}

/* ---- printing ---- */

static bool knows_nothing(const redisReply *answer)
{
    return answer->str == NULL || says(answer, "never stored, as far as");
}

/* Returns the length of the time at the beginning of the text, like "12 ms", or 0. */
static size_t time_len(const char *text)
{
    size_t digits = strspn(text, "0123456789");

    return digits > 0 && text[digits] == ' ' ? digits + 1 + strspn(text + digits + 1, "msinh") : 0;
}

/* A flush or a failed node gives the same answer in many databases, except that time passes in between. */
static bool are_alike(const redisReply *first, const redisReply *second)
{
    const char *a = first->str, *b = second->str;

    if (knows_nothing(first) || knows_nothing(second))
        return false;
    if (!says(first, "stored before") && !says(first, "never stored"))
        return strcmp(a, b) == 0;
    while (*a != '\0' && (*a == *b || (time_len(a) > 0 && time_len(b) > 0))) {
        bool are_times = time_len(a) > 0 && time_len(b) > 0;

        a += are_times ? time_len(a) : 1;
        b += are_times ? time_len(b) : 1;
    }
    return *a == *b;
}

/* Prints a line for each run of databases with the same answer. The databases are left out if one line says
 * all about database 0, or about all of them. */
static void print_answers(const struct answers *a)
{
    unsigned known = 0;

    for (unsigned db = 0; db < a->len; db++)
        known += !knows_nothing(a->of[db]);
    if (known == 0)
        print_line(a->of[0]);
    for (unsigned first = 0, end; first < a->len; first = end) {
        for (end = first + 1; end < a->len && are_alike(a->of[first], a->of[end]);)
            end++;
        if (knows_nothing(a->of[first]))
            continue;
        if (end - first > 1 && end - first < a->len)
            printf("databases %u to %u: ", first, end - 1);
        else if (end - first == 1 && (first > 0 || known > 1))
            printf("database %u: ", first);
        print_line(a->of[first]);
    }
}

int why_print(struct node *node, const char *key, int only_db)
{
    struct answers a = {.len = 0};
    char why[VALUE_MAX];

    if (key == NULL && only_db >= 0) {
        fputs("corral: without a key, why cannot be limited to a database\n", stderr);
        return 1;
    }
    if (only_db > 0 && !try_select(node, (unsigned)only_db, why)) {
        fprintf(stderr, "corral: database %d: %s\n", only_db, LOG_STRING(why));
        return 1;
    }
    if (key != NULL && only_db < 0)
        ask_all(node, key, &a);
    else
        a.of[a.len++] = ask_why(node, key);
    if (a.of[0]->type != REDIS_REPLY_ARRAY)
        print_answers(&a);
    for (size_t i = 0; i < a.of[0]->elements; i++)
        print_line(a.of[0]->element[i]);
    while (a.len > 0)
        freeReplyObject(a.of[--a.len]);
    return 0;
}
