/* hints_file.h - keeps the hints that a stopping node could not deliver, for its next start.
 *
 * The file has the name of the cluster-config-file, or else of the save-file, plus ".hints". Each worker
 * appends its records. A record consists of RESP replies: the kind, the database and the two times of the
 * guard in Unix time, as integers, and then the name. It does no harm to read a record twice, so the file
 * needs no protection against old copies. */
#ifndef CORRAL_HINTS_FILE_H
#define CORRAL_HINTS_FILE_H

#include "server/core/exec.h"

/* The numbers are in the file. */
enum saved_hint_kind {
    SAVED_HINT_KEY,
    SAVED_HINT_PREFIX,
    SAVED_HINT_TAG,
    SAVED_HINT_FILTERED, /* the filter has keys of this database (hint_filter.h) */
    SAVED_HINT_BLOCK,    /* of the filter. The name has its index in 4 bytes, and its bits in 8 */
    SAVED_HINT_KINDS
};

struct saved_hint {
    enum saved_hint_kind kind;
    uint8_t db; /* the client's number */
    struct delete_guard guard;
    struct slice name;
};

void hints_file_put(struct out *records, const struct saved_hint *hint);
/* Appends and syncs the records, and logs this. Returns false if it fails, or if the node has no files. */
bool hints_file_append(const struct options *options, const struct out *records);
/* Passes each record to `each`, and removes the file. Returns false if a part of it cannot be read. */
bool hints_file_take(const struct options *options, void (*each)(void *arg, const struct saved_hint *hint),
                     void *arg);

#endif
