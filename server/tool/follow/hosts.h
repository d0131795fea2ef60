/* hosts.h - the database servers that the URL of a connection names. */
#ifndef CORRAL_FOLLOW_HOSTS_H
#define CORRAL_FOLLOW_HOSTS_H

#include "server/tool/follow/postgres.h"

enum { HOSTS_MAX = 64, HOST_WORD_MAX = 256 };

/* libpq calls these host, hostaddr and port. `name` or `ip` may be "". */
struct host {
    char name[HOST_WORD_MAX], ip[HOST_WORD_MAX], port[HOST_WORD_MAX];
};

struct hosts {
    struct host all[HOSTS_MAX];
    unsigned len;
};

/* Reads the hosts that this connection was begun with. It need not have succeeded. */
void hosts_read(PGconn *conn, struct hosts *hosts);
/* Reads all hosts of the URL, or else of PGHOST or a service file. */
void hosts_of_url(const char *url, struct hosts *hosts);
/* Returns the host that the connection uses, or is trying at the moment. */
struct host host_in_use(PGconn *conn);
bool host_equals(const struct host *a, const struct host *b);
/* Returns true if the host has only a name that must be looked up, and no address or Unix socket. */
bool host_needs_lookup(const struct host *host);

/* Replaces each name by one entry for each of its addresses, and leaves out the `unwanted` one. */
void hosts_remove(struct hosts *hosts, const struct host *unwanted);

#endif
