/* settings_exchange.c - writes the changes of settings for other nodes, and merges theirs into the table.
 *
 * A message is a list of records, and so is the file:
 *
 *   1 scope   1 flags   8 microseconds   8 id   8 parent   8 age in milliseconds
 *   8 digest of the configured value   1 number of replaced values   8 digest of each
 *   4 length   name   4 length   value
 *
 * The age says whether a change is older than the reading process, so the nodes' clocks need not agree. */
#include <sodium.h>
#include <stdlib.h>

#include "server/access/users.h"
#include "server/base/escape.h"
#include "server/base/gate.h"
#include "server/base/log.h"
#include "server/base/process/secret_file.h"
#include "server/command/settings/settings_inside.h"
#include "server/command/users/user_files.h"
#include "server/core/login/session_user.h"
#include "server/groups/age_limits.h"
#include "server/push/event_interest.h"

enum { RECORD_HEAD = 2 + 5 * 8 + 1 };
#define AGE_UNKNOWN UINT64_MAX

/* ---- records ---- */

static void put_number(struct out *to, uint64_t number, unsigned bytes)
{
    uint8_t room[sizeof number];

    number_put(room, number, bytes);
    out_append(to, room, bytes);
}

static void put_text(struct out *to, const char *text)
{
    put_number(to, strlen(text), 4);
    out_append(to, text, strlen(text));
}

static void put_record(const struct setting *s, bool for_file, struct out *to)
{
    const struct change *c = &s->change;
    const char *value = c->scope != SCOPE_NONE && !(c->flags & CHANGE_RESETS) ? s->value : "";
    char hashed[HASHED_PASSWORD_MAX];

    if (for_file && value[0] != '\0' && options_is_secret(s->name))
        value = password_hashed(slice_of(value), hashed);
    put_number(to, c->scope, 1);
    put_number(to, c->flags, 1);
    put_number(to, c->set_us, 8);
    put_number(to, c->id, 8);
    put_number(to, c->parent, 8);
    put_number(to, for_file || c->made.ms == 0 ? AGE_UNKNOWN : (uint64_t)since(clock_steady(), c->made).ms,
               8);
    put_number(to, setting_digest(s->configured), 8);
    put_number(to, c->replaced_len, 1);
    for (unsigned i = 0; i < c->replaced_len; i++)
        put_number(to, c->replaced[i], 8);
    put_text(to, s->name);
    put_text(to, value);
}

static bool belongs_in_file(const struct setting *s)
{
    const struct change *c = &s->change;

    return setting_is_saved(s) && (c->scope >= SCOPE_NODE || (c->scope == SCOPE_NONE && c->set_us != 0));
}

void change_records_put(struct settings *all, bool for_file, struct out *to)
{
    for (const struct setting *s = all->table; s != NULL; s = s->hh.next) {
        if (for_file ? belongs_in_file(s) : s->change.scope == SCOPE_CLUSTER)
            put_record(s, for_file, to);
    }
}

void settings_put(struct server *server, struct out *to)
{
    change_records_put(server->settings, false, to);
}

/* The caller has checked the length. */
static uint64_t cut_number(struct slice *left, unsigned bytes)
{
    uint64_t number = number_get(left->data, bytes);

    *left = (struct slice){left->data + bytes, left->len - bytes};
    return number;
}

static bool cut_text(struct slice *left, struct slice *text)
{
    size_t len;

    if (left->len < 4 || (len = cut_number(left, 4)) > left->len)
        return false;
    *text = (struct slice){left->data, len};
    *left = (struct slice){left->data + len, left->len - len};
    return memchr(text->data, '\0', len) == NULL;
}

bool change_record_cut(struct slice *left, struct change_record *r)
{
    struct slice rest = *left;
    struct change *c = &r->change;
    instant now = clock_steady();
    uint64_t age_ms, replaced;

    if (rest.len < RECORD_HEAD || rest.data[0] > SCOPE_CLUSTER)
        return false;
    *c = (struct change){.scope = (enum setting_scope)cut_number(&rest, 1)};
    c->flags = (unsigned)cut_number(&rest, 1);
    c->set_us = cut_number(&rest, 8);
    c->id = cut_number(&rest, 8);
    c->parent = cut_number(&rest, 8);
    age_ms = cut_number(&rest, 8);
    c->made.ms = age_ms < (uint64_t)now.ms ? now.ms - (int64_t)age_ms : 0;
    r->configured = cut_number(&rest, 8);
    if ((replaced = cut_number(&rest, 1)) * 8 > rest.len)
        return false;
    while (replaced-- > 0)
        (void)change_add_replaced(c, cut_number(&rest, 8));
    if (!cut_text(&rest, &r->name) || !cut_text(&rest, &r->value))
        return false;
    *left = rest;
    return true;
}

/* ---- taking a change ---- */

static bool is_later(const struct change *a, const struct change *b)
{
    return a->set_us != b->set_us ? a->set_us > b->set_us : a->id > b->id;
}

