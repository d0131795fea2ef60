#include "server/options/options.h"

#include <ctype.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "server/base/check.h"
#include "server/base/nearest.h"
#include "server/options/option_names.h"
#include "server/options/options_table.h"

#define START        0U
#define LIVE         1U
#define GUARDED      2U
#define SECRET       4U
#define HOST         8U
#define ADDS         16U
#define COMMON       32U
#define NETWORKS     64U
#define LOCAL        128U
#define SAVED        256U
#define KIB          (UINT64_C(1) << 10)
#define MIB          (UINT64_C(1) << 20)
#define TIB          (UINT64_C(1) << 40)
#define FIELD(field) offsetof(struct options, field)

/* clang-format off */
#define ROW(field, name, value, choices, min, max, kind, when, help) \
    {name, value, choices, help, FIELD(field), (uint64_t)(min), (uint64_t)(max), kind, kind, when},
#define REDIS_ROW(type, name, value, kind, why) {name, value, "", why, 0, 0, 0, kind, KIND_##type, LIVE},

const struct option_row option_rows[OPTION_ROWS] = {
#define FLAG(field, name, value, when, help)              ROW(field, name, value, "", 0, 0, KIND_FLAG, when, help)
#define SWITCH(field, name, value, when, help)            ROW(field, name, value, "", 0, 0, KIND_SWITCH, when, help)
#define NUMBER(field, name, value, min, max, when, help)  ROW(field, name, value, "", min, max, KIND_NUMBER, when, help)
#define MODE(field, name, value, min, max, when, help)    ROW(field, name, value, "", min, max, KIND_MODE, when, help)
#define EVENTS(field, name, value, when, help)            ROW(field, name, value, "", 0, 0, KIND_EVENTS, when, help)
#define SIZE(field, name, value, min, max, when, help)    ROW(field, name, value, "", min, max, KIND_SIZE, when, help)
#define CLASSES(field, name, value, min, max, when, help) ROW(field, name, value, "", min, max, KIND_CLASSES, when, help)
#define SHARE(field, name, value, min, max, when, help)   ROW(field, name, value, "", min, max, KIND_SHARE, when, help)
#define CHOICE(field, name, value, choices, when, help)   ROW(field, name, value, choices, 0, 0, KIND_CHOICE, when, help)
#define TEXT(field, name, value, when, help)              ROW(field, name, value, "", 0, 0, KIND_TEXT, when, help)
#define WORDS(field, name, value, when, help)             ROW(field, name, value, "", 0, 0, KIND_WORDS, when, help)
#define RULES(field, name, value, when, help)             ROW(field, name, value, "", 0, 0, KIND_RULES, when, help)
#define POLICY(field, name, value, choices, when, help)   ROW(field, name, value, choices, 0, 0, KIND_POLICY, when, help)
#include "server/options/options.def"
#define IDLE(type, name, value, why)                      REDIS_ROW(type, name, value, KIND_IDLE, why)
#define PROMISE(type, name, value, why)                   REDIS_ROW(type, name, value, KIND_PROMISE, why)
#define GUARD(type, name, value, why)                     REDIS_ROW(type, name, value, KIND_GUARD, why)
#define SAME(name, option)                                REDIS_ROW(SAME, name, option, KIND_SAME, "")
#include "server/options/redis_options.def"
};
/* clang-format on */

void *option_field(const struct options *o, const struct option_row *row)
{
    size_t offset = row->offset;

    if (option_is_redis(row))
        offset = FIELD(redis) + (size_t)(row - option_rows - OPTIONS_OWN) * sizeof(char *);
    return (void *)((uintptr_t)o + offset);
}

static bool is_string(const struct option_row *row)
{
    return row->kind == KIND_TEXT || row->kind == KIND_WORDS || row->kind == KIND_RULES ||
           row->kind == KIND_POLICY || option_is_redis(row);
}

void option_say(struct option_error *err, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    vsnprintf(err->text, sizeof err->text, fmt, args);
    va_end(args);
    for (char *p = err->text; *p != '\0'; p++) {
        if (iscntrl((unsigned char)*p))
            *p = '?';
    }
}

/* ---- names ---------------------------------------------------------- */

