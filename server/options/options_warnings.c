#include "server/options/options_warnings.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/options/keep_words.h"
#include "server/options/options_table.h"
#include "server/options/kept_keys.h"

enum {
    TINY_BYTES = 16 * 1024, /* a smaller share of the memory is a percentage or a size without its unit */
    WORD_SHOWN = 60,
};
#define SHOWN(word) (int)((word).len < WORD_SHOWN ? (word).len : WORD_SHOWN), (const char *)(word).data

/* Returns true, so that a check can end with it. */
__attribute__((format(printf, 2, 3))) static bool say(struct option_error *why, const char *format, ...)
{
    char text[OPTION_ERROR_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    option_say(why, "%s", text);
    return true;
}

static bool has_any(struct slice word, const char *letters)
{
    for (size_t i = 0; i < word.len; i++) {
        if (strchr(letters, word.data[i]) != NULL)
            return true;
    }
    return false;
}

/* Returns the character behind "db:" and the digits that follow, or -1 if the word does not begin with "db:".
 * At the end of the word, this is 0. */
static int behind_database(struct slice word)
{
    size_t at = 3;

    if (word.len < at || memcmp(word.data, "db:", at) != 0)
        return -1;
    while (at < word.len && isdigit(word.data[at]))
        at++;
    return at < word.len ? word.data[at] : 0;
}

static bool warns_about_keep(const struct options *o, struct option_error *why)
{
    struct slice text = slice_of(o->keep), word;
    unsigned db;
    size_t len;

    while (keep_word_next(&text, &word)) {
        enum keep_word kind = keep_word_read(word, &db, &len);
        int next = behind_database(word);

        if (kind == KEEP_DATABASE && db >= (unsigned)o->databases)
            return say(why, "db:%u keeps nothing, because the last database is %d (the option databases)", db,
                       o->databases - 1);
        if (kind == KEEP_PREFIX && next == '*')
            return say(why,
                       "%.*s keeps no database, but the keys whose names begin like this. Write db:1 db:2 "
                       "for databases, or * for all keys",
                       SHOWN(word));
        if (kind == KEEP_PREFIX && next > 0 && strchr(",;\t", next) != NULL)
            return say(
                why,
                "%.*s is the beginning of one name, and keeps no database. Write spaces between the words",
                SHOWN(word));
    }
    return false;
}

/* Returns true for words that look like a switch. */
static bool is_like_switch(struct slice word)
{
    static const char *const words[] = {"yes",  "no",    "kept", "keep", "on", "off",
                                        "true", "false", "all",  "none", "0",  "1"};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (slice_is(word, words[i]))
            return true;
    }
    return false;
}

static bool warns_about_standby(const struct options *o, struct option_error *why)
{
    struct slice text = slice_of(o->standby), word;
    char consistency[OPTION_VALUE_MAX];

    if (o->standby[0] == '\0' || strcmp(o->standby, "no") == 0)
        return false;
    while (keep_word_next(&text, &word)) {
        int next = behind_database(word);

        if (slice_equals(word, slice_of("yes")) || slice_equals(word, slice_of("kept")))
            continue;
        if (is_like_switch(word))
            return say(
                why,
                "%.*s copies only the key with this name. Write yes, no, kept, or patterns such as session:*",
                SHOWN(word));
        if (next == 0 || next == '*')
            return say(why,
                       "%.*s is a pattern for names, and copies no database. Name the database in keep, and "
                       "write standby kept",
                       SHOWN(word));
        if (has_any(word, ",;") && memchr(word.data, '*', word.len - 1) != NULL)
            return say(why, "%.*s is a single pattern. Write spaces between several patterns", SHOWN(word));
    }
    if (strcmp(o->standby, "kept") == 0 && options_kept_keys(o)[0] == '\0')
        return say(why, "kept copies nothing as long as the option keep names no keys");
    if (options_get(o, "consistency", consistency) && strcmp(consistency, "strict") != 0)
        return say(why, "no key gets a replica, because this needs consistency strict");
    if (!o->cluster_enabled)
        return say(why,
                   "nothing is replicated, because this node is not in a cluster. Set cluster-enabled yes "
                   "and cluster-seeds, or use appendonly yes on a single node");
    return false;
}

static bool warns_about_policy(const struct options *o, struct option_error *why)
{
    if (options_assume_noeviction(o))
        return say(
            why,
            "the configuration is one for Redis, and names no policy. So the policy is noeviction, as in "
            "Redis, and a full node refuses writes. For a cache, write maxmemory-policy %s. To confirm "
            "the present choice, write maxmemory-policy noeviction",
            option_row_find("maxmemory-policy")->value);
    return options_given(o, "maxmemory-policy") == OPTION_DEFAULT && o->keep[0] == '\0' &&
           options_are_for_redis(o) &&
           say(why,
               "this node seems to replace Redis, and no policy is set. Redis then evicts nothing, but "
               "this node evicts any key, also queues and sessions. Name these in keep, or write "
               "maxmemory-policy noeviction. For a pure cache, write maxmemory-policy %s",
               o->maxmemory_policy);
}

static bool keeps_all(const struct options *o)
{
    struct slice text = slice_of(o->keep), word;

    while (keep_word_next(&text, &word)) {
        if (slice_is(word, "*"))
            return true;
    }
    return false;
}

static bool warns_about_eviction(const struct options *o, struct option_error *why)
{
    return keeps_all(o) && options_ask_for_eviction(o) &&
           say(why,
               "%s evicts nothing, because keep * keeps all keys. So a full node refuses writes. Name only "
               "sessions and jobs in keep, or write maxmemory-policy noeviction if you want this",
               o->maxmemory_policy);
}

