/* redis_url.h - parses the URL of a RESP origin.
 * redis://[[user]:password@]host[:port][/db]   rediss:// for the same with TLS
 * unix://[[user]:password@]/path[?db=n]
 * The colon before a password without a user is optional.
 * The password ends at the last '@', so it may contain any character unescaped. Escapes like %40 are decoded,
 * too. A '%' that does not begin an escape stands for itself. Error messages never quote a part of the URL,
 * because the password may be in the wrong place. */
#ifndef CORRAL_ORIGIN_REDIS_URL_H
#define CORRAL_ORIGIN_REDIS_URL_H

struct redis_url {
    char *user, *password; /* NULL: not given */
    char *host;            /* name or address; NULL: a Unix socket */
    char *path;
    int port, db;
    bool has_port; /* otherwise, `port` is the default */
    bool encrypted;
    char *shown; /* the URL without its user and password */
};

/* Returns true if the URL begins with redis://, rediss:// or unix://. */
bool redis_url_is(const char *url);
/* Parses the URL. The strings are written to *room, which is moved behind them. They need at most twice the
 * length of the URL and 16 bytes. Returns NULL on success, or an error like "names no host". */
const char *redis_url_read(const char *url, char **room, struct redis_url *out);

#endif
