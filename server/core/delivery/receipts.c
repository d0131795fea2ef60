#include "server/core/delivery/receipts.h"

#include <stdlib.h>
#include <sys/param.h>

#include <utlist.h>

#include "server/base/atomic_max.h"
#include "server/base/check.h"
#include "server/base/table.h"
#include "server/core/state.h"

struct receipt *receipt_new(struct server *server)
{
    struct receipts *all = &server->receipts;
    struct receipt *r = malloc(sizeof *r);

    if (r == NULL)
        return NULL;
    LOCKED(&all->lock);
    *r = (struct receipt){.server = server, .pins = 1, .number = ++all->last};
    DL_APPEND(all->open, r);
    return r;
}

struct receipt *receipt_new_watched(struct worker *watcher)
{
    struct receipt *r = malloc(sizeof *r);

    if (r != NULL)
        *r = (struct receipt){.server = watcher->server, .pins = 1, .watcher = watcher};
    return r;
}

struct receipt *receipt_pin(struct receipt *r)
{
    if (r != NULL)
        atomic_fetch_add_explicit(&r->pins, 1, memory_order_relaxed);
    return r;
}

/* Returns true if the confirmed number has risen. */
static bool close_receipt(struct receipt *r)
{
    struct receipts *all = &r->server->receipts;
    LOCKED(&all->lock);

    CHECK(r->number > all->confirmed);
    DL_DELETE(all->open, r);
    if (all->open != NULL && all->open->number < r->number)
        return false;
    all->confirmed = all->open != NULL ? all->open->number - 1 : all->last;
    return true;
}

void receipt_unpin(struct receipt **receipt)
{
    struct receipt *r = *receipt;
    struct worker *watcher;
    uint32_t left;
    bool wakes;

    *receipt = NULL;
    if (r == NULL)
        return;
    wakes = !r->server->receipts.is_ending;
    watcher = r->watcher; /* that worker may free the receipt at once */
    left = atomic_fetch_sub(&r->pins, 1) - 1;
    if (left == 1 && watcher != NULL && watcher != post_me() && wakes)
        worker_wake(watcher);
    if (left > 0)
        return;
    if (watcher == NULL && close_receipt(r) && wakes)
        server_wake_holders(r->server, post_me());
    receipts_release(&r->causes, UINT64_MAX);
    free(r);
}

/* ---- the receipts of a worker ---- */

struct receipt *receipts_current(struct worker *w)
{
    if (w == NULL)
        return NULL;
    if (w->receipts.cause != NULL)
        return w->receipts.cause;
    if (w->receipts.of_batch == NULL)
        w->receipts.of_batch = receipt_new(w->server);
    return w->receipts.of_batch;
}

void receipts_await(struct worker *w, uint64_t number)
{
    w->receipts.awaited = MAX(w->receipts.awaited, number);
}

void receipts_await_batch(struct worker *w)
{
    if (w != NULL && w->receipts.of_batch != NULL)
        receipts_await(w, w->receipts.of_batch->number);
}

/* The tag keeps other keys with the same place in the table from waiting. */
enum { TAG_BITS = 12, TAG_MASK = (1 << TAG_BITS) - 1, TAG_OF_SEVERAL = 0 };

static _Atomic uint64_t *entry_of_key(struct receipts *all, struct slice name, uint64_t *tag)
{
    uint32_t hash = table_hash(name.data, name.len);

    *tag = hash / RECEIPTS_KEYS & TAG_MASK;
    return &all->of_key[hash % RECEIPTS_KEYS];
}

void receipts_note_key(struct worker *w, struct slice name)
{
    const struct receipt *r = receipts_current(w);
    _Atomic uint64_t *entry;
    uint64_t tag, old, new;

    if (r == NULL || r->watcher != NULL)
        return;
    entry = entry_of_key(&w->server->receipts, name, &tag);
    old = *entry;
    do {
        bool is_shared = old >> TAG_BITS > w->server->receipts.confirmed && (old & TAG_MASK) != tag;

        new = MAX(old >> TAG_BITS, r->number) << TAG_BITS | (is_shared ? TAG_OF_SEVERAL : tag);
    } while (!atomic_compare_exchange_weak(entry, &old, new));
}

uint64_t receipts_of_key(struct receipts *all, struct slice name)
{
    uint64_t tag, entry, number;

    if (!receipts_are_open(all))
        return 0;
    entry = *entry_of_key(all, name, &tag);
    number = all->of_all_keys;
    if ((entry & TAG_MASK) == tag || (entry & TAG_MASK) == TAG_OF_SEVERAL)
        number = MAX(number, entry >> TAG_BITS);
    return number > all->confirmed ? number : 0;
}

void receipts_await_key(struct worker *w, struct slice name)
{
    if (w != NULL)
        receipts_await(w, receipts_of_key(&w->server->receipts, name));
}

void receipts_note_all_keys(struct server *server)
{
    atomic_max(&server->receipts.of_all_keys, server->receipts.last);
}

uint64_t receipts_take_awaited(struct worker *w)
{
    uint64_t awaited = w->receipts.awaited;

    w->receipts.awaited = 0;
    return awaited > w->server->receipts.confirmed ? awaited : 0;
}

/* ---- receipts that wait for another node ---- */

void receipts_hold(struct held_receipt **list, struct receipt *r, uint64_t position, instant until)
{
    struct held_receipt *h = *list != NULL ? (*list)->prev : NULL;

    CHECK(h == NULL || h->position <= position);
    if (r == NULL)
        return;
    if (h == NULL || h->receipt != r) {
        if ((h = malloc(sizeof *h)) == NULL)
            return;
        h->receipt = receipt_pin(r);
        DL_APPEND(*list, h);
    }
    h->position = position;
    h->until = until;
}

void receipts_release(struct held_receipt **list, uint64_t position)
{
    for (struct held_receipt *h; (h = *list) != NULL && h->position <= position; free(h)) {
        DL_DELETE(*list, h);
        receipt_unpin(&h->receipt);
    }
}
