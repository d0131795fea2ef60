#include "server/tool/protect_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/slot.h"
#include "server/base/escape.h"
#include "server/options/keep_words.h"
#include "server/options/options.h"
#include "server/tool/node_list.h"

/* Returns true if one of the rules has exactly this pattern. */
static bool is_named(const char *rules, const char *glob)
{
    while (*rules != '\0') {
        if (slice_equals(list_word(&rules), slice_of(glob)))
            return true;
        rules += strcspn(rules, ";");
        rules += *rules == ';';
    }
    return false;
}

/* Adds those of the rules `more` that `rules` does not have yet. The first rule that matches a key applies,
 * so the new ones go behind the others. Returns false if there is no room. */
static bool add_rules(char rules[OPTION_VALUE_MAX], const char *more)
{
    static const char between[] = " \t\r\n;";

    for (more += strspn(more, between); *more != '\0'; more += strspn(more, between)) {
        size_t word = strcspn(more, between), len = strcspn(more, ";"), end = strlen(rules);
        char glob[OPTION_VALUE_MAX];

        snprintf(glob, sizeof glob, "%.*s", (int)word, more);
        if (!is_named(rules, glob) &&
            snprintf(rules + end, OPTION_VALUE_MAX - end, "%s%.*s", end > 0 ? "; " : "", (int)len, more) >=
                (int)(OPTION_VALUE_MAX - end))
            return false;
        more += len;
    }
    return true;
}

static bool set_rules(struct node *node, const char *rules, char why[VALUE_MAX])
{
    redisReply *reply = try_asking(node, 4, (const char *[]){"CONFIG", "SET", "herd-protect", rules}, why);

    freeReplyObject(reply);
    return reply != NULL;
}

/* Returns false if the rule would be lost when the node restarts, and says what to do. */
static bool write_file(struct node *node, const char *rules)
{
    char why[VALUE_MAX];
    redisReply *reply = try_asking(node, 2, (const char *[]){"CONFIG", "REWRITE"}, why);
    bool written = reply != NULL;

    freeReplyObject(reply);
    if (written)
        return true;
    printf("%s ", node_label(node));
    if (strstr(why, "without a config file") != NULL)
        printf("has no configuration file. Start it with this option the next time:\n  --herd-protect '");
    else
        printf("cannot write its configuration file (%s). Add this line yourself:\n  herd-protect '",
               LOG_STRING(why));
    escape_print(stdout, slice_of(rules), false);
    printf("'\n");
    return false;
}

struct protection {
    char rules[OPTION_VALUE_MAX]; /* those of all nodes, and the new one */
    bool full;                    /* the rules do not fit */
    size_t nodes, done, written;
};

static void protect_at(struct node *node, struct protection *p)
{
    char why[VALUE_MAX];

    if (!set_rules(node, p->rules, why)) {
        fprintf(stderr, "corral: %s: %s\n", node_label(node), LOG_STRING(why));
        return;
    }
    p->done++;
    p->written += write_file(node, p->rules);
}

/* If the node has a fault, protect_at() says so later. If there is no room, do_protect() does. */
static void collect_at(struct node *node, struct protection *p)
{
    char why[VALUE_MAX];
    redisReply *reply = try_asking(node, 3, (const char *[]){"CONFIG", "GET", "herd-protect"}, why);

    if (reply != NULL && reply->elements == 2)
        p->full |= !add_rules(p->rules, reply->element[1]->str);
    freeReplyObject(reply);
}

/* Calls `visit` for all members except the one that the client is connected to. */
static void visit_others(const struct listed_members *members, const char *password, struct protection *p,
                         void (*visit)(struct node *node, struct protection *p))
{
    for (size_t i = 0; i < members->len; i++) {
        struct node node = member_node(&members->all[i], password);

        if (member_is_asked(&members->all[i]))
            continue;
        if (try_link(&node))
            visit(&node, p);
        else if (visit == protect_at)
            fprintf(stderr, "corral: no node at %s\n", node_label(&node));
        redisFree(node.link);
    }
}

static bool is_in_cluster(struct node *node)
{
    redisReply *info = ask(node, 2, (const char *[]){"INFO", "cluster"});
    bool is = figure(info, "cluster_enabled") == 1;

    freeReplyObject(info);
    return is;
}

/* Kept keys are not copies, so Corral does not protect them. Names the words of `keep` that limit the rule.
 * Returns true if one of them covers all its keys. */
static bool warn_of_kept_keys(struct node *node, const char *glob)
{
    redisReply *reply = try_asking_for_texts(node, 3, (const char *[]){"CONFIG", "GET", "keep"});
    struct slice words = slice_of(reply != NULL && reply->elements == 2 ? reply->element[1]->str : ""), word;
    size_t literal = strcspn(glob, "*?[\\"), prefix = 0;
    bool are_all_kept = false;
    unsigned db;

    while (keep_word_next(&words, &word)) {
        if (keep_word_read(word, &db, &prefix) == KEEP_DATABASE)
            fprintf(
                stderr,
                "corral: the rule does not apply in database %u, because its keys are kept (option keep). "
                "Make sure that your cache uses another database\n",
                db);
        else if (prefix <= literal && memcmp(glob, word.data, prefix) == 0)
            are_all_kept = true;
        else if (prefix > literal && glob[literal] == '*' && memcmp(glob, word.data, literal) == 0)
            fprintf(stderr,
                    "corral: the rule does not apply to %s, because these keys are kept (option keep)\n",
                    LOG_TEXT(word));
    }
    freeReplyObject(reply);
    return are_all_kept;
}

int do_protect(struct node *node, const struct args *args)
{
    struct protection p = {.nodes = 1};
    struct listed_members members = {NULL, 0};
    const char *glob = args->words[0];

    if (glob[0] == '\0' || strpbrk(glob, " \t\r\n;") != NULL || strcmp(glob, "no") == 0 ||
        strcmp(glob, "auto") == 0)
        return WRONG_ARGUMENTS;
    open_link(node);
    if (is_in_cluster(node))
        members = members_ask_named(node, SLOTS);
    if (members.len > 0)
        p.nodes = members.len;
    /* CONFIG SET at one node replaces the rules of all. So first ask for rules that only some nodes have. */
    collect_at(node, &p);
    visit_others(&members, node->password, &p, collect_at);
    if (p.full || !add_rules(p.rules, glob)) {
        fprintf(stderr, "corral: herd-protect has no room for another rule\n");
        free(members.all);
        return 1;
    }
    protect_at(node, &p);
    visit_others(&members, node->password, &p, protect_at);
    free(members.all);
    if (warn_of_kept_keys(node, glob)) {
        fprintf(stderr,
                "corral: the rule was added, but it protects nothing, because all keys of %s are kept "
                "(option keep)\n",
                LOG_STRING(glob));
        return 1;
    }
    escape_print(stdout, slice_of(glob), false);
    printf(" is protected at %zu of %zu node%s", p.done, p.nodes, p.nodes == 1 ? "" : "s");
    printf(p.written == p.nodes ? ", also after a restart\n" : "\n");
    return p.done < p.nodes;
}
