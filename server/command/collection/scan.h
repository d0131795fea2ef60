/* scan.h - HSCAN, SSCAN and ZSCAN. */
#ifndef CORRAL_COMMAND_COLLECTION_SCAN_H
#define CORRAL_COMMAND_COLLECTION_SCAN_H

#include "server/core/exec.h"
#include "server/collection/collection.h"

/* Executes the whole command for a key that should hold a collection of this kind. */
void scan_collection(struct exec *x, struct request *rq, enum collection_kind kind);

#endif
