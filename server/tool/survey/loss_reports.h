/* loss_reports.h - `corral losses`: shows or clears the reports of lost kept keys at all nodes. */
#ifndef CORRAL_LOSS_REPORTS_H
#define CORRAL_LOSS_REPORTS_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* Returns the exit code of the program. */
int do_losses(struct node *node, const struct args *args);

#endif
