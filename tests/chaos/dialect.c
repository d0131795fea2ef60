/* dialect.c - see dialect.h. */
#include "tests/chaos/dialect.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    FIRST_HOT = 8,
    FIRST_BUSY = 10,
    FIRST_TAGGED = 74,
    TAGS = 4,
    UNBUNDLED = 4200,
    LARGE = 40000,
    HUGE = 600000
};

/* The beginning of each request and reply of the binary protocol. Numbers are big-endian. */
struct binary_header {
    uint8_t magic;
    uint8_t opcode;
    uint16_t key_length;
    uint8_t extras_length;
    uint8_t type;
    uint16_t status;
    uint32_t body_length;
    uint32_t opaque;
    uint64_t cas;
};

enum { BINARY_REQUEST = 0x80, BINARY_REPLY = 0x81, BINARY_NOT_FOUND = 1 };

const char *key_name(unsigned key)
{
    static char names[KEY_COUNT][24];

    if (names[0][0] == '\0') {
        for (int i = 0; i < KEY_COUNT; i++) {
            if (i < FIRST_HOT)
                snprintf(names[i], sizeof names[i], "key:%d", i);
            else if (i < FIRST_BUSY)
                snprintf(names[i], sizeof names[i], "hot:%d", i - FIRST_HOT);
            else if (i < FIRST_TAGGED)
                snprintf(names[i], sizeof names[i], "busy:%02d", i - FIRST_BUSY);
            else if (i < FIRST_PAGE)
                snprintf(names[i], sizeof names[i], "tagged:%02d", i - FIRST_TAGGED);
            else if (i < FIRST_REPEATED)
                snprintf(names[i], sizeof names[i], "page:%04d", i - FIRST_PAGE);
            else
                snprintf(names[i], sizeof names[i], "again:%02d", i - FIRST_REPEATED);
        }
    }
    return names[key];
}

static bool has_tag(unsigned key)
{
    return key >= FIRST_TAGGED && key < FIRST_PAGE;
}

static size_t prefix_length(unsigned key)
{
    return strlen(key_name(key)) - 1;
}

void request_widen(struct request *request, enum removal removal)
{
    unsigned first = request->keys[0];

    if (removal == BY_TAG && !has_tag(first))
        removal = BY_PREFIX;
    request->removal = removal;
    request->count = 0;
    for (unsigned key = 0; key < KEY_COUNT; key++) {
        if (removal == BY_PREFIX ? strncmp(key_name(key), key_name(first), prefix_length(first)) == 0
                                 : has_tag(key) && key % TAGS == first % TAGS)
            request->keys[request->count++] = (uint16_t)key;
    }
}

/* ---- values ---- */

void text_reserve(struct text *text, size_t more)
{
    if (text->room - text->length >= more)
        return;
    text->room = (text->length + more) * 2;
    if ((text->bytes = realloc(text->bytes, text->room)) == NULL) {
        perror("chaos: clients");
        exit(2);
    }
}

__attribute__((format(printf, 2, 3))) static void add(struct text *out, const char *format, ...)
{
    va_list arguments;

    text_reserve(out, 200);
    va_start(arguments, format);
    out->length += (size_t)vsnprintf(out->bytes + out->length, out->room - out->length, format, arguments);
    va_end(arguments);
}

/* Most values are short. Some are so long that the node stores and sends them in another way. */
static size_t value_length(unsigned key, uint64_t value)
{
    if (key >= FIRST_REPEATED && value % 2 == 1)
        return UNBUNDLED + value % 1000;
    return value % 4001 == 0 ? HUGE : value % 1009 == 0 ? LARGE : value % 61 == 0 ? 3000 : 24 + value % 40;
}

/* A value contains its key and its number, and all other bytes follow from these. */
static void add_value(struct text *out, unsigned key, uint64_t value)
{
    size_t begin = out->length, length = value_length(key, value);

    text_reserve(out, length + 200);
    add(out, "%s=%" PRIu64 ";", key_name(key), value);
    memset(out->bytes + out->length, 'a' + (int)(value % 26), begin + length - out->length);
    out->length = begin + length;
}

static uint64_t read_value(unsigned key, const char *bytes, size_t length)
{
    static struct text wanted;
    const char *equals = memchr(bytes, '=', length);
    uint64_t value = equals != NULL ? strtoull(equals + 1, NULL, 10) : 0;

    wanted.length = 0;
    add_value(&wanted, key, value);
    return wanted.length == length && memcmp(wanted.bytes, bytes, length) == 0 ? value : 0;
}

/* ---- requests ---- */

static void add_word(struct text *out, const char *word)
{
    add(out, "$%zu\r\n%s\r\n", strlen(word), word);
}

bool request_may_join(const struct request *r)
{
    return !has_tag(r->keys[0]) && (r->kind != DEL || r->removal == BY_KEY) && r->count < KEYS_AT_ONCE;
}

