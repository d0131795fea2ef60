/* monitor_events.c - most commands are described by their row in commands.def: a command that only reads is a
 * read of each key, and one that may need memory changes its first key. The others are in `specials`. */
#include "server/traffic/monitor_events.h"

#include <pthread.h>
#include <sodium.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/core/command.h"

struct decoding {
    const struct monitor_line *line;
    struct traffic_sink *sink;
    size_t events;
    bool of_one_key;
};

/* A TTL is a number of milliseconds, or one of these. */
enum { NO_TTL = 0, EXPIRED = -1 };

/* ---- words ---- */

static struct slice word(const struct decoding *d, size_t i)
{
    return i < d->line->count ? d->line->words[i].text : slice_of("");
}

/* Returns a letter of the command's name, in lower case. */
static uint8_t letter(const struct decoding *d, size_t i)
{
    return d->line->words[0].text.data[i] | 0x20;
}

static bool is_number(const struct decoding *d, size_t i)
{
    int64_t ignored;

    return slice_to_i64(word(d, i), &ignored);
}

/* Returns 0 if the word is not a number. The result is small enough to be multiplied by 1000. */
static int64_t number_of(struct slice text)
{
    const int64_t most = INT64_MAX / 4000;
    int64_t n = 0;

    return !slice_to_i64(text, &n) ? 0 : n > most ? most : n < -most ? -most : n;
}

/* Returns the index of this option, or 0. */
static size_t find_option(const struct decoding *d, size_t from, const char *option)
{
    for (size_t i = from; i < d->line->count; i++)
        if (slice_is(word(d, i), option))
            return i;
    return 0;
}

static int64_t ttl_of(const struct decoding *d, int64_t amount, int64_t unit_ms, bool is_moment)
{
    int64_t ms = amount * unit_ms - (is_moment ? d->line->time_us / 1000 : 0);

    return ms > 0 ? ms : EXPIRED;
}

/* Reads EX, PX, EXAT or PXAT. */
static int64_t ttl_in_options(const struct decoding *d, size_t from)
{
    static const char *const names[] = {"ex", "px", "exat", "pxat"};

    for (size_t i = 0, at; i < 4; i++)
        if ((at = find_option(d, from, names[i])) > 0)
            return ttl_of(d, number_of(word(d, at + 1)), i % 2 == 0 ? 1000 : 1, i >= 2);
    return NO_TTL;
}

/* For memcached, more than 30 days are a Unix time. */
static int64_t ttl_of_exptime(const struct decoding *d, struct slice text)
{
    int64_t exptime = number_of(text);

    return exptime == 0 ? NO_TTL : ttl_of(d, exptime, 1000, exptime > 30 * 24 * 3600);
}

/* ---- events ---- */

static void emit(struct decoding *d, enum traffic_op op, struct slice key, struct monitor_word value,
                 int64_t ttl)
{
    bool has_size = op == TRAFFIC_SET || op == TRAFFIC_ADD || op == TRAFFIC_REPLACE || op == TRAFFIC_CHANGE;
    struct traffic_event event = {.op = op,
                                  .time_us = d->line->time_us,
                                  .db = d->line->db,
                                  .key = key,
                                  .value = value.text,
                                  .may_repeat = d->of_one_key && !d->line->in_script};

    if (ttl == EXPIRED && (op == TRAFFIC_ADD || op == TRAFFIC_EXPIRE_GT))
        return; /* a key that exists stays as it is */
    if (ttl == EXPIRED) {
        event.op = TRAFFIC_DELETE;
    } else {
        event.size = has_size ? key.len + value.len : 0;
        event.size = event.size < TRAFFIC_SIZE_MAX ? event.size : TRAFFIC_SIZE_MAX;
        event.ttl_ms = (uint64_t)ttl < TRAFFIC_TTL_MAX_MS ? (uint64_t)ttl : TRAFFIC_TTL_MAX_MS;
    }
    d->events++;
    d->sink->take(d->sink->arg, &event);
}

static const struct monitor_word no_value;

static void use(struct decoding *d, enum traffic_op op, size_t key, int64_t ttl)
{
    if (key < d->line->count)
        emit(d, op, word(d, key), no_value, ttl);
}

static void use_each(struct decoding *d, enum traffic_op op, size_t first, size_t end)
{
    d->of_one_key = end == first + 1;
    for (size_t i = first; i < end && i < d->line->count; i++)
        use(d, op, i, NO_TTL);
}

static void store(struct decoding *d, enum traffic_op op, size_t key, size_t value, int64_t ttl)
{
    if (value < d->line->count)
        emit(d, op, word(d, key), d->line->words[value], ttl);
}

