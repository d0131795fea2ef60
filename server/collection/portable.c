#include "server/collection/portable.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/collection/dense_draft.h"
#include "server/collection/member_walk.h"
#include "server/collection/packed.h"

size_t portable_put_spent(uint8_t run[PACKED_MAX], double moment)
{
    struct packed_writer w;

    packed_begin(&w, run, COLLECTION_HASH, 0);
    CHECK(packed_add(&w, slice_of(""), slice_of(""), moment));
    return packed_end(&w);
}

/* Returns 0 if the members do not fit. */
static size_t put_packed(uint8_t run[PACKED_MAX], const uint8_t *image, double now)
{
    struct slice member, value;
    struct packed_writer w;
    struct members m;

    packed_begin(&w, run, image[0], image[1]);
    for (members_begin(&m, image, now); members_next(&m, &member, &value);)
        if (!packed_add(&w, member, value, m.moment))
            return 0;
    return w.head.packed_count > 0 ? packed_end(&w) : portable_put_spent(run, collection_next_due(image));
}

bool portable_of(struct portable *p, const uint8_t *image, uint64_t seed, double now)
{
    struct slice member, value;
    struct dense_walk walk;
    struct members m;

    CHECK(collection_is_dense(image) && collection_count(image) > 0);
    p->allocated = NULL;
    p->bytes = (struct slice){p->run, put_packed(p->run, image, now)};
    if (p->bytes.len != 0)
        return true;
    dense_walk_begin(&walk, image, 0);
    p->bytes.len = dense_hashed_size(walk, 0);
    if ((p->bytes.data = p->allocated = malloc(p->bytes.len)) == NULL)
        return false;
    hashed_make(p->allocated, p->bytes.len, image[0], image[1] & COLLECTION_ENCODING, seed);
    for (members_begin(&m, image, now); members_next(&m, &member, &value);)
        CHECK(hashed_append(p->allocated, member, value, m.moment));
    return true;
}

void portable_free(struct portable *p)
{
    free(p->allocated);
    p->allocated = NULL;
}

struct arrival {
    double ahead;
    struct dense_draft draft;
};

static bool add_member(void *arg, struct slice member, struct slice value, double moment)
{
    struct arrival *a = arg;

    return dense_draft_add(&a->draft, member, value, moment + a->ahead) == COLLECTION_NEW;
}

size_t portable_to_dense(uint8_t *to, size_t room, struct slice bytes, double ahead)
{
    enum { BYTES_MAX = 8 * DENSE_BODY_MAX }; /* portable_of() writes less */
    struct arrival a;
    size_t len;

    if (bytes.len < PACKED_HEAD || bytes.len > BYTES_MAX || !collection_is_kind(bytes.data[0]))
        return 0;
    a.ahead = ahead;
    dense_draft_begin(&a.draft, bytes.data[0], bytes.data[1]);
    if (bytes.len <= PACKED_MAX ? !packed_read(bytes, add_member, &a)
                                : !hashed_read(bytes, DENSE_COUNT_MAX, add_member, &a))
        return 0;
    len = dense_draft_end(&a.draft);
    if (to != NULL && len <= room)
        dense_draft_write(&a.draft, to);
    return len;
}
