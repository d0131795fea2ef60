#include "server/nodes/loss/aside.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/base/disk/frame_file.h"
#include "server/base/escape.h"
#include "server/base/lock.h"
#include "server/base/log.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/supervisor.h"
#include "server/journal/core/journal_inside.h"
#include "server/nodes/loss/losses_inside.h"
#include "server/nodes/locations/joint_keys.h"
#include "server/store/eviction/moved.h"

enum {
    /* How long the caller waits: for a thread that makes no progress, while clients wait, and at all. */
    STALLED_MS = 2000,
    URGENT_MS = 10 * 1000,
    MAX_WAIT_MS = 60 * 1000,
    LOOK_MS = 200, /* a longer time between two looks means that the whole process was frozen */
    /* The exit waits while the file grows, and also for the sync, which shows no progress. */
    EXIT_STALLED_MS = 20 * 1000,
    EXIT_LOOK_US = 5000,
};

/* ---- the thread ---- */

struct aside_walk {
    struct aside_job *job;
    struct store_local *local; /* NULL: the items come from aside_items.c, and not from the store */
    uint64_t cursor, keys;
    bool only_counts;
    struct out records;
    instant time; /* of the last record in this frame */
};

static bool is_wanted(const struct aside_job *job, const struct store_edit *e)
{
    const struct aside_keys *keys = &job->keys;
    struct slice name = key_slice(&e->key);
    unsigned granule = loss_granule_of(name);

    return keys->databases[e->key.db].is_included && keys->granules[granule] &&
           !(keys->skips_kept[granule] && store_keeps(e->store, e->key.db, name)) &&
           (e->expires.ms == 0 || is_before(after(e->now, keys->late), e->expires)) &&
           !(keys->skips_guests && joint_keys_has_item(job->losses->server->joint_keys, e->key.db, name));
}

/* An earlier Unix time moves all expiry times forward, also those of a hash's fields. */
void aside_put_key(struct out *records, instant *time, span late, unsigned db, const struct store_edit *e)
{
    if (time->ms != e->now.ms) {
        *time = e->now;
        record_put_number(records, RECORD_TIME);
        record_put_number(records, (uint64_t)e->now.ms);
        record_put_signed(records, since(clock_to_unix(e->now), e->now).ms - late.ms);
    }
    record_put_number(records, RECORD_PUT);
    record_put_number(records, db);
    record_put_text(records, key_slice(&e->key));
}

static void visit(void *arg, struct store_edit *e)
{
    struct aside_walk *w = arg;
    const struct aside_keys *keys = &w->job->keys;

    if (!is_wanted(w->job, e))
        return;
    w->keys++;
    if (w->only_counts)
        return;
    aside_put_key(&w->records, &w->time, keys->late, keys->databases[e->key.db].number, e);
    recording_item(&w->records, e);
}

/* Returns true if there are more keys. If the caller has given up, the step may have read other items than
 * those that were meant, so it is undone. */
static bool step(struct aside_walk *w)
{
    size_t mark = out_mark(&w->records), pins = w->records.pins_len;
    uint64_t keys = w->keys;

    w->cursor = store_walk_unevictable(w->local, w->cursor, clock_items(), visit, w);
    w->job->has_progressed = true;
    if (w->job->is_awaited)
        return w->cursor != 0;
    out_cut(&w->records, mark, pins);
    w->keys = keys;
    return false;
}

bool aside_write_frame(struct out *records, struct frame_writer *file)
{
    size_t most = 2 * records->pins_len + 1;
    struct iovec *parts = records->failed ? NULL : calloc(most, sizeof *parts);
    bool ok = parts != NULL && frame_writer_append(file, FILE_FRAME_RECORDS, parts,
                                                   (size_t)out_iovecs(records, parts, (int)most));
    int error = parts != NULL ? errno : ENOMEM;

    free(parts);
    out_clear(records, 2 * (size_t)ASIDE_FRAME_BYTES);
    errno = error;
    return ok;
}

/* These return false on failure, with the reason in errno. */
static bool write_frame(struct aside_walk *w, struct frame_writer *file)
{
    w->time.ms = 0;
    return aside_write_frame(&w->records, file);
}

