#include "server/journal/aof_load.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/aof/aof.h"
#include "server/base/check.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/supervisor.h"
#include "server/core/stats/statistics.h"
#include "server/command/databases.h"
#include "server/journal/core/journal.h"
#include "server/journal/replay.h"
#include "server/save/saved.h"

enum {
    LOOK_US = 10 * 1000,
    WALK_LOOK_US = 200,
    /* A process that was killed may have closed its ports a moment before it releases the file. */
    DYING_MS = 500,
};

/* Returns false. */
static bool refuse(const struct server *server, const char *reason, const char *advice)
{
    log_event(LOG_LEVEL_WARNING, "journal_not_read", "path=" AOF_PATH " reason=\"%s\": %s", reason, advice);
    if (server->options.logfile[0] != '\0')
        fprintf(stderr, "corrald: cannot use " AOF_PATH ": %s: %s\n", reason, advice);
    return false;
}

/* ---- the lock ---- */

static enum pidfile_taken claim(struct server *server, long *process)
{
    int64_t began = clock_ticks_ms();
    enum pidfile_taken taken;
    bool stops, told = false;

    while ((taken = aof_claim(server->aof, process, &stops)) == PIDFILE_THEIRS &&
           (stops || clock_ticks_ms() - began < DYING_MS) && !stop_signals_are_pending()) {
        if (stops && !told)
            log_event(LOG_LEVEL_NOTICE, "journal_awaited", "path=" AOF_PATH " process=%ld", *process);
        told = told || stops;
        supervisor_ask_for_time();
        usleep(LOOK_US);
    }
    return taken;
}

/* Returns false if the node must not start. With accept-redis-conf, it starts without the file, unless this
 * would leave a file with old values behind. */
static bool claim_or_go_without(struct server *server)
{
    static const char advice[] = "give each node its own dir, in which it may create files";
    char reason[AOF_REASON_MAX];
    long process;
    enum pidfile_taken taken = claim(server, &process);

    if (taken == PIDFILE_OURS)
        return true;
    if (taken == PIDFILE_THEIRS)
        snprintf(reason, sizeof reason, "process %ld has it", process);
    else
        snprintf(reason, sizeof reason, "%s", strerror(errno));
    if (!server->options.accept_redis_conf || stop_signals_are_pending() ||
        (taken == PIDFILE_FAILED && access(AOF_PATH, F_OK) == 0))
        return refuse(server, reason, advice);
    log_event(LOG_LEVEL_WARNING, "appendonly_ignored", "reason=\"%s\": %s", reason, advice);
    server->options.appendonly = false;
    return true;
}

/* ---- reading ---- */

struct loading {
    struct server *server;
    struct frame_reader file;
    struct replay_report report;
    struct aof_writer_note note; /* the last one */
    bool is_closed;
    int fd; /* of the file, or -1 */
    bool has_started, has_refused;
};

static const char *advice_for(enum replay_status status)
{
    switch (status) {
    case REPLAY_OK:
    case REPLAY_DAMAGED: return "move it away, and restore a backup";
    case REPLAY_UNKNOWN: return "start the version that has written it";
    case REPLAY_NO_SPACE: return "raise maxmemory";
    case REPLAY_NO_DATABASE: return "raise the option databases";
    }
    CHECK_UNREACHABLE();
}

/* Returns false if the node must not start. */
static bool judge_end(const struct loading *l, enum frame_file_status status)
{
    const struct frame_reader *f = &l->file;
    char reason[AOF_REASON_MAX];

    switch (status) {
    case FRAME_FILE_OK:
    case FRAME_FILE_END: return true;
    case FRAME_FILE_TORN:
        log_event(LOG_LEVEL_NOTICE, "journal_tail_cut",
                  "path=" AOF_PATH " at=%llu bytes=%llu: the last write was not complete",
                  (unsigned long long)f->at, (unsigned long long)(f->size - f->at));
        return true;
    case FRAME_FILE_DAMAGED:
        snprintf(reason, sizeof reason, "it is damaged at byte %llu of %llu", (unsigned long long)f->at,
                 (unsigned long long)f->size);
        return refuse(l->server, reason,
                      f->at >= f->published && f->at > 0 ? "'corral journal cut " AOF_PATH
                                                           "' drops all changes from there on"
                                                         : advice_for(REPLAY_DAMAGED));
    case FRAME_FILE_NEWER:
        return refuse(l->server, frame_file_status_text(status), advice_for(REPLAY_UNKNOWN));
    case FRAME_FILE_FOREIGN: return refuse(l->server, frame_file_status_text(status), "move it away");
    case FRAME_FILE_NO_ZSTD:
        return refuse(l->server, frame_file_status_text(status),
                      "install zstd, or a Corral that was built with it");
    case FRAME_FILE_FAILED: return refuse(l->server, frame_file_status_text(status), "check the disk");
    }
    CHECK_UNREACHABLE();
}

static bool read_frames(struct loading *l, struct replay *replay, int fd)
{
    enum frame_file_status status = frame_reader_open(&l->file, fd);
    enum replay_status applied;
    struct file_frame frame;

    if (status == FRAME_FILE_OK && l->file.use != FRAME_FILE_JOURNAL)
        return refuse(l->server, "it is a backup", "move it away, and give it to 'corral restore'");
    while (status == FRAME_FILE_OK && (status = frame_reader_next(&l->file, &frame)) == FRAME_FILE_OK) {
        l->is_closed = frame.kind == FILE_FRAME_CLOSED;
        if (frame.kind == FILE_FRAME_OPENED && frame.bytes.len >= sizeof l->note)
            memcpy(&l->note, frame.bytes.data, sizeof l->note);
        if (frame.kind == FILE_FRAME_RECORDS && (applied = replay_frame(replay, frame.bytes)) != REPLAY_OK)
            return refuse(l->server, replay_status_text(applied), advice_for(applied));
        supervisor_ask_for_time();
    }
    l->report = replay_report(replay);
    return judge_end(l, status) &&
           (!l->report.walks || refuse(l->server, "keys are missing in it", advice_for(REPLAY_DAMAGED)));
}

