/* key_specs.h - finds out which arguments of a command are keys, and describes this like redis.
 *
 * It also contains functions for lists of words, which the tables use. */
#ifndef CORRAL_COMMAND_KEY_SPECS_H
#define CORRAL_COMMAND_KEY_SPECS_H

#include "server/core/exec.h"

/* ---- lists of words with blanks between them ---- */

size_t count_words(const char *list);
/* Replies with a set of simple strings. Each one begins with `before`. */
void reply_words(struct exec *x, const char *list, const char *before);
/* Compares two words and ignores upper and lower case. */
bool same_word(struct slice a, struct slice b);

/* ---- keys; `keys` is the text in command_notes.def ---- */

/* Describes where one group of keys begins and ends. */
struct key_spec {
    enum { BEGINS_AT, BEGINS_BEHIND, BEGINS_ANYWHERE } begins;
    struct slice word; /* the keys begin after this word; if its length is 0, their position is unknown */
    bool counted;      /* the argument at `first` is the number of keys that follow */
    int first, last, step;
    char flags[64];
    struct slice note; /* the explanation from redis; if its length is 0, there is none */
};
/* Reads the next description from `keys`. Returns false at the end. */
bool next_key_spec(const char **keys, struct key_spec *spec);
/* Finds the arguments of a request that are keys. This also works if the request has too few arguments. */
void key_spec_find(const struct key_spec *spec, const struct slice *argv, uint32_t argc, int64_t *first,
                   int64_t *last);
/* Returns how the request uses these keys. This can depend on the other arguments: SET reads the key only
 * with GET, and BITFIELD only reads it if all its operations are GETs. */
const char *key_spec_flags(const char *command, const struct key_spec *spec, const struct slice *argv,
                           uint32_t argc);

void reply_key_specs(struct exec *x, const char *keys);
/* Replies with the keys of a request, and with their use if `with_flags` is true. Returns the number of
 * keys. */
size_t reply_keys(struct exec *x, const char *command, const char *keys, const struct slice *argv,
                  uint32_t argc, bool with_flags);

#endif
