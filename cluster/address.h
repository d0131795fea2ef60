/* address.h - the address of a node: an IP address and a port
 * An IPv4 address is stored as an IPv4-mapped IPv6 address (RFC 4291, 2.5.5.2), so that all code handles
 * only one form. */
#ifndef CORRAL_ADDRESS_H
#define CORRAL_ADDRESS_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct address {
    uint8_t ip[16];
    uint16_t port; /* in host byte order */
};

enum { ADDRESS_TEXT_MAX = 56 }; /* "[ipv6]:port" and the NUL */

static inline bool address_equals(const struct address *a, const struct address *b)
{
    return a->port == b->port && memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}
bool address_is_v4(const struct address *);
/* Reads "10.0.0.1:7000" or "[fd00::1]:7000". Returns false for any other text, for example a host name. */
bool address_parse(const char *text, struct address *out);
void address_print(const struct address *, char text[ADDRESS_TEXT_MAX]);

#endif
