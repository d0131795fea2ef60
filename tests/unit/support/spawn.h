/* spawn.h - finds real servers, starts them on a free port, and connects to them.
 *
 * No server runs longer than its test: servers end with their parent process, and are stopped by their pid.
 */
#ifndef CORRAL_TESTS_SPAWN_H
#define CORRAL_TESTS_SPAWN_H

#include <stddef.h>
#include <sys/types.h>

enum { SPAWN_PATH_MAX = 4096 };

struct spawned {
    pid_t pid; /* 0: not running */
    int port;
};

/* Finds a program. If `name` contains a slash, it is the path, otherwise PATH is searched. */
bool spawn_find(const char *name, char path[SPAWN_PATH_MAX]);

/* Finds corrald in the folder CORRAL_BIN (by default bin). */
bool spawn_find_corrald(char path[SPAWN_PATH_MAX]);
/* Returns the value of this environment variable, or `otherwise` if it is not set or empty. */
const char *spawn_setting(const char *name, const char *otherwise);

/* Returns a free TCP port of 127.0.0.1. No other test gets it while this process runs. */
int spawn_free_port(void);

/* Starts argv[0], and waits until `port` accepts connections. Its output is appended to the file `log`.
 * Returns false if it ends before that or takes longer than a minute. Then it is not running. */
bool spawn_start(struct spawned *server, char *const argv[], int port, const char *log);

/* Starts a server at a free port, and sets argv[port_at] to its number. The test fails if this is not
 * possible.
 */
void spawn_server(struct spawned *server, char *argv[], size_t port_at, const char *log);

/* Sends SIGTERM and waits, and sends SIGKILL after a minute. Returns the status of waitpid(), -1 if the
 * server had to be killed, or 0 if it was not running. */
int spawn_stop(struct spawned *server);

/* Returns a blocking TCP connection to 127.0.0.1, or -1 if no server accepts it. */
int spawn_connect(int port);

/* Returns false if the connection breaks. */
bool spawn_send(int fd, const void *data, size_t len);

/* Waits up to a minute for some bytes. Returns 0 if the other side has closed the connection, and -1 if
 * nothing has arrived. */
ssize_t spawn_receive(int fd, void *data, size_t max);

#endif
