/* aof_load.h - reads the journal's file (aof/aof.h) and the save-file when the node starts. */
#ifndef CORRAL_AOF_LOAD_H
#define CORRAL_AOF_LOAD_H

#include "server/core/state.h"

/* Reads both files, and lets the journal's file get all later changes. Call it before any worker runs.
 * Returns false after logging why the node must not start, because it would lose kept keys. The save-file
 * must not be written then. */
bool aof_load(struct server *server);
/* For --check-config. Returns false after logging why aof_load() would fail. It changes no file, and a node
 * may be running with them. `memory` is the limit that the real start would have. */
bool aof_check(struct server *server, uint64_t memory);

#endif
