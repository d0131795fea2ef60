/* journal.c - numbers the groups, and copies them into the frames of each reader; see journal.h. */
#include "server/journal/core/journal.h"

#include <limits.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/journal/core/journal_inside.h"

static const char no_memory[] = "there is not enough memory";

struct journal *journal_new(struct server *server, journal_libraries *put_libraries)
{
    struct journal *j = aligned_alloc(alignof(struct journal), sizeof *j);

    if (j == NULL)
        return NULL;
    memset(j, 0, sizeof *j);
    j->server = server;
    j->put_libraries = put_libraries;
    atomic_init(&j->settled, UINT64_MAX);
    pthread_mutex_init(&j->walk_lock, NULL);
    pthread_mutex_init(&j->lock, NULL);
    recording_begin(j);
    return j;
}

void journal_free(struct journal **journal)
{
    struct journal *j = *journal;

    *journal = NULL;
    if (j == NULL)
        return;
    CHECK(j->readers == NULL);
    for (struct journal_writer *w = j->writers, *next; w != NULL; w = next) {
        next = w->next;
        out_free(&w->group.out);
        out_free(&w->for_standbys.out);
        out_free(&w->steps);
        out_free(&w->offsets);
        free(w);
    }
    out_free(&j->at_once.for_standbys.out);
    pthread_mutex_destroy(&j->walk_lock);
    pthread_mutex_destroy(&j->lock);
    free(j);
}

/* ---- frames. The journal is locked. ---- */

static void frame_free(struct frame *f)
{
    if (f->shown.parts != &f->whole)
        free((void *)(uintptr_t)f->shown.parts);
    out_free(&f->out);
    free(f);
}

static void drop_frames(struct journal_reader *r)
{
    while (r->first != NULL) {
        struct frame *f = r->first;

        r->first = f->next;
        frame_free(f);
    }
    r->last = NULL;
}

static void wake_reader(struct journal_reader *r)
{
    if (r->sleeps && !atomic_load_explicit(&r->journal->must_wake, memory_order_relaxed))
        atomic_store_explicit(&r->journal->must_wake, true, memory_order_relaxed);
}

static void set_partial_open(struct journal_reader *r, bool is_open)
{
    if (is_open != r->partial.is_open)
        atomic_fetch_add_explicit(&r->journal->partials, is_open ? 1 : UINT_MAX, memory_order_relaxed);
    r->partial.is_open = is_open;
}

static void fail(struct journal_reader *r, const char *why)
{
    if (r->failure == NULL)
        r->failure = why;
    r->walk = WALK_NONE;
    set_partial_open(r, false);
    drop_frames(r);
    wake_reader(r);
}

/* Returns the frame that gets so many more bytes, or NULL if memory is short. */
static struct frame *frame_for(struct journal_reader *r, size_t bytes)
{
    enum { TIME_BYTES = 2 * (1 + 2 * RECORD_NUMBER_MAX) };
    struct frame *f = r->last;

    if (f != NULL && !f->shown.ends_walk && !f->is_sealed &&
        out_pending(&f->out) + TIME_BYTES + bytes <= JOURNAL_FRAME_BYTES)
        return f;
    if ((f = calloc(1, sizeof *f)) == NULL)
        return NULL;
    *(r->last != NULL ? &r->last->next : &r->first) = f;
    return r->last = f;
}

static void copy_records(struct frame *f, const struct records *records)
{
    if (records->first.ms != 0) {
        if (records->first.ms != f->time.ms)
            recording_time(&f->out, records->first);
        f->time = records->last;
    }
    out_share(&f->out, &records->out);
}

static const struct records no_records;

/* Returns the frame that has got both lists of records, or NULL if the reader has failed. */
static struct frame *give(struct journal_reader *r, const struct records *records, const struct records *more)
{
    struct frame *f;
    size_t before;

    if (r->failure != NULL)
        return NULL;
    if (records->out.failed || more->out.failed ||
        (f = frame_for(r, out_pending(&records->out) + out_pending(&more->out))) == NULL) {
        fail(r, no_memory);
        return NULL;
    }
    before = f->out.len;
    if (records->out.len > 0)
        copy_records(f, records);
    if (more->out.len > 0)
        copy_records(f, more);
    f->shown.last = atomic_load_explicit(&r->journal->last, memory_order_relaxed);
    r->memory_bytes += f->out.len - before;
    if (f->out.failed)
        fail(r, no_memory);
    wake_reader(r);
    return r->failure == NULL ? f : NULL;
}