const struct option_row *option_row_find(const char *name)
{
    size_t i = option_number(slice_of(name));

    if (i == OPTION_NAMES)
        return NULL;
    return option_rows[i].kind == KIND_SAME ? option_row_find(option_rows[i].value) : &option_rows[i];
}

/* Returns the option that the user probably means, or NULL. */
static const char *suggest(const char *name)
{
    /* Usual words for things that have another name here. Similar spelling would lead to options of redis. */
    static const struct {
        const char *word, *option;
    } synonyms[] = {
        {"replicas", "standby"},
        {"replication", "standby"},
        {"compression", "pack"},
        {"compress", "pack"},
        {"memory", "maxmemory"},
        {"policy", "maxmemory-policy"},
        {"eviction", "maxmemory-policy"},
        {"eviction-policy", "maxmemory-policy"},
        {"password", "requirepass"},
        {"host", "bind"},
        {"listen", "bind"},
        {"seeds", "cluster-seeds"},
        {"join", "cluster-seeds"},
        {"cluster", "cluster-enabled"},
        {"workers", "threads"},
        {"metrics-port", "http-port"},
    };
    struct nearest near = nearest_to(name);
    const char *option;

    for (size_t i = 0; i < OPTION_ROWS; i++)
        nearest_consider(&near, option_rows[i].name);
    option = near.name;
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++) {
        nearest_consider(&near, synonyms[i].word);
        if (near.name == synonyms[i].word)
            option = synonyms[i].option;
    }
    return option;
}

enum option_status option_refuse_unknown(const char *name, struct option_error *err)
{
    const char *option = suggest(name);

    if (option != NULL)
        option_say(err, "there is no such option; did you mean '%s'?", option);
    else
        option_say(err, "there is no such option; corrald --help lists them all");
    return OPTION_UNKNOWN;
}

/* ---- setting and asking ---------------------------------------------- */

enum option_status options_set(struct options *o, const char *name, const char *value,
                               struct option_error *err)
{
    const struct option_row *row = option_row_find(name);

    if (row == NULL)
        return option_refuse_unknown(name, err);
    return redis_option_allowed(o, row, value, err) ? option_row_set(o, row, value, err) : OPTION_BAD_VALUE;
}

enum option_status options_change(struct options *o, const char *name, const char *value,
                                  struct option_error *err)
{
    const struct option_row *row = option_row_find(name);
    enum option_status status;

    if (row == NULL)
        return option_refuse_unknown(name, err);
    if (!(row->when & LIVE)) {
        option_say(err, "can't set immutable config");
        return OPTION_IMMUTABLE;
    }
    if (!redis_option_kept(o, row, value, err))
        return OPTION_BAD_VALUE;
    if ((status = option_row_set(o, row, value, err)) == OPTION_OK && !option_is_redis(row)) {
        free(o->replaced[row - option_rows]);
        o->replaced[row - option_rows] = NULL;
    }
    return status;
}

bool options_get(const struct options *o, const char *name, char value[OPTION_VALUE_MAX])
{
    const struct option_row *row = option_row_find(name);

    if (row == NULL)
        return false;
    if (row->kind == KIND_CLASSES)
        option_classes_print(o, value, OPTION_VALUE_MAX);
    else if (row->kind == KIND_PROMISE) /* accept-redis-conf may have let another value in */
        snprintf(value, OPTION_VALUE_MAX, "%s", row->value);
    else
        option_row_get(o, row, value, OPTION_VALUE_MAX);
    return true;
}

enum option_given options_given(const struct options *o, const char *name)
{
    const struct option_row *row = option_row_find(name);

    if (row == NULL)
        return OPTION_DEFAULT;
    if (option_is_redis(row))
        return *(char **)option_field(o, row) != NULL ? OPTION_GIVEN : OPTION_DEFAULT;
    return o->given[row - option_rows];
}

size_t options_count(void)
{
    return OPTIONS_OWN;
}

size_t options_count_all(void)
{
    return OPTION_ROWS;
}

/* Returns true if the value of this option is a path. These names end in "file" or "unixsocket". */
static bool is_path(const char *name)
{
    size_t len = strlen(name);

    return (len >= 10 && strcmp(name + len - 10, "unixsocket") == 0) ||
           (len > 4 && strcmp(name + len - 4, "file") == 0);
}

