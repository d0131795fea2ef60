#include "server/base/process/start_again.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/close_range.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/process/dry_run.h"
#include "server/base/process/libc_gaps.h"

static struct {
    char **argv;
    int folder;
} noted = {.folder = -1};
static atomic_bool is_wanted;

void start_again_note(int argc, char **argv)
{
    bool ok = (noted.argv = calloc((size_t)argc + 1, sizeof *noted.argv)) != NULL;

    for (int i = 0; i < argc && ok; i++)
        ok = (noted.argv[i] = strdup(argv[i])) != NULL;
    noted.folder = ok ? open(".", O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
}

/* The program file may have been replaced since the start. */
static bool find_program(char path[PATH_MAX])
{
    static const char gone[] = " (deleted)";
    ssize_t len = noted.folder >= 0 ? readlink("/proc/self/exe", path, PATH_MAX - 1) : -1;

    if (len < 0)
        return false;
    path[len] = '\0';
    if ((size_t)len > sizeof gone && strcmp(path + len - (sizeof gone - 1), gone) == 0)
        path[(size_t)len - (sizeof gone - 1)] = '\0';
    return true;
}

bool start_again_check(char *err, size_t err_len)
{
    char path[PATH_MAX];
    const struct program program = {path, noted.argv, environ, noted.folder};

    snprintf(err, err_len, "its program or its folder cannot be found");
    return find_program(path) && dry_run(&program, getpid(), err, err_len);
}

void start_again_want(bool wanted)
{
    atomic_store_explicit(&is_wanted, wanted, memory_order_relaxed);
}

bool start_again_wanted(void)
{
    return atomic_load_explicit(&is_wanted, memory_order_relaxed);
}

void start_again(void)
{
    char program[PATH_MAX];

    if (!find_program(program) || fchdir(noted.folder) != 0)
        return;
    close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    execve(program, noted.argv, environ);
}
