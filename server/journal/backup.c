#include "server/journal/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/aof/aof.h"
#include "server/base/disk/frame_file.h"
#include "server/base/escape.h"
#include "server/command/handlers.h"
#include "server/journal/core/journal.h"
#include "server/push/park.h"

enum {
    /* If the disk is slower than the clients, so many bytes of changes may wait, or this part of maxmemory.
     */
    BACKLOG_MOST = 256 << 20,
    BACKLOG_PART = 8,
    WHY_MAX = 200,
};

struct backup {
    struct server *server;
    pthread_mutex_t starting; /* held while a worker looks at `thread`, or starts it */
    pthread_t thread;
    bool has_thread;
    /* While a backup runs, only its thread uses these. */
    char path[PATH_MAX];
    char redis_path[PATH_MAX]; /* dbfilename, if it names a file of Redis; otherwise empty */
    struct journal_reader *reader;
    struct frame_writer file;
    uint64_t bytes;

    /* Protects the other fields. The journal may be locked first, so do not call it with this lock. */
    pthread_mutex_t lock;
    pthread_cond_t woken;
    bool has_news, must_stop;
    post_address saver; /* the client whose SAVE waits. 0: none */
    char why[WHY_MAX];  /* the last backup has failed; empty if it has not */
};

bool backup_init(struct server *server)
{
    struct backup *b = server->backup = calloc(1, sizeof *b);

    if (b == NULL)
        return false;
    b->server = server;
    pthread_mutex_init(&b->starting, NULL);
    pthread_mutex_init(&b->lock, NULL);
    pthread_cond_init(&b->woken, NULL);
    atomic_init(&server->backups.saved_unix_ms, server->started.ms);
    atomic_init(&server->backups.took_ms, -1);
    return true;
}

void backup_stop(struct server *server)
{
    struct backup *b = server->backup;

    if (!b->has_thread)
        return;
    pthread_mutex_lock(&b->lock);
    b->must_stop = true;
    pthread_cond_signal(&b->woken);
    pthread_mutex_unlock(&b->lock);
    pthread_join(b->thread, NULL);
    b->has_thread = false;
}

void backup_free(struct server *server)
{
    struct backup *b = server->backup;

    if (b == NULL)
        return;
    backup_stop(server);
    pthread_cond_destroy(&b->woken);
    pthread_mutex_destroy(&b->lock);
    pthread_mutex_destroy(&b->starting);
    free(b);
    server->backup = NULL;
}

/* ---- the thread ---- */

static void wake(void *arg)
{
    struct backup *b = arg;
    LOCKED(&b->lock);

    b->has_news = true;
    pthread_cond_signal(&b->woken);
}

/* Returns false if the node stops. */
static bool wait_for_news(struct backup *b)
{
    LOCKED(&b->lock);

    while (!b->has_news && !b->must_stop)
        pthread_cond_wait(&b->woken, &b->lock);
    if (!b->has_news)
        return false;
    b->has_news = false;
    return true;
}

/* The head of a file is written last, so it is still empty if a crash has interrupted the backup. */
static bool lacks_head(int fd)
{
    static const uint8_t zeros[FRAME_FILE_HEAD];
    uint8_t head[FRAME_FILE_HEAD];
    ssize_t got = pread(fd, head, sizeof head, 0);

    return got >= 0 && memcmp(head, zeros, (size_t)got) == 0;
}

/* Clients choose the name. And a redis.conf names the snapshot of redis here, which may be the only copy of
 * its keys. */
static const char *why_not_replace(const char *path, bool may_be_unfinished)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    struct frame_reader reader;
    bool is_backup;

    if (fd < 0)
        return errno == ENOENT ? NULL : strerror(errno);
    is_backup = (frame_reader_open(&reader, fd) == FRAME_FILE_OK && reader.use == FRAME_FILE_BACKUP) ||
                (may_be_unfinished && lacks_head(fd));
    frame_reader_free(&reader);
    close(fd);
    if (is_backup)
        return NULL;
    return may_be_unfinished
               ? "there is a file of this name with .new that is no backup; set dbfilename to another name"
               : "there is a file of this name that is no backup; set dbfilename to another name";
}

/* The backup avoids the name of Redis's file, but a script may still copy that file after SAVE. So it must
 * not exist. Version 0.2.0 has written its backups there, and such a file is renamed. */
