/* net.h - connects to the server under test, logs in, and sends bytes. */
#ifndef CORRAL_BENCH_LOAD_NET_H
#define CORRAL_BENCH_LOAD_NET_H

#include <stddef.h>
#include <stdint.h>

struct server_address {
    const char *host;
    const char *port;
    const char *unix_path; /* used instead of host and port if it is not NULL */
    const char *password;  /* NULL: do not log in */
    const char *user;      /* NULL: the default user */
    bool memcache;         /* log in with memcached's protocol instead of RESP */
};

/* Returns a connected, non-blocking socket without Nagle's algorithm, which is already logged in. Returns -1
 * on errors, with a message in `why` that names the server. The timeout is five seconds. */
int net_connect(const struct server_address *to, char *why, size_t why_size);

/* Sends a short request, and reads until the answer ends with `end`, or is a line that begins with ERROR.
 * Returns false if there is no such answer within ten seconds. `answer` then contains the bytes that have
 * arrived. */
bool net_ask(int fd, const char *request, const char *end, char *answer, size_t size);

/* Bytes that could not be sent because the socket was full. */
struct net_unsent {
    uint8_t *data; /* NULL: none */
    size_t at, len;
};

/* NET_WAITS: the socket is full, or has no bytes. NET_LOST: errno has the reason. */
enum net_status { NET_OK, NET_WAITS, NET_LOST };

/* Sends bytes. `unsent` must be empty, and gets a copy of those for which the socket has no room. Call
 * net_flush() when the socket is writable. */
enum net_status net_send(int fd, struct net_unsent *unsent, const uint8_t *data, size_t len);
enum net_status net_flush(int fd, struct net_unsent *unsent);
/* Returns true if the last call has failed only because the socket was not ready. */
bool net_would_block(void);

#endif
