/* redis_options.c - options of redis that have no effect in Corral: checks their values, and logs them. */
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/options/kept_keys.h"
#include "server/options/options_table.h"

/* ---- values ---- */

static bool read_number(const char *value, char out[OPTION_VALUE_MAX])
{
    bool negative = value[0] == '-';
    uint64_t n;

    if (!option_parse_digits(value + negative, strlen(value) - negative, 10, &n))
        return false;
    snprintf(out, OPTION_VALUE_MAX, "%s%" PRIu64, negative && n > 0 ? "-" : "", n);
    return true;
}

static bool read_size(const char *value, char out[OPTION_VALUE_MAX])
{
    uint64_t n;

    if (!option_parse_size(value, &n))
        return false;
    snprintf(out, OPTION_VALUE_MAX, "%" PRIu64, n);
    return true;
}

static bool read_flag(const char *value, char out[OPTION_VALUE_MAX])
{
    bool yes = strcasecmp(value, "yes") == 0;

    snprintf(out, OPTION_VALUE_MAX, "%s", yes ? "yes" : "no");
    return yes || strcasecmp(value, "no") == 0;
}

bool redis_option_read(const struct option_row *row, const char *value, char out[OPTION_VALUE_MAX],
                       struct option_error *err)
{
    if (strlen(value) >= OPTION_VALUE_MAX) {
        option_say(err, "argument must be at most %d bytes long", OPTION_VALUE_MAX - 1);
        return false;
    }
    if (row->type == KIND_FLAG && !read_flag(value, out))
        option_say(err, "argument must be 'yes' or 'no'");
    else if (row->type == KIND_NUMBER && !read_number(value, out))
        option_say(err, "argument couldn't be parsed into an integer");
    else if (row->type == KIND_SIZE && !read_size(value, out))
        option_say(err, "argument must be a memory value");
    else {
        if (row->type != KIND_FLAG && row->type != KIND_NUMBER && row->type != KIND_SIZE)
            strcpy(out, strcasecmp(value, "no one") == 0 ? "" : value); /* for replicaof */
        return true;
    }
    return false;
}

/* ---- options that Corral cannot keep ---- */

static bool seals_links(const struct options *o)
{
    return o->cluster_enabled && (o->cluster_links == LINKS_SEALED ||
                                  (o->cluster_links == LINKS_EITHER && o->cluster_secret_file[0] != '\0'));
}

bool options_prefer_names(const struct options *o)
{
    return option_live(o, cluster_preferred_endpoint_type) == ENDPOINT_NAME;
}

/* Returns true if tls-cluster is fulfilled: no attacker can read the links between nodes. */
static bool nobody_can_listen(const struct options *o)
{
    return !o->cluster_enabled || seals_links(o);
}

/* Returns true if the value promises something that Corral does not keep. */
static bool promises(const struct options *o, const struct option_row *row, const char *value)
{
    char asked[OPTION_VALUE_MAX], nothing[OPTION_VALUE_MAX];
    struct option_error err;

    if (row->kind != KIND_PROMISE && (row->kind != KIND_GUARD || nobody_can_listen(o)))
        return false;
    CHECK(redis_option_read(row, row->value, nothing, &err));
    return redis_option_read(row, value, asked, &err) && strcmp(asked, nothing) != 0;
}

bool redis_option_allowed(const struct options *o, const struct option_row *row, const char *value,
                          struct option_error *err)
{
    if (!promises(o, row, value) || (row->kind == KIND_PROMISE && option_live(o, accept_redis_conf)))
        return true;
    option_say(err, "argument can only be '%s': %s%s", row->value, row->help,
               row->kind == KIND_PROMISE ? "; with accept-redis-conf, the node starts and ignores it" : "");
    return false;
}

bool redis_option_kept(const struct options *o, const struct option_row *row, const char *value,
                       struct option_error *err)
{
    if (!promises(o, row, value))
        return true;
    option_say(err, "argument can only be '%s': %s", row->value, row->help);
    return false;
}

bool options_ask_for_eviction(const struct options *o)
{
    return options_given(o, "maxmemory-policy") != OPTION_DEFAULT &&
           strcasecmp(o->maxmemory_policy, "noeviction") != 0;
}

const char *options_against_appendonly(const struct options *o)
{
    if (o->cluster_enabled)
        return "appendonly is not for nodes of a cluster, because other nodes serve the keys of a crashed "
               "one. "
               "Use standby kept there";
    if (options_kept_keys(o)[0] != '\0')
        return NULL;
    if (options_ask_for_eviction(o))
        return "appendonly writes only kept keys, and the option keep names none. Kept keys are never "
               "evicted, so name only sessions and jobs, for example keep db:1 session:*. For a pure cache, "
               "write appendonly no and save-file items";
    return "appendonly writes only kept keys, and the option keep names none. Add the line keep db:1 for "
           "a database, or maxmemory-policy noeviction for all keys. Kept keys are never evicted";
}

const char *options_against_min_replicas(const struct options *o)
{
    if (o->min_replicas_to_write > 1)
        return "a node has at most one replica";
    if (o->min_replicas_to_write == 1 &&
        (!o->cluster_enabled || o->standby[0] == '\0' || strcmp(o->standby, "no") == 0))
        return "only nodes of a cluster with the option standby have a replica";
    return NULL;
}

bool options_are_for_redis(const struct options *o)
{
    if (o->replaces_redis || o->accept_redis_conf || strstr(o->dbfilename, ".rdb") != NULL)
        return true;
    for (size_t i = 0; i < OPTIONS_REDIS; i++) {
        if (o->redis[i] != NULL)
            return true;
    }
    return false;
}

