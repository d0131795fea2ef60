/* rule_text.h - edits the value of the option herd-protect. Rules that do not change keep their spelling. */
#ifndef CORRAL_TOOL_RULE_TEXT_H
#define CORRAL_TOOL_RULE_TEXT_H

#include "protocol/bytes.h"
#include "server/options/options.h"

struct rule_text {
    char text[OPTION_VALUE_MAX];
    bool overflows; /* something did not fit, so the text must not be used */
};

/* Returns the first rule with exactly this pattern, including its settings. It is empty if there is none. */
struct slice rule_text_find(const char *rules, struct slice glob);
/* Appends those rules of `more` whose patterns are new. */
void rule_text_merge(struct rule_text *rules, const char *more);
/* Puts `rule` in the place of the rules with this pattern. "" removes them. */
void rule_text_replace(struct rule_text *rules, const char *glob, const char *rule);
/* Changes or adds a setting. `rule` is a single rule. */
void rule_text_set(struct rule_text *rule, const char *name, const char *value);

#endif
