/* options_lists.c - decides what a second line does for an option whose value is a list of words.
 *
 * The lines of `keep` and `standby` add up, like those of the other rules about keys. Otherwise the last line
 * counts, as in redis. The command line replaces the value of the file. If words are lost in one of these
 * ways, they are noted for a warning (options_warnings.h). An empty value removes all earlier words without
 * one. */
#include <stdlib.h>
#include <string.h>

#include "server/options/keep_words.h"
#include "server/options/options_table.h"

static bool has_word(const char *list, struct slice word)
{
    struct slice text = slice_of(list), one;

    while (keep_word_next(&text, &one)) {
        if (slice_equals(one, word))
            return true;
    }
    return false;
}

/* Appends the word, unless the list has it. Returns false if there is no room. */
static bool add_word(char list[OPTION_VALUE_MAX], struct slice word)
{
    size_t len = strlen(list);

    if (has_word(list, word))
        return true;
    if (len + 1 + word.len >= OPTION_VALUE_MAX)
        return false;
    snprintf(list + len, OPTION_VALUE_MAX - len, "%s%.*s", len > 0 ? " " : "", (int)word.len,
             (const char *)word.data);
    return true;
}

static bool is_switch(const struct option_row *row, const char *value)
{
    return strcmp(row->name, "standby") == 0 && (strcmp(value, "yes") == 0 || strcmp(value, "no") == 0);
}

/* Puts the earlier words in front of the value, if all have room. A wrong word of `keep` is left out, because
 * it has never kept a node from starting if another line followed. */
static void add_up(const struct option_row *row, const char *before, char value[OPTION_VALUE_MAX])
{
    struct slice earlier = slice_of(before), later = slice_of(value), word;
    char all[OPTION_VALUE_MAX] = "";
    bool fits = true;
    unsigned db;
    size_t len;

    while (keep_word_next(&earlier, &word)) {
        if (strcmp(row->name, "keep") != 0 || keep_word_read(word, &db, &len) != KEEP_WRONG)
            fits = fits && add_word(all, word);
    }
    while (keep_word_next(&later, &word))
        fits = fits && add_word(all, word);
    if (fits)
        strcpy(value, all);
}

/* Returns true if the value replaces the earlier one, and nobody can be surprised by that. */
static bool loses_nothing(const struct option_row *row, const char *before, const char *value, bool overrides)
{
    if (is_switch(row, before) && (strcmp(before, "no") == 0 || is_switch(row, value)))
        return true;
    if (is_switch(row, value))
        return strcmp(value, "yes") == 0;
    if (strcmp(row->name, "bind") == 0 &&
        (has_word(value, slice_of("*")) || has_word(value, slice_of("0.0.0.0"))))
        return true;
    return overrides && !option_adds_up(row);
}

/* Notes those words of `before`, and those that were noted earlier, which the value does not have. */
static void note_replaced(char **noted, const char *before, const char *value)
{
    const char *lists[] = {*noted != NULL ? *noted : "", before};
    char lost[OPTION_VALUE_MAX] = "";
    struct slice word;

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        for (struct slice text = slice_of(lists[i]); keep_word_next(&text, &word);) {
            if (!has_word(value, word))
                (void)add_word(lost, word);
        }
    }
    free(*noted);
    *noted = lost[0] != '\0' ? strdup(lost) : NULL;
}

void option_list_line(struct options *o, const struct option_row *row, char value[OPTION_VALUE_MAX],
                      bool overrides)
{
    const char *before = *(char **)option_field(o, row);
    char **noted = &o->replaced[row - option_rows];

    if (value[0] == '\0' || o->given[row - option_rows] == OPTION_DEFAULT ||
        loses_nothing(row, before, value, overrides)) {
        free(*noted);
        *noted = NULL;
        return;
    }
    if (option_adds_up(row) && !overrides && before[0] != '\0' && !is_switch(row, before) &&
        !is_switch(row, value))
        add_up(row, before, value);
    note_replaced(noted, before, value);
}