static bool write_keys(struct aside_walk *w, struct frame_writer *file)
{
    record_put_number(&w->records, RECORD_BEGIN);
    if (w->local == NULL && !(write_frame(w, file) && aside_items_write(w->job, file, &w->keys)))
        return false;
    while (w->local != NULL && step(w)) {
        if (out_pending(&w->records) >= ASIDE_FRAME_BYTES && !write_frame(w, file))
            return false;
    }
    w->job->has_read = true;
    record_put_number(&w->records, RECORD_END);
    return write_frame(w, file);
}

static bool write_file(struct aside_walk *w, const char *path)
{
    const char *directory = w->job->losses->directory;
    struct frame_writer file;
    bool ok;

    if ((mkdir(directory, 0700) != 0 && errno != EEXIST) ||
        !frame_writer_create(&file, path, FRAME_FILE_BACKUP))
        return false;
    /* A file that has its name can be restored, even if the directory could not be synced. */
    ok = write_keys(w, &file) && (frame_writer_publish(&file, path) || file.beside == NULL);
    frame_writer_close(&file);
    if (ok)
        (void)file_sync_folder(directory);
    return ok;
}

void aside_log_failure(const struct losses *l, const char *reason)
{
    log_event(LOG_LEVEL_WARNING, "kept_keys_not_set_aside", "path=\"%s\" reason=\"%s\"",
              LOG_STRING(l->directory), reason);
}

static bool set_aside(struct aside_job *job, struct store_local *local, uint64_t keys)
{
    struct losses *l = job->losses;
    struct aside_walk w = {.job = job, .local = local};
    unsigned number = ++l->last_begun;
    char path[ASIDE_PATH_MAX];
    bool ok;

    snprintf(path, sizeof path, "%s/%06u-%s" ASIDE_ENDING, l->directory, number, job->keys.kind);
    if ((ok = write_file(&w, path))) {
        log_event(LOG_LEVEL_WARNING, "kept_keys_set_aside",
                  "keys=%llu of=%llu path=\"%s\" restore=\"%s " ASIDE_KIND_OPTION "%s\"",
                  (unsigned long long)w.keys, (unsigned long long)(local != NULL ? keys : w.keys),
                  LOG_STRING(path), LOG_STRING(l->command), job->keys.kind);
        losses_add_file(l, number, aside_kind_of(job->keys.kind), w.keys);
        aside_files_tidy(l);
    } else {
        aside_log_failure(l, strerror(errno));
    }
    out_free(&w.records);
    return ok;
}

static void report_without_file(struct losses *l, const struct aside_keys *keys, const char *reason)
{
    aside_log_failure(l, reason);
    for (unsigned g = 0; g < GRANULES_DEFAULT; g++) {
        if (keys->granules[g] && keys->skips_kept[g])
            losses_add_failover(l, g);
        else if (keys->granules[g])
            losses_add_granule(l, g);
    }
}

/* The keys are counted first, so that the report does not depend on the disk. */
static void *run_writing(void *arg)
{
    struct aside_job *job = arg;
    struct aside_walk count = {
        .job = job, .local = store_local_new(job->losses->server->store), .only_counts = true};

    pthread_setname_np(pthread_self(), "set-aside");
    while (count.local != NULL && step(&count))
        ;
    if (count.local == NULL || !job->is_awaited) {
        report_without_file(job->losses, &job->keys, "there was no time or memory to count the keys");
    } else if (count.keys > 0) {
        log_event(LOG_LEVEL_WARNING, "kept_keys_dropped", "kept_lost=%llu copy=%s: %s",
                  (unsigned long long)count.keys, job->keys.kind,
                  aside_kind_of(job->keys.kind) == ASIDE_UNCONFIRMED
                      ? "a standby may have taken these keys over. Restore them only if they are missing"
                      : "the cluster goes on without these keys");
        losses_add_dropped(job->losses, job->keys.granules, count.keys);
        (void)set_aside(job, count.local, count.keys);
    }
    store_local_free(&count.local);
    job->has_read = true;
    job->is_running = false;
    return NULL;
}

static void *run_writing_items(void *arg)
{
    struct aside_job *job = arg;

    pthread_setname_np(pthread_self(), "set-aside");
    job->keys.kind = aside_kind_name(job->losses->items.kind);
    aside_items_end(job->losses, !set_aside(job, NULL, 0));
    job->is_running = false;
    return NULL;
}

static void *run_tidying(void *arg)
{
    struct aside_job *job = arg;

    aside_files_tidy(job->losses);
    job->is_running = false;
    return NULL;
}

/* ---- callers ---- */

static void join(struct aside_job *job)
{
    if (job->has_thread)
        pthread_join(job->thread, NULL);
    job->has_thread = false;
}

