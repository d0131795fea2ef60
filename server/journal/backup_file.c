#include "server/journal/backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "server/base/disk/set_aside.h"
#include "server/base/process/file_beside.h"

enum {
    WRITERS_MAX = 100, /* of backups with the same name, at the same time */
    LOCK_MS = 60 * 1000,
    LOCK_LOOK_MS = 5,
    ENDING_MAX = BACKUP_NODE_MAX + 40, /* what this file adds to a path */
    SHRINKS_BY = 10,                   /* a backup is clearly smaller if it lacks this part of the keys */
};

/* ---- reading ---- */

bool backup_file_each_cut(const char *path, void (*visit)(void *arg, const struct backup_cut *cut), void *arg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    enum frame_file_status status;
    struct frame_reader reader;
    struct file_frame frame;
    struct backup_cut cut;

    if (fd < 0)
        return false;
    status = frame_reader_open(&reader, fd);
    reader.skips_records = true;
    while (status == FRAME_FILE_OK && (status = frame_reader_next(&reader, &frame)) == FRAME_FILE_OK) {
        if (frame.kind != FILE_FRAME_COVERAGE)
            continue;
        if (backup_cut_read(frame.bytes, &cut))
            visit(arg, &cut);
        else
            status = FRAME_FILE_DAMAGED;
    }
    frame_reader_free(&reader);
    close(fd);
    return status == FRAME_FILE_END;
}

static void add_cut(void *arg, const struct backup_cut *cut)
{
    struct backup_file *f = arg;

    backup_coverage_add(&f->coverage, cut);
    snprintf(f->owner, sizeof f->owner, "%s", cut->flags & CUT_BY_TOOL ? "tool" : cut->node);
}

/* Reads the owner and the coverage of an earlier backup. Returns false if it does not tell them. */
static bool read_earlier(const char *path, struct backup_file *earlier)
{
    *earlier = (struct backup_file){.path = path};
    return backup_file_each_cut(path, add_cut, earlier) && earlier->coverage.parts > 0;
}

/* ---- other files ---- */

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
static const char *why_not_replace(struct backup_file *f, const char *path, bool may_be_unfinished)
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
    snprintf(f->why, sizeof f->why, "there is a file of this name%s that is no backup; %s",
             may_be_unfinished ? " with .new" : "", f->remedy);
    return f->why;
}

