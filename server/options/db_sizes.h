/* db_sizes.h - reads the options that give databases a size, such as db-maxmemory. */
#ifndef CORRAL_DB_SIZES_H
#define CORRAL_DB_SIZES_H

#include "server/options/keep_words.h"

/* Reads words such as 1:30% and 2:500mb. A percentage is a part of `whole`. If a database is named twice, the
 * last word counts. The others get 0. Returns false if a word is wrong, or names no database below
 * `databases`. */
bool db_sizes_read(const char *text, int databases, uint64_t whole, uint64_t bytes[KEEP_DATABASES_MAX]);

#endif
