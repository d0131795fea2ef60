/* writes.h - writes that are sent to an origin, in the original order for each key.
 * There are two modes:
 * through  The client waits until the origin has accepted the write. Then the thread also stores
 *          the value here, and the client gets its reply. If the origin does not accept it, nothing
 *          is stored, and the old value is removed, because the state of the origin is unknown.
 * behind   The value is stored here at once, while the key is locked, and the client gets its
 *          reply. The write is tried until the origin has accepted it. If several writes of a key
 *          are waiting, only the last one is sent. If the key is then read, but is missing here,
 *          the answer comes from the waiting write, because the origin does not have it yet.
 * For each key, only one write is sent at a time, so the origin gets the writes in their order. For the same
 * reason, a granule does not move to another node while writes of its keys are waiting here. */
#ifndef CORRAL_ORIGIN_WRITES_H
#define CORRAL_ORIGIN_WRITES_H

#include "server/core/post.h"
#include "server/origin/origins_inside.h"

struct writes;

/* A write as requested by a client. */
struct wanted_write {
    enum call_kind kind; /* CALL_SET or CALL_DELETE */
    struct slice value;
    instant expires; /* for a SET; ms 0: not given */
};

/* Returns NULL if memory is short. */
struct writes *writes_new(struct origins *origins);
void writes_free(struct writes **writes);

/* ---- for the workers: write through ---- */

/* The state of all writes of one request. */
struct write_result {
    unsigned left;    /* number of writes that have not ended */
    unsigned existed; /* number of deletes that found their key */
    bool failed;
    char why[OUTCOME_TEXT_MAX];
    char shown[128]; /* the origin that failed */
};

/* Writes n keys. Each key has an origin with a pin, which this function takes over, and a reserved place at
 * that origin. The client `who` is woken when all writes have ended. Returns false if memory is short;
 * nothing is written then, and the caller keeps the pins. */
bool writes_through(struct writes *writes, post_address who, const struct key *keys,
                    struct origin *const *origins, size_t n, const struct wanted_write *wanted);
/* Returns false if there is no result for this client. The result is kept until writes_forget(). */
bool writes_result(struct writes *writes, post_address who, struct write_result *out);
/* Removes the result, because the client has its reply or has disconnected. Only the client's own worker may
 * call it. */
void writes_forget(struct writes *writes, post_address who);
/* Returns how many clients are waiting. Any thread may call it. */
unsigned writes_waiting(struct writes *writes);

/* ---- for the workers: write behind ---- */

enum behind { BEHIND_ACCEPTED, BEHIND_FULL, BEHIND_NO_MEMORY, BEHIND_NOT_STORED };
/* Stores the value, and queues the write for the origin. If it returns BEHIND_NOT_STORED, the store has
 * refused the value, and *why is the reason. *found says if the key existed here. */
enum behind writes_behind(struct writes *writes, struct exec *x, const struct key *key, struct origin *origin,
                          const struct wanted_write *wanted, enum store_status *why, bool *found);

/* Returns true if reads of this key must be answered from a waiting write, and not by the origin. Any thread
 * may call it. */
bool writes_hold(struct writes *writes, const struct key *key);

/* ---- for the origin thread ---- */

/* Implements hooks.may_go. Any thread may call it. */
bool writes_let_go(struct writes *writes, bool *granules, unsigned count, bool closed);
/* Gives new writes to their origins. */
void writes_pump(struct writes *writes);
/* Call it before a fetch begins. If a waiting write is newer than the value of the origin, it answers the
 * fetch, and the function returns true. */
bool writes_answer(struct writes *writes, struct fetch *fetch);
/* Returns true if there are writes left. */
bool writes_some(struct writes *writes);
/* The node is stopping: gives up the remaining writes, and logs them. */
void writes_give_up(struct writes *writes);

/* Returns the bytes of the writes behind that are waiting. Any thread may call it. */
uint64_t writes_bytes(struct writes *writes);

#endif
