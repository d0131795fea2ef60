/* fuzz_compress.c - any bytes are decompressed or refused, and they come back after compression. */
#include <errno.h>
#include <stdlib.h>

#include "server/base/disk/compress.h"
#include "tests/fuzz/target.h"

enum { PLAIN_MAX = 4 << 20 };

static void round_trip(struct compressor *c, struct decompressor *d, struct slice bytes)
{
    struct iovec part = {(void *)(uintptr_t)bytes.data, bytes.len};
    struct compressor_input input = {.parts = &part, .parts_len = 1};
    uint8_t *block = malloc(2 * bytes.len + 64);
    struct slice piece, plain;
    size_t len = 0;

    for (; !input.is_done; len += piece.len) {
        HOLDS(compressor_next(c, &input, &piece));
        memcpy(block + len, piece.data, piece.len);
    }
    HOLDS(decompressor_run(d, (struct slice){block, len}, bytes.len, &plain) && slice_equals(plain, bytes));
    free(block);
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct decompressor *d = decompressor_new();
    struct compressor *c = compressor_new();
    struct slice plain;

    if (c != NULL && d != NULL) {
        if (decompressor_run(d, (struct slice){in, len}, PLAIN_MAX, &plain))
            HOLDS(plain.len <= PLAIN_MAX);
        else
            HOLDS(errno == EBADMSG || errno == ENOMEM);
        decompressor_restart(d);
        round_trip(c, d, (struct slice){in, len / 2});
        round_trip(c, d, (struct slice){in, len});
    }
    compressor_free(&c);
    decompressor_free(&d);
    return 0;
}
