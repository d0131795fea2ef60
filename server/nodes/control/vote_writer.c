#include "server/nodes/control/vote_writer.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cluster/voters/vote_file.h"
#include "server/base/log.h"
#include "server/nodes/control/disk_thread.h"

struct vote_writer {
    char path[PATH_MAX + sizeof ".votes"];
    const char *name; /* the last part of `path` */
    int done;
    size_t len;

    /* Only for the control thread. */
    struct disk_thread *thread;
    int write_error;
    enum cluster_disk logged;

    /* Only for the writing thread. */
    int directory;     /* stays open, so that it can be synced even after its removal; -1: none yet */
    bool may_be_valid; /* a state file may say that the vote file counts */
    bool is_name_synced;
    bool is_removed; /* durably, and no votes were written since */

    /* During a task, the control thread only reads `running`. */
    enum vote_task running;
    int error;
    uint8_t bytes[];
};

/* ---- the writing thread ---- */

/* Some file systems cannot sync a directory, and say EINVAL. */
static bool sync_name(const struct vote_writer *w)
{
    return fsync(w->directory) == 0 || errno == EINVAL;
}

/* It always writes the whole file, because Linux may drop the pages of a failed sync. */
static bool write_votes(const struct vote_writer *w, int fd)
{
    errno = ENOSPC; /* a short write does not set errno */
    return pwrite(fd, w->bytes, w->len, 0) == (ssize_t)w->len && fdatasync(fd) == 0;
}

/* Replaces a file that this user may not write. A crash leaves the old votes or the new ones. Returns the
 * descriptor of the new file, or -1 with errno. */
static int replace_file(struct vote_writer *w)
{
    char beside[sizeof w->path + sizeof ".new"];
    int fd, error;

    snprintf(beside, sizeof beside, "%s.new", w->name);
    unlinkat(w->directory, beside, 0);
    if ((fd = openat(w->directory, beside, O_WRONLY | O_CLOEXEC | O_CREAT | O_EXCL, 0644)) < 0)
        return -1;
    w->is_name_synced = w->is_removed = false;
    if (write_votes(w, fd) && renameat(w->directory, beside, w->directory, w->name) == 0)
        return fd;
    error = errno;
    close(fd);
    unlinkat(w->directory, beside, 0);
    errno = error;
    return -1;
}

/* Returns 0 or an errno. */
static int write_file(struct vote_writer *w)
{
    int fd = openat(w->directory, w->name, O_WRONLY | O_CLOEXEC), error = 0;

    if (fd < 0 && errno == ENOENT) {
        w->is_name_synced = false;
        fd = openat(w->directory, w->name, O_WRONLY | O_CLOEXEC | O_CREAT, 0644);
    } else if (fd < 0 && errno == EACCES) {
        fd = replace_file(w);
    }
    if (fd < 0)
        return errno; /* a failed open creates at most an empty file */
    w->is_removed = false;
    if (write_votes(w, fd) && (w->is_name_synced || sync_name(w)))
        w->is_name_synced = w->may_be_valid = true;
    else
        error = errno;
    close(fd);
    return error;
}

static int remove_file(struct vote_writer *w)
{
    bool is_gone = unlinkat(w->directory, w->name, 0) == 0 || errno == ENOENT;

    if (!w->may_be_valid || w->is_removed)
        return 0;
    w->is_removed = is_gone && sync_name(w);
    return w->is_removed ? 0 : errno;
}

