/* log.h - writes the log: one line for each event.
 * 2026-11-21T10:20:30.123Z notice event=listening port=6379 protocol=resp
 * Rules:
 * (1) Names of events and fields do not change, so that users can search and parse the log. A value that
 *     contains spaces is written in double quotes, or at the end.
 * (2) Each line is written with one write(2), so lines of several threads do not mix. Lines longer than
 *     LOG_LINE_MAX are cut.
 * (3) Control characters become '?', so no client can forge a line.
 * (4) Times are UTC.
 * (5) If the log cannot be written, the cache continues. As soon as writing is possible again, the log begins
 *     a new line and says how many lines were lost. */
#ifndef CORRAL_LOG_H
#define CORRAL_LOG_H

#include <stdint.h>

enum { LOG_LINE_MAX = 2048 }; /* bytes, including the newline */

/* The order is that of the option loglevel. */
enum log_level { LOG_LEVEL_DEBUG, LOG_LEVEL_VERBOSE, LOG_LEVEL_NOTICE, LOG_LEVEL_WARNING, LOG_LEVEL_NOTHING };

/* Writes to this file from now on. NULL or "" means standard error. You can call it again, for example with
 * the same path after the file was rotated: each line of another thread then goes to the old or to the new
 * file, and none is lost. Returns false on failure, with the reason in errno; the log then stays as it was.
 * Only one thread at a time may call it. */
bool log_open(const char *path);
/* Ignores events below this level from now on. Any thread may call it at any time. The default is
 * LOG_LEVEL_NOTICE. */
void log_set_level(enum log_level least);
/* Returns true if an event of this level would be written. Use it if the arguments are expensive to
 * compute. */
bool log_wanted(enum log_level level);

/* For example log_event(LOG_LEVEL_NOTICE, "listening", "port=%d", port). `fmt` may be "". */
void log_event(enum log_level level, const char *event, const char *fmt, ...)
    __attribute__((format(printf, 3, 4), nonnull));

/* Logs a warning from a signal handler. It takes no locks and allocates no memory. `text` has the same form
 * as the printed arguments of log_event(). */
void log_from_signal(const char *event, const char *text);

/* Limits lines that clients can cause to ten a second, so that many faulty clients cannot fill the log. The
 * number of omitted lines is logged with the first line of a later second. */
struct log_limit {
    int64_t since_ms;
    unsigned lines, missed;
    char whose[24]; /* for example " worker=3"; it is printed behind the number of omitted lines */
};
/* Returns true if one more line may be written. Only one thread may use a log_limit. */
bool log_limit_allows(struct log_limit *limit, int64_t now_ms);

#endif
