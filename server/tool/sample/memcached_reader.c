#include "server/tool/sample/memcached_reader.h"

#include <fcntl.h>
#include <poll.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/clock.h"
#include "server/base/text/percent.h"
#include "server/pack/pack.h"
#include "server/tool/import/must.h"
#include "server/traffic/watch_events.h"

enum {
    LINE_BYTES = 2048,
    BUSY_MAX_MS = 10 * 1000, /* the server's crawler also runs by itself, to remove expired items */
    BUSY_PAUSE_MS = 100,
    LISTED_KEYS_MAX = 2000000, /* the whole list of a large server would take too long */
    /* memcached 1.6.19 to 1.6.25 can crash if the client disconnects just as the list ends. So the list of a
     * server with fewer items is always read to its end. */
    WHOLE_LIST_ITEMS = 500000,
};

/* ---- connections ---- */

struct connection {
    struct node node;
    FILE *in;
    char line[LINE_BYTES]; /* the last one, without its line break */
    bool is_broken;
};

static void open_connection(struct connection *c, struct node address)
{
    *c = (struct connection){.node = address};
    c->node.link = NULL;
    c->node.password = NULL; /* it would be sent in the protocol of Redis */
    c->is_broken = !try_link(&c->node);
    if (!c->is_broken)
        c->in = must_have(fdopen(fcntl(c->node.link->fd, F_DUPFD_CLOEXEC, 0), "r"));
}

static void close_connection(struct connection *c)
{
    if (c->in != NULL)
        fclose(c->in);
    redisFree(c->node.link);
}

static bool send_line(int fd, const char *request)
{
    char line[LINE_BYTES];
    int len = snprintf(line, sizeof line, "%s\r\n", request);

    CHECK(strpbrk(request, "\r\n") == NULL && len < LINE_BYTES);
    return send(fd, line, (size_t)len, MSG_NOSIGNAL) == len;
}

static bool read_line(struct connection *c)
{
    c->is_broken = c->is_broken || fgets(c->line, sizeof c->line, c->in) == NULL;
    c->line[c->is_broken ? 0 : strcspn(c->line, "\r\n")] = '\0';
    return !c->is_broken;
}

/* Sends a request, and reads the first line of its reply. */
__attribute__((format(printf, 2, 3))) static void request(struct connection *c, const char *format, ...)
{
    char text[LINE_BYTES / 2];
    va_list values;

    va_start(values, format);
    vsnprintf(text, sizeof text, format, values);
    va_end(values);
    c->is_broken = c->is_broken || !send_line(fileno(c->in), text);
    read_line(c);
}

static bool line_begins(const struct connection *c, const char *text)
{
    return strncmp(c->line, text, strlen(text)) == 0;
}

/* Returns the number behind this label, or 0 if there is none or it is negative. */
static uint64_t number_after(const char *line, const char *label)
{
    const char *at = strstr(line, label);

    return at != NULL && at[strlen(label)] != '-' ? strtoull(at + strlen(label), NULL, 10) : 0;
}

bool memcached_answers(struct node address)
{
    struct connection c;

    open_connection(&c, address);
    request(&c, "version");
    close_connection(&c);
    return line_begins(&c, "VERSION ");
}

bool memcached_stats(struct node *node, char text[MEMCACHED_STATS_MAX])
{
    size_t len = 0;
    ssize_t got = send_line(node->link->fd, "stats");
    char *to = text;

    text[0] = '\0';
    while (got > 0 && strstr(text, "END\r\n") == NULL && strstr(text, "ERROR") == NULL) {
        got = read(node->link->fd, text + len, MEMCACHED_STATS_MAX - 1 - len);
        len += got > 0 ? (size_t)got : 0;
        text[len] = '\0';
    }
    if (strstr(text, "END\r\n") == NULL) {
        text[strcspn(text, "\r\n")] = '\0';
        return false;
    }
    for (const char *at = text; *at != '\0'; at++) {
        at += strncmp(at, "STAT ", 5) == 0 && at[5] != '\0' ? 5 : 0;
        *to++ = *at == ' ' ? ':' : *at;
    }
    *to = '\0';
    return true;
}

/* ---- the list of keys ---- */

