#include "server/base/process/file_beside.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool file_sync_folder(const char *path)
{
    char copy[PATH_MAX];
    int fd;
    bool good;

    snprintf(copy, sizeof copy, "%s", path);
    if ((fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return false;
    good = fsync(fd) == 0 || errno == EINVAL; /* some file systems do not need this, and return EINVAL */
    close(fd);
    return good;
}

FILE *file_beside_open(const char *path, int like, char beside[PATH_MAX])
{
    struct stat st = {.st_uid = geteuid(), .st_gid = getegid(), .st_mode = 0600};
    FILE *out;
    int fd;

    if (snprintf(beside, PATH_MAX, "%s.rewrite-%d", path, (int)getpid()) >= PATH_MAX) {
        errno = ENAMETOOLONG;
        return NULL;
    }
    unlink(beside); /* left by a crash */
    if ((like >= 0 && fstat(like, &st) != 0) ||
        (fd = open(beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0)
        return NULL;
    if (fchown(fd, st.st_uid, st.st_gid) != 0 && st.st_uid != geteuid())
        st.st_mode &= 0700; /* the owner is different, so no other user may read the file */
    if (fchmod(fd, st.st_mode & 07777) != 0 || (out = fdopen(fd, "w")) == NULL) {
        close(fd);
        unlink(beside);
        return NULL;
    }
    return out;
}

bool file_beside_take(const char *path, const char *beside)
{
    return rename(beside, path) == 0 && file_sync_folder(path);
}
