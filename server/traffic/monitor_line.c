#include "server/traffic/monitor_line.h"

#include <stdlib.h>

#include "protocol/hex.h"
#include "server/traffic/traffic.h"

static bool skip(struct slice *text, const char *prefix)
{
    size_t len = strlen(prefix);

    if (!slice_begins_with(*text, slice_of(prefix)))
        return false;
    *text = (struct slice){text->data + len, text->len - len};
    return true;
}

/* Reads everything before the first word, and leaves the text at the blank in front of it. */
static bool read_head(struct monitor_line *line, struct slice *text)
{
    enum { DB_DIGITS_MAX = 9 };
    const uint8_t *end;

    skip(text, "+"); /* redis-cli removes this, but nc does not */
    if (!traffic_take_time(text, &line->time_us) || !skip(text, " ["))
        return false;
    line->db = 0;
    for (int i = 0; i < DB_DIGITS_MAX && text->len > 0 && text->data[0] >= '0' && text->data[0] <= '9'; i++) {
        line->db = line->db * 10 + (unsigned)(text->data[0] - '0');
        *text = (struct slice){text->data + 1, text->len - 1};
    }
    if (!skip(text, " ") || (end = memmem(text->data, text->len, "] \"", 3)) == NULL)
        return false;
    line->in_script = slice_begins_with(*text, slice_of("lua]"));
    *text = (struct slice){end + 1, text->len - (size_t)(end + 1 - text->data)};
    return true;
}

bool monitor_line_begins(struct slice text)
{
    struct monitor_line ignored;

    return read_head(&ignored, &text);
}

/* Cuts a note like "... (12 more bytes)" off the end of the text, and returns its number, or 0. */
static uint64_t cut_note(struct slice *text, const char *ending)
{
    static const char start[] = "... (";
    size_t end, at;
    uint64_t number;

    if (text->len < strlen(ending) || text->data[text->len - 1] != ')')
        return 0;
    at = end = text->len - strlen(ending);
    if (memcmp(text->data + end, ending, strlen(ending)) != 0)
        return 0;
    while (at > 0 && text->data[at - 1] >= '0' && text->data[at - 1] <= '9')
        at--;
    if (at < strlen(start) || memcmp(text->data + at - strlen(start), start, strlen(start)) != 0 ||
        !slice_to_u64((struct slice){text->data + at, end - at}, &number) || number > TRAFFIC_SIZE_MAX)
        return 0;
    text->len = at - strlen(start);
    return number;
}

static uint8_t named_byte(uint8_t letter)
{
    switch (letter) {
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'a': return '\a';
    case 'b': return '\b';
    default: return letter;
    }
}

/* Decodes the word that begins at `from`, behind its quote. Returns the place behind the closing quote, or
 * NULL if there is none. */
static uint8_t *read_word(uint8_t *from, const uint8_t *end, struct monitor_word *word)
{
    uint8_t *to = from, *at = from;
    int byte;

    while (at < end && *at != '"') {
        if (*at != '\\' || end - at < 2) {
            *to++ = *at++;
        } else if (at[1] == 'x' && end - at >= 4 && (byte = hex_read(at + 2, 2)) >= 0) {
            *to++ = (uint8_t)byte;
            at += 4;
        } else {
            *to++ = named_byte(at[1]);
            at += 2;
        }
    }
    word->text = (struct slice){from, (size_t)(to - from)};
    word->len = cut_note(&word->text, " more bytes)");
    word->len += word->text.len;
    return at < end ? at + 1 : NULL;
}

static bool make_room(struct monitor_line *line)
{
    size_t room = line->room > 0 ? 2 * line->room : 16;
    struct monitor_word *words;

    if (line->count < line->room)
        return true;
    if ((words = realloc(line->words, room * sizeof *words)) == NULL)
        return false;
    line->words = words;
    line->room = room;
    return true;
}

bool monitor_line_read(struct monitor_line *line, uint8_t *text, size_t len)
{
    struct slice rest = {text, len};
    uint8_t *at, *end;

    line->count = 0;
    if (!read_head(line, &rest))
        return false;
    line->words_left_out = cut_note(&rest, " more words)");
    at = text + (rest.data - text);
    end = at + rest.len;
    while (end > at && (end[-1] == ' ' || end[-1] == '\t'))
        end--;
    while (at < end) {
        if (end - at < 3 || at[0] != ' ' || at[1] != '"' || !make_room(line) ||
            (at = read_word(at + 2, end, &line->words[line->count++])) == NULL)
            return false;
    }
    return line->count > 0;
}

void monitor_line_clear(struct monitor_line *line)
{
    free(line->words);
    *line = (struct monitor_line){0};
}
