/* answer.h - what one node contributes to a round of a cluster scan. It never waits. */
#ifndef CORRAL_CLUSTER_SCAN_ANSWER_H
#define CORRAL_CLUSTER_SCAN_ANSWER_H

#include "server/nodes/cluster_scan/scan_questions.h"
#include "server/nodes/control/routes.h"

/* Appends the answer for the session's database. */
void scan_answer_write(struct exec *x, const struct routes *routes, const struct scan_question *q,
                       struct out *out);

#endif
