/* loss_reports.h - `corral losses`: shows or clears the reports of lost kept keys at all nodes. */
#ifndef CORRAL_LOSS_REPORTS_H
#define CORRAL_LOSS_REPORTS_H

#include "server/tool/node.h"

/* argv[0] is the name of the command. Returns the exit code of the program. */
int do_losses(struct node *node, int argc, char **argv);
extern const char losses_usage[];

#endif
