/* key_predictor.h - predicts which undeclared keys a script will use next.
 *
 * Most scripts with many keys loop over a *list*, such as ARGV or the reply of SMEMBERS, and put each element
 * between a fixed prefix and suffix. The predictor finds such *patterns* in the names of the keys. Like the
 * read-ahead of a file system, it looks only twice as far ahead as the script has followed the pattern. So
 * wrong guesses cost at most a small multiple of the script's own work.
 *
 * A predictor belongs to one run of a script. If memory is short, it predicts less. */
#ifndef CORRAL_KEY_PREDICTOR_H
#define CORRAL_KEY_PREDICTOR_H

#include "protocol/bytes.h"

enum {
    PREDICTED_NAME_MAX = 512,
    PREDICTED_KEYS_MAX = 8192,
};

struct key_predictor;

/* The lists may use `bytes_max`. Returns NULL if memory is short. */
struct key_predictor *key_predictor_new(size_t bytes_max);
void key_predictor_free(struct key_predictor **predictor);

/* Both copy a list. That of a RESP reply has all its strings, also those in nested arrays. */
void key_predictor_add_words(struct key_predictor *predictor, const struct slice *words, size_t len);
void key_predictor_add_reply(struct key_predictor *predictor, struct slice reply);
/* Returns true if all strings of the reply are in some list already. */
bool key_predictor_knows(struct key_predictor *predictor, struct slice reply);

/* The script uses this key. The next two functions continue from here. */
void key_predictor_observe(struct key_predictor *predictor, struct slice name);
/* Returns for how many elements the script has followed the pattern of this key, or 0 if it has none. */
uint32_t key_predictor_streak(const struct key_predictor *predictor);
/* Visits the keys that are likely to follow, in their order, until `visit` returns false. */
void key_predictor_each(const struct key_predictor *predictor, bool (*visit)(void *arg, struct slice name),
                        void *arg);

#endif
