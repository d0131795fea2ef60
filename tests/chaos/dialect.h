/* dialect.h - writes requests and reads replies, in RESP2, RESP3 and memcached's three protocols. */
#ifndef CORRAL_CHAOS_DIALECT_H
#define CORRAL_CHAOS_DIALECT_H

#include "tests/chaos/judge.h"

/* Only RESP and MEMCACHED, the text protocol, are used with tags. META and BINARY read one key at a time. */
enum dialect { RESP, MEMCACHED, RESP3, META, BINARY, DIALECTS };

static inline bool is_resp(enum dialect dialect)
{
    return dialect == RESP || dialect == RESP3;
}

/* The ways to delete a key. */
enum removal { BY_KEY, BY_INVALIDATE, BY_PREFIX, BY_TAG };

/* The ways to do the same together with another key, which may be at another node. Then the joint node
 * executes the request. */
enum together { ALONE, IN_SCRIPT, IN_TRANSACTION };

enum {
    KEYS_AT_ONCE = 200,
    FIRST_PAGE = 90,
    FIRST_REPEATED = FIRST_PAGE + 2000,
    KEY_COUNT = FIRST_REPEATED + 100
};

struct text {
    char *bytes;
    size_t length;
    size_t room;
};

struct request {
    enum kind kind;
    enum removal removal;
    unsigned count;
    uint16_t keys[KEYS_AT_ONCE];
    uint64_t value; /* to write */
    enum together together;
    bool is_unusual; /* uses another command with the same effect, which may take another path through the
                        node */
    bool is_first;   /* of its connection */
};

struct answer {
    enum outcome outcome;          /* of the whole request; values that are 0 are misses */
    uint64_t values[KEYS_AT_ONCE]; /* the value of each key that was read */
    char complaint[200];           /* the text of an error */
};

/* Returns the name of a key. Keys 0 to 7 are "key:N", 8 and 9 "hot:N", and 10 to 73 "busy:NN". Up to
 * FIRST_PAGE, they are "tagged:NN", each with one of four tags. Up to FIRST_REPEATED, they are "page:NNNN".
 * All others are "again:NN". Their values with odd numbers have more than 4 KB, so nodes forward them one by
 * one. */
const char *key_name(unsigned key);

/* Changes a DEL of `key` into one of all keys with the same name up to the last letter, or with the same
 * tag. */
void request_widen(struct request *request, enum removal removal);

/* Returns true if a script or a transaction can do the same. */
bool request_may_join(const struct request *request);

void request_write(const struct request *request, enum dialect dialect, struct text *out);

/* Reads a reply. Returns its length, 0 if it is not complete yet, or -1 if it is not a reply to this
 * request. */
long answer_read(const struct request *request, enum dialect dialect, const char *bytes, size_t length,
                 struct answer *answer);

void text_reserve(struct text *text, size_t more);

#endif