/* ---- numbers ---- */

static bool has_backlog(const struct journal_reader *r)
{
    return r->is_bound || r->wish.slows_writes;
}

/* Call this with the lock, when a bound reader has changed. */
static void settle(struct journal *j)
{
    uint64_t settled = UINT64_MAX, backlog = 0;

    for (const struct journal_reader *r = j->readers; r != NULL; r = r->next) {
        if (r->is_bound && r->confirmed < settled)
            settled = r->confirmed;
        if (has_backlog(r) && r->group_bytes > backlog)
            backlog = r->group_bytes;
    }
    atomic_store_explicit(&j->backlog, backlog, memory_order_relaxed);
    atomic_store(&j->settled, settled);
}

bool journal_is_on(const struct journal *j)
{
    return atomic_load_explicit(&j->is_on, memory_order_relaxed);
}

uint64_t journal_last(const struct journal *j)
{
    return atomic_load(&j->last);
}

uint64_t journal_committed(const struct journal *j)
{
    uint64_t settled = atomic_load(&j->settled);

    return settled != UINT64_MAX ? settled : journal_last(j);
}

uint64_t journal_taken(const struct journal *j)
{
    return atomic_load_explicit(&j->taken, memory_order_relaxed);
}

uint64_t journal_backlog(const struct journal *j)
{
    return atomic_load_explicit(&j->backlog, memory_order_relaxed);
}

uint64_t journal_backlog_max(const struct journal *j)
{
    enum { BACKLOG_MAX = 64 << 20, BACKLOG_PART = 16 /* of maxmemory, if that is less */ };
    uint64_t most = server_at_most(j->server, BACKLOG_MAX, BACKLOG_PART);

    return most > JOURNAL_FRAME_BYTES ? most : JOURNAL_FRAME_BYTES;
}

bool journal_is_behind(const struct journal *j)
{
    uint64_t backlog = journal_backlog(j);

    return backlog > JOURNAL_FRAME_BYTES && backlog > journal_backlog_max(j);
}

uint64_t journal_take_seen(struct exec *x)
{
    struct keep_changes *changes = store_keep_changes(x->local);
    uint64_t seen = store_wait_for_edits(x->local) ? journal_last(x->server->journal) : changes->seen;

    changes->seen = 0;
    return seen;
}

void journal_see_all(struct exec *x)
{
    const struct journal *j = x->server->journal;
    uint64_t last = journal_last(j);

    if (last > atomic_load(&j->settled))
        store_keep_changes(x->local)->seen = last;
}

struct journal_stats journal_stats(struct journal *j)
{
    LOCKED(&j->lock);

    return j->stats;
}

/* ---- writers ---- */

struct journal_writer *journal_writer_new(struct journal *j, struct keep_changes *changes)
{
    struct journal_writer *w = calloc(1, sizeof *w);
    LOCKED(&j->lock);

    if (w == NULL) {
        atomic_fetch_add(&j->last, 1); /* a group that no reader will ever confirm */
        changes->seen = journal_last(j);
        for (struct journal_reader *r = j->readers; r != NULL; r = r->next)
            fail(r, no_memory);
        return NULL;
    }
    w->next = j->writers;
    j->writers = w;
    return changes->writer = w;
}

static void records_clear(struct records *records)
{
    out_clear(&records->out, WRITER_KEPT_BYTES);
    records->first = records->last = (instant){0};
}

static void mark_places(struct journal *j, struct journal_writer *w, uint64_t number)
{
    for (; w->place_words != 0; w->place_words &= w->place_words - 1) {
        unsigned word = (unsigned)__builtin_ctzll(w->place_words);

        for (uint64_t *bits = &w->places[word]; *bits != 0; *bits &= *bits - 1)
            atomic_store_explicit(&j->places[word * 64 + (unsigned)__builtin_ctzll(*bits)], number,
                                  memory_order_release);
    }
    if (w->concerns_all)
        atomic_store(&j->last_of_all, number);
    w->concerns_all = false;
}

/* A pin keeps a value in memory after it was overwritten. If no write waits for the reader, only this limits
 * the pins. */
