#include "server/options/db_sizes.h"

#include <stdio.h>
#include <string.h>

#include "server/options/options_table.h"

static bool read_size(const char *text, uint64_t whole, uint64_t *bytes)
{
    size_t len = strlen(text);
    uint64_t percent;

    if (len == 0 || text[len - 1] != '%')
        return option_parse_size(text, bytes);
    if (!option_parse_digits(text, len - 1, 10, &percent) || percent > 100)
        return false;
    *bytes = whole / 100 * percent;
    return true;
}

bool db_sizes_read(const char *text, int databases, uint64_t whole, uint64_t bytes[KEEP_DATABASES_MAX])
{
    memset(bytes, 0, KEEP_DATABASES_MAX * sizeof bytes[0]);
    for (struct slice words = slice_of(text), word; keep_word_next(&words, &word);) {
        char copy[32];
        size_t len = (size_t)snprintf(copy, sizeof copy, "%.*s", (int)word.len, (const char *)word.data);
        size_t colon = strcspn(copy, ":");
        uint64_t db;

        if (len >= sizeof copy || colon == len || !option_parse_digits(copy, colon, 10, &db) ||
            db >= (uint64_t)databases || !read_size(copy + colon + 1, whole, &bytes[db]))
            return false;
    }
    return true;
}
