/* settings_command.c - CORRAL CONFIG: says where the values of options and users come from, and returns to
 * the configured ones. */
#include <stdlib.h>

#include "server/access/users.h"
#include "server/base/check.h"
#include "server/command/handlers.h"
#include "server/command/settings/settings_inside.h"
#include "server/command/users/user_files.h"

/* ---- SOURCES ---- */

static bool is_changed(const struct setting *s)
{
    return s != NULL && s->change.scope != SCOPE_NONE && strcmp(s->value, s->configured) != 0;
}

static const char *source_of(const struct settings *all, const struct setting *s)
{
    bool is_saved = is_changed(s) && all->file != NULL && setting_is_saved(s);

    if (!is_changed(s))
        return "configured";
    if (s->change.scope == SCOPE_ADOPTED)
        return "adopted from another node";
    if (s->change.scope == SCOPE_CLUSTER)
        return is_saved ? "changed for the cluster, saved" : "changed for the cluster, until all nodes stop";
    return is_saved ? "changed for this node, saved" : "changed for this node, until it stops";
}

static const char *shown(const char *name, const char *value)
{
    if (setting_is_user(name))
        return value[0] != '\0' ? "(rights)" : "(no such user)";
    return options_is_secret(name) && value[0] != '\0' ? "(secret)" : value;
}

static void reply_source(struct exec *x, const char *name, const char *value, const struct setting *s)
{
    reply_array(x, 4);
    reply_text(x, name);
    reply_text(x, shown(name, value));
    reply_text(x, source_of(x->server->settings, s));
    if (is_changed(s))
        reply_text(x, shown(name, s->configured));
    else
        reply_null(x);
}

/* Returns the number of options and users that do not have their default. Writes them if `replies` is set. */
static size_t list_sources(struct exec *x, bool replies)
{
    const struct settings *all = x->server->settings;
    char value[OPTION_VALUE_MAX];
    size_t count = 0;

    for (size_t i = 0; i < options_count_all(); i++) {
        const char *name = options_name(i);
        const struct setting *s = setting_find(all, slice_of(name));

        if (options_find(name) != name ||
            (!is_changed(s) && options_given(&all->configured, name) == OPTION_DEFAULT))
            continue;
        count++;
        CHECK(options_get(x->options, name, value));
        if (replies)
            reply_source(x, name, value, s);
    }
    for (const struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (!setting_is_user(s->name) || (s->value[0] == '\0' && s->configured[0] == '\0'))
            continue;
        count++;
        if (replies)
            reply_source(x, s->name, s->value, s);
    }
    return count;
}

static void config_sources(struct exec *x)
{
    LOCKED(&x->server->options_lock);

    reply_array(x, list_sources(x, false));
    (void)list_sources(x, true);
}

/* ---- RESET ---- */

/* Returns NULL, or the reason why nothing has changed. */
static const char *reset(struct exec *x, struct slice name, bool is_shared)
{
    LOCKED(&x->server->options_lock);
    struct setting *s = setting_of(x->server, name);
    const char *why = s != NULL ? setting_apply(x->server, s, s->configured) : "out of memory";

    if (why != NULL)
        return why;
    s->repeats_value = true;
    setting_note(x->server, s, is_shared, CHANGE_RESETS);
    settings_await(x, is_shared);
    return NULL;
}

/* Gives the user `default` its configured passwords, which a `user` line may name instead of requirepass. */
static const char *reset_passwords(struct exec *x)
{
    LOCKED(&x->server->options_lock);
    const char *rights = setting_find(x->server->settings, slice_of(DEFAULT_USER_SETTING))->configured;
    struct slice *rules = calloc(strlen(rights) / 2 + 1, sizeof *rules), name = slice_of("default");
    size_t len = 1;
    char err[16];
    bool is_done;

    if (rules == NULL)
        return "out of memory";
    rules[0] = slice_of("resetpass");
    for (struct slice word; (word = list_word(&rights)).len > 0;) {
        if (word.data[0] == '#' || slice_is(word, "nopass"))
            rules[len++] = word;
    }
    if ((is_done = users_change(x->server->users, name, rules, len, err, sizeof err)))
        settings_note_user(x, name, rules, len);
    free(rules);
    return is_done ? NULL : "out of memory";
}

/* These options take effect together with files, which only CONFIG SET reads. */
static bool needs_config_set(const char *option)
{
    return options_is_guarded(option) || strncmp(option, "tls-", 4) == 0 ||
           strcmp(option, "cluster-links") == 0;
}

static void config_reset(struct exec *x, struct slice word)
{
    bool is_user = slice_begins_with(word, slice_of(USER_PREFIX)), is_shared, began;
    char name[64];
    const char *option, *why;

    snprintf(name, sizeof name, "%.*s", (int)(word.len < sizeof name ? word.len : sizeof name), word.data);
    if ((option = options_find(name)) == NULL && !is_user) {
        reply_error(x, "ERR there is no option '%.*s'. For a user, write user:NAME", EXEC_QUOTED(word));
        return;
    }
    if (!is_user && needs_config_set(option)) {
        reply_error(x, "ERR only CONFIG SET can change %s", option);
        return;
    }
    is_shared = settings_are_shared_by(x) && (is_user || options_is_shared(option));
    if (is_shared && !settings_may_change(x))
        return;
    began = users_begin(x);
    why = reset(x, is_user ? word : slice_of(option), is_shared);
    if (why == NULL && !is_user && strcmp(option, "requirepass") == 0)
        why = reset_passwords(x);
    users_end(x, began);
    if (why != NULL) {
        reply_error(x, "ERR %s", why);
        return;
    }
    settings_publish(x);
    reply_ok(x);
}

void corral_config(struct exec *x, struct request *rq)
{
    if (rq->argc == 3 && slice_is(rq->argv[2], "sources"))
        config_sources(x);
    else if (rq->argc == 4 && slice_is(rq->argv[2], "reset"))
        config_reset(x, rq->argv[3]);
    else
        reply_syntax_error(x);
}
