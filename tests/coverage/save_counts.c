/* save_counts.c - `make coverage` preloads this library into the tests and into all that they start.
 * gcov writes its counts when a program exits. But many tests kill their nodes, and a node that restarts
 * calls execve(). With this library, those nodes count, too. */
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SAVE_MAX_MS = 5000 };

/* Only the programs that count have this function. */
void __gcov_dump(void) __attribute__((weak));

static void save_and_die(int number)
{
    (void)number;
    __gcov_dump();
    raise(SIGKILL);
}

__attribute__((constructor)) static void catch_signal(void)
{
    if (__gcov_dump != NULL)
        signal(SIGPROF, save_and_die);
}

static bool runs_and_catches_signal(pid_t pid)
{
    unsigned long long caught = 0;
    char line[256], state = 'Z';
    FILE *status;

    snprintf(line, sizeof line, "/proc/%d/status", (int)pid);
    if ((status = fopen(line, "re")) == NULL)
        return false;
    while (fgets(line, sizeof line, status) != NULL) {
        sscanf(line, "State: %c", &state);
        sscanf(line, "SigCgt: %llx", &caught);
    }
    fclose(status);
    return state != 'Z' && (caught >> (SIGPROF - 1) & 1) != 0;
}

/* The wait has a limit, because the signal may interrupt a thread that holds a lock which gcov needs. */
int kill(pid_t pid, int number)
{
    if (number != SIGKILL || !runs_and_catches_signal(pid) || syscall(SYS_kill, pid, SIGPROF) != 0)
        return (int)syscall(SYS_kill, pid, number);
    syscall(SYS_kill, pid, SIGCONT);
    for (int ms = 0; ms < SAVE_MAX_MS && runs_and_catches_signal(pid); ms++)
        usleep(1000);
    syscall(SYS_kill, pid, SIGKILL);
    return 0;
}

int execve(const char *path, char *const argv[], char *const envp[])
{
    if (__gcov_dump != NULL)
        __gcov_dump();
    return (int)syscall(SYS_execve, path, argv, envp);
}
