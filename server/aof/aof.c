#include "server/aof/aof.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "server/aof/aof_inside.h"
#include "server/base/check.h"
#include "server/base/disk/set_aside.h"
#include "server/base/process/file_beside.h"

enum {
    WAITERS_MAX = 65536, /* more clients have to look by themselves */
};

struct aof *aof_new(struct server *server)
{
    struct aof *a = malloc(sizeof *a);
    pthread_condattr_t clock;

    if (a == NULL)
        return NULL;
    *a = (struct aof){.server = server,
                      .file.writer.fd = -1,
                      .next.writer.fd = -1,
                      .fd = -1,
                      .retired.fd = -1,
                      .report.last_compaction_ms = -1};
    if (getrandom(&a->process, sizeof a->process, 0) != sizeof a->process)
        a->process = (uint64_t)clock_now_us();
    pthread_mutex_init(&a->lock, NULL);
    pthread_condattr_init(&clock);
    pthread_condattr_setclock(&clock, CLOCK_MONOTONIC);
    pthread_cond_init(&a->appender.wakes, &clock);
    pthread_cond_init(&a->keeper.wakes, &clock);
    pthread_condattr_destroy(&clock);
    return a;
}

void aof_free(struct aof **aof)
{
    struct aof *a = *aof;

    *aof = NULL;
    if (a == NULL)
        return;
    CHECK(!a->appender.runs && !a->keeper.runs);
    aof_release(a);
    pthread_cond_destroy(&a->appender.wakes);
    pthread_cond_destroy(&a->keeper.wakes);
    pthread_mutex_destroy(&a->lock);
    free(a->waiters);
    free(a);
}

/* ---- which process owns the file ---- */

static const char serves[] = "serves", closed[] = "closed";
enum { KEPT_BYTES_AT = 18 }; /* the second line of the lock file has them, in KB */

/* If the disk is full, another process takes this one for stopping, and waits in vain. */
static void tell(const struct aof *a, const char *what)
{
    char text[PIDFILE_TEXT];
    int len = snprintf(text, sizeof text, "%10d %s\n", (int)getpid(), what);

    if (a->claim.path != NULL)
        (void)!pwrite(a->claim.fd, text, (size_t)len, 0);
}

void aof_tell_kept_bytes(const struct aof *a, uint64_t bytes)
{
    char text[PIDFILE_TEXT];
    int len = snprintf(text, sizeof text, "%11llu\n", (unsigned long long)bytes / 1024);

    (void)!pwrite(a->claim.fd, text, (size_t)len, KEPT_BYTES_AT);
}

enum pidfile_taken aof_ask_owner(long *process, uint64_t *kept_bytes)
{
    char text[PIDFILE_TEXT] = "";
    struct pidfile claim;
    enum pidfile_taken taken = pidfile_try(&claim, AOF_LOCK_PATH, text);

    if (taken == PIDFILE_OURS)
        pidfile_remove(&claim);
    *process = strtol(text, NULL, 10);
    *kept_bytes = strlen(text) > KEPT_BYTES_AT ? strtoull(text + KEPT_BYTES_AT, NULL, 10) * 1024 : 0;
    return taken;
}

enum pidfile_taken aof_claim(struct aof *a, long *process, bool *stops)
{
    char text[PIDFILE_TEXT] = "";
    enum pidfile_taken taken =
        a->claim.path != NULL ? PIDFILE_OURS : pidfile_try(&a->claim, AOF_LOCK_PATH, text);

    *process = strtol(text, NULL, 10);
    *stops = strstr(text, closed) != NULL;
    tell(a, serves);
    if (taken == PIDFILE_OURS && strlen(text) > KEPT_BYTES_AT) /* left by a crash */
        aof_tell_kept_bytes(a, 0);
    return taken;
}

void aof_announce_stop(struct aof *a)
{
    LOCKED(&a->server->options_lock); /* CONFIG SET may claim the file */
    tell(a, closed);
}

void aof_release(struct aof *a)
{
    pidfile_remove(&a->claim);
}

