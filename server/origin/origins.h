/* origins.h - read-through: if a key is missing, the node loads it from its origin.
 * worker                                   origin thread
 * a read misses a key of an origin         has its own loop with sockets and timers
 * takes the key's lease (herd/lease.h) ──> sends the request, tries again, gives up
 * and waits (herd_wait_held())             stores the value with the lease's token
 * executes the same request again <──      wakes all clients that wait for the key
 * So only the reader with the lease sends a request to the origin, however many readers there are, and
 * whatever protocol they use. If another client writes or deletes the key in the meantime, the value from the
 * origin is refused. If nothing can be stored, for example after a failure, the readers get an outcome
 * (outcomes.h).
 * A node without origins does not have this thread. Its requests never call this module, because
 * request/stages.c only does so if server->modes contains SERVER_ORIGINS. */
#ifndef CORRAL_ORIGIN_ORIGINS_H
#define CORRAL_ORIGIN_ORIGINS_H

#include "server/core/exec.h"
#include "server/core/out.h"

struct origins;

/* Returns true if the key is loaded from an origin when it is missing. Only call it if SERVER_ORIGINS is
 * set. */
bool origins_has(struct exec *x, uint8_t db, struct slice name);

/* ---- for server.c: starting and stopping ---- */

/* Reads the option `origin`. Returns false on failure; `err` then contains the reason. */
bool origins_init(struct server *server, char *err, size_t err_len);
/* Starts the thread if there are origins. Returns false if this fails. */
bool origins_start(struct server *server);
/* The option `origin` has changed. The caller must hold options_lock. Returns NULL, or the reason why the new
 * value was refused. If the rule of an origin is the same as before, the origin keeps its connections and
 * statistics. */
const char *origins_apply(struct server *server);
/* Stops the thread. Call it after the workers have ended. Waits for running writes, but at most limit_ms. */
void origins_stop(struct server *server, int64_t limit_ms);
void origins_free(struct server *server);

/* ---- for handlers, if x->park_on_origin_miss is set ---- */

/* Call it if a key is missing. Returns true if the key has an origin; the request then waits with
 * PARK_ASKING. */
bool origins_ask(struct exec *x, const struct key *key);
/* Call it if a key was found that has been loaded from an origin. It may be time to load the key again. */
void origins_hit_slow(struct exec *x, const struct key *key, const struct store_peek *peek);
static inline void origins_hit(struct exec *x, const struct key *key, const struct store_peek *peek)
{
    /* This is more than -log() of the smallest possible random number. So if the expiry is farther away, no
     * reader would decide to load the key again. */
    enum { FARTHEST = 23 };
    int64_t reach = (int64_t)peek->herd.fill_ms * option_live(x->options, origin_refresh_beta) * FARTHEST;

    if (peek->expires.ms != 0 && since(peek->expires, x->now).ms < (reach + 99) / 100)
        origins_hit_slow(x, key, peek);
}

/* ---- for handlers, if x->origin_findings is set ---- */

/* The value with which to answer although the key is missing: either a value that must not be kept, or an
 * expired value whose origin fails. `blob` is pinned for the caller, and contains exactly the value. */
struct origin_loaded {
    struct blob *blob;
    struct slice value;
    uint32_t flags;
};
/* Call it if a key is missing. Returns true if there is such a value. If the key has been removed since it
 * was loaded, sets PARK_ASKING, so that the reply is discarded and the request begins again. */
bool origins_instead(struct exec *x, const struct key *key, struct origin_loaded *loaded);

/* ---- for requests that cannot wait for an origin ---- */

/* Call it if a key is missing. Returns true if it has an origin, and nothing says that the origin lacks it.
 */
bool origins_may_have(struct exec *x, const struct key *key);
/* Call it before each command of a transaction or script, while SERVER_ORIGINS is set. Returns false, after
 * an error reply, if the command would read a key that is not loaded. */
bool origins_admit_step(struct exec *x, const struct command *command, const struct request *rq);

/* ---- for drops of groups ---- */

/* Returns how long it can take to load a value with tags. 0 means that no origin returns tags. */
span origins_tagged_span(struct server *server);

/* ---- for request/ and hooks.c ---- */

/* The results of the client's writes (HOLDS_WRITE) are not needed any more. */
void origins_leave(struct server *server, struct session *session);

/* ---- for control/ ---- */

/* implements hooks.may_go */
bool origins_let_go(struct server *server, bool *granules, bool closed);

/* ---- for INFO ---- */

/* Returns the number of clients that wait for an origin with `write through`. */
unsigned origins_writers_waiting(struct server *server);
/* Returns the bytes of all writes that origins with `write behind` have not accepted yet. */
uint64_t origins_write_bytes(struct server *server);
/* Calls `visit` with each value that INFO shows about the i-th origin: first glob, url and the breakers, then
 * numbers. Returns false if there is no such origin. */
typedef void origin_figure_visit(void *arg, const char *name, const char *value);
bool origins_stats(struct server *server, unsigned i, origin_figure_visit *visit, void *arg);

#endif
