/* input.h - reads a trace as binary records or as lines of text. */
#ifndef CORRAL_BENCH_TRACE_INPUT_H
#define CORRAL_BENCH_TRACE_INPUT_H

#include <stddef.h>
#include <stdint.h>

struct input;

/* Accepts the same files as unpack.h and container.h. If the file cannot be read, prints an error and returns
 * NULL. */
struct input *input_open(const char *path);
void input_close(struct input **);
/* At the end of a member of an archive, goes on as if the next one had been opened. Returns false if there is
 * none. */
bool input_next_member(struct input *);
/* Returns the name of this member, or NULL if the file is no archive. */
const char *input_member(const struct input *);
/* Looks at the next bytes without consuming them. Returns at most `want` bytes, and less only at the end.
 * `want` must not exceed INPUT_PEEK_MAX, or INPUT_EXCERPT_MAX before the first line is read. */
enum { INPUT_PEEK_MAX = 65536, INPUT_EXCERPT_MAX = 8 * INPUT_PEEK_MAX };
size_t input_peek(struct input *, size_t want, const char **at);
/* input_peek() must have returned at least this number of bytes */
void input_skip(struct input *, size_t bytes);
/* Returns true if the input is text. From then on, it is converted to UTF-8 without a byte order mark, and
 * its lines end with LF. Call this once, before anything is consumed. */
bool input_is_text(struct input *);
/* Returns the next line without its end. Returns false at the end or after an error. The line is valid until
 * the next call, and the caller may change it. A line longer than INPUT_PEEK_MAX is an error. */
bool input_line(struct input *, char **line, size_t *len);
/* The same for lines of any length. */
bool input_long_line(struct input *, char **line, size_t *len);
/* Returns true if only blanks, separators and line ends follow the last line. */
bool input_is_over(const struct input *);
/* Returns true if there was an error, for example a truncated or damaged file. The message was already
 * printed. */
bool input_failed(const struct input *);
/* Returns how much of the file was read, from 0 to 1, or a negative number if this is unknown. */
double input_progress(const struct input *);

#endif
