/* options_values.c - checks and stores the values of options, and prints them. */
#include <ctype.h>
#include <limits.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "server/base/check.h"
#include "server/options/event_classes.h"
#include "server/options/networks.h"
#include "server/options/options_table.h"

#define KIB (UINT64_C(1) << 10)
#define MIB (UINT64_C(1) << 20)
#define TIB (UINT64_C(1) << 40)

/* ---- values in ------------------------------------------------------ */

bool option_parse_digits(const char *text, size_t length, unsigned base, uint64_t *out)
{
    uint64_t n = 0;

    if (length == 0)
        return false;
    for (size_t i = 0; i < length; i++) {
        unsigned digit = (unsigned)(text[i] - '0');

        if (text[i] < '0' || digit >= base || n > (UINT64_MAX - digit) / base)
            return false;
        n = n * base + digit;
    }
    *out = n;
    return true;
}

/* Reads a size in the form that Corral's tools print, such as 1GiB or "1.5 GiB". */
static bool parse_printed_size(const char *text, uint64_t *out)
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB"};
    char *end;
    double bytes = strtod(text, &end);

    if (end != text + strspn(text, "0123456789."))
        return false;
    end += *end == ' ';
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        bytes *= KIB;
        if (strcasecmp(end, units[i]) == 0 && bytes < (double)INT64_MAX) {
            *out = (uint64_t)bytes;
            return true;
        }
    }
    return false;
}

bool option_parse_size(const char *text, uint64_t *out)
{
    static const struct {
        const char *unit;
        uint64_t bytes;
    } units[] = {
        {"", 1},
        {"b", 1},
        {"k", 1000},
        {"kb", KIB},
        {"m", 1000000},
        {"mb", MIB},
        {"g", 1000000000},
        {"gb", UINT64_C(1) << 30},
        {"t", 1000000000000},
        {"tb", TIB},
    };
    size_t digits = strspn(text, "0123456789");
    uint64_t n;

    if (!option_parse_digits(text, digits, 10, &n))
        return false;
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (strcasecmp(text + digits, units[i].unit) == 0)
            return !ckd_mul(out, n, units[i].bytes);
    }
    return parse_printed_size(text, out);
}

/* Returns the position of a word in a list that is separated by spaces: 0 for the first, -1 if it is
 * missing. */
static int position_in(const char *list, const char *word)
{
    size_t length = strlen(word);
    int position = 0;

    for (const char *at = list; *at != '\0'; position++) {
        size_t word_length = strcspn(at, " ");

        if (word_length == length && strncasecmp(at, word, length) == 0)
            return position;
        at += word_length;
        at += strspn(at, " ");
    }
    return -1;
}

static enum option_status refuse_choice(const struct option_row *row, struct option_error *err)
{
    char list[OPTION_ERROR_MAX];
    size_t length = 0;

    for (const char *at = row->choices; *at != '\0' && length + 3 < sizeof list; at++) {
        if (*at == ' ')
            list[length++] = ',';
        list[length++] = *at;
    }
    list[length] = '\0';
    option_say(err, "argument(s) must be one of the following: %s", list);
    return OPTION_BAD_VALUE;
}

static enum option_status refuse_range(const struct option_row *row, struct option_error *err)
{
    if (row->min == row->max)
        option_say(err, "argument can only be %ju", (uintmax_t)row->min);
    else if (row->kind == KIND_MODE)
        option_say(err, "argument must be between %jo and %jo inclusive", (uintmax_t)row->min,
                   (uintmax_t)row->max);
    else
        option_say(err, "argument must be between %jd and %jd inclusive", (intmax_t)row->min,
                   (intmax_t)row->max);
    return OPTION_BAD_VALUE;
}

static enum option_status set_flag(bool *field, const char *value, struct option_error *err)
{
    bool yes = strcasecmp(value, "yes") == 0;

    if (!yes && strcasecmp(value, "no") != 0) {
        option_say(err, "argument must be 'yes' or 'no'");
        return OPTION_BAD_VALUE;
    }
    __atomic_store_n(field, yes, __ATOMIC_RELAXED);
    return OPTION_OK;
}