const char *options_relative_path(const struct options *o)
{
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        if (option_rows[i].kind != KIND_TEXT || !is_path(option_rows[i].name))
            continue;

        const char *path = *(char **)option_field(o, &option_rows[i]);

        if (path[0] != '\0' && path[0] != '/')
            return option_rows[i].name;
    }
    return NULL;
}

bool option_is_host(const struct option_row *row)
{
    return row->when & HOST;
}

bool option_is_networks(const struct option_row *row)
{
    return row->when & NETWORKS;
}

bool option_is_common(const struct option_row *row)
{
    return row->when & COMMON;
}

bool option_adds_up(const struct option_row *row)
{
    return row->type == KIND_RULES || row->type == KIND_LINES || (row->when & ADDS);
}

const char *options_find(const char *name)
{
    const struct option_row *row = option_row_find(name);

    return row != NULL ? row->name : NULL;
}

const char *options_name(size_t i)
{
    CHECK(i < OPTION_ROWS);
    return option_rows[i].name;
}

bool options_is_live(size_t i)
{
    CHECK(i < OPTION_ROWS);
    return option_rows[i].when & LIVE;
}

static bool is_marked(const char *name, unsigned mark)
{
    const struct option_row *row = option_row_find(name);

    return row != NULL && (row->when & mark);
}

bool options_is_guarded(const char *name)
{
    return is_marked(name, GUARDED);
}

bool options_is_secret(const char *name)
{
    const struct option_row *row = option_row_find(name);

    return is_marked(name, SECRET) || (row != NULL && row->type == KIND_PASSWORD);
}

bool options_is_shared(const char *name)
{
    return is_marked(name, LIVE) && !is_marked(name, LOCAL) && option_row_find(name)->type != KIND_PASSWORD;
}

bool options_is_saved(const char *name)
{
    return is_marked(name, SAVED);
}

bool options_is_argument(const struct options *o, const char *name)
{
    const struct option_row *row = option_row_find(name);

    return row != NULL && o->is_argument[row - option_rows];
}

/* URLs of origins can contain passwords before the '@' or behind the '?'. */
bool options_have_secret(const struct options *o)
{
    return (o->users != NULL && o->users[0] != '\0') || o->requirepass[0] != '\0' ||
           strpbrk(o->origin, "@?") != NULL;
}

/* ---- the struct ----------------------------------------------------- */

void options_defaults(struct options *o)
{
    struct option_error err;

    memset(o, 0, sizeof *o);
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        enum option_status status = option_row_set(o, &option_rows[i], option_rows[i].value, &err);

        CHECK(status == OPTION_OK);
    }
    memset(o->given, OPTION_DEFAULT, sizeof o->given);
}

void options_free(struct options *o)
{
    for (size_t i = 0; i < OPTION_ROWS; i++) {
        if (!is_string(&option_rows[i]))
            continue;

        char **field = option_field(o, &option_rows[i]);

        free(*field);
        *field = NULL;
    }
    for (size_t i = 0; i < OPTIONS_OWN; i++) {
        free(o->replaced[i]);
        o->replaced[i] = NULL;
    }
    free(o->file);
    free(o->users);
    free(o->modules);
    o->file = o->users = o->modules = NULL;
}

bool options_copy(struct options *to, const struct options *from)
{
    bool good = true;

    *to = *from;
    memset(to->replaced, 0, sizeof to->replaced);
    to->file = from->file != NULL ? strdup(from->file) : NULL;
    to->users = from->users != NULL ? strdup(from->users) : NULL;
    to->modules = from->modules != NULL ? strdup(from->modules) : NULL;
    good = (from->file == NULL || to->file != NULL) && (from->users == NULL || to->users != NULL) &&
           (from->modules == NULL || to->modules != NULL);
    for (size_t i = 0; i < OPTION_ROWS; i++) {
        if (!is_string(&option_rows[i]))
            continue;

        char **field = option_field(to, &option_rows[i]);

        if (*field == NULL)
            continue; /* an option of redis with its default value */
        *field = strdup(*field);
        good = good && *field != NULL;
    }
    if (!good)
        options_free(to);
    return good;
}