/* The arguments are what the value gains, for example the fields of a hash. */
static void change(struct decoding *d, size_t key)
{
    enum { ELEMENT_BYTES = 2 };
    struct monitor_word added = {.len = 0};

    for (size_t i = key + 1; i < d->line->count; i++) {
        added.len += d->line->words[i].len + ELEMENT_BYTES;
        if (word(d, i).len > added.text.len)
            added.text = word(d, i);
    }
    if (key < d->line->count)
        emit(d, TRAFFIC_CHANGE, word(d, key), added, NO_TTL);
}

/* ---- memcached ---- */

/* Recognises "set key flags exptime bytes ... value", with `flags` at this index. */
static bool is_memcached_store(const struct decoding *d, size_t flags)
{
    return is_number(d, flags) && is_number(d, flags + 1) && is_number(d, flags + 2);
}

/* In the binary protocol, a write looks like that of redis. */
static void store_for_memcached(struct decoding *d, enum traffic_op op, size_t flags)
{
    struct monitor_word value = d->line->words[d->line->count - 1];

    if (!is_memcached_store(d, flags)) {
        store(d, op, 1, 2, ttl_in_options(d, 3));
        return;
    }
    if (number_of(word(d, flags + 2)) == 0)
        value = no_value;
    emit(d, op, word(d, 1), value, op == TRAFFIC_CHANGE ? NO_TTL : ttl_of_exptime(d, word(d, flags + 1)));
}

static void on_replace(struct decoding *d)
{
    store_for_memcached(d, TRAFFIC_REPLACE, 2);
}

static void on_store(struct decoding *d)
{
    store_for_memcached(d, TRAFFIC_SET, 2);
}

static void on_add(struct decoding *d)
{
    store_for_memcached(d, TRAFFIC_ADD, 2);
}

static void on_append(struct decoding *d)
{
    store_for_memcached(d, TRAFFIC_CHANGE, 2);
}

static void on_lease_set(struct decoding *d)
{
    store_for_memcached(d, TRAFFIC_SET, 3);
}

static void on_gat(struct decoding *d)
{
    d->of_one_key = d->line->count <= 3;
    if (d->line->count == 2) /* the binary protocol */
        use(d, TRAFFIC_GET, 1, NO_TTL);
    for (size_t i = 2; i < d->line->count; i++) {
        use(d, TRAFFIC_GET, i, NO_TTL);
        use(d, TRAFFIC_EXPIRE, i, ttl_of_exptime(d, word(d, 1)));
    }
}

/* Finds a flag of a meta command among the words from `first` to before `end`, and returns the text behind
 * its letter. */
static bool find_flag(const struct decoding *d, size_t first, size_t end, uint8_t name, struct slice *rest)
{
    for (size_t i = first; i < end; i++)
        if (word(d, i).len > 0 && word(d, i).data[0] == name) {
            *rest = (struct slice){word(d, i).data + 1, word(d, i).len - 1};
            return true;
        }
    return false;
}

static enum traffic_op op_of_mode(uint8_t mode)
{
    return (mode | 0x20) == 'e'                           ? TRAFFIC_ADD
           : (mode | 0x20) == 'r'                         ? TRAFFIC_REPLACE
           : (mode | 0x20) == 'a' || (mode | 0x20) == 'p' ? TRAFFIC_CHANGE
                                                          : TRAFFIC_SET;
}

/* mg, ms, md and ma. */
static void on_meta(struct decoding *d)
{
    uint8_t verb = letter(d, 1), decoded[256];
    bool has_value = verb == 's' && number_of(word(d, 2)) > 0;
    size_t end = d->line->count - has_value;
    struct slice key = word(d, 1), flag;
    bool has_ttl = find_flag(d, 2, end, 'T', &flag);
    int64_t ttl = has_ttl ? ttl_of_exptime(d, flag) : NO_TTL;

    if (d->line->count < 2)
        return;
    if (find_flag(d, 2, end, 'b', &flag)) {
        if (sodium_base642bin(decoded, sizeof decoded, (const char *)key.data, key.len, NULL, &key.len, NULL,
                              sodium_base64_VARIANT_ORIGINAL) != 0)
            return;
        key.data = decoded;
    }
    if (verb == 's') {
        emit(d, find_flag(d, 2, end, 'M', &flag) && flag.len > 0 ? op_of_mode(flag.data[0]) : TRAFFIC_SET,
             key, has_value ? d->line->words[end] : no_value, ttl);
        return;
    }
    emit(d, verb == 'g' ? TRAFFIC_GET : verb == 'd' ? TRAFFIC_DELETE : TRAFFIC_CHANGE, key, no_value, NO_TTL);
    if (has_ttl && verb != 'd')
        emit(d, TRAFFIC_EXPIRE, key, no_value, ttl);
}

/* ---- redis ---- */

static void on_read(struct decoding *d)
{
    use(d, TRAFFIC_GET, 1, NO_TTL);
}

