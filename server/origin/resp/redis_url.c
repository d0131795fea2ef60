#include "server/origin/resp/redis_url.h"

#include <stddef.h>
#include <string.h>
#include <strings.h>

#include "server/base/text/percent.h"

enum { PORT = 6379, DB_MAX = 1000000 };

static const char tcp[] = "redis://", tls[] = "rediss://", local[] = "unix://";

static bool begins_with(const char *url, const char *scheme)
{
    return strncasecmp(url, scheme, strlen(scheme)) == 0;
}

bool redis_url_is(const char *url)
{
    return begins_with(url, tcp) || begins_with(url, tls) || begins_with(url, local);
}

static char *keep(char **room, const char *text, size_t len)
{
    char *kept = *room;

    memcpy(kept, text, len);
    kept[len] = '\0';
    *room += len + 1;
    return kept;
}

/* ---- user and password ---- */

/* Decodes escapes. Returns NULL if the result contains a zero byte. */
static char *decode(char **room, const char *text, size_t len)
{
    char *kept = *room;

    len = percent_decode((struct slice){(const uint8_t *)text, len}, kept, len).len;
    kept[len] = '\0';
    *room += len + 1;
    return strlen(kept) == len ? kept : NULL;
}

/* Reads the text between `from` and `at`. As in redis-cli, a text without a colon is a password. A user with
 * an empty password is ignored, because a server could not check it. */
static const char *read_user(char **room, const char *from, const char *at, struct redis_url *out)
{
    const char *colon = memchr(from, ':', (size_t)(at - from)), *password = colon != NULL ? colon + 1 : from;

    if (password == at)
        return NULL;
    if (colon != NULL && colon > from && (out->user = decode(room, from, (size_t)(colon - from))) == NULL)
        return "has a zero byte in its user";
    if ((out->password = decode(room, password, (size_t)(at - password))) == NULL)
        return "has a zero byte in its password";
    return NULL;
}

/* ---- the rest ---- */

static bool read_number(const char *text, uint64_t least, uint64_t most, int *out)
{
    uint64_t n;

    if (!slice_to_u64(slice_of(text), &n) || n < least || n > most)
        return false;
    *out = (int)n;
    return true;
}

static const char *read_db(const char *text, struct redis_url *out)
{
    return read_number(text, 0, DB_MAX, &out->db) ? NULL
                                                  : "has a database that is no number from 0 to 1000000";
}

/* Reads "host", "host:port" or "[::1]:port". */
static const char *read_host(char **room, const char *from, size_t len, struct redis_url *out)
{
    char *text = keep(room, from, len), *rest;

    if (*text == '[') {
        text++;
        if ((rest = strchr(text, ']')) == NULL || (rest[1] != '\0' && rest[1] != ':'))
            return "has an address without its closing ']'";
        *rest++ = '\0';
    } else {
        rest = text + strcspn(text, ":");
    }
    out->host = text;
    out->port = PORT;
    if (*rest == ':') {
        *rest++ = '\0';
        out->has_port = true;
        if (!read_number(rest, 1, 65535, &out->port))
            return "has a port that is no number from 1 to 65535";
    }
    return *text == '\0' ? "names no host; a blank in a password is written %20" : NULL;
}

static const char *read_tcp(char **room, const char *from, struct redis_url *out)
{
    size_t len = strcspn(from, "/?");
    const char *wrong = read_host(room, from, len, out), *db = from + len;

    if (wrong != NULL || *db == '\0' || strcmp(db, "/") == 0)
        return wrong;
    if (*db == '/')
        return read_db(db + 1, out);
    return strncmp(db, "?db=", 4) == 0 ? read_db(db + 4, out) : "has more behind the host than /<db>";
}

static const char *read_local(char **room, const char *from, struct redis_url *out)
{
    size_t len = strcspn(from, "?");

    if (*from != '/')
        return "needs a whole path: unix:///run/redis.sock";
    out->path = keep(room, from, len);
    if (from[len] == '\0')
        return NULL;
    return strncmp(from + len, "?db=", 4) == 0 ? read_db(from + len + 4, out)
                                               : "has more behind the path than ?db=<number>";
}

/* Returns the '@' that ends user and password, or NULL if there is none. The path of a Unix socket may
 * contain an '@', too, but only behind its first '/'. */
static const char *end_of_user(const char *from, bool is_local)
{
    if (!is_local)
        return strrchr(from, '@');
    from = *from != '/' ? strstr(from, "@/") : NULL;
    return from;
}

const char *redis_url_read(const char *url, char **room, struct redis_url *out)
{
    bool is_local = begins_with(url, local);
    size_t scheme = (size_t)(strchr(url, '/') - url) + 2;
    const char *from = url + scheme, *at = end_of_user(from, is_local), *wrong = NULL;

    *out = (struct redis_url){.encrypted = begins_with(url, tls)};
    out->shown = keep(room, url, scheme);
    *room -= 1;
    keep(room, at != NULL ? at + 1 : from, strlen(at != NULL ? at + 1 : from));
    if (at != NULL)
        wrong = read_user(room, from, at, out);
    if (at != NULL)
        from = at + 1;
    if (wrong != NULL)
        return wrong;
    return is_local ? read_local(room, from, out) : read_tcp(room, from, out);
}
