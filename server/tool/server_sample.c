#include "server/tool/server_sample.h"

#include <ctype.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <xxhash.h>

#include "server/tool/import/source_url.h"

enum { KEYS = 4000, BATCH = 100, MEMCACHED_KEY_MAX = 250, TIMEOUT_S = 5 };

/* Only a part of a long value is known, so `len` is its whole length. */
static void note(struct server_sample *result, size_t key_len, struct slice value, double len)
{
    result->strings++;
    result->key_bytes += (double)key_len;
    if (value.len < PACK_VALUE_MIN || value.len > PACK_VALUE_MAX)
        result->other_bytes += len;
    else
        result->packable_bytes += len;
    sample_add(result->sample, value, NULL);
}

/* ---- redis, valkey, Corral ---- */

static void queue(struct side *side, int argc, const char **argv, size_t key_len)
{
    size_t lens[4];

    for (int i = 0; i < argc; i++)
        lens[i] = strlen(argv[i]);
    if (key_len != 0)
        lens[1] = key_len;
    side_send(side, argc, argv, lens);
}

static redisReply *next_reply(struct side *side)
{
    redisReply *reply = side_receive(side);

    if (reply == NULL)
        side_end(side, "the connection broke", side->why);
    return reply;
}

/* Returns the length of a value that GETRANGE has cut. */
static double whole_length(struct side *side, const redisReply *name)
{
    const char *words[] = {"STRLEN", name->str};
    const size_t lens[] = {6, name->len};
    redisReply *reply;
    double len;

    side_send(side, 2, words, lens);
    reply = next_reply(side);
    len = reply->type == REDIS_REPLY_INTEGER ? (double)reply->integer : 0;
    freeReplyObject(reply);
    return len;
}

/* Notes the reply to GETRANGE. */
static void take_reply(struct side *side, const redisReply *name, const redisReply *value,
                       struct server_sample *result)
{
    double len = (double)value->len;

    result->keys++;
    if (value->type == REDIS_REPLY_ERROR && strncmp(value->str, "WRONGTYPE", 9) != 0)
        side_end(side, "GETRANGE", value->str);
    if (value->type != REDIS_REPLY_STRING || value->len == 0)
        return;
    if (value->len > PACK_VALUE_MAX)
        len = whole_length(side, name);
    note(result, name->len, (struct slice){(const uint8_t *)value->str, value->len}, len);
}

/* Returns the number of keys in all databases. */
static double count_keys(const redisReply *info)
{
    double keys = 0;

    for (const char *at = info->str; (at = strstr(at, "\ndb")) != NULL; at++) {
        const char *number = strstr(at, ":keys=");
        keys += number != NULL ? strtod(number + strlen(":keys="), NULL) : 0;
    }
    return keys;
}

/* Returns the memory of one item, or 0 if the server is so empty that its buffers would distort this. */
static double bytes_each(const redisReply *info)
{
    enum { TELLING_BYTES = 32 << 20 };
    double used = figure(info, "used_memory") - figure(info, "used_memory_startup");

    return used >= TELLING_BYTES ? used / count_keys(info) : 0;
}

/* The hashes of the keys that were drawn. */
struct drawn {
    uint64_t hashes[KEYS + BATCH];
    unsigned len;
};

/* RANDOMKEY returns each key of a small server many times, and a dictionary packs such twins to nothing. */
static bool is_new(struct drawn *drawn, const redisReply *name)
{
    uint64_t hash = XXH3_64bits(name->str, name->len);

    for (unsigned i = 0; i < drawn->len; i++) {
        if (drawn->hashes[i] == hash)
            return false;
    }
    drawn->hashes[drawn->len++] = hash;
    return true;
}

void server_sample_redis(struct side *side, struct server_sample *result)
{
    redisReply *names[BATCH], *values[BATCH], *info;
    struct drawn drawn = {.len = 0};
    char most[16];

    snprintf(most, sizeof most, "%d", PACK_VALUE_MAX); /* one byte more than may be packed */
    if (side->only_db > 0)
        side_select(side, side->only_db);
    while (result->keys < KEYS && sample_count(result->sample) < SAMPLE_VALUES) {
        unsigned found = 0;
        for (unsigned i = 0; i < BATCH; i++)
            queue(side, 1, (const char *[]){"RANDOMKEY"}, 0);
        for (unsigned i = 0; i < BATCH; i++) {
            names[found] = next_reply(side);
            if (names[found]->type == REDIS_REPLY_ERROR)
                side_end(side, "RANDOMKEY", names[found]->str);
            if (names[found]->type == REDIS_REPLY_STRING && is_new(&drawn, names[found]))
                found++;
            else
                freeReplyObject(names[found]);
        }
        if (found == 0)
            break; /* there are hardly any more keys */
        for (unsigned i = 0; i < found; i++)
            queue(side, 4, (const char *[]){"GETRANGE", names[i]->str, "0", most}, names[i]->len);
        for (unsigned i = 0; i < found; i++)
            values[i] = next_reply(side);
        for (unsigned i = 0; i < found; i++) {
            take_reply(side, names[i], values[i], result);
            freeReplyObject(values[i]);
            freeReplyObject(names[i]);
        }
    }
    if ((info = side_ask(side, 1, (const char *[]){"INFO"})) == NULL)
        side_end(side, "the connection broke", side->why);
    if (info->type != REDIS_REPLY_ERROR && count_keys(info) > 0)
        result->bytes_each = bytes_each(info);
    freeReplyObject(info);
}

/* ---- memcached ---- */

