/* spawn.c - starts and stops real servers. */
#include "tests/unit/support/spawn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/unit/support/manual_clock.h"

enum { WAIT_MS = 60000, LOOK_EVERY_MS = 5 };
enum { FIRST_PORT = 10240, PORTS_EACH = 200, RANGES = 100 };

static void nap(void)
{
    struct timespec t = {0, LOOK_EVERY_MS * 1000000L};

    nanosleep(&t, NULL);
}

bool spawn_find(const char *name, char path[SPAWN_PATH_MAX])
{
    const char *dirs = getenv("PATH");
    size_t len;

    if (strchr(name, '/') != NULL)
        return snprintf(path, SPAWN_PATH_MAX, "%s", name) < SPAWN_PATH_MAX && access(path, X_OK) == 0;
    if (dirs == NULL)
        dirs = "/usr/bin:/bin";
    for (; *dirs != '\0'; dirs += len + (dirs[len] == ':')) {
        len = strcspn(dirs, ":");
        if (snprintf(path, SPAWN_PATH_MAX, "%.*s/%s", (int)len, dirs, name) < SPAWN_PATH_MAX &&
            access(path, X_OK) == 0)
            return true;
    }
    return false;
}

const char *spawn_setting(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : otherwise;
}

bool spawn_find_corrald(char path[SPAWN_PATH_MAX])
{
    char name[SPAWN_PATH_MAX];

    return snprintf(name, sizeof name, "%s/corrald", spawn_setting("CORRAL_BIN", "bin")) < SPAWN_PATH_MAX &&
           spawn_find(name, path);
}

static struct sockaddr_in local(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

/* Takes a range of ports for this process, with the same locks as take_ports() in tests/system/helper.bash,
 * and returns its first port. */
static int take_ports(void)
{
    const char *temporary = spawn_setting("TMPDIR", "/tmp");
    char folder[SPAWN_PATH_MAX / 2], path[SPAWN_PATH_MAX];

    snprintf(folder, sizeof folder, "%s/corral-ports.%u", temporary, getuid());
    mkdir(folder, 0777);
    for (int range = getpid() % RANGES;; range = (range + 1) % RANGES) {
        int fd;

        snprintf(path, sizeof path, "%s/%d", folder, range);
        if ((fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666)) < 0)
            return 0;
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return FIRST_PORT + range * PORTS_EACH; /* the lock lasts until this process ends */
        close(fd);
    }
}

static bool is_free(int port)
{
    struct sockaddr_in at = local(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is = fd >= 0 && bind(fd, (struct sockaddr *)&at, sizeof at) == 0;

    close(fd);
    return is;
}

int spawn_free_port(void)
{
    static int first, given;

    if (first == 0 && (first = take_ports()) == 0)
        return 0;
    for (int tries = 0; tries < PORTS_EACH; tries++) {
        int port = first + given++ % PORTS_EACH;

        if (is_free(port))
            return port;
    }
    return 0;
}

int spawn_connect(int port)
{
    struct sockaddr_in to = local(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int on = 1;

    if (fd < 0)
        return -1;
    if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        return fd;
    }
    close(fd);
    return -1;
}

/* Adds the option self-check to a command line of corrald. */
static char *const *with_self_check(char *const argv[])
{
    const char *name = strrchr(argv[0], '/');
    size_t len = 0;
    char **more;

    if (name == NULL || strcmp(name, "/corrald") != 0)
        return argv;
    while (argv[len] != NULL)
        len++;
    if ((more = calloc(len + 3, sizeof *more)) == NULL)
        _exit(127);
    memcpy(more, argv, len * sizeof *more);
    more[len] = "--self-check";
    more[len + 1] = "yes";
    return more;
}

static void become(char *const argv[], const char *log, pid_t parent)
{
    int fd = open(log, O_WRONLY | O_CREAT | O_APPEND, 0600);

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent)
        _exit(127);
    dup2(fd, STDOUT_FILENO);
    dup2(fd, STDERR_FILENO);
    execv(argv[0], with_self_check(argv));
    _exit(127);
}

static bool wait_until_it_listens(struct spawned *server)
{
    for (int waited = 0; waited < WAIT_MS; waited += LOOK_EVERY_MS) {
        int fd = spawn_connect(server->port);

        if (fd >= 0) {
            close(fd);
            return true;
        }
        if (waitpid(server->pid, NULL, WNOHANG) == server->pid) {
            server->pid = 0;
            return false;
        }
        nap();
    }
    return false;
}

bool spawn_start(struct spawned *server, char *const argv[], int port, const char *log)
{
    pid_t parent = getpid();

    manual_clock_run();
    server->port = port;
    server->pid = fork();
    if (server->pid == 0)
        become(argv, log, parent);
    if (server->pid < 0) {
        server->pid = 0;
        return false;
    }
    if (wait_until_it_listens(server))
        return true;
    spawn_stop(server);
    return false;
}

void spawn_server(struct spawned *server, char *argv[], size_t port_at, const char *log)
{
    char port[16];

    argv[port_at] = port;
    for (int tries = 0; tries < 5; tries++) { /* another program may take the port before the server does */
        int number = spawn_free_port();

        snprintf(port, sizeof port, "%d", number);
        if (spawn_start(server, argv, number, log))
            return;
    }
    fail_msg("%s does not start, see %s", argv[0], log);
}

int spawn_stop(struct spawned *server)
{
    pid_t pid = server->pid;
    int status;

    server->pid = 0;
    if (pid <= 0)
        return 0;
    manual_clock_run();
    kill(pid, SIGTERM);
    for (int waited = 0; waited < WAIT_MS; waited += LOOK_EVERY_MS) {
        if (waitpid(pid, &status, WNOHANG) == pid)
            return status;
        nap();
    }
    kill(pid, SIGKILL);
    waitpid(pid, &status, 0);
    return -1;
}

bool spawn_send(int fd, const void *data, size_t len)
{
    const char *at = data;

    while (len > 0) {
        ssize_t n = send(fd, at, len, MSG_NOSIGNAL);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        at += n;
        len -= (size_t)n;
    }
    return true;
}

ssize_t spawn_receive(int fd, void *data, size_t max)
{
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    ssize_t n;

    do {
        n = poll(&ready, 1, WAIT_MS);
    } while (n < 0 && errno == EINTR);
    if (n == 0)
        errno = ETIMEDOUT;
    if (n <= 0)
        return -1;
    do {
        n = recv(fd, data, max, 0);
    } while (n < 0 && errno == EINTR);
    return n < 0 ? 0 : n; /* a reset ends the connection, too */
}
