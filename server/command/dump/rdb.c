#include "server/command/dump/rdb.h"

#include <limits.h>
#include <math.h>
#include <stdlib.h>

#include <lzf.h>

/* ---- numbers ---- */

const uint8_t *rdb_take(struct rdb_in *in, size_t len)
{
    const uint8_t *at = in->at;

    if (len > rdb_left(in))
        return NULL;
    in->at += len;
    return at;
}

static uint64_t big_endian(const uint8_t *at, unsigned bytes)
{
    uint64_t value = 0;

    for (unsigned i = 0; i < bytes; i++)
        value = value << 8 | at[i];
    return value;
}

static uint64_t little_endian(const uint8_t *at, unsigned bytes)
{
    uint64_t value = 0;

    for (unsigned i = bytes; i > 0; i--)
        value = value << 8 | at[i - 1];
    return value;
}

static int64_t with_sign(uint64_t value, unsigned bits)
{
    uint64_t sign = UINT64_C(1) << (bits - 1);

    return (int64_t)((value ^ sign) - sign);
}

static int64_t signed_little_endian(const uint8_t *at, unsigned bytes)
{
    return with_sign(little_endian(at, bytes), 8 * bytes);
}

/* Reads a length. Or sets *special, and reads the number of a special format for strings. */
static bool read_length(struct rdb_in *in, uint64_t *len, bool *special)
{
    enum { FOUR_BYTES = 0x80, EIGHT_BYTES = 0x81 };
    const uint8_t *first = rdb_take(in, 1), *more;
    unsigned bytes;

    *special = false;
    if (first == NULL)
        return false;
    switch (*first >> 6) {
    case 0: *len = *first; return true;
    case 1:
        if ((more = rdb_take(in, 1)) == NULL)
            return false;
        *len = (uint64_t)(*first & 63) << 8 | *more;
        return true;
    case 3:
        *special = true;
        *len = *first & 63;
        return true;
    default: bytes = *first == FOUR_BYTES ? 4 : *first == EIGHT_BYTES ? 8 : 0;
    }
    if (bytes == 0 || (more = rdb_take(in, bytes)) == NULL)
        return false;
    *len = big_endian(more, bytes);
    return true;
}

bool rdb_length(struct rdb_in *in, uint64_t *len)
{
    bool special;

    return read_length(in, len, &special) && !special;
}

bool rdb_u64(struct rdb_in *in, uint64_t *number)
{
    const uint8_t *at = rdb_take(in, 8);

    if (at != NULL)
        *number = number_get(at, 8);
    return at != NULL;
}

bool rdb_double(struct rdb_in *in, double *number)
{
    uint64_t bits;

    if (!rdb_u64(in, &bits))
        return false;
    memcpy(number, &bits, sizeof *number);
    return !isnan(*number);
}

bool rdb_double_text(struct rdb_in *in, double *number)
{
    enum { INFINITE = 254, BELOW = 255, TEXT_MAX = 252 };
    const uint8_t *len = rdb_take(in, 1), *digits;
    char text[TEXT_MAX + 1], *end;

    if (len == NULL)
        return false;
    if (*len == INFINITE || *len == BELOW) {
        *number = *len == BELOW ? -(double)INFINITY : (double)INFINITY;
        return true;
    }
    if (*len > TEXT_MAX || (digits = rdb_take(in, *len)) == NULL)
        return false;
    memcpy(text, digits, *len);
    text[*len] = '\0';
    *number = strtod(text, &end);
    return *len > 0 && end == text + *len && !isnan(*number);
}

/* ---- strings ---- */

static void put_number(struct rdb_text *text, int64_t number)
{
    text->bytes = (struct slice){text->digits, i64_to_text(text->digits, number)};
}

static bool read_compressed(struct rdb_in *in, struct rdb_text *text)
{
    enum { LZF_GROWS = 264 / 3 + 1 }; /* the highest factor by which a string can grow */
    const uint8_t *from;
    uint64_t packed, len;

    if (!rdb_length(in, &packed) || !rdb_length(in, &len) || packed > rdb_left(in) || packed == 0 ||
        packed > UINT_MAX || len == 0 || len > UINT_MAX || len / LZF_GROWS > packed ||
        (from = rdb_take(in, packed)) == NULL)
        return false;
    if ((text->owned = malloc(len)) == NULL)
        return false;
    text->bytes = (struct slice){text->owned, len};
    return lzf_decompress(from, (unsigned)packed, text->owned, (unsigned)len) == len;
}

