/* aof_append.c - the appender: writes the journal's frames to the file, and commits them. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "server/aof/aof_inside.h"
#include "server/base/check.h"
#include "server/store/eviction/moved.h"

enum {
    FRAMES_AT_ONCE = 8,
    UNSYNCED_MAX_MS = 2000, /* with everysec */
    RESERVE_RETRY_MS = 100,
    GATHER_US = 50,
};

static bool is_lazy(const struct aof *a)
{
    return option_live(&a->server->options, appendfsync) != APPENDFSYNC_ALWAYS;
}

/* The frame is synced, because it must be there after a power cut. */
bool aof_file_add_writer_info(const struct aof *a, struct aof_file *f)
{
    uint8_t bytes[AOF_WRITER_INFO_BYTES];

    f->info = aof_writer_info_now(a->process, is_lazy(a));
    f->info.last_loss_us = last_loss_settle(&a->server->last_loss, (uint64_t)clock_now_us());
    aof_writer_info_put(&f->info, bytes);
    return frame_writer_append(&f->writer, FILE_FRAME_OPENED, &(struct iovec){bytes, sizeof bytes}, 1) &&
           (f->writer.beside != NULL || frame_writer_sync(&f->writer));
}

bool aof_file_append(struct aof *a, struct aof_file *f, const struct journal_frame *frame)
{
    if (!a->compresses && store_packs(a->server->store))
        a->compresses = true;
    f->writer.compresses = a->compresses;
    return frame_writer_append(&f->writer, FILE_FRAME_RECORDS, frame->parts, frame->parts_len);
}

void aof_file_close(struct aof_file *f)
{
    if (f->reader != NULL)
        journal_unsubscribe(&f->reader);
    frame_writer_close(&f->writer);
    f->last = 0;
}

static void fail(struct aof *a, const char *step, const char *reason)
{
    LOCKED(&a->lock);
    aof_break(a, step, reason);
}

/* ---- space ---- */

uint64_t aof_file_room(const struct aof_file *f)
{
    struct statvfs disk;

    return fstatvfs(f->writer.fd, &disk) == 0 && disk.f_blocks > 0 ? (uint64_t)disk.f_bavail * disk.f_frsize
                                                                   : AOF_PLENTY;
}

/* A new file takes about as much as the keys, and both files get the changes meanwhile. The keys are counted
 * here, because a fast client can fill a small disk between two ticks. */
static void note_room(struct aof *a, uint64_t room)
{
    LOCKED(&a->lock);

    if (a->compaction == COMPACTION_NONE) /* otherwise, the keeper measures it */
        a->space = room + a->written.size;
    if (!aof_is_compacting(a))
        a->size_before = a->written.size;
    aof_count_kept_bytes(a);
    a->is_tight = room < a->kept_bytes + a->kept_bytes / 4 + journal_backlog_max(a->server->journal);
    if (a->is_tight)
        a->compresses = true;
}

/* Returns true if the keeper has yet to free the blocks of the previous file. */
static bool has_retired_file(struct aof *a)
{
    LOCKED(&a->lock);
    return a->retired.fd >= 0;
}

static void await_retired_file(struct aof *a)
{
    LOCKED(&a->lock);

    while (a->retired.fd >= 0 && !a->stops)
        pthread_cond_wait(&a->appender.wakes, &a->lock);
}

/* A failed fallocate() keeps the blocks that it has got, and a new file would need them. So look first. */
static int allocate(struct aof *a, uint64_t from, uint64_t to)
{
    int fd = a->file.writer.fd;
    bool expects_more;
    uint64_t room;

    if (has_retired_file(a) && aof_file_room(&a->file) < to - from)
        await_retired_file(a);
    expects_more = has_retired_file(a);
    room = aof_file_room(&a->file);
    if (!expects_more)
        note_room(a, room > to - from ? room - (to - from) : 0);
    if (room < to - from)
        return ENOSPC;
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, (off_t)from, (off_t)(to - from)) == 0 || errno == EOPNOTSUPP)
        return 0;
    a->compresses = true; /* for example, a quota is used up */
    return errno;
}

