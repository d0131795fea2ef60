/* backlog.h - how many bytes of replies a client may leave unread before its requests are no longer read.
 * If a client sends requests faster than it reads the replies, the worker soon stops reading from it. Its
 * next requests then wait in the socket, and its replies take little memory.
 * But many clients write a whole pipeline before they read the first reply. If the worker stopped reading
 * from such a client for good, the client could neither finish writing nor begin to read, so it would hang.
 * It can be recognised because it takes no bytes at all in the meantime. So whenever a client has taken
 * nothing between two checks, its allowance is doubled, up to almost its output limit.
 * The last step goes beyond the output limit, where the connection is closed, like in redis. This step
 * requires that the client has taken nothing for BACKLOG_LAST_MS. The same is true for every step while the
 * clients together use much of the memory that they may use. So a client that reads, but was paused for a
 * moment, does not lose its connection, and does not cause others to be closed.
 * All replies count with their full size. This includes large values, although these are pinned and not
 * copied: while the value is still in the cache, the pin costs nothing, but once the value is replaced, only
 * the reply keeps it in memory. */
#ifndef CORRAL_BACKLOG_H
#define CORRAL_BACKLOG_H

#include <stddef.h>
#include <stdint.h>

enum {
    BACKLOG_LOOK_MS = 25, /* time between two checks of a client from which the worker does not read */
    BACKLOG_LAST_MS = 10000,
    /* Each client may leave this many bytes unread, or half of its output limit if that is less. */
    BACKLOG_MIN = 8 << 20,
};

/* If all fields are 0, the client takes its replies. */
struct backlog {
    size_t allowed;   /* allowed unread bytes; 0: the minimum */
    size_t untaken;   /* bytes that the client's machine had not acknowledged at the last check */
    int64_t still_ms; /* since when `untaken` has not decreased, in ticks; 0: not checked yet */
};

/* Returns how many bytes of replies may be pending while the worker still reads from the client. `limit` is
 * the client's output limit. */
size_t backlog_allowed(const struct backlog *backlog, size_t limit);
/* Checks a client from which the worker does not read at the moment. `untaken` is the number of bytes that
 * its machine has not acknowledged. `scarce` means that the clients together already use much memory. Returns
 * true if the worker should read from the client again. */
bool backlog_read_on(struct backlog *backlog, size_t untaken, size_t limit, bool scarce, int64_t ticks_ms);

#endif
