#include "server/base/process/run_as.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/base/process/libc_gaps.h"

enum { GROUPS_MAX = 64, LINKS_MAX = 8 };

struct identity {
    uid_t uid;
    gid_t gid, groups[GROUPS_MAX];
    int groups_len;
};

static bool is_needed; /* root has started this process, and another user shall run it */
static struct identity later, now;

bool run_as_find(const char *name, char *err, size_t err_len)
{
    const struct passwd *user;

    is_needed = false;
    if (name[0] == '\0')
        return true;
    if ((user = getpwnam(name)) == NULL) {
        snprintf(err, err_len, "there is no user '%.100s': create it, or choose another --user", name);
        return false;
    }
    if (user->pw_uid == geteuid())
        return true;
    if (geteuid() != 0) {
        snprintf(err, err_len, "only root can become user '%.100s': leave --user out, or start as root",
                 name);
        return false;
    }
    later = (struct identity){.uid = user->pw_uid, .gid = user->pw_gid, .groups_len = GROUPS_MAX};
    if (getgrouplist(name, user->pw_gid, later.groups, &later.groups_len) < 0)
        later.groups_len = GROUPS_MAX; /* the list is full: use the groups that fit */
    now = (struct identity){.uid = 0, .gid = getegid()};
    now.groups_len = getgroups(GROUPS_MAX, now.groups);
    is_needed = now.groups_len >= 0;
    if (!is_needed)
        snprintf(err, err_len, "cannot become user '%.100s': %s", name, strerror(errno));
    return is_needed;
}

/* ---- becoming the user for a moment ---- */

void run_as_user(void)
{
    if (!is_needed)
        return;
    CHECK(setgroups((size_t)later.groups_len, later.groups) == 0);
    CHECK(setegid(later.gid) == 0);
    CHECK(seteuid(later.uid) == 0);
}

void run_as_root(void)
{
    int why = errno;

    if (!is_needed)
        return;
    CHECK(seteuid(now.uid) == 0);
    CHECK(setegid(now.gid) == 0);
    CHECK(setgroups((size_t)now.groups_len, now.groups) == 0);
    errno = why;
}

/* ---- files ---- */

/* Returns true if all folders and links of this path belong to root, and no other user can replace them. */
static bool is_roots_way(const char *path)
{
    char part[PATH_MAX];
    struct stat st;

    for (const char *slash = strchr(path, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        snprintf(part, sizeof part, "%.*s", slash > path ? (int)(slash - path) : 1, path);
        if (lstat(part, &st) != 0 || st.st_uid != 0 ||
            (S_ISDIR(st.st_mode) && (st.st_mode & (S_IWGRP | S_IWOTH)) && !(st.st_mode & S_ISVTX)))
            return false;
    }
    return true;
}

/* Writes the path to `place`, with all links in its folder resolved. The last part of the path stays as it
 * is. */
static bool join_place(const char *path, char *place, size_t place_len)
{
    const char *slash = strrchr(path, '/'), *last = slash != NULL ? slash + 1 : path;
    char folder[PATH_MAX], real[PATH_MAX];

    snprintf(folder, sizeof folder, "%.*s", slash != NULL ? (int)(last - path) : 1,
             slash != NULL ? path : ".");
    return realpath(folder, real) != NULL &&
           (size_t)snprintf(place, place_len, "%s/%s", strcmp(real, "/") == 0 ? "" : real, last) < place_len;
}

/* /dev/stdout leads to /proc/1/fd/1. This looks like a link, but cannot be followed like one. */
static bool is_descriptor(const char *place)
{
    return strncmp(place, "/proc/", 6) == 0;
}

bool run_as_is_roots(const char *path, char place[], size_t place_len)
{
    char next[PATH_MAX], target[PATH_MAX];
    struct stat st;

    if ((size_t)snprintf(next, sizeof next, "%s", path) >= sizeof next)
        return false;
    for (int i = 0; i < LINKS_MAX; i++) {
        ssize_t len;

        if (!is_roots_way(next) || !join_place(next, place, place_len) || !is_roots_way(place))
            return false;
        if (lstat(place, &st) != 0 || !S_ISLNK(st.st_mode) || is_descriptor(place))
            return true;
        if (st.st_uid != 0 || (len = readlink(place, target, sizeof target - 1)) < 0)
            return false;
        target[len] = '\0';
        if (target[0] == '/')
            strcpy(next, target);
        else if ((size_t)snprintf(next, sizeof next, "%.*s%s", (int)(strrchr(place, '/') + 1 - place), place,
                                  target) >= sizeof next)
            return false;
    }
    return false;
}

bool run_as_give(const char *place)
{
    return !is_needed || lchown(place, later.uid, later.gid) == 0;
}

static int open_and_give(const char *place, int flags, mode_t mode)
{
    int fd = open(place, is_descriptor(place) ? flags : flags | O_NOFOLLOW, mode);

    if (fd >= 0 && fchown(fd, later.uid, later.gid) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Renames a file of root in a folder of the user, and creates a new one in its place. Runs with the rights of
 * the user. If another process has locked the file, the function returns the old file, so that the caller
 * notices the lock. */
static int put_aside(const char *path, int flags, mode_t mode)
{
    char aside[PATH_MAX];
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0)
        return fd;
    if (fd >= 0)
        close(fd);
    if ((size_t)snprintf(aside, sizeof aside, "%s.root", path) >= sizeof aside ||
        renameat2(AT_FDCWD, path, AT_FDCWD, aside, RENAME_NOREPLACE) != 0) {
        errno = EACCES;
        return -1;
    }
    log_event(LOG_LEVEL_WARNING, "file_put_aside",
              "file=\"%s\" to=\"%s\": it belonged to root, but its folder belongs to the user of the node",
              LOG_STRING(path), LOG_STRING(aside));
    return open(path, flags, mode);
}

int run_as_open(const char *path, int flags, mode_t mode)
{
    char place[PATH_MAX];
    int fd;

    run_as_user();
    fd = open(path, flags, mode);
    run_as_root();
    if (!is_needed || fd >= 0 || errno != EACCES)
        return fd;
    if (run_as_is_roots(path, place, sizeof place))
        return open_and_give(place, flags, mode);
    run_as_user();
    fd = put_aside(path, flags, mode);
    run_as_root();
    return fd;
}

/* ---- becoming the user for good ---- */

/* Sets the groups first, because the process has no right to do it later. */
bool run_as_become(void)
{
    if (!is_needed)
        return true;
    is_needed = false;
    return setgroups((size_t)later.groups_len, later.groups) == 0 && setgid(later.gid) == 0 &&
           setuid(later.uid) == 0;
}
