/* value.h - reads whole values without a lock, for commands that do more than send them.
 *
 * Items that RESP commands must not see (arguments.h says which) look like missing keys. */
#ifndef CORRAL_COMMAND_VALUE_H
#define CORRAL_COMMAND_VALUE_H

#include "server/command/arguments.h"

enum value_found {
    VALUE_MISSING,
    VALUE_FOUND,
    VALUE_REFUSED,  /* the key holds no string, and the error was sent */
    VALUE_NO_MEMORY /* there is no memory for a copy of the value */
};

/* Like exec_peek(). But if the key has no value here, returns the one that its origin has given to this
 * request without storing it. */
enum peek_status value_peek(struct exec *x, const struct key *key, struct store_peek *peek);

/* Passes the value of a key to `visit`, and counts a hit or a miss. A writer may change the value at the same
 * time. So the visitor must read it only with the functions of base/racy.h, and may be called again from the
 * start. Its results are valid only if value_visit() returns VALUE_FOUND. */
typedef void value_visitor(void *arg, struct slice value);
enum value_found value_visit(struct exec *x, const struct key *key, value_visitor *visit, void *arg);

/* A value that cannot change until value_release(), because it is pinned or copied. */
struct held_value {
    struct slice value; /* empty if the key has no value */
    struct blob *blob;
};
/* Finds the value of a key and keeps it. Counts a hit or a miss. */
enum value_found value_hold(struct exec *x, const struct key *key, struct held_value *held);
void value_release(struct held_value *held); /* also accepts a struct that is all zero */

/* Replies with the value of a key as a bulk string, or with null. Counts a keyspace hit or miss. Returns true
 * on a hit. */
bool reply_value_of(struct exec *x, const struct key *key);

/* Replies with the value of an open edit as a bulk string. A large value is pinned and not copied, because
 * copying would keep the shard locked for long. */
void reply_edited(struct exec *x, const struct store_edit *edit);

/* Returns the value that an edit has found. The slice is empty if there is no value that RESP commands may
 * see. */
static inline struct slice edit_value(const struct store_edit *edit)
{
    return edit_shows(edit) ? store_edit_value(edit) : (struct slice){NULL, 0};
}

/* Returns true if a value may become `offset` + `len` bytes long. Returns false, and replies with an error,
 * if this exceeds proto-max-bulk-len. */
bool value_length_ok(struct exec *x, uint64_t offset, uint64_t len);

#endif
