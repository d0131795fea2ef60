/* neighbours.h - notices at once when another node on the same machine ends, because the kernel reports it.
 *
 * When a node dies, its keys are not served until its serving leases have expired, because it may only be
 * unreachable. But a process on the same machine can keep a Unix connection to a voter. This connection
 * closes when the process has ended, and not before. So the voter can end the leases at once.
 *
 * Rules:
 * 1. The connecting process must belong to the same user. It sends the name of its process
 *    (cluster_process()) once.
 * 2. It never closes the connection.
 * 3. This only saves time. If it is not possible or fails, the leases expire as usual.
 * 4. With its name, the process shares the memory that says until when it has lent keys (near/loans.h).
 *    Its leases last until then, even if the process has ended. */
#ifndef CORRAL_CONTROL_NEIGHBOURS_H
#define CORRAL_CONTROL_NEIGHBOURS_H

#include <stdint.h>

#include "cluster/cluster.h"

struct neighbours;

/* `identity` is that of the cluster, `self` the address at which other nodes reach this one, and `loans`
 * the result of loans_memory(). If `loans` is -1, this node does not connect to voters, so they notice its
 * end later. Returns NULL if there is no memory or no descriptor; the other functions accept this. */
struct neighbours *neighbours_new(const uint8_t identity[VIEW_CLUSTER_BYTES], const struct address *self,
                                  int loans);
void neighbours_free(struct neighbours **neighbours);
/* Returns a descriptor that is readable when there is something to do, or -1. */
int neighbours_fd(const struct neighbours *neighbours);
/* Connects to the voters on this machine, and tells the cluster which processes have ended. Call it after
 * all packets that have arrived were read. */
void neighbours_turn(struct neighbours *neighbours, struct cluster *cluster, int64_t now_ms);

#endif
