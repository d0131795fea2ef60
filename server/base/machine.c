#include "server/base/machine.h"

#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Reads the first n numbers of a file. Returns false if there are fewer, or if one of them is "max" or -1,
 * which mean that there is no limit. */
static bool read_numbers(const char *folder, const char *name, uint64_t *numbers, unsigned n)
{
    char path[PATH_MAX];
    FILE *f =
        (size_t)snprintf(path, sizeof path, "%s/%s", folder, name) < sizeof path ? fopen(path, "re") : NULL;
    long long number;
    bool ok = f != NULL;

    for (unsigned i = 0; i < n && ok; i++) {
        ok = fscanf(f, "%lld", &number) == 1 && number >= 0;
        numbers[i] = (uint64_t)number;
    }
    if (f != NULL)
        fclose(f);
    return ok;
}

/* `limit` returns the limit in one folder of cgroup version 1 or 2, or UINT64_MAX if there is none. */
struct resource {
    const char *controller;
    uint64_t (*limit)(const char *folder, bool is_second);
};

static uint64_t memory_limit(const char *folder, bool is_second)
{
    uint64_t bytes, slow;

    if (!read_numbers(folder, is_second ? "memory.max" : "memory.limit_in_bytes", &bytes, 1))
        bytes = UINT64_MAX;
    /* MemoryHigh= of systemd: the kernel slows down a group that uses more. */
    return is_second && read_numbers(folder, "memory.high", &slow, 1) ? least(bytes, slow) : bytes;
}

/* Returns thousandths of a core. The files contain how much time the group may use in each period. */
static uint64_t cpu_limit(const char *folder, bool is_second)
{
    uint64_t time[2]; /* time[0] is the time, and time[1] the period */
    bool ok = is_second ? read_numbers(folder, "cpu.max", time, 2)
                        : read_numbers(folder, "cpu.cfs_quota_us", &time[0], 1) &&
                              read_numbers(folder, "cpu.cfs_period_us", &time[1], 1);

    return ok && time[1] > 0 && time[0] < UINT64_MAX / 1000 ? time[0] * 1000 / time[1] : UINT64_MAX;
}

/* Returns the lowest limit of a group and of all groups above it. Inside a container, perhaps only the
 * outermost group is visible. */
static uint64_t limit_of_group(const struct resource *resource, const char *mount, char *group,
                               bool is_second)
{
    uint64_t most = UINT64_MAX;
    char folder[PATH_MAX];

    for (char *end = group + strlen(group); end != NULL; end = strrchr(group, '/')) {
        *end = '\0';
        if ((size_t)snprintf(folder, sizeof folder, "%s%s", mount, group) < sizeof folder)
            most = least(most, resource->limit(folder, is_second));
    }
    return most;
}

static bool has_word(const char *list, const char *word)
{
    size_t len = strlen(word);

    for (const char *p = list; (p = strstr(p, word)) != NULL; p += len)
        if ((p == list || p[-1] == ',') && (p[len] == ',' || p[len] == '\0'))
            return true;
    return false;
}

/* A line has the form "4:memory:/group" for version 1, and "0::/group" for version 2. */
static uint64_t limit_of_line(const struct resource *resource, const char *root, char *line)
{
    char *controllers = strchr(line, ':'), *group = controllers != NULL ? strchr(controllers + 1, ':') : NULL;
    char mount[PATH_MAX];

    if (group == NULL)
        return UINT64_MAX;
    *group++ = '\0';
    group[strcspn(group, "\n")] = '\0';
    bool is_second = *++controllers == '\0';
    if (!is_second && !has_word(controllers, resource->controller))
        return UINT64_MAX;
    if ((size_t)snprintf(mount, sizeof mount, "%s/sys/fs/cgroup%s%s", root, is_second ? "" : "/",
                         is_second ? "" : resource->controller) >= sizeof mount)
        return UINT64_MAX;
    return limit_of_group(resource, mount, group, is_second);
}

