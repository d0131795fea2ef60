/* journal_inside.h - the structs that the files of this folder share.
 *
 * A thread takes locks in this order: gate, `walk_lock`, shard, `lock`. */
#ifndef CORRAL_JOURNAL_INSIDE_H
#define CORRAL_JOURNAL_INSIDE_H

#include "server/core/state.h"
#include "server/journal/core/journal.h"
#include "server/journal/core/collection_pieces.h"
#include "server/journal/core/record.h"
#include "server/store/eviction/keep_watch.h"

enum {
    JOURNAL_PLACES = 4096,
    WRITER_KEPT_BYTES = 64 * 1024, /* a larger buffer is freed after its use */
    WALK_AHEAD_BYTES = 4 << 20,    /* a walk pauses while so much of it is not confirmed */
};

/* Records that are not in a frame yet. The first one lacks its RECORD_TIME, because the frame may have it. */
struct records {
    struct out out;
    instant first, last; /* the times of the first and of the last record. ms 0: they need none */
};

/* Where a PUT or STEPS is in a group. The offsets count in its `out.data`. */
struct record_offsets {
    uint64_t hash; /* of the key */
    uint8_t db;
    bool is_put;
    size_t name, name_len;
    size_t count, steps, end; /* of a STEPS: where these parts begin, and where it ends */
};

/* Each thread that changes kept keys has one. */
struct journal_writer {
    struct journal_writer *next;
    struct records group, for_standbys;
    bool is_not_for_standbys;             /* they do not get `group` */
    bool is_fence;                        /* all replies have to wait for the group */
    uint64_t places[JOURNAL_PLACES / 64]; /* one bit for each place of the group's keys */
    uint64_t place_words;                 /* one bit for each of these words that is not 0 */
    bool concerns_all;                    /* the group drops keys that it does not name */
    struct out steps;                     /* of the open edit */
    struct out offsets;     /* an array of struct record_offsets, while a reader has a partial copy */
    uint64_t puts_of_large; /* see struct journal_stats */
};

struct frame {
    struct journal_frame shown; /* must be first */
    struct frame *next;
    struct out out;
    struct iovec whole; /* the only part, if nothing is pinned */
    instant time;       /* of its last record */
    uint64_t group_bytes, walk_bytes;
    bool is_sealed;
};

enum walk_state { WALK_NONE, WALK_WANTED, WALK_UNDER_WAY };

/* A collection of which a reader has only got some pieces. `lock` protects the first three fields. The
 * others change only while the key cannot: its shard is locked, or an atomic request keeps the walk out. */
struct partial {
    bool is_open; /* false: there is no such collection */
    struct key key;
    /* Changes that are left to later pieces count for the backlog until those are written, and twice. So
     * clients cannot lengthen the collection faster than the walk goes on. */
    uint64_t owed;
    struct pieces pieces;
};

/* `lock` protects all fields, except that `walk_lock` protects those from `cursor` to `has_begun`. To change
 * `next`, hold both. */
struct journal_reader {
    struct journal_reader *next;
    struct journal *journal;
    struct journal_wish wish;
    struct frame *first, *last; /* those that are not taken */
    const char *failure;
    bool is_bound, sleeps;
    uint64_t confirmed;
    /* Bytes that are not confirmed: the memory of all frames, those of groups, and those of the walk. */
    uint64_t memory_bytes, group_bytes, walk_bytes;
    /* The frame and the length of the one long group that may exceed backlog_max. */
    const struct frame *excused;
    uint64_t excused_bytes;
    enum walk_state walk;
    uint64_t cursor;
    bool has_scanned;
    struct out large; /* the keys that are to be recorded in pieces (protocol/key_names.h), from `sent` on */
    bool has_begun;   /* the reader has got a piece of the first one */
    struct partial partial;
    struct journal_progress progress;
};

