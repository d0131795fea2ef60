/* config.c - CONFIG: shows and changes the options of the node. */
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/glob.h"
#include "server/base/log.h"
#include "server/base/process/secret_file.h"
#include "server/core/login/memcache_auth.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/command/operator/effects.h"
#include "server/command/operator/protected_config.h"
#include "server/command/settings/settings.h"
#include "server/command/users/user_files.h"
#include "server/net/certificates.h"
#include "server/net/overload.h"
#include "server/options/option_names.h"
#include "server/options/options_warnings.h"
#include "server/options/options_rewrite.h"
#include "server/push/slow_job.h"
#include "server/tls/identity.h"

/* ---- GET ---- */

/* Notes the name that each option has in the reply: the word of the client, or the full name if a pattern
 * matches. The first word that asks for an option decides. */
static void find_asked(const struct request *rq, struct slice names[OPTION_NAMES])
{
    for (uint32_t i = rq->argc - 1; i >= 2; i--) {
        size_t exact = option_number(rq->argv[i]);

        if (exact < OPTION_NAMES) {
            names[exact] = rq->argv[i];
            continue;
        }
        for (size_t k = 0; k < OPTION_NAMES; k++) {
            struct slice name = slice_of(options_name(k));

            if (glob_matches_nocase(rq->argv[i], name) && !options_is_shadowed(k))
                names[k] = name;
        }
    }
}

/* Writes the value that is in effect. Scripts join dir and dbfilename to find a backup. */
static void get_value(const struct exec *x, const char *name, char value[PATH_MAX])
{
    CHECK(options_get(x->options, name, value));
    if (strcmp(name, "maxmemory-policy") == 0 && store_keeps_db(x->store, x->db))
        strcpy(value, "noeviction"); /* this is true for the client's database */
    else if (strcmp(name, "dbfilename") == 0)
        options_backup_path(x->options, value);
    else if (strcmp(name, "dir") == 0 && getcwd(value, PATH_MAX) == NULL)
        value[0] = '\0';
}

static void config_get(struct exec *x, struct request *rq)
{
    char value[PATH_MAX];
    struct slice names[OPTION_NAMES] = {};
    size_t mark = reply_array_open(x), pairs = 0;

    find_asked(rq, names);
    LOCKED(&x->server->options_lock);
    for (size_t i = 0; i < OPTION_NAMES; i++) {
        if (names[i].len == 0)
            continue;
        get_value(x, options_name(i), value);
        reply_bulk(x, names[i]);
        reply_text(x, value);
        pairs++;
    }
    reply_map_close(x, mark, pairs);
}

/* ---- SET ---- */

/* One option of a CONFIG SET. The command changes either all its options or none. */
struct change {
    size_t place;
    const char *name;
    char value[OPTION_VALUE_MAX];
    const char *effect;         /* a text for the log */
    struct memcache_auth *auth; /* the content of memcache-auth-file; after the change, the old content */
    bool exchanged;
    bool is_none; /* the option already had this value */
};

static bool is_auth_file(const struct change *c)
{
    return strcmp(c->name, "memcache-auth-file") == 0;
}

static bool copy_word(char *to, size_t room, struct slice word)
{
    if (word.len >= room || (word.len > 0 && memchr(word.data, '\0', word.len) != NULL))
        return false;
    for (size_t i = 0; i < word.len; i++)
        to[i] = (char)word.data[i];
    to[word.len] = '\0';
    return true;
}

static void refuse_change(struct exec *x, struct slice name, const char *why)
{
    reply_error(x, "ERR CONFIG SET failed (possibly related to argument '%.*s') - %s", EXEC_QUOTED(name),
                why);
}

/* Fills the list, and checks the names and the values' lengths. Returns false if it has replied with an
 * error. */
static bool read_changes(struct exec *x, const struct request *rq, struct change *changes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct slice name = rq->argv[2 + 2 * i], value = rq->argv[3 + 2 * i];
        size_t place = option_number(name);

        if (place == OPTION_NAMES)
            return reply_error(x, "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
                               EXEC_QUOTED(name));
        changes[i].place = place;
        changes[i].name = options_find(options_name(place)); /* an option may have several names */
        if (!copy_word(changes[i].value, sizeof changes[i].value, value)) {
            refuse_change(x, name, "the value is too long");
            return false;
        }
        for (size_t j = 0; j < i; j++) {
            if (changes[j].place == place) {
                refuse_change(x, name, "duplicate parameter");
                return false;
            }
        }
    }
    return true;
}

/* Reads the files that the new values name, before other workers have to wait, because the disk may be slow.
 * Returns NULL, or the reason why changes[*at] was refused. */
static const char *prepare_changes(struct exec *x, struct change *changes, size_t n, size_t *at,
                                   struct option_error *err)
{
    const char *why;

    for (*at = 0; *at < n; ++*at) {
        struct change *c = &changes[*at];

        if ((why = protected_config_refusal(x, c->name, c->value)) != NULL)
            return why;
        if (is_auth_file(c) && !memcache_auth_read(c->value, &c->auth, err->text, sizeof err->text))
            return err->text;
    }
    return NULL;
}

