#include "server/origin/http/http_url.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "protocol/hex.h"
#include "server/base/text/percent.h"

static const char place[] = "{key}";

/* ---- the parts of a URL ---- */

/* The part behind "://": [user[:password]@]host[:port] */
struct authority {
    const char *from, *host, *end;
};

static struct authority authority_of(const char *url)
{
    const char *from = strstr(url, "://") + 3, *end = from + strcspn(from, "/?#");
    const char *at = memrchr(from, '@', (size_t)(end - from));

    return (struct authority){.from = from, .host = at != NULL ? at + 1 : from, .end = end};
}

/* Returns true if the port is missing, a number, or {key}. */
static bool has_good_port(const struct authority *a)
{
    const char *bracket = memchr(a->host, ']', (size_t)(a->end - a->host));
    const char *from = bracket != NULL ? bracket : a->host,
               *colon = memchr(from, ':', (size_t)(a->end - from));

    return colon == NULL || colon + 1 + strspn(colon + 1, "0123456789") == a->end ||
           strncmp(colon + 1, place, sizeof place - 1) == 0;
}

const char *http_url_wrong(const char *url)
{
    struct authority a = authority_of(url);

    if (a.host == a.end || *a.host == ':')
        return "names no host";
    if (a.host > a.from && memchr(a.from, '@', (size_t)(a.host - 1 - a.from)) != NULL)
        return "has more than one '@' before the host: in a password it is written %40";
    if (!has_good_port(&a))
        return "has a port that is no number; in a password '/', '?' and '#' are written %2F, %3F and %23";
    return NULL;
}

bool http_url_has_password(const char *url)
{
    struct authority a = authority_of(url);

    return a.host > a.from;
}

size_t http_url_show(const char *url, char *to)
{
    struct authority a = authority_of(url);
    size_t scheme = (size_t)(a.from - url), rest = strcspn(a.host, "?#");

    memcpy(to, url, scheme);
    memcpy(to + scheme, a.host, rest);
    strcpy(to + scheme + rest, a.host[rest] == '\0' ? "" : a.host[rest] == '?' ? "?..." : "#...");
    return strlen(to);
}

bool http_url_name(const char *url, char name[HTTP_NAME_MAX], int *port)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._";
    struct authority a = authority_of(url);
    size_t len = strspn(a.host, letters);
    struct in_addr address;

    if (len == 0 || len >= HTTP_NAME_MAX || (a.host + len != a.end && a.host[len] != ':') ||
        strstr(a.host, place) < a.end)
        return false;
    memcpy(name, a.host, len);
    name[len] = '\0';
    *port = a.end > a.host + len + 1 ? atoi(a.host + len + 1) : strncasecmp(url, "https", 5) == 0 ? 443 : 80;
    return inet_pton(AF_INET, name, &address) != 1;
}

/* ---- escaping ---- */

/* ---- "." and ".." ---- */

/* Decodes an escape at the end of the text. Returns the new length, or 0 if there is none. Two bytes that
 * begin with C0 or C1 are invalid in UTF-8, but some decoders accept them as an ASCII character. */
static size_t decode_end(uint8_t *text, size_t len)
{
    uint8_t *end = text + len;

    if (len >= 3 && end[-3] == '%' && hex_read(end - 2, 2) >= 0) {
        end[-3] = (uint8_t)hex_read(end - 2, 2);
        return len - 2;
    }
    if (len >= 2 && (end[-2] & 0xfe) == 0xc0 && (end[-1] & 0xc0) == 0x80) {
        end[-2] = (uint8_t)((end[-2] & 1) << 6 | (end[-1] & 0x3f));
        return len - 1;
    }
    return 0;
}

/* Decodes the text in place until no escape is left, and returns its length. One pass is enough, because an
 * escape that is completed by a decoded byte always ends with this byte. */
static size_t decode_fully(uint8_t *text, size_t len)
{
    size_t n = 0, fewer;

    for (size_t i = 0; i < len; i++) {
        text[n++] = text[i];
        while ((fewer = decode_end(text, n)) > 0)
            n = fewer;
    }
    return n;
}

static bool is_slash(uint8_t c)
{
    return c == '/' || c == '\\';
}

/* Returns true for characters that end the name of a segment for some servers. For these servers, "..;x"
 * means "..". */
static bool ends_name(uint8_t c)
{
    return c == ';' || c == '?' || c == '#' || c == '\0';
}

static bool has_dots(const uint8_t *path, size_t len)
{
    for (size_t i = 0, from = 0; i <= len; i++) {
        size_t dots = from;

        if (i < len && !is_slash(path[i]))
            continue;
        while (dots < i && path[dots] == '.')
            dots++;
        if ((dots - from == 1 || dots - from == 2) && (dots == i || ends_name(path[dots])))
            return true;
        from = i + 1;
    }
    return false;
}

/* ---- creating the URL ---- */

/* The escaped key stands between `from` and `to` in the path of a URL. Returns true if it makes one of its
 * segments "." or "..". `scratch` must be as large as the URL. */
static bool leads_out(const char *from, const char *to, uint8_t *scratch)
{
    size_t len;

    while (from[-1] != '/')
        from--;
    len = (size_t)(to - from) + strcspn(to, "/?#");
    memcpy(scratch, from, len);
    return has_dots(scratch, decode_fully(scratch, len));
}

/* Returns false if a character has to be escaped, because it could end the host name. */
static bool fits_host(struct slice key)
{
    for (size_t i = 0; i < key.len; i++) {
        if (!percent_is_unreserved(key.data[i]))
            return false;
    }
    return true;
}

static const char *refusal(const char *url, const char *from, const char *to, struct slice key,
                           uint8_t *scratch)
{
    const char *path = authority_of(url).end, *query = path + strcspn(path, "?#");

    if (from < path)
        return fits_host(key) ? NULL : "the key cannot be part of a host's name";
    if (from <= query && leads_out(from, to, scratch))
        return "a part of the key is '.' or '..', which could lead out of this url";
    return NULL;
}

char *http_url_new(const char *url, struct slice key, const char **why)
{
    const char *at = strstr(url, place);
    size_t before = (size_t)(at - url), room = strlen(url) + 3 * key.len + 1;
    char *made = malloc(2 * room), *end;

    *why = NULL;
    if (made == NULL)
        return NULL;
    memcpy(made, url, before);
    end = made + before + percent_encode(key, made + before);
    strcpy(end, at + sizeof place - 1);
    *why = refusal(made, made + before, end, key, (uint8_t *)made + room);
    if (*why != NULL) {
        free(made);
        made = NULL;
    }
    return made;
}

const char *http_url_refuses(const char *url, struct slice key)
{
    const char *why;

    free(http_url_new(url, key, &why));
    return why;
}
