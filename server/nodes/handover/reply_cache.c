#include "server/nodes/handover/reply_cache.h"

#include <stdlib.h>

#include <utlist.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/nodes/loss/aside.h"

struct cached_reply {
    struct cached_reply *next, *prev;
    uint64_t number;
    struct cached_reply_load load;
    instant began;
    bool is_written;  /* false: a worker still executes the question */
    struct out bytes; /* empty if memory was short */
    size_t len;
    size_t copied; /* bytes that load.records had, without pinned ones */
};

/* A process that has asked for items. */
struct asker {
    struct asker *next;
    uint64_t process, floor;
    uint64_t bytes, unevictable; /* of all its cached replys */
    instant heard;
    struct cached_reply *reply_cache; /* ordered by their numbers */
};

struct reply_cache {
    pthread_mutex_t lock;
    struct asker *askers;
    struct aside_frame *undelivered;
};

struct reply_cache *reply_cache_new(void)
{
    struct reply_cache *all = calloc(1, sizeof *all);

    if (all != NULL)
        pthread_mutex_init(&all->lock, NULL);
    return all;
}

static void drop(struct asker *a, struct cached_reply *reply)
{
    CHECK(a->bytes >= reply->len + reply->copied && a->unevictable >= reply->load.unevictable);
    a->bytes -= reply->len + reply->copied;
    a->unevictable -= reply->load.unevictable;
    DL_DELETE(a->reply_cache, reply);
    out_free(&reply->bytes);
    aside_frame_free(&reply->load.records);
    free(reply);
}

static void save_records(struct reply_cache *all, struct cached_reply_load *load)
{
    if (load->records != NULL)
        LL_PREPEND(all->undelivered, load->records);
    load->records = NULL;
}

static void forget(struct reply_cache *all, struct asker *a)
{
    while (a->reply_cache != NULL) {
        save_records(all, &a->reply_cache->load);
        drop(a, a->reply_cache);
    }
    LL_DELETE(all->askers, a);
    free(a);
}

void reply_cache_free(struct reply_cache **reply_cache)
{
    struct reply_cache *all = *reply_cache;

    *reply_cache = NULL;
    if (all == NULL)
        return;
    while (all->askers != NULL)
        forget(all, all->askers);
    for (struct aside_frame *f; (f = all->undelivered) != NULL; aside_frame_free(&f))
        all->undelivered = f->next;
    pthread_mutex_destroy(&all->lock);
    free(all);
}

static struct asker *asker_of(const struct reply_cache *all, uint64_t process)
{
    struct asker *a;

    LL_SEARCH_SCALAR(all->askers, a, process, process);
    return a;
}

/* Returns the last cached reply whose number is not higher, or NULL. Most questions are new ones, so the
 * search begins at the end. */
static struct cached_reply *last_up_to(const struct asker *a, uint64_t number)
{
    struct cached_reply *reply = a->reply_cache != NULL ? a->reply_cache->prev : NULL;

    while (reply != NULL && reply->number > number)
        reply = reply != a->reply_cache ? reply->prev : NULL;
    return reply;
}

void reply_cache_confirm(struct reply_cache *all, uint64_t process, uint64_t floor, instant now)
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
    while (a->reply_cache != NULL && a->reply_cache->number < a->floor)
        drop(a, a->reply_cache);
}

static enum cached_reply_state repeat(const struct cached_reply *reply, struct out *out,
                                      struct cached_reply_news *news)
{
    if (reply->len == 0)
        return reply->is_written ? CACHED_REPLY_OVER : CACHED_REPLY_LATER;
    out_share(out, &reply->bytes);
    news->began = reply->began;
    return CACHED_REPLY_AGAIN;
}

enum cached_reply_state reply_cache_begin(struct reply_cache *all, struct cached_reply_id id, instant now,
                                          struct out *out, struct cached_reply_news *news)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct cached_reply *before, *s;

    if (a == NULL)
        return CACHED_REPLY_LATER;
    if (id.number < a->floor)
        return CACHED_REPLY_OVER;
    if ((before = last_up_to(a, id.number)) != NULL && before->number == id.number)
        return repeat(before, out, news);
    /* The question at the floor never waits, because the floor can rise only after it. */
    if ((a->bytes >= REPLY_CACHE_BYTES && id.number > a->floor) || (s = malloc(sizeof *s)) == NULL)
        return CACHED_REPLY_LATER;
    *s = (struct cached_reply){.number = id.number, .began = now};
    DL_APPEND_ELEM(a->reply_cache, before, s);
    news->unevictable = a->unevictable;
    return CACHED_REPLY_NEW;
}