struct listed_key {
    uint8_t name[WATCH_KEY_MAX];
    size_t len;
    uint32_t value_len; /* may be off by a few bytes */
    uint64_t expires;   /* by the server's clock, or 0 */
    bool was_fetched;
};

struct sampling {
    struct connection server;
    uint64_t now, items; /* as the server reports them */
    bool has_meta;       /* it knows the commands mg and md */
    bool keeps_cas;      /* it knows their flag E */
    struct listed_key *keys;
    unsigned len, most;
};

static void read_listed(const char *line, struct listed_key *key)
{
    enum { ITEM_BYTES = 59 }; /* the header, the CAS number, and the ends of key and value */
    const char *name = line + strlen("key=");
    uint64_t size = number_after(line, " size=");

    key->len =
        percent_decode((struct slice){(const uint8_t *)name, strcspn(name, " ")}, key->name, sizeof key->name)
            .len;
    key->value_len = size > ITEM_BYTES + key->len ? (uint32_t)(size - ITEM_BYTES - key->len) : 0;
    key->expires = number_after(line, " exp=");
    key->was_fetched = strstr(line, " fetch=yes") != NULL;
}

/* Reads the first line that is a key, the end or an error. */
static void begin_list(struct connection *c, const char *order)
{
    int64_t until_ms = clock_steady().ms + BUSY_MAX_MS;

    for (;;) {
        request(c, "lru_crawler metadump %s", order);
        if (strcmp(c->line, "OK") == 0) /* since memcached 1.6.43 */
            read_line(c);
        if ((!line_begins(c, "BUSY") && !line_begins(c, "ERROR locked")) || clock_steady().ms > until_ms)
            return;
        poll(NULL, 0, BUSY_PAUSE_MS);
    }
}

/* Keeps a sample in a random order, in which each of these lines has the same chance (reservoir sampling). */
static void choose_keys(struct sampling *s, struct connection *c, unsigned lines)
{
    for (unsigned seen = 0; seen < lines && line_begins(c, "key="); seen++, read_line(c)) {
        unsigned place = (unsigned)random() % (seen + 1);

        if (s->len < s->most)
            s->keys[s->len++] = s->keys[place];
        if (place < s->most)
            read_listed(c->line, &s->keys[place]);
    }
}

/* The order of the hash table is random, so the beginning of a list in this order is a fair sample. Servers
 * before 1.6.9 list their keys only by size and age. The list needs a connection of its own, because only
 * closing it ends the list early. */
static bool list_keys(struct sampling *s, char why[VALUE_MAX])
{
    unsigned lines = s->items > WHOLE_LIST_ITEMS ? s->most : LISTED_KEYS_MAX;
    struct connection c;
    bool ok;

    open_connection(&c, s->server.node);
    begin_list(&c, "hash");
    if (line_begins(&c, "BADCLASS")) {
        begin_list(&c, "all");
        lines = LISTED_KEYS_MAX;
    }
    choose_keys(s, &c, lines);
    close_connection(&c);
    ok = line_begins(&c, "key=") || line_begins(&c, "END") || line_begins(&c, "NOTSTARTED");
    if (!ok)
        snprintf(why, VALUE_MAX, "lru_crawler metadump: %.300s", c.is_broken ? "no answer" : c.line);
    return ok;
}

/* ---- single items. These functions return false if there is no item to visit ---- */

static bool is_one_word(const struct listed_key *key)
{
    for (size_t i = 0; i < key->len; i++)
        if (key->name[i] <= ' ' || key->name[i] == 0x7f)
            return false;
    return key->len > 0;
}

/* Writes the key as a meta command takes it. Returns false if it is too long for that. */
static bool spell_key(const struct listed_key *key, char text[LINE_BYTES / 4])
{
    if (is_one_word(key)) {
        snprintf(text, LINE_BYTES / 4, "%.*s", (int)key->len, key->name);
        return true;
    }
    sodium_bin2base64(text, LINE_BYTES / 4, key->name, key->len, sodium_base64_VARIANT_ORIGINAL);
    if (key->len == 0 || strlen(text) > WATCH_KEY_MAX)
        return false;
    strcat(text, " b");
    return true;
}

