/* census_memcached.c - draws the keys of a census at memcached. The order of its hash table is random, so the
 * beginning of a dump in this order is a fair sample, and the server does not have to list all keys. */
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
    bool is_large;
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
            keys[n].len =
                watch_decode_key((struct slice){(uint8_t *)line + 4, strcspn(line + 4, " ")}, keys[n].name)
                    .len;
            keys[n++].is_large = number_after(line, " size=") > PACK_VALUE_MAX;
        }
        fclose(in);
    }
    redisFree(node.link);
    return n;
}

/* The first client that reads a stale item is chosen to reload it. This passes that duty on to the next one.
 * The flag E keeps the CAS number, but older servers refuse it. */
static bool return_token(FILE *in, const char *name, unsigned long long cas)
{
    char line[LINE_BYTES];

    dprintf(fileno(in), "md %s b I C%llu E%llu\r\n", name, cas, cas);
    if (fgets(line, sizeof line, in) == NULL)
        return false;
    if (strstr(line, "ERROR") == NULL)
        return true;
    dprintf(fileno(in), "md %s b I C%llu\r\n", name, cas);
    return fgets(line, sizeof line, in) != NULL;
}

/* The flag u leaves the item's place in the LRU alone. Returns false if the connection is unusable. */
static bool count_key(struct census *census, FILE *in, const struct listed_key *key)
{
    static uint8_t value[PACK_VALUE_MAX + 2];
    char name[sodium_base64_ENCODED_LEN(WATCH_KEY_MAX, sodium_base64_VARIANT_ORIGINAL)], line[LINE_BYTES];
    struct traffic_event item = {.op = TRAFFIC_SET, .key = {key->name, key->len}};
    uint32_t len;

    sodium_bin2base64(name, sizeof name, key->name, key->len, sodium_base64_VARIANT_ORIGINAL);
    dprintf(fileno(in), "mg %s b u s t c%s\r\n", name, key->is_large ? "" : " v");
    if (fgets(line, sizeof line, in) == NULL)
        return false;
    if (strncmp(line, "VA ", 3) != 0 && strncmp(line, "HD ", 3) != 0)
        return true; /* the key is gone, or too long for base64 */
    len = (uint32_t)number_after(line, " s");
    for (size_t left = line[0] == 'V' ? (size_t)len + 2 : 0, got; left > 0; left -= got)
        if ((got = fread(value, 1, left < sizeof value ? left : sizeof value, in)) == 0)
            return false;
    if (strstr(line, " W") != NULL)
        return return_token(in, name, number_after(line, " c"));
    item.size = key->len + len;
    item.ttl_ms = UINT64_C(1000) * (uint32_t)number_after(line, " t");
    item.value = (struct slice){value, line[0] == 'V' && len <= PACK_VALUE_MAX ? len : 0};
    census_add(census, &item);
    return true;
}

void census_of_memcached(struct census *census, struct node *node, unsigned keys)
{
    struct listed_key *all = must_have(calloc(keys, sizeof *all));
    unsigned n = list_keys(*node, all, keys);
    FILE *in = replies_of(node);

    for (unsigned i = 0; i < n && census_pace(census, 1); i++)
        if (!count_key(census, in, &all[i]))
            break;
    fclose(in);
    free(all);
}
