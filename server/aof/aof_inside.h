/* aof_inside.h - what the files of this folder share.
 *
 * There are two threads. The *appender* writes the frames for which replies wait. The *keeper* does all that
 * takes long and delays no reply: lazy syncs, new files, and closing old ones.
 *
 * The journal calls aof_subscribe()'s callback with its own lock. So a thread that holds `lock` may only call
 * those functions of the journal that take no lock. */
#ifndef CORRAL_AOF_INSIDE_H
#define CORRAL_AOF_INSIDE_H

#include "server/aof/aof.h"
#include "server/aof/aof_writer_info.h"
#include "server/core/state.h"
#include "server/journal/core/journal.h"

struct aof_file {
    struct frame_writer writer;
    struct journal_reader *reader;
    uint64_t last;               /* the last group that was written */
    struct aof_writer_info info; /* its last one */
};

enum compaction {
    COMPACTION_NONE,
    COMPACTION_RUNS, /* the keeper fills `next` */
    COMPACTION_READY /* `next` has caught up, and belongs to the appender */
};

struct aof_thread {
    pthread_t id;
    pthread_cond_t wakes;
    bool runs, has_news;
};

struct aof {
    struct server *server;
    struct pidfile claim;
    uint64_t process;        /* for its writer info */
    _Atomic bool compresses; /* once it is set, it stays so, and the next start learns it from the file */
    _Atomic bool is_crowded; /* many clients of one worker have waited since the appender last looked */
    /* Only for the appender. If the reader has no open file, it only keeps groups from being committed. */
    struct aof_file file;
    uint64_t reserved;    /* the disk has room for the file up to this size */
    struct aof_file next; /* see enum compaction */

    pthread_mutex_t lock; /* for all that follows */
    struct aof_thread appender, keeper;
    bool is_on, stops;
    bool has_kept_keys, holds_all_writes;
    char broken[AOF_REASON_MAX]; /* why nothing is committed any more, or empty */
    char full[AOF_REASON_MAX];   /* why no space is reserved, or empty */
    bool is_tight;               /* the disk will soon have no room for a new file */
    /* The memory of the kept keys: now, at most since the file was new, and as the lock file says. */
    uint64_t kept_bytes, kept_bytes_peak, kept_bytes_told;
    int64_t ahead_ms; /* aof_writer_ahead_ms() at the last tick */

    int fd;          /* of `file`; -1: there is none that can be used */
    bool is_syncing; /* only one thread syncs at a time, because only one would get an error */
    struct aof_mark {
        uint64_t group, size;
    } written, synced;
    int64_t unsynced_ms;         /* since when some bytes are not synced; 0: all are */
    uint64_t wanted_group;       /* see aof_want_sync() */
    struct frame_writer retired; /* for the keeper to close, because this frees all its blocks */

    enum compaction compaction;
    bool wants_compaction;
    int64_t compaction_began_ms, compaction_retry_ms;
    /* For aof_outruns_compaction(): */
    uint64_t space;           /* the free space plus the sizes of `file` and `next`; 0: unknown */
    uint64_t size_before;     /* of `file`, when the compaction began or became due */
    uint64_t copied;          /* the bytes that `next` has got, before compression */
    struct aof_report report; /* only its counters and times are kept here */

    post_address *waiters;
    size_t waiters_len, waiters_cap;
};

/* ---- aof.c. The caller holds the lock for these: ---- */

void aof_wake(struct aof_thread *thread);
/* Waits for aof_wake(), at most until this time of aof_now_ms(); 0: no limit. */
void aof_sleep(struct aof *aof, struct aof_thread *thread, int64_t until_ms);
/* Sets or clears SERVER_DISK. */
void aof_update_mode(struct aof *aof);
/* Brings `kept_bytes` and its peak up to date. */
void aof_count_kept_bytes(struct aof *aof);
/* Returns true if a compaction runs, or is about to begin. */
bool aof_is_compacting(const struct aof *aof);
void aof_break(struct aof *aof, const char *step, const char *reason);
/* Notes the result of a sync that began at `began_ns` and has covered `mark`. `error` is errno, or 0. */
void aof_end_sync(struct aof *aof, struct aof_mark mark, int64_t began_ns, int error);

/* ---- and not for these: ---- */

static inline int64_t aof_now_ms(void)
{
    return clock_steady().ms;
}
/* Writes it into the lock file, for aof_ask_owner(). */
void aof_tell_kept_bytes(const struct aof *aof, uint64_t bytes);
struct journal_reader *aof_subscribe(struct aof *aof, bool walks);
/* Wakes the workers whose replies wait, and the clients of aof_wake_later(). */
void aof_wake_clients(struct aof *aof);

/* ---- aof_append.c and aof_keep.c ---- */

void *aof_run_appender(void *aof);
void *aof_run_keeper(void *aof);
bool aof_file_add_writer_info(const struct aof *aof, struct aof_file *file);
/* Appends a frame of records. Returns false on failure, with the reason in errno. */
bool aof_file_append(struct aof *aof, struct aof_file *file, const struct journal_frame *frame);
/* Writes the frame to a file that has no name yet, and frees it. Returns false on failure, with the reason in
 * errno. */
bool aof_file_fill(struct aof *aof, struct aof_file *file, struct journal_frame *frame);
/* Returns the free space of the file's disk, or AOF_PLENTY if the file system does not say. */
#define AOF_PLENTY (UINT64_MAX / 2)
uint64_t aof_file_room(const struct aof_file *file);
void aof_file_close(struct aof_file *file);
/* Returns true if a new file should be written. The caller holds the lock. */
bool aof_needs_compaction(const struct aof *aof);
/* Returns true if writes must wait, or else the new file would not fit. The caller holds the lock. */
bool aof_outruns_compaction(const struct aof *aof);
/* Ends the compaction, and closes `next` if it is still open. `failure` is NULL if there was none. */
void aof_end_compaction(struct aof *aof, const char *failure);

#endif
