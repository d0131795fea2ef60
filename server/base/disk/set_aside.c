#include "server/base/disk/set_aside.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/base/process/file_beside.h"

bool file_is_same(const char *path, const char *other)
{
    struct stat a, b;

    return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static bool free_name(const char *name)
{
    char numbered[PATH_MAX + 16];
    unsigned number = 0;

    if (access(name, F_OK) != 0)
        return true;
    do
        snprintf(numbered, sizeof numbered, "%s.%u", name, ++number);
    while (access(numbered, F_OK) == 0);
    return rename(name, numbered) == 0;
}

/* For file systems without hard links. */
static bool copy(const char *path, const char *to_path)
{
    int from = open(path, O_RDONLY | O_CLOEXEC), error;
    int to = from >= 0 ? open(to_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600) : -1;
    ssize_t sent = -1;
    bool ok;

    while (to >= 0 && (sent = sendfile(to, from, NULL, 1 << 30)) > 0)
        ;
    ok = sent == 0 && fdatasync(to) == 0;
    error = errno;
    if (to >= 0 && !ok)
        unlink(to_path);
    if (to >= 0)
        close(to);
    if (from >= 0)
        close(from);
    errno = error;
    return ok;
}

bool file_set_aside(const char *path, const char *aside, bool stays)
{
    bool ok;

    if (file_is_same(path, aside))
        ok = stays || unlink(path) == 0;
    else if (access(path, F_OK) != 0 || !free_name(aside))
        ok = false;
    else
        ok = stays ? link(path, aside) == 0 || copy(path, aside) : rename(path, aside) == 0;
    return ok && file_sync_folder(aside);
}
