#include "server/base/text/percent.h"

#include "protocol/hex.h"

bool percent_is_unreserved(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '-' ||
           c == '.' || c == '_' || c == '~';
}

size_t percent_encode(struct slice text, void *to)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    uint8_t *at = to;

    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];

        if (percent_is_unreserved(c)) {
            *at++ = c;
            continue;
        }
        *at++ = '%';
        *at++ = digits[c >> 4];
        *at++ = digits[c & 15];
    }
    return (size_t)(at - (uint8_t *)to);
}

struct slice percent_decode(struct slice text, void *to, size_t room)
{
    uint8_t *bytes = to;
    size_t len = 0;

    for (size_t i = 0; i < text.len && len < room; len++) {
        int byte = text.data[i] == '%' && i + 2 < text.len ? hex_read(text.data + i + 1, 2) : -1;

        bytes[len] = byte >= 0 ? (uint8_t)byte : text.data[i];
        i += byte >= 0 ? 3 : 1;
    }
    return (struct slice){bytes, len};
}