/* Redis evicts nothing by default, so its users may store jobs and sessions without saying so. */
const char *options_default_policy(const struct options *o)
{
    return options_are_for_redis(o) && o->keep[0] == '\0' ? "noeviction"
                                                          : option_row_find("maxmemory-policy")->value;
}

bool redis_would_save(const struct options *o)
{
    const char *points = *(char **)option_field(o, option_row_find("save"));

    return points == NULL || points[0] != '\0';
}

bool redis_option_in_range(const char *name, int64_t number)
{
    static const struct {
        const char *name;
        int64_t min, max;
    } ranges[] = {
#define RANGE(name, min, max) {name, min, max},
#include "server/options/redis_options.def"
    };

    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++) {
        if (strcmp(ranges[i].name, name) == 0)
            return number >= ranges[i].min && number <= ranges[i].max;
    }
    return false;
}

const char *redis_line_refused(const char *name)
{
    static const struct {
        const char *name, *why;
    } lines[] = {
#define LINE(name, why) {name, why},
#include "server/options/redis_options.def"
    };

    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        if (strcasecmp(lines[i].name, name) == 0)
            return lines[i].why;
    }
    return NULL;
}

bool redis_option_of_module(struct options *o, const char *name)
{
    static const char *const beginnings[] = {
#define MODULE(beginning) beginning,
#include "server/options/redis_options.def"
    };
    bool is = strchr(name, '.') != NULL;
    char *all;

    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++)
        is = is || strncasecmp(name, beginnings[i], strlen(beginnings[i])) == 0;
    if (!is)
        return false;
    if (asprintf(&all, "%s%s%s", o->modules != NULL ? o->modules : "", o->modules != NULL ? "," : "", name) <
        0)
        return true; /* the log will not name this option */
    free(o->modules);
    o->modules = all;
    return true;
}

/* ---- the files of Redis ---- */

bool options_name_redis_file(const struct options *o, const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    char journal[OPTION_VALUE_MAX], directory[OPTION_VALUE_MAX];

    CHECK(options_get(o, "appendfilename", journal) && options_get(o, "appenddirname", directory));
    return name[0] != '\0' && (strcmp(name, "dump.rdb") == 0 || strcmp(name, o->redis_snapshot) == 0 ||
                               strcmp(name, journal) == 0 || strcmp(name, directory) == 0);
}

void options_note_redis_snapshot(struct options *o)
{
    const char *slash = strrchr(o->dbfilename, '/'), *dot = strrchr(o->dbfilename, '.');

    if (dot != NULL && strcmp(dot, ".rdb") == 0)
        snprintf(o->redis_snapshot, sizeof o->redis_snapshot, "%s",
                 slash != NULL ? slash + 1 : o->dbfilename);
}

void options_backup_path(const struct options *o, char path[OPTION_BACKUP_PATH_MAX])
{
    snprintf(path, OPTION_BACKUP_PATH_MAX, "%s%s", o->dbfilename,
             options_name_redis_file(o, o->dbfilename) ? ".corral" : "");
}

/* ---- the log ---- */

const char *options_effect(const struct options *o, const char *name)
{
    const struct option_row *row = option_row_find(name);

    if (row == NULL)
        return "";
    if (!option_is_redis(row))
        return options_given(o, name) == OPTION_FITTED ? " fitted=1" : "";
    return promises(o, row, *(char **)option_field(o, row)) ? " kept=0" : " idle=1";
}

enum { NAMES_MAX = LOG_LINE_MAX - 300 }; /* the rest of the line is for its other words */

struct names {
    char text[NAMES_MAX];
    size_t len;
    unsigned left_out;
};

static void add_name(struct names *names, const char *name)
{
    size_t len = strlen(name) + (names->len > 0);

    if (names->len + len >= sizeof names->text) {
        names->left_out++;
        return;
    }
    snprintf(names->text + names->len, sizeof names->text - names->len, "%s%s", names->len > 0 ? "," : "",
             name);
    names->len += len;
}

static void log_names(enum log_level level, const char *event, const struct names *names, const char *remark)
{
    char more[32] = "";

    if (names->len == 0)
        return;
    if (names->left_out > 0)
        snprintf(more, sizeof more, " and_more=%u", names->left_out);
    log_event(level, event, "options=%s%s: %s", names->text, more, remark);
}

void options_log_redis(const struct options *o)
{
    struct names idle = {.len = 0}, promised = {.len = 0}, fitted = {.len = 0};

    if (o->modules != NULL)
        add_name(&idle, o->modules);
    for (size_t i = 0; i < OPTION_ROWS; i++) {
        const struct option_row *row = &option_rows[i];
        const char *kept = option_is_redis(row) ? *(char **)option_field(o, row) : NULL;

        if (!option_is_redis(row) && o->given[i] == OPTION_FITTED)
            add_name(&fitted, row->name);
        else if (kept != NULL && (row->kind == KIND_IDLE || promises(o, row, kept)))
            add_name(row->kind == KIND_IDLE ? &idle : &promised, row->name);
    }
    if (o->appendonly_ignored != NULL) {
        add_name(&promised, "appendonly");
        log_event(LOG_LEVEL_WARNING, "appendonly_ignored", "reason=\"%s\"", o->appendonly_ignored);
    }
    if (o->min_replicas_ignored)
        add_name(&promised, "min-replicas-to-write");
    log_names(LOG_LEVEL_NOTICE, "redis_options_idle", &idle, "these options of redis have no effect here");
    log_names(LOG_LEVEL_WARNING, "redis_options_not_kept", &promised,
              "Corral does not do what these options promise; it has started because of accept-redis-conf");
    log_names(LOG_LEVEL_NOTICE, "options_fitted", &fitted,
              "these values are out of range here, so the node uses the nearest possible ones; CONFIG GET "
              "shows them");
}
