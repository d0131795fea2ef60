/* old_values.h - says of which keys a request reads the old string, so that they are loaded first.
 *
 * This follows from the command's row. A command for strings, or for keys of any type, reads all its keys,
 * unless the row shows that it only overwrites or deletes them, or changes a TTL or a lease. So a new command
 * loads its keys unless it is listed as an exception. */
#ifndef CORRAL_ORIGIN_OLD_VALUES_H
#define CORRAL_ORIGIN_OLD_VALUES_H

#include "server/core/command.h"
#include "server/core/exec.h"

enum old_value_need {
    NEEDS_NO_VALUE,
    /* TTL and its relatives describe the cached copy. If the key cannot be loaded, there is none. */
    NEEDS_EXPIRY,
    /* The handler calls origins_instead() for each key that it misses, so it can also use a value that is not
     * in the store. Scripts count, too, but each of their commands has a need of its own. */
    NEEDS_ANY_VALUE,
    /* The handler only looks into the store, for example that of INCR. Another client could remove the
     * loaded value before the handler sees it. So it must call old_value_is_gone(), or else run alone. */
    NEEDS_STORED_VALUE,
};

struct old_values {
    enum old_value_need need;
    struct key_words keys;
    bool is_checked; /* the handler calls old_value_is_gone() */
};
/* The number of words must be correct already. */
struct old_values old_values_of(const struct exec *x, const struct command *command,
                                const struct request *rq);

/* Finds the key in this word of a request. Returns false if the word is not a valid key. */
bool old_values_key(const struct exec *x, const struct command *command, const struct request *rq,
                    uint32_t word, uint8_t room[COMMAND_KEY_ROOM], struct key *key);

/* Returns true if a handler can use an item with this state as it is. */
bool old_value_is_settled(const struct exec *x, enum old_value_need need, uint8_t state);

bool old_value_is_gone_slow(struct exec *x, struct store_edit *edit);
/* Call it right after the edit has begun. If the key has been removed since it was loaded, ends the edit and
 * returns true. The handler must then return, and the request begins again. */
static inline bool old_value_is_gone(struct exec *x, struct store_edit *edit)
{
    return __builtin_expect(x->origin_findings != NULL, 0) && old_value_is_gone_slow(x, edit);
}

#endif