/* If redis accepts a number that Corral does not support, replaces it by the nearest supported one. If 0
 * means that redis chooses a port, this is Corral's default port. Returns false if redis does not accept the
 * number either. */
static bool fit(struct options *o, const struct option_row *row, int64_t *number)
{
    int64_t min = (int64_t)row->min, max = (int64_t)row->max;

    if (*number >= min && *number <= max)
        return true;
    if (!redis_option_in_range(row->name, *number))
        return false;
    if (*number == 0 && max == UINT16_MAX)
        *number = strtoll(row->value, NULL, 10);
    else
        *number = *number < min ? min : max;
    o->given[row - option_rows] = OPTION_FITTED;
    return true;
}

static enum option_status set_number(struct options *o, const struct option_row *row, const char *value,
                                     struct option_error *err)
{
    unsigned base = row->kind == KIND_MODE ? 8 : 10;
    bool negative = base == 10 && value[0] == '-';
    uint64_t n;
    int64_t number;

    if (!option_parse_digits(value + negative, strlen(value) - negative, base, &n)) {
        option_say(err, base == 8 ? "argument couldn't be parsed as an octal number"
                                  : "argument couldn't be parsed into an integer");
        return OPTION_BAD_VALUE;
    }
    number = negative ? -(int64_t)n : (int64_t)n;
    if (n > INT64_MAX || !fit(o, row, &number))
        return refuse_range(row, err);
    __atomic_store_n((int *)option_field(o, row), (int)number, __ATOMIC_RELAXED);
    return OPTION_OK;
}

static enum option_status set_size(struct options *o, const struct option_row *row, const char *value,
                                   struct option_error *err)
{
    uint64_t n;
    int64_t bytes;

    if (!option_parse_size(value, &n)) {
        option_say(err, "argument must be a memory value");
        return OPTION_BAD_VALUE;
    }
    bytes = n < INT64_MAX ? (int64_t)n : INT64_MAX;
    if (!fit(o, row, &bytes))
        return refuse_range(row, err);
    __atomic_store_n((size_t *)option_field(o, row), (size_t)bytes, __ATOMIC_RELAXED);
    return OPTION_OK;
}

/* Reads "10%", or a number of bytes. */
static enum option_status set_share(struct options *o, const struct option_row *row, const char *value,
                                    struct option_error *err)
{
    size_t length = strlen(value);
    uint64_t percent;

    if (length == 0 || value[length - 1] != '%')
        return set_size(o, row, value, err);
    if (!option_parse_digits(value, length - 1, 10, &percent) || percent > 100) {
        option_say(err, "argument must be a memory value or a percentage from 0%% to 100%%");
        return OPTION_BAD_VALUE;
    }
    __atomic_store_n((size_t *)option_field(o, row), percent > 0 ? (size_t)percent | OPTION_PERCENT : 0,
                     __ATOMIC_RELAXED);
    return OPTION_OK;
}

static enum option_status set_events(struct options *o, const struct option_row *row, const char *value,
                                     struct option_error *err)
{
    int classes;

    if (!event_classes_read(value, &classes)) {
        option_say(err, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
        return OPTION_BAD_VALUE;
    }
    if (event_classes_lack(value))
        o->given[row - option_rows] = OPTION_FITTED;
    __atomic_store_n((int *)option_field(o, row), classes, __ATOMIC_RELAXED);
    return OPTION_OK;
}

/* ---- client-output-buffer-limit ---- */

enum { CLASS_WORDS = 4, CLASSES_WORDS_MAX = 8 * CLASS_WORDS };

/* Reads the words of one class, for example "normal 0 0 0". *row becomes NULL if Corral does not have this
 * class. */
static bool read_class(const char *const words[CLASS_WORDS], const struct option_row **row, uint64_t *limit,
                       struct option_error *err)
{
    uint64_t soft, seconds;

