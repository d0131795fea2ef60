#include "server/groups/begun.h"

#include <stdlib.h>

#include <utlist.h>

static unsigned bucket_of(uint64_t by)
{
    return (unsigned)(by * UINT64_C(0x9e3779b97f4a7c15) >> 32) % BEGUN_BUCKETS;
}

struct begun_drop *begun_add(struct begun *b, const struct group_drop *drop)
{
    struct begun_drop *d = malloc(sizeof *d + drop->len * sizeof d->names[0]);

    if (d == NULL)
        return NULL;
    *d = (struct begun_drop){
        .by = drop->begun_by, .keep = drop->keep, .keep_if_room = drop->keep_if_room, .len = drop->len};
    DL_APPEND(b->oldest, d);
    DL_PREPEND2(b->buckets[bucket_of(d->by)], d, bucket_prev, bucket_next);
    b->names += d->len;
    return d;
}

struct begun_drop *begun_find(const struct begun *b, uint64_t by)
{
    struct begun_drop *d;

    DL_SEARCH_SCALAR2(b->buckets[bucket_of(by)], d, by, by, bucket_next);
    return d;
}

void begun_remove(struct begun *b, struct begun_drop *d)
{
    if (b->cursor == d)
        b->cursor = d->next;
    DL_DELETE(b->oldest, d);
    DL_DELETE2(b->buckets[bucket_of(d->by)], d, bucket_prev, bucket_next);
    b->names -= d->len;
    free(d);
}
