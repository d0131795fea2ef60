/* aof_keep.c - the keeper: syncs the file if appendfsync is lazy, and compacts it by writing a new one. */
#include <errno.h>
#include <unistd.h>

#include "server/aof/aof_inside.h"
#include "server/base/check.h"

enum {
    SYNC_MS = 1000,
    /* A new file is synced in pieces. One long sync would delay those for which clients wait. */
    PIECE_BYTES = 4 << 20,
    RETRY_FIRST_MS = 250,
    RETRY_DOUBLINGS = 5,
    TIGHT_GROWTH_PART = 8,
    BUDGET_MIN_PART = 32, /* of the keys */
    MARGIN_PART = 4,      /* of the largest backlog: for the steps of the reserve, and for writes under way */
};

/* ---- lazy syncs ---- */

/* Returns when the next sync is due, or 0 if none is. */
static int64_t sync_due_ms(const struct aof *a)
{
    if (a->fd < 0 || a->unsynced_ms == 0 || a->is_syncing)
        return 0;
    if (a->wanted_group > a->synced.group && a->written.group > a->synced.group)
        return a->unsynced_ms;
    return option_live(&a->server->options, appendfsync) != APPENDFSYNC_NO ? a->unsynced_ms + SYNC_MS : 0;
}

static void sync_lazily(struct aof *a)
{
    struct aof_mark mark = a->written;
    int64_t began_ns = clock_ticks_ns();
    int fd = a->fd, error;

    a->is_syncing = true;
    pthread_mutex_unlock(&a->lock);
    error = fdatasync(fd) == 0 ? 0 : errno;
    pthread_mutex_lock(&a->lock);
    aof_end_sync(a, mark, began_ns, error);
    aof_wake(&a->appender);
    pthread_mutex_unlock(&a->lock);
    aof_wake_clients(a);
    pthread_mutex_lock(&a->lock);
}

/* ---- compaction ---- */

/* A new file must be begun while it still fits beside the old one. If that has failed, further attempts would
 * only fill the disk for a moment. */
static bool needs_room(const struct aof *a, uint64_t growth, bool has_shrunk)
{
    if (a->full[0] != '\0')
        return growth >= JOURNAL_FRAME_BYTES || has_shrunk;
    return a->is_tight && a->report.compaction_failures == 0 &&
           (has_shrunk ||
            (growth >= JOURNAL_FRAME_BYTES && growth >= a->report.base_size / TIGHT_GROWTH_PART));
}

bool aof_needs_compaction(const struct aof *a)
{
    const struct options *o = &a->server->options;
    int percent = option_live(o, auto_aof_rewrite_percentage);
    uint64_t size = a->written.size, base = a->report.base_size, growth = size > base ? size - base : 0;
    bool has_grown = growth > 0 && (double)growth * 100 >= (double)base * percent;
    /* Keys were deleted, have expired, or were packed. */
    bool has_shrunk =
        a->kept_bytes < a->kept_bytes_peak / 2 && size > 2 * a->kept_bytes + JOURNAL_FRAME_BYTES;

    if (!a->is_on || a->wants_compaction || a->fd < 0)
        return a->is_on;
    return percent > 0 && (((has_grown || has_shrunk) && size >= option_live(o, auto_aof_rewrite_min_size)) ||
                           needs_room(a, growth, has_shrunk));
}

/* Both files get the changes during a compaction, so these have a budget: half of the space that the old file
 * and the keys leave. Half of it is available at once, and the rest as the new file grows. This makes many
 * short waits instead of a long one at the end. */
bool aof_outruns_compaction(const struct aof *a)
{
    const struct journal *j = a->server->journal;
    uint64_t margin = journal_backlog_max(j) / MARGIN_PART, taken = a->size_before + a->kept_bytes + margin;
    uint64_t budget = a->space > taken ? (a->space - taken) / 2 : 0, changes;
    double progress;

    /* A smaller budget would nearly stop all writers, for a file that may not fit anyway. */
    if (budget < a->kept_bytes / BUDGET_MIN_PART + margin / 2 || !aof_is_compacting(a))
        return false;
    CHECK(a->written.size >= a->size_before);
    changes = a->written.size - a->size_before + journal_backlog(j);
    progress = (double)a->copied / (double)(a->kept_bytes + budget);
    return changes > budget || (double)changes > (double)budget * (1 + progress) / 2;
}

static void note_progress(struct aof *a, const struct journal_frame *frame)
{
    uint64_t room = aof_file_room(&a->next);
    LOCKED(&a->lock);

    a->space = room + a->written.size + a->next.writer.size;
    a->copied += frame->bytes;
}

bool aof_file_fill(struct aof *a, struct aof_file *f, struct journal_frame *frame)
{
    struct frame_writer *w = &f->writer;
    bool ok = aof_file_append(a, f, frame);
    int error = errno;

    f->last = frame->last;
    (ok ? journal_confirm : journal_reject)(f->reader, &frame);
    errno = error;
    return ok && (w->size - w->synced < PIECE_BYTES || frame_writer_sync(w));
}

