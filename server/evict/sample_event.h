/* sample_event.h - what has happened to a key of the sample, as CORRAL SAMPLE READ returns it. An event has
 * no names and no values, only hashes and stored sizes. */
#ifndef CORRAL_SAMPLE_EVENT_H
#define CORRAL_SAMPLE_EVENT_H

#include "protocol/bytes.h"

/* These numbers are sent, so add new ones at the end. */
enum sample_op {
    SAMPLE_HIT,
    SAMPLE_MISSED,
    SAMPLE_STORED,
    SAMPLE_EXPIRES, /* the item has got another expiry */
    SAMPLE_DROPPED,
    SAMPLE_RESIZED,   /* the item was compressed or decompressed, which is no use of it */
    SAMPLE_FIELD_HIT, /* these two follow the read of a hash, once for each field that it names */
    SAMPLE_FIELD_MISSED,
    SAMPLE_FLUSHED_DB,
    SAMPLE_FLUSHED_ALL,
    SAMPLE_OPS
};

struct sample_event {
    enum sample_op op;
    uint8_t db;
    uint8_t family; /* a hash of the prefix of the key, such as "page" in page:17 */
    uint64_t hash;
    int64_t time_ms, expires_ms; /* 0: it does not expire */
    uint32_t weight;             /* the bytes of the item in the store; 0 if they are unknown */
    uint32_t field, fields;      /* a hash of the field's name, and the number of fields that the item has */
};

enum { SAMPLE_EVENT_BYTES = 35, SAMPLE_HALVINGS_MAX = 28 };

static inline void sample_event_write(uint8_t *to, const struct sample_event *e)
{
    const int64_t latest = (INT64_C(1) << 48) - 1;

    to = number_put(to, e->op, 1);
    to = number_put(to, e->db, 1);
    to = number_put(to, e->family, 1);
    to = number_put(to, e->hash, 8);
    to = number_put(to, (uint64_t)e->time_ms, 6);
    to = number_put(to, (uint64_t)(e->expires_ms < latest ? e->expires_ms : latest), 6);
    to = number_put(to, e->weight, 4);
    to = number_put(to, e->field, 4);
    number_put(to, e->fields, 4);
}

/* Returns false if the operation is unknown. */
static inline bool sample_event_read(const uint8_t *from, struct sample_event *e)
{
    *e = (struct sample_event){.op = from[0] < SAMPLE_OPS ? from[0] : SAMPLE_OPS,
                               .db = from[1],
                               .family = from[2],
                               .hash = number_get(from + 3, 8),
                               .time_ms = (int64_t)number_get(from + 11, 6),
                               .expires_ms = (int64_t)number_get(from + 17, 6),
                               .weight = (uint32_t)number_get(from + 23, 4),
                               .field = (uint32_t)number_get(from + 27, 4),
                               .fields = (uint32_t)number_get(from + 31, 4)};
    return e->op != SAMPLE_OPS;
}

#endif