void aof_put_aside(const char *why)
{
    if (file_set_aside(AOF_PATH, AOF_OLD_PATH, false))
        log_event(LOG_LEVEL_WARNING, "journal_put_aside",
                  "path=" AOF_OLD_PATH " reason=\"%s\": no start will read it", why);
    else if (errno != ENOENT)
        log_event(LOG_LEVEL_WARNING, "journal_not_put_aside",
                  "path=" AOF_PATH " reason=\"%s\": remove it, or a start with appendonly brings old values",
                  strerror(errno));
}

/* ---- the threads ---- */

void aof_wake(struct aof_thread *t)
{
    t->has_news = true;
    pthread_cond_signal(&t->wakes);
}

void aof_sleep(struct aof *a, struct aof_thread *t, int64_t until_ms)
{
    struct timespec until = {until_ms / 1000, until_ms % 1000 * 1000000};

    if (!t->has_news && until_ms == 0)
        pthread_cond_wait(&t->wakes, &a->lock);
    else if (!t->has_news)
        (void)pthread_cond_timedwait(&t->wakes, &a->lock, &until);
    t->has_news = false;
}

static void on_news(void *arg)
{
    struct aof *a = arg;

    pthread_mutex_lock(&a->lock);
    if (a->compaction == COMPACTION_RUNS)
        aof_wake(&a->keeper);
    a->appender.has_news = true;
    pthread_mutex_unlock(&a->lock);
    pthread_cond_signal(&a->appender.wakes); /* without the lock, which the appender needs at once */
}

/* Writes also wait for a new file, because its frames pin the large values that they replace. They do so long
 * before the reader fails. But a single request, for example SWAPDB, can change all kept
 * keys. */
struct journal_reader *aof_subscribe(struct aof *a, bool walks)
{
    struct journal_wish wish = {.walks = walks,
                                .slows_writes = true,
                                .backlog_max = 2 * journal_backlog_max(a->server->journal) +
                                               store_keep_max(a->server->store),
                                .wake = on_news,
                                .arg = a};

    return journal_subscribe(a->server->journal, &wish);
}

static bool start_thread(struct aof *a, struct aof_thread *t, void *(*run)(void *))
{
    if (!t->runs)
        t->runs = pthread_create(&t->id, NULL, run, a) == 0;
    return t->runs;
}

static bool start_threads(struct aof *a)
{
    signal(SIGXFSZ, SIG_IGN); /* a file that exceeds ulimit -f is treated like a full disk */
    return start_thread(a, &a->keeper, aof_run_keeper) && start_thread(a, &a->appender, aof_run_appender);
}

/* The last process may have been killed before it has synced the name of the file. */
static void resume(struct aof *a, const struct frame_reader *read, int sync_error)
{
    struct aof_file *f = &a->file;

    a->has_kept_keys = true;
    if (!frame_writer_resume(&f->writer, read) || sync_error != 0 || !file_sync_folder(AOF_PATH) ||
        !aof_file_add_writer_info(a, f)) {
        aof_break(a, "write", strerror(sync_error != 0 ? sync_error : errno));
        return;
    }
    a->fd = f->writer.fd;
    a->written = a->synced = (struct aof_mark){0, f->writer.size};
    a->report.base_size = a->kept_bytes_peak = read->published;
}

void aof_count_kept_bytes(struct aof *a)
{
    uint64_t hidden;

    a->kept_bytes = store_kept_bytes(a->server->store, &hidden);
    if (a->kept_bytes > a->kept_bytes_peak)
        a->kept_bytes_peak = a->kept_bytes;
}

bool aof_start(struct aof *a, enum aof_start start, const struct frame_reader *read, int sync_error)
{
    if ((a->file.reader = aof_subscribe(a, false)) == NULL)
        return false;
    journal_bind(a->file.reader, true);
    LOCKED(&a->lock);
    a->is_on = true;
    a->compresses = read->has_compressed;
    aof_count_kept_bytes(a);
    a->holds_all_writes = start == AOF_RENEW_FIRST;
    if (start == AOF_APPEND)
        resume(a, read, sync_error);
    aof_update_mode(a);
    return start_threads(a);
}

static void join(struct aof_thread *t)
{
    if (t->runs)
        pthread_join(t->id, NULL);
    t->runs = false;
}

