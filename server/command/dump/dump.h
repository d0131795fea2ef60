/* dump.h - DUMP and RESTORE: copy values between servers, in the format of redis. */
#ifndef CORRAL_COMMAND_DUMP_H
#define CORRAL_COMMAND_DUMP_H

#include "server/core/command.h"

/* CORRAL DUMP. Replies with the payload of DUMP, the flags of memcached, and the tags with 8 bytes for each.
 * The option ITEM of RESTORE takes the last two. */
void corral_dump(struct exec *x, struct request *rq);
/* Writes the payload of a key of any type, also of a filter. Returns false if the key does not exist. */
bool dump_put(struct exec *x, const struct key *key, struct out *payload);

#endif
