#include "server/tool/key_label.h"

#include <sodium.h>

#include "server/base/glob.h"
#include "server/options/keep_words.h"

enum { HASH_BYTES = 8 };
static const char HASH_LABEL[] = "sha256:";

static const char *shown, *keeps[2] = {"*", ""};
static bool has_hidden;

void key_labels_show(const char *pattern)
{
    shown = pattern;
}

void key_labels_hide_only(const char *keep, const char *other_keep)
{
    keeps[0] = keep;
    keeps[1] = other_keep;
}

static bool is_hidden(unsigned db, struct slice key)
{
    return (keep_words_name(keeps[0], db, key) || keep_words_name(keeps[1], db, key)) &&
           (shown == NULL || !glob_matches(slice_of(shown), key));
}

static const char *write_hash(struct slice key, char text[LOG_TEXT_MAX])
{
    uint8_t hash[crypto_hash_sha256_BYTES];

    crypto_hash_sha256(hash, key.data, key.len);
    sodium_bin2hex(stpcpy(text, HASH_LABEL), 2 * HASH_BYTES + 1, hash, HASH_BYTES);
    return text;
}

const char *key_label(unsigned db, struct slice key, char text[LOG_TEXT_MAX])
{
    if (!is_hidden(db, key))
        return escape_log(key, text, LOG_TEXT_MAX);
    has_hidden = true;
    return write_hash(key, text);
}

/* For example "NOPERM this user has no permissions to access the 'session:1' key". The end may be cut off. */
const char *key_error(unsigned db, struct slice key, const char *error, char text[LOG_TEXT_MAX])
{
    const char *quote = strstr(error, "access the '");

    if (quote == NULL || !is_hidden(db, key))
        return escape_log(slice_of(error), text, LOG_TEXT_MAX);
    escape_log((struct slice){(const uint8_t *)error, (size_t)(quote - error)}, text, LOG_TEXT_MAX / 2);
    return strcat(text, "access the key");
}

bool key_has_hash(struct slice key, const char *text)
{
    char hash[LOG_TEXT_MAX];

    return strncmp(text, HASH_LABEL, strlen(HASH_LABEL)) == 0 && strcmp(text, write_hash(key, hash)) == 0;
}

void key_labels_explain(void)
{
    if (has_hidden)
        fputs(
            "corral: kept keys may be credentials, so they are named by the beginning of their SHA-256 hash. "
            "--show-keys='*' prints the keys\n",
            stderr);
}