static unsigned other_key(const struct request *r)
{
    return (r->keys[0] + 5U) % FIRST_TAGGED;
}

static void write_script(const struct request *r, struct text *out)
{
    static const char *const scripts[] = {[GET] = "return redis.call('GET', KEYS[1])",
                                          [SET] = "return redis.call('SET', KEYS[1], ARGV[1])",
                                          [DEL] = "return redis.call('DEL', KEYS[1])"};
    char number[8];

    snprintf(number, sizeof number, "%u", r->count + 1);
    add(out, "*%u\r\n", r->count + (r->kind == SET ? 5 : 4));
    add_word(out, "EVAL");
    add_word(out,
             r->count > 1 ? "table.remove(KEYS) return redis.call('MGET', unpack(KEYS))" : scripts[r->kind]);
    add_word(out, number);
    for (unsigned i = 0; i < r->count; i++)
        add_word(out, key_name(r->keys[i]));
    add_word(out, key_name(other_key(r)));
    if (r->kind != SET)
        return;
    add(out, "$%zu\r\n", value_length(r->keys[0], r->value));
    add_value(out, r->keys[0], r->value);
    add(out, "\r\n");
}

static bool is_getrange(const struct request *r)
{
    return r->kind == GET && r->is_unusual && r->count == 1;
}

static void write_resp(const struct request *r, struct text *out)
{
    static const char *const removals[] = {"DEL", "INVALIDATE", "INVALIDATE", "INVALIDATE"};
    const char *name = key_name(r->keys[0]);

    if (r->kind == SET) {
        add(out, "*%d\r\n", has_tag(r->keys[0]) ? 5 : 3);
        add_word(out, r->is_unusual ? "MSET" : "SET");
        add_word(out, name);
        add(out, "$%zu\r\n", value_length(r->keys[0], r->value));
        add_value(out, r->keys[0], r->value);
        add(out, "\r\n");
        if (has_tag(r->keys[0]))
            add(out, "$4\r\nTAGS\r\n$4\r\ntag%d\r\n", r->keys[0] % TAGS);
    } else if (r->kind == DEL && r->removal >= BY_PREFIX) {
        add(out, "*3\r\n");
        add_word(out, removals[r->removal]);
        add_word(out, r->removal == BY_TAG ? "TAG" : "PREFIX");
        if (r->removal == BY_TAG)
            add(out, "$4\r\ntag%d\r\n", r->keys[0] % TAGS);
        else
            add(out, "$%zu\r\n%.*s\r\n", prefix_length(r->keys[0]), (int)prefix_length(r->keys[0]), name);
    } else if (is_getrange(r)) {
        add(out, "*4\r\n$8\r\nGETRANGE\r\n");
        add_word(out, name);
        add(out, "$1\r\n0\r\n$2\r\n-1\r\n");
    } else {
        add(out, "*%u\r\n", r->count + 1);
        add_word(out, r->kind == DEL ? removals[r->removal] : r->count > 1 ? "MGET" : "GET");
        for (unsigned i = 0; i < r->count; i++)
            add_word(out, key_name(r->keys[i]));
    }
}

static void write_memcached(const struct request *r, struct text *out)
{
    const char *name = key_name(r->keys[0]);

    if (r->kind == SET) {
        if (has_tag(r->keys[0]))
            add(out, "ms %s %zu Ltag%d\r\n", name, value_length(r->keys[0], r->value), r->keys[0] % TAGS);
        else
            add(out, "set %s 0 0 %zu\r\n", name, value_length(r->keys[0], r->value));
        add_value(out, r->keys[0], r->value);
    } else {
        add(out, "%s", r->kind == DEL ? "delete" : r->is_unusual ? "gat 0" : "get");
        for (unsigned i = 0; i < r->count; i++)
            add(out, " %s", key_name(r->keys[i]));
    }
    add(out, "\r\n");
}

static void write_meta(const struct request *r, struct text *out)
{
    const char *name = key_name(r->keys[0]);

    if (r->kind == SET) {
        add(out, "ms %s %zu\r\n", name, value_length(r->keys[0], r->value));
        add_value(out, r->keys[0], r->value);
    } else if (r->kind == GET) {
        add(out, "mg %s v%s", name, r->is_unusual ? " T0" : "");
    } else {
        add(out, "md %s", name);
    }
    add(out, "\r\n");
}

static uint8_t binary_opcode(const struct request *r)
{
    static const uint8_t opcodes[] = {[GET] = 0x00, [SET] = 0x01, [DEL] = 0x04}, get_and_touch = 0x1d;

    return r->kind == GET && r->is_unusual ? get_and_touch : opcodes[r->kind];
}

