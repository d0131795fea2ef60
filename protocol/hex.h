/* hex.h - reads hexadecimal digits, in upper or lower case. */
#ifndef CORRAL_HEX_H
#define CORRAL_HEX_H

#include <stddef.h>
#include <stdint.h>

/* Returns the value of up to 7 digits, or -1. Reads no further than to the first byte that is no digit. */
static inline int hex_read(const void *text, size_t digits)
{
    int value = 0;

    for (const uint8_t *at = text; digits > 0; digits--, at++) {
        int letter = *at | 0x20;

        if (*at >= '0' && *at <= '9')
            value = value * 16 + *at - '0';
        else if (letter >= 'a' && letter <= 'f')
            value = value * 16 + letter - 'a' + 10;
        else
            return -1;
    }
    return value;
}

#endif
