#include "server/pack/sample.h"

#include <string.h>
#include <sys/mman.h>

enum {
    BYTES = 6 << 20,
    PIECE_MAX = 16 * 1024, /* of one value. So SAMPLE_ENOUGH of the longest ones have room */
    TRIED_PART = 6,        /* one of this number of values is not for the dictionary, but to try it */
};

struct sample {
    size_t len;
    unsigned count;
    size_t sizes[SAMPLE_VALUES];
    const struct dictionary *now[SAMPLE_VALUES];
    uint8_t bytes[BYTES]; /* all values, one after the other */
};

/* malloc() would count all bytes as used, and a small node would evict items for them. Most samples need only
 * a part of them. */
struct sample *sample_new(void)
{
    struct sample *s = mmap(NULL, sizeof *s, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return s != MAP_FAILED ? s : NULL;
}

void sample_clear(struct sample *s)
{
    s->len = s->count = 0;
}

void sample_free(struct sample **sample)
{
    if (*sample != NULL)
        munmap(*sample, sizeof **sample);
    *sample = NULL;
}

void sample_add(struct sample *s, struct slice value, const struct dictionary *now)
{
    if (sample_is_full(s) || value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        return;
    if (value.len > PIECE_MAX)
        value.len = PIECE_MAX;
    memcpy(s->bytes + s->len, value.data, value.len);
    s->len += value.len;
    s->now[s->count] = now;
    s->sizes[s->count++] = value.len;
}

unsigned sample_count(const struct sample *s)
{
    return s->count;
}

bool sample_is_full(const struct sample *s)
{
    return s->count == SAMPLE_VALUES || s->len + PIECE_MAX > BYTES;
}

struct dictionary *sample_train(const struct sample *s, uint8_t number)
{
    return dictionary_train(number, s->bytes, s->sizes, s->count - s->count / TRIED_PART);
}

double sample_try(const struct sample *s, struct packer *packer, const struct dictionary *d)
{
    size_t at = s->len, plain = 0, packed = 0;

    for (unsigned i = 1; i <= s->count / TRIED_PART; i++) {
        size_t len = s->sizes[s->count - i], less = 0;
        const struct dictionary *with = d != NULL ? d : s->now[s->count - i];
        at -= len;
        if (with != NULL)
            less = packer_pack(packer, with, (struct slice){s->bytes + at, len}).len;
        plain += len;
        packed += less != 0 ? less : len;
    }
    return plain != 0 ? (double)packed / (double)plain : 1;
}