static const char *vacate(const char *redis_path, const char *path)
{
    const char *why = why_not_replace(redis_path, false);
    char aside[PATH_MAX + sizeof ".old"];

    if (why != NULL || access(redis_path, F_OK) != 0)
        return why;
    snprintf(aside, sizeof aside, "%s%s", path, access(path, F_OK) == 0 ? ".old" : "");
    if ((why = why_not_replace(aside, false)) != NULL)
        return why;
    return rename(redis_path, aside) == 0 ? NULL : strerror(errno);
}

static const char *why_not_begin(const char *path)
{
    const char *why = why_not_replace(path, false);
    char beside[PATH_MAX + sizeof ".new"];

    snprintf(beside, sizeof beside, "%s.new", path);
    return why != NULL ? why : why_not_replace(beside, true);
}

/* Returns NULL when the walk has ended, or else why it has failed. */
static const char *write_frames(struct backup *b)
{
    for (bool has_ended = false; !has_ended;) {
        struct journal_frame *frame = journal_take(b->reader);
        const char *why;

        if (frame == NULL) {
            if ((why = journal_failure(b->reader)) != NULL)
                return why;
            if (!wait_for_news(b))
                return "the node stops";
        } else if (frame_writer_append(&b->file, FILE_FRAME_RECORDS, frame->parts, frame->parts_len)) {
            has_ended = frame->ends_walk;
            journal_confirm(b->reader, &frame);
        } else {
            why = strerror(errno);
            journal_reject(b->reader, &frame);
            return why;
        }
    }
    return NULL;
}

static const char *write_file(struct backup *b)
{
    const struct journal_wish wish = {.walks = true,
                                      .backlog_max = server_at_most(b->server, BACKLOG_MOST, BACKLOG_PART),
                                      .wake = wake,
                                      .arg = b};
    const char *why = why_not_begin(b->path);
    instant moment;

    if (why != NULL || (b->redis_path[0] != '\0' && (why = vacate(b->redis_path, b->path)) != NULL))
        return why;
    if (!frame_writer_create(&b->file, b->path, FRAME_FILE_BACKUP))
        return strerror(errno);
    b->reader = journal_subscribe(b->server->journal, &wish);
    why = b->reader != NULL ? write_frames(b) : strerror(ENOMEM);
    journal_unsubscribe(&b->reader);
    moment = clock_now();
    if (why == NULL)
        why = why_not_replace(b->path, false); /* such a file may have appeared meanwhile */
    if (why == NULL && !frame_writer_publish(&b->file, b->path))
        why = strerror(errno);
    b->bytes = b->file.size;
    frame_writer_close(&b->file);
    if (why == NULL)
        atomic_store(&b->server->backups.saved_unix_ms, moment.ms);
    return why;
}

static void *run(void *arg)
{
    struct backup *b = arg;
    struct server_backups *stats = &b->server->backups;
    const char *why;
    int64_t ms;

    pthread_setname_np(pthread_self(), "backup");
    why = write_file(b);
    ms = clock_steady().ms - stats->began_ms;
    if (why == NULL)
        log_event(LOG_LEVEL_NOTICE, "backup_written", "path=\"%s\" bytes=%llu ms=%lld", LOG_STRING(b->path),
                  (unsigned long long)b->bytes, (long long)ms);
    else
        log_event(LOG_LEVEL_WARNING, "backup_failed", "path=\"%s\" reason=\"%s\"", LOG_STRING(b->path), why);
    LOCKED(&b->lock);
    snprintf(b->why, sizeof b->why, "%s", why != NULL ? why : "");
    stats->took_ms = ms;
    stats->has_failed = why != NULL;
    stats->count += why == NULL;
    stats->began_ms = 0;
    if (b->saver != 0)
        post_to(b->server, WORKER_MSG_WAKE, NULL, 0, &b->saver, 1);
    return NULL;
}

/* ---- commands ---- */

static const char *without_folder(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash != NULL ? slash + 1 : path;
}

