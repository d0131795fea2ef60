/* rule_survey.h - asks all nodes for their rules of herd-protect, and finds what keeps a rule from working.
 */
#ifndef CORRAL_TOOL_RULE_SURVEY_H
#define CORRAL_TOOL_RULE_SURVEY_H

#include <stdio.h>

#include "server/herd/herd_rules.h"
#include "server/tool/node_list.h"
#include "server/tool/protect/rule_text.h"

struct surveyed_node {
    struct node node;
    bool has_answered;
    redisReply *info; /* set if it has answered */
    char rules[OPTION_VALUE_MAX];
};

struct rule_survey {
    struct listed_members members;
    struct surveyed_node *nodes; /* the first is the one that the user has named */
    size_t len, answered;
    struct rule_text rules; /* of all nodes together. If their settings differ, the first node counts */
    char keep[OPTION_VALUE_MAX];
};

/* Prints an error for each node that does not answer, and exits if it is the first one. */
void rule_survey_take(struct rule_survey *survey, const struct node *first);
void rule_survey_free(struct rule_survey *survey);

/* Kept keys are not copies, so Corral does not protect them. Returns true if `keep` covers all keys of the
 * rule. */
bool rule_is_cancelled(const char *keep, const char *glob);
/* Prints a line for each word of `keep` that takes some keys from the rule. */
void rule_warn_of_keep(const char *keep, const char *glob, FILE *out, const char *prefix);
/* Prints a line and returns true if an earlier rule takes all keys of this one. */
bool rule_warn_of_order(const struct herd_rules *rules, const char *glob, FILE *out, const char *prefix);

#endif