/* The value is valid until the next call. */
static void read_value(struct connection *c, struct memcached_item *item)
{
    static uint8_t bytes[PACK_VALUE_MAX + 2];

    for (size_t left = (size_t)item->value_len + 2, got; left > 0 && !c->is_broken; left -= got)
        c->is_broken = (got = fread(bytes, 1, left < sizeof bytes ? left : sizeof bytes, c->in)) == 0;
    item->value = (struct slice){bytes, item->value_len <= PACK_VALUE_MAX ? item->value_len : 0};
}

static bool read_with_mg(struct sampling *s, const char *name, struct memcached_item *item)
{
    struct connection *c = &s->server;
    unsigned long long cas;

    request(c, "mg %s u s t c v", name);
    if (!line_begins(c, "VA "))
        return false;
    item->value_len = (uint32_t)number_after(c->line, " s");
    item->ttl_s = (uint32_t)number_after(c->line, " t");
    read_value(c, item);
    if (strstr(c->line, " W") == NULL)
        return true;
    cas = number_after(c->line, " c");
    if (s->keeps_cas)
        request(c, "md %s I C%llu E%llu", name, cas, cas);
    else
        request(c, "md %s I C%llu", name, cas);
    return false;
}

static bool read_with_get(struct connection *c, const struct listed_key *key, struct memcached_item *item)
{
    request(c, "get %.*s", (int)key->len, key->name);
    if (!line_begins(c, "VALUE "))
        return false;
    item->value_len = (uint32_t)number_after(strrchr(c->line, ' '), " ");
    read_value(c, item);
    return read_line(c); /* END */
}

/* `mg` can read an item without moving it in the LRU. But if the item is stale, its first reader is chosen to
 * reload it. Giving this duty back changes the CAS number, unless the server knows the flag E. So an older
 * server gets a plain `get` for items that a client has read, and whose CAS number it may know. */
static bool read_item(struct sampling *s, const struct listed_key *key, struct memcached_item *item)
{
    char name[LINE_BYTES / 4];

    *item = (struct memcached_item){.key = {key->name, key->len}, .value_len = key->value_len};
    if (key->expires > 0)
        item->ttl_s = key->expires > s->now ? (uint32_t)(key->expires - s->now) : 1;
    if (key->value_len > PACK_VALUE_MAX)
        return true;
    if (s->has_meta && (s->keeps_cas || !key->was_fetched))
        return !spell_key(key, name) || read_with_mg(s, name, item);
    return key->value_len < PACK_VALUE_MIN || !is_one_word(key) || read_with_get(&s->server, key, item);
}

/* ---- a sample ---- */

static bool explore(struct sampling *s, char why[VALUE_MAX])
{
    char text[MEMCACHED_STATS_MAX] = "", version[VALUE_MAX];
    const redisReply stats = {.str = text};

    if (s->server.is_broken || !memcached_stats(&s->server.node, text)) {
        snprintf(why, VALUE_MAX, "stats: %.300s", text[0] != '\0' ? text : "no answer");
        return false;
    }
    s->now = (uint64_t)figure(&stats, "time");
    s->items = (uint64_t)figure(&stats, "curr_items");
    field(&stats, "version", version);
    if (strverscmp(version, "1.6.10") < 0) /* the meta commands were experimental, and had other replies */
        return true;
    request(&s->server, "mn");
    s->has_meta = line_begins(&s->server, "MN");
    if (s->has_meta) {
        request(&s->server, "mg corral-probe u E1");
        s->keeps_cas = strstr(s->server.line, "ERROR") == NULL;
    }
    return true;
}

bool memcached_sample(struct node address, unsigned most, memcached_visitor *visit, void *arg,
                      char why[VALUE_MAX])
{
    struct sampling s = {.keys = must_have(calloc(most + 1, sizeof *s.keys)), .most = most};
    struct memcached_item item;
    bool ok;

    open_connection(&s.server, address);
    ok = explore(&s, why) && list_keys(&s, why);
    for (unsigned i = 0; ok && i < s.len; i++) {
        bool exists = read_item(&s, &s.keys[i], &item);

        if (s.server.is_broken) {
            snprintf(why, VALUE_MAX, "the connection broke");
            ok = false;
        } else if (exists && !visit(arg, &item)) {
            break;
        }
    }
    close_connection(&s.server);
    free(s.keys);
    return ok;
}
