#include "server/command/settings/settings_inside.h"

#include <sodium.h>
#include <stdlib.h>

#include "server/access/users.h"
#include "server/base/check.h"
#include "server/command/operator/effects.h"
#include "server/core/hooks.h"
#include "server/net/awaited_settings.h"
#include "server/nodes/control/routes.h"
#include "server/push/event_interest.h"
#include "server/push/park.h"

enum {
    /* A node that was away while more users were deleted may bring one of them back to new nodes. */
    DELETED_MAX = 4096,
    LOOK_MS = 10,
};

/* ---- the table ---- */

/* The value may be a password, so the hash is the one that ACL files use. */
uint64_t setting_digest(const char *value)
{
    uint8_t hash[crypto_hash_sha256_BYTES];

    crypto_hash_sha256(hash, (const uint8_t *)value, strlen(value));
    return number_get(hash, sizeof(uint64_t));
}

static struct slice user_name(const struct setting *s)
{
    return slice_of(s->name + strlen(USER_PREFIX));
}

static const char *rights_in(const struct users *users, struct slice name)
{
    const struct user *user = users_find(users, name);

    return user != NULL ? user->rights->text : "";
}

void setting_text_free(char **text)
{
    if (*text != NULL)
        sodium_memzero(*text, strlen(*text));
    free(*text);
    *text = NULL;
}

/* Keeps the old text if memory is short. */
static bool set_text(char **field, const char *text)
{
    char *copy = strdup(text);

    if (copy == NULL)
        return false;
    setting_text_free(field);
    *field = copy;
    return true;
}

static void setting_free(struct setting *s)
{
    setting_text_free(&s->configured);
    setting_text_free(&s->value);
    out_free(&s->rules);
    free(s);
}

struct setting *setting_find(const struct settings *all, struct slice name)
{
    struct setting *s;

    HASH_FIND(hh, all->table, name.data, (unsigned)name.len, s);
    return s;
}

/* Returns false unless this is the main name of an option. A user that is not in the table is not configured.
 */
static bool get_configured(const struct settings *all, const char *name, char value[OPTION_VALUE_MAX])
{
    value[0] = '\0';
    return setting_is_user(name) ||
           (options_get(&all->configured, name, value) && strcmp(options_find(name), name) == 0);
}

struct setting *setting_of(struct server *server, struct slice name)
{
    struct settings *all = server->settings;
    struct setting *s = setting_find(all, name);
    char value[OPTION_VALUE_MAX];

    if (s != NULL || (s = calloc(1, sizeof *s + name.len + 1)) == NULL)
        return s;
    memcpy(s->name, name.data, name.len);
    if (strlen(s->name) == name.len && get_configured(all, s->name, value) &&
        set_text(&s->configured, value) && set_text(&s->value, value))
        HASH_ADD_KEYPTR(hh, all->table, s->name, (unsigned)name.len, s);
    if (s->hh.tbl != NULL)
        return s;
    setting_free(s);
    return NULL;
}

static struct setting *setting_of_user(struct server *server, struct slice name)
{
    struct out full = {0};
    struct setting *s;

    out_append(&full, USER_PREFIX, strlen(USER_PREFIX));
    out_append(&full, name.data, name.len);
    s = full.failed ? NULL : setting_of(server, (struct slice){full.data, full.len});
    out_free(&full);
    return s;
}

static bool add_users(struct server *server, const struct users *users)
{
    for (unsigned i = 0; i < users->len; i++) {
        if (setting_of_user(server, slice_of(users->rows[i]->name)) == NULL)
            return false;
    }
    return true;
}

static bool is_forgettable(const struct setting *s)
{
    return setting_is_user(s->name) && s->value[0] == '\0' && s->configured[0] == '\0';
}

static int compare_times(const struct setting *a, const struct setting *b)
{
    return (a->change.set_us > b->change.set_us) - (a->change.set_us < b->change.set_us);
}

void settings_forget_deleted(struct settings *all)
{
    struct setting *s, *next;
    unsigned deleted = 0;

    HASH_SORT(all->table, compare_times); /* other nodes apply the changes in this order, too */
    for (s = all->table; s != NULL; s = s->hh.next)
        deleted += is_forgettable(s);
    for (s = all->table; deleted > DELETED_MAX; s = next) {
        next = s->hh.next;
        if (!is_forgettable(s))
            continue;
        all->forgotten_us = s->change.set_us;
        HASH_DEL(all->table, s);
        setting_free(s);
        deleted--;
    }
}