static void note_failure(struct aof *a, const char *failure)
{
    uint64_t before = a->report.compaction_failures++;
    int64_t wait_ms = (int64_t)RETRY_FIRST_MS << (before < RETRY_DOUBLINGS ? before : RETRY_DOUBLINGS);

    a->compaction_retry_ms = aof_now_ms() + wait_ms;
    log_event(LOG_LEVEL_WARNING, "journal_not_compacted", "path=" AOF_PATH " reason=\"%s\" pause_ms=%lld",
              failure, (long long)wait_ms);
    if (a->fd < 0)
        aof_break(a, "create", failure);
}

void aof_end_compaction(struct aof *a, const char *failure)
{
    bool is_in_use = failure == NULL && a->next.reader == NULL;

    aof_file_close(&a->next);
    LOCKED(&a->lock);
    if (failure != NULL) {
        note_failure(a, failure);
    } else if (is_in_use) {
        a->report.compactions++;
        a->report.compaction_failures = 0;
        a->report.last_compaction_ms = aof_now_ms() - a->compaction_began_ms;
        log_event(LOG_LEVEL_NOTICE, "journal_compacted", "path=" AOF_PATH " bytes=%llu ms=%lld",
                  (unsigned long long)a->report.base_size, (long long)a->report.last_compaction_ms);
    }
    a->compaction = COMPACTION_NONE;
    a->copied = 0;
    aof_wake(&a->keeper);
    aof_wake(&a->appender);
}

static void begin_compaction(struct aof *a)
{
    if (!frame_writer_create(&a->next.writer, AOF_PATH, FRAME_FILE_JOURNAL) ||
        !frame_writer_add_mark(&a->next.writer))
        aof_end_compaction(a, strerror(errno));
    else if ((a->next.reader = aof_subscribe(a, true)) == NULL)
        aof_end_compaction(a, "out of memory");
}

static void hand_over(struct aof *a)
{
    if (!frame_writer_sync(&a->next.writer)) {
        aof_end_compaction(a, strerror(errno));
        return;
    }
    LOCKED(&a->lock);
    a->compaction = COMPACTION_READY;
    aof_wake(&a->appender);
}

/* Writes one frame to the new file. Returns false if it has to wait for the next one. */
static bool compact_some(struct aof *a, bool *has_walked)
{
    struct journal_frame *frame = journal_take(a->next.reader);
    const char *failure = frame == NULL ? journal_failure(a->next.reader) : NULL;
    bool has_caught_up = frame == NULL || frame->bytes < JOURNAL_FRAME_BYTES;

    *has_walked = *has_walked || (frame != NULL && frame->ends_walk);
    if (frame != NULL)
        note_progress(a, frame);
    if (frame != NULL && !aof_file_fill(a, &a->next, frame))
        failure = strerror(errno);
    if (failure != NULL)
        aof_end_compaction(a, failure);
    else if (*has_walked && has_caught_up)
        hand_over(a);
    else
        return frame != NULL;
    return true;
}

/* ---- the thread ---- */

static int64_t earlier(int64_t a_ms, int64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

/* The caller holds the lock, which is released meanwhile. */
static void close_retired(struct aof *a)
{
    struct frame_writer retired = a->retired;

    pthread_mutex_unlock(&a->lock);
    frame_writer_close(&retired);
    pthread_mutex_lock(&a->lock);
    a->retired = (struct frame_writer){.fd = -1};
    aof_wake(&a->appender);
}

/* Does one step with the new file. Returns false if there is none to do. The caller holds the lock, which is
 * released meanwhile. */
static bool step_compaction(struct aof *a, bool *has_walked)
{
    bool runs = a->compaction == COMPACTION_RUNS, is_on = a->is_on, did = true;
    bool begins =
        a->compaction == COMPACTION_NONE && aof_needs_compaction(a) && aof_now_ms() >= a->compaction_retry_ms;

    if (!runs && !begins)
        return false;
    if (begins) {
        a->compaction = COMPACTION_RUNS;
        a->compaction_began_ms = aof_now_ms();
        a->size_before = a->written.size;
        a->wants_compaction = *has_walked = false;
    }
    pthread_mutex_unlock(&a->lock);
    if (begins)
        begin_compaction(a);
    else if (runs && !is_on)
        aof_end_compaction(a, NULL);
    else if (runs)
        did = compact_some(a, has_walked);
    if (atomic_load_explicit(&a->server->modes, memory_order_relaxed) & SERVER_DISK)
        aof_wake_clients(a);
    pthread_mutex_lock(&a->lock);
    return did;
}

void *aof_run_keeper(void *arg)
{
    struct aof *a = arg;
    bool has_walked = false;
    LOCKED(&a->lock);

    pthread_setname_np(pthread_self(), "aof-keeper");
    while (!a->stops) {
        int64_t sync_ms = sync_due_ms(a);
        bool syncs = sync_ms != 0 && sync_ms <= aof_now_ms();

        if (syncs)
            sync_lazily(a);
        if (a->retired.fd >= 0) {
            close_retired(a);
            continue;
        }
        if (step_compaction(a, &has_walked) || syncs)
            continue;
        if (a->compaction == COMPACTION_NONE && aof_needs_compaction(a))
            sync_ms = earlier(sync_ms, a->compaction_retry_ms);
        aof_sleep(a, &a->keeper, sync_ms);
    }
    return NULL;
}
