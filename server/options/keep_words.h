/* keep_words.h - reads the words of the option `keep`. */
#ifndef CORRAL_KEEP_WORDS_H
#define CORRAL_KEEP_WORDS_H

#include "protocol/bytes.h"

enum { KEEP_DATABASES_MAX = 256 };
enum keep_word { KEEP_DATABASE, KEEP_PREFIX, KEEP_WRONG };

/* Reads "db:3" or "session:*". Sets *db, or the length of the prefix. The word must not be empty. */
enum keep_word keep_word_read(struct slice word, unsigned *db, size_t *len);
/* Removes the next word from the text. Only spaces separate words. Returns false if there is none. */
bool keep_word_next(struct slice *text, struct slice *word);
/* Returns true if this value of the option names the key. */
bool keep_words_name(const char *keep, unsigned db, struct slice key);

#endif