bool settings_open(struct server *server)
{
    struct settings *all = server->settings = calloc(1, sizeof *all);
    LOCKED(&server->options_lock);

    if (all == NULL || !options_copy(&all->configured, &server->options) ||
        !add_users(server, server->users) || (all->user_lines = users_write(server->users, false)) == NULL)
        return false;
    for (struct setting *s = all->table; s != NULL; s = s->hh.next) {
        const char *rights = rights_in(server->users, user_name(s));

        if (!set_text(&s->configured, rights) || !set_text(&s->value, rights))
            return false;
    }
    return true;
}

void settings_close(struct server *server)
{
    struct settings *all = server->settings;

    server->settings = NULL;
    if (all == NULL)
        return;
    settings_file_free(&all->file);
    while (all->table != NULL) {
        struct setting *s = all->table;

        HASH_DEL(all->table, s);
        setting_free(s);
    }
    options_free(&all->configured);
    free(all->user_lines);
    free(all);
}

/* ---- putting a value into effect ---- */

static const char *apply_option(struct server *server, const char *name, const char *value)
{
    static thread_local struct option_error err;
    char before[OPTION_VALUE_MAX];
    const char *why;

    CHECK(options_get(&server->options, name, before));
    if (strcmp(before, value) == 0)
        return NULL;
    if (options_change(&server->options, name, value, &err) != OPTION_OK)
        return err.text;
    if ((why = server_apply_option(server, name)) != NULL &&
        options_change(&server->options, name, before, &err) == OPTION_OK)
        (void)server_apply_option(server, name);
    if (why == NULL && strcmp(name, "requirepass") == 0)
        users_note_password(server->users, slice_of(value));
    return why;
}

const char *setting_apply(struct server *server, struct setting *s, const char *value)
{
    const char *why = NULL;

    if (!setting_is_user(s->name))
        why = apply_option(server, s->name, value);
    else if (!users_replace(server->users, user_name(s), value, server->modes & SERVER_BEHIND))
        why = "the rules are not valid here, or memory is short";
    return why == NULL && !set_text(&s->value, value) ? "out of memory" : why;
}

/* ---- changes at this node ---- */

bool setting_is_saved(const struct setting *s)
{
    if (setting_is_user(s->name) || options_is_saved(s->name))
        return true;
    return (s->change.flags & CHANGE_IN_FILE) && !options_is_secret(s->name);
}

void setting_touch(struct settings *all, struct setting *s)
{
    s->serial = ++all->generation;
    all->is_unsaved = true;
}

/* If there are too many, all nodes keep the same ones. */
bool change_add_replaced(struct change *c, uint64_t digest)
{
    unsigned at = 0;

    while (at < c->replaced_len && c->replaced[at] < digest)
        at++;
    if (at == REPLACED_MAX || (at < c->replaced_len && c->replaced[at] == digest))
        return false;
    c->replaced_len += c->replaced_len < REPLACED_MAX;
    memmove(&c->replaced[at + 1], &c->replaced[at], (c->replaced_len - at - 1) * sizeof digest);
    c->replaced[at] = digest;
    return true;
}

/* Copies the value that is in effect. Returns true if it has changed. */
static bool follow_value(struct server *server, struct setting *s)
{
    char option[OPTION_VALUE_MAX];
    const char *value = option;

    if (setting_is_user(s->name))
        value = rights_in(server->users, user_name(s));
    else
        CHECK(options_get(&server->options, s->name, option));
    return strcmp(value, s->value) != 0 && set_text(&s->value, value);
}

/* A change for the cluster inherits the digests of the last one, because some of their nodes may be down. */
void setting_note(struct server *server, struct setting *s, bool is_shared, unsigned flags)
{
    struct settings *all = server->settings;
    struct change *c = &s->change;
    uint64_t now_us = (uint64_t)clock_now_us();

    if (!follow_value(server, s) && !is_shared && c->scope == SCOPE_CLUSTER)
        return; /* a tool sends the same change to each node */
    c->scope = is_shared ? SCOPE_CLUSTER : SCOPE_NODE;
    c->flags = flags;
    setting_touch(all, s);
    all->last_change++;
    if (!is_shared)
        return;
    c->set_us = all->seen_us = now_us > all->seen_us ? now_us : all->seen_us + 1;
    c->parent = c->id;
    randombytes_buf(&c->id, sizeof c->id);
    c->made = clock_steady();
    (void)change_add_replaced(c, setting_digest(s->configured));
    s->own_change = all->last_shared_change = all->last_change;
    if (!setting_is_user(s->name))
        all->last_option_change = all->last_change;
    if (strcmp(s->name, "notify-keyspace-events") == 0)
        event_interest_set_option(server, c->set_us);
}