    *row = NULL;
    if (strcasecmp(words[0], "normal") == 0) {
        *row = option_row_find("client-output-buffer-limit");
    } else if (strcasecmp(words[0], "pubsub") == 0) {
        *row = option_row_find("client-output-buffer-limit-pubsub");
    } else if (strcasecmp(words[0], "replica") != 0 && strcasecmp(words[0], "slave") != 0) {
        option_say(err, "'%.40s' is no class of clients: there are normal, replica and pubsub", words[0]);
        return false;
    }
    if (option_parse_size(words[1], limit) && option_parse_size(words[2], &soft) &&
        option_parse_digits(words[3], strlen(words[3]), 10, &seconds))
        return true;
    option_say(err, "the class '%s' needs two memory values and a number of seconds", words[0]);
    return false;
}

static void set_limit(struct options *o, const struct option_row *row, uint64_t limit)
{
    if (limit == 0 || limit > row->max)
        limit = row->max; /* maxmemory-clients still limits the memory of all clients */
    if (limit < row->min)
        limit = row->min;
    o->given[row - option_rows] = OPTION_GIVEN;
    __atomic_store_n((size_t *)option_field(o, row), (size_t)limit, __ATOMIC_RELAXED);
}

/* Reads a number of bytes, or the form of redis: "normal 0 0 0 replica 256mb 64mb 60 pubsub 32mb 8mb 60". For
 * each class of clients, this contains a hard limit, a soft limit, and the seconds for the soft limit. Only
 * the hard limits are used; 0 means no limit. In Corral, the limit of subscribers is a separate option. */
static enum option_status set_classes(struct options *o, const struct option_row *row, const char *value,
                                      struct option_error *err)
{
    const char *words[CLASSES_WORDS_MAX], *word;
    char copy[OPTION_VALUE_MAX], *rest = copy;
    const struct option_row *which;
    uint64_t limit;
    size_t n = 0;

    if (value[0] == '\0')
        return OPTION_OK; /* if no class is given, nothing changes */
    if (strchr(value, ' ') == NULL || strlen(value) >= sizeof copy)
        return set_size(o, row, value, err);
    strcpy(copy, value);
    while ((word = strtok_r(rest, " ", &rest)) != NULL && n < CLASSES_WORDS_MAX)
        words[n++] = word;
    if (n == 0 || n % CLASS_WORDS != 0 || word != NULL) {
        option_say(err,
                   "argument must be a memory value, or for each class its name, two memory values and a "
                   "number of seconds");
        return OPTION_BAD_VALUE;
    }
    for (size_t i = 0; i < n; i += CLASS_WORDS) {
        if (!read_class(words + i, &which, &limit, err))
            return OPTION_BAD_VALUE;
    }
    for (size_t i = 0; i < n; i += CLASS_WORDS) {
        if (read_class(words + i, &which, &limit, err) && which != NULL)
            set_limit(o, which, limit);
    }
    return OPTION_OK;
}

/* Returns the limit, or 0 if there is none, like in redis. */
static size_t hard_limit(const struct options *o, const char *name)
{
    const struct option_row *row = option_row_find(name);
    size_t limit = __atomic_load_n((size_t *)option_field(o, row), __ATOMIC_RELAXED);

    return limit < row->max ? limit : 0;
}

/* Prints all three classes, because metrics exporters split this text and expect a fixed number of words. */
void option_classes_print(const struct options *o, char *out, size_t room)
{
    snprintf(out, room, "normal %zu 0 0 slave 0 0 0 pubsub %zu 0 0",
             hard_limit(o, "client-output-buffer-limit"), hard_limit(o, "client-output-buffer-limit-pubsub"));
}

/* ---- words ---- */

static enum option_status set_choice(int *field, const struct option_row *row, const char *value,
                                     struct option_error *err)
{
    int position = position_in(row->choices, value);

    if (position < 0)
        return refuse_choice(row, err);
    __atomic_store_n(field, position, __ATOMIC_RELAXED);
    return OPTION_OK;
}

static enum option_status set_string(char **field, const char *value, struct option_error *err)
{
    if (strlen(value) >= OPTION_VALUE_MAX) {
        option_say(err, "argument must be at most %d bytes long", OPTION_VALUE_MAX - 1);
        return OPTION_BAD_VALUE;
    }

