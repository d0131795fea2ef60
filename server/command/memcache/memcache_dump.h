/* memcache_dump.h - lists all keys for `lru_crawler metadump` and `lru_crawler mgdump`.
 *
 * The list may be larger than the memory, so it is produced in pieces while the client reads it (struct
 * producer). An item that exists during the whole dump is listed at least once. Items that are created or
 * removed meanwhile may be missing. */
#ifndef CORRAL_COMMAND_MEMCACHE_DUMP_H
#define CORRAL_COMMAND_MEMCACHE_DUMP_H

#include "server/core/exec.h"

enum dump_format {
    DUMP_META, /* key=a exp=-1 la=0 cas=0 fetch=no cls=1 size=63 */
    DUMP_MG,   /* "mg a": the client can send these lines back to read the items */
};

/* Starts the dump as the reply of the session. Returns false if there is no memory. */
bool memcache_dump_begin(struct exec *x, enum dump_format format);
/* Returns the last line of a dump, without \r\n. */
const char *memcache_dump_end(enum dump_format format);

#endif
