#include "server/nodes/handover/shipments.h"

#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/lock.h"

struct shipment {
    struct shipment *next, *prev;
    uint64_t number;
    struct shipment_load load;
    instant began;
    bool is_written; /* false: a worker still executes the question */
    uint8_t *bytes;  /* NULL if memory was short */
    size_t len;
};

/* A process that has asked for items. */
struct asker {
    struct asker *next;
    uint64_t process, floor;
    uint64_t bytes, lasting; /* of all its shipments */
    instant heard;
    struct shipment *shipments; /* ordered by their numbers */
};

struct shipments {
    pthread_mutex_t lock;
    struct asker *askers;
};

struct shipments *shipments_new(void)
{
    struct shipments *all = calloc(1, sizeof *all);

    if (all != NULL)
        pthread_mutex_init(&all->lock, NULL);
    return all;
}

static void drop(struct asker *a, struct shipment *s)
{
    CHECK(a->bytes >= s->len && a->lasting >= s->load.lasting);
    a->bytes -= s->len;
    a->lasting -= s->load.lasting;
    DL_DELETE(a->shipments, s);
    free(s->bytes);
    free(s);
}

static void forget(struct shipments *all, struct asker *a)
{
    while (a->shipments != NULL)
        drop(a, a->shipments);
    LL_DELETE(all->askers, a);
    free(a);
}

void shipments_free(struct shipments **shipments)
{
    struct shipments *all = *shipments;

    *shipments = NULL;
    if (all == NULL)
        return;
    while (all->askers != NULL)
        forget(all, all->askers);
    pthread_mutex_destroy(&all->lock);
    free(all);
}

static struct asker *asker_of(const struct shipments *all, uint64_t process)
{
    struct asker *a;

    LL_SEARCH_SCALAR(all->askers, a, process, process);
    return a;
}

/* Returns the last shipment whose number is not higher, or NULL. Most questions are new ones, so the search
 * begins at the end. */
static struct shipment *last_up_to(const struct asker *a, uint64_t number)
{
    struct shipment *s = a->shipments != NULL ? a->shipments->prev : NULL;

    while (s != NULL && s->number > number)
        s = s != a->shipments ? s->prev : NULL;
    return s;
}

void shipments_confirm(struct shipments *all, uint64_t process, uint64_t floor, instant now)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, process);

    if (a == NULL) {
        if ((a = calloc(1, sizeof *a)) == NULL)
            return;
        a->process = process;
        LL_PREPEND(all->askers, a);
    }
    a->heard = now;
    if (floor > a->floor)
        a->floor = floor;
    while (a->shipments != NULL && a->shipments->number < a->floor)
        drop(a, a->shipments);
}

static enum shipment_state repeat(const struct shipment *s, struct out *out, struct shipment_news *news)
{
    if (s->bytes == NULL)
        return s->is_written ? SHIPMENT_OVER : SHIPMENT_LATER;
    out_append(out, s->bytes, s->len);
    news->began = s->began;
    return SHIPMENT_AGAIN;
}

enum shipment_state shipments_begin(struct shipments *all, struct shipment_id id, instant now,
                                    struct out *out, struct shipment_news *news)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct shipment *before, *s;

    if (a == NULL)
        return SHIPMENT_LATER;
    if (id.number < a->floor)
        return SHIPMENT_OVER;
    if ((before = last_up_to(a, id.number)) != NULL && before->number == id.number)
        return repeat(before, out, news);
    /* The question at the floor never waits, because the floor can rise only after it. */
    if ((a->bytes >= SHIPMENTS_BYTES && id.number > a->floor) || (s = malloc(sizeof *s)) == NULL)
        return SHIPMENT_LATER;
    *s = (struct shipment){.number = id.number, .began = now};
    DL_APPEND_ELEM(a->shipments, before, s);
    news->lasting = a->lasting;
    return SHIPMENT_NEW;
}

/* Takes over `bytes`. */
static void keep(struct shipments *all, struct shipment_id id, uint8_t *bytes, size_t len,
                 struct shipment_load load)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct shipment *s = a != NULL ? last_up_to(a, id.number) : NULL;

    if (s == NULL || s->number != id.number) { /* the asking node has given up meanwhile */
        free(bytes);
        return;
    }
    CHECK(!s->is_written);
    s->is_written = true;
    s->bytes = bytes;
    s->len = len;
    s->load = load;
    a->bytes += len;
    a->lasting += load.lasting;
}

void shipments_end(struct shipments *all, struct shipment_id id, struct slice answer,
                   struct shipment_load load)
{
    uint8_t *bytes = answer.len > 0 ? malloc(answer.len) : NULL;

    if (bytes != NULL)
        memcpy(bytes, answer.data, answer.len);
    keep(all, id, bytes, bytes != NULL ? answer.len : 0, load);
}

uint64_t shipments_write_off(struct shipments *all, struct shipment_id id)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct shipment *s = a != NULL ? last_up_to(a, id.number) : NULL;
    uint64_t lost;

    if (s == NULL || s->number != id.number)
        return 0;
    lost = s->load.last_copies;
    s->load.last_copies = 0;
    return lost;
}

uint64_t shipments_write_off_ended(struct shipments *all,
                                   bool (*has_ended)(void *arg, const struct holder *taker), void *arg)
{
    uint64_t lost = 0;
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next) {
        for (struct shipment *s = a->shipments; s != NULL; s = s->next) {
            if (s->load.last_copies == 0 || !has_ended(arg, &s->load.taker))
                continue;
            lost += s->load.last_copies;
            s->load.last_copies = 0;
        }
    }
    return lost;
}

bool shipments_are_open(struct shipments *all, instant since)
{
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next) {
        for (const struct shipment *s = a->shipments; s != NULL; s = s->next) {
            if (!is_before(s->began, since))
                return true;
        }
    }
    return false;
}

static uint64_t last_copies_for(const struct asker *a)
{
    uint64_t count = 0;

    for (const struct shipment *s = a->shipments; s != NULL; s = s->next)
        count += s->load.last_copies;
    return count;
}

uint64_t shipments_last_copies(struct shipments *all)
{
    uint64_t count = 0;
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next)
        count += last_copies_for(a);
    return count;
}

uint64_t shipments_expire(struct shipments *all, instant now)
{
    uint64_t lost = 0;
    struct asker *next;
    LOCKED(&all->lock);

    for (struct asker *a = all->askers; a != NULL; a = next) {
        next = a->next;
        if (since(now, a->heard).ms < SHIPMENTS_KEPT_MS)
            continue;
        lost += last_copies_for(a);
        forget(all, a);
    }
    return lost;
}
