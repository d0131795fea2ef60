/* coverage.h - tells the user of `corral restore` if the backups of a cluster are not complete. */
#ifndef CORRAL_TOOL_RESTORE_COVERAGE_H
#define CORRAL_TOOL_RESTORE_COVERAGE_H

/* Looks at the files, and prints warnings. Returns false if the files seem to
 * be those of all nodes, but may lack keys. It is no failure if nodes are missing, because the user may want
 * to restore only some. */
bool coverage_check(int count, char **paths);

#endif