static uint64_t limit_of_groups(const struct resource *resource, const char *root)
{
    uint64_t most = UINT64_MAX;
    char line[PATH_MAX];
    FILE *f;

    if ((size_t)snprintf(line, sizeof line, "%s/proc/self/cgroup", root) >= sizeof line ||
        (f = fopen(line, "re")) == NULL)
        return UINT64_MAX;
    while (fgets(line, sizeof line, f) != NULL)
        most = least(most, limit_of_line(resource, root, line));
    fclose(f);
    return most;
}

/* ---- memory ---- */

static uint64_t physical_memory(void)
{
    return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

struct machine_memory machine_memory(const char *root)
{
    static const struct resource memory = {"memory", memory_limit};
    uint64_t all = physical_memory(), group = limit_of_groups(&memory, root);

    return group < all ? (struct machine_memory){group, group} : (struct machine_memory){all, 0};
}

uint64_t machine_memory_for_cache(const struct machine_memory *memory)
{
    /* for everything except the cache (docs/MEMORY.md), and the code of libraries, which the system can drop
     */
    const uint64_t beside = 40 * 1024 * 1024;
    uint64_t part = memory->group / 8 > beside ? memory->group / 8 : beside;

    if (memory->group == 0)
        return memory->bytes;
    return part < memory->group / 2 ? memory->group - part : memory->group / 2;
}

/* The log, the index and the lists of a policy need addresses for the case that all values are tiny, and the
 * heap for the case that all are large. */
uint64_t machine_memory_by_limits(void)
{
    enum { ADDRESSES_PER_BYTE = 4 };
    struct rlimit all, writable;
    rlim_t limit;

    if (getrlimit(RLIMIT_AS, &all) != 0 || getrlimit(RLIMIT_DATA, &writable) != 0)
        return UINT64_MAX;
    limit = least(all.rlim_cur, writable.rlim_cur);
    return limit == RLIM_INFINITY ? UINT64_MAX : limit / ADDRESSES_PER_BYTE;
}

static bool overcommit_is_off(void)
{
    uint64_t mode;

    return read_numbers("/proc/sys/vm", "overcommit_memory", &mode, 1) && mode == 2;
}

bool machine_limits_addresses(void)
{
    return machine_memory_by_limits() != UINT64_MAX || overcommit_is_off();
}

/* Without overcommit, other processes could not use what this one has reserved. Below a low limit, the
 * program and its threads need the rest. A virtual machine may get more memory while it runs. */
uint64_t machine_memory_to_address(uint64_t maxmemory)
{
    enum { LOW = 256 << 20 };
    uint64_t most = least(machine_memory_by_limits(), 2 * physical_memory());

    return most < maxmemory || most < LOW || overcommit_is_off() ? maxmemory : most;
}

bool machine_has_huge_pages(const char *root)
{
    char path[PATH_MAX], line[64] = "";
    FILE *f = NULL;

    if ((size_t)snprintf(path, sizeof path, "%s/sys/kernel/mm/transparent_hugepage/enabled", root) <
        sizeof path)
        f = fopen(path, "re");
    if (f == NULL)
        return true;
    if (fgets(line, sizeof line, f) == NULL)
        line[0] = '\0';
    fclose(f);
    return strstr(line, "[never]") == NULL;
}

/* ---- cores ---- */

unsigned machine_cores(const char *root)
{
    static const struct resource cpu = {"cpu", cpu_limit};
    cpu_set_t set;
    uint64_t cores = sched_getaffinity(0, sizeof set, &set) == 0 ? (uint64_t)CPU_COUNT(&set) : 1;

    cores = least(cores, limit_of_groups(&cpu, root) / 1000);
    return cores > 0 ? (unsigned)cores : 1;
}

int64_t machine_run_delay_ns(void)
{
    char text[64] = "", *second;
    int fd = open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return 0;
    second = read(fd, text, sizeof text - 1) > 0 ? strchr(text, ' ') : NULL;
    close(fd);
    return second != NULL ? strtoll(second, NULL, 10) : 0;
}

void machine_boot_id(char id[MACHINE_BOOT_ID])
{
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

    if (fd < 0 || read(fd, id, MACHINE_BOOT_ID) != MACHINE_BOOT_ID)
        memset(id, 0, MACHINE_BOOT_ID);
    if (fd >= 0)
        close(fd);
}
