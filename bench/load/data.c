/* data.c - calculates keys and values from their numbers. */
#include "bench/load/data.h"

#include <stdlib.h>

enum {
    /* Number of different values of letters: few enough that all of them stay in the L2 cache. */
    WINDOW_BITS = 18,
    WINDOWS = 1 << WINDOW_BITS,
    /* The other texts are so long that a server's dictionary contains hardly any of their records. */
    TEXT_BYTES = 4 << 20,
    START_BITS = 14,
    STARTS = 1 << START_BITS,
    RECORD_MAX = 1024
};

struct load_data {
    uint32_t keys;
    uint32_t key_size;
    uint32_t value_size;
    uint32_t digits; /* number of bytes at the end of a key that its number may need */
    uint8_t key[LOAD_KEY_SIZE_MAX];
    enum text_kind kind;
    uint32_t starts[STARTS]; /* where the values begin, unless they are letters */
    uint8_t text[];
};

static uint32_t digits_of(uint32_t number)
{
    uint32_t digits = 1;

    while (number >= 10) {
        number /= 10;
        digits++;
    }
    return digits;
}

bool load_data_key_fits(uint32_t keys, uint32_t key_size)
{
    return key_size >= digits_of(keys > 0 ? keys - 1 : 0) && key_size <= LOAD_KEY_SIZE_MAX;
}

/* A value of JSON or HTML begins with a record. */
static void choose_starts(struct load_data *d)
{
    for (uint32_t i = 0; i < STARTS; i++) {
        const uint8_t *at = d->text + (size_t)i * (TEXT_BYTES / STARTS);
        const uint8_t *end = d->kind == TEXT_RANDOM ? NULL : memchr(at, '\n', RECORD_MAX);

        d->starts[i] = (uint32_t)((end != NULL ? end + 1 : at) - d->text);
    }
}

struct load_data *load_data_new(const char *prefix, uint32_t keys, uint32_t key_size, uint32_t value_size,
                                enum text_kind kind)
{
    size_t text_len = (size_t)(kind == TEXT_LETTERS ? WINDOWS : TEXT_BYTES + RECORD_MAX) + value_size;
    struct load_data *d = malloc(sizeof *d + text_len);
    size_t prefix_len = strlen(prefix);

    if (d == NULL)
        return NULL;
    d->keys = keys;
    d->key_size = key_size;
    d->value_size = value_size;
    d->digits = digits_of(keys > 0 ? keys - 1 : 0);
    memset(d->key, '0', sizeof d->key);
    if (prefix_len > key_size - d->digits)
        prefix_len = key_size - d->digits;
    memcpy(d->key, prefix, prefix_len);
    d->kind = kind;
    text_write(kind, d->text, text_len);
    if (kind != TEXT_LETTERS)
        choose_starts(d);
    return d;
}

void load_data_free(struct load_data **d)
{
    free(*d);
    *d = NULL;
}

uint32_t load_data_key_size(const struct load_data *d)
{
    return d->key_size;
}

uint32_t load_data_value_size(const struct load_data *d)
{
    return d->value_size;
}

uint8_t *load_data_put_key(const struct load_data *d, uint32_t id, uint8_t *to)
{
    uint8_t *end = to + d->key_size;
    uint8_t *at = end;

    memcpy(to, d->key, d->key_size);
    do {
        *--at = (uint8_t)('0' + id % 10);
        id /= 10;
    } while (id > 0);
    return end;
}

bool load_data_id_of(const struct load_data *d, struct slice key, uint32_t *id)
{
    uint64_t number = 0;
    size_t fixed = d->key_size - d->digits;

    if (key.len != d->key_size || memcmp(key.data, d->key, fixed) != 0)
        return false;
    for (size_t i = fixed; i < key.len; i++) {
        if (key.data[i] < '0' || key.data[i] > '9')
            return false;
        number = number * 10 + (uint64_t)(key.data[i] - '0');
    }
    if (number >= d->keys)
        return false;
    *id = (uint32_t)number;
    return true;
}

const uint8_t *load_data_value(const struct load_data *d, uint32_t id)
{
    /* The values of neighbouring numbers are at distant places, so confusing two keys is noticed. */
    uint32_t spread = id * UINT32_C(2654435769);

    return d->text +
           (d->kind == TEXT_LETTERS ? spread >> (32 - WINDOW_BITS) : d->starts[spread >> (32 - START_BITS)]);
}
