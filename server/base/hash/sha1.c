#include "server/base/hash/sha1.h"

/* SHA1() of OpenSSL 3 looks its algorithm up at each call, which takes longer than hashing a script. */
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>
#include <sodium.h>

void sha1_hex(struct slice text, char hex[SHA1_HEX + 1])
{
    uint8_t hash[SHA_DIGEST_LENGTH];
    SHA_CTX context;

    SHA1_Init(&context);
    SHA1_Update(&context, text.data, text.len);
    SHA1_Final(hash, &context);
    sodium_bin2hex(hex, SHA1_HEX + 1, hash, sizeof hash);
}