/* Returns a connection for reading, or NULL. ask_for() writes to it. */
static FILE *connect_to(const struct node *node)
{
    const struct addrinfo wish = {.ai_socktype = SOCK_STREAM};
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    struct addrinfo *all = NULL;
    char port[16];
    int fd = -1;

    snprintf(port, sizeof port, "%d", node->port);
    if (node->host == NULL || getaddrinfo(node->host, port, &wish, &all) != 0)
        return NULL;
    for (const struct addrinfo *a = all; a != NULL && fd < 0; a = a->ai_next) {
        fd = socket(a->ai_family, a->ai_socktype, a->ai_protocol);
        if (fd < 0)
            continue;
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        if (connect(fd, a->ai_addr, a->ai_addrlen) == 0)
            break;
        close(fd);
        fd = -1;
    }
    freeaddrinfo(all);
    return fd >= 0 ? fdopen(fd, "r") : NULL;
}

static void ask_for(FILE *server, const char *verb, const char *rest)
{
    dprintf(fileno(server), "%s%s\r\n", verb, rest); /* if this fails, there will be no answer */
}

static bool speaks_memcached(const struct side *side)
{
    FILE *server = connect_to(&side->node);
    char line[512] = "";

    if (server == NULL)
        return false;
    ask_for(server, "version", "");
    bool is_one = fgets(line, sizeof line, server) != NULL && strncmp(line, "VERSION ", 8) == 0;
    fclose(server);
    return is_one;
}

bool server_read_address(char *word, struct side *side, bool *is_memcached)
{
    static const char scheme[] = "memcached://";

    *is_memcached = strncmp(word, scheme, strlen(scheme)) == 0;
    if (!source_read(word + (*is_memcached ? strlen(scheme) : 0), side))
        return false;
    if (strstr(side->name, "://") != NULL && strstr(word, "redis") == NULL)
        side->name = strstr(side->name, "://") + strlen("://");
    *is_memcached |= strstr(word, "://") == NULL && !nodes_have_tls && speaks_memcached(side);
    return true;
}

/* memcached writes most characters of a key that are no letters or digits like "%3A". */
static void decode(const char *from, char to[MEMCACHED_KEY_MAX + 1])
{
    unsigned code, len = 0;

    for (; *from != '\0' && len < MEMCACHED_KEY_MAX; len++) {
        bool escaped = *from == '%' && isxdigit((unsigned char)from[1]) && isxdigit((unsigned char)from[2]) &&
                       sscanf(from + 1, "%2x", &code) == 1;
        to[len] = escaped ? (char)code : *from;
        from += escaped ? 3 : 1;
    }
    to[len] = '\0';
}

/* Chooses keys from a list of all of them. Each has the same chance (reservoir sampling). */
static unsigned choose_keys(FILE *server, char names[KEYS][MEMCACHED_KEY_MAX + 1])
{
    enum { LISTED_KEYS_MAX = 2000000 }; /* the list of a large server would take too long */
    char line[2048], name[MEMCACHED_KEY_MAX * 3 + 1];
    unsigned seen = 0;

    ask_for(server, "lru_crawler metadump ", "all");
    while (fgets(line, sizeof line, server) != NULL && strncmp(line, "END", 3) != 0 &&
           seen < LISTED_KEYS_MAX) {
        if (sscanf(line, "key=%750s", name) != 1)
            return 0; /* an error */
        unsigned place = seen < KEYS ? seen : (unsigned)random() % (seen + 1);
        seen++;
        if (place < KEYS)
            decode(name, names[place]);
    }
    seen = seen < KEYS ? seen : KEYS;
    for (unsigned i = seen; i > 1; i--) { /* the list has an order, and perhaps not all keys are read */
        unsigned other = (unsigned)random() % i;
        memcpy(name, names[other], MEMCACHED_KEY_MAX + 1);
        memcpy(names[other], names[i - 1], MEMCACHED_KEY_MAX + 1);
        memcpy(names[i - 1], name, MEMCACHED_KEY_MAX + 1);
    }
    return seen;
}

static void take_value(FILE *server, const char *name, struct server_sample *result)
{
    static char value[PACK_VALUE_MAX + 2];
    char line[512];
    unsigned long len;

    ask_for(server, "get ", name);
    if (fgets(line, sizeof line, server) == NULL || sscanf(line, "VALUE %*s %*s %lu", &len) != 1)
        return; /* the key has expired in the meantime */
    result->keys++;
    for (size_t left = len + 2, n; left > 0; left -= n)
        if ((n = fread(value, 1, left < sizeof value ? left : sizeof value, server)) == 0)
            return;
    note(result, strlen(name), (struct slice){(const uint8_t *)value, len}, (double)len);
    if (fgets(line, sizeof line, server) == NULL) /* END */
        return;
}

void server_sample_memcached(const struct side *side, struct server_sample *result)
{
    static char names[KEYS][MEMCACHED_KEY_MAX + 1];
    FILE *list = connect_to(&side->node), *server = connect_to(&side->node);
    double items = 0, bytes = 0, number;
    char line[512];
    unsigned found;

    if (list == NULL || server == NULL)
        side_end(side, "cannot connect", "it does not answer");
    if ((found = choose_keys(list, names)) == 0)
        side_end(side, "no key can be read", "it is empty, wants a password, or is older than 1.4.31");
    fclose(list);
    for (unsigned i = 0; i < found && sample_count(result->sample) < SAMPLE_VALUES; i++)
        take_value(server, names[i], result);
    ask_for(server, "stats", "");
    while (fgets(line, sizeof line, server) != NULL && strncmp(line, "END", 3) != 0) {
        if (sscanf(line, "STAT curr_items %lf", &number) == 1)
            items = number;
        if (sscanf(line, "STAT bytes %lf", &number) == 1 || sscanf(line, "STAT hash_bytes %lf", &number) == 1)
            bytes += number;
    }
    fclose(server);
    result->bytes_each = items > 0 ? bytes / items : 0;
}
