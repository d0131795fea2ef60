/* key_width.c - finds the width of binary keys from the distances at which they repeat.
 *
 * If the data is cut into words of the right width, equal words occur at any distance. If a record has
 * several words, nearly all distances are multiples of its length. Consecutive numbers, as in a scan, count
 * as a distance of 1. */
#include "bench/trace/key_width.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static const unsigned primes[] = {2, 3, 5, 7};
enum { PRIMES = sizeof(primes) / sizeof(primes[0]), PAIRS_MIN = 16 };

struct word {
    uint64_t value;
    size_t at;
};

struct distances {
    size_t pairs, indivisible[PRIMES];
};

static void count(struct distances *d, size_t distance)
{
    d->pairs++;
    for (unsigned p = 0; p < PRIMES; p++)
        d->indivisible[p] += distance % primes[p] != 0;
}

static int by_value(const void *a, const void *b)
{
    const struct word *x = a, *y = b;

    return x->value != y->value ? (x->value < y->value ? -1 : 1) : (x->at > y->at) - (x->at < y->at);
}

/* In either byte order. */
static bool follows(uint64_t a, uint64_t b, unsigned width)
{
    return a != 0 && (b - a == 1 || b - a == UINT64_C(1) << (8 * width - 8));
}

static bool fits(const char *data, size_t len, unsigned width, struct word *words)
{
    struct distances d = {0};
    size_t n = len / width, run = 0;

    for (size_t i = 0; i < n; i++) {
        words[i] = (struct word){0, i};
        memcpy(&words[i].value, data + i * width, width);
        if (i > 1 && follows(words[i - 2].value, words[i - 1].value, width) &&
            follows(words[i - 1].value, words[i].value, width))
            count(&d, 1);
    }
    qsort(words, n, sizeof(words[0]), by_value);
    for (size_t i = 1; i < n; i++) {
        run = words[i].value == words[i - 1].value ? run + 1 : 0;
        if (run > n / 3) /* padding, or the upper halves of small numbers */
            return false;
        if (run > 0)
            count(&d, words[i].at - words[i - 1].at);
    }
    for (unsigned p = 0; p < PRIMES; p++)
        if (d.indivisible[p] < d.pairs / 5)
            return false;
    return d.pairs >= PAIRS_MIN + n / 100;
}

/* Text with some control characters, such as colours, repeats at any distance, too. */
static bool is_mostly_text(const char *data, size_t len)
{
    size_t controls = 0;

    for (size_t i = 0; i < len; i++)
        controls += (unsigned char)data[i] < ' ' && memchr("\t\n\r\033", data[i], 4) == NULL;
    return controls < len / 25 + 2;
}

static bool is_other_format(const char *data, size_t len)
{
    static const char *const magics[] = {"\177ELF", "\211PNG", "\223NUM", "%PDF", "PAR1",
                                         "ARRO",    "SQLi",    "REDI",    "Rar!", "7z\274\257"};
    static const char padding[96];

    for (size_t i = 0; len >= 4 && i < sizeof(magics) / sizeof(magics[0]); i++)
        if (memcmp(data, magics[i], 4) == 0)
            return true;
    return memmem(data, len, padding, sizeof(padding)) != NULL;
}

unsigned key_width_guess(const char *data, size_t len)
{
    struct word *words;
    unsigned width;

    if (is_mostly_text(data, len) || is_other_format(data, len) ||
        (words = calloc(len / 4 + 1, sizeof(words[0]))) == NULL)
        return 0;
    width = fits(data, len, 4, words) ? 4 : fits(data, len, 8, words) ? 8 : 0;
    free(words);
    return width;
}
