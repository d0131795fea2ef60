#include "bench/trace/wrapped.h"
#include "bench/trace/json.h"
#include "bench/trace/weblog.h"
#include "server/traffic/monitor_events.h"
#include "server/traffic/watch_events.h"

#include <ctype.h>
#include <string.h>

static bool begins_with(const char *text, size_t len, const char *start)
{
    return len >= strlen(start) && memcmp(text, start, strlen(start)) == 0;
}

static void note_log(void *found, struct field path, struct field value)
{
    if (field_is(path, "log"))
        *(struct field *)found = value;
}

static void note_weblog(void *found, struct field path, struct field value)
{
    struct field ignored[WEBLOG_FIELDS];

    (void)path;
    if (weblog_split(value.at, value.len, ignored))
        *(struct field *)found = value;
}

/* Returns the member that `note` chooses, without its line end. It is empty if there is none. */
static char *member_of(char *line, size_t *len, json_visit *note)
{
    struct field found = {line, 0};

    json_read(line, *len, note, &found);
    while (found.len > 0 && (found.at[found.len - 1] == '\n' || found.at[found.len - 1] == '\r'))
        found.len--;
    *len = found.len;
    return line + (found.at - line);
}

char *unwrap_container(char *line, size_t *len)
{
    static const char stream[] = "\"stream\":\"std", mark[] = " stdout F ";
    char *blank;
    size_t left;

    if (begins_with(line, *len, "{\"log\":\"") && memmem(line, *len, stream, strlen(stream)) != NULL)
        return member_of(line, len, note_log);
    if (*len < 20 || line[4] != '-' || line[10] != 'T' || (blank = memchr(line, ' ', *len)) == NULL)
        return line;
    left = *len - (size_t)(blank - line);
    if (!begins_with(blank, left, mark) && !begins_with(blank, left, " stderr F "))
        return line;
    *len = left - strlen(mark);
    return blank + strlen(mark);
}

char *unwrap_weblog(char *line, size_t *len)
{
    line = unwrap_container(line, len);
    return begins_with(line, *len, "{\"") || begins_with(line, *len, "{ \"")
               ? member_of(line, len, note_weblog)
               : line;
}

/* Returns where "1700000000.123456 [0" or "ts=1700000000.1 gid=" begins, or NULL. */
static char *find_start(char *line, size_t len)
{
    for (char *at = line, *end = line + len; (at = memchr(at, ' ', (size_t)(end - at))) != NULL; at++) {
        size_t left = (size_t)(end - at);
        char *time = at;

        while (time > line && (isdigit((unsigned char)time[-1]) || time[-1] == '.'))
            time--;
        if (begins_with(at, left, " gid=") && time - line >= 3 && begins_with(time - 3, 3, "ts="))
            return time - 3;
        if (at - time > 7 && at[-7] == '.' && left > 2 && at[1] == '[' && isdigit((unsigned char)at[2]))
            return time;
    }
    return NULL;
}

/* Decodes the rest of a string in which `escape` comes before each quote. Returns its new length. */
static size_t unquote(char *text, size_t len, char escape)
{
    size_t to = 0;

    for (size_t i = 0; i < len; i++) {
        char next = i + 1 < len ? text[i + 1] : '\0';

        if (text[i] == escape && (next == '"' || next == escape || next == '/'))
            i++;
        else if (text[i] == '"' || (text[i] == escape && (next == 'n' || next == 'r')))
            break;
        text[to++] = text[i];
    }
    return to;
}

char *unwrap_server_log(char *line, size_t *len)
{
    char *start, *bracket;

    line = unwrap_container(line, len);
    if (monitor_line_begins((struct slice){(uint8_t *)line, *len}) ||
        (start = find_start(line, *len)) == NULL || start == line)
        return line;
    *len -= (size_t)(start - line);
    if (watch_line_begins((struct slice){(uint8_t *)start, *len})) {
        *len = start[-1] == '"' ? unquote(start, *len, '\\') : *len;
    } else if ((bracket = memmem(start, *len, "] ", 2)) != NULL) {
        size_t left = *len - (size_t)(bracket - start);

        if (begins_with(bracket, left, "] \\\"") || begins_with(bracket, left, "] \"\""))
            *len = unquote(start, *len, bracket[2]);
    }
    return start;
}
