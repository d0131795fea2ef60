#include "server/command/collection/ahead.h"

#include "server/base/gate.h"
#include "server/collection/hashed.h"

enum { PREFETCHED_MAX = 128 /* members that are loaded together */ };

struct loading {
    struct blob *pinned[BATCH];
    unsigned pins;
    const uint8_t *image; /* the collection of the last request, which is pinned */
    struct {
        const uint8_t *image;
        uint32_t next; /* see hashed_load() */
    } members[PREFETCHED_MAX];
    unsigned count;
};

/* Returns the place of the request in the batch. Returns b->len if it is somewhere else, for example because
 * it was queued by MULTI. */
static unsigned place_in(const struct batch *b, const struct request *rq)
{
    uintptr_t distance = (uintptr_t)rq - (uintptr_t)&b->entries[0].request;

    return distance < b->len * sizeof b->entries[0] ? (unsigned)(distance / sizeof b->entries[0]) : b->len;
}

static bool is_large(const struct store_peek *peek)
{
    return state_is_collection(peek->state) && peek->len >= ACCESS_LARGE &&
           collection_is_kind(peek->value[0]) && collection_is_hashed(peek->value);
}

/* Returns false if this is not a large collection with members. */
static bool pin(struct exec *x, const struct key *key, struct loading *l)
{
    struct store_peek peek;

    if (store_peek(x->store, x->local, key, x->now, false, &peek) != PEEK_BLOB)
        return false;
    l->pinned[l->pins++] = peek.blob;
    l->image = peek.value;
    return is_large(&peek);
}

static void add(struct loading *l, const struct request *rq, uint32_t first, uint32_t step)
{
    for (uint32_t i = first; i < rq->argc && l->count < PREFETCHED_MAX; i += step) {
        l->members[l->count].image = l->image;
        l->members[l->count++].next = hashed_load(l->image, rq->argv[i]);
    }
}

/* Commands for the same kind of collection usually have their members at the same place. Where this is wrong,
 * the wrong memory is loaded, which does no harm. */
static bool are_alike(const struct entry *a, const struct entry *b)
{
    return a->command != NULL && b->command != NULL && a->command->group == b->command->group;
}

static uint32_t members_of(const struct request *rq, uint32_t first, uint32_t step)
{
    return rq->argc > first ? (rq->argc - first + step - 1) / step : 0;
}

/* While requests declare their keys (gate.h), those of later requests have to be declared, too. */
static bool may_look_at(const struct exec *x, const struct key *key)
{
    return key->data != NULL &&
           (!x->declares || gate_declare_too(x->server->gate, x->worker->index, key->hash));
}

/* Adds the members of the requests from the first one on, as long as they are alike and there is room for all
 * of them. b->loaded is then the next request. Returns false if a collection is small. */
static bool add_requests(struct exec *x, struct batch *b, unsigned at, uint32_t first, uint32_t step,
                         struct loading *l)
{
    unsigned i = at;

    b->loaded = b->len;
    for (; i < b->len && l->pins < BATCH && are_alike(b->entries + at, b->entries + i); i++) {
        const struct entry *e = &b->entries[i];
        bool same_key = i > at && e->key.hash == e[-1].key.hash;

        if (i > at && l->count + members_of(&e->request, first, step) > PREFETCHED_MAX)
            break;
        if (!same_key && (!may_look_at(x, &e->key) || !pin(x, &e->key, l)))
            return false;
        add(l, &e->request, first, step);
    }
    b->loaded = i;
    return true;
}

void load_members(struct exec *x, const struct request *rq, uint32_t first, uint32_t step)
{
    struct batch *b = x->worker->batch;
    unsigned at = place_in(b, rq);
    struct loading l; /* long, so it is not initialized as a whole */
    struct key key;

    if (at > 0 && at < b->len && at < b->loaded && are_alike(&b->entries[at - 1], &b->entries[at]))
        return; /* an earlier request has done it */
    if (rq->argc <= first + step && (at + 1 >= b->len || !are_alike(&b->entries[at], &b->entries[at + 1])))
        return; /* there is only one member */
    l.pins = l.count = 0;
    if (at < b->len) {
        b->large = add_requests(x, b, at, first, step, &l);
    } else {
        key = exec_key(x, rq, 1);
        if (pin(x, &key, &l))
            add(&l, rq, first, step);
    }
    /* the first entry in the bucket of each member, then the second one */
    for (unsigned round = 0; round < 2; round++)
        for (unsigned i = 0; i < l.count; i++)
            l.members[i].next = hashed_load_next(l.members[i].image, l.members[i].next);
    while (l.pins > 0)
        blob_unpin(&l.pinned[--l.pins]);
}

void scout_begin(struct scout *s, const uint8_t *image, const struct reading *other)
{
    enum { CACHED = 8 * ACCESS_LARGE }; /* shorter collections are soon in a cache of the processor */

    s->other = NULL;
    if (image == NULL || other->image == NULL || other->len < CACHED)
        return;
    *s = (struct scout){.other = other->image};
    members_begin(&s->walk, image, MEMBERS_ALL);
    for (unsigned i = 0; i < SCOUT_LOADS * SCOUT_GAP; i++)
        scout_step(s);
}

void scout_step(struct scout *s)
{
    enum { LINKS = SCOUT_LOADS * SCOUT_GAP };
    struct slice member, value;

    if (s->other == NULL)
        return;
    if (!members_next(&s->walk, &member, &value)) {
        s->other = NULL;
        return;
    }
    s->links[s->turn % LINKS] = hashed_load(s->other, member);
    for (unsigned load = 1; load < SCOUT_LOADS; load++) {
        uint32_t *link = &s->links[(s->turn + LINKS - load * SCOUT_GAP) % LINKS];

        *link = hashed_load_next(s->other, *link);
    }
    s->turn++;
}