static void begin_waiting(struct aside_job *job)
{
    job->looked_ms = clock_ticks_ms();
    job->waited_ms = job->stalled_ms = 0;
}

/* `keys` is NULL for a job that nobody waits for. */
static struct aside_job *start(struct losses *l, void *(*run)(void *), const struct aside_keys *keys)
{
    LOCKED(&l->starting);
    struct aside_job *job = l->jobs;

    while (job < l->jobs + ASIDE_JOBS_MAX && (job->is_running || job->is_awaited))
        job++;
    if (job == l->jobs + ASIDE_JOBS_MAX)
        return NULL;
    join(job);
    job->losses = l;
    if (keys != NULL)
        job->keys = *keys;
    begin_waiting(job);
    job->has_read = false;
    job->is_awaited = keys != NULL;
    job->is_running = true;
    if ((job->has_thread = pthread_create(&job->thread, NULL, run, job) == 0))
        return job;
    job->is_running = job->is_awaited = false;
    return NULL;
}

struct aside_job *aside_begin(struct losses *l, const struct aside_keys *keys)
{
    struct aside_job *job = start(l, run_writing, keys);

    if (job == NULL)
        report_without_file(l, keys, "too many files wait for the disk, or no thread can be started");
    return job;
}

bool aside_begin_tidying(struct losses *l)
{
    return start(l, run_tidying, NULL) != NULL;
}

bool aside_begin_items(struct losses *l)
{
    return start(l, run_writing_items, NULL) != NULL;
}

static bool has_timed_out(struct aside_job *job, int64_t max_wait_ms, int64_t max_stalled_ms)
{
    int64_t now_ms = clock_ticks_ms();
    int64_t passed_ms = now_ms - job->looked_ms < LOOK_MS ? now_ms - job->looked_ms : LOOK_MS;

    job->looked_ms = now_ms;
    job->waited_ms += passed_ms;
    job->stalled_ms = atomic_exchange(&job->has_progressed, false) ? 0 : job->stalled_ms + passed_ms;
    return job->waited_ms >= max_wait_ms || job->stalled_ms >= max_stalled_ms;
}

bool aside_may_drop(struct aside_job **job, bool is_urgent)
{
    if (*job == NULL)
        return true;
    if (!(*job)->has_read) {
        if (!has_timed_out(*job, is_urgent ? URGENT_MS : MAX_WAIT_MS, STALLED_MS))
            return false;
        aside_log_failure((*job)->losses, "the disk is too slow, so the file will lack some keys");
    }
    (*job)->is_awaited = false;
    *job = NULL;
    return true;
}

bool aside_is_awaited(const struct losses *l)
{
    bool is_awaited = false;

    for (unsigned i = 0; i < ASIDE_JOBS_MAX; i++)
        is_awaited |= l->jobs[i].is_awaited;
    return is_awaited;
}

bool losses_are_writing(const struct losses *l)
{
    bool is_writing = false;

    for (unsigned i = 0; l != NULL && i < ASIDE_JOBS_MAX; i++)
        is_writing |= l->jobs[i].is_running;
    return is_writing;
}

/* A thread for items may start its successor, and a look at the jobs must not miss both. */
static bool is_worth_waiting(struct losses *l)
{
    bool is_worth = false;

    aside_items_tick(l, true); /* all jobs may have been in use */
    LOCKED(&l->starting);
    for (struct aside_job *job = l->jobs; job < l->jobs + ASIDE_JOBS_MAX; job++)
        is_worth |= job->is_running && !has_timed_out(job, INT64_MAX, EXIT_STALLED_MS);
    return is_worth;
}

bool losses_finish(struct losses *l)
{
    if (l == NULL)
        return true;
    pthread_mutex_lock(&l->starting);
    for (unsigned i = 0; i < ASIDE_JOBS_MAX; i++)
        begin_waiting(&l->jobs[i]);
    pthread_mutex_unlock(&l->starting);
    while (is_worth_waiting(l)) {
        supervisor_ask_for_time();
        usleep(EXIT_LOOK_US);
    }
    if (!losses_are_writing(l))
        return true;
    aside_log_failure(l, "the disk is too slow, so the node exits before the file is complete");
    return false;
}

void aside_join_all(struct losses *l)
{
    for (unsigned i = 0; i < ASIDE_JOBS_MAX; i++)
        join(&l->jobs[i]);
}
