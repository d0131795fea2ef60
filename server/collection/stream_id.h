/* stream_id.h - the ID of a stream entry: a time in milliseconds, and a sequence number for entries with the
 * same time.
 *
 * In an image, an ID has 16 bytes with the highest byte first, so memcmp() can compare IDs. Other 64-bit
 * numbers are stored as two 32-bit numbers (struct halves), because pieces of a heap are only aligned to 4
 * bytes. */
#ifndef CORRAL_STREAM_ID_H
#define CORRAL_STREAM_ID_H

#include <stdint.h>
#include <string.h>

struct stream_id {
    uint64_t ms, seq;
};

#define STREAM_ID_MAX ((struct stream_id){UINT64_MAX, UINT64_MAX})

static inline int stream_id_compare(struct stream_id a, struct stream_id b)
{
    if (a.ms != b.ms)
        return a.ms < b.ms ? -1 : 1;
    return a.seq == b.seq ? 0 : a.seq < b.seq ? -1 : 1;
}
static inline bool stream_id_is_zero(struct stream_id id)
{
    return id.ms == 0 && id.seq == 0;
}

/* Change *id to the next ID or to the previous one. Return false if there is none. */
static inline bool stream_id_up(struct stream_id *id)
{
    if (++id->seq != 0 || ++id->ms != 0)
        return true;
    *id = STREAM_ID_MAX;
    return false;
}
static inline bool stream_id_down(struct stream_id *id)
{
    if (stream_id_is_zero(*id))
        return false;
    id->ms -= id->seq == 0;
    id->seq--;
    return true;
}

enum { STREAM_ID_BYTES = 16 };

static inline void stream_id_keep(uint8_t to[STREAM_ID_BYTES], struct stream_id id)
{
    uint64_t ms = __builtin_bswap64(id.ms), seq = __builtin_bswap64(id.seq);

    memcpy(to, &ms, sizeof ms);
    memcpy(to + 8, &seq, sizeof seq);
}
static inline struct stream_id stream_id_kept(const uint8_t from[STREAM_ID_BYTES])
{
    uint64_t ms, seq;

    memcpy(&ms, from, sizeof ms);
    memcpy(&seq, from + 8, sizeof seq);
    return (struct stream_id){__builtin_bswap64(ms), __builtin_bswap64(seq)};
}

struct halves {
    uint32_t low, high;
};
static inline struct halves halves_of(uint64_t number)
{
    return (struct halves){(uint32_t)number, (uint32_t)(number >> 32)};
}
static inline uint64_t halves_join(struct halves h)
{
    return (uint64_t)h.high << 32 | h.low;
}

#endif
