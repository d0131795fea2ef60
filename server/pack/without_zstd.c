/* without_zstd.c - replaces pack.c if ./configure has found no zstd. Then no value is ever packed. The
 * Makefile chooses the file. */
#include "server/base/check.h"
#include "server/pack/pack.h"

const char *pack_missing(void)
{
    return "this corrald was built without zstd; install libzstd-dev, run ./configure, and build it again";
}

struct dictionary *dictionary_train(uint8_t number, const uint8_t *samples, const size_t *sizes,
                                    unsigned count)
{
    (void)number, (void)samples, (void)sizes, (void)count;
    return NULL;
}

struct dictionary *dictionary_pin(struct dictionary *dictionary)
{
    return dictionary;
}

void dictionary_free(struct dictionary **dictionary)
{
    *dictionary = NULL;
}

uint8_t dictionary_number(const struct dictionary *dictionary)
{
    (void)dictionary;
    CHECK_UNREACHABLE();
}

uint64_t dictionary_serial(const struct dictionary *dictionary)
{
    (void)dictionary;
    CHECK_UNREACHABLE();
}

size_t dictionary_bytes(const struct dictionary *dictionary)
{
    (void)dictionary;
    return 0;
}

struct packer *packer_new(void)
{
    return NULL;
}

void packer_free(struct packer **packer)
{
    *packer = NULL;
}

struct slice packer_pack(struct packer *packer, const struct dictionary *dictionary, struct slice value)
{
    (void)packer, (void)dictionary, (void)value;
    return (struct slice){NULL, 0};
}

unsigned packer_take(struct packer *packer, const uint8_t *packed, size_t len)
{
    (void)packer, (void)packed, (void)len;
    return 0;
}

struct slice packer_taken(const struct packer *packer)
{
    (void)packer;
    CHECK_UNREACHABLE();
}

struct slice packer_unpack(struct packer *packer, const struct dictionary *dictionary)
{
    (void)packer, (void)dictionary;
    CHECK_UNREACHABLE();
}

struct slice packer_unpack_to(struct packer *packer, const struct dictionary *dictionary,
                              struct pack_buffer *to)
{
    (void)packer, (void)dictionary, (void)to;
    CHECK_UNREACHABLE();
}

struct slice packer_hold(struct packer *packer, struct slice plain)
{
    (void)packer, (void)plain;
    CHECK_UNREACHABLE();
}

struct step_packer *step_packer_new(void)
{
    return NULL;
}

void step_packer_free(struct step_packer **packer)
{
    *packer = NULL;
}

struct slice step_packer_begin(struct step_packer *packer, const struct dictionary *dictionary,
                               struct slice value)
{
    (void)packer, (void)dictionary, (void)value;
    CHECK_UNREACHABLE();
}

bool step_packer_step(struct step_packer *packer, size_t most, struct slice *packed)
{
    (void)packer, (void)most, (void)packed;
    CHECK_UNREACHABLE();
}

struct step_unpacker *step_unpacker_new(void)
{
    return NULL;
}

void step_unpacker_free(struct step_unpacker **unpacker)
{
    *unpacker = NULL;
}

void step_unpacker_begin(struct step_unpacker *unpacker, const struct dictionary *dictionary,
                         struct slice packed, uint8_t *to, size_t len)
{
    (void)unpacker, (void)dictionary, (void)packed, (void)to, (void)len;
    CHECK_UNREACHABLE();
}

bool step_unpacker_step(struct step_unpacker *unpacker)
{
    (void)unpacker;
    CHECK_UNREACHABLE();
}
