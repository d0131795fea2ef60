/* vote_writer.h - reads, writes and removes the vote file, PATH.votes beside the state file
 *
 * cluster/voters/leases_sync.c decides what to do. A separate thread does it, so that the control thread goes
 * on renewing leases while the disk is slow. The first write allocates the whole file. Later ones need no
 * free space, except in file systems that never overwrite data. */
#ifndef CORRAL_VOTE_WRITER_H
#define CORRAL_VOTE_WRITER_H

#include "cluster/cluster.h"
#include "server/nodes/control/state_file.h"

struct vote_writer;

/* Reads the file into `file`, whose `valid_from` the caller has set. The bytes belong to the writer. After
 * each task, the thread adds 1 to the eventfd `done`. Returns NULL if memory is short. */
struct vote_writer *vote_writer_new(const char *state_path, unsigned granules, int done,
                                    struct vote_file *file);
/* Returns false if the thread cannot be started. */
bool vote_writer_start(struct vote_writer *);
/* Waits for the end of the present task, but at most until this time of clock_ticks_ms(). */
void vote_writer_free(struct vote_writer **, int64_t deadline_ms);

/* Call it in each turn of the control thread. Reports a task that has ended to the cluster, and begins the
 * next one. Returns the task that has succeeded, or VOTES_IDLE. */
enum vote_task vote_writer_turn(struct vote_writer *, struct cluster *, bool protects_keys);
/* Logs when trouble with the vote file begins or ends, and adds it to the report about the state file. */
void vote_writer_report(struct vote_writer *, const struct cluster *, struct state_written *);

#endif