bool rdb_text(struct rdb_in *in, struct rdb_text *text)
{
    enum { COMPRESSED = 3 };
    const uint8_t *at;
    uint64_t len;
    bool special;

    text->owned = NULL;
    if (!read_length(in, &len, &special))
        return false;
    if (special && len == COMPRESSED)
        return read_compressed(in, text);
    if (special && len > COMPRESSED)
        return false;
    if ((at = rdb_take(in, special ? (size_t)1 << len : len)) == NULL)
        return false;
    if (special)
        put_number(text, signed_little_endian(at, 1u << len));
    else
        text->bytes = (struct slice){at, len};
    return true;
}

/* ---- listpacks: redis 7 and later ---- */

/* Returns how many bytes the length at the end of an entry needs. */
static size_t listpack_back(size_t len)
{
    return len <= 127 ? 1 : len < 16383 ? 2 : len < 2097151 ? 3 : len < 268435455 ? 4 : 5;
}

static bool take_string(struct rdb_in *in, struct rdb_text *text, uint64_t len)
{
    text->bytes = (struct slice){rdb_take(in, len), len};
    return text->bytes.data != NULL;
}

static bool take_integer(struct rdb_in *in, struct rdb_text *text, unsigned bytes)
{
    const uint8_t *at = rdb_take(in, bytes);

    if (at != NULL)
        put_number(text, signed_little_endian(at, bytes));
    return at != NULL;
}

static bool listpack_entry(struct rdb_in *in, struct rdb_text *text)
{
    static const uint8_t widths[] = {2, 3, 4, 8}; /* the number of bytes after 0xf1 to 0xf4 */
    uint8_t first = *in->at++;
    const uint8_t *more;

    if (first < 0x80) {
        put_number(text, first);
        return true;
    }
    if (first < 0xc0)
        return take_string(in, text, first & 63);
    if (first < 0xf0) {
        if ((more = rdb_take(in, 1)) == NULL)
            return false;
        if (first >= 0xe0)
            return take_string(in, text, (uint64_t)(first & 15) << 8 | *more);
        put_number(text, with_sign((uint64_t)(first & 31) << 8 | *more, 13));
        return true;
    }
    if (first == 0xf0)
        return (more = rdb_take(in, 4)) != NULL && take_string(in, text, little_endian(more, 4));
    return first <= 0xf4 && take_integer(in, text, widths[first - 0xf1]);
}

/* ---- ziplists: before redis 7 ---- */

static bool ziplist_entry(struct rdb_in *in, struct rdb_text *text)
{
    enum { LONG_BEFORE = 254 };
    const uint8_t *before = rdb_take(in, 1), *first, *more;

    if (before == NULL || (*before == LONG_BEFORE && rdb_take(in, 4) == NULL) ||
        (first = rdb_take(in, 1)) == NULL)
        return false;
    switch (*first >> 6) {
    case 0: return take_string(in, text, *first);
    case 1:
        return (more = rdb_take(in, 1)) != NULL &&
               take_string(in, text, (uint64_t)(*first & 63) << 8 | *more);
    case 2:
        return *first == 0x80 && (more = rdb_take(in, 4)) != NULL &&
               take_string(in, text, big_endian(more, 4));
    default: break;
    }
    switch (*first) {
    case 0xc0: return take_integer(in, text, 2);
    case 0xd0: return take_integer(in, text, 4);
    case 0xe0: return take_integer(in, text, 8);
    case 0xf0: return take_integer(in, text, 3);
    case 0xfe: return take_integer(in, text, 1);
    default: break;
    }
    put_number(text, (*first & 15) - 1);
    return *first > 0xf0 && *first < 0xfe;
}

/* ---- all packed forms ---- */