bool aof_stop(struct aof *a)
{
    pthread_mutex_lock(&a->lock);
    a->stops = true;
    aof_wake(&a->keeper);
    aof_wake(&a->appender);
    pthread_mutex_unlock(&a->lock);
    join(&a->keeper);
    join(&a->appender);
    aof_file_close(&a->next);
    aof_file_close(&a->file);
    frame_writer_close(&a->retired);
    aof_release(a);
    if (!a->is_on || a->broken[0] == '\0')
        return true;
    log_event(LOG_LEVEL_WARNING, "journal_not_closed",
              "reason=\"%s\": the changes that were not synced may be lost", a->broken);
    return false;
}

bool aof_has_kept_keys(struct aof *a)
{
    LOCKED(&a->lock);
    return a->has_kept_keys;
}

void aof_tick(struct aof *a)
{
    enum { TOLD_PART = 64, TOLD_MIN = 256 * 1024 };
    uint64_t told, change;
    int64_t ahead_ms;

    if (!option_live(&a->server->options, appendonly))
        return;
    ahead_ms = aof_writer_ahead_ms();
    LOCKED(&a->lock);
    aof_count_kept_bytes(a);
    told = a->kept_bytes_told;
    change = a->kept_bytes > told ? a->kept_bytes - told : told - a->kept_bytes;
    if (change > told / TOLD_PART + TOLD_MIN)
        a->kept_bytes_told = a->kept_bytes;
    if (a->kept_bytes_told != told || ahead_ms != a->ahead_ms)
        aof_wake(&a->appender);
    a->ahead_ms = ahead_ms;
    if (a->compaction == COMPACTION_NONE && aof_needs_compaction(a) && aof_now_ms() >= a->compaction_retry_ms)
        aof_wake(&a->keeper);
}

/* ---- faults and syncs ---- */

void aof_break(struct aof *a, const char *step, const char *reason)
{
    if (a->broken[0] == '\0')
        log_event(LOG_LEVEL_WARNING, "journal_failed",
                  "path=" AOF_PATH " step=%s reason=\"%s\": writes of kept keys are refused until a new file "
                  "is complete",
                  step, reason);
    snprintf(a->broken, sizeof a->broken, "%s", reason);
    a->fd = -1;
    aof_update_mode(a);
    aof_wake(&a->keeper);
    aof_wake(&a->appender);
}

void aof_end_sync(struct aof *a, struct aof_mark mark, int64_t began_ns, int error)
{
    a->is_syncing = false;
    a->report.syncs++;
    a->report.sync_ns += (uint64_t)(clock_ticks_ns() - began_ns);
    if (error != 0) {
        /* The kernel takes the pages for written. The next process must read what is really on the disk. */
        (void)posix_fadvise(a->fd, 0, 0, POSIX_FADV_DONTNEED);
        aof_break(a, "sync", strerror(error));
        return;
    }
    a->synced = mark;
    a->unsynced_ms = a->written.size > mark.size ? began_ns / 1000000 : 0;
}

/* ---- for operators ---- */

static const char *claim_now(struct aof *a)
{
    long process;
    bool stops;

    switch (aof_claim(a, &process, &stops)) {
    case PIDFILE_OURS: return NULL;
    case PIDFILE_THEIRS:
        return "another process uses " AOF_PATH " in this folder; give each node its own dir";
    case PIDFILE_FAILED: return "the node cannot create files in its folder; start it with another dir";
    }
    CHECK_UNREACHABLE();
}

const char *aof_apply(struct aof *a)
{
    const struct options *o = &a->server->options;
    const char *why = o->appendonly ? options_against_appendonly(o) : NULL;

    if (why != NULL || (o->appendonly && (why = claim_now(a)) != NULL))
        return why;
    LOCKED(&a->lock);
    if (o->appendonly && !start_threads(a))
        return "cannot start a thread";
    if (o->appendonly && !a->is_on)
        a->compaction_retry_ms = 0;
    a->is_on = o->appendonly;
    aof_wake(&a->keeper);
    aof_wake(&a->appender);
    return NULL;
}

/* A new file is also on its way if the keeper has not noticed yet that one is needed. */
bool aof_is_compacting(const struct aof *a)
{
    return a->compaction != COMPACTION_NONE ||
           (aof_needs_compaction(a) && aof_now_ms() >= a->compaction_retry_ms);
}

