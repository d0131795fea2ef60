/* aside.h - writes the last copy of unevictable keys to a file before they are dropped.
 *
 * Rules:
 * 1. The file is a backup (journal/backup.h). Only `corral restore` reads it, because its keys may have been
 *    changed or deleted since.
 * 2. A thread reads the keys from the store, one frame at a time. Meanwhile, the caller must neither serve
 *    nor drop them.
 * 3. The caller waits only for a limited time, and never for a sync. If it gives up, the file has the keys
 *    that were read until then.
 * 4. If the store has no such keys, there is neither a file nor a report. */
#ifndef CORRAL_ASIDE_H
#define CORRAL_ASIDE_H

#include <string.h>

#include "cluster/placement.h"
#include "server/core/out.h"
#include "server/nodes/loss/losses.h"

/* A file is named NUMBER-KIND.corral. Later files have higher numbers, so they sort last. */
#define ASIDE_ENDING  ".corral"
#define ASIDE_PATTERN "[0-9]*-*" ASIDE_ENDING

/* In the order in which they must be restored. A replica may lack the last changes. Unconfirmed keys are
 * those of a node that has stopped without knowing whether its standby has taken over, and those that it has
 * sent to a node that never confirmed them. */
enum aside_kind { ASIDE_OWN, ASIDE_UNCONFIRMED, ASIDE_REPLICA, ASIDE_KINDS };

static inline const char *aside_kind_name(enum aside_kind kind)
{
    return (const char *[]){"own", "unconfirmed", "replica"}[kind];
}

/* `name` is the name of a kind, or of a file without its directory. The default is ASIDE_OWN. */
static inline enum aside_kind aside_kind_of(const char *name)
{
    for (enum aside_kind kind = 0; kind < ASIDE_KINDS; kind++) {
        if (strstr(name, aside_kind_name(kind)) != NULL)
            return kind;
    }
    return ASIDE_OWN;
}

/* The option of `corral restore` that selects a kind. */
#define ASIDE_KIND_OPTION "--kind="

struct aside_keys {
    const char *kind; /* see aside_kind_name() */
    bool granules[GRANULES_DEFAULT];
    bool skips_kept[GRANULES_DEFAULT]; /* a standby has the kept keys, so write only other unevictable ones */
    struct {
        bool is_included;
        uint8_t number; /* by which clients select it */
    } databases[STORE_DATABASES_MAX];
    bool skips_guests; /* leave out the keys that this node serves as the joint node */
    span late;         /* the items expire so much later than they should */
};

struct aside_job;

/* Returns NULL if no thread is available. The loss is then reported without a file. */
struct aside_job *aside_begin(struct losses *losses, const struct aside_keys *keys);
/* Call it at least ten times a second. Returns true, and sets *job to NULL, when the keys may be dropped.
 * *job may be NULL already. `is_urgent` shortens the wait, because clients wait for these granules. */
bool aside_may_drop(struct aside_job **job, bool is_urgent);
/* For a single last copy that cannot wait: copies the item of an open edit if it is unevictable, and reports
 * it. Items that are added within a second of each other share a file. `losses` may be NULL. */
void aside_add_item(struct losses *losses, struct store_edit *edit);

/* Items in the format of the file. They can wait in memory until it is known whether they are needed. */
struct aside_frame {
    struct aside_frame *next, *prev;
    struct out records;
    instant time;
    uint64_t keys;
    enum aside_kind kind;
};
/* Adds the item of an open edit to *frame, which may be NULL at first. The caller must drop the item next,
 * because a large value is only pinned. */
void aside_frame_add(const struct server *server, struct aside_frame **frame, struct store_edit *edit);
void aside_frame_free(struct aside_frame **frame);
/* Takes over a list of such frames, and writes them as unconfirmed keys. They do not count as lost here,
 * because the node that misses them reports that. */
void aside_add_frames(struct losses *losses, struct aside_frame *frames);

/* Returns true if some caller waits for a job. */
bool aside_is_awaited(const struct losses *losses);

#endif