static void on_field_read(struct decoding *d)
{
    d->sink->field_reads++;
    on_read(d);
}

static void on_reads(struct decoding *d)
{
    use_each(d, TRAFFIC_GET, 1, d->line->count);
}

static void on_delete(struct decoding *d)
{
    use(d, TRAFFIC_DELETE, 1, NO_TTL);
}

static void on_deletes(struct decoding *d)
{
    use_each(d, TRAFFIC_DELETE, 1, d->line->count);
}

static void on_change(struct decoding *d)
{
    change(d, 1);
}

static void on_wholesale(struct decoding *d)
{
    d->sink->wholesale++;
}

static void on_nothing(struct decoding *d)
{
    (void)d;
}

static enum traffic_op op_of_set(const struct decoding *d, size_t options)
{
    return find_option(d, options, "nx") > 0   ? TRAFFIC_ADD
           : find_option(d, options, "xx") > 0 ? TRAFFIC_REPLACE
                                               : TRAFFIC_SET;
}

static void on_set(struct decoding *d)
{
    if (is_memcached_store(d, 2))
        on_store(d);
    else if (find_option(d, 3, "keepttl") > 0)
        store(d, TRAFFIC_CHANGE, 1, 2, NO_TTL);
    else
        store(d, op_of_set(d, 3), 1, 2, ttl_in_options(d, 3));
}

static bool counts_in_ms(const struct decoding *d)
{
    return letter(d, 0) == 'p';
}

static void on_setex(struct decoding *d)
{
    store(d, TRAFFIC_SET, 1, 3, ttl_of(d, number_of(word(d, 2)), counts_in_ms(d) ? 1 : 1000, false));
}

static void on_setlease(struct decoding *d)
{
    store(d, TRAFFIC_SET, 1, 3, ttl_in_options(d, 4));
}

static void on_restore(struct decoding *d)
{
    int64_t ms = number_of(word(d, 2));

    store(d, TRAFFIC_SET, 1, 3, ms == 0 ? NO_TTL : ttl_of(d, ms, 1, find_option(d, 4, "absttl") > 0));
}

static void store_pairs(struct decoding *d, enum traffic_op op, size_t first, size_t end, int64_t ttl)
{
    d->of_one_key = end == first + 2;
    for (size_t i = first; i < end && i < d->line->count; i += 2)
        store(d, op, i, i + 1, ttl);
}

static void on_mset(struct decoding *d)
{
    store_pairs(d, slice_is(word(d, 0), "mset") ? TRAFFIC_SET : TRAFFIC_ADD, 1, d->line->count, NO_TTL);
}

/* Returns the number of keys that this word announces. */
static size_t key_count(const struct decoding *d, size_t i)
{
    int64_t n = number_of(word(d, i));

    return n > 0 ? (size_t)n : 0;
}

static void on_msetex(struct decoding *d)
{
    size_t end = 2 + 2 * key_count(d, 1);

    store_pairs(d, op_of_set(d, end), 2, end, ttl_in_options(d, end));
}

static void on_counted_reads(struct decoding *d)
{
    use_each(d, TRAFFIC_GET, 2, 2 + key_count(d, 1));
}

static void on_xread(struct decoding *d)
{
    size_t first = find_option(d, 1, "streams") + 1;

    if (first > 1)
        use_each(d, TRAFFIC_GET, first, first + (d->line->count - first) / 2);
}

static void on_getex(struct decoding *d)
{
    on_read(d);
    if (d->line->count > 2)
        use(d, TRAFFIC_EXPIRE, 1, ttl_in_options(d, 2));
}

static void on_getdel(struct decoding *d)
{
    on_read(d);
    on_delete(d);
}

static enum traffic_op op_of_expire(const struct decoding *d)
{
    static const char *const conditions[] = {"nx", "xx", "gt", "lt"};

    for (unsigned i = 4; i-- > 0;) /* XX may come together with GT or LT */
        if (find_option(d, 3, conditions[i]) > 0)
            return TRAFFIC_EXPIRE_NX + i;
    return TRAFFIC_EXPIRE;
}

static void on_expire(struct decoding *d)
{
    bool is_moment = letter(d, word(d, 0).len - 1) == 't';

    if (is_number(d, 2))
        use(d, op_of_expire(d), 1, ttl_of(d, number_of(word(d, 2)), counts_in_ms(d) ? 1 : 1000, is_moment));
}

static void on_persist(struct decoding *d)
{
    use(d, TRAFFIC_EXPIRE, 1, NO_TTL);
}

/* memcached's touch has a key and an exptime, and redis's has only keys. */
static void on_touch(struct decoding *d)
{
    if (is_number(d, 2) && !is_number(d, 1))
        use(d, TRAFFIC_EXPIRE, 1, ttl_of_exptime(d, word(d, 2)));
    else
        on_reads(d);
}

