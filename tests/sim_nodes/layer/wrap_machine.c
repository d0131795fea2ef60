/* wrap_machine.c - what a simulated node learns about its machine and its own place there.
 *
 * Replies such as that of INFO contain these facts, and a reply that is one byte longer makes another run of
 * a seed. So they are the same on every machine, and in every checkout. */
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "tests/sim_nodes/layer/wrap.h"

enum { MEMORY_PAGES = 1 << 22 };

typedef char *char_pointer;
typedef FILE *file_pointer;

WRAP(ssize_t, readlink, const char *path, char *to, size_t room)
{
    return strcmp(path, "/proc/self/exe") == 0 ? result_of(-ENOENT) : __real_readlink(path, to, room);
}

WRAP(char_pointer, getcwd, char *to, size_t room)
{
    snprintf(to, room, ".");
    return to;
}

WRAP(int, gethostname, char *to, size_t room)
{
    snprintf(to, room, "simulated");
    return 0;
}

WRAP(int, uname, struct utsname *system)
{
    *system = (struct utsname){.sysname = "Linux", .release = "simulated", .machine = "any"};
    return 0;
}

WRAP(long, sysconf, int name)
{
    return name == _SC_PHYS_PAGES ? MEMORY_PAGES : __real_sysconf(name);
}

/* The limits of the cgroup, and the settings of the kernel. */
WRAP(file_pointer, fopen, const char *path, const char *mode)
{
    if (strncmp(path, "/proc/", 6) != 0 && strncmp(path, "/sys/", 5) != 0)
        return __real_fopen(path, mode);
    errno = ENOENT;
    return NULL;
}