/* Checks the new values of the tls-* options, which take effect together, and of cluster-links. */
static const char *prepare_identity(struct exec *x, const struct change *changes, size_t n,
                                    struct tls_identity **identity, struct option_error *err)
{
    struct options after;
    const char *why = NULL;
    size_t first = 0;
    bool copied;

    while (first < n && strncmp(changes[first].name, "tls-", 4) != 0 &&
           strcmp(changes[first].name, "cluster-links") != 0)
        first++;
    if (first == n)
        return NULL;
    pthread_mutex_lock(&x->server->options_lock);
    copied = options_copy(&after, x->options);
    pthread_mutex_unlock(&x->server->options_lock);
    if (!copied)
        return "out of memory";
    for (size_t i = 0; i < n && why == NULL; i++) {
        if (options_change(&after, changes[i].name, changes[i].value, err) != OPTION_OK)
            why = err->text;
    }
    if (why == NULL && !certificates_prepare(x->server, &after, identity, err->text, sizeof err->text))
        why = err->text;
    options_free(&after);
    return why;
}

static const char *apply(struct server *server, struct change *c)
{
    if (!is_auth_file(c))
        return server_apply_option(server, c->name);
    memcache_auth_exchange(server, &c->auth);
    c->exchanged = !c->exchanged;
    return NULL;
}

/* Restores all options that differ from `before`. These may be more than the request has named, because some
 * options change others, for example client-output-buffer-limit. They take effect when all have their old
 * values, because some depend on others. */
static void undo_changes(struct server *server, struct change *changes, size_t n,
                         const struct options *before)
{
    char was[OPTION_VALUE_MAX], is[OPTION_VALUE_MAX];
    struct option_error ignored;
    bool is_restored[OPTIONS_OWN + OPTIONS_REDIS] = {0};

    for (size_t i = 0; i < options_count_all(); i++) {
        const char *name = options_find(options_name(i));

        CHECK(options_get(before, name, was) && options_get(&server->options, name, is));
        if (strcmp(was, is) == 0)
            continue;
        options_change(&server->options, name, was, &ignored);
        is_restored[i] = true;
    }
    for (size_t i = 0; i < options_count_all(); i++) {
        if (is_restored[i])
            server_apply_option(server, options_find(options_name(i)));
    }
    for (size_t i = 0; i < n; i++) {
        if (changes[i].exchanged)
            apply(server, &changes[i]);
    }
}

/* Returns true if the option keeps its value. This is never true for memcache-auth-file, because the content
 * of the file may have changed. */
static bool is_none(const struct server *server, const struct change *c, const struct options *before)
{
    char was[OPTION_VALUE_MAX], is[OPTION_VALUE_MAX];

    CHECK(options_get(before, c->name, was) && options_get(&server->options, c->name, is));
    return strcmp(was, is) == 0 && !is_auth_file(c);
}

/* Returns NULL, or the reason why changes[*at] was refused. */
static const char *make_changes(struct server *server, struct change *changes, size_t n, size_t *at,
                                const struct options *before, struct option_error *err)
{
    const char *why;

    for (*at = 0; *at < n; ++*at) {
        if (options_change(&server->options, changes[*at].name, changes[*at].value, err) != OPTION_OK)
            return err->text;
    }
    for (*at = 0; *at < n; ++*at) {
        changes[*at].is_none = is_none(server, &changes[*at], before);
        if (!changes[*at].is_none && (why = apply(server, &changes[*at])) != NULL)
            return why;
    }
    for (size_t i = 0; i < n; i++)
        changes[i].effect = options_effect(&server->options, changes[i].name);
    return NULL;
}

/* Changes all options or none. The caller holds options_lock. Returns NULL, or the reason why changes[*at]
 * was refused. */
static const char *change_all_or_none(struct server *server, struct change *changes, size_t n, size_t *at,
                                      struct option_error *err)
{
    struct options before;
    const char *why;

    *at = 0;
    if (!options_copy(&before, &server->options))
        return "out of memory";
    if ((why = make_changes(server, changes, n, at, &before, err)) != NULL)
        undo_changes(server, changes, n, &before);
    options_free(&before);
    return why;
}

static void log_changes(struct worker *w, const struct change *changes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const char *name = changes[i].name;

        if (changes[i].is_none || !worker_may_log(w))
            continue;
        log_event(LOG_LEVEL_NOTICE, "config_set", "option=%s value=\"%s\"%s", name,
                  options_is_secret(name) ? "..." : LOG_STRING(changes[i].value), changes[i].effect);
        LOCKED(&w->server->options_lock);
        options_log_warnings(&w->server->options, name);
    }
}

static bool may_change(struct exec *x, const struct change *changes, size_t n)
{
    size_t i = 0;

    while (i < n && !options_is_shared(changes[i].name))
        i++;
    return i == n || settings_may_change(x);
}

