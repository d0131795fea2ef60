#include "server/journal/backup.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/aof/aof.h"
#include "server/base/escape.h"
#include "server/base/gate.h"
#include "server/command/handlers.h"
#include "server/journal/backup_file.h"
#include "server/journal/backup_inside.h"
#include "server/nodes/control/routes.h"
#include "server/push/park.h"
#include "server/options/kept_keys.h"

/* If the disk is slower than the clients, so many bytes of changes may wait, or this part of maxmemory. */
enum { BACKLOG_MAX = 256 << 20, BACKLOG_PART = 8 };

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
    journal_unsubscribe(&b->stream.reader);
    pthread_cond_destroy(&b->woken);
    pthread_mutex_destroy(&b->lock);
    pthread_mutex_destroy(&b->starting);
    free(b);
    server->backup = NULL;
}

/* ---- for both kinds of backups ---- */

/* Without kept keys, a script would take an empty file for a backup of the node. */
const char *backup_refusal(struct server *server)
{
    LOCKED(&server->options_lock);

    if (server->backups.began_ms != 0)
        return "ERR Background save already in progress";
    if (options_kept_keys(&server->options)[0] == '\0')
        return "ERR nothing is saved now: a backup contains only the keys that the option keep names, for "
               "example keep 'session:*', or all keys with maxmemory-policy noeviction. These keys are never "
               "evicted";
    return NULL;
}

struct journal_reader *backup_subscribe(struct server *server, void (*wake)(void *arg))
{
    const struct journal_wish wish = {.walks = true,
                                      .backlog_max = server_at_most(server, BACKLOG_MAX, BACKLOG_PART),
                                      .wake = wake,
                                      .arg = server->backup};

    return journal_subscribe(server->journal, &wish);
}

