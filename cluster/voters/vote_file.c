#include "cluster/voters/vote_file.h"

#include <xxhash.h>

#include "protocol/bytes.h"
#include "server/base/check.h"

enum { CHECKSUM_AT = VOTE_SECTOR_BYTES - 8 };
enum { VOUCHES = 1, REVOUCHES = 2 };
static const uint8_t magic_and_version[] = {'C', 'R', 'L', 'V', 1};

void vote_sector_seal(const struct node_id *id, uint8_t bytes[VOTE_SECTOR_BYTES])
{
    uint64_t seed = XXH3_64bits(id->bytes, sizeof id->bytes);

    number_put(bytes + CHECKSUM_AT, XXH3_64bits_withSeed(bytes, CHECKSUM_AT, seed), 8);
}

void vote_sector_write(const struct vote_sector *s, const struct node_id *id,
                       uint8_t bytes[VOTE_SECTOR_BYTES])
{
    uint8_t *at = bytes + sizeof magic_and_version;

    memset(bytes, 0, VOTE_SECTOR_BYTES);
    memcpy(bytes, magic_and_version, sizeof magic_and_version);
    at = number_put(at, s->place, 1);
    at = number_put(at, s->first, 2);
    at = number_put(at, s->granules, 2);
    at = number_put(at, s->boots, 8);
    at = number_put(at, s->record, 8);
    at = number_put(at, s->list, 8);
    for (const struct vote *v = s->votes; v < s->votes + VOTES_PER_SECTOR; v++) {
        at = number_put(at, v->data_epoch.number, 8);
        at = number_put(at, v->data_epoch.founder, 8);
        at = number_put(at, v->data_epoch.transfers, 4);
        at = number_put(at, v->holder, 8);
        at = number_put(at, v->mark, 8);
        at = number_put(at, (v->vouches ? VOUCHES : 0U) | (v->revouches ? REVOUCHES : 0U), 1);
    }
    CHECK(at <= bytes + CHECKSUM_AT);
    vote_sector_seal(id, bytes);
}

static uint64_t take(const uint8_t **at, unsigned bytes)
{
    *at += bytes;
    return number_get(*at - bytes, bytes);
}

/* The limits of a data epoch are those of grant_message.c. */
static bool read_vote(const uint8_t **at, struct vote *v)
{
    uint64_t flags;

    v->data_epoch.number = take(at, 8);
    v->data_epoch.founder = take(at, 8);
    v->data_epoch.transfers = (uint32_t)take(at, 4);
    v->holder = take(at, 8);
    v->mark = take(at, 8);
    flags = take(at, 1);
    v->vouches = flags & VOUCHES;
    v->revouches = flags & REVOUCHES;
    return v->data_epoch.number <= INT64_MAX && v->data_epoch.transfers <= INT32_MAX &&
           (v->data_epoch.number == 0) == (v->mark == 0) && (v->vouches || !v->revouches);
}

bool vote_sector_read(const uint8_t bytes[VOTE_SECTOR_BYTES], const struct node_id *id, struct vote_sector *s)
{
    const uint8_t *at = bytes + sizeof magic_and_version;
    uint8_t again[VOTE_SECTOR_BYTES];

    s->place = (unsigned)take(&at, 1);
    s->first = (unsigned)take(&at, 2);
    s->granules = (unsigned)take(&at, 2);
    s->boots = take(&at, 8);
    s->record = take(&at, 8);
    s->list = take(&at, 8);
    for (unsigned i = 0; i < VOTES_PER_SECTOR; i++)
        if (!read_vote(&at, &s->votes[i]))
            return false;
    /* There is only one encoding, so this checks the version, the unused bits and the checksum. */
    vote_sector_write(s, id, again);
    return memcmp(again, bytes, sizeof again) == 0;
}
