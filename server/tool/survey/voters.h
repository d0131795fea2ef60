/* voters.h - reads from a node's INFO how many voters answer it. Voters decide which node serves which keys.
 * The fields of INFO about them begin with `cluster_seats` or `cluster_seat0`. */
#ifndef CORRAL_VOTERS_H
#define CORRAL_VOTERS_H

#include "server/tool/node.h"

/* Returns how many voters confirm all keys of this node. */
double voters_vouching(const redisReply *info);
/* Returns true if all voters do so, or if the nodes serve keys without voters. */
bool voters_all_vouch(const redisReply *info);
/* Returns true if a voter does not answer yet. A voter that has just started is silent until all old leases
 * have expired. */
bool some_voter_is_silent(const redisReply *info);
/* Returns false if some node asks no voters, because it has the mode `available`. Then
 * all nodes serve keys without voters. */
bool voters_decide(const redisReply *info);
/* Returns true if the other nodes could not serve any key without this node. */
bool voter_is_only(const redisReply *info, const char *id);

#endif