void backup_note_result(struct server *server, int64_t unix_ms, int64_t took_ms)
{
    struct server_backups *stats = &server->backups;

    if (unix_ms != 0)
        stats->saved_unix_ms = unix_ms;
    stats->took_ms = took_ms;
    stats->has_failed = unix_ms == 0;
    stats->count += unix_ms != 0;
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

/* Waits until the store has freed the keys of dropped groups, because the cut would count them. Returns false
 * if the node stops. */
static bool wait_for_sweep(struct backup *b)
{
    enum { LOOK_US = 10 * 1000 };
    uint64_t drops = store_hurry_drops(b->server->store);

    while (!store_has_swept(b->server->store, drops)) {
        usleep(LOOK_US);
        LOCKED(&b->lock);
        if (b->must_stop)
            return false;
    }
    return true;
}

/* Writes the next frame, and says whether it has ended the walk. Returns NULL, or why it has failed. */
static const char *write_frame(struct backup *b, struct frame_writer *file, bool *ends_walk)
{
    struct journal_frame *frame;
    const char *why;

    while ((frame = journal_take(b->reader)) == NULL) {
        if ((why = journal_failure(b->reader)) != NULL)
            return why;
        if (!wait_for_news(b))
            return "the node stops";
    }
    *ends_walk = frame->ends_walk;
    if (frame_writer_append(file, FILE_FRAME_RECORDS, frame->parts, frame->parts_len)) {
        journal_confirm(b->reader, &frame);
        return NULL;
    }
    why = strerror(errno);
    journal_reject(b->reader, &frame);
    return why;
}

static bool has_all_keys(const struct backup_cut *cut)
{
    struct backup_coverage coverage = {0};

    backup_coverage_add(&coverage, cut);
    return coverage.slots == SLOTS && coverage.imbalance == 0 && !(coverage.flags & CUT_PULLS);
}

/* A key leaves a node like an atomic request, so none does during the visit. A key that arrives meanwhile
 * counts as being on its way. */
static const char *write_part(struct backup *b, struct backup_file *file, int64_t *unix_ms)
{
    const char *why = NULL;
    bool has_walked = false;
    struct backup_cut cut;
    size_t frames;

    while (why == NULL && !has_walked)
        why = write_frame(b, &file->writer, &has_walked);
    if (why != NULL)
        return why;
    gate_visit(b->server->gate);
    cut = backup_cut_take(b->server, b->reader);
    frames = journal_seal(b->reader);
    gate_depart(b->server->gate);
    *unix_ms = (int64_t)cut.unix_ms;
    if (b->needs_all_keys && !has_all_keys(&cut))
        return "keys have moved to another node, so run corral backup";
    for (; why == NULL && frames > 0; frames--)
        why = write_frame(b, &file->writer, &has_walked);
    if (why == NULL)
        why = journal_failure(b->reader); /* a reader that has failed has no frames left */
    return why != NULL ? why : backup_file_end_part(file, &cut);
}

static const char *write_file(struct backup *b, struct backup_file *file, int64_t *unix_ms)
{
    const char *why = backup_file_create(file, b->path, "set dbfilename to another name");

    if (why != NULL ||
        (b->redis_path[0] != '\0' && (why = backup_file_add_name(file, b->redis_path)) != NULL))
        return why;
    if (!wait_for_sweep(b))
        return "the node stops";
    b->reader = backup_subscribe(b->server, wake);
    why = b->reader != NULL ? write_part(b, file, unix_ms) : strerror(ENOMEM);
    journal_unsubscribe(&b->reader);
    return why != NULL ? why : backup_file_publish(file);
}

static void log_result(const struct backup_file *file, const char *why, int64_t ms)
{
    for (size_t i = 0; i < sizeof file->moved / sizeof *file->moved; i++) {
        if (file->moved[i].reason != NULL)
            log_event(LOG_LEVEL_WARNING, "backup_set_aside", "path=\"%s\" reason=\"%s\"",
                      LOG_STRING(file->moved[i].path), file->moved[i].reason);
    }
    if (why == NULL)
        log_event(LOG_LEVEL_NOTICE, "backup_written", "path=\"%s\" bytes=%llu ms=%lld",
                  LOG_STRING(file->path), (unsigned long long)file->writer.size, (long long)ms);
    else
        log_event(LOG_LEVEL_WARNING, "backup_failed", "path=\"%s\" reason=\"%s\"", LOG_STRING(file->path),
                  why);
}

static void *run(void *arg)
{
    struct backup *b = arg;
    struct backup_file file;
    int64_t unix_ms = 0, ms;
    const char *why;

    pthread_setname_np(pthread_self(), "backup");
    why = write_file(b, &file, &unix_ms);
    ms = clock_steady().ms - b->server->backups.began_ms;
    log_result(&file, why, ms);
    frame_writer_close(&file.writer);
    LOCKED(&b->lock);
    snprintf(b->why, sizeof b->why, "%s", why != NULL ? why : "");
    backup_note_result(b->server, why == NULL ? unix_ms : 0, ms);
    b->server->backups.began_ms = 0;
    b->is_writing = false;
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

/* Copies the path. Returns NULL, or the error. */
static const char *read_options(struct server *server, struct backup *b)
{
    const struct options *o = &server->options;
    LOCKED(&server->options_lock);

    if (o->dbfilename[0] == '\0' || is_name_of_other_file(o, without_folder(o->dbfilename)))
        return "ERR nothing is saved now: dbfilename must be the name of a file, and differ from save-file "
               "and the other files of the node";
    options_backup_path(o, b->path);
    strcpy(b->redis_path, strcmp(b->path, o->dbfilename) != 0 ? o->dbfilename : "");
    return NULL;
}

static void note_writing(struct backup *b, bool is_writing, post_address saver)
{
    LOCKED(&b->lock);

    b->is_writing = is_writing;
    b->saver = saver != 0 ? saver : b->saver;
}

static bool lacks_keys(const struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;

    return r != NULL && (!routes_all_here(x->server, r) || r->pulls);
}

/* Returns false if it has replied with an error. */
static bool start(struct exec *x, post_address saver)
{
    struct server_backups *stats = &x->server->backups;
    struct backup *b = x->server->backup;
    const char *error;
    LOCKED(&b->starting);

    if ((error = backup_refusal(x->server)) != NULL || (error = read_options(x->server, b)) != NULL)
        return reply_error(x, "%s", error);
    if (!x->session->redirects && lacks_keys(x))
        return reply_error(
            x, "ERR nothing is saved now: other nodes have some of the keys. Run corral backup, or "
               "save this node alone at its cluster-client-port");
    if (b->has_thread)
        pthread_join(b->thread, NULL);
    b->needs_all_keys = !x->session->redirects;
    note_writing(b, true, saver);
    stats->began_ms = x->steady.ms;
    if ((b->has_thread = pthread_create(&b->thread, NULL, run, b) == 0))
        return true;
    note_writing(b, false, 0);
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
    if (!b->is_writing && b->why[0] == '\0') {
        reply_ok(x);
    } else if (!b->is_writing) {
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
