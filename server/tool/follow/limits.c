#include "server/tool/follow/limits.h"

#include <stdio.h>

#include "server/groups/age_limits.h"
#include "server/options/options.h"

enum {
    AGE_MIN_MS = 1000, /* the command reports at most five times a second */
    PREFIX_MAX = 63,   /* what a node accepts */
};

/* Returns true if `words` has the word. */
static bool has_word(const char *words, struct slice word)
{
    struct slice one;

    while ((one = list_word(&words)).len > 0 && !slice_equals(one, word))
        ;
    return one.len > 0;
}

static void append(char text[LIMIT_MAX], const char *between, const char *more)
{
    size_t len = strlen(text);

    snprintf(text + len, LIMIT_MAX - len, "%s%s", between, more);
}

/* Returns NULL, or why a node would refuse the prefix. */
static const char *check_prefix(const char *prefix)
{
    if (strpbrk(prefix, ";*") != NULL)
        return "with --max-age, the beginning of a key must not contain a semicolon or a *";
    if (strlen(prefix) > PREFIX_MAX)
        return "with --max-age, the beginning of a key has 63 bytes at most. Give your keys a shorter prefix";
    return NULL;
}

const char *limit_read(struct limit *limit, const char *name, const char *age, const struct rule_keys *keys)
{
    const struct rule *rules = keys->rules;
    const char *wrong, *prefixes;

    *limit = (struct limit){.max_age_ms = followed_read_age(slice_of(age), AGE_MIN_MS)};
    if (limit->max_age_ms == 0)
        return "--max-age is a time from 1s to 24h, for example 10s";
    if (name[0] == '\0' || strlen(name) > LIMIT_NAME_MAX ||
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.") != strlen(name))
        return "the nodes need a short name for this database: add --name with up to 40 letters and digits";
    strcpy(limit->name, name);
    if (keys->db != 0)
        snprintf(limit->entry, LIMIT_MAX, "%s db:%u %s", name, keys->db, age);
    else
        snprintf(limit->entry, LIMIT_MAX, "%s %s", name, age);
    prefixes = limit->entry + strlen(limit->entry);
    for (size_t i = 0; i < keys->len; i++) {
        for (unsigned j = 0; j < rules[i].len; j++) {
            const struct name_form *form = &rules[i].forms[j];

            for (unsigned k = 0; k < form->prefixes_len; k++) {
                if ((wrong = check_prefix(form->prefixes[k])) != NULL)
                    return wrong;
                if (!has_word(prefixes, slice_of(form->prefixes[k])))
                    append(limit->entry, " ", form->prefixes[k]);
            }
        }
    }
    return strlen(limit->entry) < OPTION_VALUE_MAX ? NULL : "there are too many kinds of keys for --max-age";
}

static bool has_all_words(const char *words, const char *wanted)
{
    struct slice word;

    while ((word = list_word(&wanted)).len > 0 && has_word(words, word))
        ;
    return word.len == 0;
}

/* Moves *entry to its prefixes. Returns its time, and sets its database. */
static int64_t read_head(const char **entry, struct slice *db)
{
    struct slice word;

    list_word(entry);
    word = list_word(entry);
    *db = slice_of("db:0");
    if (slice_begins_with(word, slice_of("db:"))) {
        *db = word;
        word = list_word(entry);
    }
    return followed_read_age(word, 1);
}

static enum limit_found compare(const char *a, const char *b)
{
    struct slice db_a, db_b;
    bool same_age = read_head(&a, &db_a) == read_head(&b, &db_b);

    if (!slice_equals(db_a, db_b) || !has_all_words(a, b) || !has_all_words(b, a))
        return LIMIT_OTHER_KEYS;
    return same_age ? LIMIT_SAME : LIMIT_OTHER_AGE;
}

enum limit_found limit_put(const struct limit *limit, const char *before, char after[LIMIT_MAX])
{
    char copy[LIMIT_MAX], *rest = copy, *entry;
    enum limit_found found = LIMIT_NONE;

    snprintf(copy, sizeof copy, "%s", before);
    after[0] = '\0';
    while ((entry = strsep(&rest, ";")) != NULL) {
        const char *rest_of_it = entry;
        struct slice name = list_word(&rest_of_it);

        if (slice_equals(name, slice_of(limit->name)))
            found = compare(entry, limit->entry);
        else if (name.len > 0)
            append(after, after[0] != '\0' ? "; " : "", (const char *)name.data);
    }
    append(after, after[0] != '\0' ? "; " : "", limit->entry);
    return found;
}