static void write_binary(const struct request *r, struct text *out)
{
    const char *name = key_name(r->keys[0]);
    uint8_t extras = r->kind == SET ? 8 : r->kind == GET && r->is_unusual ? 4 : 0; /* flags and TTL, all 0 */
    size_t body = extras + strlen(name) + (r->kind == SET ? value_length(r->keys[0], r->value) : 0);
    struct binary_header header = {.magic = BINARY_REQUEST,
                                   .opcode = binary_opcode(r),
                                   .key_length = htons((uint16_t)strlen(name)),
                                   .extras_length = extras,
                                   .body_length = htonl((uint32_t)body),
                                   .opaque = r->keys[0]};

    text_reserve(out, sizeof header + extras);
    memcpy(out->bytes + out->length, &header, sizeof header);
    memset(out->bytes + out->length + sizeof header, 0, extras);
    out->length += sizeof header + extras;
    add(out, "%s", name);
    if (r->kind == SET)
        add_value(out, r->keys[0], r->value);
}

void request_write(const struct request *request, enum dialect dialect, struct text *out)
{
    if (dialect == RESP3 && request->is_first)
        add(out, "*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n");
    if (dialect == MEMCACHED) {
        write_memcached(request, out);
    } else if (dialect == META) {
        write_meta(request, out);
    } else if (dialect == BINARY) {
        write_binary(request, out);
    } else if (request->together == IN_SCRIPT) {
        write_script(request, out);
    } else if (request->together == IN_TRANSACTION) {
        add(out, "*1\r\n$5\r\nMULTI\r\n");
        write_resp(request, out);
        add(out, "*2\r\n$6\r\nEXISTS\r\n");
        add_word(out, key_name(other_key(request)));
        add(out, "*1\r\n$4\r\nEXEC\r\n");
    } else {
        write_resp(request, out);
    }
}

/* ---- replies ---- */

/* What is left to read, up to `end`. If `is_short` is set, more must arrive. */
struct reader {
    const char *next;
    const char *end;
    bool is_short;
};

/* Returns the next line without its end. */
static const char *line(struct reader *in, size_t *length)
{
    const char *begin = in->next, *end = memchr(begin, '\n', (size_t)(in->end - begin));

    if (end == NULL || end == begin || end[-1] != '\r') {
        in->is_short = true;
        *length = 0;
        return "";
    }
    in->next = end + 1;
    *length = (size_t)(end - 1 - begin);
    return begin;
}

static const char *block(struct reader *in, size_t length)
{
    const char *begin = in->next;

    if ((size_t)(in->end - begin) < length + 2) {
        in->is_short = true;
        return NULL;
    }
    in->next += length + 2;
    return begin;
}

static void complain(struct answer *answer, const char *text, size_t length)
{
    snprintf(answer->complaint, sizeof answer->complaint, "%.*s", (int)length, text);
    answer->outcome = strstr(answer->complaint, "unknown") != NULL ? UNKNOWN : REFUSED;
}

/* Notes the value that was read. If the bytes are not a valid value, the number is 0, which no client has
 * written. */
static void take_value(struct answer *answer, const struct request *r, unsigned i, const char *bytes,
                       size_t length)
{
    answer->values[i] = read_value(r->keys[i], bytes, length);
    if (answer->values[i] == 0)
        answer->values[i] = UINT64_MAX;
}

/* Copies a line, because the functions that read numbers need a zero behind it. */
static const char *copy_line(const char *text, size_t length, char room[64])
{
    snprintf(room, 64, "%.*s", (int)length, text);
    return room;
}

/* Skips the reply to HELLO, or a part of it. */
static void skip_resp(struct reader *in)
{
    char room[64];
    size_t length;
    const char *text = line(in, &length);
    long count = length > 1 ? strtol(copy_line(text + 1, length - 1, room), NULL, 10) : 0;

    if (text[0] == '$' && count >= 0)
        block(in, (size_t)count);
    for (count *= text[0] == '%' ? 2 : text[0] == '*'; count > 0 && !in->is_short; count--)
        skip_resp(in);
}

static bool read_resp(const struct request *r, struct reader *in, struct answer *answer)
{
    char room[64];
    size_t length;
    const char *text = line(in, &length);

    if (in->is_short)
        return true;
    if (text[0] == '-') {
        complain(answer, text, length);
        return true;
    }
    if (r->kind != GET)
        return text[0] == (r->kind == SET || r->removal >= BY_PREFIX ? '+' : ':');
    if (r->count > 1) {
        if (text[0] != '*' || strtoul(copy_line(text + 1, length - 1, room), NULL, 10) != r->count)
            return false;
        text = line(in, &length);
    }
    for (unsigned i = 0; i < r->count && !in->is_short; i++) {
        long size = length > 1 && text[0] == '$' ? strtol(copy_line(text + 1, length - 1, room), NULL, 10)
                    : text[0] == '_'             ? -1
                                                 : -2;
        const char *bytes;

        if (size < -1)
            return false;
        /* For GETRANGE, a missing key is an empty string. */
        if (size >= 0 && (bytes = block(in, (size_t)size)) != NULL && (size > 0 || !is_getrange(r)))
            take_value(answer, r, i, bytes, (size_t)size);
        if (i + 1 < r->count)
            text = line(in, &length);
    }
    return true;
}