struct journal {
    struct server *server;
    journal_libraries *put_libraries;
    _Atomic bool is_on;
    bool stays_on;
    void (*copy_ended)(void *arg, const struct key *key); /* see journal_watch_copies() */
    void *copy_arg;
    _Atomic bool has_work;     /* for worker 0 */
    _Atomic unsigned partials; /* how many readers have an open one */
    /* Only worker 0 uses these, or a worker that runs alone. All moves of items are recorded up to this
     * group; 0: they go on. */
    uint64_t moved_until;
    instant moves_rest_until;
    pthread_mutex_t walk_lock;

    alignas(64) pthread_mutex_t lock;
    struct journal_reader *readers;
    struct journal_writer *writers;
    struct journal_stats stats;
    struct journal_writer at_once; /* for journal_append_at_once() */
    _Atomic uint64_t last, backlog, taken;
    alignas(64) _Atomic bool must_wake;
    alignas(64) _Atomic uint64_t settled; /* UINT64_MAX: no reader is bound */
    _Atomic uint64_t last_of_all;         /* the last group that concerns all keys */
    /* For the keys of each place, the last group that has changed one of them. */
    _Atomic uint64_t places[JOURNAL_PLACES];
};

/* ---- journal.c ---- */

struct journal_writer *journal_writer_new(struct journal *j, struct keep_changes *changes);
/* Returns NULL if memory is short. Then all readers have failed. */
static inline struct journal_writer *journal_writer_of(struct journal *j, struct keep_changes *changes)
{
    return changes->writer != NULL ? changes->writer : journal_writer_new(j, changes);
}
static inline void journal_writer_touches(struct journal_writer *w, uint64_t hash)
{
    unsigned place = hash % JOURNAL_PLACES;

    w->places[place / 64] |= UINT64_C(1) << place % 64;
    w->place_words |= UINT64_C(1) << place / 64;
}
/* Gives the writer's group a number, and appends it for all readers. */
void journal_append(struct journal *j, struct keep_changes *changes);
/* The same for the group of `at_once`, which no atomic request delays. The caller holds `lock`. */
void journal_append_at_once(struct journal *j);
/* Appends records for one reader, and empties them. They count as a part of its walk, even after its end. */
void journal_append_for(struct journal_reader *reader, struct records *records, bool ends_walk);
/* The same for a piece of a collection. The name in `key` must stay valid until the last piece. */
void journal_append_piece(struct journal_reader *reader, struct records *records, const struct key *key,
                          bool is_last);
/* Calls `wake` of the readers that wait for frames. */
void journal_wake_readers(struct journal *j);

/* ---- recording.c ---- */

void recording_begin(struct journal *j);
/* Returns the writer for a record about this key, or NULL if there is to be none. */
struct journal_writer *recording_for(struct journal *j, const struct key *key, struct keep_changes *changes);
/* Appends the writer's group, unless it belongs to an atomic request. */
void recording_end(struct journal *j, struct keep_changes *changes);
void recording_key(const struct journal *j, struct records *to, enum record_kind kind, const struct key *key,
                   instant now);
void recording_item(struct out *out, struct store_edit *edit); /* the rest of a PUT */
/* The same for an item that the caller drops next. Nothing changes it any more, so a filter is not copied. */
void recording_leaving_item(struct out *out, struct store_edit *edit);
/* These add a record. */
void recording_put(const struct journal *j, struct records *to, struct store_edit *edit);
void recording_drop(const struct journal *j, struct records *to, const struct key *key, instant now);
/* A PUT with another value; and steps, after the last of which the copy equals the item. */
void recording_first_piece(const struct journal *j, struct records *to, struct store_edit *edit,
                           struct slice image);
void recording_piece(const struct journal *j, struct records *to, struct store_edit *edit,
                     const struct out *steps, bool is_last);
void recording_libraries(const struct journal *j, struct records *to);
void recording_flush_at(const struct journal *j, struct records *to);
void recording_time(struct out *out, instant now);

#endif
