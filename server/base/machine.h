/* machine.h - finds out how much memory and how many cores the process may use.
 * A container or a systemd unit has limits in its control group (cgroup v1 or v2), and in all groups above
 * it. Without such limits, the values are those of the machine. */
#ifndef CORRAL_MACHINE_H
#define CORRAL_MACHINE_H

#include <stdint.h>

struct machine_memory {
    uint64_t bytes; /* the memory that the process can use at most */
    /* the lowest limit of all control groups; 0: no limit is below the memory of the machine */
    uint64_t group;
};

/* `root` is the folder in which /proc and /sys are. It is "" except in tests. */
struct machine_memory machine_memory(const char *root);
/* Returns how much of it the cache should use. The limit of a control group also includes the program,
 * sockets and page tables, and the kernel kills a process that exceeds it. */
uint64_t machine_memory_for_cache(const struct machine_memory *memory);

/* Returns the largest maxmemory for which the limits of the process leave enough addresses (ulimit -v and
 * ulimit -d), or UINT64_MAX if it has no such limit. */
uint64_t machine_memory_by_limits(void);
/* Returns true if reserved addresses are scarce: because of those limits, or of vm.overcommit_memory=2. */
bool machine_limits_addresses(void);
/* Returns for how much memory a store with this maxmemory should reserve addresses, so that the option can be
 * raised later. The result is at least `maxmemory`. */
uint64_t machine_memory_to_address(uint64_t maxmemory);

/* Returns false if the operator has turned huge pages off. MADV_COLLAPSE would make them all the same. */
bool machine_has_huge_pages(const char *root);

enum { MACHINE_BOOT_ID = 36 };
/* Gets a text that is different after each start of the machine, without a zero byte at its end. All bytes
 * are 0 if it is not known. */
void machine_boot_id(char id[MACHINE_BOOT_ID]);

/* Returns how many threads can be busy all the time, at least 1. For a limit of 2.5 cores, this is 2. A third
 * busy thread would use up the time of all threads, and the kernel would then stop them all for the rest of
 * each period. */
unsigned machine_cores(const char *root);

/* Returns all time in which this thread could have run, but had to wait for a CPU. Returns 0 if the kernel
 * does not tell. */
int64_t machine_run_delay_ns(void);

#endif
