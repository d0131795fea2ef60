/* unpack.h - reads a file or stdin, and decompresses gzip. */
#ifndef CORRAL_BENCH_TRACE_UNPACK_H
#define CORRAL_BENCH_TRACE_UNPACK_H

#include <stddef.h>

struct unpacker;

/* "-" is stdin. If the file cannot be read, prints an error and returns NULL. */
struct unpacker *unpack_open(const char *path);
/* Works like unpack_read(). */
typedef size_t unpack_source(void *arg, char *to, size_t room);
/* Like unpack_open(), for a member of the archive `outer`. An error in the member is also one of `outer`. */
struct unpacker *unpack_open_member(struct unpacker *outer, const char *name, unpack_source *, void *arg);
void unpack_close(struct unpacker **);
/* Fills `to`. Returns less than `room` only at the end or after an error. */
size_t unpack_read(struct unpacker *, char *to, size_t room);
/* Prints what is wrong with the file. Only the first call does this. From then on, unpack_read() returns no
 * data. */
void unpack_fail(struct unpacker *, const char *what);
bool unpack_failed(const struct unpacker *);
/* Returns how much of the file was read, from 0 to 1, or a negative number if this is unknown. */
double unpack_progress(const struct unpacker *);

#endif
