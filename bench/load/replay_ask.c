/* replay_ask.c - writes the requests of a round, for RESP or memcached. */
#include "bench/load/replay_inside.h"
#include "bench/load/sizes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool reserve(struct output *out, size_t more)
{
    size_t size = out->size == 0 ? 2 * ROUND_BYTES : out->size;
    char *data;

    while (size < out->len + more)
        size *= 2;
    if (size == out->size)
        return true;
    data = realloc(out->data, size);
    if (data == NULL)
        return false;
    out->data = data;
    out->size = size;
    return true;
}

static void put_text(struct output *out, const char *text)
{
    size_t len = strlen(text);

    memcpy(out->data + out->len, text, len);
    out->len += len;
}

void replay_digits(uint64_t key, char digits[DIGITS])
{
    for (int i = 0; i < DIGITS; i++)
        digits[i] = "0123456789abcdef"[key >> (60 - 4 * i) & 15];
}

/* Writes as many digits as fit, and returns the number of bytes that are left. */
static size_t put_digits(struct output *out, uint64_t key, size_t size)
{
    char digits[DIGITS];
    size_t head = size < DIGITS ? size : DIGITS;

    replay_digits(key, digits);
    memcpy(out->data + out->len, digits, head);
    out->len += head;
    return size - head;
}

static void put_key(struct output *out, uint64_t key, size_t size)
{
    size_t left = put_digits(out, key, size);

    memset(out->data + out->len, 'v', left);
    out->len += left;
}

/* The bytes behind the digits are random, so that no server can store the values in less memory than the
 * trace says. */
static void put_value(struct output *out, uint64_t key, size_t size)
{
    uint64_t random = key | 1;

    for (size_t left = put_digits(out, key, size), n; left > 0; left -= n) {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        n = left < sizeof random ? left : sizeof random;
        memcpy(out->data + out->len, &random, n);
        out->len += n;
    }
}

static void sizes_of(const struct replayer *r, uint64_t key, uint32_t *key_size, uint32_t *value_size)
{
    *key_size = r->options->key_size;
    *value_size = r->options->value_size;
    if (r->sizes != NULL)
        size_table_pick(r->sizes, key, key_size, value_size);
    if (*key_size < DIGITS)
        *key_size = DIGITS;
    if (*key_size > LOAD_KEY_SIZE_MAX)
        *key_size = LOAD_KEY_SIZE_MAX;
}

uint32_t replay_value_size(const struct replayer *r, const struct request *q)
{
    uint32_t key_size, value_size;

    sizes_of(r, q->key, &key_size, &value_size);
    if (q->size == 0)
        return value_size;
    return q->size > key_size ? (uint32_t)q->size - key_size : 1;
}

static void put_resp(struct replayer *r, const struct asked *a, uint32_t key_size)
{
    static const char *const verbs[] = {
        [GET] = "*2\r\n$3\r\nGET", [SET] = "*3\r\n$3\r\nSET", [DELETE] = "*2\r\n$3\r\nDEL"};
    char text[64];

    snprintf(text, sizeof text, "%s\r\n$%u\r\n", verbs[a->verb], key_size);
    put_text(&r->out, text);
    put_key(&r->out, a->key, key_size);
    if (a->verb == SET) {
        snprintf(text, sizeof text, "\r\n$%u\r\n", a->value_size);
        put_text(&r->out, text);
        put_value(&r->out, a->key, a->value_size);
    }
    put_text(&r->out, "\r\n");
}

static void put_memcache(struct replayer *r, const struct asked *a, uint32_t key_size)
{
    static const char *const verbs[] = {[GET] = "get ", [SET] = "set ", [DELETE] = "delete "};
    char text[64];

    put_text(&r->out, verbs[a->verb]);
    put_key(&r->out, a->key, key_size);
    if (a->verb == SET) {
        snprintf(text, sizeof text, " 0 0 %u\r\n", a->value_size);
        put_text(&r->out, text);
        put_value(&r->out, a->key, a->value_size);
    }
    put_text(&r->out, "\r\n");
}

bool replay_ask(struct replayer *r, struct asked a)
{
    uint32_t key_size, value_size;

    sizes_of(r, a.key, &key_size, &value_size);
    if (!reserve(&r->out, (size_t)key_size + (a.verb == SET ? a.value_size : 0) + 128))
        return replay_fail(r, "not enough memory for a request");
    if (r->options->protocol == LOAD_RESP)
        put_resp(r, &a, key_size);
    else
        put_memcache(r, &a, key_size);
    r->asked[r->asked_count++] = a;
    return true;
}