    char *copy = strdup(value);

    if (copy == NULL) {
        option_say(err, "out of memory");
        return OPTION_BAD_VALUE;
    }
    free(*field);
    *field = copy;
    return OPTION_OK;
}

/* Clients get the value together with other words, for example in CLUSTER NODES. So it must not contain
 * characters that end a word. */
static enum option_status set_text(struct options *o, const struct option_row *row, const char *value,
                                   struct option_error *err)
{
    for (const char *c = value; option_is_host(row) && *c != '\0'; c++) {
        if (isalnum((unsigned char)*c) || strchr(".-_:%", *c) != NULL)
            continue;
        option_say(err, "argument must be an address, or a name of letters, digits and .-_");
        return OPTION_BAD_VALUE;
    }
    return set_string(option_field(o, row), value, err);
}

static enum option_status set_words(struct options *o, const struct option_row *row, const char *value,
                                    struct option_error *err)
{
    struct slice wrong;

    if (option_is_networks(row) && !networks_check(value, &wrong)) {
        option_say(err, "'%.*s' is neither an IP address nor the beginning of a network, such as 10.0.1.0/24",
                   (int)(wrong.len < 60 ? wrong.len : 60), (const char *)wrong.data);
        return OPTION_BAD_VALUE;
    }
    return set_string(option_field(o, row), value, err);
}

/* Stores the name in lower case, because the names of the policies are in lower case. */
static enum option_status set_policy(struct options *o, const struct option_row *row, const char *value,
                                     struct option_error *err)
{
    char name[OPTION_NAME_MAX + 1];
    /* corral-sim calls the policies by their bare names, such as arc. */
    bool is_bare = strchr(value, '-') == NULL && strcasecmp(value, "noeviction") != 0;

    if (snprintf(name, sizeof name, "%s%s", is_bare ? "allkeys-" : "", value) > OPTION_NAME_MAX)
        return refuse_choice(row, err);
    for (char *c = name; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (strcmp(name, "allkeys-lrm") == 0 || strcmp(name, "volatile-lrm") == 0) {
        name[strlen(name) - 1] = 'u'; /* "least recently modified": the nearest policy also counts reads */
        o->given[row - option_rows] = OPTION_FITTED;
    }
    if (o->policy_ok != NULL ? !o->policy_ok(name) : position_in(row->choices, name) < 0)
        return refuse_choice(row, err);
    return set_string(option_field(o, row), name, err);
}

/* Only stores the value for CONFIG GET. It has no other effect. */
static enum option_status set_redis(struct options *o, const struct option_row *row, const char *value,
                                    struct option_error *err)
{
    char text[OPTION_VALUE_MAX];

    return redis_option_read(row, value, text, err) ? set_string(option_field(o, row), text, err)
                                                    : OPTION_BAD_VALUE;
}

static enum option_status set_own(struct options *o, const struct option_row *row, const char *value,
                                  struct option_error *err)
{
    switch (row->kind) {
    case KIND_FLAG:
    case KIND_SWITCH: return set_flag(option_field(o, row), value, err);
    case KIND_NUMBER:
    case KIND_MODE: return set_number(o, row, value, err);
    case KIND_EVENTS: return set_events(o, row, value, err);
    case KIND_SIZE: return set_size(o, row, value, err);
    case KIND_CLASSES: return set_classes(o, row, value, err);
    case KIND_SHARE: return set_share(o, row, value, err);
    case KIND_CHOICE: return set_choice(option_field(o, row), row, value, err);
    case KIND_TEXT: return set_text(o, row, value, err);
    case KIND_WORDS: return set_words(o, row, value, err);
    case KIND_RULES: return set_string(option_field(o, row), value, err);
    case KIND_POLICY: return set_policy(o, row, value, err);
    case KIND_IDLE:
    case KIND_PROMISE:
    case KIND_GUARD:
    case KIND_SAME:
    case KIND_LINES:
    case KIND_PASSWORD: break;
    }
    CHECK_UNREACHABLE();
}

enum option_status option_row_set(struct options *o, const struct option_row *row, const char *value,
                                  struct option_error *err)
{
    uint8_t *given, before;
    enum option_status status;

