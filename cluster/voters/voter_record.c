#include "cluster/voters/voter_record.h"

#include <xxhash.h>

#include "server/base/check.h"

/* ---- sets ------------------------------------------------------------- */

bool voters_are_majority(uint32_t set, uint32_t yes)
{
    yes &= set;
    for (uint32_t no = set & ~yes; no != 0; no &= no - 1)
        yes &= yes - 1; /* each no cancels a yes */
    return yes != 0;
}

bool voters_are_enough(const struct voter_sets *sets, uint32_t yes)
{
    return voters_are_majority(sets->now, yes) && (sets->old == 0 || voters_are_majority(sets->old, yes));
}

struct voter_sets voters_sets(const struct voters_record *r)
{
    struct voter_sets sets = {0};

    for (unsigned i = 0; i < r->count; i++) {
        sets.vacant |= r->number > 0 && node_id_equals(&r->voter[i].id, &unknown_voter) ? 1U << i : 0;
        sets.now |= r->voter[i].sets & VOTER_NOW ? 1U << i : 0;
        sets.old |= r->voter[i].sets & VOTER_OLD ? 1U << i : 0;
    }
    return sets;
}

unsigned voters_find(const struct voters_record *r, const struct node_id *id)
{
    unsigned i = 0;

    while (i < r->count && !node_id_equals(&r->voter[i].id, id))
        i++;
    return i;
}

/* ---- records ---------------------------------------------------------- */

uint64_t voters_hash(const struct voters_record *r)
{
    uint8_t bytes[VOTERS_BYTES_MAX];

    return XXH3_64bits(bytes, voters_write(r, bytes));
}

bool voters_replace(const struct voters_record *r, const struct voters_record *known)
{
    return r->number != known->number ? r->number > known->number : voters_hash(r) > voters_hash(known);
}

struct voters_record voters_joint(const struct voters_record *r, const struct voter *now, unsigned count)
{
    struct voters_record joint = *r;

    CHECK(count > 0 && count <= VOTER_SET_MAX && r->count <= VOTER_SET_MAX && !voters_are_joint(r));
    joint.number++;
    for (unsigned i = 0; i < joint.count; i++)
        joint.voter[i].sets = VOTER_OLD;
    for (unsigned i = 0; i < count; i++) {
        unsigned at = voters_find(r, &now[i].id);

        if (at < r->count) {
            joint.voter[at].at = now[i].at;
            joint.voter[at].sets |= VOTER_NOW;
            continue;
        }
        joint.voter[joint.count] = now[i];
        joint.voter[joint.count++].sets = VOTER_NOW;
    }
    return joint;
}

struct voters_record voters_final(const struct voters_record *joint)
{
    struct voters_record r = {.number = joint->number + 1};

    CHECK(voters_are_joint(joint));
    for (unsigned i = 0; i < joint->count; i++) {
        if (!(joint->voter[i].sets & VOTER_NOW))
            continue;
        r.voter[r.count] = joint->voter[i];
        r.voter[r.count++].sets = VOTER_NOW;
    }
    return r;
}

/* In record 0, the ids of the voters are not certain, so only their number is compared. */
bool voters_may_follow(const struct voters_record *r, const struct voters_record *next)
{
    struct voters_record final;
    unsigned old = 0;

    if (next->number != r->number + 1)
        return false;
    if (voters_are_joint(r)) {
        final = voters_final(r);
        return voters_hash(&final) == voters_hash(next);
    }
    for (unsigned i = 0; i < next->count; i++) {
        if (!(next->voter[i].sets & VOTER_OLD))
            continue;
        old++;
        if (r->number > 0 && voters_find(r, &next->voter[i].id) == r->count)
            return false;
    }
    return old == r->count;
}

/* ---- bytes ------------------------------------------------------------ */

size_t voters_write(const struct voters_record *r, uint8_t *to)
{
    uint8_t *at = big_endian_put(to, r->number, 8);

    *at++ = (uint8_t)r->count;
    for (const struct voter *v = r->voter; v < r->voter + r->count; v++) {
        *at++ = v->sets;
        at = mempcpy(at, v->id.bytes, NODE_ID_BYTES);
        at = mempcpy(at, v->at.ip, sizeof v->at.ip);
        at = big_endian_put(at, v->at.port, 2);
    }
    return (size_t)(at - to);
}

static const uint8_t *take(struct slice *from, size_t len)
{
    *from = (struct slice){from->data + len, from->len - len};
    return (const uint8_t *)from->data - len;
}

/* Each set has at most VOTER_SET_MAX voters, and no node is in the record twice. */
bool voters_are_valid(const struct voters_record *r)
{
    struct voter_sets sets = voters_sets(r);

    if (r->number == 0)
        return r->count == 0;

    for (unsigned i = 0; i < r->count; i++) {
        const struct voter *v = &r->voter[i];

        if (v->sets == 0 || v->sets > (VOTER_NOW | VOTER_OLD))
            return false;
        if (node_id_equals(&v->id, &unknown_voter) ? v->sets != VOTER_OLD : voters_find(r, &v->id) != i)
            return false;
    }
    return r->number < INT64_MAX && sets.now != 0 && __builtin_popcount(sets.now) <= VOTER_SET_MAX &&
           __builtin_popcount(sets.old) <= VOTER_SET_MAX;
}

bool voters_read(struct slice *from, struct voters_record *r)
{
    uint8_t count;

    *r = (struct voters_record){0};
    if (from->len < sizeof r->number + 1)
        return false;
    r->number = big_endian_get(take(from, 8), 8);
    count = *take(from, 1);
    if (count > VOTERS_MAX || from->len < (size_t)count * VOTER_BYTES)
        return false;
    for (r->count = 0; r->count < count; r->count++) {
        struct voter *v = &r->voter[r->count];

        v->sets = *take(from, 1);
        memcpy(v->id.bytes, take(from, NODE_ID_BYTES), NODE_ID_BYTES);
        memcpy(v->at.ip, take(from, sizeof v->at.ip), sizeof v->at.ip);
        v->at.port = (uint16_t)big_endian_get(take(from, 2), 2);
    }
    return r->number > 0 && voters_are_valid(r);
}