/* While writes are refused, the reserved space is of more use for a new file. */
static void release_reserve(struct aof *a)
{
    struct frame_writer *w = &a->file.writer;

    if (a->reserved == w->size || aof_report(a).compaction_failures == 0 ||
        journal_backlog(a->server->journal) > 0 || ftruncate(w->fd, (off_t)w->size) != 0)
        return;
    a->reserved = w->size;
    w->padded = 0;
}

/* Reserves room for all that may wait for the file, and a little more, so that this is seldom needed. */
static void reserve(struct aof *a)
{
    uint64_t size = a->file.writer.size, ahead = journal_backlog_max(a->server->journal),
             end = size + ahead + ahead / 8;
    int error = 0;

    if (a->reserved < size)
        a->reserved = size;
    if (a->reserved < size + ahead && (error = allocate(a, a->reserved, end)) == 0)
        a->reserved = end;
    if (error == 0 && !a->file.info.is_lazy)
        frame_writer_pad(&a->file.writer);
    if (error != 0 && a->full[0] != '\0')
        release_reserve(a);
    if ((error != 0) == (a->full[0] != '\0')) /* only this thread changes `full` */
        return;
    if (error != 0)
        log_event(LOG_LEVEL_WARNING, "journal_disk_full",
                  "path=" AOF_PATH
                  " needs=%llu reason=\"%s\": writes of kept keys are refused until there is "
                  "room",
                  (unsigned long long)(end - a->reserved), strerror(error));
    else
        log_event(LOG_LEVEL_NOTICE, "journal_disk_free", "path=" AOF_PATH);
    LOCKED(&a->lock);
    snprintf(a->full, sizeof a->full, "%s", error != 0 ? strerror(error) : "");
    aof_update_mode(a);
    aof_wake(&a->keeper);
}

/* ---- syncs ---- */

/* Waits until the keeper does not sync, and keeps it from doing so. The caller holds the lock. */
static void begin_sync(struct aof *a)
{
    while (a->is_syncing)
        pthread_cond_wait(&a->appender.wakes, &a->lock);
    a->is_syncing = true;
}

/* Returns false if the file is broken. The caller holds the lock, which is released meanwhile. */
static bool sync_now(struct aof *a)
{
    int64_t began_ns;
    int error;

    begin_sync(a);
    if (a->fd < 0) {
        a->is_syncing = false;
        return false;
    }
    pthread_mutex_unlock(&a->lock);
    began_ns = clock_ticks_ns();
    error = frame_writer_sync(&a->file.writer) ? 0 : errno;
    pthread_mutex_lock(&a->lock);
    aof_end_sync(a, a->written, began_ns, error);
    return error == 0;
}

static bool is_sync_late(const struct aof *a)
{
    return a->unsynced_ms != 0 && option_live(&a->server->options, appendfsync) == APPENDFSYNC_EVERYSEC &&
           aof_now_ms() - a->unsynced_ms >= UNSYNCED_MAX_MS;
}

/* Tells the keeper what was written, and syncs it if necessary. Returns true if it may be committed. */
static bool secure(struct aof *a, bool syncs)
{
    struct aof_file *f = &a->file;
    LOCKED(&a->lock);

    a->written = (struct aof_mark){f->last, f->writer.size};
    if (a->compaction == COMPACTION_NONE && aof_needs_compaction(a) && aof_now_ms() >= a->compaction_retry_ms)
        aof_wake(&a->keeper);
    if (!syncs && is_sync_late(a)) {
        a->report.late_syncs++;
        syncs = true;
    }
    if (syncs)
        return sync_now(a);
    if (a->unsynced_ms == 0 || a->wanted_group > a->synced.group)
        aof_wake(&a->keeper);
    if (a->unsynced_ms == 0)
        a->unsynced_ms = aof_now_ms();
    return a->fd >= 0;
}