static bool is_rule_about_keys(const char *name)
{
    return strcmp(name, "keep") == 0 || strcmp(name, "herd-protect") == 0 || strcmp(name, "max-age") == 0;
}

/* Rules 3 and 4. */
static bool replaces_configured(const struct server *server, const struct setting *s,
                                const struct change_record *r)
{
    const struct change *c = &r->change;
    uint64_t digest = setting_digest(s->configured);
    bool does = (c->flags & CHANGE_RESETS) || (c->made.ms != 0 && !is_before(c->made, server->up_since)) ||
                (s->change.scope == SCOPE_CLUSTER && !(s->change.flags & CHANGE_RESETS)) ||
                (s->configured[0] == '\0' && is_rule_about_keys(s->name));

    if ((c->flags & CHANGE_LOADED) && s->configured[0] == '\0' && r->value.len > 0)
        return does || r->configured == digest;
    for (unsigned i = 0; i < c->replaced_len; i++)
        does |= c->replaced[i] == digest;
    return does;
}

/* A node that starts with max-age asks the others which changes have arrived, so that it need not drop the
 * keys that it gets from them. The same is right for one that takes the option, as long as it has no keys. */
static void ask_for_reports(struct server *server)
{
    struct store_stats stats;

    store_stats(server->store, &stats);
    if (stats.items == 0 && store_followed(server->store) != NULL)
        followed_ask_others(store_followed(server->store));
}

/* Returns false if this node cannot use the value. The old one stays then, and the nodes differ. */
static bool take_value(struct server *server, struct setting *s, const char *value, bool logs_refusal)
{
    bool is_new = strcmp(value, s->value) != 0;
    bool is_secret = setting_is_user(s->name) || options_is_secret(s->name);
    const char *why = setting_apply(server, s, value);

    if (why != NULL && logs_refusal)
        log_event(LOG_LEVEL_WARNING, "rule_refused",
                  "option=\"%s\" reason=\"%s\": the old value stays in use", LOG_STRING(s->name),
                  LOG_STRING(why));
    if (why != NULL || !is_new)
        return why == NULL;
    log_event(LOG_LEVEL_NOTICE, "rule_taken", "option=%s value=\"%s\"", LOG_STRING(s->name),
              is_secret ? "..." : LOG_STRING(value));
    if (strcmp(s->name, "max-age") == 0)
        ask_for_reports(server);
    return true;
}

bool settings_adopt(struct server *server, const char *option, const char *value, enum setting_scope scope,
                    uint64_t set_us)
{
    struct settings *all = server->settings;
    struct setting *s = setting_of(server, slice_of(option));

    if (s == NULL || !take_value(server, s, value, false))
        return false;
    s->change.scope = scope;
    if (scope == SCOPE_CLUSTER) {
        s->change = (struct change){.scope = scope, .set_us = set_us};
        (void)change_add_replaced(&s->change, setting_digest(s->configured));
        all->seen_us = set_us > all->seen_us ? set_us : all->seen_us;
    }
    setting_touch(all, s);
    settings_save(server);
    return true;
}

/* Rule 2: repeats this node's unconfirmed rules on top of the user's present rights. */
static void repeat_rules(struct server *server, struct setting *s)
{
    struct slice *rules = calloc(s->rules.len + 1, sizeof *rules);
    size_t len = 0;
    char err[256];

    for (size_t at = 0; rules != NULL && at < s->rules.len; at += rules[len++].len + 1)
        rules[len] = slice_of((const char *)s->rules.data + at);
    if (rules != NULL)
        (void)users_change(server->users, slice_of(s->name + strlen(USER_PREFIX)), rules, len, err,
                           sizeof err);
    free(rules);
}

static void take_change(struct server *server, struct setting *s, const struct change_record *r,
                        bool is_last_try)
{
    struct settings *all = server->settings;
    bool has_lost = setting_is_user(s->name) && s->change.scope == SCOPE_CLUSTER &&
                    s->own_change > all->confirmed && r->change.parent != s->change.id;
    char *value = r->change.flags & CHANGE_RESETS ? strdup(s->configured)
                                                  : strndup((const char *)r->value.data, r->value.len);
    bool is_taken =
        value != NULL && ((has_lost && s->repeats_value) || take_value(server, s, value, is_last_try));

    setting_text_free(&value);
    if (!is_taken && !is_last_try)
        return;
    s->change = r->change;
    s->change.scope = is_taken ? SCOPE_CLUSTER : SCOPE_NODE; /* a refused change is not tried again */
    s->own_change = 0;
    (void)change_add_replaced(&s->change, setting_digest(s->configured));
    setting_touch(all, s);
    if (strcmp(s->name, "notify-keyspace-events") == 0)
        event_interest_set_option(server, s->change.set_us);
    if (!has_lost)
        return;
    if (!s->repeats_value)
        repeat_rules(server, s);
    setting_note(server, s, true, 0);
    all->repeated = all->last_change;
}

