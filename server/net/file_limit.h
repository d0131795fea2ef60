/* file_limit.h - divides the system's limit of open files between clients and the node's own work.
 *
 * Rules:
 * 1. Clients of all ports get only the files that nothing else may need: neither the node's files on disk,
 *    nor http-port, the origins, gossip or the links between nodes.
 * 2. The number of links depends on the size of the cluster and on the threads of the other nodes. So a node
 *    of a cluster keeps some *headroom*. If new links or origins have used half of it, the clients that have
 *    been idle for the longest time are closed.
 * 3. Connections to the port for links that have not proven their identity get only files that are unused.
 *
 * The limit belongs to the process, and so does the state of this module. */
#ifndef CORRAL_FILE_LIMIT_H
#define CORRAL_FILE_LIMIT_H

#include "server/options/options.h"

struct worker;

enum file_use { FILES_OF_LISTENERS, FILES_OF_HTTP, FILES_OF_ORIGINS, FILE_USES };

/* Keeps files from the clients, in place of the earlier ones for this use. Returns how many: fewer than
 * `wanted` if the limit is low. Call file_limit_clients() afterwards. */
uint32_t file_limit_reserve(enum file_use use, uint32_t wanted);

/* Raises the limit of open files if the system allows it, so that maxclients can connect. If possible, it
 * also makes room for cluster-links-max. Returns how many clients can connect, at most maxclients. For this,
 * it assumes that a cluster has three nodes. */
int file_limit_clients(const struct options *options, unsigned workers);

/* Returns how many clients can be connected, with the cluster and the origins as they are now. */
uint32_t file_limit_clients_now(const struct worker *worker);
/* Returns how many connections without a proven identity this worker may have at the port for links. */
uint32_t file_limit_strangers(const struct worker *worker);
/* Returns true if this descriptor is so high that hardly any are left. */
bool file_limit_is_near(int fd);

/* Each worker calls it regularly, for rule 2. */
void file_limit_tick(struct worker *worker);

#endif
