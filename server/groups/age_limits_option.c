#include "server/groups/age_limits_option.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "server/base/text/duration.h"

enum {
    AGE_MIN_MS = 100,
    AGE_MAX_MS = 24 * 3600 * 1000,
};

static void set_bit(uint64_t bits[4], uint8_t bit)
{
    bits[bit / 64] |= UINT64_C(1) << (bit % 64);
}

__attribute__((format(printf, 2, 3))) static bool refuse(char why[FOLLOWED_ERROR_MAX], const char *format,
                                                         ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(why, FOLLOWED_ERROR_MAX, format, args);
    va_end(args);
    return false;
}

#define TEXT(word) (int)((word).len < 80 ? (word).len : 80), (const char *)(word).data

int64_t followed_read_age(struct slice word, int64_t min_ms)
{
    char text[96];
    int64_t ms;

    snprintf(text, sizeof text, "%.*s", TEXT(word));
    if (strcspn(text, " ") != word.len || !duration_read(text, true, &ms)) /* spaces separate the words */
        return 0;
    return ms >= min_ms && ms <= AGE_MAX_MS ? ms : 0;
}

static bool read_prefixes(const char **text, const struct wish *wish, unsigned number, struct rules *r,
                          char why[FOLLOWED_ERROR_MAX])
{
    unsigned before = r->len;
    struct slice word;

    while ((word = list_word(text)).len > 0) {
        if (word.len > PREFIX_MAX)
            return refuse(why, "'%.*s' is too long: a prefix has %d bytes at most", TEXT(word), PREFIX_MAX);
        if (memchr(word.data, '*', word.len) != NULL)
            return refuse(why, "write only the beginning of the keys, without *, instead of '%.*s'",
                          TEXT(word));
        set_bit(r->first, word.data[0]);
        set_bit(r->dbs, wish->db);
        /* the limits are found later, so this is only the number of the wish */
        r->rules[r->len++] = (struct rule){word, (struct limit *)(uintptr_t)number, wish->db};
    }
    return r->len > before ||
           refuse(why, "say how the keys begin, for example: %s 10s product: page:", wish->name);
}

/* Returns false if the word is not db:<number>. This is the store's number, see follow_apply(). */
static bool read_db(struct slice word, uint8_t *db)
{
    int64_t number;

    if (!slice_begins_with(word, slice_of("db:")) ||
        !slice_to_i64((struct slice){word.data + 3, word.len - 3}, &number) || number < 0 ||
        number > UINT8_MAX)
        return false;
    *db = (uint8_t)number;
    return true;
}

/* Reads all rules. `db` is for those that name no database. Returns false if there is a mistake. */
static bool read_wishes(const char *text, uint8_t db, struct wish wishes[FOLLOWED_MAX], unsigned *len,
                        struct rules *r, char why[FOLLOWED_ERROR_MAX])
{
    for (*len = 0; *text != '\0'; text += *text == ';') {
        struct slice name = list_word(&text), age;
        struct wish *w = &wishes[*len];

        if (name.len == 0)
            continue;
        if (*len == FOLLOWED_MAX)
            return refuse(why, "there can be %d names at most", FOLLOWED_MAX);
        if (!copy_word(w->name, name))
            return refuse(why, "'%.*s' cannot be a name: use up to %d letters and digits", TEXT(name),
                          FOLLOWED_NAME_MAX);
        for (unsigned i = 0; i < *len; i++)
            if (strcmp(wishes[i].name, w->name) == 0)
                return refuse(why, "'%s' has two rules: write all its prefixes into one", w->name);
        age = list_word(&text);
        w->db = db;
        if ((w->names_db = read_db(age, &w->db)))
            age = list_word(&text);
        if ((w->max_age_ms = followed_read_age(age, AGE_MIN_MS)) == 0)
            return refuse(why,
                          "the limit of %s must be a time from 100ms to 24h, for example 10s, not '%.*s'",
                          w->name, TEXT(age));
        w->prefixes = text;
        if (!read_prefixes(&text, w, *len, r, why))
            return false;
        (*len)++;
    }
    return true;
}

struct rules *age_limits_parse(const char *text, uint8_t db, struct wish wishes[FOLLOWED_MAX], unsigned *len,
                               char why[FOLLOWED_ERROR_MAX])
{
    size_t size = strlen(text) + 1, most = size / 2 + 1;
    struct rules *r = calloc(1, sizeof *r + most * sizeof r->rules[0] + size);
    char *copy;

    if (r == NULL) {
        refuse(why, "there is not enough memory");
        return NULL;
    }
    copy = memcpy(&r->rules[most], text, size);
    if (read_wishes(copy, db, wishes, len, r, why))
        return r;
    free(r);
    return NULL;
}
