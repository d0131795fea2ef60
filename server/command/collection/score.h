/* score.h - reads and writes the scores of sorted sets as text, like redis.
 *
 * Scores are written as in redis 7.2: with the fewest digits that identify the double. */
#ifndef CORRAL_COMMAND_COLLECTION_SCORE_H
#define CORRAL_COMMAND_COLLECTION_SCORE_H

#include "server/core/exec.h"

enum { SCORE_TEXT_MAX = 32 };

/* Returns false if the word is not a number. */
bool score_read(struct slice word, double *score);
/* Reads a limit of a range. Sets *without if there is a "(" before the number: then the score itself is not
 * part of the range. */
bool score_read_bound(struct slice word, double *score, bool *without);
/* Writes the score into `text` and returns the length. */
size_t score_write(char text[SCORE_TEXT_MAX], double score);
void reply_score(struct exec *x, double score);

#endif
