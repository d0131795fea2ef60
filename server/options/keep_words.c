#include "server/options/keep_words.h"

#include <string.h>

enum keep_word keep_word_read(struct slice word, unsigned *db, size_t *len)
{
    int64_t number;

    if (word.len > 3 && memcmp(word.data, "db:", 3) == 0 &&
        slice_to_i64((struct slice){word.data + 3, word.len - 3}, &number)) {
        *db = (unsigned)number;
        return number >= 0 && number < KEEP_DATABASES_MAX ? KEEP_DATABASE : KEEP_WRONG;
    }
    *len = word.len - 1;
    if (word.data[*len] != '*' || memchr(word.data, '*', *len) != NULL ||
        memchr(word.data, '?', *len) != NULL || memchr(word.data, '[', *len) != NULL)
        return KEEP_WRONG;
    return KEEP_PREFIX;
}

bool keep_word_next(struct slice *text, struct slice *word)
{
    while (text->len > 0 && text->data[0] == ' ')
        text->data++, text->len--;
    *word = (struct slice){text->data, 0};
    while (text->len > 0 && text->data[0] != ' ')
        text->data++, text->len--, word->len++;
    return word->len > 0;
}

bool keep_words_name(const char *keep, unsigned db, struct slice key)
{
    for (struct slice words = slice_of(keep), word; keep_word_next(&words, &word);) {
        unsigned kept_db;
        size_t len = 0;

        if (keep_word_read(word, &kept_db, &len) == KEEP_DATABASE
                ? kept_db == db
                : slice_begins_with(key, (struct slice){word.data, len}))
            return true;
    }
    return false;
}
