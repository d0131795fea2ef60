#include "server/tool/inherit.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LINE_ROOM = 1024, GROUPS = 256 };

static FILE *open_file(pid_t pid, const char *name)
{
    char path[64];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return fopen(path, "re");
}

/* ---- limits ---- */

static rlim_t read_limit(const char *text)
{
    return strcmp(text, "unlimited") == 0 ? RLIM_INFINITY : strtoull(text, NULL, 10);
}

#ifdef __GLIBC__
typedef __rlimit_resource_t resource;
#else
typedef int resource;
#endif

/* Only root may raise a hard limit. But a node can run with a lower one if its limits in force stay the
 * same. */
static const char *take_limit(int which, struct rlimit theirs)
{
    struct rlimit ours;

    if (getrlimit((resource)which, &ours) != 0 || setrlimit((resource)which, &theirs) == 0)
        return NULL;
    if (theirs.rlim_cur > ours.rlim_max)
        return which == RLIMIT_NOFILE ? "it may open more files than this shell (ulimit -n)"
                                      : "it has a higher limit than this shell (ulimit -a)";
    theirs.rlim_max = ours.rlim_max;
    setrlimit((resource)which, &theirs);
    return NULL;
}

/* The file has a heading, and then a line for each limit, in the order of their numbers. Only a process with
 * CAP_SYS_RESOURCE could call prlimit() instead if the node has another user. */
static const char *take_limits(pid_t node)
{
    enum { NAME_WIDTH = 26 };
    FILE *file = open_file(node, "limits");
    char line[LINE_ROOM], soft[32], hard[32];
    const char *why = NULL;

    for (int i = -1;
         file != NULL && why == NULL && i < RLIM_NLIMITS && fgets(line, sizeof line, file) != NULL; i++) {
        if (i >= 0 && strlen(line) > NAME_WIDTH && sscanf(line + NAME_WIDTH, "%31s %31s", soft, hard) == 2)
            why = take_limit(i, (struct rlimit){read_limit(soft), read_limit(hard)});
    }
    if (file != NULL)
        fclose(file);
    return why;
}

/* ---- priority and processors ---- */

static const char *take_priority(pid_t node)
{
    enum { PROCESS = 1 }; /* IOPRIO_WHO_PROCESS; glibc has neither this name nor the functions */
    int nice = getpriority(PRIO_PROCESS, (id_t)node), policy = sched_getscheduler(node);
    long disk = syscall(SYS_ioprio_get, PROCESS, node);
    struct sched_param priority;

    if (policy < 0 || sched_getparam(node, &priority) != 0)
        return NULL;
    if (setpriority(PRIO_PROCESS, 0, nice) != 0 || sched_setscheduler(0, policy, &priority) != 0 ||
        (disk >= 0 && syscall(SYS_ioprio_set, PROCESS, 0, disk) != 0))
        return "it has a higher priority than this shell (nice)";
    return NULL;
}

static const char *take_processors(pid_t node)
{
    cpu_set_t set;

    if (sched_getaffinity(node, sizeof set, &set) != 0 || sched_setaffinity(0, sizeof set, &set) == 0)
        return NULL;
    return "it may use other processors than this shell";
}

/* Without more rights, a process can become a more likely victim when memory is short, but not a less likely
 * one than its parent. This only matters if somebody has protected the node. */
static const char *take_protection(pid_t node)
{
    FILE *theirs = open_file(node, "oom_score_adj"), *ours = fopen("/proc/self/oom_score_adj", "we");
    int score = 0;
    bool ok = theirs != NULL && ours != NULL && fscanf(theirs, "%d", &score) == 1;

    ok = ok && fprintf(ours, "%d", score) > 0;
    if (theirs != NULL)
        fclose(theirs);
    if (ours != NULL)
        ok = fclose(ours) == 0 && ok;
    return ok || score >= 0 ? NULL : "the system spares it when memory is short (oom_score_adj)";
}

/* A line has the form "4:memory:/group" for version 1, and "0::/group" for version 2. */
void inherit_group(pid_t node)
{
    FILE *file = open_file(node, "cgroup");
    char line[LINE_ROOM], path[2 * LINE_ROOM];

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        char *controllers = strchr(line, ':'),
             *group = controllers != NULL ? strchr(++controllers, ':') : NULL;
        int fd;

        if (group == NULL)
            continue;
        *group++ = '\0';
        group[strcspn(group, "\n")] = '\0';
        snprintf(path, sizeof path, "/sys/fs/cgroup/%s%s/cgroup.procs", controllers, group);
        if ((fd = open(path, O_WRONLY | O_CLOEXEC)) >= 0) {
            (void)!write(fd, "0", 1);
            close(fd);
        }
    }
    if (file != NULL)
        fclose(file);
}

/* ---- the user ---- */

struct status {
    unsigned umask, uid, gid;
    gid_t groups[GROUPS];
    size_t groups_len;
};

static bool read_status(pid_t node, struct status *s)
{
    FILE *file = open_file(node, "status");
    char *line = NULL;
    size_t room = 0;
    unsigned found = 0;

    s->groups_len = 0;
    while (file != NULL && getline(&line, &room, file) > 0) {
        found += sscanf(line, "Umask: %o", &s->umask) == 1;
        found += sscanf(line, "Uid: %*u %u", &s->uid) == 1;
        found += sscanf(line, "Gid: %*u %u", &s->gid) == 1;
        if (strncmp(line, "Groups:", 7) != 0)
            continue;
        for (char *at = line + 7, *end; s->groups_len < GROUPS; at = end) {
            gid_t group = (gid_t)strtoul(at, &end, 10);

            if (end == at)
                break;
            s->groups[s->groups_len++] = group;
        }
    }
    free(line);
    if (file != NULL)
        fclose(file);
    return found == 3;
}

const char *inherit_from(pid_t node, bool stays_root)
{
    struct status status;
    const char *why;
    char folder[64];

    if (!read_status(node, &status))
        return "its state cannot be read";
    snprintf(folder, sizeof folder, "/proc/%d/cwd", (int)node);
    if (chdir(folder) != 0)
        return "its folder cannot be entered";
    if ((why = take_limits(node)) != NULL || (why = take_priority(node)) != NULL ||
        (why = take_processors(node)) != NULL || (why = take_protection(node)) != NULL)
        return why;
    umask(status.umask);
    if (geteuid() == 0 && !stays_root &&
        (setgroups(status.groups_len, status.groups) != 0 ||
         setresgid(status.gid, status.gid, status.gid) != 0 ||
         setresuid(status.uid, status.uid, status.uid) != 0))
        return "this shell cannot become its user";
    return NULL;
}
