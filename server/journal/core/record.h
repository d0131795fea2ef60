/* record.h - the bytes of the journal's records. Files contain them, so their meaning must never change.
 *
 * A *number* has 7 bits in each byte, the lowest first; the highest bit says that another byte follows. A
 * *signed* number is doubled, and inverted if it is negative. A *text* is its length and its bytes. A *key*
 * is the number by which clients select its database, and a text. Times count from the last RECORD_TIME.
 *
 * Each record begins with its kind:
 *
 *   TIME       the writer's clock of items | signed: how far Unix time is ahead of it
 *   PUT        key | head | state | client flags | text: the value, in the layout of the store
 *   HEAD       key | head
 *   STEPS      key | kind of the collection, or 0 | its new count + 1, or 0 | text: the steps (steps.h)
 *   DROP       key
 *   FLUSH      database + 1, or 0 for all
 *   FLUSH_AT   time until database 0 is to be flushed + 1, or 0 if this is not planned any more
 *   SWAP       two databases
 *   GROUPS     database | enum group_kind | number of names | a text for each
 *   LIBRARIES  text: all libraries, as in the save-file
 *   BEGIN, END of a walk
 *
 * Only standbys get these. The first three are about copies of keys that are not kept:
 *
 *   COPY       like PUT
 *   UNCOPY     key
 *   PROLONG    key | 1 if it expires, or 0 | signed: time to live. After a 0, this is 0, or the age of a
 *              possible lock (store/history/write_times.h) whose COPY follows
 *   NOTE       text, see nodes/locations/move_notes.h
 *
 *   head       bits of enum record_head | signed: time to live | cas | number of tags, and 8 bytes for each
 */
#ifndef CORRAL_JOURNAL_RECORD_H
#define CORRAL_JOURNAL_RECORD_H

#include "server/core/out.h"

enum record_kind {
    RECORD_TIME = 1,
    RECORD_PUT,
    RECORD_HEAD,
    RECORD_STEPS,
    RECORD_DROP,
    RECORD_FLUSH,
    RECORD_FLUSH_AT,
    RECORD_SWAP,
    RECORD_GROUPS,
    RECORD_LIBRARIES,
    RECORD_BEGIN,
    RECORD_END,
    RECORD_COPY,
    RECORD_UNCOPY,
    RECORD_PROLONG,
    RECORD_NOTE,
};
/* The first three say which parts of the head are there. */
enum record_head {
    HEAD_EXPIRES = 1,
    HEAD_CAS = 2,
    HEAD_TAGS = 4,
    HEAD_KEY_BINARY = 8,
    HEAD_BRIEF = 16,
    HEAD_ALL = 31
};
enum { RECORD_NUMBER_MAX = 10, RECORD_TAG_BYTES = 8 };

/* ---- writing ---- */

static inline uint8_t *record_number_at(uint8_t *at, uint64_t number)
{
    for (; number >= 128; number >>= 7)
        *at++ = (uint8_t)(number | 128);
    *at++ = (uint8_t)number;
    return at;
}
static inline void record_put_number(struct out *out, uint64_t number)
{
    out_commit(out, record_number_at(out_room(out, RECORD_NUMBER_MAX), number));
}
static inline void record_put_signed(struct out *out, int64_t number)
{
    record_put_number(out, number < 0 ? ~((uint64_t)number << 1) : (uint64_t)number << 1);
}
static inline void record_put_text(struct out *out, struct slice text)
{
    record_put_number(out, text.len);
    out_append(out, text.data, text.len);
}

/* ---- reading untrusted bytes ---- */

/* After the first fault, `is_damaged` is set, no bytes are left, and all results are 0 or empty. */
struct record_in {
    struct slice rest;
    bool is_damaged;
};
static inline uint64_t record_refuse(struct record_in *in)
{
    in->is_damaged = true;
    in->rest.len = 0;
    return 0;
}
static inline uint64_t record_number(struct record_in *in)
{
    uint64_t number = 0;

    for (unsigned shift = 0; in->rest.len > 0 && shift < 64; shift += 7) {
        uint8_t byte = *in->rest.data++;

        in->rest.len--;
        number |= (uint64_t)(byte & 127) << shift;
        if (byte < 128)
            return number;
    }
    return record_refuse(in);
}
static inline uint64_t record_at_most(struct record_in *in, uint64_t most)
{
    uint64_t number = record_number(in);

    return number <= most ? number : record_refuse(in);
}
static inline int64_t record_signed(struct record_in *in)
{
    uint64_t number = record_number(in);

    return (int64_t)(number & 1 ? ~(number >> 1) : number >> 1);
}
static inline struct slice record_bytes(struct record_in *in, uint64_t len)
{
    struct slice bytes = {in->rest.data, len <= in->rest.len ? len : record_refuse(in)};

    in->rest.data += bytes.len;
    in->rest.len -= bytes.len;
    return bytes;
}
static inline struct slice record_text(struct record_in *in)
{
    return record_bytes(in, record_number(in));
}

#endif
