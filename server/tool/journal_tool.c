#include "server/tool/journal_tool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/disk/frame_file.h"
#include "server/base/escape.h"
#include "server/base/process/file_beside.h"
#include "server/base/process/pidfile.h"

/* Returns the exit code. */
static int complain(const char *path, const char *why)
{
    fprintf(stderr, "corral: %s: %s\n", LOG_STRING(path), why);
    return 1;
}

static enum frame_file_status read_all(struct frame_reader *r, int fd)
{
    enum frame_file_status status = frame_reader_open(r, fd);
    struct file_frame frame;

    while (status == FRAME_FILE_OK)
        status = frame_reader_next(r, &frame);
    frame_reader_free(r);
    return status;
}

/* The first part of a file has each key once, in no order of time. Half of it would be no moment at all. */
static bool can_be_cut(const struct frame_reader *r)
{
    return r->at > 0 && r->at >= r->published && r->use == FRAME_FILE_JOURNAL;
}

static int describe(const char *path, const struct frame_reader *r, enum frame_file_status status)
{
    unsigned long long at = r->at, size = r->size;

    if (status == FRAME_FILE_END)
        printf("all %llu bytes are sound\n", at);
    else if (status == FRAME_FILE_TORN)
        printf("%llu bytes are sound. The last %llu are an incomplete write, which the node removes\n", at,
               size - at);
    else if (status == FRAME_FILE_DAMAGED && r->size < r->marked && can_be_cut(r))
        printf(
            "its end is cut off: it has %llu bytes, but at least %llu were synced. Look for a complete copy. "
            "'corral journal cut' accepts the loss\n",
            size, (unsigned long long)r->marked);
    else if (status == FRAME_FILE_DAMAGED)
        printf("it is damaged at byte %llu of %llu. %s\n", at, size,
               can_be_cut(r) ? "'corral journal cut' drops all changes from there on"
                             : "No complete moment of the keys comes before that, so restore a backup");
    else
        return complain(path, frame_file_status_text(status));
    return status == FRAME_FILE_DAMAGED;
}

static bool copy_rest(const struct frame_reader *r, int to)
{
    static uint8_t some[1 << 16];
    off_t at = (off_t)r->at;
    ssize_t n;

    for (; (n = pread(r->fd, some, sizeof some, at)) > 0; at += n) {
        errno = ENOSPC; /* the reason of a short write */
        if (write(to, some, (size_t)n) != n)
            return false;
    }
    return n == 0 && fsync(to) == 0;
}

/* Returns the exit code. */
static int save_rest(const struct frame_reader *r, const char *path)
{
    int to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), code = 0;

    if (to < 0)
        return complain(path, errno == EEXIST ? "an earlier cut has left it; move it away" : strerror(errno));
    if (!copy_rest(r, to) || !file_sync_folder(path)) {
        code = complain(path, strerror(errno));
        unlink(path);
    }
    close(to);
    return code;
}

static int cut(const char *path, int fd)
{
    char rest[PATH_MAX + 8];
    struct frame_reader r;
    struct frame_writer w;
    enum frame_file_status status = read_all(&r, fd);

    if (status != FRAME_FILE_DAMAGED || !can_be_cut(&r))
        return describe(path, &r, status);
    snprintf(rest, sizeof rest, "%s.cut", path);
    if (save_rest(&r, rest) != 0)
        return 1;
    if (!frame_writer_resume(&w, &r))
        return complain(path, strerror(errno));
    printf("the last %llu of %llu bytes are now in %s, and their changes are lost\n",
           (unsigned long long)(r.size - r.at), (unsigned long long)r.size, LOG_STRING(rest));
    return 0;
}

/* ---- the command ---- */

/* What a crashed node has left in the lock file says that its save-file is outdated, so it stays. */
static int cut_with_lock(const char *path, int fd)
{
    char lock_path[PATH_MAX + 8], text[PIDFILE_TEXT];
    struct pidfile lock;
    enum pidfile_taken taken;
    int code;

    snprintf(lock_path, sizeof lock_path, "%s.pid", path);
    if ((taken = pidfile_try(&lock, lock_path, text)) != PIDFILE_OURS)
        return taken == PIDFILE_THEIRS ? complain(path, "a running node uses it")
                                       : complain(lock_path, strerror(errno));
    code = cut(path, fd);
    if (text[0] == '\0') {
        pidfile_remove(&lock);
    } else {
        close(lock.fd);
        free(lock.path);
    }
    return code;
}

int do_journal(struct node *node, const struct args *args)
{
    bool cuts = strcmp(args->words[0], "cut") == 0, checks = strcmp(args->words[0], "check") == 0;
    struct frame_reader r;
    int fd, code;

    (void)node;
    if (!cuts && !checks) {
        fprintf(stderr, "corral: journal knows 'check' and 'cut', not '%s'\n", LOG_STRING(args->words[0]));
        return 1;
    }
    if ((fd = open(args->words[1], (cuts ? O_RDWR : O_RDONLY) | O_CLOEXEC | O_NONBLOCK)) < 0)
        return complain(args->words[1], strerror(errno));
    code = checks ? describe(args->words[1], &r, read_all(&r, fd)) : cut_with_lock(args->words[1], fd);
    close(fd);
    return code;
}
