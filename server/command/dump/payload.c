#include "server/command/dump/payload.h"

#include <math.h>
#include <stdlib.h>

#include "server/command/dump/crc64.h"
#include "server/command/dump/rdb.h"

enum {
    VERSION_WRITTEN = 9,       /* redis 5 and later can read it */
    VERSION_7 = 10,            /* redis 7.0 */
    VERSION_WITH_MOMENTS = 12, /* redis 7.4 */
    VERSION_MAX = 31,          /* later versions have only added types, which are refused anyway */
    VALKEY_VERSION = 80,       /* Valkey 9.0; 9.2 has 81 */
    VALKEY_VERSION_MAX = 99,
    TYPES_ALIKE = 22, /* from this number on, redis and Valkey use the same number for different types */
    SUM = 8,
};

/* ---- version and checksum ---- */

static uint64_t version_of(struct slice payload)
{
    return number_get(payload.data + payload.len - PAYLOAD_TAIL, 2);
}

static bool is_known(uint64_t version)
{
    return version <= VERSION_MAX || (version >= VALKEY_VERSION && version <= VALKEY_VERSION_MAX);
}

bool payload_is_valid(struct slice payload)
{
    return payload.len >= PAYLOAD_TAIL && is_known(version_of(payload)) &&
           number_get(payload.data + payload.len - SUM, SUM) ==
               crc64((struct slice){payload.data, payload.len - SUM});
}

int payload_type(struct slice payload)
{
    bool is_other = payload.len <= PAYLOAD_TAIL ||
                    (version_of(payload) >= VALKEY_VERSION && payload.data[0] >= TYPES_ALIKE);

    return is_other ? -1 : payload.data[0];
}

uint8_t *payload_end(uint8_t *payload, uint8_t *end, enum payload_type type)
{
    unsigned version = type == PAYLOAD_VALKEY_HASH                           ? VALKEY_VERSION
                       : type == PAYLOAD_HASH_TIMED                          ? VERSION_WITH_MOMENTS
                       : type == PAYLOAD_FUNCTIONS || type == PAYLOAD_STREAM ? VERSION_7
                                                                             : VERSION_WRITTEN;

    end = number_put(end, version, 2);
    return number_put(end, crc64((struct slice){payload, (size_t)(end - payload)}), SUM);
}

/* ---- types ---- */

/* How the members are written: one after the other, or in one or several packs. */
enum form { PLAIN, PACKED, PACKS, PACKS_OR_PLAIN };

/* How the expiry times of a hash's fields are written. */
enum moments {
    NEVER,
    AFTER_FIRST /* see read_moment() */,
    BY_THEMSELVES /* 8 bytes after the value; -1: never */
};

struct type {
    uint8_t type;
    enum value_kind kind;
    enum form form;
    enum rdb_pack pack;
    enum moments moments;
    bool score_is_text;
};

static const struct type types[] = {
    {PAYLOAD_STRING, VALUE_STRING, PLAIN, 0, NEVER, false},
    {PAYLOAD_LIST, VALUE_LIST, PLAIN, 0, NEVER, false},
    {PAYLOAD_SET, VALUE_SET, PLAIN, 0, NEVER, false},
    {3, VALUE_SORTED, PLAIN, 0, NEVER, true},
    {PAYLOAD_HASH, VALUE_HASH, PLAIN, 0, NEVER, false},
    {PAYLOAD_SORTED, VALUE_SORTED, PLAIN, 0, NEVER, false},
    {10, VALUE_LIST, PACKED, RDB_ZIPLIST, NEVER, false},
    {11, VALUE_SET, PACKED, RDB_INTSET, NEVER, false},
    {12, VALUE_SORTED, PACKED, RDB_ZIPLIST, NEVER, false},
    {13, VALUE_HASH, PACKED, RDB_ZIPLIST, NEVER, false},
    {14, VALUE_LIST, PACKS, RDB_ZIPLIST, NEVER, false},
    {16, VALUE_HASH, PACKED, RDB_LISTPACK, NEVER, false},
    {17, VALUE_SORTED, PACKED, RDB_LISTPACK, NEVER, false},
    {18, VALUE_LIST, PACKS_OR_PLAIN, RDB_LISTPACK, NEVER, false},
    {20, VALUE_SET, PACKED, RDB_LISTPACK, NEVER, false},
    {PAYLOAD_HASH_TIMED, VALUE_HASH, PLAIN, 0, AFTER_FIRST, false},
    {PAYLOAD_HASH_TIMED_PACKED, VALUE_HASH, PACKED, RDB_LISTPACK, AFTER_FIRST, false},
};

static const struct type valkey_hash = {PAYLOAD_VALKEY_HASH, VALUE_HASH, PLAIN, 0, BY_THEMSELVES, false};

