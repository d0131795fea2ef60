#include "server/origin/http/content_coding.h"

#include <limits.h>
#include <stdlib.h>

#define ZLIB_CONST
#include <brotli/decode.h>
#include <zlib.h>
#include <zstd.h>

enum content_coding content_coding_named(struct slice name)
{
    if (slice_is(name, "gzip") || slice_is(name, "x-gzip") || slice_is(name, "deflate"))
        return CODING_DEFLATE;
    if (slice_is(name, "zstd"))
        return CODING_ZSTD;
    if (slice_is(name, "br"))
        return CODING_BROTLI;
    return slice_is(name, "compress") || slice_is(name, "x-compress") ? CODING_UNSUPPORTED : CODING_NONE;
}

/* The decompressed bytes. */
struct plain {
    uint8_t *data;
    size_t len, room, max;
};

/* Makes room for at least one more byte. Returns DECODED if it could. */
static enum decoded make_room(struct plain *p)
{
    enum { FIRST = 16 * 1024 };
    size_t room = p->room * 2 + FIRST <= p->max ? p->room * 2 + FIRST : p->max + 1;
    uint8_t *data;

    if (p->len > p->max)
        return DECODED_TOO_LONG;
    if (p->len < p->room)
        return DECODED;
    if ((data = realloc(p->data, room)) == NULL)
        return DECODED_NO_MEMORY;
    p->data = data;
    p->room = room;
    return DECODED;
}

/* ---- gzip and deflate ---- */

static bool begins_gzip(const uint8_t *data, size_t len)
{
    return len > 0 && data[0] == 0x1f && (len == 1 || data[1] == 0x8b);
}

/* For "deflate", some servers leave out the header that RFC 9110 requires. */
static bool has_header(struct slice in)
{
    return begins_gzip(in.data, in.len) ||
           (in.len >= 2 && (in.data[0] & 0x0f) == Z_DEFLATED && (in.data[0] << 8 | in.data[1]) % 31 == 0);
}

static enum decoded inflate_all(z_stream *z, struct plain *p)
{
    enum decoded result;

    while ((result = make_room(p)) == DECODED) {
        int status;

        z->next_out = p->data + p->len;
        z->avail_out = p->room - p->len < UINT_MAX ? (unsigned)(p->room - p->len) : UINT_MAX;
        status = inflate(z, Z_NO_FLUSH);
        p->len = (size_t)(z->next_out - p->data);
        if (status == Z_STREAM_END && !begins_gzip(z->next_in, z->avail_in))
            return DECODED;
        if (status == Z_STREAM_END) /* a gzip file may have several members */
            status = inflateReset(z);
        if (status != Z_OK)
            return status == Z_BUF_ERROR   ? DECODED_CUT
                   : status == Z_MEM_ERROR ? DECODED_NO_MEMORY
                                           : DECODED_DAMAGED;
    }
    return result;
}

static enum decoded decode_deflate(struct slice in, struct plain *p)
{
    enum { ANY_HEADER = 32 };
    z_stream z = {.next_in = in.data, .avail_in = (unsigned)in.len};
    enum decoded result;

    if (inflateInit2(&z, has_header(in) ? MAX_WBITS + ANY_HEADER : -MAX_WBITS) != Z_OK)
        return DECODED_NO_MEMORY;
    result = inflate_all(&z, p);
    inflateEnd(&z);
    return result;
}

/* ---- zstd ---- */

static enum decoded read_frames(ZSTD_DCtx *context, ZSTD_inBuffer *in, struct plain *p)
{
    enum decoded result;

    while ((result = make_room(p)) == DECODED) {
        ZSTD_outBuffer out = {p->data, p->room, p->len};
        size_t wanted = ZSTD_decompressStream(context, &out, in);

        p->len = out.pos;
        if (ZSTD_isError(wanted))
            return DECODED_DAMAGED;
        if (in->pos == in->size && (wanted == 0 || out.pos < out.size))
            return wanted == 0 ? DECODED : DECODED_CUT;
    }
    return result;
}

static enum decoded decode_zstd(struct slice in, struct plain *p)
{
    ZSTD_inBuffer frames = {in.data, in.len, 0};
    ZSTD_DCtx *context;
    enum decoded result;

    if ((context = ZSTD_createDCtx()) == NULL)
        return DECODED_NO_MEMORY;
    result = read_frames(context, &frames, p);
    ZSTD_freeDCtx(context);
    return result;
}

/* ---- Brotli ---- */

static enum decoded decode_brotli(struct slice in, struct plain *p)
{
    BrotliDecoderResult status = BROTLI_DECODER_RESULT_NEEDS_MORE_OUTPUT;
    enum decoded result = DECODED;
    BrotliDecoderState *state;

    if ((state = BrotliDecoderCreateInstance(NULL, NULL, NULL)) == NULL)
        return DECODED_NO_MEMORY;
    while (status == BROTLI_DECODER_RESULT_NEEDS_MORE_OUTPUT && (result = make_room(p)) == DECODED) {
        size_t room = p->room - p->len;
        uint8_t *to = p->data + p->len;

        status = BrotliDecoderDecompressStream(state, &in.len, &in.data, &room, &to, NULL);
        p->len = p->room - room;
    }
    BrotliDecoderDestroyInstance(state);
    return status == BROTLI_DECODER_RESULT_ERROR              ? DECODED_DAMAGED
           : status == BROTLI_DECODER_RESULT_NEEDS_MORE_INPUT ? DECODED_CUT
                                                              : result;
}

/* ---- all codings ---- */

enum decoded content_decode(enum content_coding coding, uint8_t **body, size_t *len, size_t max)
{
    static enum decoded (*const decoders[CODING_UNSUPPORTED + 1])(struct slice, struct plain *) = {
        [CODING_DEFLATE] = decode_deflate,
        [CODING_ZSTD] = decode_zstd,
        [CODING_BROTLI] = decode_brotli,
    };
    struct plain plain = {.max = max};
    enum decoded result = DECODED_UNSUPPORTED;

    if (decoders[coding] != NULL)
        result = decoders[coding]((struct slice){*body, *len}, &plain);
    if (result == DECODED && plain.len > max)
        result = DECODED_TOO_LONG;
    if (result != DECODED) {
        free(plain.data);
        return result;
    }
    free(*body);
    *body = plain.data;
    *len = plain.len;
    return DECODED;
}
