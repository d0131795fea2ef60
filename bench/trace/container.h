/* container.h - reads zstd, xz, bzip2, lz4, tar and zip, without writing to the disk.
 *
 * All errors go to unpack_fail(). */
#ifndef CORRAL_BENCH_TRACE_CONTAINER_H
#define CORRAL_BENCH_TRACE_CONTAINER_H

#include "bench/trace/unpack.h"

enum { CONTAINER_HEAD_MAX = 65536 };

struct container;

/* Returns true if these first bytes of a file belong to one of the formats. */
bool container_begins(const char *head, size_t len);
/* Goes to the first member. `head` has the bytes that were already read from the file. Returns NULL after an
 * error. */
struct container *container_open(struct unpacker *file, const char *head, size_t len);
void container_close(struct container **);
/* Goes to the next member that may be a trace. Returns false at the end or after an error, and must not be
 * called again then. */
bool container_next(struct container *);
/* Like unpack_read(), for this member. It may be compressed itself. */
size_t container_read(struct container *, char *to, size_t room);
/* Returns its name, or NULL if the file is only compressed. */
const char *container_member(const struct container *);

#endif
