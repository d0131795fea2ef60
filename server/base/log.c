#include "server/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "server/base/clock.h"
#include "server/base/process/run_as.h"

/* All threads read these variables. They do not depend on each other, so relaxed loads are enough. */
static int min_level = LOG_LEVEL_NOTICE;
static int log_fd = STDERR_FILENO;
/* file descriptor of the log file; it never changes after the first file was opened */
static int file_fd = -1;
static unsigned lines_lost; /* number of lines that could not be written since the last complete line */
static bool is_torn;        /* the last line was only written in part */

static const char *level_name(enum log_level level)
{
    switch (level) {
    case LOG_LEVEL_DEBUG: return "debug";
    case LOG_LEVEL_VERBOSE: return "verbose";
    case LOG_LEVEL_NOTICE: return "notice";
    case LOG_LEVEL_WARNING: return "warning";
    case LOG_LEVEL_NOTHING: break; /* no event has this level */
    }
    return "unknown";
}

/* dup3() atomically puts the new file in the place of the old one. So another thread that is just writing
 * never uses a closed descriptor, or one that now belongs to another file. */
static bool file_replace(int fd)
{
    if (file_fd < 0) {
        file_fd = fd;
        return true;
    }
    bool swapped = dup3(fd, file_fd, O_CLOEXEC) >= 0;
    int why = errno;

    close(fd);
    errno = why;
    return swapped;
}

bool log_open(const char *path)
{
    if (path == NULL || path[0] == '\0') {
        __atomic_store_n(&log_fd, STDERR_FILENO, __ATOMIC_RELAXED);
        return true;
    }

    int fd = run_as_open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);

    if (fd < 0 || !file_replace(fd))
        return false;
    __atomic_store_n(&is_torn, false, __ATOMIC_RELAXED);
    __atomic_store_n(&log_fd, file_fd, __ATOMIC_RELAXED);
    return true;
}

void log_set_level(enum log_level least)
{
    __atomic_store_n(&min_level, (int)least, __ATOMIC_RELAXED);
}

bool log_wanted(enum log_level level)
{
    return (int)level >= __atomic_load_n(&min_level, __ATOMIC_RELAXED);
}

/* Returns how many bytes snprintf() has really written. `said` is its result, which can be larger than the
 * buffer. */
static size_t written(int said, size_t room)
{
    if (said < 0 || room == 0)
        return 0;
    return (size_t)said < room ? (size_t)said : room - 1;
}

static char *put_digits(char *at, int64_t value, int digits)
{
    for (int i = digits; i-- > 0; value /= 10)
        at[i] = (char)('0' + value % 10);
    return at + digits;
}

/* Writes a time like "2026-11-21T10:20:30.123Z", and returns its end. It does not use the functions of the C
 * library, because they take locks. */
static char *put_time(char *at, int64_t ms)
{
    /* In this calculation, years begin in March, so that a leap day is the last day of its year. */
    int64_t seconds = ms / 1000, days = seconds / 86400 + 719468, era = days / 146097;
    int64_t day = days % 146097, year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
    int64_t month;

    day -= 365 * year + year / 4 - year / 100;
    month = (5 * day + 2) / 153;
    at = put_digits(at, 400 * era + year + (month >= 10), 4);
    *at++ = '-';
    at = put_digits(at, month < 10 ? month + 3 : month - 9, 2);
    *at++ = '-';
    at = put_digits(at, day - (153 * month + 2) / 5 + 1, 2);
    *at++ = 'T';
    at = put_digits(at, seconds / 3600 % 24, 2);
    *at++ = ':';
    at = put_digits(at, seconds / 60 % 60, 2);
    *at++ = ':';
    at = put_digits(at, seconds % 60, 2);
    *at++ = '.';
    at = put_digits(at, ms % 1000, 3);
    *at++ = 'Z';
    return at;
}

