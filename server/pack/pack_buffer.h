/* pack_buffer.h - room for the longest value, which takes memory only as far as values have filled it.
 *
 * Each thread and each shard needs such buffers, but most nodes have only short values. With malloc(), all
 * bytes would count as used, and the node would evict items for them. */
#ifndef CORRAL_PACK_BUFFER_H
#define CORRAL_PACK_BUFFER_H

#include <stddef.h>
#include <stdint.h>

struct pack_buffer {
    uint8_t *data;
    size_t capacity, used;
};

bool pack_buffer_init(struct pack_buffer *buffer, size_t capacity); /* false: not enough memory */
void pack_buffer_destroy(struct pack_buffer *buffer);               /* it may be all zeros */
/* Returns `data`, of which the caller may write `len` bytes. */
uint8_t *pack_buffer_use(struct pack_buffer *buffer, size_t len);
/* Returns the memory that all buffers of the process use. */
uint64_t pack_buffers_bytes(void);

#endif
