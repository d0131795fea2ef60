#include "server/herd/prefix.h"

#include <xxhash.h>

enum kind { LETTER = 1, DIGIT, DELIMITER };

/* A table, because most of the time for a missing key was spent here. Letters are of any alphabet. */
static const uint8_t kinds[256] = {['0' ... '9'] = DIGIT,    ['A' ... 'Z'] = LETTER, ['a' ... 'z'] = LETTER,
                                   [0x80 ... 0xff] = LETTER, [':'] = DELIMITER,      ['/'] = DELIMITER,
                                   ['.'] = DELIMITER,        ['|'] = DELIMITER};

enum { PARTS_MAX = 3 };

size_t prefix_length(struct slice name)
{
    size_t i = 0, end;

    while (i < name.len && kinds[name.data[i]] != LETTER)
        i++;
    while (i < name.len && kinds[name.data[i]] != DELIMITER)
        i++;
    if (i == name.len)
        return 0;
    end = ++i;
    for (unsigned parts = 1; parts < PARTS_MAX && i < name.len && kinds[name.data[i]] != DIGIT; i++) {
        if (kinds[name.data[i]] == DELIMITER) {
            end = i + 1;
            parts++;
        }
    }
    return end;
}

struct prefix prefix_of(struct slice name, uint64_t seed)
{
    size_t len = prefix_length(name);

    return (struct prefix){XXH3_64bits_withSeed(name.data, len > 0 ? len : name.len, seed), len == 0};
}