/* After a restart, a node has only the hash of a password. But the secret of the nodes may follow from the
 * password itself (control/secrets.h). Returns true if the node has learned it. */
static bool learn_password(struct server *server, struct setting *s, struct slice other)
{
    char *value;
    bool has_learned;

    if (!options_is_secret(s->name) || !password_is_hashed(slice_of(s->value)) || other.len == 0 ||
        password_is_hashed(other) || (value = strndup((const char *)other.data, other.len)) == NULL)
        return false;
    has_learned = setting_apply(server, s, value) == NULL;
    setting_text_free(&value);
    return has_learned;
}

/* Other nodes may know more about the same change. */
static void complete_change(struct server *server, struct setting *s, const struct change_record *r)
{
    const struct change *other = &r->change;
    bool is_new = learn_password(server, s, r->value);

    is_new |= (other->flags & ~s->change.flags & CHANGE_IN_FILE) != 0;
    s->change.flags |= other->flags & CHANGE_IN_FILE;
    for (unsigned i = 0; i < other->replaced_len; i++)
        is_new |= change_add_replaced(&s->change, other->replaced[i]);
    if (is_new)
        setting_touch(server->settings, s);
}

/* `aclfile` has the users of this node's file, or is NULL. */
static void merge(struct server *server, const struct change_record *r, const struct users *aclfile,
                  bool is_last_try)
{
    struct settings *all = server->settings;
    struct setting *s = setting_find(all, r->name);
    bool is_user = slice_begins_with(r->name, slice_of(USER_PREFIX));

    all->seen_us = r->change.set_us > all->seen_us ? r->change.set_us : all->seen_us;
    if (s == NULL && is_user && r->change.set_us <= all->forgotten_us)
        return;
    if ((s = setting_of(server, r->name)) == NULL || (!is_user && !options_is_shared(s->name)))
        return;
    if (is_later(&r->change, &s->change)) {
        if (!replaces_configured(server, s, r))
            return;
        take_change(server, s, r, is_last_try);
    } else if (!is_later(&s->change, &r->change) && s->change.scope == SCOPE_CLUSTER) {
        complete_change(server, s, r);
    } else {
        return;
    }
    if (is_user && aclfile != NULL && (r->change.flags & CHANGE_IN_FILE))
        setting_configure_user(all, s, aclfile);
}

struct preview {
    bool is_valid, changes_users;
    bool concerns_aclfile; /* another node has read or written its file, which may be this node's, too */
};

static struct preview preview(struct server *server, struct slice left)
{
    struct preview p = {0};
    struct change_record r;
    LOCKED(&server->options_lock);

    while (change_record_cut(&left, &r)) {
        static const struct change none;
        const struct setting *s = setting_find(server->settings, r.name);
        const struct change *own = s != NULL ? &s->change : &none;
        bool is_news = is_later(&r.change, own);

        if (s != NULL && is_news && !replaces_configured(server, s, &r))
            continue;
        p.changes_users |= is_news && slice_equals(r.name, slice_of("requirepass")); /* rule 6 */
        if (!slice_begins_with(r.name, slice_of(USER_PREFIX)))
            continue;
        p.changes_users |= is_news;
        p.concerns_aclfile |= (r.change.flags & CHANGE_IN_FILE) &&
                              (is_news || (own->scope == SCOPE_CLUSTER && !(own->flags & CHANGE_IN_FILE)));
    }
    p.is_valid = left.len == 0;
    return p;
}

/* An option may depend on a later one of the message, so a refused change gets a second try. */
static void merge_all(struct server *server, struct slice message, bool may_change_users, const char *lines)
{
    LOCKED(&server->options_lock);
    struct users *aclfile = lines != NULL ? settings_parse_users(server, lines, " \t\r") : NULL;
    struct change_record r;

    for (int try = 1; try <= 2; try++) {
        for (struct slice left = message; change_record_cut(&left, &r);) {
            const struct setting *s = setting_find(server->settings, r.name);

            if (may_change_users || !slice_begins_with(r.name, slice_of(USER_PREFIX)) ||
                (s != NULL && !is_later(&r.change, &s->change)))
                merge(server, &r, aclfile, try == 2);
        }
    }
    if (may_change_users)
        settings_keep_login(server);
    users_free(&aclfile);
    settings_save(server);
}

bool settings_take(struct worker *w, struct slice message)
{
    struct server *server = w->server;
    struct preview p = preview(server, message);
    char *lines = p.is_valid && p.concerns_aclfile ? users_read_file(server) : NULL;

    if (!p.is_valid)
        return false;
    if (p.changes_users) {
        gate_enter(server->gate, w->index);
        gate_close(server->gate, w->index);
    }
    merge_all(server, message, p.changes_users, lines);
    if (p.changes_users) {
        users_changed(server);
        gate_open(server->gate, w->index);
        gate_leave(server->gate, w->index);
    }
    secret_file_forget(&lines);
    return true;
}
