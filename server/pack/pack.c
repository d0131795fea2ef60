#include "server/pack/pack.h"

#include <stdlib.h>
#include <zdict.h>
#include <zstd.h>

#include "server/base/check.h"
#include "server/base/process/library.h"
#include "server/pack/choose.h"

enum {
    LEVEL = 1,     /* level 3 saves up to 10 % more, but its tables are four times as large */
    COUNTED = 300, /* samples that say how often each byte occurs. With more, values hardly get smaller */
    MAGIC = 4,     /* bytes of the number with which each frame of zstd begins */
    FRAME_MAX = PACK_VALUE_MAX - PACK_VALUE_MAX / 4,
};

/* clang-format off */
#define ZSTD_FUNCTIONS(F) \
    F(ZDICT_finalizeDictionary) F(ZDICT_isError) F(ZSTD_CCtx_refCDict) F(ZSTD_CCtx_reset) F(ZSTD_CCtx_setParameter) \
    F(ZSTD_compress2) F(ZSTD_createCCtx) F(ZSTD_createCDict) F(ZSTD_createDCtx) F(ZSTD_createDDict) \
    F(ZSTD_decompress_usingDDict) F(ZSTD_freeCCtx) F(ZSTD_freeCDict) F(ZSTD_freeDCtx) F(ZSTD_freeDDict) \
    F(ZSTD_isError) F(ZSTD_sizeof_CDict) F(ZSTD_sizeof_DDict)
/* clang-format on */
static struct {
#define FUNCTION(name) __typeof__(&name) name;
    ZSTD_FUNCTIONS(FUNCTION)
#undef FUNCTION
} zstd;

