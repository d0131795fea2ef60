/* upload.h - sends the keys of batches (batches.h) and libraries to a node, and counts the results. */
#ifndef CORRAL_TOOL_UPLOAD_H
#define CORRAL_TOOL_UPLOAD_H

#include "server/journal/replay.h"
#include "server/tool/import/side.h"

struct upload {
    struct side side;
    bool replaces;
    const char *match;      /* a pattern as in KEYS. NULL: all keys, and the libraries */
    const char *suffix;     /* for keys whose names are taken. NULL: they are skipped */
    bool only_counts;       /* there is no node */
    char *keep;             /* the node's option. NULL: it is not known */
    enum evict_scope scope; /* of its policy */
    bool lacks_db[STORE_DATABASES_MAX];
    unsigned failed_waits;    /* for memory at the node */
    uint64_t keys, libraries; /* that were stored */
    uint64_t existing, refused, unkept;
};

/* These functions end the program if the node cannot be reached. They print each key that it refuses or
 * already has. */
void upload_connect(struct upload *upload, const struct node *node);
void upload_libraries(struct upload *upload, struct slice libraries);
void upload_batch(struct upload *upload, struct replay *batch);
void upload_close(struct upload *upload);

#endif
