#include "server/tool/protect/rule_survey.h"

#include <stdlib.h>
#include <string.h>

#include "cluster/slot.h"
#include "server/base/escape.h"
#include "server/base/glob.h"
#include "server/options/keep_words.h"
#include "server/tool/import/must.h"

/* ---- asking ---- */

static bool ask_option(struct node *node, const char *name, char value[OPTION_VALUE_MAX], char why[VALUE_MAX])
{
    redisReply *reply = try_asking(node, 3, (const char *[]){"CONFIG", "GET", name}, why);
    bool found = reply != NULL && reply->elements == 2 && reply->element[1]->type == REDIS_REPLY_STRING;

    if (found)
        snprintf(value, OPTION_VALUE_MAX, "%s", reply->element[1]->str);
    else if (reply != NULL)
        snprintf(why, VALUE_MAX, "there is no option %s", name);
    freeReplyObject(reply);
    return found;
}

static void ask_node(struct rule_survey *s, struct surveyed_node *n)
{
    char why[VALUE_MAX];

    if (n->node.link == NULL && !try_link(&n->node)) {
        fprintf(stderr, "corral: no node at %s\n", node_label(&n->node));
        return;
    }
    n->info = try_asking(&n->node, 2, (const char *[]){"INFO", "everything"}, why);
    n->has_answered = n->info != NULL && ask_option(&n->node, "herd-protect", n->rules, why);
    if (!n->has_answered)
        fprintf(stderr, "corral: %s: %s\n", node_label(&n->node), LOG_STRING(why));
    s->answered += n->has_answered;
    rule_text_merge(&s->rules, n->rules);
}

void rule_survey_take(struct rule_survey *s, const struct node *first)
{
    struct node node = *first;
    char why[VALUE_MAX];
    redisReply *info;

    *s = (struct rule_survey){.len = 1};
    open_link(&node);
    info = ask(&node, 2, (const char *[]){"INFO", "cluster"});
    if (info_has_cluster(info))
        s->members = members_ask_named(&node, SLOTS);
    freeReplyObject(info);
    (void)ask_option(&node, "keep", s->keep, why);
    s->nodes = must_have(calloc(s->members.len + 1, sizeof *s->nodes));
    s->nodes[0].node = node;
    ask_node(s, &s->nodes[0]);
    if (s->answered == 0) {
        rule_survey_free(s);
        exit(1);
    }
    for (size_t i = 0; i < s->members.len; i++) {
        if (member_is_asked(&s->members.all[i]))
            continue;
        s->nodes[s->len].node = member_node(&s->members.all[i], node.password);
        ask_node(s, &s->nodes[s->len++]);
    }
}

void rule_survey_free(struct rule_survey *s)
{
    for (size_t i = 0; i < s->len; i++) {
        freeReplyObject(s->nodes[i].info);
        redisFree(s->nodes[i].node.link);
    }
    free(s->nodes);
    free(s->members.all);
}

/* ---- warnings ---- */

/* Returns the length of the pattern before its first special character. */
static size_t literal_len(const char *glob)
{
    return strcspn(glob, "*?[\\");
}

bool rule_is_cancelled(const char *keep, const char *name)
{
    size_t len = 0;
    unsigned db;
    int own_db;
    const char *glob = rules_split_name(name, &own_db);

    for (struct slice words = slice_of(keep), word; keep_word_next(&words, &word);) {
        if (keep_word_read(word, &db, &len) == KEEP_DATABASE
                ? (int)db == own_db
                : len <= literal_len(glob) && memcmp(glob, word.data, len) == 0)
            return true;
    }
    return false;
}

void rule_warn_of_keep(const char *keep, const char *name, FILE *out, const char *prefix)
{
    int own_db;
    const char *glob = rules_split_name(name, &own_db);
    struct slice words = slice_of(keep), word;
    size_t literal = literal_len(glob), len = 0;
    unsigned db;

    while (keep_word_next(&words, &word)) {
        bool is_db = keep_word_read(word, &db, &len) == KEEP_DATABASE;

        if (is_db && own_db == RULES_ANY_DB)
            fprintf(out,
                    "%sthe rule does not apply in database %u, because its keys are kept (option keep). "
                    "Make sure that your cache uses another database\n",
                    prefix, db);
        else if (!is_db && len > literal && glob[literal] == '*' && memcmp(glob, word.data, literal) == 0)
            fprintf(out, "%sthe rule does not apply to %s, because these keys are kept (option keep)\n",
                    prefix, LOG_TEXT(word));
    }
}

/* Recognises only the usual cases: a single key, and a shorter prefix. */
static bool covers(const char *wide_name, const char *narrow_name)
{
    int wide_db, narrow_db;
    const char *wide = rules_split_name(wide_name, &wide_db),
               *narrow = rules_split_name(narrow_name, &narrow_db);
    size_t len = literal_len(wide);

    if (wide_db != RULES_ANY_DB && wide_db != narrow_db)
        return false;
    if (narrow[literal_len(narrow)] == '\0')
        return glob_matches(slice_of(wide), slice_of(narrow));
    return strcmp(wide + len, "*") == 0 && strncmp(wide, narrow, len) == 0;
}

bool rule_warn_of_order(const struct herd_rules *rules, const char *glob, FILE *out, const char *prefix)
{
    for (unsigned i = 0; i < rules->len && strcmp(rules->rules[i].glob, glob) != 0; i++) {
        if (!covers(rules->rules[i].glob, glob))
            continue;
        fprintf(out, "%sthe rule is never used, because %s comes before it. Move it with --first\n", prefix,
                LOG_STRING(rules->rules[i].glob));
        return true;
    }
    return false;
}