static bool is_too_far_behind(const struct journal_reader *r)
{
    uint64_t most = r->wish.backlog_max + r->excused_bytes;

    return r->wish.backlog_max != 0 &&
           (r->memory_bytes > most + r->walk_bytes || (!has_backlog(r) && r->group_bytes > most));
}

/* Moves up to so many bytes from `partial.owed` to a frame, or all if the collection is complete. They leave
 * the backlog when the reader confirms this frame. */
static void pay(struct journal_reader *r, struct frame *f, uint64_t bytes)
{
    uint64_t paid = r->partial.is_open && bytes < r->partial.owed ? bytes : r->partial.owed;

    r->partial.owed -= paid;
    f->group_bytes += paid;
}

static bool is_about(const struct record_offsets *at, const struct out *group, const struct key *key)
{
    return at->hash == key->hash && at->db == key->db &&
           slice_equals((struct slice){group->data + at->name, at->name_len}, key_slice(key));
}

/* Writes the group as a reader with a partial copy needs it. Returns false if that is the group itself. */
static bool filter_group(struct journal_reader *r, const struct journal_writer *w, struct records *filtered)
{
    const struct record_offsets *all = (const void *)w->offsets.data;
    const struct out *group = &w->group.out;
    struct out_place from = {0};

    for (size_t i = 0; i < w->offsets.len / sizeof *all && r->partial.is_open && !group->failed; i++) {
        const struct record_offsets *at = &all[i];
        struct out steps = {0};
        uint64_t owed;

        if (!is_about(at, group, &r->partial.key))
            continue;
        if (at->is_put) {
            set_partial_open(r, false);
            continue;
        }
        owed = 2 * pieces_filter(&r->partial.pieces,
                                 (struct slice){group->data + at->steps, at->end - at->steps}, &steps);
        r->partial.owed += owed;
        r->group_bytes += owed;
        out_share_until(&filtered->out, group, &from, at->count);
        record_put_number(&filtered->out, 0); /* the count of the copy is not known */
        record_put_text(&filtered->out, (struct slice){steps.data, steps.len});
        filtered->out.failed |= steps.failed;
        from.at = at->end;
        out_free(&steps);
    }
    if (from.at == 0)
        return false;
    out_share_until(&filtered->out, group, &from, group->len);
    filtered->first = w->group.first;
    filtered->last = w->group.last;
    return true;
}

/* A bound reader gets even an empty group, because it has to confirm its number. */
static void give_records(struct journal_reader *r, const struct journal_writer *w, const struct records *all)
{
    const struct records *more = r->wish.is_standby ? &w->for_standbys : &no_records;
    uint64_t bytes = out_pending(&all->out) + out_pending(&more->out);
    struct frame *f;

    if (r->walk == WALK_WANTED || (bytes == 0 && !all->out.failed && !r->wish.is_standby && !r->is_bound) ||
        (f = give(r, all, more)) == NULL)
        return;
    f->group_bytes += bytes;
    r->group_bytes += bytes;
    pay(r, f, 0);
    r->progress.groups++;
    if (r->excused == NULL && bytes > JOURNAL_FRAME_BYTES && bytes > r->wish.backlog_max / 2) {
        r->excused = f;
        r->excused_bytes = bytes;
    }
    if (is_too_far_behind(r))
        fail(r, "the keys change faster than their changes can be written");
    if (has_backlog(r) && r->group_bytes > journal_backlog(r->journal))
        atomic_store_explicit(&r->journal->backlog, r->group_bytes, memory_order_relaxed);
    if (r->wish.is_standby && journal_is_behind(r->journal))
        atomic_fetch_or_explicit(&r->journal->server->modes, SERVER_STANDBY, memory_order_relaxed);
}

static void give_group(struct journal_reader *r, const struct journal_writer *w)
{
    struct records filtered;

    if (r->wish.is_standby && w->is_not_for_standbys) {
        give_records(r, w, &no_records);
    } else if (__builtin_expect(r->partial.is_open, 0)) {
        filtered = no_records;
        give_records(r, w, filter_group(r, w, &filtered) ? &filtered : &w->group);
        out_free(&filtered.out);
    } else {
        give_records(r, w, &w->group);
    }
}