static size_t put_head(char *line, size_t room, enum log_level level, const char *event)
{
    char when[32];

    *put_time(when, clock_now().ms) = '\0';
    return written(snprintf(line, room, "%s %s event=%s", when, level_name(level), event), room);
}

/* Completes the line and writes it. line[-1] must belong to the buffer, too. Returns false if the line could
 * not be written, with the reason in errno. */
static bool put_line(char *line, size_t length)
{
    bool needs_newline = __atomic_exchange_n(&is_torn, false, __ATOMIC_RELAXED);
    const char *at = needs_newline ? line - 1 : line, *end = line + length + 1;
    ssize_t n;

    line[-1] = '\n';
    for (size_t i = 0; i < length; i++) {
        if ((unsigned char)line[i] < ' ' || line[i] == 0x7f)
            line[i] = '?';
    }
    line[length] = '\n'; /* replaces the zero byte, so that a line that was cut also ends with a newline */
    while (at < end) {   /* needs one step, unless the disk becomes full in the middle of the line */
        n = write(__atomic_load_n(&log_fd, __ATOMIC_RELAXED), at, (size_t)(end - at));
        if (n >= 0)
            at += n;
        else if (errno != EINTR)
            break;
    }
    if (at == end)
        return true;
    if (at > line || (at < line && needs_newline))
        __atomic_store_n(&is_torn, true, __ATOMIC_RELAXED);
    return false;
}

static void tell_of_lost(void)
{
    char room[LOG_LINE_MAX + 1], *line = room + 1;
    unsigned lost = __atomic_exchange_n(&lines_lost, 0, __ATOMIC_RELAXED);
    size_t length;

    if (lost == 0)
        return;
    length = put_head(line, LOG_LINE_MAX, LOG_LEVEL_WARNING, "log_lines_left_out");
    length +=
        written(snprintf(line + length, LOG_LINE_MAX - length, " lines=%u: they could not be written", lost),
                LOG_LINE_MAX - length);
    if (!put_line(line, length))
        __atomic_fetch_add(&lines_lost, lost, __ATOMIC_RELAXED);
}

void log_event(enum log_level level, const char *event, const char *fmt, ...)
{
    if (!log_wanted(level))
        return;

    char room[LOG_LINE_MAX + 1], *line = room + 1;
    int errno_before = errno; /* so that you can log between a failed call and the use of its errno */
    size_t length = put_head(line, LOG_LINE_MAX, level, event);

    if (fmt[0] != '\0' && length + 1 < LOG_LINE_MAX) {
        va_list args;

        line[length++] = ' ';
        va_start(args, fmt);
        length += written(vsnprintf(line + length, LOG_LINE_MAX - length, fmt, args), LOG_LINE_MAX - length);
        va_end(args);
    }
    tell_of_lost();
    if (!put_line(line, length))
        __atomic_fetch_add(&lines_lost, 1, __ATOMIC_RELAXED);
    errno = errno_before;
}

void log_from_signal(const char *event, const char *text)
{
    char room[LOG_LINE_MAX + 1], *line = room + 1, *at = put_time(line, clock_now().ms);
    const char *const parts[] = {" warning event=", event, " ", text};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        for (const char *p = parts[i]; *p != '\0' && at < room + LOG_LINE_MAX; p++)
            *at++ = *p;
    }
    put_line(line, (size_t)(at - line));
}

bool log_limit_allows(struct log_limit *limit, int64_t now_ms)
{
    enum { LINES = 10, SECOND_MS = 1000 };

    if (now_ms - limit->since_ms > SECOND_MS) {
        if (limit->missed > 0)
            log_event(LOG_LEVEL_WARNING, "log_lines_left_out", "lines=%u%s", limit->missed, limit->whose);
        limit->since_ms = now_ms;
        limit->lines = limit->missed = 0;
    }
    if (limit->lines < LINES) {
        limit->lines++;
        return true;
    }
    limit->missed++;
    return false;
}
