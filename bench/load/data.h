/* data.h - the keys and values that corral-load uses.
 *
 * The number of a key decides everything. The text of the key is the prefix and the number in decimal, filled
 * with zeros to the wanted size. The value is a part of one fixed text (texts.h), and the number decides
 * where this part begins. So any process can check whether a value belongs to a key, even in pieces, and even
 * if another process has written the value. */
#ifndef CORRAL_BENCH_LOAD_DATA_H
#define CORRAL_BENCH_LOAD_DATA_H

#include "bench/load/texts.h"
#include "protocol/bytes.h"

enum { LOAD_KEY_SIZE_MAX = 250 }; /* memcached's limit, so all protocols can transport the key */

struct load_data;

/* Returns NULL if there is not enough memory. Check load_data_key_fits() first. */
struct load_data *load_data_new(const char *prefix, uint32_t keys, uint32_t key_size, uint32_t value_size,
                                enum text_kind kind);
void load_data_free(struct load_data **d);

/* Returns false if `key_size` is too short for `keys` different numbers. A prefix that is too long is cut. */
bool load_data_key_fits(uint32_t keys, uint32_t key_size);

uint32_t load_data_key_size(const struct load_data *d);
uint32_t load_data_value_size(const struct load_data *d);
/* Writes the key, which has key_size bytes, and returns the first byte behind it. */
uint8_t *load_data_put_key(const struct load_data *d, uint32_t id, uint8_t *to);
/* Finds the number of a key. Returns false if the text is not one of the keys. */
bool load_data_id_of(const struct load_data *d, struct slice key, uint32_t *id);
/* Returns value_size bytes, which are valid as long as d. */
const uint8_t *load_data_value(const struct load_data *d, uint32_t id);

#endif
