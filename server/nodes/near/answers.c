#include "server/nodes/near/answers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/lock.h"

enum { WAYS = 4, SETS = 256 };

struct answer {
    struct answer_id id;
    _Atomic uint64_t ticket; /* may be read without the lock */
    uint32_t len;
    uint8_t *data; /* owned */
};

struct answers {
    struct answers *of_node;
    pthread_mutex_t lock; /* only the node's replies need it */
    size_t bytes;
    unsigned next; /* selects the reply to replace when all places of a set are in use */
    struct answer all[SETS][WAYS];
};

struct answers *answers_new(struct answers *of_node)
{
    struct answers *a = calloc(1, sizeof *a);

    if (a == NULL)
        return NULL;
    a->of_node = of_node;
    pthread_mutex_init(&a->lock, NULL);
    return a;
}

static void drop(struct answers *a, struct answer *one)
{
    a->bytes -= one->len;
    free(one->data);
    one->data = NULL;
    one->len = 0;
    atomic_store_explicit(&one->ticket, 0, memory_order_relaxed);
}

void answers_free(struct answers **answers)
{
    struct answers *a = *answers;

    *answers = NULL;
    if (a == NULL)
        return;
    for (unsigned i = 0; i < SETS * WAYS; i++)
        drop(a, &a->all[i / WAYS][i % WAYS]);
    pthread_mutex_destroy(&a->lock);
    free(a);
}

/* ---- one table ---- */

static bool is_that(const struct answer *one, struct answer_id id)
{
    return one->data != NULL && one->id.low == id.low && one->id.high == id.high;
}

static struct slice find(const struct answers *a, struct answer_id id, uint64_t ticket)
{
    const struct answer *set = a->all[id.low % SETS];

    for (unsigned i = 0; i < WAYS; i++) {
        if (set[i].ticket == ticket && is_that(&set[i], id))
            return (struct slice){set[i].data, set[i].len};
    }
    return (struct slice){0};
}

/* Returns the place of the old reply to this request, or a free place. If there is none, the replies of
 * the set are replaced in turn. */
static struct answer *place_for(struct answers *a, struct answer_id id)
{
    struct answer *set = a->all[id.low % SETS], *place = NULL;

    for (unsigned i = 0; i < WAYS; i++) {
        if (is_that(&set[i], id))
            return &set[i];
        if (set[i].data == NULL)
            place = &set[i];
    }
    return place != NULL ? place : &set[a->next++ % WAYS];
}

static void keep(struct answers *a, struct answer_id id, uint64_t ticket, struct slice reply)
{
    struct answer *place = place_for(a, id);
    uint8_t *data;

    if (place->data != NULL)
        drop(a, place);
    if (a->bytes + reply.len > ANSWERS_BYTES) /* most of these replies belong to loans that have ended */
        for (unsigned i = 0; i < SETS * WAYS; i++)
            drop(a, &a->all[i / WAYS][i % WAYS]);
    if ((data = malloc(reply.len)) == NULL)
        return;
    memcpy(data, reply.data, reply.len);
    place->id = id;
    place->data = data;
    place->len = (uint32_t)reply.len;
    atomic_store_explicit(&place->ticket, ticket, memory_order_relaxed);
    a->bytes += reply.len;
}

static bool may_have(const struct answers *a, struct answer_id id, uint64_t ticket)
{
    bool found = false;

    for (unsigned i = 0; i < WAYS; i++)
        found |= atomic_load_explicit(&a->all[id.low % SETS][i].ticket, memory_order_relaxed) == ticket;
    return found;
}

/* ---- a worker and its node ---- */

struct slice answers_find(struct answers *a, struct answer_id id, uint64_t ticket)
{
    struct slice reply = find(a, id, ticket);

    if (reply.data != NULL || !may_have(a->of_node, id, ticket))
        return reply;
    LOCKED(&a->of_node->lock);
    if ((reply = find(a->of_node, id, ticket)).data != NULL)
        keep(a, id, ticket, reply);
    return find(a, id, ticket);
}

void answers_keep(struct answers *a, struct answer_id id, uint64_t ticket, struct slice reply)
{
    if (reply.len == 0 || reply.len > ANSWERS_LONGEST || find(a, id, ticket).data != NULL)
        return;
    keep(a, id, ticket, reply);
    LOCKED(&a->of_node->lock);
    keep(a->of_node, id, ticket, reply);
}