static bool read_transaction(const struct request *r, struct reader *in, struct answer *answer)
{
    size_t length;
    const char *text;

    for (int i = 0; i < 3; i++) /* +OK, +QUEUED, +QUEUED. After an error, EXEC returns one, too */
        line(in, &length);
    text = line(in, &length);
    if (in->is_short)
        return true;
    if (text[0] == '-') {
        complain(answer, text, length);
        return true;
    }
    if (length != 2 || memcmp(text, "*2", 2) != 0 || !read_resp(r, in, answer))
        return false;
    text = line(in, &length);
    return in->is_short || text[0] == ':' || text[0] == '-';
}

static bool is_one_of(const char *text, size_t length, const char *const *words)
{
    while (*words != NULL && (strlen(*words) != length || memcmp(text, *words, length) != 0))
        words++;
    return *words != NULL;
}

static bool read_memcached(const struct request *r, struct reader *in, struct answer *answer)
{
    static const char *const done[] = {"STORED", "HD", "DELETED", "NOT_FOUND", NULL}, *const end[] = {"END",
                                                                                                      NULL};
    size_t length;
    const char *text = line(in, &length);
    unsigned i = 0; /* the key of the last value; the next value probably belongs to the next key */

    while (!in->is_short && r->kind == GET && length > 6 && memcmp(text, "VALUE ", 6) == 0) {
        unsigned tried = 0;
        char name[16], room[64];
        size_t size;
        const char *bytes;

        if (sscanf(copy_line(text, length, room), "VALUE %15s %*u %zu", name, &size) != 2)
            return false;
        for (; tried < r->count && strcmp(key_name(r->keys[i]), name) != 0; tried++)
            i = (i + 1) % r->count;
        if (tried == r->count)
            return false;
        if ((bytes = block(in, size)) != NULL)
            take_value(answer, r, i, bytes, size);
        text = line(in, &length);
    }
    if (!in->is_short && !is_one_of(text, length, r->kind == GET ? end : done))
        complain(answer, text, length);
    return true;
}

static bool read_meta(const struct request *r, struct reader *in, struct answer *answer)
{
    static const char *const done[] = {"HD", "NF", NULL}, *const miss[] = {"EN", NULL};
    char room[64];
    size_t length, size;
    const char *text = line(in, &length), *bytes;

    if (sscanf(copy_line(text, length, room), "VA %zu", &size) == 1) {
        if ((bytes = block(in, size)) != NULL)
            take_value(answer, r, 0, bytes, size);
        return r->kind == GET;
    }
    if (!in->is_short && !is_one_of(text, length, r->kind == GET ? miss : done))
        complain(answer, text, length);
    return true;
}

static bool read_binary(const struct request *r, struct reader *in, struct answer *answer)
{
    struct binary_header header;
    size_t left = (size_t)(in->end - in->next), before, size;

    if ((in->is_short = left < sizeof header))
        return true;
    memcpy(&header, in->next, sizeof header);
    before = sizeof header + header.extras_length + ntohs(header.key_length);
    size = sizeof header + ntohl(header.body_length);
    if (header.magic != BINARY_REPLY || header.opcode != binary_opcode(r) || header.opaque != r->keys[0] ||
        size < before)
        return false;
    if ((in->is_short = left < size))
        return true;
    if (header.status == 0 && r->kind == GET)
        take_value(answer, r, 0, in->next + before, size - before);
    else if (header.status != 0 && (ntohs(header.status) != BINARY_NOT_FOUND || r->kind == SET))
        complain(answer, in->next + before, size - before);
    in->next += size;
    return true;
}

long answer_read(const struct request *request, enum dialect dialect, const char *bytes, size_t length,
                 struct answer *answer)
{
    struct reader in = {bytes, bytes + length, false};
    bool fits;

    *answer = (struct answer){.outcome = OK};
    if (dialect == RESP3 && request->is_first)
        skip_resp(&in);
    fits = dialect == MEMCACHED                  ? read_memcached(request, &in, answer)
           : dialect == META                     ? read_meta(request, &in, answer)
           : dialect == BINARY                   ? read_binary(request, &in, answer)
           : request->together == IN_TRANSACTION ? read_transaction(request, &in, answer)
                                                 : read_resp(request, &in, answer);
    return in.is_short ? 0 : fits ? in.next - bytes : -1;
}
