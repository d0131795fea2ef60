/* reply_cache.h - keeps answers with items until the asking node has confirmed that it has stored them.
 *
 * Like the duplicate request cache of NFS, it gives at-most-once execution. But an answer is freed when it is
 * confirmed, and not to make room for newer ones.
 *
 * A *cached reply* is the answer to one MOVE (move.h). The asking process numbers its questions. With each
 * one it sends its *floor*: it has finished all its questions to this node with a lower number.
 *
 * Rules:
 * 1. A question is executed at most once. If it comes again, it gets the same answer.
 * 2. A question below the floor is never executed, because nobody would store its items.
 * 3. The floor never falls.
 *
 * Any thread may call these functions. */
#ifndef CORRAL_REPLY_CACHE_H
#define CORRAL_REPLY_CACHE_H

#include "cluster/holders/holders.h"
#include "protocol/bytes.h"
#include "server/base/clock.h"
#include "server/core/out.h"

struct aside_frame;
struct reply_cache;

enum {
    REPLY_CACHE_BYTES = 16 << 20, /* with so many unconfirmed bytes, new questions of a process must wait */
    REPLY_CACHE_KEPT_MS = 150 * 1000, /* a process that is silent for so long is forgotten */
};

struct cached_reply_id {
    uint64_t process, number;
};

enum cached_reply_state {
    CACHED_REPLY_NEW,   /* execute the question, and then call reply_cache_end() */
    CACHED_REPLY_AGAIN, /* the earlier answer was appended to `out` */
    CACHED_REPLY_LATER, /* another worker executes it now, or too much is unconfirmed, or memory is short */
    CACHED_REPLY_OVER   /* it is below the floor, or its answer could not be kept */
};

struct cached_reply_news {
    uint64_t unevictable; /* CACHED_REPLY_NEW: bytes of such items that this process has not confirmed */
    instant began;        /* CACHED_REPLY_AGAIN: `now` of the call that has returned CACHED_REPLY_NEW */
};

/* What an answer contains, and for which process. */
struct cached_reply_load {
    struct node_process recipient;
    uint64_t unevictable;        /* bytes of unevictable items */
    uint32_t last_copies;        /* unevictable items that exist only in this answer */
    struct aside_frame *records; /* of these items, or NULL. reply_cache_end() takes them over */
};

/* NULL when memory is short. */
struct reply_cache *reply_cache_new(void);
void reply_cache_free(struct reply_cache **reply_cache);

/* Frees the answers below the floor. All times are by the steady clock. */
void reply_cache_confirm(struct reply_cache *reply_cache, uint64_t process, uint64_t floor, instant now);
/* Says what to do with a question. Call reply_cache_confirm() with its floor before. */
enum cached_reply_state reply_cache_begin(struct reply_cache *reply_cache, struct cached_reply_id id,
                                          instant now, struct out *out, struct cached_reply_news *news);
/* Keeps a copy of the answer, which is in `out` from `begun` on, unless that has failed. Large values are
 * pinned, not copied. */
void reply_cache_end(struct reply_cache *reply_cache, struct cached_reply_id id, const struct out *out,
                     struct out_place begun, struct cached_reply_load load);
/* The asking process has given up this question. Returns the number of last copies that are lost. */
uint64_t reply_cache_write_off(struct reply_cache *reply_cache, struct cached_reply_id id);
/* The same for all answers to processes that have ended. */
uint64_t reply_cache_write_off_ended(struct reply_cache *reply_cache,
                                     bool (*has_ended)(void *arg, const struct node_process *recipient),
                                     void *arg);

/* Returns a list with the records of the answers that will never be confirmed: those that were given up or
 * forgotten, and those to processes that `has_gone` selects. The caller takes them over. */
struct aside_frame *
reply_cache_take_records(struct reply_cache *reply_cache,
                         bool (*has_gone)(void *arg, const struct node_process *recipient), void *arg);

/* Returns true if this question was executed. */
bool reply_cache_has_answered(struct reply_cache *reply_cache, struct cached_reply_id id);
/* Returns true if an answer that was begun at `since` or later is not confirmed yet. */
bool reply_cache_is_open(struct reply_cache *reply_cache, instant since);
/* Returns the number of last copies in all unconfirmed answers. */
uint64_t reply_cache_last_copies(struct reply_cache *reply_cache);
/* Counts each living process as heard now if it has not confirmed some unevictable items. */
void reply_cache_hold(struct reply_cache *reply_cache,
                      bool (*has_ended)(void *arg, const struct node_process *recipient), void *arg,
                      instant now);
/* Forgets the processes that have been silent for REPLY_CACHE_KEPT_MS. Returns the number of last copies that
 * they have not confirmed. */
uint64_t reply_cache_expire(struct reply_cache *reply_cache, instant now);

#endif