static const struct type *find_type(uint8_t type, uint64_t version)
{
    if (version >= VALKEY_VERSION && type >= TYPES_ALIKE)
        return type == valkey_hash.type ? &valkey_hash : NULL;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (types[i].type == type)
            return &types[i];
    return NULL;
}

/* ---- members of a pack ---- */

static bool number_of(struct slice text, double *number)
{
    char copy[64], *end;

    if (text.len == 0 || text.len >= sizeof copy)
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    *number = strtod(copy, &end);
    return end == copy + text.len && !isnan(*number);
}

/* Reads what belongs to the name that was read: a score, or a value and its expiry time. */
static bool read_rest(const struct type *t, struct rdb_items *items, struct rdb_text *more,
                      struct payload_member *m)
{
    int64_t moment;

    if (t->kind != VALUE_SORTED && t->kind != VALUE_HASH)
        return true;
    if (rdb_items_next(items, &more[0]) != 1)
        return false;
    if (t->kind == VALUE_SORTED)
        return number_of(more[0].bytes, &m->score);
    m->value = more[0].bytes;
    if (t->moments == NEVER)
        return true;
    if (rdb_items_next(items, &more[1]) != 1 || !slice_to_i64(more[1].bytes, &moment) || moment < 0)
        return false;
    m->until_ms = (uint64_t)moment;
    return true;
}

static bool read_pack(const struct type *t, struct rdb_in *in, const struct payload_sink *sink)
{
    struct rdb_text pack, name, more[2];
    struct rdb_items items;
    bool valid = rdb_text(in, &pack) && rdb_items_begin(&items, t->pack, pack.bytes);
    int next = 0;

    while (valid && (next = rdb_items_next(&items, &name)) == 1) {
        struct payload_member m = {.name = name.bytes};

        valid = read_rest(t, &items, more, &m) && sink->put(sink->arg, &m);
    }
    rdb_text_free(&pack);
    return valid && next == 0;
}

/* ---- members without a pack ---- */

/* Reads the expiry time of a field, which is written before the field as a length. It is the difference to
 * the earliest expiry time of the hash, plus 1. 0 means that the field never expires. */
static bool read_moment(struct rdb_in *in, uint64_t first, uint64_t *until_ms)
{
    uint64_t later;

    if (!rdb_length(in, &later) || later > UINT64_MAX - first)
        return false;
    *until_ms = later > 0 ? first + later - 1 : 0;
    return true;
}

static bool read_own_moment(struct rdb_in *in, uint64_t *until_ms)
{
    if (!rdb_u64(in, until_ms))
        return false;
    if (*until_ms == UINT64_MAX)
        *until_ms = 0;
    return true;
}

static bool read_plain(const struct type *t, struct rdb_in *in, uint64_t first,
                       const struct payload_sink *sink)
{
    struct payload_member m = {.until_ms = 0};
    struct rdb_text name, value; /* too long to fill them with zeros for each member */
    bool valid;

    name.owned = NULL;
    value.owned = NULL;
    valid = (t->moments != AFTER_FIRST || read_moment(in, first, &m.until_ms)) &&
            rdb_text_into(in, &name, &m.name);
    if (valid && t->kind == VALUE_HASH)
        valid = rdb_text_into(in, &value, &m.value) &&
                (t->moments != BY_THEMSELVES || read_own_moment(in, &m.until_ms));
    if (valid && t->kind == VALUE_SORTED)
        valid = t->score_is_text ? rdb_double_text(in, &m.score) : rdb_double(in, &m.score);
    valid = valid && sink->put(sink->arg, &m);
    rdb_text_free(&name);
    rdb_text_free(&value);
    return valid;
}

static bool read_next(const struct type *t, struct rdb_in *in, uint64_t first,
                      const struct payload_sink *sink)
{
    enum { IS_PLAIN = 1, IS_PACK = 2 };
    uint64_t container = t->form == PLAIN ? IS_PLAIN : IS_PACK;

    if (t->form == PACKS_OR_PLAIN && !rdb_length(in, &container))
        return false;
    if (container == IS_PLAIN)
        return read_plain(t, in, first, sink);
    return container == IS_PACK && read_pack(t, in, sink);
}

bool payload_read(struct slice payload, const struct payload_sink *sink)
{
    struct rdb_in in = {payload.data + 1, payload.data + payload.len - PAYLOAD_TAIL};
    const struct type *t =
        payload.len > PAYLOAD_TAIL ? find_type(payload.data[0], version_of(payload)) : NULL;
    uint64_t count = 1, first = 0;

    if (t == NULL || !sink->begin(sink->arg, t->kind) || (t->moments == AFTER_FIRST && !rdb_u64(&in, &first)))
        return false;
    if (t->kind != VALUE_STRING && t->form != PACKED && !rdb_length(&in, &count))
        return false;
    for (; count > 0; count--)
        if (!read_next(t, &in, first, sink))
            return false;
    return rdb_left(&in) == 0;
}
