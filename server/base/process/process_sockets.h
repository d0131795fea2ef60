/* process_sockets.h - finds out in /proc which ports and Unix sockets a process has. */
#ifndef CORRAL_PROCESS_SOCKETS_H
#define CORRAL_PROCESS_SOCKETS_H

#include <sys/types.h>

/* Returns true if the process has a TCP or UDP socket with this port of its own, and this port at the other
 * end. If `own` is 0, any port counts. If `other` is 0, the socket listens. If `pid` is 0, any process of the
 * same network counts. Also returns true if this process has no right to see what the other one has open, but
 * some process has such a socket. */
bool process_has_port(pid_t pid, unsigned own, unsigned other);
/* Returns true if the process listens on this Unix socket. `pid` is as above. */
bool process_has_unix_socket(pid_t pid, const char *path);

#endif
