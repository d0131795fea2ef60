#include "server/base/process/spent_pages.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "server/base/check.h"

enum { BLOCK_BYTES = 64 * 1024 }; /* a multiple of the size of a page, on all machines */

struct spent_pages {
    struct slice buffer;
    uint32_t noted[]; /* bytes of each block */
};

struct spent_pages *spent_pages_new(struct slice buffer)
{
    struct spent_pages *pages;

    if (buffer.len < SPENT_BUFFER_MIN)
        return NULL;
    pages = calloc(1, sizeof *pages + (buffer.len / BLOCK_BYTES + 2) * sizeof pages->noted[0]);
    if (pages != NULL)
        pages->buffer = buffer;
    return pages;
}

void spent_pages_free(struct spent_pages **pages)
{
    free(*pages);
    *pages = NULL;
}

void spent_pages_add(struct spent_pages *pages, struct slice piece)
{
    uintptr_t at = (uintptr_t)piece.data, end = at + piece.len, first, last;

    if (pages == NULL)
        return;
    first = (uintptr_t)pages->buffer.data;
    last = first + pages->buffer.len;
    CHECK(at >= first && end <= last);
    while (at < end) {
        uintptr_t block = at - at % BLOCK_BYTES, next = block + BLOCK_BYTES < end ? block + BLOCK_BYTES : end;
        uint32_t *noted = &pages->noted[block / BLOCK_BYTES - first / BLOCK_BYTES];

        /* Untrusted pieces may overlap after all. Even then, no bytes outside of the buffer get lost. */
        if ((*noted += (uint32_t)(next - at)) == BLOCK_BYTES && block >= first && block + BLOCK_BYTES <= last)
            (void)madvise((void *)block, BLOCK_BYTES, MADV_DONTNEED);
        at = next;
    }
}

void spent_pages_copy(struct spent_pages *pages, uint8_t *to, struct slice piece)
{
    for (size_t at = 0, len; at < piece.len; at += len) {
        len = piece.len - at < BLOCK_BYTES ? piece.len - at : BLOCK_BYTES;
        memcpy(to + at, piece.data + at, len);
        spent_pages_add(pages, (struct slice){piece.data + at, len});
    }
}

void spent_pages_zero(uint8_t *bytes, size_t len)
{
    size_t before = -(uintptr_t)bytes % BLOCK_BYTES, blocks = (len - before) / BLOCK_BYTES * BLOCK_BYTES;

    if (len >= SPENT_BUFFER_MIN && madvise(bytes + before, blocks, MADV_DONTNEED) == 0) {
        memset(bytes, 0, before);
        memset(bytes + before + blocks, 0, len - before - blocks);
    } else {
        memset(bytes, 0, len);
    }
}
