/* share_key.h - what a LOCK says about one key (lock_share.h).
 *
 *   1 enum lock_key_flags   4 bytes that it adds   1 database   2 length   name
 *   with LOCK_KEY_HAS_INTENT also: 4 length   the intent (intents.h) */
#ifndef CORRAL_SHARE_KEY_H
#define CORRAL_SHARE_KEY_H

#include "protocol/key_names.h"

enum { SHARE_KEY_HEAD = 5, SHARE_INTENT_HEAD = 4 };

enum lock_key_flags {
    LOCK_KEY_WRITES = 1,
    LOCK_KEY_AT_HOME = 2, /* the coordinator thinks that this node serves the key's slot */
    LOCK_KEY_ADDS = 4,    /* these two are as in struct key_growth */
    LOCK_KEY_REPLACES = 8,
    LOCK_KEY_HAS_INTENT = 16,
    LOCK_KEY_IS_LEFT = 32 /* this node may have to execute the intent. It is sent with LOCK_KEY_AT_HOME */
};

struct share_key {
    struct slice bytes; /* all of the above */
    uint8_t flags, db;
    uint32_t adds;
    struct slice name, intent;
};

/* Returns false if there is no further key, or if it is incomplete. */
static inline bool share_key_cut(struct slice *keys, struct share_key *k)
{
    struct slice rest;

    if (keys->len < SHARE_KEY_HEAD)
        return false;
    k->flags = keys->data[0];
    k->adds = (uint32_t)number_get(keys->data + 1, 4);
    rest = (struct slice){keys->data + SHARE_KEY_HEAD, keys->len - SHARE_KEY_HEAD};
    if (!key_name_cut(&rest, &k->db, &k->name))
        return false;
    k->intent = (struct slice){rest.data, 0};
    if (k->flags & LOCK_KEY_HAS_INTENT) {
        if (rest.len < SHARE_INTENT_HEAD || number_get(rest.data, 4) > rest.len - SHARE_INTENT_HEAD)
            return false;
        k->intent = (struct slice){rest.data + SHARE_INTENT_HEAD, number_get(rest.data, 4)};
    }
    k->bytes = (struct slice){keys->data, (size_t)(k->intent.data + k->intent.len - keys->data)};
    *keys = (struct slice){keys->data + k->bytes.len, keys->len - k->bytes.len};
    return true;
}

#endif
