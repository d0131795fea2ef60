/* scan_words.h - reads the arguments of SCAN, HSCAN, SSCAN and ZSCAN: the cursor and the options. */
#ifndef CORRAL_COMMAND_SCAN_WORDS_H
#define CORRAL_COMMAND_SCAN_WORDS_H

#include "server/core/exec.h"

struct scan_words {
    struct slice pattern, type; /* `type` is a name that TYPE returns */
    bool any_name, any_type;    /* the option was not given, or is "*" */
    bool bare;                  /* return members without their values or scores */
    size_t count;
};

/* Reads a cursor. Returns false if the word is not a valid cursor. */
bool read_cursor(struct slice word, uint64_t *cursor);
/* Reads the options from argument `from` on. TYPE is allowed only if `of_keys` is true. `bare` is the name of
 * the option that asks for members without values, or NULL if the command has no such option. Returns false,
 * and replies with an error, if an option is wrong. */
bool read_scan_words(struct exec *x, const struct request *rq, uint32_t from, bool of_keys, const char *bare,
                     struct scan_words *words);
static inline bool matches_everything(struct slice pattern)
{
    return pattern.len == 1 && pattern.data[0] == '*';
}

#endif