bool reply_cache_has_answered(struct reply_cache *all, struct cached_reply_id id)
{
    LOCKED(&all->lock);
    const struct asker *a = asker_of(all, id.process);
    const struct cached_reply *reply = a != NULL ? last_up_to(a, id.number) : NULL;

    return reply != NULL && reply->number == id.number;
}

/* Takes over `bytes`. */
static void keep(struct reply_cache *all, struct cached_reply_id id, struct out *bytes,
                 struct cached_reply_load load)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct cached_reply *reply = a != NULL ? last_up_to(a, id.number) : NULL;

    if (reply == NULL || reply->number != id.number) { /* the asking node has given up meanwhile */
        out_free(bytes);
        save_records(all, &load);
        return;
    }
    CHECK(!reply->is_written);
    reply->is_written = true;
    reply->bytes = *bytes;
    reply->len = out_pending(bytes);
    reply->load = load;
    reply->copied = load.records != NULL ? load.records->records.len : 0;
    a->bytes += reply->len + reply->copied;
    a->unevictable += load.unevictable;
}

void reply_cache_end(struct reply_cache *all, struct cached_reply_id id, const struct out *out,
                     struct out_place begun, struct cached_reply_load load)
{
    struct out bytes = {0};

    if (!out->failed && out->len > begun.at)
        out_share_until(&bytes, out, &begun, out->len);
    keep(all, id, &bytes, load);
}

uint64_t reply_cache_write_off(struct reply_cache *all, struct cached_reply_id id)
{
    LOCKED(&all->lock);
    struct asker *a = asker_of(all, id.process);
    struct cached_reply *reply = a != NULL ? last_up_to(a, id.number) : NULL;
    uint64_t lost;

    if (reply == NULL || reply->number != id.number)
        return 0;
    lost = reply->load.last_copies;
    reply->load.last_copies = 0;
    save_records(all, &reply->load);
    return lost;
}

uint64_t reply_cache_write_off_ended(struct reply_cache *all,
                                     bool (*has_ended)(void *arg, const struct node_process *recipient),
                                     void *arg)
{
    uint64_t lost = 0;
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next) {
        for (struct cached_reply *reply = a->reply_cache; reply != NULL; reply = reply->next) {
            if (reply->load.last_copies == 0 || !has_ended(arg, &reply->load.recipient))
                continue;
            lost += reply->load.last_copies;
            reply->load.last_copies = 0;
        }
    }
    return lost;
}

struct aside_frame *
reply_cache_take_records(struct reply_cache *all,
                         bool (*has_gone)(void *arg, const struct node_process *recipient), void *arg)
{
    struct aside_frame *frames;
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next) {
        for (struct cached_reply *reply = a->reply_cache; reply != NULL; reply = reply->next) {
            if (reply->load.records != NULL && has_gone(arg, &reply->load.recipient))
                save_records(all, &reply->load);
        }
    }
    frames = all->undelivered;
    all->undelivered = NULL;
    return frames;
}

bool reply_cache_is_open(struct reply_cache *all, instant since)
{
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next) {
        for (const struct cached_reply *reply = a->reply_cache; reply != NULL; reply = reply->next) {
            if (!is_before(reply->began, since))
                return true;
        }
    }
    return false;
}

static uint64_t last_copies_for(const struct asker *a)
{
    uint64_t count = 0;

    for (const struct cached_reply *reply = a->reply_cache; reply != NULL; reply = reply->next)
        count += reply->load.last_copies;
    return count;
}

uint64_t reply_cache_last_copies(struct reply_cache *all)
{
    uint64_t count = 0;
    LOCKED(&all->lock);

    for (const struct asker *a = all->askers; a != NULL; a = a->next)
        count += last_copies_for(a);
    return count;
}

void reply_cache_hold(struct reply_cache *all,
                      bool (*has_ended)(void *arg, const struct node_process *recipient), void *arg,
                      instant now)
{
    LOCKED(&all->lock);

    for (struct asker *a = all->askers; a != NULL; a = a->next) {
        const struct cached_reply *reply = a->reply_cache;

        while (reply != NULL && reply->load.unevictable == 0)
            reply = reply->next;
        if (reply != NULL && !has_ended(arg, &reply->load.recipient))
            a->heard = now;
    }
}

uint64_t reply_cache_expire(struct reply_cache *all, instant now)
{
    uint64_t lost = 0;
    struct asker *next;
    LOCKED(&all->lock);

    for (struct asker *a = all->askers; a != NULL; a = next) {
        next = a->next;
        if (since(now, a->heard).ms < REPLY_CACHE_KEPT_MS)
            continue;
        lost += last_copies_for(a);
        forget(all, a);
    }
    return lost;
}
