/* wrap_disk.c - syncs, reserved space, and appending to a file.
 *
 * If the node's folder has a folder `disk`, it shows what would survive a power cut (disk.py). disk/INODE is
 * as long as the synced part of a file, and disk/names has a link for each name that was synced. A vote
 * file is overwritten in place, so a copy beside it has what was synced under a synced name. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "tests/sim_nodes/layer/disk.h"
#include "tests/sim_nodes/layer/wrap.h"

/* The end of the space that this process has reserved last, and its file. */
static off_t reserved_end;
static ino_t reserved_file;
/* The file that it has made longer by zeros last, and where the written bytes end in it. */
static ino_t padded_file;
static off_t padded_from;

bool disk_has_room(int fd, off_t at, size_t len)
{
    struct stat file;
    off_t end = at + (off_t)len;

    return fd <= STDERR_FILENO || !own_host()->disk_is_full || fstat(fd, &file) != 0 ||
           !S_ISREG(file.st_mode) ||
           end <= (file.st_size + file.st_blksize - 1) / file.st_blksize * file.st_blksize ||
           (file.st_ino == reserved_file && end <= reserved_end);
}

static struct stat stat_of(int fd)
{
    struct stat file;

    if (fstat(fd, &file) != 0)
        world_fail("a file that is not open");
    return file;
}

static const char *note_of(int fd)
{
    static char path[32];

    snprintf(path, sizeof path, "disk/%llu", (unsigned long long)stat_of(fd).st_ino);
    return path;
}

void disk_note_synced(int fd, off_t size)
{
    int note = (int)syscall(SYS_openat, AT_FDCWD, note_of(fd), O_WRONLY | O_CREAT, 0600);

    if (size == 0 && stat_of(fd).st_ino == reserved_file)
        reserved_end = 0; /* a new file has got the number of an old one */
    if (size == 0 && stat_of(fd).st_ino == padded_file)
        padded_file = 0;
    if (note >= 0 && (ftruncate(note, size) != 0 || syscall(SYS_close, note) != 0))
        world_fail("cannot note a sync");
}

static void note_names(void)
{
    DIR *old = opendir("disk/names"), *now;
    char path[PATH_MAX];

    if (old == NULL || (now = opendir(".")) == NULL)
        return;
    for (const struct dirent *e; (e = readdir(old)) != NULL;)
        (void)unlinkat(dirfd(old), e->d_name, 0);
    for (const struct dirent *e; (e = readdir(now)) != NULL;) {
        snprintf(path, sizeof path, "disk/names/%s", e->d_name);
        if (link(e->d_name, path) != 0 && errno != EPERM && errno != EEXIST) /* these are folders */
            world_fail("cannot note a name");
    }
    closedir(old);
    closedir(now);
}

static void close_real(int *fd)
{
    if (*fd >= 0)
        syscall(SYS_close, *fd);
    *fd = -1;
}

static void copy_votes(int from, int to)
{
    off_t size = stat_of(from).st_size;

    if (sendfile(to, from, &(off_t){0}, (size_t)size) != size)
        world_fail("cannot note the votes");
}

/* Synced votes survive a power cut only if the name of their file was synced, too. */
static void note_votes(const struct stat *synced)
{
    static int named = -1;   /* the file whose name is synced. While it is open, no new file gets its inode */
    static int pending = -1; /* synced votes that wait for the sync of their name */
    char path[32], copy[48];
    int votes;

    snprintf(path, sizeof path, "state.%d.votes", (int)self->process->host);
    snprintf(copy, sizeof copy, "%s.synced", path);
    if ((votes = (int)syscall(SYS_openat, AT_FDCWD, path, O_RDONLY)) < 0) {
        close_real(&pending);
        if (S_ISDIR(synced->st_mode))
            (void)unlink(copy);
        return;
    }
    if (S_ISDIR(synced->st_mode)) {
        close_real(&named);
        named = (int)syscall(SYS_dup, votes);
    } else if (stat_of(votes).st_ino == synced->st_ino) {
        close_real(&pending);
        copy_votes(votes, pending = memfd_create("votes", MFD_CLOEXEC));
    }
    if (pending >= 0 && named >= 0 && stat_of(named).st_ino == stat_of(votes).st_ino) {
        int to = (int)syscall(SYS_openat, AT_FDCWD, copy, O_WRONLY | O_CREAT, 0600);

        copy_votes(pending, to);
        close_real(&to);
        close_real(&pending);
    }
    close_real(&votes);
}

/* Linux forgets the bytes that it could not write, so the next sync succeeds without them. */
static int fail_sync(int fd, off_t size)
{
    struct stat note;

    if (stat(note_of(fd), &note) == 0 && note.st_size < size &&
        (ftruncate(fd, note.st_size) != 0 || ftruncate(fd, size) != 0))
        world_fail("cannot lose bytes");
    return (int)result_of(-EIO);
}

WRAP(int, fsync, int fd)
{
    struct stat file = stat_of(fd);

    if (file.st_ino == padded_file)
        file.st_size = padded_from;
    while (own_host()->fsync_time < 0) /* the disk is stuck */
        thread_wait(world->now + 50000 * US);
    thread_wait(world->now + own_host()->fsync_time);
    if (own_host()->syncs_fail)
        return S_ISREG(file.st_mode) ? fail_sync(fd, stat_of(fd).st_size) : (int)result_of(-EIO);
    note_votes(&file);
    if (S_ISREG(file.st_mode))
        disk_note_synced(fd, file.st_size);
    else
        note_names();
    return 0;
}

WRAP(int, fdatasync, int fd)
{
    return __wrap_fsync(fd);
}

/* A write takes a part of the time of a sync. Some are short, so that a node can be killed in between. */
WRAP(ssize_t, pwritev, int fd, const struct iovec *parts, int n, off_t at)
{
    size_t len = 0;

    thread_wait(world->now + own_host()->fsync_time / 16);
    if (n > 1 && random_next(&self->process->random) % 4 == 0)
        n--;
    for (int i = 0; i < n; i++)
        len += parts[i].iov_len;
    if (!disk_has_room(fd, at, len))
        return result_of(-ENOSPC);
    if (stat_of(fd).st_ino == padded_file && at + (off_t)len > padded_from)
        padded_from = at + (off_t)len;
    return __real_pwritev(fd, parts, n, at);
}

WRAP(int, fallocate, int fd, int mode, off_t at, off_t len)
{
    if (own_host()->disk_is_full)
        return (int)result_of(-ENOSPC);
    if (mode != FALLOC_FL_KEEP_SIZE) {
        padded_file = stat_of(fd).st_ino;
        padded_from = at;
        return ftruncate(fd, at + len);
    }
    reserved_file = stat_of(fd).st_ino;
    reserved_end = at + len;
    return 0;
}

/* The real disk must not change the run. */
WRAP(int, fstatvfs, int fd, struct statvfs *disk)
{
    (void)fd;
    if (own_host()->free_space == 0)
        return (int)result_of(-ENOSYS);
    *disk = (struct statvfs){.f_frsize = 1, .f_blocks = UINT32_MAX, .f_bavail = own_host()->free_space};
    return 0;
}
