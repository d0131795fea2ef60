/* journal.h - puts all changes of kept keys into one order, and hands them to readers.
 *
 * A *record* describes one change (record.h). A *group* is the records of one atomic request, for example of
 * a script. Groups are numbered from 1, in their order. A *reader* is a file, a backup or another copy of the
 * kept keys. It gets *frames* of whole groups, and replay.h applies them.
 *
 * Rules:
 * 1. The records of a key are in the order of its changes, because they are appended while its shard is
 *    locked, or before the atomic request releases the key.
 * 2. After any frame, a reader whose walk has ended has the kept keys of one moment.
 * 3. A group is *committed* when all *bound* readers have confirmed it. An in-sync standby is bound.
 * 4. Without readers, nothing is recorded, unless the journal was told to stay on.
 *
 * Any thread may call these functions if it has no shard locked, unless a comment says otherwise. Only one
 * thread at a time may use a reader. */
#ifndef CORRAL_JOURNAL_H
#define CORRAL_JOURNAL_H

#include <sys/uio.h>

#include "server/core/exec.h"

struct journal; /* server->journal, which always exists */
struct journal_reader;

typedef void journal_libraries(struct server *server, struct out *out); /* writes all of them */
/* Returns NULL if memory is short. */
struct journal *journal_new(struct server *server, journal_libraries *put_libraries);
/* All readers must have left. */
void journal_free(struct journal **journal);
/* Wakes the readers, and lets worker 0 go on with walks. Each worker calls this at the end of each turn,
 * outside of the gate. Before the workers run, the main thread may call it for worker 0. Returns true if it
 * has more to do at once. */
bool journal_turn(struct worker *worker);
/* Records changes even without readers. Call it before the workers run. */
void journal_stay_on(struct journal *journal);
/* The result does not become true while the caller is inside the gate. */
bool journal_is_on(const struct journal *journal);

struct journal_stats {
    uint64_t groups, bytes;
    uint64_t puts_of_large; /* how often an existing large collection or filter was recorded as a whole */
};
struct journal_stats journal_stats(struct journal *journal);

/* ---- readers ---- */

struct journal_wish {
    /* The reader has no keys yet. So it also gets a walk: all kept items and libraries, between the ordinary
     * records. Workers do the walk, as fast as the reader confirms its frames. */
    bool walks;
    /* The reader fails if more than so many bytes wait for it. Large values are only pinned, and do not
     * count if writes wait for the reader. 0: no limit. */
    size_t backlog_max;
    bool is_standby;   /* it also gets the records of standby_records.h */
    bool slows_writes; /* it counts for journal_backlog() even while it is not bound */
    /* Called when there is news after journal_take() has returned NULL, at most once in each turn of a
     * worker. The journal is locked, so it must only wake a thread. */
    void (*wake)(void *arg);
    void *arg;
};
/* The reader gets all groups from the beginning of its walk on. Without a walk, it gets all from now on, and
 * must subscribe before the workers run. Returns NULL if memory is short. */
struct journal_reader *journal_subscribe(struct journal *journal, const struct journal_wish *wish);
/* The reader must have confirmed all frames that it has taken. */
void journal_unsubscribe(struct journal_reader **reader);
/* Sets whether groups are committed only when this reader has confirmed them. At first, it is not bound. To
 * replace a bound reader, bind the new one first. */
void journal_bind(struct journal_reader *reader, bool is_bound);
/* Returns NULL, or why the reader has missed a change and gets no more frames. If it is bound, nothing more
 * is committed until it is unbound. */
const char *journal_failure(struct journal_reader *reader);

/* A longer frame has only one group, or one item or piece of a walk. */
enum { JOURNAL_FRAME_BYTES = 1 << 20 };
/* The bytes of a frame are its parts, one after the other. They do not depend on other frames, and have no
 * length or checksum of their own. There may be more than IOV_MAX parts. */
struct journal_frame {
    const struct iovec *parts;
    size_t parts_len;
    uint64_t bytes;
    /* With this frame, the reader has all groups up to this one. Frames of a walk may repeat a number. */
    uint64_t last;
    bool ends_walk;
};
/* Returns the next frame, or NULL if there is none now. A reader may take several before it confirms any. */
struct journal_frame *journal_take(struct journal_reader *reader);
/* Frees the oldest frame that the reader has taken. If the reader is bound, the caller then wakes the workers
 * whose replies wait. */
void journal_confirm(struct journal_reader *reader, struct journal_frame **frame);
/* The same for a frame that the reader could not keep. The reader has failed afterwards. */
void journal_reject(struct journal_reader *reader, struct journal_frame **frame);
/* Appends the bytes of a frame to `out`. Large values are pinned, not copied. */
void journal_frame_put(const struct journal_frame *frame, struct out *out);

/* Ends the reader's last frame. Returns how many frames it has to take to get all groups so far. */
size_t journal_seal(struct journal_reader *reader);
struct journal_progress {
    uint64_t groups; /* with records for this reader */
    uint64_t walked; /* items */
};
struct journal_progress journal_progress(struct journal_reader *reader);

/* ---- numbers ---- */

/* These four take no lock. Without a bound reader, all groups are committed, and the backlog is 0. */
uint64_t journal_last(const struct journal *journal);
uint64_t journal_committed(const struct journal *journal);
uint64_t journal_taken(const struct journal *journal); /* the last group that any reader has taken */
/* Returns how many bytes of groups, with their large values, the slowest bound reader has not confirmed. */
uint64_t journal_backlog(const struct journal *journal);
/* Returns the backlog above which writes of kept keys wait. It takes no lock, either. */
uint64_t journal_backlog_max(const struct journal *journal);
bool journal_is_behind(const struct journal *journal); /* the backlog is above that */

/* Returns the number of the last group that this worker has made, or whose keys it has read, since it last
 * called this function. Replies must not be sent before that group is committed. Returns 0 if there is none.
 * A key that is not kept never causes a number. Call it outside of atomic requests, and only if
 * store_local_met_kept() returns true, which is cheaper. */
uint64_t journal_take_seen(struct exec *x);
/* The worker's next reply may depend on any group so far, for example because another worker has made it. */
void journal_see_all(struct exec *x);

#endif