static int open_directory(const struct vote_writer *w)
{
    char copy[sizeof w->path];

    memcpy(copy, w->path, sizeof copy);
    return open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static bool is_same_file(int a, int b)
{
    struct stat first, second;

    return fstat(a, &first) == 0 && fstat(b, &second) == 0 && first.st_dev == second.st_dev &&
           first.st_ino == second.st_ino;
}

/* If another directory has taken the path, the next start will read the file there. The old directory may
 * come back, too, so no file must stay in it. Returns 0 or an errno. */
static int follow_directory(struct vote_writer *w)
{
    int fd = open_directory(w), error = 0;

    if (fd < 0)
        return w->directory < 0 ? errno : 0;
    if (w->directory >= 0) {
        if (is_same_file(fd, w->directory) || (error = remove_file(w)) != 0) {
            close(fd);
            return error;
        }
        close(w->directory);
    }
    w->directory = fd;
    w->is_name_synced = w->is_removed = false;
    return 0;
}

static int do_task(struct vote_writer *w, enum vote_task task)
{
    int error = follow_directory(w);

    if (error != 0)
        return task == VOTES_REMOVE && !w->may_be_valid ? 0 : error;
    return task == VOTES_WRITE ? write_file(w) : remove_file(w);
}

static void run_task(void *arg)
{
    struct vote_writer *w = arg;

    w->error = do_task(w, w->running);
}

/* ---- the control thread ---- */

enum vote_task vote_writer_turn(struct vote_writer *w, struct cluster *cluster, bool protects_keys)
{
    enum vote_task succeeded = VOTES_IDLE, next;

    if (w->running != VOTES_IDLE && disk_thread_is_idle(w->thread)) {
        if (w->running == VOTES_WRITE)
            w->write_error = w->error;
        if (w->error == 0)
            succeeded = w->running;
        w->running = VOTES_IDLE;
        cluster_vote_task_done(cluster, w->error == 0);
    }
    if ((next = cluster_vote_task(cluster, protects_keys, w->bytes)) != VOTES_IDLE) {
        w->running = next;
        disk_thread_wake(w->thread);
    }
    return succeeded;
}

void vote_writer_report(struct vote_writer *w, const struct cluster *cluster, struct state_written *written)
{
    enum cluster_disk disk = cluster_vote_disk(cluster);
    const char *why = w->write_error != 0 ? strerror(w->write_error) : "a sync hangs";

    if (disk > written->disk) {
        written->disk = disk;
        snprintf(written->why, sizeof written->why, "its vote file: %s", why);
    }
    if (disk == w->logged)
        return;
    w->logged = disk;
    if (disk == CLUSTER_DISK_WORKS)
        log_event(LOG_LEVEL_NOTICE, "cluster_votes_written", "path=%s", w->path);
    else
        log_event(
            LOG_LEVEL_WARNING, "cluster_votes_not_written",
            "path=%s reason=\"%s\": as a voter, this node falls silent, or forgets its votes in a crash. "
            "Free or repair the disk",
            w->path, why);
}

/* ---- start and end ---- */

/* If the state file names a vote file that is missing, its removal may not be durable yet. The part of a
 * file that cannot be read stays zero, which is no valid sector. */
static void read_file(struct vote_writer *w, struct vote_file *file)
{
    int fd = open(w->path, O_RDONLY | O_CLOEXEC);

    w->may_be_valid = file->may_exist = file->valid_from != 0 || access(w->path, F_OK) == 0 || errno == EIO;
    if (fd < 0)
        return;
    if (read(fd, w->bytes, w->len) > 0)
        file->bytes = w->bytes;
    close(fd);
}

struct vote_writer *vote_writer_new(const char *state_path, unsigned granules, int done,
                                    struct vote_file *file)
{
    struct vote_writer *w = calloc(1, sizeof *w + vote_file_bytes(granules));

    if (w == NULL)
        return NULL;
    snprintf(w->path, sizeof w->path, "%s.votes", state_path);
    w->name = strrchr(w->path, '/') != NULL ? strrchr(w->path, '/') + 1 : w->path;
    w->directory = open_directory(w);
    w->done = done;
    w->len = vote_file_bytes(granules);
    file->has_writer = true;
    read_file(w, file);
    return w;
}

bool vote_writer_start(struct vote_writer *w)
{
    return (w->thread = disk_thread_new("vote-file", run_task, w, w->done)) != NULL;
}

void vote_writer_free(struct vote_writer **writer, int64_t deadline_ms)
{
    struct vote_writer *w = *writer;

    *writer = NULL;
    if (w == NULL)
        return;
    if (!disk_thread_free(&w->thread, deadline_ms)) {
        log_event(LOG_LEVEL_WARNING, "cluster_votes_not_written",
                  "path=%s reason=\"a write hangs\": this node exits without waiting for it. Repair the disk",
                  w->path);
        return;
    }
    if (w->directory >= 0)
        close(w->directory);
    free(w);
}
