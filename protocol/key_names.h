/* key_names.h - the names of keys in messages between nodes: the database (1 byte), the length (2), the name.
 */
#ifndef CORRAL_KEY_NAMES_H
#define CORRAL_KEY_NAMES_H

#include "protocol/bytes.h"

enum { KEY_NAME_HEAD = 3, KEY_NAME_MAX = 32767 /* the same as STORE_KEY_MAX */ };

/* Writes a name into KEY_NAME_HEAD + name.len bytes. Returns the end. */
static inline uint8_t *key_name_put(uint8_t *to, uint8_t db, struct slice name)
{
    to[0] = db;
    to = number_put(to + 1, name.len, 2);
    if (name.len > 0)
        memcpy(to, name.data, name.len);
    return to + name.len;
}

/* Removes the first name from a list. Returns false if the list does not begin with a complete name. */
bool key_name_cut(struct slice *list, uint8_t *db, struct slice *name);

#endif