static void on_second_changed(struct decoding *d)
{
    d->of_one_key = false;
    change(d, 2);
}

static void on_rename(struct decoding *d)
{
    on_second_changed(d);
    on_delete(d);
}

static void on_invalidate(struct decoding *d)
{
    if (d->line->count > 2 && (slice_is(word(d, 1), "prefix") || slice_is(word(d, 1), "tag")))
        on_wholesale(d);
    else
        on_deletes(d);
}

/* ---- the table ---- */

/* clang-format off */
static const struct {
    void (*decode)(struct decoding *);
    const char *names;
} specials[] = {
    {on_reads, "get gets bget lease-get"},
    {on_read, "getlease hgetex hgetdel georadius georadiusbymember sort"},
    {on_field_read, "hget hmget"},
    {on_counted_reads, "sintercard zunion zinter zdiff zintercard"},
    {on_xread, "xread"},
    {on_getex, "getex"},
    {on_getdel, "getdel"},
    {on_gat, "gat gats"},
    {on_set, "set getset"},
    {on_setex, "setex psetex"},
    {on_setlease, "setlease"},
    {on_lease_set, "lease-set"},
    {on_store, "cas"},
    {on_replace, "replace"},
    {on_add, "add setnx"},
    {on_append, "append prepend"},
    {on_restore, "restore restore-asking"},
    {on_mset, "mset msetnx"},
    {on_msetex, "msetex"},
    {on_meta, "mg ms md ma"},
    {on_change, "incr decr"},
    {on_second_changed, "copy smove lmove blmove rpoplpush brpoplpush bitop"},
    {on_rename, "rename renamenx"},
    {on_expire, "expire pexpire expireat pexpireat"},
    {on_persist, "persist"},
    {on_touch, "touch"},
    {on_deletes, "del unlink"},
    {on_delete, "delete delex delifeq move"},
    {on_invalidate, "invalidate"},
    {on_wholesale, "flushall flushdb flush_all swapdb invalidategroup mi"},
    {on_nothing, "tag"},
};
/* clang-format on */

static const struct {
    const char *name;
    uint32_t flags;
    int first_key, last_key;
} commands[] = {
#define COMMAND(name, handler, arity, flags, first_key, last_key, ...) {#name, flags, first_key, last_key},
#include "server/command/commands.def"
#undef COMMAND
};

enum { NAME_MAX_LEN = 24, VERBS_MAX = sizeof commands / sizeof *commands + 64 };

static struct verb_decoder {
    char name[NAME_MAX_LEN];
    void (*decode)(struct decoding *);
} verbs[VERBS_MAX];
static size_t verb_count;

/* The first decoder for a name stays. */
static void add_verb(const char *name, size_t len, void (*decode)(struct decoding *))
{
    for (size_t i = 0; i < verb_count; i++)
        if (slice_equals(slice_of(verbs[i].name), (struct slice){(const uint8_t *)name, len}))
            return;
    CHECK(verb_count < VERBS_MAX && len < NAME_MAX_LEN);
    memcpy(verbs[verb_count].name, name, len);
    verbs[verb_count++].decode = decode;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

static void make_verbs(void)
{
    for (size_t i = 0; i < sizeof specials / sizeof *specials; i++)
        for (const char *at = specials[i].names; *at != '\0'; at += strspn(at, " ")) {
            add_verb(at, strcspn(at, " "), specials[i].decode);
            at += strcspn(at, " ");
        }
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        const char *name = commands[i].name;

        if (commands[i].first_key == 1 && (commands[i].flags & CMD_READONLY))
            add_verb(name, strlen(name), commands[i].last_key < 0 ? on_reads : on_read);
        else if (commands[i].first_key == 1 && (commands[i].flags & CMD_DENYOOM))
            add_verb(name, strlen(name), on_change);
    }
    qsort(verbs, verb_count, sizeof *verbs, by_name);
}

size_t monitor_events(const struct monitor_line *line, struct traffic_sink *sink)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct decoding d = {.line = line, .sink = sink, .of_one_key = true};
    struct slice verb = word(&d, 0);
    const struct verb_decoder *found;
    char name[NAME_MAX_LEN] = "";

    pthread_once(&once, make_verbs);
    for (size_t i = 0; i < verb.len && i + 1 < sizeof name; i++)
        name[i] = (char)(verb.data[i] >= 'A' && verb.data[i] <= 'Z' ? verb.data[i] | 0x20 : verb.data[i]);
    if (strlen(name) != verb.len ||
        (found = bsearch(name, verbs, verb_count, sizeof *verbs, by_name)) == NULL)
        return 0;
    sink->lost += line->words_left_out;
    found->decode(&d);
    return d.events;
}
