#include "server/pack/dictionaries.h"

#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

uint32_t prefix_hash(struct slice key, unsigned depth)
{
    enum { PREFIX_LEN_MAX = 64 }; /* a longer prefix is cut, so that a long key takes no more time */
    const uint8_t *end = key.data, *last = key.data + (key.len < PREFIX_LEN_MAX ? key.len : PREFIX_LEN_MAX),
                  *colon;

    while (depth-- > 0 && end < last && (colon = memchr(end, ':', (size_t)(last - end))) != NULL)
        end = colon + 1;
    return (uint32_t)XXH3_64bits(key.data, (size_t)(end - key.data));
}

bool dictionaries_have(const struct dictionaries *d, unsigned number)
{
    if (d->common != NULL && dictionary_number(d->common) == number)
        return true;
    for (unsigned i = 0; i < d->own_len; i++)
        if (dictionary_number(d->own[i]) == number)
            return true;
    return false;
}
