/* aof.h - the option appendonly: a file that is a bound reader of the journal (journal/core/journal.h).
 *
 * Rules:
 * 1. A group is committed when it is in the file; with `appendfsync always`, when the file is synced. Replies
 *    wait for this (net/withheld.h). No worker waits for the disk.
 * 2. Space is reserved ahead. If there is none, writes of kept keys are refused before they run
 *    (command/admission/kept_writes.h).
 * 3. After a failed write or sync, nothing is committed until a new file is complete.
 * 4. A new file is another reader, with a walk. It replaces the old file when it has all that this one has.
 * 5. A file that does not get the changes any more is renamed first, so that no start finds its old values.
 * 6. The file is about as large as the memory of its keys. So it is compressed once the store packs values,
 *    or once the disk is short of room. Until then, compression would only take CPU time from the clients.
 *
 * journal/aof_load.c reads the file at the start. Any thread may call these functions, unless a comment says
 * otherwise. */
#ifndef CORRAL_AOF_H
#define CORRAL_AOF_H

#include "server/base/disk/frame_file.h"
#include "server/base/process/pidfile.h"
#include "server/core/exec.h"

#define AOF_PATH      "journal.corral"
#define AOF_OLD_PATH  AOF_PATH ".old"
#define AOF_LOCK_PATH AOF_PATH ".pid"

enum {
    AOF_MAX_WAIT_MS = 10 * 1000, /* how long a request or a reply waits for the disk */
    AOF_REASON_MAX = 96,
};

struct aof; /* server->aof, which always exists */

/* Returns NULL if memory is short. */
struct aof *aof_new(struct server *server);
void aof_free(struct aof **aof);

/* ---- starting and stopping; only for the main thread ---- */

/* Locks the file against other processes. After PIDFILE_THEIRS, *process is the one that has it, and *stops
 * is true if that process will release it soon. */
enum pidfile_taken aof_claim(struct aof *aof, long *process, bool *stops);
void aof_release(struct aof *aof);
/* Like aof_claim(), but it leaves the file unlocked. After PIDFILE_THEIRS, *kept_bytes is about how much
 * memory the kept keys of that process take, or 0 if it does not say. */
enum pidfile_taken aof_ask_owner(long *process, uint64_t *kept_bytes);
/* Renames the file to AOF_OLD_PATH, if there is one, and logs this. It must be claimed. */
void aof_put_aside(const char *why);

enum aof_start {
    AOF_APPEND, /* the file has exactly the kept keys */
    AOF_RENEW,  /* there is no file, or it lacks kept keys */
    /* The file has keys that are not kept now. It would not learn of their changes, so all writes wait until
     * it is replaced. */
    AOF_RENEW_FIRST,
};
/* Starts the threads, before any worker runs. `read` has read all frames of the file, if there is one. With
 * AOF_APPEND, this function takes over its descriptor, and the file counts as broken unless `sync_error` is
 * 0. Returns false if threads or memory are short. */
bool aof_start(struct aof *aof, enum aof_start start, const struct frame_reader *read, int sync_error);
/* The node takes no more clients, so its successor may wait for the file. */
void aof_announce_stop(struct aof *aof);
/* Writes the last changes and releases the file, after all workers have ended. Returns false if this fails.
 */
bool aof_stop(struct aof *aof);
/* Returns true if the next start will find the kept keys and the libraries in the file. */
bool aof_has_kept_keys(struct aof *aof);

/* Worker 0 calls this regularly. */
void aof_tick(struct aof *aof);

/* ---- for operators ---- */

/* Call it after CONFIG SET has changed an option of the file. The caller holds options_lock. Returns
 * NULL, or why the change is refused. */
const char *aof_apply(struct aof *aof);
/* Begins to write a new file. Returns NULL, or why it does not. */
const char *aof_compact(struct aof *aof);

struct aof_report {
    bool is_on;
    bool is_compacting;
    char failure[AOF_REASON_MAX]; /* why writes of kept keys are refused; empty: they are not */
    uint64_t size, base_size;     /* of the file: now, and when it was new */
    uint64_t backlog;             /* bytes that wait for the file */
    uint64_t syncs, sync_ns;
    uint64_t late_syncs;                       /* with everysec: how often replies had to wait for a sync */
    uint64_t compactions, compaction_failures; /* the second counts those in a row */
    int64_t last_compaction_ms, compaction_ms; /* how long they took; -1: there is none */
};
struct aof_report aof_report(struct aof *aof);

/* ---- for requests ---- */

enum aof_room {
    AOF_HAS_ROOM,
    AOF_TIGHT,    /* a compaction is short of room, so writes of kept keys should wait a little */
    AOF_BEHIND,   /* too many bytes wait for the disk, so they must wait */
    AOF_UNUSABLE, /* they must be refused */
};
/* Ask only in the mode SERVER_DISK. *all is true if the result is for writes of any key. `reason` is set for
 * AOF_UNUSABLE. */
enum aof_room aof_room(struct aof *aof, bool *all, char reason[AOF_REASON_MAX]);
/* Wakes this client after the next write to the file or sync, unless very many clients wait. */
void aof_wake_later(struct aof *aof, const struct session *session);
/* Returns true if this group and all before it are on the disk. */
bool aof_is_synced(struct aof *aof, uint64_t group);
/* Syncs the file as soon as it has this group, whatever appendfsync is. */
void aof_want_sync(struct aof *aof, uint64_t group);
/* A worker calls it at the end of each turn while some of its replies wait. `is_crowded`: those of many
 * clients. */
void aof_note_waiting(struct aof *aof, bool is_crowded);

#endif
