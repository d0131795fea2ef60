/* batches.h - reads the keys of a backup or journal in little memory.
 *
 * A file has records of whole keys, mixed with later changes, so only its end shows that a value is final.
 * Therefore the file is read several times. A *batch* is a small store that gets all records of some keys.
 *
 * 1. The first pass checks the frames and counts the records.
 * 2. The second one finds the *changed* keys, which have more than one record. The pieces of a large
 *    collection count as one record. It uses Bloom filters, so a few other keys count as changed, too.
 * 3. One pass brings all other keys, batch after batch. Before a batch is handed out, it gets the later *bulk
 *    records* of the file: flushes, SWAPDB and dropped groups.
 * 4. The changed keys are divided by their hashes, and each of their batches takes another pass. Usually
 * their records are so few that step 3 can keep them in memory for this.
 *
 * Keys are identified only by their names, because SWAPDB changes their databases.
 *
 * A file may have several *sections*, one for each node of a cluster. Each is read like a file of its own. */
#ifndef CORRAL_TOOL_BATCHES_H
#define CORRAL_TOOL_BATCHES_H

#include "server/base/disk/frame_file.h"
#include "server/journal/replay.h"

struct batch_file {
    int fd;
    uint64_t batch_bytes; /* 0: it is derived from the size of the file */
    /* 0 at first. batches_each() sets it, so that the next call ignores what a node has appended meanwhile.
     */
    uint64_t end;
    struct section
        *surveyed; /* NULL at first. After a check, the next call can skip steps 1 and 2 for these */
};

/* Each function may be NULL. Without `batch`, the file is only checked. */
struct batch_visitor {
    void (*libraries)(void *arg, struct slice all); /* for saved_next_library() */
    /* All keys of the batch have their final values. Each key of a section is in one batch. */
    void (*batch)(void *arg, struct replay *batch);
    /* The key is left out, because a change does not fit its value. */
    void (*mismatch)(void *arg, struct slice name);
    /* Gets each frame that has no records. Returns false if it is damaged. */
    bool (*other_frame)(void *arg, const struct file_frame *frame);
    void *arg;
};

/* Applies all records of the file. Returns NULL, or why it has failed. */
const char *batches_each(struct batch_file *file, const struct batch_visitor *visitor);
/* Call it after the last batches_each(). */
void batches_end(struct batch_file *file);

#endif