const char *pack_missing(void)
{
#define FUNCTION(name) {#name, (void **)&zstd.name},
    static const struct loaded_function functions[] = {ZSTD_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    static struct library_file file = {.name = "libzstd.so.1",
                                       .need = "packing needs zstd (on Debian: libzstd1)",
                                       .functions = functions,
                                       .len = sizeof functions / sizeof *functions};

    return library_missing(&file);
}

/* ---- dictionaries ---- */

struct dictionary {
    uint8_t number;
    ZSTD_CDict *pack;
    ZSTD_DDict *unpack;
};

struct dictionary *dictionary_train(uint8_t number, const uint8_t *samples, const size_t *sizes,
                                    unsigned count)
{
    const ZDICT_params_t settings = {.compressionLevel = LEVEL};
    struct dictionary *d = calloc(1, sizeof *d);
    uint8_t *pieces = malloc(PACK_DICTIONARY_MAX), *bytes = malloc(PACK_DICTIONARY_MAX);
    size_t total = 0, len;

    for (unsigned i = 0; i < count; i++)
        total += sizes[i];
    if (d != NULL && pieces != NULL && bytes != NULL) {
        d->number = number;
        len = choose_pieces(samples, total, pieces, PACK_DICTIONARY_MAX);
        len = zstd.ZDICT_finalizeDictionary(bytes, PACK_DICTIONARY_MAX, pieces + PACK_DICTIONARY_MAX - len,
                                            len, samples, sizes, count < COUNTED ? count : COUNTED, settings);
        if (!zstd.ZDICT_isError(len)) {
            d->pack = zstd.ZSTD_createCDict(bytes, len, LEVEL);
            d->unpack = zstd.ZSTD_createDDict(bytes, len);
        }
    }
    free(bytes);
    free(pieces);
    if (d != NULL && (d->pack == NULL || d->unpack == NULL))
        dictionary_free(&d);
    return d;
}

void dictionary_free(struct dictionary **d)
{
    if (*d == NULL)
        return;
    zstd.ZSTD_freeCDict((*d)->pack);
    zstd.ZSTD_freeDDict((*d)->unpack);
    free(*d);
    *d = NULL;
}

uint8_t dictionary_number(const struct dictionary *d)
{
    return d->number;
}

size_t dictionary_bytes(const struct dictionary *d)
{
    return sizeof *d + zstd.ZSTD_sizeof_CDict(d->pack) + zstd.ZSTD_sizeof_DDict(d->unpack);
}

/* ---- packing ---- */

struct packer {
    ZSTD_CCtx *pack;
    ZSTD_DCtx *unpack;
    size_t taken; /* bytes of the frame that packer_take() has copied */
    /* Room for a frame. The header of a packed value replaces the last bytes of the magic number, which is
     * the same for all frames. */
    uint8_t frame[MAGIC + FRAME_MAX];
    uint8_t plain[PACK_VALUE_MAX];
};

struct packer *packer_new(void)
{
    static const struct {
        ZSTD_cParameter parameter;
        int value;
    } settings[] = {{ZSTD_c_contentSizeFlag, 0}, {ZSTD_c_checksumFlag, 0}, {ZSTD_c_dictIDFlag, 0}};
    struct packer *p = calloc(1, sizeof *p);

    if (p == NULL)
        return NULL;
    p->pack = zstd.ZSTD_createCCtx();
    p->unpack = zstd.ZSTD_createDCtx();
    if (p->pack == NULL || p->unpack == NULL) {
        packer_free(&p);
        return NULL;
    }
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        CHECK(!zstd.ZSTD_isError(
            zstd.ZSTD_CCtx_setParameter(p->pack, settings[i].parameter, settings[i].value)));
    return p;
}

void packer_free(struct packer **p)
{
    if (*p == NULL)
        return;
    zstd.ZSTD_freeCCtx((*p)->pack);
    zstd.ZSTD_freeDCtx((*p)->unpack);
    free(*p);
    *p = NULL;
}

struct slice packer_pack(struct packer *p, const struct dictionary *d, struct slice value)
{
    size_t room = value.len - value.len / 4, len;
    uint8_t *header = p->frame + MAGIC - PACK_HEADER;

    CHECK(value.len >= PACK_VALUE_MIN && value.len <= PACK_VALUE_MAX);
    (void)zstd.ZSTD_CCtx_reset(p->pack, ZSTD_reset_session_only); /* in case that the last call has failed */
    CHECK(!zstd.ZSTD_isError(zstd.ZSTD_CCtx_refCDict(p->pack, d->pack)));
    len = zstd.ZSTD_compress2(p->pack, p->frame, room, value.data, value.len);
    if (zstd.ZSTD_isError(len)) /* usually because the result does not fit */
        return (struct slice){NULL, 0};
    header[0] = d->number;
    header[1] = (uint8_t)value.len;
    header[2] = (uint8_t)(value.len >> 8);
    return (struct slice){header, len - MAGIC + PACK_HEADER};
}

unsigned packer_take(struct packer *p, const uint8_t *packed, size_t len)
{
    if (len < PACK_HEADER || len > FRAME_MAX)
        return 0;
    p->taken = MAGIC - PACK_HEADER + len;
    racy_read(p->frame + MAGIC - PACK_HEADER, packed, len);
    return p->frame[MAGIC - PACK_HEADER];
}

struct slice packer_taken(const struct packer *p)
{
    return (struct slice){p->frame + MAGIC, p->taken - MAGIC};
}

struct slice packer_unpack_to(struct packer *p, const struct dictionary *d, uint8_t *to)
{
    static const uint8_t magic[MAGIC] = {0x28, 0xb5, 0x2f, 0xfd};
    uint32_t expected = packed_length(p->frame + MAGIC - PACK_HEADER);
    size_t len;

    memcpy(p->frame, magic, sizeof magic);
    len = zstd.ZSTD_decompress_usingDDict(p->unpack, to, PACK_VALUE_MAX, p->frame, p->taken, d->unpack);
    CHECK(len == expected);
    return (struct slice){to, len};
}

struct slice packer_unpack(struct packer *p, const struct dictionary *d)
{
    return packer_unpack_to(p, d, p->plain);
}

struct slice packer_hold(struct packer *p, struct slice plain)
{
    CHECK(plain.len <= sizeof p->plain);
    return (struct slice){memcpy(p->plain, plain.data, plain.len), plain.len};
}
