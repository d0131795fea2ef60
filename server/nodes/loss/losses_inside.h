/* losses_inside.h - what the files of this directory share. */
#ifndef CORRAL_LOSSES_INSIDE_H
#define CORRAL_LOSSES_INSIDE_H

#include <limits.h>

#include "cluster/slot.h"
#include "server/nodes/loss/aside.h"

enum { ASIDE_JOBS_MAX = 8, ASIDE_FILES_MAX = 16, ASIDE_PATH_MAX = PATH_MAX + NAME_MAX + 16 };
enum { ASIDE_FRAME_BYTES = 256 * 1024 };
enum { SLOTS_PER_GRANULE = SLOTS / GRANULES_DEFAULT };

struct aside_job {
    struct losses *losses;
    struct aside_keys keys;
    pthread_t thread;
    bool has_thread;
    _Atomic bool is_running;
    _Atomic bool is_awaited;                  /* the caller still leaves the keys in the store */
    _Atomic bool has_read;                    /* the thread needs them no longer */
    _Atomic bool has_progressed;              /* since the caller last looked */
    int64_t looked_ms, waited_ms, stalled_ms; /* only for the caller */
};

/* What has happened since an operator last cleared the report. */
struct loss_report {
    uint64_t keys, keys_set_aside;
    unsigned files, granules, failovers;
    bool has_file[ASIDE_KINDS];
    bool is_counted[GRANULES_DEFAULT];      /* in `granules` */
    bool has_failed_over[GRANULES_DEFAULT]; /* counted in `failovers` */
    bool is_concerned[GRANULES_DEFAULT];    /* also if another node reports it */
};

/* The items of aside_add_item() and aside_add_frames() that are not written yet. */
struct aside_items {
    pthread_mutex_t lock;
    struct aside_frame *frames;
    size_t bytes;                    /* that these frames have copied */
    uint64_t unreported, uncopied;   /* `uncopied`: those of them for which there was no memory */
    bool granules[GRANULES_DEFAULT]; /* of the unreported ones */
    int64_t added_ms, reported_ms;
    enum aside_kind kind; /* of the file that is being written */
    bool has_writer, is_finishing;
};

struct losses {
    struct server *server;
    char node[ADDRESS_TEXT_MAX];
    char directory[PATH_MAX];
    char command[PATH_MAX]; /* restores the files */
    /* Numbers of files: the last one that was begun, that was reported, and whose report was cleared. */
    _Atomic unsigned last_begun, last_reported, last_cleared;

    pthread_mutex_t starting; /* held while a thread looks for a free job */
    struct aside_job jobs[ASIDE_JOBS_MAX];
    struct aside_items items;

    pthread_mutex_t lock; /* for the rest */
    struct loss_report report;
    uint64_t keys, slots, keys_set_aside;
    uint64_t unlogged_keys, unlogged_slots, unlogged_failover_slots;
    int64_t log_at_ms; /* 0: there is nothing to log */
};

static inline unsigned loss_granule_of(struct slice name)
{
    return slot_of_key(name) / SLOTS_PER_GRANULE;
}

/* ---- losses.c ---- */

void losses_add_dropped(struct losses *l, const bool *granules, uint64_t keys);
void losses_add_file(struct losses *l, unsigned number, enum aside_kind kind, uint64_t keys);

/* ---- aside.c ---- */

/* Lets a thread call aside_files_tidy(). Returns false if none is available. */
bool aside_begin_tidying(struct losses *l);
/* The same for a file that aside_items_write() fills. */
bool aside_begin_items(struct losses *l);
void aside_join_all(struct losses *l);
/* Begins the record of an item. *time is that of the last record in this frame, or 0. */
void aside_put_key(struct out *records, instant *time, span late, unsigned db, const struct store_edit *edit);
/* Writes the records, and empties them. Returns false on failure, with the reason in errno. */
struct frame_writer;
bool aside_write_frame(struct out *records, struct frame_writer *file);
void aside_log_failure(const struct losses *l, const char *reason);

/* ---- aside_items.c ---- */

/* Reports new items, and starts their thread. `is_last`: no more items will come. */
void aside_items_tick(struct losses *l, bool is_last);
/* Writes items until no more come, and counts them. Fails like aside_write_frame(). */
bool aside_items_write(struct aside_job *job, struct frame_writer *file, uint64_t *keys);
/* The thread calls it last. After a failure, it drops the items that wait. */
void aside_items_end(struct losses *l, bool has_failed);

/* ---- aside_files.c; these wait for the disk ---- */

/* At the start: reports the files that are not cleared, and removes unfinished ones. */
void aside_files_find(struct losses *l);
/* Renames the files whose report was cleared, and removes the oldest ones above the limit. */
void aside_files_tidy(struct losses *l);

#endif
