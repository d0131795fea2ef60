#include "server/base/process/dry_run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/base/clock.h"

enum { SAID_MAX = 4096, LIMIT_S = 60 };

/* Starts the program with its output to `out`, and without the signals that this thread blocks. Returns 0, or
 * the error. */
static int spawn(const struct program *p, char *const *argv, int out, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t how;
    sigset_t none;
    int error;

    sigemptyset(&none);
    posix_spawnattr_init(&how);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&how, &none);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, out, STDERR_FILENO);
    if (p->folder >= 0)
        posix_spawn_file_actions_addfchdir_np(&files, p->folder);
#ifdef __GLIBC__ /* without it, the check only holds the files that this process has inherited */
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
#endif
    error = posix_spawn(pid, p->path, &files, &how, argv, p->env);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&how);
    return error;
}

/* Like read(), but fails with ETIMEDOUT at the deadline. */
static ssize_t read_until(int in, char *to, size_t room, instant deadline)
{
    int64_t left_ms = since(deadline, clock_steady()).ms;
    int ready = left_ms > 0 ? poll(&(struct pollfd){.fd = in, .events = POLLIN}, 1, (int)left_ms) : 0;

    if (ready == 0)
        errno = ETIMEDOUT;
    return ready > 0 ? read(in, to, room) : -1;
}

/* Reads until the program has ended. Its last line contains the reason, behind the name of the program.
 * Returns false if it takes too long. */
static bool listen_to(int in, char *err, size_t err_len)
{
    instant deadline = after(clock_steady(), (span){LIMIT_S * 1000});
    char said[SAID_MAX];
    const char *line;
    size_t len = 0;
    ssize_t n;

    while ((n = read_until(in, said + len, sizeof said - 1 - len, deadline)) > 0 ||
           (n < 0 && errno == EINTR)) {
        len += n > 0 ? (size_t)n : 0;
        if (len == sizeof said - 1) /* keep the second half */
            memmove(said, said + SAID_MAX / 2, len -= SAID_MAX / 2);
    }
    if (n < 0 && errno == ETIMEDOUT) {
        snprintf(err, err_len, "the check of its configuration has not ended within %d s", LIMIT_S);
        return false;
    }
    while (len > 0 && said[len - 1] == '\n')
        len--;
    said[len] = '\0';
    line = (line = strrchr(said, '\n')) != NULL ? line + 1 : said;
    snprintf(err, err_len, "%s", strncmp(line, "corrald: ", 9) == 0 ? line + 9 : line);
    return true;
}

static bool run(const struct program *p, char *const *argv, char *err, size_t err_len)
{
    int ends[2], status = -1, error;
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) != 0) {
        snprintf(err, err_len, "%s", strerror(errno));
        return false;
    }
    error = spawn(p, argv, ends[1], &pid);
    close(ends[1]);
    if (error != 0)
        snprintf(err, err_len, "%s: %s", p->path, strerror(error));
    else if (!listen_to(ends[0], err, err_len))
        kill(pid, SIGKILL);
    close(ends[0]);
    return error == 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

bool dry_run(const struct program *p, pid_t node, char *err, size_t err_len)
{
    static char option[] = "--check-config";
    char id[16], **argv;
    size_t words = 0;
    bool ok;

    while (p->argv[words] != NULL)
        words++;
    if ((argv = calloc(words + 3, sizeof *argv)) == NULL) {
        snprintf(err, err_len, "out of memory");
        return false;
    }
    memcpy(argv, p->argv, words * sizeof *argv);
    snprintf(id, sizeof id, "%d", (int)node);
    argv[words] = option;
    argv[words + 1] = id;
    ok = run(p, argv, err, err_len);
    free(argv);
    return ok;
}
