#include "server/nodes/near/answers.h"

#include <stdlib.h>
#include <string.h>

enum { WAYS = 4, SETS = 256 };

struct answer {
    struct answer_id id;
    uint64_t ticket;
    uint32_t len;
    uint8_t *data; /* owned */
};

struct answers {
    size_t bytes;
    unsigned next; /* selects the reply to replace when all places of a set are in use */
    struct answer all[SETS][WAYS];
};

struct answers *answers_new(void)
{
    return calloc(1, sizeof(struct answers));
}

static void drop(struct answers *a, struct answer *one)
{
    a->bytes -= one->len;
    free(one->data);
    *one = (struct answer){0};
}

void answers_free(struct answers **answers)
{
    struct answers *a = *answers;

    *answers = NULL;
    if (a == NULL)
        return;
    for (unsigned i = 0; i < SETS * WAYS; i++)
        drop(a, &a->all[i / WAYS][i % WAYS]);
    free(a);
}

static bool is_that(const struct answer *one, struct answer_id id)
{
    return one->data != NULL && one->id.low == id.low && one->id.high == id.high;
}

struct slice answers_find(const struct answers *a, struct answer_id id, uint64_t *ticket)
{
    const struct answer *set = a->all[id.low % SETS];

    for (unsigned i = 0; i < WAYS; i++) {
        if (is_that(&set[i], id)) {
            *ticket = set[i].ticket;
            return (struct slice){set[i].data, set[i].len};
        }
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

void answers_keep(struct answers *a, struct answer_id id, uint64_t ticket, struct slice reply)
{
    struct answer *place = place_for(a, id);
    uint8_t *data;

    if (place->data != NULL)
        drop(a, place);
    if (reply.len == 0 || reply.len > ANSWERS_LONGEST)
        return;
    if (a->bytes + reply.len > ANSWERS_BYTES) /* most of these replies belong to loans that have ended */
        for (unsigned i = 0; i < SETS * WAYS; i++)
            drop(a, &a->all[i / WAYS][i % WAYS]);
    if ((data = malloc(reply.len)) == NULL)
        return;
    memcpy(data, reply.data, reply.len);
    *place = (struct answer){.id = id, .ticket = ticket, .len = (uint32_t)reply.len, .data = data};
    a->bytes += reply.len;
}
