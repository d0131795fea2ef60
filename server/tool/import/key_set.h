/* key_set.h - a set of names with their databases, in the order in which they were added. */
#ifndef CORRAL_TOOL_KEY_SET_H
#define CORRAL_TOOL_KEY_SET_H

#include "protocol/bytes.h"

/* An empty set is a null pointer. */
struct key_set;

/* Returns false if the set has the name already. Ends the program if there is not enough memory. */
bool key_set_add(struct key_set **set, int db, struct slice name);
/* Returns the oldest names, at most `most`, all of the same database. They are valid until they are
 * dropped. */
size_t key_set_oldest(const struct key_set *set, size_t most, int *db, struct slice *names);
/* Removes the oldest names. */
void key_set_drop(struct key_set **set, size_t len);
/* Moves all names to another set. */
void key_set_move(struct key_set **from, struct key_set **to);
void key_set_free(struct key_set **set);

#endif