/* Returns the number of the group. The journal is locked. */
static uint64_t append(struct journal *j, struct journal_writer *w)
{
    uint64_t number = atomic_load_explicit(&j->last, memory_order_relaxed) + 1;

    atomic_store_explicit(&j->last, number, memory_order_release);
    for (struct journal_reader *r = j->readers; r != NULL; r = r->next)
        give_group(r, w);
    mark_places(j, w, number);
    if (w->is_fence)
        atomic_store(&j->server->fence, number);
    j->stats.groups++;
    j->stats.bytes += out_pending(&w->group.out) + out_pending(&w->for_standbys.out);
    j->stats.puts_of_large += w->puts_of_large;
    return number;
}

static void writer_clear(struct journal_writer *w)
{
    w->puts_of_large = 0;
    w->is_not_for_standbys = w->is_fence = false;
    records_clear(&w->group);
    if (w->offsets.len > 0 || w->offsets.failed)
        out_clear(&w->offsets, WRITER_KEPT_BYTES);
    if (w->for_standbys.out.len > 0 || w->for_standbys.out.failed)
        records_clear(&w->for_standbys);
}

void journal_append(struct journal *j, struct keep_changes *changes)
{
    uint64_t number;

    pthread_mutex_lock(&j->lock);
    number = append(j, changes->writer);
    pthread_mutex_unlock(&j->lock);
    writer_clear(changes->writer);
    /* Without an in-sync standby, no reply waits. But WAIT must know about exactly these changes. */
    if (number > atomic_load_explicit(&j->settled, memory_order_relaxed) || j->server->standby != NULL)
        changes->seen = number;
}

void journal_append_at_once(struct journal *j)
{
    (void)append(j, &j->at_once);
    writer_clear(&j->at_once);
}

static struct frame *give_walked(struct journal_reader *r, const struct records *records)
{
    struct frame *f = give(r, records, &no_records);

    if (f != NULL) {
        f->walk_bytes += out_pending(&records->out);
        r->walk_bytes += out_pending(&records->out);
    }
    return f;
}

void journal_append_for(struct journal_reader *r, struct records *records, bool ends_walk)
{
    struct frame *f;

    pthread_mutex_lock(&r->journal->lock);
    if ((f = give_walked(r, records)) != NULL) {
        CHECK(!ends_walk || (!r->partial.is_open && r->partial.owed == 0));
        r->progress.walked += r->walk == WALK_UNDER_WAY && !ends_walk;
        f->shown.ends_walk = ends_walk;
        r->walk = ends_walk || r->walk == WALK_NONE ? WALK_NONE : WALK_UNDER_WAY;
    }
    pthread_mutex_unlock(&r->journal->lock);
    records_clear(records);
}

void journal_append_piece(struct journal_reader *r, struct records *records, const struct key *key,
                          bool is_last)
{
    struct frame *f;

    pthread_mutex_lock(&r->journal->lock);
    r->partial.key = *key;
    set_partial_open(r, !is_last && r->failure == NULL);
    if ((f = give_walked(r, records)) != NULL) {
        CHECK(r->walk == WALK_UNDER_WAY && !r->is_bound);
        pay(r, f, out_pending(&records->out));
        r->progress.walked += is_last;
    }
    pthread_mutex_unlock(&r->journal->lock);
    records_clear(records);
}

/* ---- readers ---- */

static void call_worker(struct journal *j)
{
    if (!atomic_exchange(&j->has_work, true))
        worker_wake(j->server->workers[0]);
}

void journal_stay_on(struct journal *j)
{
    j->stays_on = true;
    atomic_store(&j->is_on, true);
    store_watch_kept(j->server->store, true);
}

struct journal_reader *journal_subscribe(struct journal *j, const struct journal_wish *wish)
{
    struct journal_reader *r = calloc(1, sizeof *r);
    LOCKED(&j->walk_lock);

    if (r == NULL)
        return NULL;
    *r = (struct journal_reader){
        .journal = j, .wish = *wish, .walk = wish->walks ? WALK_WANTED : WALK_NONE, .sleeps = true};
    pthread_mutex_lock(&j->lock);
    r->confirmed = journal_last(j);
    r->next = j->readers;
    j->readers = r;
    pthread_mutex_unlock(&j->lock);
    if (!wish->walks && !atomic_exchange(&j->is_on, true))
        store_watch_kept(j->server->store, true);
    call_worker(j);
    return r;
}

