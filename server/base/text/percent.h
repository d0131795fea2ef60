/* percent.h - the escapes of URLs, such as %3A. memcached uses them for keys, too. */
#ifndef CORRAL_PERCENT_H
#define CORRAL_PERCENT_H

#include "protocol/bytes.h"

/* Returns true for letters, digits and -._~, which need no escape. */
bool percent_is_unreserved(uint8_t c);
/* Escapes all other bytes. Writes at most 3 * text.len bytes, and returns their number. */
size_t percent_encode(struct slice text, void *to);
/* Writes at most `room` bytes. A '%' that does not begin an escape stands for itself. */
struct slice percent_decode(struct slice text, void *to, size_t room);

#endif
