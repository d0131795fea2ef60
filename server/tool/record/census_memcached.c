/* census_memcached.c - draws the keys of a census at memcached. The order of its hash table is random, so the
 * beginning of a dump in this order is a fair sample, and the server does not have to list all keys.
 *
 * `mg` can read an item without moving it in the LRU. But if the item is stale, its first reader is chosen to
 * reload it. Giving this duty back changes the CAS number, unless the server knows the flag E. So older
 * servers get a plain `get`, and only for items that the application has read, too. */
#include <fcntl.h>
#include <sodium.h>
#include <stdlib.h>

#include "server/pack/pack.h"
#include "server/tool/import/must.h"
#include "server/tool/record/record_census.h"

enum { LINE_BYTES = 2048 };

struct listed_key {
    uint8_t name[WATCH_KEY_MAX];
    size_t len;
    uint32_t value_len; /* may be off by a few bytes */
    uint64_t expires;   /* by the server's clock, or 0 */
    bool was_fetched;
};

static FILE *replies_of(const struct node *node)
{
    return must_have(fdopen(fcntl(node->link->fd, F_DUPFD_CLOEXEC, 0), "r"));
}

/* Returns the number behind this label, or 0 if there is none or it is negative. */
static uint64_t number_after(const char *line, const char *label)
{
    const char *at = strstr(line, label);

    return at != NULL && at[strlen(label)] != '-' ? strtoull(at + strlen(label), NULL, 10) : 0;
}

static void read_listed(const char *line, struct listed_key *key)
{
    enum { ITEM_BYTES = 59 }; /* the header, the CAS number, and the ends of key and value */
    const char *name = line + strlen("key=");
    uint64_t size = number_after(line, " size=");

    key->len = watch_decode_key((struct slice){(const uint8_t *)name, strcspn(name, " ")}, key->name).len;
    key->value_len = size > ITEM_BYTES + key->len ? (uint32_t)(size - ITEM_BYTES - key->len) : 0;
    key->expires = number_after(line, " exp=");
    key->was_fetched = strstr(line, " fetch=yes") != NULL;
}

/* This needs a connection of its own, because only closing it ends the dump. */
static unsigned list_keys(struct node node, struct listed_key *keys, unsigned most)
{
    char line[LINE_BYTES];
    unsigned n = 0;
    FILE *in;

    node.link = NULL;
    if (try_link(&node)) {
        in = replies_of(&node);
        dprintf(fileno(in), "lru_crawler metadump hash\r\n");
        for (unsigned lines = 0; n < most && fgets(line, sizeof line, in) != NULL; lines++) {
            if (lines == 0 && strcmp(line, "OK\r\n") == 0)
                continue;
            if (strncmp(line, "key=", 4) != 0)
                break;
            read_listed(line, &keys[n++]);
        }
        fclose(in);
    }
    redisFree(node.link);
    return n;
}

static bool can_keep_cas(FILE *in)
{
    char line[LINE_BYTES];

    dprintf(fileno(in), "mg corral-census-probe u E1\r\n");
    return fgets(line, sizeof line, in) != NULL && strstr(line, "ERROR") == NULL;
}

static uint64_t server_time(FILE *in)
{
    char line[LINE_BYTES];
    uint64_t now = 0;

    dprintf(fileno(in), "stats\r\n");
    while (fgets(line, sizeof line, in) != NULL && strncmp(line, "STAT ", 5) == 0)
        now += number_after(line, "STAT time ");
    return now;
}

/* ---- single keys. Requests return false if the connection is unusable ---- */

/* The value is valid until the next call. One that is too long for compression is skipped. */
static bool read_value(FILE *in, uint32_t len, struct slice *value)
{
    static uint8_t bytes[PACK_VALUE_MAX + 2];

    for (size_t left = (size_t)len + 2, got; left > 0; left -= got)
        if ((got = fread(bytes, 1, left < sizeof bytes ? left : sizeof bytes, in)) == 0)
            return false;
    *value = (struct slice){bytes, len <= PACK_VALUE_MAX ? len : 0};
    return true;
}

static bool return_token(FILE *in, const char *name, unsigned long long cas)
{
    char line[LINE_BYTES];

    dprintf(fileno(in), "md %s b I C%llu E%llu\r\n", name, cas, cas);
    return fgets(line, sizeof line, in) != NULL;
}

static bool count_with_mg(struct census *census, FILE *in, const struct listed_key *key)
{
    char name[sodium_base64_ENCODED_LEN(WATCH_KEY_MAX, sodium_base64_VARIANT_ORIGINAL)], line[LINE_BYTES];
    struct traffic_event item = {.op = TRAFFIC_SET, .key = {key->name, key->len}};
    uint32_t len;

    sodium_bin2base64(name, sizeof name, key->name, key->len, sodium_base64_VARIANT_ORIGINAL);
    dprintf(fileno(in), "mg %s b u s t c%s\r\n", name, key->value_len > PACK_VALUE_MAX ? "" : " v");
    if (fgets(line, sizeof line, in) == NULL)
        return false;
    if (strncmp(line, "VA ", 3) != 0 && strncmp(line, "HD ", 3) != 0)
        return true; /* the key is gone, or too long for base64 */
    len = (uint32_t)number_after(line, " s");
    if (line[0] == 'V' && !read_value(in, len, &item.value))
        return false;
    if (strstr(line, " W") != NULL)
        return return_token(in, name, number_after(line, " c"));
    item.size = key->len + len;
    item.ttl_ms = UINT64_C(1000) * (uint32_t)number_after(line, " t");
    census_add(census, &item);
    return true;
}

/* A binary key may contain a line break, and with it another command. */
static bool is_one_word(const struct listed_key *key)
{
    for (size_t i = 0; i < key->len; i++)
        if (key->name[i] <= ' ')
            return false;
    return key->len > 0;
}

static bool count_with_get(struct census *census, FILE *in, const struct listed_key *key, uint64_t now)
{
    struct traffic_event item = {.op = TRAFFIC_SET, .key = {key->name, key->len}};
    uint32_t len = key->value_len;
    char line[LINE_BYTES];

    if (key->was_fetched && len >= PACK_VALUE_MIN && len <= PACK_VALUE_MAX && is_one_word(key)) {
        dprintf(fileno(in), "get %.*s\r\n", (int)key->len, key->name);
        if (fgets(line, sizeof line, in) == NULL)
            return false;
        if (strncmp(line, "VALUE ", 6) != 0)
            return true; /* the key is gone */
        len = (uint32_t)number_after(strrchr(line, ' '), " ");
        if (!read_value(in, len, &item.value) || fgets(line, sizeof line, in) == NULL)
            return false;
    }
    item.size = key->len + len;
    if (key->expires > 0)
        item.ttl_ms = UINT64_C(1000) * (key->expires > now ? (uint32_t)(key->expires - now) : 1);
    census_add(census, &item);
    return true;
}

void census_of_memcached(struct census *census, struct node *node, unsigned keys)
{
    struct listed_key *all = must_have(calloc(keys, sizeof *all));
    unsigned n = list_keys(*node, all, keys);
    FILE *in = replies_of(node);
    bool uses_mg = n > 0 && can_keep_cas(in), ok = true;
    uint64_t now = n > 0 && !uses_mg ? server_time(in) : 0;

    for (unsigned i = 0; ok && i < n && census_pace(census, 1); i++)
        ok = uses_mg ? count_with_mg(census, in, &all[i]) : count_with_get(census, in, &all[i], now);
    fclose(in);
    free(all);
}
