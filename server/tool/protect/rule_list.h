/* rule_list.h - `corral protect --list`: shows what each rule has done in the whole cluster. */
#ifndef CORRAL_TOOL_RULE_LIST_H
#define CORRAL_TOOL_RULE_LIST_H

#include "server/tool/protect/rule_survey.h"

/* `rules` are the parsed rules of the survey. */
void rule_list_show(struct rule_survey *survey, const struct herd_rules *rules);

#endif