/* ---- appending ---- */

/* If appendfsync has changed, the next start must know that a power cut may have lost something. It must also
 * know if the wall clock was set. */
static bool renew_writer_info(struct aof *a)
{
    int error;

    if (a->file.info.is_lazy == is_lazy(a) && a->file.info.ahead_ms == aof_writer_ahead_ms())
        return true;
    pthread_mutex_lock(&a->lock);
    begin_sync(a);
    pthread_mutex_unlock(&a->lock);
    error = aof_file_add_writer_info(a, &a->file) ? 0 : errno;
    LOCKED(&a->lock);
    a->is_syncing = false;
    if (error != 0)
        aof_break(a, "write", strerror(error));
    aof_wake(&a->keeper);
    return a->fd >= 0;
}

/* Returns true if the journal may have more frames. */
static bool append_some(struct aof *a)
{
    struct journal_frame *frames[FRAMES_AT_ONCE];
    struct aof_file *f = &a->file;
    const char *failure;
    unsigned n = 0;
    bool ok = renew_writer_info(a);

    if (ok && !(ok = frame_writer_mark(&f->writer, false)))
        fail(a, "write", strerror(errno));
    while (ok && n < FRAMES_AT_ONCE && (frames[n] = journal_take(f->reader)) != NULL) {
        const struct journal_frame *frame = frames[n++];

        if ((ok = aof_file_append(a, f, frame)))
            f->last = frame->last;
        else
            fail(a, "write", strerror(errno));
    }
    if (n == 0 && ok && (failure = journal_failure(f->reader)) != NULL)
        fail(a, "record", failure);
    if (n == 0)
        return false;
    ok = ok && secure(a, !f->info.is_lazy);
    for (unsigned i = 0; i < n; i++)
        (ok ? journal_confirm : journal_reject)(f->reader, &frames[i]);
    aof_wake_clients(a);
    return ok && n == FRAMES_AT_ONCE;
}

/* ---- changing files ---- */

/* Gives the new file all groups that the old one may have committed, and its name. Returns NULL, or the
 * reason of a failure. */
static const char *publish(struct aof *a)
{
    uint64_t last = journal_last(a->server->journal);
    struct aof_file *next = &a->next;
    struct journal_frame *frame;
    const char *failure;

    while (next->last < last && (frame = journal_take(next->reader)) != NULL) {
        if (!aof_file_fill(a, next, frame))
            return strerror(errno);
    }
    if ((failure = journal_failure(next->reader)) != NULL)
        return failure;
    next->last = next->last > last ? next->last : last;
    if (aof_file_add_writer_info(a, next) && frame_writer_publish(&next->writer, AOF_PATH))
        return NULL;
    failure = strerror(errno);
    if (next->writer.beside == NULL) /* it is not known which file a power cut would leave */
        fail(a, "rename", failure);
    return failure;
}

/* Makes `file` the one that is written, which may be none, and lets the keeper close the old one. */
static void exchange(struct aof *a, struct aof_file file)
{
    struct aof_file old = a->file;
    /* The new file may need the blocks of the old one for its reserve. Then these are freed at once. */
    bool has_room = aof_file_room(&file) / 2 > journal_backlog_max(a->server->journal);

    a->file = file;
    a->reserved = 0;
    if (file.reader != NULL)
        journal_bind(file.reader, true);
    if (old.reader != NULL)
        journal_unsubscribe(&old.reader);
    pthread_mutex_lock(&a->lock);
    begin_sync(a);
    if (a->broken[0] != '\0' && file.reader != NULL)
        log_event(LOG_LEVEL_NOTICE, "journal_recovered", "path=" AOF_PATH);
    if (a->retired.fd < 0 && has_room) {
        a->retired = old.writer;
        old.writer = (struct frame_writer){.fd = -1};
    }
    a->fd = file.writer.fd;
    a->written = a->synced = (struct aof_mark){file.last, file.writer.size};
    a->report.base_size = file.writer.size;
    a->kept_bytes_peak = a->kept_bytes;
    a->is_tight = false;
    a->space = 0;
    a->size_before = file.writer.size;
    a->unsynced_ms = 0;
    a->has_kept_keys = file.reader != NULL;
    a->is_syncing = a->holds_all_writes = false;
    a->broken[0] = '\0';
    if (file.reader == NULL)
        a->full[0] = '\0';
    aof_wake(&a->keeper);
    pthread_mutex_unlock(&a->lock);
    frame_writer_close(&old.writer);
    aof_wake_clients(a);
}