void journal_unsubscribe(struct journal_reader **reader)
{
    struct journal_reader *r = *reader, **link;
    struct journal *j;

    *reader = NULL;
    if (r == NULL)
        return;
    j = r->journal;
    pthread_mutex_lock(&j->walk_lock);
    pthread_mutex_lock(&j->lock);
    for (link = &j->readers; *link != r; link = &(*link)->next)
        ;
    *link = r->next;
    set_partial_open(r, false);
    settle(j);
    pthread_mutex_unlock(&j->lock);
    pthread_mutex_unlock(&j->walk_lock);
    drop_frames(r);
    pieces_free(&r->partial.pieces);
    out_free(&r->large);
    free(r);
    atomic_store(&j->has_work, true); /* worker 0 turns the journal off in its next turn */
}

void journal_bind(struct journal_reader *r, bool is_bound)
{
    LOCKED(&r->journal->lock);

    r->is_bound = is_bound;
    settle(r->journal);
}

const char *journal_failure(struct journal_reader *r)
{
    LOCKED(&r->journal->lock);

    return r->failure;
}

void journal_wake_readers(struct journal *j)
{
    LOCKED(&j->lock);

    atomic_store_explicit(&j->must_wake, false, memory_order_relaxed);
    for (struct journal_reader *r = j->readers; r != NULL; r = r->next) {
        if (r->sleeps && (r->first != NULL || r->failure != NULL)) {
            r->sleeps = false;
            r->wish.wake(r->wish.arg);
        }
    }
}

/* Returns false if memory is short. */
static bool show(struct frame *f)
{
    size_t most = 2 * f->out.pins_len + 1;
    struct iovec *parts = most == 1 ? &f->whole : calloc(most, sizeof *parts);

    if (parts == NULL)
        return false;
    CHECK(most <= INT_MAX);
    f->shown.parts = parts;
    f->shown.parts_len = (size_t)out_iovecs(&f->out, parts, (int)most);
    f->shown.bytes = out_pending(&f->out);
    return true;
}

struct journal_frame *journal_take(struct journal_reader *r)
{
    struct journal_frame *shown;
    struct frame *f;

    pthread_mutex_lock(&r->journal->lock);
    if ((f = r->first) != NULL && (r->first = f->next) == NULL)
        r->last = NULL;
    r->sleeps = f == NULL && r->failure == NULL;
    if (f != NULL && f->shown.last > journal_taken(r->journal))
        atomic_store_explicit(&r->journal->taken, f->shown.last, memory_order_relaxed);
    pthread_mutex_unlock(&r->journal->lock);
    if (f == NULL)
        return NULL;
    shown = &f->shown;
    if (!show(f))
        journal_reject(r, &shown);
    return shown;
}

void journal_confirm(struct journal_reader *r, struct journal_frame **frame)
{
    struct frame *f = (struct frame *)*frame;
    struct journal *j = r->journal;
    bool walks;

    *frame = NULL;
    pthread_mutex_lock(&j->lock);
    CHECK(f->shown.last >= r->confirmed);
    r->confirmed = f->shown.last;
    r->memory_bytes -= f->out.len;
    r->group_bytes -= f->group_bytes;
    r->walk_bytes -= f->walk_bytes;
    if (r->excused == f) {
        r->excused = NULL;
        r->excused_bytes = 0;
    }
    walks = r->walk != WALK_NONE;
    if (has_backlog(r))
        settle(j);
    pthread_mutex_unlock(&j->lock);
    frame_free(f);
    if (walks)
        call_worker(j);
}

void journal_reject(struct journal_reader *r, struct journal_frame **frame)
{
    frame_free((struct frame *)*frame);
    *frame = NULL;
    LOCKED(&r->journal->lock);
    fail(r, "a frame could not be kept");
}

void journal_frame_put(const struct journal_frame *frame, struct out *out)
{
    out_share(out, &((const struct frame *)frame)->out);
}

size_t journal_seal(struct journal_reader *r)
{
    size_t frames = 0;
    LOCKED(&r->journal->lock);

    for (struct frame *f = r->first; f != NULL; f = f->next) {
        f->is_sealed = true;
        frames++;
    }
    return frames;
}

struct journal_progress journal_progress(struct journal_reader *r)
{
    LOCKED(&r->journal->lock);

    return r->progress;
}
