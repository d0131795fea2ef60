#include "bench/load/texts.h"

#include "bench/load/pick.h"

/* In a form, these characters stand for random parts: # a digit, ~ eight hexadecimal digits, ^ a
 * word, * a sentence, $ one of a few words. */
static const char *const JSON_FORMS[] = {
    "{\"id\":#######,\"token\":\"~~\",\"customer\":{\"name\":\"^ ^\",\"email\":\"^##@example.com\"},"
    "\"status\":\"$\",\"total\":##.##,\"created_at\":\"2026-0#-1#T1#:3#:2#Z\",\"note\":\"*\"},\n",
    "{\"id\":#######,\"sku\":\"~\",\"title\":\"*\",\"category\":\"$\",\"price\":##.99,\"currency\":\"EUR\","
    "\"in_stock\":true,\"tags\":[\"^\",\"^\"],\"url\":\"https://shop.example.com/products/^-^\"},\n",
};
static const char *const HTML_FORMS[] = {
    "<li class=\"product-card product-card--$\"><a class=\"product-card__link\" href=\"/products/^-^\">"
    "<img class=\"product-card__image\" loading=\"lazy\" width=\"320\" height=\"240\" src=\"/media/~.webp\" "
    "alt=\"\"></a><div class=\"product-card__body\"><h3 class=\"product-card__title\">^ ^</h3>"
    "<span class=\"price\"><span class=\"price__currency\">EUR</span>##.99</span><button type=\"button\" "
    "class=\"button button--primary\" data-action=\"add-to-cart\">Add to cart</button></div></li>\n",
    "<article class=\"review\"><header class=\"review__header\"><span class=\"review__author\">^</span>"
    "<time datetime=\"2026-0#-1#\"></time><span class=\"stars stars--#\" aria-label=\"rating\"></span>"
    "</header><p class=\"review__text\">* * * * *</p></article>\n",
};

struct writer {
    uint8_t *at, *end;
    uint64_t rng;
};

static void put_char(struct writer *w, char c)
{
    if (w->at < w->end)
        *w->at++ = (uint8_t)c;
}

static void put_string(struct writer *w, const char *text)
{
    while (*text != '\0')
        put_char(w, *text++);
}

/* There are 4096 words. Their frequencies roughly follow Zipf's law, and the rare ones are longer. */
static void put_word(struct writer *w)
{
    static const char consonants[] = "tnsrldhcmfpgwbvk", vowels[] = "eaoiueai";
    uint64_t roll = rng_roll(&w->rng);
    unsigned bits = (unsigned)(roll % 12);
    uint64_t rank = (UINT64_C(1) << bits) + (roll >> 32) % (UINT64_C(1) << bits), letters = rng_roll(&rank);

    for (unsigned i = 0; i < 2 + bits / 2 + (letters >> 62); i++)
        put_char(w, i % 2 == 0 ? consonants[letters >> 4 * i & 15] : vowels[letters >> 4 * i & 7]);
}

static void put_sentence(struct writer *w)
{
    for (uint64_t words = 3 + rng_roll(&w->rng) % 8; words > 0; words--) {
        put_word(w);
        put_char(w, words > 1 ? ' ' : '.');
    }
}

static void put_record(struct writer *w, const char *form)
{
    static const char *const few[] = {"new", "paid", "shipped", "returned"};

    for (; *form != '\0'; form++) {
        if (*form == '#') {
            put_char(w, (char)('0' + rng_roll(&w->rng) % 10));
        } else if (*form == '~') {
            for (uint64_t i = 0, roll = rng_roll(&w->rng); i < 8; i++)
                put_char(w, "0123456789abcdef"[roll >> 4 * i & 15]);
        } else if (*form == '^') {
            put_word(w);
        } else if (*form == '*') {
            put_sentence(w);
        } else if (*form == '$') {
            put_string(w, few[rng_roll(&w->rng) % 4]);
        } else {
            put_char(w, *form);
        }
    }
}

static void put_letters(uint8_t *to, size_t len)
{
    uint64_t random = UINT64_C(0x9e3779b97f4a7c15);

    for (size_t i = 0; i < len; i++) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        to[i] = (uint8_t)('a' + (random >> 33) % 26);
    }
}

void text_write(enum text_kind kind, uint8_t *to, size_t len)
{
    struct writer w = {to, to + len, 1};

    switch (kind) {
    case TEXT_LETTERS: put_letters(to, len); return;
    case TEXT_RANDOM:
        while (w.at < w.end)
            put_char(&w, (char)rng_roll(&w.rng));
        return;
    case TEXT_JSON:
    case TEXT_HTML:
        while (w.at < w.end)
            put_record(&w, (kind == TEXT_JSON ? JSON_FORMS : HTML_FORMS)[rng_roll(&w.rng) % 2]);
        return;
    }
}