bool settings_are_shared_by(const struct exec *x)
{
    return x->server->control != NULL && !x->session->redirects;
}

bool settings_may_change(struct exec *x)
{
    const struct routes *r = x->worker->routes.routes;
    bool has_left = r != NULL && r->self == NOBODY;

    if (!settings_are_shared_by(x) || !(has_left || (x->server->modes & SERVER_BEHIND)))
        return true;
    if (has_left && exec_may_park(x)) { /* the node is about to stop, so the client has to reconnect anyway */
        x->session->close_after_reply = true;
        return false;
    }
    if (!serving_is_cut_off(&x->server->serving) && exec_may_park(x) && !session_waits_no_more(x->session)) {
        exec_park_look(x, settings_max_wait(x->options), after(x->steady, (span){LOOK_MS}));
        x->session->waits_for = "another-node";
        return false;
    }
    return reply_error(x, "CLUSTERDOWN this node cannot reach its cluster, so nothing has changed. To change "
                          "only this node, use its cluster-client-port");
}

/* A change for the cluster is confirmed only when the file is written, too. */
void settings_await(struct exec *x, bool is_shared)
{
    const struct settings *all = x->server->settings;
    uint64_t *awaited = &x->session->awaited_settings;

    if (is_shared || all->file != NULL)
        *awaited =
            awaited_settings_of(*awaited, is_shared ? all->last_shared_change : all->last_change, is_shared);
}

void settings_note_option(struct exec *x, const char *name)
{
    struct setting *s = setting_of(x->server, slice_of(name));
    bool is_shared = settings_are_shared_by(x) && options_is_shared(name);

    if (s == NULL) {
        x->out->failed = true;
        return;
    }
    setting_note(x->server, s, is_shared, 0);
    if (is_shared || setting_is_saved(s))
        settings_await(x, is_shared);
}

static void note_user(struct server *server, struct setting *s, bool is_shared, const struct slice *rules,
                      size_t rules_len, unsigned flags)
{
    if (s->own_change <= server->settings->confirmed) {
        out_free(&s->rules);
        s->repeats_value = false;
    }
    s->repeats_value |= rules == NULL;
    for (size_t i = 0; is_shared && i < rules_len; i++) {
        out_append(&s->rules, rules[i].data, rules[i].len);
        out_append(&s->rules, "", 1);
    }
    setting_note(server, s, is_shared, flags);
}

void settings_note_user(struct exec *x, struct slice name, const struct slice *rules, size_t rules_len)
{
    struct setting *s;

    if (memchr(name.data, '\0', name.len) != NULL)
        return; /* no user can have this name */
    if ((s = setting_of_user(x->server, name)) == NULL) {
        x->out->failed = true;
        return;
    }
    note_user(x->server, s, settings_are_shared_by(x), rules, rules_len, 0);
    settings_await(x, settings_are_shared_by(x));
}

/* Worker 0 saves and sends the whole table, so that it does this only once for a pipeline of changes. */
void settings_publish(struct exec *x)
{
    if (x->session->awaited_settings != 0)
        hooks.tell_rules(x);
}

/* ---- the configured values change ---- */

void settings_keep_login(struct server *server)
{
    const struct setting *option = setting_find(server->settings, slice_of("requirepass"));
    struct setting *user = setting_find(server->settings, slice_of(DEFAULT_USER_SETTING));

    if (option != NULL && option->value[0] != '\0' && strcmp(option->value, option->configured) != 0 &&
        user->change.scope == SCOPE_NONE && users_find(server->users, user_name(user))->rights->no_password &&
        users_set_password(server->users, slice_of(option->value)))
        setting_note(server, user, false, 0);
}

struct users *settings_parse_users(struct server *server, const char *lines, const char *between)
{
    struct users *users = users_new(server->users->catalogue, server->users->all_channels);
    char *text = strdup(lines), *errors = NULL;

    if (users == NULL || text == NULL ||
        !users_set_password(users, slice_of(server->settings->configured.requirepass)) ||
        !users_read(users, "", text, between, &errors))
        users_free(&users);
    setting_text_free(&text);
    free(errors);
    return users;
}

/* Rule 5: the other nodes learn that a file has the value. Rule 3: this is no edit, so later changes replace
 * it, even if they are made while this node is down. */
