/* rdb.h - reads and writes values in the format of redis's snapshots, which DUMP uses, too.
 *
 * The format consists of lengths, strings, and packed forms, in which a small collection is a single string.
 *
 * The functions that read do not trust their input. Whatever the bytes are, they never read beyond the end. A
 * compressed string never gets more memory than its compressed bytes could fill. */
#ifndef CORRAL_COMMAND_RDB_H
#define CORRAL_COMMAND_RDB_H

#include <stdlib.h>

#include "protocol/bytes.h"
#include "server/core/out.h"

/* ---- reading one value after the other ---- */

struct rdb_in {
    const uint8_t *at, *end;
};

static inline size_t rdb_left(const struct rdb_in *in)
{
    return (size_t)(in->end - in->at);
}
/* Returns the next `len` bytes, or NULL if there are fewer. */
const uint8_t *rdb_take(struct rdb_in *in, size_t len);
bool rdb_length(struct rdb_in *in, uint64_t *len);
bool rdb_double(struct rdb_in *in, double *number); /* 8 bytes */
/* as text, like redis before version 4 wrote scores */
bool rdb_double_text(struct rdb_in *in, double *number);
bool rdb_u64(struct rdb_in *in, uint64_t *number); /* 8 bytes */

/* A string. Its bytes are a part of the input, or belong to this struct. */
enum { RDB_DIGITS = 20 };
struct rdb_text {
    struct slice bytes;
    uint8_t digits[RDB_DIGITS];
    uint8_t *owned; /* NULL, or memory that rdb_text_free() frees */
};
/* Reads the next string. Returns false if there is none, or if there is no memory. */
bool rdb_text(struct rdb_in *in, struct rdb_text *text);
/* The same, and also sets *bytes. It is faster for many short strings. text->owned must be NULL. */
static inline bool rdb_text_into(struct rdb_in *in, struct rdb_text *text, struct slice *bytes)
{
    enum { SHORT = 64 }; /* a lower first byte is the whole length */

    if (rdb_left(in) > 0 && *in->at < SHORT && *in->at < rdb_left(in)) {
        *bytes = (struct slice){in->at + 1, *in->at};
        in->at += 1 + bytes->len;
        return true;
    }
    if (!rdb_text(in, text))
        return false;
    *bytes = text->bytes;
    return true;
}
static inline void rdb_text_free(struct rdb_text *text)
{
    if (text->owned != NULL) /* most texts have none, and even free(NULL) takes a tenth of their time */
        free(text->owned);
    text->owned = NULL;
}

/* ---- packed forms ---- */

enum rdb_pack { RDB_LISTPACK, RDB_ZIPLIST, RDB_INTSET };

struct rdb_items {
    enum rdb_pack form;
    struct rdb_in in;
    unsigned width; /* bytes of each number in an intset */
    uint32_t left;  /* how many numbers of the intset are left */
};
/* Returns false if the bytes do not have this form. */
bool rdb_items_begin(struct rdb_items *items, enum rdb_pack form, struct slice bytes);
/* Reads the next item. Returns 1, or 0 at the end, or -1 if the input is broken. The text is valid until
 * `text` is used again, and need not be freed. */
int rdb_items_next(struct rdb_items *items, struct rdb_text *text);

/* ---- writing ---- */

enum { RDB_LENGTH_MAX = 9 };
/* Writes the length of a string, which comes before its bytes. Returns the end of what it has written. */
uint8_t *rdb_put_length(uint8_t *to, uint64_t len);

/* Append a length, and a text behind its length. */
void rdb_write_length(struct out *to, uint64_t len);
void rdb_write_text(struct out *to, struct slice text);

/* rdb_put_item() writes an item of a listpack, which needs up to RDB_ITEM_MAX bytes more than its text. The
 * listpack begins with RDB_LISTPACK_HEAD bytes. rdb_end_listpack() fills them, and writes the last byte. */
enum { RDB_LISTPACK_HEAD = 6, RDB_ITEM_MAX = 10 };
uint8_t *rdb_put_item(uint8_t *to, struct slice text);
uint8_t *rdb_put_integer_item(uint8_t *to, int64_t number);
uint8_t *rdb_end_listpack(uint8_t *pack, uint8_t *end, uint32_t items);

#endif