static bool is_locked(int fd)
{
    return flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

/* Calls `work` while no other process changes the names of backups in this directory. A file system without
 * such locks is used as it is. */
static const char *with_directory(struct backup_file *f, const char *(*work)(struct backup_file *f))
{
    char copy[PATH_MAX];
    const char *why;
    int fd, waited_ms = 0;

    snprintf(copy, sizeof copy, "%s", f->path);
    fd = open(dirname(copy), O_RDONLY | O_CLOEXEC | O_DIRECTORY);
    for (; fd >= 0 && waited_ms < LOCK_MS && is_locked(fd); waited_ms += LOCK_LOOK_MS)
        usleep(LOCK_LOOK_MS * 1000);
    why = waited_ms < LOCK_MS ? work(f) : "another process has locked the directory for a minute";
    if (fd >= 0)
        close(fd);
    return why;
}

/* ---- writing ---- */

static bool is_being_written(const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    bool is = fd >= 0 && is_locked(fd);

    if (fd >= 0)
        close(fd);
    return is;
}

/* Takes NAME.new, or NAME.2.new and so on while other processes write these. */
static const char *create(struct backup_file *f)
{
    char name[PATH_MAX], beside[PATH_MAX + sizeof ".new"];
    const char *why;

    for (int i = 1; i <= WRITERS_MAX; i++) {
        snprintf(name, sizeof name, i == 1 ? "%s" : "%s.%d", f->path, i);
        snprintf(beside, sizeof beside, "%s.new", name);
        if (is_being_written(beside))
            continue;
        if ((why = why_not_replace(f, beside, true)) != NULL)
            return why;
        if (!frame_writer_create(&f->writer, name, FRAME_FILE_BACKUP))
            return strerror(errno);
        (void)flock(f->writer.fd, LOCK_EX | LOCK_NB);
        return NULL;
    }
    return "too many processes write a backup of this name";
}

const char *backup_file_create(struct backup_file *f, const char *path, const char *remedy)
{
    const char *why;

    *f = (struct backup_file){.path = path, .remedy = remedy, .writer.fd = -1};
    if (strlen(path) + ENDING_MAX >= PATH_MAX)
        return strerror(ENAMETOOLONG);
    why = why_not_replace(f, path, false);
    return why != NULL ? why : with_directory(f, create);
}

const char *backup_file_end_part(struct backup_file *f, const struct backup_cut *cut)
{
    struct out bytes = {0};
    const char *why = NULL;

    add_cut(f, cut);
    backup_cut_put(cut, &bytes);
    if (bytes.failed)
        why = strerror(ENOMEM);
    else if (!frame_writer_append(&f->writer, FILE_FRAME_COVERAGE, &(struct iovec){bytes.data, bytes.len}, 1))
        why = strerror(errno);
    out_free(&bytes);
    return why;
}

/* ---- publishing ---- */

/* The extension stays at the end, so that *.corral finds the backups of all owners. */
static void name_for_owner(const char *path, const char *owner, char name[PATH_MAX])
{
    const char *dot = strrchr(path, '.');

    if (dot == NULL || dot == path || dot[-1] == '/' || strchr(dot, '/') != NULL)
        dot = path + strlen(path);
    snprintf(name, PATH_MAX, "%.*s.%s%s", (int)(dot - path), path, owner, dot);
}

static void name_for_old(const char *path, char name[PATH_MAX])
{
    time_t now = time(NULL);
    char text[32];
    struct tm utc;
    int i = 1;

    strftime(text, sizeof text, "%Y%m%d-%H%M%S", gmtime_r(&now, &utc));
    do
        snprintf(name, PATH_MAX, i == 1 ? "%s.old-%s" : "%s.old-%s.%d", path, text, i);
    while (access(name, F_OK) == 0 && ++i);
}

/* Returns NULL, or why the earlier backup may have the last copy of keys. The number of keys need not show
 * a loss, because a node has only a small part of a large cluster, and clients write new keys. */
static const char *why_last_copy(const struct backup_coverage *earlier, const struct backup_coverage *now)
{
    bool has_restarted = earlier->history != now->history;
    bool knows_losses = earlier->last_loss_us != 0 && now->last_loss_us != 0;

    if (earlier->keys == 0)
        return NULL;
    if (now->losses > earlier->losses)
        return "the cluster has lost keys since";
    /* Without a restart, the node may only have learnt of a loss that came before the earlier backup. */
    if (knows_losses && earlier->last_loss_us != now->last_loss_us &&
        (has_restarted || now->last_loss_us / 1000 >= earlier->unix_ms))
        return "a node has started empty or lost keys since";
    if (has_restarted && now->keys < earlier->keys - earlier->keys / SHRINKS_BY)
        return "it has more keys than the new one, and a node has restarted or lost keys since";
    if (has_restarted && !knows_losses)
        return "a node has restarted since, and version 0.3.0 does not record whether keys were lost";
    return NULL;
}

static bool move(const char *from, struct backup_moved *to, const char *reason)
{
    if (rename(from, to->path) != 0)
        return false;
    to->reason = reason;
    return true;
}

const char *backup_file_add_name(struct backup_file *f, const char *redis_path)
{
    const char *why = why_not_replace(f, redis_path, false);

    if (why == NULL && access(redis_path, F_OK) == 0)
        f->second_path = redis_path;
    return why;
}

static const char *replace(struct backup_file *f)
{
    struct backup_moved *other = &f->moved[0], *own = &f->moved[1];
    const char *why = why_not_replace(f, f->path, false); /* such a file may have appeared meanwhile */
    const char *previous = f->path, *reason;
    bool has_previous, is_ready = true;
    struct backup_file earlier;
    char own_name[PATH_MAX];

    if (why != NULL)
        return why;
    has_previous = read_earlier(f->path, &earlier);
    if (has_previous && strcmp(earlier.owner, f->owner) != 0) {
        name_for_owner(f->path, earlier.owner, other->path);
        if ((why = why_not_replace(f, other->path, false)) != NULL)
            return why;
        is_ready = move(f->path, other, "another node or program has written it");
        has_previous = false;
    } else if (!has_previous && access(f->path, F_OK) == 0) {
        name_for_old(f->path, other->path);
        is_ready = move(f->path, other, "an earlier version has written it, or it is damaged");
    }
    if (!has_previous) {
        name_for_owner(f->path, f->owner, own_name);
        has_previous = read_earlier(previous = own_name, &earlier) && strcmp(earlier.owner, f->owner) == 0;
    }
    if (is_ready && has_previous && (reason = why_last_copy(&earlier.coverage, &f->coverage)) != NULL) {
        name_for_old(previous, own->path);
        is_ready = move(previous, own, reason);
    }
    if (is_ready && frame_writer_publish(&f->writer, f->path)) {
        if (has_previous && previous != f->path && own->reason == NULL)
            (void)unlink(previous);
        return NULL;
    }
    why = strerror(errno);
    if (f->writer.beside != NULL && own->reason != NULL && rename(own->path, previous) == 0)
        own->reason = NULL;
    if (f->writer.beside != NULL && other->reason != NULL && rename(other->path, f->path) == 0)
        other->reason = NULL;
    return why;
}

/* Without hard links, the second name disappears, so that no script copies an outdated backup. */
static const char *replace_both(struct backup_file *f)
{
    bool was_link = file_is_same(f->second_path, f->path);
    const char *why = why_not_replace(f, f->second_path, false);

    if (why != NULL || (why = replace(f)) != NULL)
        return why;
    name_for_old(f->path, f->moved[2].path);
    if (was_link ? unlink(f->second_path) != 0
                 : !move(f->second_path, &f->moved[2], "an earlier version has written it"))
        return strerror(errno);
    return link(f->path, f->second_path) == 0 && file_sync_folder(f->path) ? NULL : strerror(errno);
}

/* The long sync comes first, so that the directory is locked only briefly. */
const char *backup_file_publish(struct backup_file *f)
{
    if (!frame_writer_sync(&f->writer))
        return strerror(errno);
    return with_directory(f, f->second_path != NULL ? replace_both : replace);
}
