#include "server/origin/http/content_coding.h"

#include <limits.h>
#include <stdlib.h>

#include "config.h"
#include "server/base/process/library.h"

#ifdef CORRAL_ZLIB
#define ZLIB_CONST
#include <zlib.h>
#endif
#ifdef CORRAL_ZSTD
#include <zstd.h>
#endif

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

#define LIBRARY_FILE(file_name, list)                                                                        \
    {                                                                                                        \
        .name = (file_name), .need = (file_name), .functions = (list), .len = sizeof(list) / sizeof *(list)  \
    }

/* ---- gzip and deflate ---- */

#ifdef CORRAL_ZLIB
static struct {
    __typeof__(&inflateInit2_) begin;
    __typeof__(&inflate) run;
    __typeof__(&inflateReset) reset;
    __typeof__(&inflateEnd) end;
} zlib;

static bool load_zlib(void)
{
    static const struct loaded_function functions[] = {{"inflateInit2_", (void **)&zlib.begin},
                                                       {"inflate", (void **)&zlib.run},
                                                       {"inflateReset", (void **)&zlib.reset},
                                                       {"inflateEnd", (void **)&zlib.end}};
    static struct library_file file = LIBRARY_FILE("libz.so.1", functions);

    return library_missing(&file) == NULL;
}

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
        status = zlib.run(z, Z_NO_FLUSH);
        p->len = (size_t)(z->next_out - p->data);
        if (status == Z_STREAM_END && !begins_gzip(z->next_in, z->avail_in))
            return DECODED;
        if (status == Z_STREAM_END) /* a gzip file may have several members */
            status = zlib.reset(z);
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

    if (!load_zlib())
        return DECODED_UNSUPPORTED;
    if (zlib.begin(&z, has_header(in) ? MAX_WBITS + ANY_HEADER : -MAX_WBITS, ZLIB_VERSION, sizeof z) != Z_OK)
        return DECODED_NO_MEMORY;
    result = inflate_all(&z, p);
    zlib.end(&z);
    return result;
}
#endif

/* ---- zstd ---- */

#ifdef CORRAL_ZSTD
static struct {
    __typeof__(&ZSTD_createDCtx) begin;
    __typeof__(&ZSTD_decompressStream) run;
    __typeof__(&ZSTD_isError) is_error;
    __typeof__(&ZSTD_freeDCtx) end;
} zstd;

static bool load_zstd(void)
{
    static const struct loaded_function functions[] = {{"ZSTD_createDCtx", (void **)&zstd.begin},
                                                       {"ZSTD_decompressStream", (void **)&zstd.run},
                                                       {"ZSTD_isError", (void **)&zstd.is_error},
                                                       {"ZSTD_freeDCtx", (void **)&zstd.end}};
    static struct library_file file = LIBRARY_FILE("libzstd.so.1", functions);

    return library_missing(&file) == NULL;
}

static enum decoded read_frames(ZSTD_DCtx *context, ZSTD_inBuffer *in, struct plain *p)
{
    enum decoded result;

    while ((result = make_room(p)) == DECODED) {
        ZSTD_outBuffer out = {p->data, p->room, p->len};
        size_t wanted = zstd.run(context, &out, in);

        p->len = out.pos;
        if (zstd.is_error(wanted))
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

    if (!load_zstd())
        return DECODED_UNSUPPORTED;
    if ((context = zstd.begin()) == NULL)
        return DECODED_NO_MEMORY;
    result = read_frames(context, &frames, p);
    zstd.end(context);
    return result;
}
#endif

/* ---- Brotli ---- */

/* The declarations are those of <brotli/decode.h>, which the build does not need otherwise. */
enum brotli_result { BROTLI_ERROR, BROTLI_DONE, BROTLI_NEEDS_INPUT, BROTLI_NEEDS_ROOM };
static struct {
    void *(*begin)(void *allocate, void *release, void *arg);
    enum brotli_result (*run)(void *state, size_t *in_len, const uint8_t **in, size_t *out_len, uint8_t **out,
                              size_t *total);
    void (*end)(void *state);
} brotli;

static bool load_brotli(void)
{
    static const struct loaded_function functions[] = {
        {"BrotliDecoderCreateInstance", (void **)&brotli.begin},
        {"BrotliDecoderDecompressStream", (void **)&brotli.run},
        {"BrotliDecoderDestroyInstance", (void **)&brotli.end}};
    static struct library_file file = LIBRARY_FILE("libbrotlidec.so.1", functions);

    return library_missing(&file) == NULL;
}

static enum decoded decode_brotli(struct slice in, struct plain *p)
{
    enum brotli_result status = BROTLI_NEEDS_ROOM;
    enum decoded result = DECODED;
    void *state;

    if (!load_brotli())
        return DECODED_UNSUPPORTED;
    if ((state = brotli.begin(NULL, NULL, NULL)) == NULL)
        return DECODED_NO_MEMORY;
    while (status == BROTLI_NEEDS_ROOM && (result = make_room(p)) == DECODED) {
        size_t room = p->room - p->len;
        uint8_t *to = p->data + p->len;

        status = brotli.run(state, &in.len, &in.data, &room, &to, NULL);
        p->len = p->room - room;
    }
    brotli.end(state);
    return status == BROTLI_ERROR ? DECODED_DAMAGED : status == BROTLI_NEEDS_INPUT ? DECODED_CUT : result;
}

/* ---- all codings ---- */

enum decoded content_decode(enum content_coding coding, uint8_t **body, size_t *len, size_t max)
{
    static enum decoded (*const decoders[CODING_UNSUPPORTED + 1])(struct slice, struct plain *) = {
#ifdef CORRAL_ZLIB
        [CODING_DEFLATE] = decode_deflate,
#endif
#ifdef CORRAL_ZSTD
        [CODING_ZSTD] = decode_zstd,
#endif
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