const char *aof_compact(struct aof *a)
{
    LOCKED(&a->lock);

    if (!a->is_on)
        return "there is no append-only file to rewrite, because appendonly is off";
    if (aof_is_compacting(a))
        return "Background append only file rewriting already in progress";
    a->wants_compaction = true;
    a->compaction_retry_ms = 0;
    aof_wake(&a->keeper);
    return NULL;
}

static const char *failure_of(const struct aof *a)
{
    return a->broken[0] != '\0' ? a->broken : a->full;
}

struct aof_report aof_report(struct aof *a)
{
    LOCKED(&a->lock);
    struct aof_report r = a->report;

    r.is_on = a->is_on;
    r.is_compacting = aof_is_compacting(a);
    r.compaction_ms = a->compaction != COMPACTION_NONE ? aof_now_ms() - a->compaction_began_ms : -1;
    r.size = a->written.size;
    r.backlog = journal_backlog(a->server->journal);
    snprintf(r.failure, sizeof r.failure, "%s", failure_of(a));
    return r;
}

/* ---- for requests ---- */

static enum aof_room room_now(const struct aof *a)
{
    if (failure_of(a)[0] != '\0')
        return AOF_UNUSABLE;
    if (a->holds_all_writes || journal_backlog(a->server->journal) > journal_backlog_max(a->server->journal))
        return AOF_BEHIND;
    return aof_outruns_compaction(a) ? AOF_TIGHT : AOF_HAS_ROOM;
}

void aof_update_mode(struct aof *a)
{
    _Atomic unsigned *modes = &a->server->modes;
    bool is_set = (atomic_load_explicit(modes, memory_order_relaxed) & SERVER_DISK) != 0;

    if (is_set != (room_now(a) != AOF_HAS_ROOM))
        atomic_fetch_xor_explicit(modes, SERVER_DISK, memory_order_relaxed);
}

void aof_note_waiting(struct aof *a, bool is_crowded)
{
    if (is_crowded && !atomic_load_explicit(&a->is_crowded, memory_order_relaxed))
        atomic_store_explicit(&a->is_crowded, true, memory_order_relaxed);
    if (journal_backlog(a->server->journal) <= journal_backlog_max(a->server->journal))
        return;
    LOCKED(&a->lock);
    aof_update_mode(a);
}

enum aof_room aof_room(struct aof *a, bool *all, char reason[AOF_REASON_MAX])
{
    LOCKED(&a->lock);

    *all = a->holds_all_writes;
    snprintf(reason, AOF_REASON_MAX, "%s", failure_of(a));
    return room_now(a);
}

void aof_wake_later(struct aof *a, const struct session *s)
{
    LOCKED(&a->lock);

    if (a->waiters_len == a->waiters_cap) {
        size_t cap = a->waiters_cap > 0 ? 2 * a->waiters_cap : 16;
        post_address *more = cap <= WAITERS_MAX ? realloc(a->waiters, cap * sizeof *more) : NULL;

        if (more == NULL)
            return;
        a->waiters = more;
        a->waiters_cap = cap;
    }
    a->waiters[a->waiters_len++] = address_of(s);
}

void aof_wake_clients(struct aof *a)
{
    post_address *waiters;
    size_t n;

    pthread_mutex_lock(&a->lock);
    aof_update_mode(a);
    waiters = a->waiters;
    n = a->waiters_len;
    a->waiters = NULL;
    a->waiters_len = a->waiters_cap = 0;
    pthread_mutex_unlock(&a->lock);
    server_wake_holders(a->server, NULL);
    if (n > 0)
        post_to(a->server, WORKER_MSG_WAKE, NULL, 0, waiters, n);
    free(waiters);
}

bool aof_is_synced(struct aof *a, uint64_t group)
{
    LOCKED(&a->lock);
    return a->is_on && a->has_kept_keys && a->synced.group >= group;
}

void aof_want_sync(struct aof *a, uint64_t group)
{
    LOCKED(&a->lock);

    if (group <= a->wanted_group)
        return;
    a->wanted_group = group;
    aof_wake(&a->keeper);
}