static void configure(struct settings *all, struct setting *s, const char *value)
{
    bool is_new = strcmp(value, s->configured) != 0 && set_text(&s->configured, value);

    if (s->change.scope == SCOPE_CLUSTER && strcmp(value, s->value) == 0) {
        is_new |= change_add_replaced(&s->change, setting_digest(value));
        is_new |= !(s->change.flags & CHANGE_IN_FILE);
        s->change.flags |= CHANGE_IN_FILE;
    }
    if (is_new)
        setting_touch(all, s);
}

void setting_configure_user(struct settings *all, struct setting *s, const struct users *configured)
{
    configure(all, s, rights_in(configured, user_name(s)));
}

/* `lines` is NULL if only requirepass may have changed. */
static void configure_users(struct server *server, const char *lines)
{
    struct settings *all = server->settings;
    struct users *users;

    if (lines != NULL)
        (void)set_text(&all->user_lines, lines);
    if ((users = settings_parse_users(server, all->user_lines, " ")) == NULL)
        return;
    (void)add_users(server, users);
    for (struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (setting_is_user(s->name))
            setting_configure_user(all, s, users);
    }
    users_free(&users);
    settings_save(server);
}

void settings_note_saved(struct server *server, const char *lines)
{
    configure_users(server, lines);
}

/* If the node knows only the hash of requirepass, the file keeps the old password, and the saved change goes
 * on to replace it. With the hash in its file, the node would derive another secret than its cluster. */
bool settings_prepare_rewrite(const struct server *server, struct options *copy)
{
    struct option_error err;

    return server->control == NULL || copy->cluster_secret_file[0] != '\0' ||
           !password_is_hashed(slice_of(copy->requirepass)) ||
           options_change(copy, "requirepass", server->settings->configured.requirepass, &err) == OPTION_OK;
}

/* The next start takes the command line's values again. */
void settings_note_rewritten(struct server *server, const struct options *written)
{
    struct settings *all = server->settings;
    char value[OPTION_VALUE_MAX];
    struct option_error err;

    for (struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (options_get(written, s->name, value) && !options_is_argument(written, s->name) &&
            options_change(&all->configured, s->name, value, &err) == OPTION_OK)
            configure(all, s, value);
    }
    configure_users(server, written->aclfile[0] == '\0' ? written->users : NULL);
}

void settings_note_loaded(struct server *server, struct exec *x)
{
    bool is_shared =
        x != NULL ? settings_are_shared_by(x) : server->control != NULL && !(server->modes & SERVER_BEHIND);
    char *lines = users_write(server->users->file, true);

    (void)add_users(server, server->users);
    for (struct setting *s = server->settings->table; s != NULL; s = s->hh.next) {
        if (setting_is_user(s->name) && (follow_value(server, s) || x != NULL))
            note_user(server, s, is_shared, NULL, 0, CHANGE_LOADED);
    }
    configure_users(server, lines);
    free(lines);
    if (x != NULL)
        settings_await(x, is_shared);
}

/* ---- for other modules ---- */

uint64_t settings_generation(const struct server *server)
{
    return server->settings->generation;
}

bool settings_have_new_options(const struct server *server)
{
    return server->settings->last_option_change > server->settings->confirmed;
}

uint64_t settings_last_change(const struct server *server)
{
    return server->settings->last_change;
}

uint64_t settings_last_shared_change(const struct server *server)
{
    return server->settings->last_shared_change;
}

uint64_t settings_users_digest(const struct server *server)
{
    struct settings *all = server->settings;

    if (all->users_digest != 0 && all->digested == all->generation)
        return all->users_digest;
    all->digested = all->generation;
    all->users_digest = 0;
    for (const struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (setting_is_user(s->name) && s->value[0] != '\0')
            all->users_digest += (setting_digest(s->name) | 1) * setting_digest(s->value);
    }
    return all->users_digest |= 1;
}

struct setting_version settings_version(const struct server *server, const char *option)
{
    const struct setting *s = setting_find(server->settings, slice_of(option));

    return s != NULL ? (struct setting_version){s->change.scope, s->change.set_us, s->serial}
                     : (struct setting_version){SCOPE_NONE, 0, 0};
}

/* The replies to a change that was repeated wait for the repetition. */
void settings_confirm(struct server *server, uint64_t change)
{
    struct settings *all = server->settings;

    if (change <= all->confirmed || change < all->repeated)
        return;
    all->confirmed = change;
    for (struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (s->own_change > change || s->rules.len == 0)
            continue;
        sodium_memzero(s->rules.data, s->rules.len); /* they may contain passwords */
        out_free(&s->rules);
    }
    atomic_store(&server->settings_spread, change);
    server_wake_holders(server, NULL);
}
