#include "server/net/unix_socket.h"

#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "protocol/bytes.h"
#include "server/base/process/run_as.h"

static void remove_socket(const char *path)
{
    char place[PATH_MAX];
    int failed;

    run_as_user();
    failed = unlink(path);
    run_as_root();
    if (failed != 0 && run_as_is_roots(path, place, sizeof place))
        unlink(place);
}

/* Removes a socket file that a crashed node has left behind. Keeps it if a program still answers there, or if
 * the file is not a socket, and returns false; `err` then contains the remedy. */
static bool clear_stale(const char *option, const struct sockaddr_un *address, char *err, size_t err_len)
{
    struct stat st;
    int fd, why;

    if (lstat(address->sun_path, &st) != 0)
        return true; /* the file does not exist; if there is another reason, bind() will report it */
    if (!S_ISSOCK(st.st_mode)) {
        snprintf(err, err_len, "%s %s is a file that is no socket: choose another path, or remove it", option,
                 address->sun_path);
        return false;
    }
    /* Non-blocking, because connect() would otherwise wait if the queue of the other program is full. EAGAIN
     * also shows that a program listens there. */
    if ((fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) < 0) {
        snprintf(err, err_len, "cannot open a socket: %s", strerror(errno));
        return false;
    }
    why = connect(fd, (const struct sockaddr *)address, sizeof *address) == 0 ? 0 : errno;
    close(fd);
    if (why == ECONNREFUSED) {
        remove_socket(address->sun_path);
        return true;
    }
    if (why == 0 || why == EAGAIN)
        snprintf(err, err_len, "%s %s is taken: stop the program that listens there, or choose another",
                 option, address->sun_path);
    else
        snprintf(err, err_len, "%s %s is there already, and cannot be looked at: %s", option,
                 address->sun_path, strerror(why));
    return false;
}

/* Finds a group by its name or number. If `name` is empty, *gid becomes (gid_t)-1, and the file gets the
 * default group. */
static bool find_group(const char *option, const char *name, gid_t *gid, char *err, size_t err_len)
{
    const struct group *group = name[0] != '\0' ? getgrnam(name) : NULL;
    uint64_t number;

    *gid = (gid_t)-1;
    if (group != NULL)
        *gid = group->gr_gid;
    else if (slice_to_u64(slice_of(name), &number) && number < UINT32_MAX)
        *gid = (gid_t)number;
    else if (name[0] != '\0')
        snprintf(err, err_len, "%sgroup: there is no group '%.100s'", option, name);
    return name[0] == '\0' || *gid != (gid_t)-1;
}

/* Creates the socket file with its final permissions, so that no path has to be trusted later. The file
 * belongs to the user as which the node will run. Returns false on failure, with the reason in errno. */
static bool bind_unix(int fd, const struct sockaddr_un *address, int mode, gid_t gid)
{
    char place[PATH_MAX];
    mode_t before = umask(~(mode_t)mode & 0777);
    bool ok;

    run_as_user();
    ok = bind(fd, (const struct sockaddr *)address, sizeof *address) == 0;
    if (ok && gid != (gid_t)-1)
        ok = lchown(address->sun_path, (uid_t)-1, gid) == 0;
    run_as_root();
    if (!ok && errno == EACCES && run_as_is_roots(address->sun_path, place, sizeof place))
        ok = bind(fd, (const struct sockaddr *)address, sizeof *address) == 0 && run_as_give(place) &&
             (gid == (gid_t)-1 || lchown(place, (uid_t)-1, gid) == 0);
    umask(before);
    return ok;
}

int unix_socket_open(const struct unix_socket *s, char *err, size_t err_len)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    gid_t gid;
    int fd, why;

    if (strlen(s->path) >= sizeof address.sun_path) {
        snprintf(err, err_len, "%s %s is too long a path: at most %zu bytes", s->option, s->path,
                 sizeof address.sun_path - 1);
        return -1;
    }
    memcpy(address.sun_path, s->path, strlen(s->path) + 1);
    if (!find_group(s->option, s->group, &gid, err, err_len) ||
        !clear_stale(s->option, &address, err, err_len))
        return -1;
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind_unix(fd, &address, s->mode, gid) && listen(fd, s->backlog) == 0)
        return fd;
    why = errno;
    snprintf(err, err_len, "cannot listen on %s %s: %s", s->option, s->path, strerror(why));
    if (gid != (gid_t)-1 && why == EPERM)
        snprintf(err + strlen(err), err_len - strlen(err), "; its user has to be in %sgroup", s->option);
    if (fd >= 0)
        close(fd);
    return -1;
}
