/* kept_writes.h - decides before a write of a kept key whether the readers of the journal can take it.
 *
 * These are the file of appendonly (aof/aof.h), or the standby in a cluster (cluster/REPLICATION.md). If a
 * reader has fallen behind, the write waits. If the disk is unusable, or if min-replicas-to-write is set and
 * the node is not protected, the write is refused. A mode of the server is set only meanwhile, so requests
 * normally pay nothing for this.
 *
 * Only the keys that a request names are looked at. So a few writes of kept keys pass, for example FLUSHALL.
 * Their replies wait like all others. */
#ifndef CORRAL_KEPT_WRITES_H
#define CORRAL_KEPT_WRITES_H

#include "server/core/command.h"
#include "server/core/state.h"

/* Returns true if one of the keys of the request is kept. */
bool request_names_kept_key(const struct exec *x, const struct command *command, const struct request *rq);
/* Returns true if one of them may be unevictable (store/eviction/moved.h), which includes kept keys. */
bool request_names_unevictable_key(const struct exec *x, const struct command *command,
                                   const struct request *rq);
/* Returns true if a request in the queue of a transaction names a kept key. A script always counts. */
bool transaction_may_use_kept_key(struct exec *x);

/* For the mode SERVER_PAUSED. Returns false if the request has to wait, because `corral backup` needs a
 * moment in which no kept key changes or moves. `command` is NULL if it is unknown. */
bool backup_admits(struct exec *x, const struct command *command, const struct request *rq);

/* Returns true if the key in x->db counts for a request. */
typedef bool key_counts(const struct exec *x, struct slice name);
/* Returns true if the request writes such a key. If `counts` is NULL, each write counts. A transaction is
 * looked at when EXEC comes. A request that already waits for an element has passed, and must keep its place
 * in the queue. */
bool request_writes_key(struct exec *x, const struct command *command, const struct request *rq,
                        key_counts *counts);
/* For the modes SERVER_DISK and SERVER_STANDBY. They return false if the request has got an error, or waits.
 * `is_kept_here` leaves out the keys of other nodes, because those nodes decide for themselves. */
bool disk_admits(struct exec *x, const struct command *command, const struct request *rq);
bool standby_admits(struct exec *x, const struct command *command, const struct request *rq,
                    key_counts *is_kept_here);
/* Returns true if min-replicas-to-write forbids writes of this node's kept keys now. */
bool standby_refuses_writes(struct server *server);
#define NOREPLICAS_TEXT "Not enough good replicas to write."
/* Returns true if the request waits, like in standby_admits(). It never gets an error. */
bool standby_delays(struct exec *x, const struct command *command, const struct request *rq,
                    key_counts *is_kept_here);
/* The journal sets SERVER_STANDBY when its backlog becomes too long. standby_update_mode() clears it again,
 * and follows the protection within a millisecond. Each worker calls it before each turn in which
 * standby_may_delay() returns true. */
static inline bool standby_may_delay(const struct server *server)
{
    return (atomic_load_explicit(&server->modes, memory_order_relaxed) & SERVER_STANDBY) != 0 ||
           option_live(&server->options, min_replicas_to_write) != 0;
}
void standby_update_mode(struct server *server, instant steady);

#endif
