#include "server/options/networks.h"

#include <arpa/inet.h>

#include "server/options/keep_words.h"

struct network {
    uint8_t ip[16];
    unsigned bits, prefix_bits;
};

static bool read_address(struct slice word, struct network *n)
{
    char text[INET6_ADDRSTRLEN] = "";

    if (word.len >= sizeof text)
        return false;
    memcpy(text, word.data, word.len);
    *n = (struct network){.bits = strchr(text, ':') != NULL ? 128 : 32};
    n->prefix_bits = n->bits;
    return inet_pton(n->bits == 128 ? AF_INET6 : AF_INET, text, n->ip) == 1;
}

static bool contains(const struct network *n, struct network address)
{
    for (unsigned bit = n->prefix_bits; bit < n->bits; bit++)
        address.ip[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
    return address.bits == n->bits && memcmp(address.ip, n->ip, sizeof n->ip) == 0;
}

static bool read_network(struct slice word, struct network *n)
{
    const uint8_t *slash = memchr(word.data, '/', word.len);
    size_t len = slash != NULL ? (size_t)(slash - word.data) : word.len;
    int64_t bits;

    if (!read_address((struct slice){word.data, len}, n))
        return false;
    if (slash == NULL)
        return true;
    if (!slice_to_i64((struct slice){slash + 1, word.len - len - 1}, &bits) || bits < 0 || bits > n->bits)
        return false;
    n->prefix_bits = (unsigned)bits;
    return contains(n, *n);
}

bool networks_check(const char *list, struct slice *wrong)
{
    struct network n;

    for (struct slice rest = slice_of(list); keep_word_next(&rest, wrong);) {
        if (!read_network(*wrong, &n))
            return false;
    }
    return true;
}

bool networks_contain(const char *list, const char *client)
{
    const char *host = client + (client[0] == '[');
    struct slice word = {(const uint8_t *)host, strcspn(host, host != client ? "]" : ":")};
    struct network n, address;

    if (list[0] == '\0' || !read_address(word, &address))
        return false;
    for (struct slice rest = slice_of(list); keep_word_next(&rest, &word);) {
        if (read_network(word, &n) && contains(&n, address))
            return true;
    }
    return false;
}
