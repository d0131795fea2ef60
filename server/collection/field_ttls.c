#include "server/collection/field_ttls.h"

#include "server/collection/packed_member.h"

static bool is_timed(const uint8_t *run)
{
    return (run[1] & COLLECTION_TIMED) != 0;
}
static size_t moments_size(const uint8_t *run)
{
    return is_timed(run) ? collection_head(run).packed_count * sizeof(double) : 0;
}

size_t moments_part(uint8_t *run, size_t len, double moments[PACKED_COUNT_MAX])
{
    size_t size = moments_size(run);

    if (size > 0)
        memcpy(moments, run + len - size, size);
    for (size_t i = size / sizeof *moments; i < PACKED_COUNT_MAX; i++)
        moments[i] = HASHED_NEVER;
    run[1] &= (uint8_t)~COLLECTION_TIMED;
    return len - size;
}

size_t moments_join(uint8_t *run, size_t len, const double moments[PACKED_COUNT_MAX])
{
    uint32_t count = collection_head(run).packed_count, timed = 0;

    for (uint32_t i = 0; i < count; i++)
        timed += moments[i] != HASHED_NEVER;
    if (timed == 0)
        return len;
    if (len + count * sizeof *moments > PACKED_MAX)
        return 0;
    run[1] |= COLLECTION_TIMED;
    memcpy(run + len, moments, count * sizeof *moments);
    return len + count * sizeof *moments;
}

uint32_t moments_expire(uint8_t *run, size_t *len, double moments[PACKED_COUNT_MAX], double now)
{
    struct collection_head head = collection_head(run);
    const uint8_t *from = run + PACKED_HEAD, *end = run + *len, *next;
    uint8_t *to = run + PACKED_HEAD;
    uint32_t left = 0, expired = 0;
    struct slice field, value;

    for (uint32_t i = 0; from < end; i++, from = next) {
        next = member_get(from, &field, &value, COLLECTION_HASH);
        if (moments[i] <= now) {
            expired++;
            continue;
        }
        moments[left++] = moments[i];
        if (expired > 0)
            memmove(to, from, (size_t)(next - from));
        to += next - from;
    }
    *len = (size_t)(to - run);
    head.packed_count = (uint16_t)left;
    memcpy(run, &head, sizeof head);
    return expired;
}

int moments_place(const uint8_t *run, size_t len, struct slice field)
{
    struct slice f, v;
    int place = 0;

    for (const uint8_t *at = run + PACKED_HEAD; at < run + len; place++) {
        at = member_get(at, &f, &v, COLLECTION_HASH);
        if (slice_equals(f, field))
            return place;
    }
    return -1;
}

void moments_remove(double moments[PACKED_COUNT_MAX], int place)
{
    memmove(moments + place, moments + place + 1, (size_t)(PACKED_COUNT_MAX - 1 - place) * sizeof *moments);
    moments[PACKED_COUNT_MAX - 1] = HASHED_NEVER;
}

double moments_next_due(const uint8_t *run, size_t len)
{
    double least = HASHED_NEVER, moment;

    for (size_t at = len - moments_size(run); at < len; at += sizeof moment) {
        memcpy(&moment, run + at, sizeof moment);
        least = moment < least ? moment : least;
    }
    return least;
}

double moments_last_due(const uint8_t *run, size_t len)
{
    double most = 0, moment;

    for (size_t at = len - moments_size(run); at < len; at += sizeof moment) {
        memcpy(&moment, run + at, sizeof moment);
        most = moment > most ? moment : most;
    }
    return most;
}

size_t moments_check(const uint8_t *run, size_t len)
{
    size_t size = moments_size(run);
    double moment;

    if (size == 0)
        return is_timed(run) ? 0 : len;
    if (run[0] != COLLECTION_HASH || len < PACKED_HEAD + size)
        return 0;
    for (size_t at = len - size; at < len; at += sizeof moment) {
        memcpy(&moment, run + at, sizeof moment);
        if (isnan(moment) || moment == -HASHED_NEVER)
            return 0;
    }
    return len - size;
}

void moments_shift(uint8_t *run, size_t len, double ahead)
{
    double moment;

    for (size_t at = len - moments_size(run); at < len; at += sizeof moment) {
        memcpy(&moment, run + at, sizeof moment);
        moment += ahead;
        memcpy(run + at, &moment, sizeof moment);
    }
}
