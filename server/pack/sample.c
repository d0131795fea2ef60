#include "server/pack/sample.h"

#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>

enum {
    BYTES = 6 << 20,
    PIECE_MAX = 16 * 1024, /* of one value. So SAMPLE_ENOUGH of the longest ones have room */
    TRIED_PART = 6,        /* one of this number of values is not for the dictionary, but to try it */
};

struct sample {
    size_t len, touched; /* of `bytes` */
    unsigned count;
    size_t sizes[SAMPLE_VALUES];
    size_t whole_sizes[SAMPLE_VALUES]; /* before the values were cut */
    const struct dictionary *now[SAMPLE_VALUES];
    uint8_t bytes[BYTES]; /* all values, one after the other */
};

static _Atomic uint64_t all_touched;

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
    size_t touched;

    if (*sample == NULL)
        return;
    touched = (*sample)->touched;
    munmap(*sample, sizeof **sample);
    all_touched -= touched;
    *sample = NULL;
}

uint64_t samples_bytes(void)
{
    return all_touched;
}

void sample_add(struct sample *s, struct slice value, const struct dictionary *now)
{
    if (sample_is_full(s) || value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        return;
    s->whole_sizes[s->count] = value.len;
    if (value.len > 4 * PIECE_MAX) /* its beginning says too little about it, so the pieces take turns */
        value.data += s->count % (value.len / PIECE_MAX) * PIECE_MAX;
    if (value.len > PIECE_MAX)
        value.len = PIECE_MAX;
    if (s->len + value.len > s->touched) {
        all_touched += s->len + value.len - s->touched;
        s->touched = s->len + value.len;
    }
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

static unsigned trained_count(const struct sample *s)
{
    return s->count - s->count / TRIED_PART;
}

/* Makes a dictionary only from the values that `first` can pack. Returns NULL if this is impossible. */
static struct dictionary *train_again(const struct sample *s, struct packer *packer,
                                      const struct dictionary *first)
{
    enum { ENOUGH_BYTES = 1 << 20 };
    struct sample *packable = sample_new();
    const uint8_t *at = s->bytes;
    struct dictionary *d = NULL;

    if (packable == NULL)
        return NULL;
    for (unsigned i = 0; i < trained_count(s) && packable->len < ENOUGH_BYTES; at += s->sizes[i++])
        if (packer_pack(packer, first, (struct slice){at, s->sizes[i]}).len != 0)
            sample_add(packable, (struct slice){at, s->sizes[i]}, NULL);
    if (packable->count > 0)
        d = dictionary_train(dictionary_number(first), packable->bytes, packable->sizes, packable->count);
    sample_free(&packable);
    return d;
}

/* Incompressible values would fill the dictionary with useless pieces, and distort its statistics. */
struct dictionary *sample_train(const struct sample *s, uint8_t number)
{
    struct dictionary *d = dictionary_train(number, s->bytes, s->sizes, trained_count(s)), *second = NULL;
    struct packer *packer = d != NULL ? packer_new() : NULL;
    struct sample_result first;

    if (packer == NULL)
        return d;
    first = sample_try(s, packer, d);
    if (first.plain > 0.25 && first.plain < 1 && (second = train_again(s, packer, d)) != NULL &&
        sample_try(s, packer, second).share < first.share) {
        dictionary_free(&d);
        d = second;
    } else {
        dictionary_free(&second);
    }
    packer_free(&packer);
    return d;
}

struct sample_result sample_try(const struct sample *s, struct packer *packer, const struct dictionary *d)
{
    const uint8_t *at = s->bytes + s->len;
    double all = 0, plain = 0, packed = 0;

    for (unsigned i = s->count; i-- > trained_count(s);) {
        const struct dictionary *with = d != NULL ? d : s->now[i];
        double whole = (double)s->whole_sizes[i];
        size_t len = 0;

        at -= s->sizes[i];
        if (with != NULL)
            len = packer_pack(packer, with, (struct slice){at, s->sizes[i]}).len;
        all += whole;
        plain += len == 0 ? whole : 0;
        packed += whole * (double)len / (double)s->sizes[i];
    }
    return all > 0 ? (struct sample_result){(plain + packed) / all, plain / all}
                   : (struct sample_result){1, 1};
}