    if (option_is_redis(row))
        return set_redis(o, row, value, err);
    given = &o->given[row - option_rows];
    before = *given;
    *given = OPTION_GIVEN;
    if ((status = set_own(o, row, value, err)) != OPTION_OK)
        *given = before;
    return status;
}

/* ---- values out ----------------------------------------------------- */

static void choice_print(const struct option_row *row, int position, char *out, size_t room)
{
    const char *at = row->choices;

    for (; position > 0; position--) {
        at += strcspn(at, " ");
        at += strspn(at, " ");
    }
    snprintf(out, room, "%.*s", (int)strcspn(at, " "), at);
}

static void share_print(size_t value, char *out, size_t room)
{
    if (value & OPTION_PERCENT)
        snprintf(out, room, "%zu%%", value & ~OPTION_PERCENT);
    else
        snprintf(out, room, "%zu", value);
}

/* Like snprintf() with "%s", which takes several times as long. */
static void copy_text(char *out, size_t room, const char *text)
{
    *(char *)mempcpy(out, text, strnlen(text, room - 1)) = '\0';
}

static void redis_get(const struct options *o, const struct option_row *row, char *out, size_t room)
{
    const char *kept = *(char **)option_field(o, row);
    char text[OPTION_VALUE_MAX];
    struct option_error err;

    if (kept == NULL) {
        CHECK(redis_option_read(row, row->value, text, &err));
        kept = text;
    }
    copy_text(out, room, kept);
}

void option_row_get(const struct options *o, const struct option_row *row, char *out, size_t room)
{
    switch (row->kind) {
    case KIND_FLAG:
    case KIND_SWITCH:
        copy_text(out, room, __atomic_load_n((bool *)option_field(o, row), __ATOMIC_RELAXED) ? "yes" : "no");
        return;
    case KIND_NUMBER:
        snprintf(out, room, "%d", __atomic_load_n((int *)option_field(o, row), __ATOMIC_RELAXED));
        return;
    case KIND_MODE:
        snprintf(out, room, "%o", (unsigned)__atomic_load_n((int *)option_field(o, row), __ATOMIC_RELAXED));
        return;
    case KIND_EVENTS: {
        char letters[EVENT_CLASSES_TEXT];

        event_classes_print(__atomic_load_n((int *)option_field(o, row), __ATOMIC_RELAXED), letters);
        copy_text(out, room, letters);
        return;
    }
    case KIND_SIZE:
    case KIND_CLASSES:
        snprintf(out, room, "%zu", __atomic_load_n((size_t *)option_field(o, row), __ATOMIC_RELAXED));
        return;
    case KIND_SHARE:
        share_print(__atomic_load_n((size_t *)option_field(o, row), __ATOMIC_RELAXED), out, room);
        return;
    case KIND_CHOICE:
        choice_print(row, __atomic_load_n((int *)option_field(o, row), __ATOMIC_RELAXED), out, room);
        return;
    case KIND_TEXT:
    case KIND_WORDS:
    case KIND_RULES:
    case KIND_POLICY: copy_text(out, room, *(char **)option_field(o, row)); return;
    case KIND_IDLE:
    case KIND_PROMISE:
    case KIND_GUARD: redis_get(o, row, out, room); return;
    case KIND_SAME:
    case KIND_LINES:
    case KIND_PASSWORD: break;
    }
    CHECK_UNREACHABLE();
}

void option_size_print(uint64_t bytes, char *out, size_t room)
{
    static const char *const units[] = {"", "kb", "mb", "gb", "tb"};
    size_t unit = 0;

    while (unit < 4 && bytes > 0 && bytes % 1024 == 0) {
        bytes /= 1024;
        unit++;
    }
    snprintf(out, room, "%ju%s", (uintmax_t)bytes, units[unit]);
}
