/* coverage.h - tells the user of `corral restore` if the backups of a cluster are not complete. */
#ifndef CORRAL_TOOL_RESTORE_COVERAGE_H
#define CORRAL_TOOL_RESTORE_COVERAGE_H

#include <stdbool.h>

/* Looks at the files among the words of the command, and prints warnings. Returns false if the files seem to
 * be those of all nodes, but may lack keys. It is no failure if nodes are missing, because the user may want
 * to restore only some. */
bool coverage_check(int argc, char **argv);

#endif