static uint64_t kept_keys(struct server *server)
{
    struct store_stats stats;

    server_store_stats(server, &stats);
    return stats.kept;
}

static void log_result(const struct loading *l, int64_t began_ms)
{
    char boot[sizeof l->note.boot];

    log_event(l->report.mismatches == 0 ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING, "journal_read",
              "path=" AOF_PATH " bytes=%llu records=%llu keys=%llu keys_lost=%llu closed=%d ms=%lld",
              (unsigned long long)l->file.at, (unsigned long long)l->report.records,
              (unsigned long long)kept_keys(l->server), (unsigned long long)l->report.mismatches,
              l->is_closed, (long long)(clock_ticks_ms() - began_ms));
    machine_boot_id(boot);
    if (!l->is_closed && l->note.is_lazy && (boot[0] == '\0' || memcmp(boot, l->note.boot, sizeof boot) != 0))
        log_event(LOG_LEVEL_WARNING, "journal_may_be_old",
                  "path=" AOF_PATH ": the machine has crashed while appendfsync was not always, so the last "
                  "changes of kept keys may be lost");
}

static bool read_file(struct loading *l, int fd)
{
    struct worker *w = l->server->workers[0];
    int64_t began_ms = clock_ticks_ms();
    struct replay *replay;
    bool ok;

    worker_look_at_clock(w);
    if ((replay = replay_begin(&w->exec)) == NULL)
        return refuse(l->server, "out of memory", "free some");
    ok = read_frames(l, replay, fd);
    replay_end(&replay);
    frame_reader_free(&l->file);
    if (ok)
        log_result(l, began_ms);
    return ok;
}

static enum saved_journal ask_save_file(struct server *server)
{
    struct stat file;

    if (stat(AOF_PATH, &file) != 0)
        return SAVED_SAYS_NOTHING;
    return saved_ask_about_journal(server,
                                   (int64_t)file.st_mtim.tv_sec * 1000 + file.st_mtim.tv_nsec / 1000000);
}

/* Returns false if the node must not start. */
static bool open_and_read(struct loading *l)
{
    if ((l->fd = open(AOF_PATH, O_RDWR | O_CLOEXEC)) < 0)
        return errno == ENOENT ||
               refuse(l->server, strerror(errno), "the user of the node must be able to read and write it");
    if (read_file(l, l->fd))
        return true;
    close(l->fd);
    return false;
}

/* If appendonly was switched off during a planned restart, the file is read a last time. A file of another
 * node that runs in the same folder is left alone. */
static bool load_without_appendonly(struct loading *l)
{
    struct server *server = l->server;
    long process;

    if (access(AOF_PATH, F_OK) == 0 && claim(server, &process) != PIDFILE_THEIRS) {
        if (!server->options.cluster_enabled && ask_save_file(server) == SAVED_NEEDS_JOURNAL &&
            !open_and_read(l))
            return false;
        if (l->fd >= 0)
            close(l->fd);
        aof_put_aside("appendonly is off");
        aof_release(server->aof);
    } else if (access(AOF_OLD_PATH, F_OK) == 0) {
        (void)file_sync_folder(AOF_OLD_PATH); /* the process that has renamed it may have been killed */
    }
    return saved_read(server, NULL, NULL);
}

/* Does the walk for the new file, because no worker runs yet. Returns false if the file cannot be written. */
static bool await_new_file(struct server *server)
{
    while (!aof_has_kept_keys(server->aof)) {
        if (aof_report(server->aof).compaction_failures > 0)
            return false;
        if (!journal_turn(server->workers[0]))
            usleep(WALK_LOOK_US);
        supervisor_ask_for_time();
    }
    return true;
}

/* This is a saved_secure. The save-file has kept keys if they were not kept when it was written, or if there
 * was no journal. They exist nowhere else until a new file is complete. */
static bool start(void *arg, bool has_brought_kept)
{
    struct loading *l = arg;
    struct server *server = l->server;
    enum aof_start how = l->report.has_unkept            ? AOF_RENEW_FIRST
                         : l->fd < 0 || has_brought_kept ? AOF_RENEW
                                                         : AOF_APPEND;

    l->has_started = true;
    if (how != AOF_APPEND && l->fd >= 0)
        close(l->fd);
    if (!aof_start(server->aof, how, &l->file))
        l->has_refused = !refuse(server, "cannot start a thread", "raise ulimit -u");
    else if (has_brought_kept && !await_new_file(server) && !server->options.accept_redis_conf)
        l->has_refused =
            !refuse(server, "the kept keys of the save-file cannot be written to it", "check the disk");
    return !l->has_refused;
}

bool aof_load(struct server *server)
{
    struct loading l = {.server = server, .fd = -1};

    if (server->options.appendonly && !claim_or_go_without(server))
        return false;
    if (!server->options.appendonly)
        return load_without_appendonly(&l);
    unlink(AOF_PATH ".new"); /* left by a crash */
    if (ask_save_file(server) == SAVED_REPLACES_JOURNAL)
        aof_put_aside("the save-file has newer keys");
    if (!open_and_read(&l))
        return false;
    if (saved_read(server, start, &l) && (l.has_started || start(&l, false))) {
        server_flush_if_due(server, clock_steady()); /* before it can hit the keys of the first clients */
        return true;
    }
    (void)aof_stop(server->aof);
    return !l.has_refused && refuse(server, "the save-file cannot be removed",
                                    "check the disk, and let the node write to its folder");
}