/* Returns true if `name` is `file`, or one of the files that the node makes beside it. */
static bool belongs_to(const char *name, const char *file)
{
    static const char *const endings[] = {"",        ".new*",   ".old*",  ".pid*",      ".cut*",
                                          ".spare*", ".crash*", ".root*", ".rewrite-*", ".votes"};
    size_t len = strlen(file);

    if (len == 0 || strncmp(name, file, len) != 0)
        return false;
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        if (fnmatch(endings[i], name + len, 0) == 0)
            return true;
    }
    return false;
}

/* These files need not exist now. Folders are not compared, because a folder can have many names. */
static bool is_name_of_other_file(const struct options *o, const char *name)
{
    const char *const files[] = {AOF_PATH,   o->save_file, o->cluster_config_file, o->file, o->aclfile,
                                 o->pidfile, o->logfile,   o->unixsocket};

    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        const char *file = files[i] != NULL ? without_folder(files[i]) : "";

        if (belongs_to(name, file) || belongs_to(file, name))
            return true;
    }
    /* the default of cluster-config-file, and the file of backup_status.h */
    return fnmatch("cluster-*.state*", name, 0) == 0 || fnmatch("backup-*.times*", name, 0) == 0;
}

/* Copies the path. Returns NULL, or the error. Without kept keys, a script would take an empty file for a
 * backup of the node. */
static const char *read_options(struct server *server, struct backup *b)
{
    const struct options *o = &server->options;
    LOCKED(&server->options_lock);

    if (o->keep[0] == '\0')
        return "ERR nothing is saved now: a backup contains only the keys that the option keep names, for "
               "example keep 'session:*'. These keys are never evicted";
    if (o->dbfilename[0] == '\0' || is_name_of_other_file(o, without_folder(o->dbfilename)))
        return "ERR nothing is saved now: dbfilename must be the name of a file, and differ from save-file "
               "and the other files of the node";
    options_backup_path(o, b->path);
    strcpy(b->redis_path, strcmp(b->path, o->dbfilename) != 0 ? o->dbfilename : "");
    return NULL;
}

/* Returns false if it has replied with an error. */
static bool start(struct exec *x, post_address saver)
{
    struct server_backups *stats = &x->server->backups;
    struct backup *b = x->server->backup;
    const char *error;
    LOCKED(&b->starting);

    if (stats->began_ms != 0)
        return reply_error(x, "ERR Background save already in progress");
    if ((error = read_options(x->server, b)) != NULL)
        return reply_error(x, "%s", error);
    if (b->has_thread)
        pthread_join(b->thread, NULL);
    if (saver != 0) {
        pthread_mutex_lock(&b->lock);
        b->saver = saver;
        pthread_mutex_unlock(&b->lock);
    }
    stats->began_ms = x->steady.ms;
    if ((b->has_thread = pthread_create(&b->thread, NULL, run, b) == 0))
        return true;
    stats->began_ms = 0;
    return reply_error(x, "ERR nothing is saved now: the system allows no more threads");
}

void cmd_bgsave(struct exec *x, struct request *rq)
{
    if (rq->argc > 2 || (rq->argc == 2 && !slice_is(rq->argv[1], "schedule")))
        reply_syntax_error(x);
    else if (start(x, 0))
        reply_simple(x, "Background saving started");
}

static bool has_started(const struct exec *x)
{
    struct backup *b = x->server->backup;
    LOCKED(&b->lock);

    return exec_outcome(x) != PARK_FRESH && b->saver == address_of(x->session);
}

void cmd_save(struct exec *x, struct request *rq)
{
    struct backup *b = x->server->backup;

    (void)rq;
    if (!has_started(x) && !start(x, address_of(x->session)))
        return;
    LOCKED(&b->lock);
    if (x->server->backups.began_ms == 0 && b->why[0] == '\0') {
        reply_ok(x);
    } else if (x->server->backups.began_ms == 0) {
        reply_error(x, "ERR the backup has failed: %s", b->why);
    } else if (exec_may_park(x) && !session_waits_no_more(x->session)) {
        exec_park(x, (span){0});
        x->session->waits_for = "the-disk";
        return;
    } else {
        reply_error(x, "ERR the command has stopped waiting for the disk, so its outcome is unknown");
    }
    b->saver = 0;
}

void cmd_lastsave(struct exec *x, struct request *rq)
{
    (void)rq;
    reply_integer(x, x->server->backups.saved_unix_ms / 1000);
}
