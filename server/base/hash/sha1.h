/* sha1.h - computes SHA-1 (FIPS 180-4), because redis names scripts by the SHA-1 of their text.
 * Nothing in Corral depends on the security of SHA-1. */
#ifndef CORRAL_SHA1_H
#define CORRAL_SHA1_H

#include "protocol/bytes.h"

enum { SHA1_HEX = 40 };

/* Writes the hash in lower-case hexadecimal digits, with a zero byte at the end. */
void sha1_hex(struct slice text, char hex[SHA1_HEX + 1]);

#endif
