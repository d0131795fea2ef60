/* no_compression.c - replaces compress.c if ./configure has found no zstd. Then files are written plain, and
 * compressed ones are refused. The Makefile chooses the file. */
#include "server/base/check.h"
#include "server/base/disk/compress.h"

const char *compress_missing(void)
{
    return "it is compressed, and this program was built without zstd (libzstd-dev)";
}

struct compressor *compressor_new(void)
{
    return NULL;
}

void compressor_free(struct compressor **compressor)
{
    *compressor = NULL;
}

void compressor_restart(struct compressor *compressor)
{
    (void)compressor;
    CHECK_UNREACHABLE();
}

bool compressor_next(struct compressor *compressor, struct compressor_input *input, struct slice *piece)
{
    (void)compressor, (void)input, (void)piece;
    CHECK_UNREACHABLE();
}

struct decompressor *decompressor_new(void)
{
    return NULL;
}

void decompressor_free(struct decompressor **decompressor)
{
    *decompressor = NULL;
}

void decompressor_restart(struct decompressor *decompressor)
{
    (void)decompressor;
    CHECK_UNREACHABLE();
}

bool decompressor_run(struct decompressor *decompressor, struct slice block, size_t most, struct slice *plain)
{
    (void)decompressor, (void)block, (void)most, (void)plain;
    CHECK_UNREACHABLE();
}

size_t decompressor_plain_max(void)
{
    return 0;
}
