/* replay.h - applies the frames of a journal (core/journal.h) to a store. It does not trust their bytes.
 *
 * Each record has its time, and the replay stays a minute behind it, because the clocks of workers differ a
 * little. So a key that was prolonged at the last moment is still there. Keys that have expired by now are
 * hidden as soon as the store is used with the present time. */
#ifndef CORRAL_JOURNAL_REPLAY_H
#define CORRAL_JOURNAL_REPLAY_H

#include "server/core/exec.h"

struct replay;

/* Applies frames to the databases and libraries of this node. Use it before any worker runs, and before the
 * journal has readers. `x` is the exec of a worker. Neither keep-memory nor max-item-size refuses a key.
 * Returns NULL if memory is short. */
struct replay *replay_begin(struct exec *x);
/* Applies frames to a store of its own, which may use so much memory. If this process has written the frames,
 * `is_own` makes the times exact even if the wall clock is set. Returns NULL if memory is short. */
struct replay *replay_begin_apart(uint64_t memory, bool is_own);

/* How a standby's replay finds the hidden databases of its replica. `number` is that of a client's
 * database. */
struct replay_replica {
    /* Returns the database for kept keys or for copies, or 0 if there is none. With `creates`, that means
     * that none is left. */
    uint8_t (*database)(void *arg, unsigned number, bool is_kept, bool creates);
    void (*flush)(void *arg, unsigned number);              /* or STORE_ALL_DATABASES */
    bool (*drop)(void *arg, const struct group_drop *drop); /* these two return false if memory is short */
    bool (*note)(void *arg, struct slice note);
    void *arg;
};
/* Applies frames to a replica, while the workers run. Returns NULL if memory is short. */
struct replay *replay_begin_replica(struct server *server, struct store_local *local,
                                    const struct replay_replica *replica);
/* The times in a replica are those of the writer's clock of items, plus `ms`. */
void replay_set_ahead(struct replay *replay, int64_t ms);
/* From now on, replay_frame() may destroy large values in its frame, which must come from malloc(). So they
 * are not in memory twice. */
void replay_spend_frames(struct replay *replay);
/* How the times of the next frames are converted. Without this call, their Unix time is used. */
struct replay_clock {
    bool ignores_wall; /* the writer's clock of items is used instead */
    int64_t shift_ms;  /* this is added */
};
void replay_set_clock(struct replay *replay, struct replay_clock clock);
/* From now on, each key is dropped after its record. So the frames are checked with little memory. */
void replay_keep_nothing(struct replay *replay);
/* Call it after the last frame. If the keys need it, this packs them and removes the expired ones. */
void replay_settle(struct replay *replay);
void replay_end(struct replay **replay);

enum replay_status {
    REPLAY_OK,
    REPLAY_DAMAGED,     /* these bytes are no records */
    REPLAY_UNKNOWN,     /* a newer version has written a record */
    REPLAY_NO_SPACE,    /* the keys do not fit into maxmemory */
    REPLAY_NO_DATABASE, /* a key belongs to a database beyond the option `databases` */
};
/* Applies one frame, and does the maintenance of the store. After any other result than REPLAY_OK, a part of
 * the frame may have been applied, so the keys must not be used. */
enum replay_status replay_frame(struct replay *replay, struct slice frame);
/* The same for a replica, if the frame is in a blob. Its large values are destroyed, and their memory is
 * counted only once. */
enum replay_status replay_large_frame(struct replay *replay, struct slice frame, struct blob *blob);
/* Returns a sentence for the log, without a full stop. */
const char *replay_status_text(enum replay_status status);

struct replay_report {
    uint64_t records;
    uint64_t copies, copies_refused; /* of keys that are not kept; there was no room for the second ones */
    uint64_t prolonged;
    /* Changes that did not fit their key, which was dropped therefore. This happens only if the wall clock
     * was set, or because of a bug. */
    uint64_t mismatches;
    /* The frames have stored keys that this node does not keep. Their changes will not be recorded, so
     * nothing may be appended to these frames: begin again with a walk. */
    bool has_unkept;
    bool walks; /* a walk has begun and not ended, so keys are missing */
};
struct replay_report replay_report(const struct replay *replay);

/* ---- reading a store that is apart ---- */

/* Returns an exec for handlers that only read. It has the present time, no session and no worker. `db` is a
 * number by which clients select a database. */
struct exec *replay_exec(struct replay *replay, unsigned db);
/* Returns the libraries, for saved_next_library(). */
struct slice replay_libraries(const struct replay *replay);

#endif
