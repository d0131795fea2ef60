/* aside_items.c - sets single items aside that have to leave the store at once, such as the guests of a home
 * that has died.
 *
 * They are copied into frames, which one thread writes while more arrive. So they need memory only while the
 * disk lags behind, and a long trickle of them does not displace the earlier files. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include <utlist.h>

#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/journal/core/journal_inside.h"
#include "server/nodes/loss/losses_inside.h"
#include "server/store/eviction/moved.h"

enum {
    QUIET_MS = 1000, /* a file ends after so long without an item. It is also the time between two reports */
    LOOK_US = 20 * 1000,
    COPIED_MAX = 64 << 20, /* bytes. Large values are only pinned */
};

/* Returns -1 for a database that clients cannot select. */
static int number_of(const struct server *server, uint8_t db)
{
    int number = server->options.databases - 1;

    while (number >= 0 && server->databases[number] != db)
        number--;
    return number;
}

static void put_item(struct aside_frame *f, int db, struct store_edit *e)
{
    aside_put_key(&f->records, &f->time, (span){0}, (unsigned)db, e);
    recording_leaving_item(&f->records, e);
    f->keys++;
}

void aside_frame_add(const struct server *server, struct aside_frame **frame, struct store_edit *e)
{
    int number = number_of(server, e->key.db);

    if (e->found && state_exists(e->state) && number >= 0 &&
        (*frame != NULL || (*frame = calloc(1, sizeof **frame)) != NULL))
        put_item(*frame, number, e);
}

void aside_frame_free(struct aside_frame **frame)
{
    if (*frame != NULL)
        out_free(&(*frame)->records);
    free(*frame);
    *frame = NULL;
}

void aside_add_frames(struct losses *l, struct aside_frame *frames)
{
    LOCKED(&l->items.lock);

    for (struct aside_frame *f; (f = frames) != NULL;) {
        frames = f->next;
        if (l->items.bytes >= COPIED_MAX || f->records.failed) {
            aside_log_failure(l, "memory is short or the disk is too slow, so the file will lack some keys");
            aside_frame_free(&f);
            continue;
        }
        f->kind = ASIDE_UNCONFIRMED;
        l->items.bytes += f->records.len;
        l->items.added_ms = clock_ticks_ms();
        DL_APPEND(l->items.frames, f);
    }
}

/* Returns NULL if memory is short. */
static struct aside_frame *frame_with_room(struct aside_items *items)
{
    struct aside_frame *f = items->frames != NULL ? items->frames->prev : NULL;

    if (items->bytes >= COPIED_MAX)
        return NULL;
    if (f != NULL && f->kind == ASIDE_OWN && out_pending(&f->records) < ASIDE_FRAME_BYTES)
        return f;
    if ((f = calloc(1, sizeof *f)) != NULL)
        DL_APPEND(items->frames, f);
    return f;
}

void aside_add_item(struct losses *l, struct store_edit *e)
{
    struct slice name = key_slice(&e->key);
    struct aside_frame *f;
    int number;

    if (l == NULL || !e->found || !state_exists(e->state) ||
        !store_is_unevictable(e->store, e->key.db, name, e->expires.ms != 0) ||
        (number = number_of(l->server, e->key.db)) < 0)
        return;
    LOCKED(&l->items.lock);
    l->items.unreported++;
    l->items.granules[loss_granule_of(name)] = true;
    l->items.added_ms = clock_ticks_ms();
    if ((f = frame_with_room(&l->items)) == NULL) {
        l->items.uncopied++;
        return;
    }
    l->items.bytes -= f->records.len;
    put_item(f, number, e);
    l->items.bytes += f->records.len;
}

/* The report does not depend on the disk. */
static void report(struct losses *l)
{
    struct aside_items *items = &l->items;

    log_event(LOG_LEVEL_WARNING, "kept_keys_dropped",
              "kept_lost=%llu copy=own: this node had borrowed these keys, and cannot return them",
              (unsigned long long)items->unreported);
    if (items->uncopied > 0)
        aside_log_failure(l, "the disk is too slow, so the file will lack some keys");
    losses_add_dropped(l, items->granules, items->unreported);
    memset(items->granules, 0, sizeof items->granules);
    items->unreported = items->uncopied = 0;
}

/* The caller holds the lock, and no thread takes frames. */
static void start_writer(struct losses *l)
{
    if (l->items.frames != NULL)
        l->items.kind = l->items.frames->kind;
    l->items.has_writer = l->items.frames != NULL && aside_begin_items(l);
}

void aside_items_tick(struct losses *l, bool is_last)
{
    struct aside_items *items = &l->items;
    LOCKED(&items->lock);

    items->is_finishing = is_last;
    if ((items->unreported == 0 && items->frames == NULL) ||
        (!is_last && clock_ticks_ms() - items->reported_ms < QUIET_MS))
        return;
    items->reported_ms = clock_ticks_ms();
    if (items->unreported > 0)
        report(l);
    if (!items->has_writer)
        start_writer(l);
}

/* ---- the thread ---- */

/* Returns NULL if there is none now. Sets *is_over if no more are expected. */
static struct aside_frame *take_frame(struct aside_items *items, bool *is_over)
{
    LOCKED(&items->lock);
    struct aside_frame *f;

    DL_SEARCH_SCALAR(items->frames, f, kind, items->kind);
    *is_over = f == NULL && (items->is_finishing || clock_ticks_ms() - items->added_ms >= QUIET_MS);
    if (f != NULL) {
        DL_DELETE(items->frames, f);
        items->bytes -= f->records.len;
    }
    return f;
}

bool aside_items_write(struct aside_job *job, struct frame_writer *file, uint64_t *keys)
{
    bool is_over = false, ok = true;

    while (ok && !is_over) {
        struct aside_frame *f = take_frame(&job->losses->items, &is_over);
        int error;

        if (f == NULL) {
            if (!is_over)
                usleep(LOOK_US);
            continue;
        }
        ok = aside_write_frame(&f->records, file);
        error = errno;
        *keys += f->keys;
        job->has_progressed = true;
        aside_frame_free(&f);
        errno = error;
    }
    return ok;
}

void aside_items_end(struct losses *l, bool has_failed)
{
    struct aside_items *items = &l->items;
    LOCKED(&items->lock);

    for (struct aside_frame *f; has_failed && (f = items->frames) != NULL; aside_frame_free(&f)) {
        DL_DELETE(items->frames, f);
        items->bytes -= f->records.len;
    }
    /* Items may have come while the file was synced, and no tick follows the last one. */
    start_writer(l);
}
