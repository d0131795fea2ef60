#include "server/check_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/base/process/pidfile.h"
#include "server/base/process/process_sockets.h"
#include "server/options/announce.h"

enum { PORT_MAX = 65535, FIRST_FOR_ALL = 1024 /* only root may use the ports below */ };

/* ---- the pid file ---- */

/* An old pid file stays as it is, because a file system without locks does not show whether its process still
 * runs. */
static bool may_write_pidfile(const struct options *o, char *err, size_t err_len)
{
    struct pidfile pidfile;
    char text[PIDFILE_TEXT];

    if (o->pidfile[0] == '\0')
        return true;
    switch (pidfile_try(&pidfile, o->pidfile, text)) {
    case PIDFILE_OURS:
        if (text[0] == '\0') {
            pidfile_remove(&pidfile);
        } else {
            close(pidfile.fd);
            free(pidfile.path);
        }
        return true;
    case PIDFILE_THEIRS:
        if (o->replaces == 0 || strtol(text, NULL, 10) == o->replaces)
            return true;
        break;
    case PIDFILE_FAILED: break;
    }
    return pidfile_claim(&pidfile, o->pidfile, err, err_len);
}

/* ---- ports ---- */

enum { PORTS = 10 };

static bool is_wanted(int *const ports[PORTS], int port)
{
    for (unsigned i = 0; i < PORTS; i++) {
        if (*ports[i] == port)
            return true;
    }
    return false;
}

/* Finds a free port that needs the same rights. */
static int find_other(int *const ports[PORTS], int port)
{
    int first = port < FIRST_FOR_ALL ? 1 : FIRST_FOR_ALL;
    int count = port < FIRST_FOR_ALL ? FIRST_FOR_ALL - 1 : PORT_MAX + 1 - FIRST_FOR_ALL;

    for (int i = 1; i < count; i++) {
        int other = first + (port - first + i) % count;

        if (!is_wanted(ports, other) && !process_has_port(0, (unsigned)other, 0))
            return other;
    }
    return port;
}

/* Returns true if an earlier option has the same port. */
static bool is_repeated(const int before[PORTS], unsigned i)
{
    for (unsigned j = 0; j < i; j++) {
        if (before[j] == before[i])
            return true;
    }
    return false;
}

/* The ports are in the order in which the server opens them. If two options have the same port, the second
 * one keeps it, so that the server refuses it. */
static void leave_ports(struct options *o)
{
    int *const ports[PORTS] = {&o->cluster_port,      &o->port,
                               &o->memcache_port,     &o->tls_port,
                               &o->memcache_tls_port, &o->cluster_client_port,
                               &o->cluster_link_port, &o->http_port,
                               &o->sentinel_port,     &o->sentinel_replica_port};
    int before[PORTS];

    o->sentinel_replica_port = announce_replica_port(o);
    if (o->cluster_enabled) {
        o->cluster_link_port = announce_link_port(o);
        o->cluster_client_port = announce_client_port(o);
    } else {
        o->cluster_port = o->cluster_link_port = o->cluster_client_port = 0;
    }
    for (unsigned i = 0; i < PORTS; i++)
        before[i] = *ports[i];
    for (unsigned i = 0; i < PORTS; i++) {
        if (before[i] == 0 || is_repeated(before, i) ||
            !process_has_port(o->replaces, (unsigned)before[i], 0))
            continue;
        if (o->replaces == 0)
            printf("port %d is in use, which is right if a node runs with this configuration\n", before[i]);
        *ports[i] = find_other(ports, before[i]);
    }
    if (o->sentinel_replica_port == 0) /* the node must not open it */
        o->sentinel_replica_port = o->port != 0 ? o->port : o->tls_port;
}

/* Chooses another name in the same folder, with the same length. */
static void leave_socket(const struct options *o, char *path)
{
    struct stat st;

    if (path[0] == '\0' || !process_has_unix_socket(o->replaces, path))
        return;
    for (char last = 'a'; last <= 'z' && lstat(path, &st) == 0; last++)
        path[strlen(path) - 1] = last;
}

/* ---- memory ---- */

/* With vm.overcommit_memory=2, the system has no room for the reserved memory of a second node. */
static bool is_memory_counted(void)
{
    FILE *file = fopen("/proc/sys/vm/overcommit_memory", "re");
    bool is = file != NULL && fgetc(file) == '2';

    if (file != NULL)
        fclose(file);
    return is;
}

bool check_config_prepare(struct options *o, char *err, size_t err_len)
{
    enum { ENOUGH = 64 << 20 };

    if (!may_write_pidfile(o, err, err_len))
        return false;
    leave_ports(o);
    leave_socket(o, o->unixsocket);
    leave_socket(o, o->memcache_unixsocket);
    if (is_memory_counted() && (o->maxmemory > ENOUGH || o->maxmemory == 0))
        o->maxmemory = ENOUGH;
    return true;
}
