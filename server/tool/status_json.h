/* status_json.h - `corral status --json`. Scripts rely on the fields, so add new ones, but change none. */
#ifndef CORRAL_TOOL_STATUS_JSON_H
#define CORRAL_TOOL_STATUS_JSON_H

#include "server/tool/survey/health_verdict.h"

void status_json_print(const struct node *node, const struct status_replies *replies,
                       const struct health_verdict *verdict);

#endif
