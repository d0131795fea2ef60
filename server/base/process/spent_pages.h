/* spent_pages.h - returns the pages of a large buffer to the kernel while its bytes are copied elsewhere, so
 * that a value and its copy together need little more memory than one of them.
 *
 * The buffer must come from malloc(), and its owner must not need the bytes again. They become zeros. */
#ifndef CORRAL_SPENT_PAGES_H
#define CORRAL_SPENT_PAGES_H

#include "protocol/bytes.h"

enum { SPENT_BUFFER_MIN = 4 << 20 };

struct spent_pages;

/* Returns NULL if the buffer is shorter than SPENT_BUFFER_MIN, or if memory is short. The other functions
 * accept NULL, and then return no pages. */
struct spent_pages *spent_pages_new(struct slice buffer);
void spent_pages_free(struct spent_pages **pages);
/* Notes that these bytes of the buffer will not be read again. The pieces may come in any order, but must
 * not overlap. Pages are returned when all their bytes were noted. */
void spent_pages_add(struct spent_pages *pages, struct slice piece);
/* Like memcpy(), and notes the bytes. */
void spent_pages_copy(struct spent_pages *pages, uint8_t *to, struct slice piece);

/* Like memset() with 0, for the target of a copy. If it is large, it uses memory only as it is written. */
void spent_pages_zero(uint8_t *bytes, size_t len);

#endif
