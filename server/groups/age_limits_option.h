/* age_limits_option.h - parses the option max-age into the rules that age_limits.c uses. */
#ifndef CORRAL_AGE_LIMITS_OPTION_H
#define CORRAL_AGE_LIMITS_OPTION_H

#include <string.h>

#include "server/groups/age_limits.h"

enum {
    PREFIX_MAX = 63, /* bytes of a prefix */
};

struct rule {
    struct slice prefix;
    struct limit *limit;
    uint8_t db;
};

/* Rules never change. If the option is set again, the old ones stay in memory, because readers use them
 * without a lock. */
struct rules {
    struct rules *older;
    uint64_t dbs[4];   /* one bit for each database that has a rule */
    uint64_t first[4]; /* one bit for each byte with which a prefix begins */
    unsigned len;
    struct rule rules[];
};

/* One rule of the option, and the limit with this name. */
struct wish {
    char name[FOLLOWED_NAME_MAX + 1];
    uint8_t db;
    bool names_db;
    int64_t max_age_ms;
    const char *prefixes; /* in the copy of the text that the rules own */
    struct limit *limit;
};

/* Writes a short word that contains only letters, digits and a few signs. Otherwise returns false. */
static inline bool copy_word(char to[FOLLOWED_NAME_MAX + 1], struct slice word)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/";

    if (word.len > FOLLOWED_NAME_MAX)
        return false;
    if (word.len > 0)
        memcpy(to, word.data, word.len);
    to[word.len] = '\0';
    return strspn(to, allowed) == word.len;
}

/* Parses the text of the option. `db` is the database of the limits that name none. Fills in `*len` wishes,
 * and returns their rules, which the caller frees. The field `limit` of each rule is only the index of its
 * wish. If the text is invalid or memory is short, returns NULL and writes the reason to `why`. */
struct rules *age_limits_parse(const char *text, uint8_t db, struct wish wishes[FOLLOWED_MAX], unsigned *len,
                               char why[FOLLOWED_ERROR_MAX]);

#endif
