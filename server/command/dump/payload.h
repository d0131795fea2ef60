/* payload.h - reads and writes the payloads of DUMP and RESTORE.
 *
 *     type (1) | the value like in a snapshot (rdb.h) | version (2) | checksum of all bytes before it (8)
 *
 * Corral reads all types that redis 5 to 8.6 and Valkey 7 to 9 write, except those of modules. It writes the
 * types without a packed form, which all versions since redis 4 can read. There are two exceptions: streams
 * need redis 7.0, and hashes with fields that expire need 7.4. */
#ifndef CORRAL_COMMAND_PAYLOAD_H
#define CORRAL_COMMAND_PAYLOAD_H

#include "protocol/bytes.h"

enum payload_type {
    PAYLOAD_STRING = 0,
    PAYLOAD_LIST = 1,
    PAYLOAD_SET = 2,
    PAYLOAD_SORTED = 5,
    PAYLOAD_HASH = 4,
    PAYLOAD_STREAM_5 = 15, /* the format of redis 5 */
    PAYLOAD_STREAM = 19,
    PAYLOAD_STREAM_7_2 = 21,
    PAYLOAD_VALKEY_HASH = 22, /* a hash with fields that expire, in Valkey 9 */
    PAYLOAD_HASH_TIMED = 24,
    PAYLOAD_HASH_TIMED_PACKED = 25,
    PAYLOAD_STREAM_8_6 = 26,
    PAYLOAD_STREAM_8_8 = 27,
    PAYLOAD_FILTER = 200,    /* only Corral has it, for RESTORE with ITEM: the filter as it is stored */
    PAYLOAD_FUNCTIONS = 245, /* in the payload of FUNCTION DUMP, this comes before the text of each library */
};
enum { PAYLOAD_TAIL = 10 };

/* Checks the version and the checksum. */
bool payload_is_valid(struct slice payload);
/* Returns the type, or -1 if Valkey uses this number for another type than redis. */
int payload_type(struct slice payload);
/* Writes the version and the checksum at `end`. `payload` is the first byte of the whole payload. Returns the
 * end. */
uint8_t *payload_end(uint8_t *payload, uint8_t *end, enum payload_type type);

/* Streams are read by stream_payload.h. */
enum value_kind { VALUE_STRING, VALUE_LIST, VALUE_SET, VALUE_SORTED, VALUE_HASH, VALUE_STREAM };

/* A string, an element of a list, a member with its score, or a field with its value. */
struct payload_member {
    struct slice name, value;
    double score;
    uint64_t until_ms; /* a Unix time; 0: never expires */
};

/* payload_read() calls `begin` with the type of the value, and then `put` for each member. Both return false
 * to stop. payload_read() returns false if one of them has stopped, or if the payload is broken. */
struct payload_sink {
    void *arg;
    bool (*begin)(void *arg, enum value_kind kind);
    bool (*put)(void *arg, const struct payload_member *member);
};
bool payload_read(struct slice payload, const struct payload_sink *sink);

#endif