static void take_new_file(struct aof *a)
{
    const char *failure = publish(a);

    if (failure == NULL) {
        exchange(a, a->next);
        a->next = (struct aof_file){.writer.fd = -1};
        (void)append_some(a); /* if there was no file, these groups were committed without one */
    }
    aof_end_compaction(a, failure);
}

/* Writes what is left. The last frame shows that nothing is missing, and that all before it was synced. */
static void finish(struct aof *a)
{
    struct frame_writer *w = &a->file.writer;

    (void)clock_compare();
    while (append_some(a))
        ;
    if (!secure(a, true))
        return;
    if (aof_file_add_writer_info(a, &a->file) && frame_writer_mark(w, true) &&
        frame_writer_append(w, FILE_FRAME_CLOSED, NULL, 0))
        (void)secure(a, true);
    (void)!ftruncate(w->fd, (off_t)w->size); /* frees the padding and the reserved space */
}

static void switch_off(struct aof *a, bool is_usable)
{
    if (is_usable)
        finish(a);
    aof_put_aside("appendonly is off");
    exchange(a, (struct aof_file){.writer.fd = -1});
}

/* ---- the thread ---- */

struct duties {
    bool is_on, stops, is_usable, has_new_file, has_failed;
    uint64_t kept_bytes;
};

static struct duties wait_for_duties(struct aof *a, bool has_more)
{
    LOCKED(&a->lock);

    if (!has_more)
        aof_sleep(a, &a->appender, a->full[0] != '\0' ? aof_now_ms() + RESERVE_RETRY_MS : 0);
    if (a->synced.size > a->file.writer.synced && a->fd >= 0)
        a->file.writer.synced = a->synced.size;
    return (struct duties){.is_on = a->is_on,
                           .stops = a->stops,
                           .is_usable = a->fd >= 0,
                           .has_new_file = a->compaction == COMPACTION_READY,
                           .has_failed = a->broken[0] != '\0',
                           .kept_bytes = a->kept_bytes_told};
}

/* Without a sync, a round is so short that it has few changes, and the threads spend their time on waking
 * each other. So if many clients write, let some more changes gather. A single client is never delayed. */
static void gather(struct aof *a)
{
    if (a->file.info.is_lazy && atomic_exchange_explicit(&a->is_crowded, false, memory_order_relaxed))
        usleep(GATHER_US);
}

void *aof_run_appender(void *arg)
{
    struct aof *a = arg;
    uint64_t kept_bytes = 0;
    bool has_more = true;

    pthread_setname_np(pthread_self(), "aof-appender");
    for (;;) {
        struct duties d = wait_for_duties(a, has_more);

        has_more = true;
        if (d.kept_bytes != kept_bytes)
            aof_tell_kept_bytes(a, kept_bytes = d.kept_bytes);
        if (d.has_new_file && d.is_on) {
            take_new_file(a);
        } else if (d.has_new_file) {
            aof_end_compaction(a, NULL);
        } else if (!d.is_on && (a->file.reader != NULL || d.has_failed)) {
            switch_off(a, d.is_usable);
        } else if (d.stops) {
            if (d.is_usable)
                finish(a);
            return NULL;
        } else if ((has_more = d.is_usable)) {
            gather(a);
            has_more = append_some(a);
            reserve(a);
        }
    }
}