static bool warns_about_keep_memory(const struct options *o, struct option_error *why)
{
    return keeps_all(o) && options_are_for_redis(o) && options_given(o, "keep-memory") == OPTION_DEFAULT &&
           say(why, "with keep *, the node refuses writes when half of maxmemory is used. Write keep-memory "
                    "100%%");
}

static bool warns_about_maxmemory(const struct options *o, struct option_error *why)
{
    return options_are_for_redis(o) && options_given(o, "maxmemory") == OPTION_DEFAULT &&
           say(why, "the configuration is one for Redis, and sets no limit. Redis then has none, but Corral "
                    "uses at most 1 GB. Write a size, or maxmemory 0 for all memory");
}

/* The nodes of a cluster hand their keys to each other when they restart. */
static bool warns_about_save_file(const struct options *o, struct option_error *why)
{
    if (options_name_redis_file(o, o->save_file))
        return say(why,
                   "this is the name of a file of Redis, which cannot start beside Corral's format. Choose "
                   "another name, for example items");
    return o->save_file[0] == '\0' && !o->appendonly && !o->cluster_enabled && options_are_for_redis(o) &&
           redis_would_save(o) &&
           say(why,
               "Redis saves its keys by default, but this node loses all of them when it stops. Write "
               "save-file items for planned restarts, or keep and appendonly yes for crashes, too. If you "
               "need no persistence, write save ''");
}

static bool warns_about_dbfilename(const struct options *o, struct option_error *why)
{
    return options_kept_keys(o)[0] != '\0' && options_name_redis_file(o, o->dbfilename) &&
           say(why,
               "backups go to %.80s.corral, because Redis would not start with Corral's format under the "
               "name of its own file. Let your scripts copy that file, and write its name here",
               o->dbfilename);
}

static bool warns_about_backup_age(const struct options *o, struct option_error *why)
{
    return o->backup_max_age > 0 && options_kept_keys(o)[0] == '\0' &&
           say(why, "no backup can succeed as long as the option keep names no keys");
}

static bool warns_about_share(const struct options *o, const struct option_row *row, struct option_error *why)
{
    size_t bytes = __atomic_load_n((size_t *)option_field(o, row), __ATOMIC_RELAXED);

    if (bytes == 0 && strcmp(row->name, "keep-memory") == 0)
        return say(
            why,
            "0 leaves no memory for kept keys, so the node refuses all of them. For no limit, write 100%%");
    if (bytes > 0 && bytes < TINY_BYTES)
        return say(why,
                   "%zu means %zu bytes, which is enough for hardly anything. Write a percentage or a unit, "
                   "for example 70%% or 2gb",
                   bytes, bytes);
    return false;
}

static bool warns_about_databases(const struct options *o, struct option_error *why)
{
    return o->cluster_databases > o->databases &&
           say(why, "there are only %d databases. Raise the option databases, too", o->databases);
}

static bool warns_about_lines(const struct options *o, const struct option_row *row, struct option_error *why)
{
    const char *lost = o->replaced[row - option_rows];

    return lost != NULL && say(why,
                               "a later line or the command line has replaced '%.160s', which has no effect "
                               "now. Write all words into the last line, and remove the others",
                               lost);
}

static bool warns_about_value(const struct options *o, const struct option_row *row, struct option_error *why)
{
    switch (row->offset) {
    case offsetof(struct options, keep): return warns_about_keep(o, why);
    case offsetof(struct options, keep_memory): return warns_about_keep_memory(o, why);
    case offsetof(struct options, maxmemory): return warns_about_maxmemory(o, why);
    case offsetof(struct options, maxmemory_policy):
        return warns_about_policy(o, why) || warns_about_eviction(o, why);
    case offsetof(struct options, cluster_databases): return warns_about_databases(o, why);
    case offsetof(struct options, standby): return warns_about_standby(o, why);
    case offsetof(struct options, save_file): return warns_about_save_file(o, why);
    case offsetof(struct options, dbfilename): return warns_about_dbfilename(o, why);
    case offsetof(struct options, backup_max_age): return warns_about_backup_age(o, why);
    default: return false;
    }
}

bool options_warning(const struct options *o, size_t i, char text[OPTION_WARNING_MAX])
{
    const struct option_row *row = &option_rows[i];
    struct option_error why;

    if (option_is_redis(row))
        return false;
    if (!warns_about_lines(o, row, &why) && !(row->kind == KIND_SHARE && warns_about_share(o, row, &why)) &&
        !warns_about_value(o, row, &why))
        return false;
    snprintf(text, OPTION_WARNING_MAX, "%.*s: %.*s", OPTION_NAME_MAX, row->name,
             OPTION_WARNING_MAX - OPTION_NAME_MAX - 3, why.text);
    return true;
}

/* Returns true if a new value of `changed` can cause a warning about `option`. */
static bool concerns(const char *changed, const char *option)
{
    return strcmp(changed, option) == 0 ||
           (strcmp(changed, "keep") == 0 && strcmp(option, "maxmemory-policy") == 0);
}

void options_log_warnings(const struct options *o, const char *name)
{
    char text[OPTION_WARNING_MAX];

    for (size_t i = 0; i < options_count(); i++) {
        if ((name == NULL || concerns(name, options_name(i))) && options_warning(o, i, text))
            log_event(LOG_LEVEL_WARNING, "option_doubtful", "option=%s advice=\"%s\"", options_name(i),
                      LOG_STRING(text));
    }
}
