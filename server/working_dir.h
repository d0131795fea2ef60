/* working_dir.h - chooses the directory in which relative paths begin, and which has the journal and backups.
 */
#ifndef CORRAL_WORKING_DIR_H
#define CORRAL_WORKING_DIR_H

#include "server/options/options.h"

/* Changes to the option `dir`, or else to the best default. Returns false if the node must not start; `err`
 * then contains the reason. */
bool working_dir_enter(struct options *o, char *err, size_t err_len);
/* Warns if the node could not use `dir`, or if it leaves data of Redis unread. Call it when the log is open.
 */
void working_dir_inspect(struct options *o);

#endif
