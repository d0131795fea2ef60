/* content_coding.h - decompresses the body of an HTTP answer, and checks that it is complete.
 * libcurl could decompress it, too, but does not notice if the compressed data ends too early. */
#ifndef CORRAL_ORIGIN_CONTENT_CODING_H
#define CORRAL_ORIGIN_CONTENT_CODING_H

#include "protocol/bytes.h"

enum content_coding { CODING_NONE, CODING_DEFLATE, CODING_ZSTD, CODING_BROTLI, CODING_UNSUPPORTED };

/* Returns the coding with this name from the header Content-Encoding. gzip counts as CODING_DEFLATE. Many
 * objects have an invalid name there, for example "utf-8", which gives CODING_NONE. */
enum content_coding content_coding_named(struct slice name);

enum decoded {
    DECODED,
    DECODED_CUT, /* the data ends too early */
    DECODED_DAMAGED,
    DECODED_TOO_LONG,
    DECODED_UNSUPPORTED,
    DECODED_NO_MEMORY,
};
/* Replaces the `*len` bytes at `*body`, which come from malloc(), by at most `max` decompressed ones. Changes
 * nothing if it fails. */
enum decoded content_decode(enum content_coding coding, uint8_t **body, size_t *len, size_t max);

#endif
