/* common.c - counts the members that several sets have in common, without creating the intersection. */
#include <string.h>

#include "server/collection/entry.h"
#include "server/collection/hashed.h"
#include "server/command/collection/access.h"
#include "server/command/collection/members.h"

/* Members that may be in all sets. They are stored one after the other, in the format of entry.h. */
struct candidates {
    struct out names;
    uint32_t count;
    bool all; /* the list contains all members of the first set */
};

static void add_candidate(void *arg, struct slice member, struct slice)
{
    struct candidates *c = arg;
    uint8_t *to = out_room(&c->names, piece_size(member.len));

    if (to != NULL)
        out_commit(&c->names, piece_put(to, member));
    c->count++;
}

/* Copies about `most` members of a set. Returns false if there is no memory. If they are a small part of it,
 * they come in the order of their hashes: two sets may have only their newest members in common. */
static bool gather(const struct reading *r, uint32_t most, struct candidates *c)
{
    struct slice member, value;
    uint64_t cursor = 0;
    struct members m;

    if (collection_is_hashed(r->image) && most < collection_count(r->image) / 16) {
        while ((cursor = hashed_scan(r->image, cursor, add_candidate, c)) != 0 && c->count < most)
            ;
    } else {
        for (reading_walk(r, &m); c->count < most && members_next(&m, &member, &value);)
            add_candidate(c, member, value);
    }
    c->all = c->count == collection_count(r->image);
    return !c->names.failed;
}

/* Removes the members that another set does not have. Keeps at most `most` members. */
static void keep(const struct reading *r, uint32_t most, struct candidates *c)
{
    const uint8_t *at = c->names.data;
    uint8_t *to = c->names.data;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < c->count && kept < most; i++) {
        const uint8_t *from = at;
        struct slice member;

        at = piece_get(at, &member);
        if (!reading_find(r, member, NULL))
            continue;
        memmove(to, from, (size_t)(at - from));
        to += at - from;
        kept++;
    }
    c->count = kept;
}

/* Counts how many of the first `first` members of the smallest set are in all sets. Sets *all if this set has
 * no more members. Returns false if it has replied with an error. */
static bool count_some(struct exec *x, const struct request *rq, struct key_words keys,
                       enum collection_kind kind, uint32_t smallest, uint32_t first, uint32_t most,
                       uint32_t *count, bool *all)
{
    struct candidates c = {.all = true};
    uint32_t sets = keys_count(keys), i = smallest;
    bool well = true;

    for (uint32_t n = 0; n < sets && well && (n == 0 || c.count > 0); n++) {
        struct key key = exec_key(x, rq, i);
        struct reading r;

        if (reading_reopen(x, &key, kind, &r) == ACCESS_REFUSED) {
            out_free(&c.names);
            return false;
        }
        if (n > 0)
            keep(&r, n + 1 == sets ? most : UINT32_MAX, &c);
        else if (r.image != NULL)
            well = gather(&r, first, &c);
        reading_close(&r);
        i = i == keys.last ? keys.first : i + 1;
    }
    out_free(&c.names);
    *count = c.count < most ? c.count : most;
    *all = c.all;
    if (!well)
        reply_store_refused(x, STORE_NO_SPACE);
    return well;
}

void reply_common_count(struct exec *x, const struct request *rq, struct key_words keys,
                        enum collection_kind kind, uint32_t smallest, int64_t limit)
{
    enum { BEGIN = 4, MORE = 8 };
    uint32_t most = limit > 0 && limit < UINT32_MAX ? (uint32_t)limit : UINT32_MAX, count = 0;
    uint64_t first = most == UINT32_MAX ? most : (uint64_t)most + BEGIN;
    bool all = false;

    /* A few members of the smallest set may be enough to reach the limit. If not, start again with many more
     * of them. The members that were already counted cannot be reused, because the sets may have changed. */
    for (; smallest != 0 && count < most && !all; first *= MORE) {
        if (first > UINT32_MAX)
            first = UINT32_MAX;
        if (!count_some(x, rq, keys, kind, smallest, (uint32_t)first, most, &count, &all))
            return;
    }
    reply_integer(x, count);
}
