#include "server/pack/pack_buffer.h"

#include <stdatomic.h>

#include "server/base/check.h"
#include "server/base/pages.h"

static _Atomic uint64_t all_used;

bool pack_buffer_init(struct pack_buffer *b, size_t capacity)
{
    *b = (struct pack_buffer){.data = pages_reserve(capacity), .capacity = capacity};
    return b->data != NULL;
}

void pack_buffer_destroy(struct pack_buffer *b)
{
    atomic_fetch_sub_explicit(&all_used, b->used, memory_order_relaxed);
    pages_release(b->data, b->capacity);
    *b = (struct pack_buffer){0};
}

uint8_t *pack_buffer_use(struct pack_buffer *b, size_t len)
{
    if (len > b->used) {
        CHECK(len <= b->capacity);
        atomic_fetch_add_explicit(&all_used, len - b->used, memory_order_relaxed);
        b->used = len;
    }
    return b->data;
}

uint64_t pack_buffers_bytes(void)
{
    return atomic_load_explicit(&all_used, memory_order_relaxed);
}