bool rdb_items_begin(struct rdb_items *items, enum rdb_pack form, struct slice bytes)
{
    enum { ZIPLIST_HEAD = 10, INTSET_HEAD = 8 };
    static const uint8_t heads[] = {RDB_LISTPACK_HEAD, ZIPLIST_HEAD, INTSET_HEAD};
    struct rdb_in *in = &items->in;

    *items = (struct rdb_items){.form = form, .in = {bytes.data, bytes.data + bytes.len}};
    if (rdb_take(in, heads[form]) == NULL)
        return false;
    if (form != RDB_INTSET)
        return little_endian(bytes.data, 4) == bytes.len && rdb_left(in) > 0 && in->end[-1] == 0xff;
    items->width = (unsigned)little_endian(bytes.data, 4);
    items->left = (uint32_t)little_endian(bytes.data + 4, 4);
    return (items->width == 2 || items->width == 4 || items->width == 8) &&
           rdb_left(in) == (uint64_t)items->left * items->width;
}

int rdb_items_next(struct rdb_items *items, struct rdb_text *text)
{
    struct rdb_in *in = &items->in;
    const uint8_t *from = in->at;

    text->owned = NULL;
    if (items->form == RDB_INTSET) {
        if (items->left == 0)
            return 0;
        items->left--;
        return take_integer(in, text, items->width) ? 1 : -1;
    }
    if (in->at == in->end)
        return -1;
    if (*in->at == 0xff)
        return in->at + 1 == in->end ? 0 : -1;
    if (items->form == RDB_ZIPLIST)
        return ziplist_entry(in, text) ? 1 : -1;
    return listpack_entry(in, text) && rdb_take(in, listpack_back((size_t)(in->at - from))) != NULL ? 1 : -1;
}

/* ---- writing ---- */

uint8_t *rdb_put_length(uint8_t *to, uint64_t len)
{
    unsigned bytes = len <= UINT32_MAX ? 4 : 8;

    if (len < 64) {
        *to++ = (uint8_t)len;
        return to;
    }
    if (len < 16384) {
        *to++ = (uint8_t)(0x40 | len >> 8);
        *to++ = (uint8_t)len;
        return to;
    }
    *to++ = bytes == 4 ? 0x80 : 0x81;
    for (unsigned i = bytes; i > 0; i--)
        *to++ = (uint8_t)(len >> (8 * (i - 1)));
    return to;
}

void rdb_write_length(struct out *to, uint64_t len)
{
    out_commit(to, rdb_put_length(out_room(to, RDB_LENGTH_MAX), len));
}

void rdb_write_text(struct out *to, struct slice text)
{
    uint8_t *at = out_room(to, RDB_LENGTH_MAX + text.len);

    if (at == NULL)
        return;
    at = rdb_put_length(at, text.len);
    out_commit(to, text.len > 0 ? mempcpy(at, text.data, text.len) : at);
}

static uint8_t *put_little_endian(uint8_t *to, uint64_t number, unsigned bytes)
{
    for (unsigned i = 0; i < bytes; i++)
        *to++ = (uint8_t)(number >> (8 * i));
    return to;
}

/* Writes the length of the entry at its end, so that the listpack can be read backwards. */
static uint8_t *end_item(const uint8_t *from, uint8_t *to)
{
    size_t len = (size_t)(to - from), back = listpack_back(len);

    for (size_t i = 0; i < back; i++)
        *to++ = (uint8_t)((len >> (7 * (back - 1 - i)) & 0x7f) | (i > 0 ? 0x80 : 0));
    return to;
}

uint8_t *rdb_put_integer_item(uint8_t *to, int64_t number)
{
    bool is_short = number >= 0 && number < 128;

    *to = is_short ? (uint8_t)number : 0xf4;
    return end_item(to, is_short ? to + 1 : number_put(to + 1, (uint64_t)number, 8));
}

/* Numbers must be written as numbers, because redis changes some of them in place. */
uint8_t *rdb_put_item(uint8_t *to, struct slice text)
{
    uint8_t *bytes = to + 1;
    int64_t number;

    if (slice_to_i64(text, &number))
        return rdb_put_integer_item(to, number);
    *to = text.len < 64 ? (uint8_t)(0x80 | text.len) : 0xf0;
    if (text.len >= 64)
        bytes = put_little_endian(bytes, text.len, 4);
    if (text.len > 0)
        memcpy(bytes, text.data, text.len);
    return end_item(to, bytes + text.len);
}

uint8_t *rdb_end_listpack(uint8_t *pack, uint8_t *end, uint32_t items)
{
    *end++ = 0xff;
    put_little_endian(put_little_endian(pack, (uint64_t)(end - pack), 4),
                      items < UINT16_MAX ? items : UINT16_MAX, 2);
    return end;
}
