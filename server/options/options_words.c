/* options_words.c - splits a line of the configuration file into words, by the same rules as redis. */
#include <ctype.h>
#include <string.h>

#include "protocol/hex.h"
#include "server/options/options_table.h"

/* Returns the character for an escape in double quotes. *at must be behind the backslash, and is moved behind
 * the escape. */
static char unescape(const char **at)
{
    char c = **at;

    if (c == 'x' && hex_read(*at + 1, 2) >= 0) {
        c = (char)hex_read(*at + 1, 2);
        *at += 3;
        return c;
    }
    *at += 1;
    switch (c) {
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'b': return '\b';
    case 'a': return '\a';
    }
    return c; /* a quote, a backslash or any other character stands for itself */
}

static bool ends_word(char c)
{
    return c == '\0' || isspace((unsigned char)c);
}

/* Returns true if the quote at `at` is closed at the end of a word. */
static bool is_closed(const char *at)
{
    char quote = *at++;

    for (; *at != '\0' && *at != quote; at++)
        at += *at == '\\' && (quote == '"' ? at[1] != '\0' : at[1] == quote);
    return *at == quote && ends_word(at[1]);
}

/* Reads one word at *at, and writes it to the same memory, because it never becomes longer. Returns NULL if a
 * quote is not closed, or if the word would contain a zero byte; *why is then the reason.
 *
 * A quote may begin inside a word, as in >"secret". If such a quote is not closed, redis refuses the line.
 * Here it is an ordinary character then, so that passwords like it's need no quotes. */
static char *take_word(const char **at, char *to, const char **why)
{
    const char *first = *at;
    char *word = to;
    char quote = '\0';

    while (quote != '\0' ? **at != quote : !ends_word(**at)) {
        char c = **at;

        if (c == '\0') {
            *why = "a quote is not closed";
            return NULL;
        }
        if (quote == '\0' && (c == '"' || c == '\'') && (*at == first || is_closed(*at))) {
            quote = *(*at)++;
            continue;
        }
        *at += 1;
        if (quote == '"' && c == '\\' && **at != '\0') {
            c = unescape(at);
            if (c == '\0') {
                *why = "a value cannot hold a zero byte";
                return NULL;
            }
        } else if (quote == '\'' && c == '\\' && **at == '\'') {
            c = *(*at)++;
        }
        *to++ = c;
    }
    if (quote != '\0') {
        *at += 1;
        if (!ends_word(**at)) {
            *why = "a space must follow a closing quote";
            return NULL;
        }
    }
    /* The zero byte may overwrite the character at *at. So first move behind it, unless it is the end of the
     * line. */
    if (**at != '\0')
        *at += 1;
    *to = '\0';
    return word;
}

int option_line_split(char *line, const char *words[OPTION_WORDS_MAX], const char **why)
{
    const char *at = line;
    int count = 0;

    for (;;) {
        at += strspn(at, " \t\r\n\v\f");
        if (*at == '\0' || (count == 0 && *at == '#'))
            return count;
        if (count == OPTION_WORDS_MAX) {
            *why = "too many words";
            return -1;
        }
        words[count] = take_word(&at, line + (at - line), why);
        if (words[count++] == NULL)
            return -1;
    }
}
