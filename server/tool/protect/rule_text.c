#include "server/tool/protect/rule_text.h"

#include "server/herd/herd_rules.h"

#include <stdio.h>
#include <string.h>

/* Moves *rules behind the next rule. Returns false at the end. */
static bool next_rule(const char **rules, struct slice *glob, struct slice *rule)
{
    const char *begin = *rules + strspn(*rules, " \t\r\n;"), *words = begin;

    *rule = (struct slice){(const uint8_t *)begin, strcspn(begin, ";")};
    *glob = rules_cut_name(&words);
    *rules = begin + rule->len;
    return rule->len > 0;
}

static void append(struct rule_text *to, const char *between, struct slice more)
{
    size_t len = strlen(to->text), room = sizeof to->text - len;

    if (more.len > 0)
        to->overflows |= (size_t)snprintf(to->text + len, room, "%s%.*s", len > 0 ? between : "",
                                          (int)more.len, (const char *)more.data) >= room;
}

struct slice rule_text_find(const char *rules, struct slice glob)
{
    struct slice its_glob, rule;

    while (next_rule(&rules, &its_glob, &rule) && !slice_equals(its_glob, glob))
        ;
    return rule;
}

void rule_text_merge(struct rule_text *rules, const char *more)
{
    for (struct slice glob, rule; next_rule(&more, &glob, &rule);) {
        if (rule_text_find(rules->text, glob).len == 0)
            append(rules, "; ", rule);
    }
}

void rule_text_replace(struct rule_text *rules, const char *glob, const char *rule)
{
    struct rule_text result = {.overflows = rules->overflows};
    const char *rest = rules->text;

    for (struct slice old_glob, old; next_rule(&rest, &old_glob, &old);)
        append(&result, "; ", slice_equals(old_glob, slice_of(glob)) ? slice_of(rule) : old);
    *rules = result;
}

void rule_text_set(struct rule_text *rule, const char *name, const char *value)
{
    struct rule_text result = {.overflows = rule->overflows};
    const char *rest = rule->text;

    append(&result, "", rules_cut_name(&rest));
    for (struct slice old_name; (old_name = list_word(&rest)).len > 0;) {
        struct slice old_value = list_word(&rest);

        if (!slice_is(old_name, name)) {
            append(&result, " ", old_name);
            append(&result, " ", old_value);
        }
    }
    append(&result, " ", slice_of(name));
    append(&result, " ", slice_of(value));
    *rule = result;
}
