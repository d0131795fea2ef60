#include "tests/unit/support/manual_clock.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "server/base/check.h"
#include "tests/unit/preload/shared_clock.h"

#define LIBRARY "shared_clock.so" /* in the directory of the test program */

/* The kernel compares the deadline of pthread_cond_timedwait() with its own clock. If the stopped clock fell
 * behind that one, background threads would spin. With this head start, they wait until they are woken. */
static const int64_t head_start_ns = INT64_C(3600) * 1000000000;

static struct shared_clock *shared;

static void add_to_variable(const char *name, const char *item)
{
    const char *old = getenv(name);
    char *joined = NULL;

    if (old != NULL && old[0] != '\0')
        CHECK(asprintf(&joined, "%s:%s", item, old) > 0);
    CHECK(setenv(name, joined != NULL ? joined : item, 1) == 0);
    free(joined);
}

static void preload_library(void)
{
    char program[PATH_MAX], library[PATH_MAX + sizeof LIBRARY];
    const char *directory;

    CHECK(realpath("/proc/self/exe", program) != NULL);
    directory = dirname(program);
    snprintf(library, sizeof library, "%s/" LIBRARY, directory);
    CHECK(access(library, R_OK) == 0);
    /* LD_PRELOAD splits a path at spaces, and LD_LIBRARY_PATH does not. */
    add_to_variable("LD_LIBRARY_PATH", directory);
    add_to_variable("LD_PRELOAD", LIBRARY);
    add_to_variable("ASAN_OPTIONS", "verify_asan_link_order=0");
}

void manual_clock_install(void)
{
    int64_t boot_ns = shared_clock_machine_ns(CLOCK_REALTIME) - shared_clock_machine_ns(CLOCK_MONOTONIC);
    int fd = memfd_create("clock", 0); /* the servers inherit it */
    char number[16];

    CHECK(shared == NULL && fd >= 0 && ftruncate(fd, sizeof *shared) == 0);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    CHECK(shared != MAP_FAILED);
    shared->ahead_ns = head_start_ns;
    shared->unix_ns = boot_ns - boot_ns % 1000000000; /* so that a second begins on all clocks at once */
    snprintf(number, sizeof number, "%d", fd);
    CHECK(setenv(SHARED_CLOCK_FD, number, 1) == 0);
    preload_library();
}

void manual_clock_run(void)
{
    if (shared == NULL || !(shared->now_ns & SHARED_CLOCK_STOPPED))
        return;
    shared->ahead_ns = shared->now_ns - shared_clock_machine_ns(CLOCK_MONOTONIC);
    shared->now_ns += 1; /* clears the bit, and leaves a value that no delayed reader expects */
}

void manual_clock_stop(void)
{
    if (atomic_fetch_or(&shared->now_ns, SHARED_CLOCK_STOPPED) & SHARED_CLOCK_STOPPED)
        return;
    /* Stop at the beginning of a millisecond, so that the turns of a spinning thread do not reach the next.
     */
    shared->now_ns += 1000000 - shared_clock_read_ns(shared) % 1000000;
}

void manual_clock_advance(int64_t ms)
{
    CHECK(ms >= 0 && (shared->now_ns & SHARED_CLOCK_STOPPED));
    shared->now_ns += ms * 1000000;
}

int64_t manual_clock_now_ms(void)
{
    return (shared->unix_ns + shared_clock_read_ns(shared)) / 1000000;
}