static void config_set(struct exec *x, struct request *rq)
{
    size_t n = (rq->argc - 2) / 2, at = 0;
    struct change *changes;
    struct tls_identity *identity = NULL;
    struct option_error err;
    const char *why;

    if (rq->argc % 2 != 0) {
        reply_syntax_error(x);
        return;
    }
    if (n > options_count_all()) {
        reply_error(x, "ERR CONFIG SET failed - more pairs than there are options");
        return;
    }
    if ((changes = calloc(n, sizeof *changes)) == NULL) {
        reply_error(x, "ERR CONFIG SET failed - out of memory");
        return;
    }
    if (read_changes(x, rq, changes, n) && may_change(x, changes, n)) {
        if ((why = prepare_changes(x, changes, n, &at, &err)) == NULL) {
            at = 0;
            why = prepare_identity(x, changes, n, &identity, &err);
        }
        if (why == NULL) {
            LOCKED(&x->server->options_lock);

            why = change_all_or_none(x->server, changes, n, &at, &err);
            for (size_t i = 0; i < n && why == NULL; i++)
                settings_note_option(x, changes[i].name);
            if (why == NULL && identity != NULL)
                certificates_exchange(x->server, &identity);
        }
        for (size_t i = 0; i < n && why == NULL; i++) {
            if (strcmp(changes[i].name, "requirepass") == 0)
                users_take_password(x);
        }
        if (why != NULL) {
            refuse_change(x, rq->argv[2 + 2 * at], why);
        } else {
            log_changes(x->worker, changes, n);
            settings_publish(x);
            worker_set_limits(
                /* the new limits apply to the next request of this client; other workers get them at their
                 * next tick */
                x->worker);
            reply_ok(x);
        }
    }
    for (size_t i = 0; i < n; i++)
        memcache_auth_free(&changes[i].auth);
    tls_identity_drop(&identity);
    free(changes);
}

static void config_resetstat(struct exec *x, struct request *rq)
{
    (void)rq;
    server_reset_stats(x->server);
    reply_ok(x);
}

/* ---- REWRITE ---- */

struct rewriting {
    struct slow_job job;
    struct options options; /* a copy */
    struct option_error err;
    bool logs, good;
};

static void run_rewriting(struct slow_job *job)
{
    struct rewriting *r = (struct rewriting *)job;

    r->good = options_rewrite(&r->options, &r->err);
    if (!r->logs)
        return;
    if (r->good && options_have_secret(&r->options))
        secret_file_look(r->options.file);
    log_event(r->good ? LOG_LEVEL_NOTICE : LOG_LEVEL_WARNING, "config_rewrite", "file=\"%s\" %s%s",
              r->options.file, r->good ? "ok=1" : "reason=", r->good ? "" : r->err.text);
}

static void free_rewriting(struct slow_job *job)
{
    options_free(&((struct rewriting *)job)->options);
    free(job);
}

static struct slow_job *make_rewriting(struct exec *x)
{
    struct rewriting *r = calloc(1, sizeof *r);
    bool copied, prepared;

    pthread_mutex_lock(&x->server->options_lock);
    copied = r != NULL && options_copy(&r->options, x->options);
    prepared = copied && settings_prepare_rewrite(x->server, &r->options);
    pthread_mutex_unlock(&x->server->options_lock);
    if (!copied) {
        free(r);
        return NULL;
    }
    r->job = (struct slow_job){.run = run_rewriting, .free = free_rewriting};
    r->logs = worker_may_log(x->worker);
    if (prepared &&
        (r->options.aclfile[0] != '\0' || (r->options.users = users_write(x->server->users, false)) != NULL))
        return &r->job;
    free_rewriting(&r->job);
    return NULL;
}

static void config_rewrite(struct exec *x, struct request *rq)
{
    struct rewriting *r;

    (void)rq;
    if (x->options->file == NULL) {
        reply_error(x, "ERR The server is running without a config file");
        return;
    }
    if ((r = (struct rewriting *)slow_job_result(x, make_rewriting)) == NULL)
        return;
    if (r->good) {
        LOCKED(&x->server->options_lock);

        settings_note_rewritten(x->server, &r->options);
        reply_ok(x);
    } else {
        reply_error(x, "ERR Rewriting config file: %s", r->err.text);
    }
    free_rewriting(&r->job);
}

static const struct subcommand config_subcommands[] = {
    {"get", "config|get", -3, config_get},
    {"set", "config|set", -4, config_set},
    {"resetstat", "config|resetstat", 2, config_resetstat},
    {"rewrite", "config|rewrite", 2, config_rewrite},
    {0},
};

static const char *const config_help[] = {
    "GET <pattern> [<pattern> ...]",
    "    Returns the options with matching names, and their values.",
    "SET <option> <value> [<option> <value> ...]",
    "    Changes options. If one of the values is wrong, none changes.",
    "RESETSTAT",
    "    Sets the statistics of INFO back to 0.",
    "REWRITE",
    "    Writes changed options into the configuration file, and keeps its comments.",
    NULL,
};

const struct command_family config_family = {"CONFIG", "config|help", config_subcommands, config_help};
