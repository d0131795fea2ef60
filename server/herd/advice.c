#include "server/herd/advice.h"

#include <ctype.h>
#include <stdio.h>
#include <sys/param.h>

#include "server/base/log.h"
#include "server/herd/known_key.h"
#include "server/store/usage/db_usage.h"

enum { LOG_PERIOD_MS = 3600 * 1000, HASH_MIN = 16, HASH_CHECKED = 4 };

/* Returns the length of "flask_cache_" in such a name with a hash in base64 or hex behind it, or else that
 * of the prefix. */
static size_t kind_length(struct slice key)
{
    size_t i = 0, len = 0;
    bool is_word = true;

    for (; i < key.len && (islower(key.data[i]) || key.data[i] == '_' || key.data[i] == '-'); i++)
        len = islower(key.data[i]) ? len : i + 1;
    for (; i < key.len && (isalnum(key.data[i]) || memchr("+/=", key.data[i], 3) != NULL); i++)
        is_word &= !isdigit(key.data[i]) && !isupper(key.data[i]);
    return i == key.len && !is_word && len > 0 && key.len - len >= HASH_MIN ? len : prefix_length(key);
}

/* Returns the length of a name that is only a hash in hex or a UUID, and 0 for other names. */
static uint8_t hash_length(struct slice key)
{
    if (key.len < HASH_MIN || key.len > UINT8_MAX)
        return 0;
    for (size_t i = 0; i < key.len; i++) {
        if (!isxdigit(key.data[i]) && (key.data[i] != '-' || i < HASH_CHECKED))
            return 0;
    }
    return (uint8_t)key.len;
}

/* Such names have only their length in common. The pattern also checks the first digits, so that it spares
 * keys with a prefix, such as sessions. */
static void write_hash_glob(char glob[ADVICE_GLOB_MAX], struct slice key)
{
    bool is_upper = false;
    size_t len = 0, i = 0;

    for (size_t k = 0; k < key.len; k++)
        is_upper |= isupper(key.data[k]) != 0;
    for (; i < HASH_CHECKED; i++)
        len += (size_t)snprintf(glob + len, ADVICE_GLOB_MAX - len, is_upper ? "[0-9A-F]" : "[0-9a-f]");
    for (; i < key.len && len < ADVICE_GLOB_MAX - 2; i++)
        glob[len++] = '?';
    if (i < key.len)
        glob[len] = '*';
}

/* Writes a pattern for all keys of the same kind. '?' stands for each byte that has a meaning in a pattern,
 * in herd-protect, in a shell or in INFO. */
static void write_glob(char glob[ADVICE_GLOB_MAX], struct slice key)
{
    size_t prefix = kind_length(key), len = MIN(prefix > 0 ? prefix : key.len, ADVICE_GLOB_MAX - 2);

    for (size_t i = 0; i < len; i++) {
        uint8_t c = key.data[i];

        glob[i] = c <= ' ' || c > '~' || strchr("*?[]\\'\";,=", c) != NULL ? '?' : (char)c;
    }
    if (prefix > 0 || len < key.len)
        glob[len] = '*';
}

/* Limits a pattern to one database, as in the name of a rule. */
static void add_database(char glob[ADVICE_GLOB_MAX], unsigned db)
{
    char name[ADVICE_GLOB_MAX];

    if (snprintf(name, sizeof name, "db:%u %s", db, glob) >= ADVICE_GLOB_MAX)
        name[ADVICE_GLOB_MAX - 2] = '*';
    strcpy(glob, name);
}

/* Only the rule's own pattern changes its settings. If that cannot be shown, this writes a placeholder. */
static void write_rule(char glob[ADVICE_GLOB_MAX], const struct herd_rule *rule)
{
    size_t len = rule->keys_at;

    while (rule->glob[len] > ' ' && rule->glob[len] <= '~' && rule->glob[len] != '\'')
        len++;
    strcpy(glob, len < ADVICE_GLOB_MAX && rule->glob[len] == '\0' ? rule->glob : "<pattern>");
}

/* Returns the row of this kind. A new kind gets an empty row, if necessary that of the oldest event. */
static struct advice_kind *row_for(struct advice *a, const char *glob, enum advice_reason reason)
{
    struct advice_kind *row = a->kinds;

    for (struct advice_kind *k = a->kinds; k < a->kinds + a->len; k++) {
        if (k->cause.reason == reason && strcmp(k->glob, glob) == 0)
            return k;
        if (k->last_event < row->last_event)
            row = k;
    }
    if (a->len < ADVICE_KINDS)
        row = &a->kinds[a->len++];
    *row = (struct advice_kind){0};
    return row;
}

void advice_note(struct advice *a, uint8_t db, struct slice key, struct advice_cause cause)
{
    const struct herd_rules *rules = a->server != NULL ? herd_rules_now(a->server) : NULL;
    const struct herd_rule *rule = rules != NULL ? known_rule(a->server, db, key) : NULL;
    bool has_rule = rule != NULL;
    uint8_t hash_len = hash_length(key);
    char glob[ADVICE_GLOB_MAX] = {0};
    struct advice_kind *row;

    if (hash_len > 0)
        write_hash_glob(glob, key);
    else
        write_glob(glob, key);
    if (rules != NULL && rules->names_dbs) /* other databases may have the same keys, but other rules */
        add_database(glob, store_owner_of(a->server->store, db));
    LOCKED(&a->lock);
    row = row_for(a, glob, cause.reason);
    if (row->has_rule != has_rule) /* the advice changes, so earlier events do not count */
        *row = (struct advice_kind){.has_rule = has_rule};
    memcpy(row->glob, glob, sizeof glob);
    if (has_rule)
        write_rule(row->rule, rule);
    row->cause = cause;
    row->values++;
    row->is_key = hash_len == 0 && kind_length(key) == 0;
    row->hash_len = hash_len;
    row->last_at = clock_steady();
    row->last_event = ++a->events;
}

static bool needs_only_rule(const struct advice_kind *kind)
{
    return kind->cause.reason == ADVICE_SLOW && !kind->has_rule &&
           fetching_fits(kind->cause.took_ms, MAX_WAIT_USUAL_MS);
}

const char *advice_text(const struct advice_kind *kind, char text[ADVICE_TEXT_MAX])
{
    const char *glob = kind->glob;
    unsigned long long n = kind->values;
    struct advice_cause c = kind->cause;

    if (c.reason == ADVICE_OLD_VALUES)
        snprintf(text, ADVICE_TEXT_MAX,
                 "values of %s that were loaded before a delete and stored after it: %llu. If these are "
                 "copies: corral protect '%s'",
                 glob, n, glob);
    else if (needs_only_rule(kind))
        snprintf(text, ADVICE_TEXT_MAX,
                 "loads of %s take %u ms, and without a rule, readers may wait %u ms. Herds that reached the "
                 "database: %llu. If these are copies: corral protect '%s'",
                 glob, c.took_ms, c.max_wait_ms, n, glob);
    else if (c.reason == ADVICE_SLOW)
        snprintf(text, ADVICE_TEXT_MAX,
                 "loads of %s take %.1f s, and readers may wait %u ms. Herds that reached the database: "
                 "%llu. If these are copies, give your clients a timeout of at least %u s, and name it: "
                 "corral protect --client-timeout <time> '%s'",
                 glob, c.took_ms / 1000.0, c.max_wait_ms, n, c.took_ms * 3 / 2 / 1000 + 1,
                 kind->has_rule ? kind->rule : glob);
    else if (c.reason == ADVICE_TIMEOUTS)
        snprintf(text, ADVICE_TEXT_MAX,
                 "readers of %s that disconnected during a wait of up to %u ms, probably after a timeout: "
                 "%llu. %s: "
                 "corral protect --client-timeout <time> '%s'",
                 kind->has_rule ? kind->rule : "keys without a rule", c.max_wait_ms, n,
                 kind->has_rule ? "Name their timeout"
                                : "Add 'no' to herd-protect. For copies, name their timeout instead",
                 kind->rule);
    else if (c.reason == ADVICE_LOCK)
        snprintf(text, ADVICE_TEXT_MAX,
                 "clients seem to lock %s while they load it. Values refused after a delete: %llu. If all "
                 "processes share the lock: corral protect --lock own '%s'",
                 glob, n, kind->rule);
    else if (c.reason == ADVICE_DELETED)
        snprintf(text, ADVICE_TEXT_MAX,
                 "without a rule, readers of %s do not wait after a delete. Herds that reached the database: "
                 "%llu. If these are copies: corral protect '%s'",
                 glob, n, glob);
    else if (c.reason == ADVICE_CONNECTIONS)
        snprintf(
            text, ADVICE_TEXT_MAX,
            "readers of %s cannot wait, because they share one connection or a small pool. Herds that "
            "reached the database: %llu. In Node.js, add --import corral-cached/register to NODE_OPTIONS. "
            "%s '%s%s'",
            glob, n,
            kind->has_rule ? "Otherwise, use more connections or lease commands. If old values are "
                             "acceptable after a delete: herd-protect"
                           : "If these are copies: corral protect",
            glob, kind->has_rule ? " deletes soft" : "");
    else if (c.reason == ADVICE_TRANSACTIONS)
        snprintf(text, ADVICE_TEXT_MAX,
                 "readers of %s cannot wait, because they read in MULTI. Herds that reached the database: "
                 "%llu. If these are copies, refresh them before they expire: corral protect --early on '%s'",
                 glob, n, kind->has_rule ? kind->rule : glob);
    else
        snprintf(text, ADVICE_TEXT_MAX,
                 "readers of %s no longer wait, because they have often waited in vain. Herds that reached "
                 "the database: %llu. If these are copies: corral protect '%s'",
                 glob, n, glob);
    return text;
}

static bool is_followed(const struct herd_rule *rule, const struct advice_kind *kind)
{
    struct advice_cause c = kind->cause;

    if (c.reason == ADVICE_LOCK)
        return rule == NULL || rule->lock != RULE_LOCK_AUTO;
    if (c.reason == ADVICE_TRANSACTIONS)
        return rule != NULL && rule->early == EARLY_ON;
    if (rule == NULL || needs_only_rule(kind) || (c.reason != ADVICE_SLOW && c.reason != ADVICE_CONNECTIONS))
        return rule != NULL;
    if (c.reason == ADVICE_CONNECTIONS)
        return !kind->has_rule || rule->soft_deletes || rule->tally->polled_ms > kind->last_at.ms;
    return rule->grace_ms > 0 || (rule->names_park && fetching_fits(c.took_ms, rule->park_ms));
}

/* Returns the rule that the keys of this kind have now, or NULL. */
static const struct herd_rule *rule_of(const struct herd_rules *rules, const struct advice_kind *kind)
{
    uint8_t zeros[UINT8_MAX];
    int db;
    struct slice keys = slice_of(rules_split_name(kind->glob, &db));

    memset(zeros, '0', kind->hash_len);
    return rules_find(rules, db, kind->hash_len > 0 ? (struct slice){zeros, kind->hash_len} : keys);
}

/* Describes the timeouts since the rule's `park` was set. */
static struct advice_kind timeouts_of(const struct herd_rule *rule)
{
    const struct tally *t = rule->tally;
    struct advice_kind kind = {.cause = {ADVICE_TIMEOUTS, .max_wait_ms = rule->park_ms}, .has_rule = true};
    uint64_t before = tally_get(&t->disconnected_before), all = tally_get(&t->disconnected);

    write_rule(kind.rule, rule);
    if (all > before &&
        tally_shows_timeouts(all - before, tally_get(&t->parked) - tally_get(&t->parked_before)))
        kind.values = all - before;
    return kind;
}

static struct advice_kind timeouts_without_rule(const struct herd *h)
{
    uint64_t disconnected = tally_get(&h->disconnected), waited = 0;

    for (unsigned i = 0; i < BINS; i++)
        waited += tally_get(&h->waits[i]);
    return (struct advice_kind){.rule = "<pattern>",
                                .cause = {ADVICE_TIMEOUTS, .max_wait_ms = MAX_WAIT_HARMLESS_MS},
                                .values = tally_shows_timeouts(disconnected, waited) ? disconnected : 0};
}

bool advice_get(struct server *server, unsigned i, struct advice_kind *kind)
{
    struct advice *a = &server->herd->advice;
    const struct herd_rules *rules = herd_rules_now(server);
    unsigned kinds, rules_len = rules != NULL ? rules->len : 0;

    pthread_mutex_lock(&a->lock);
    if (i < (kinds = a->len))
        *kind = a->kinds[i];
    pthread_mutex_unlock(&a->lock);
    if (i < kinds) {
        if (rules != NULL && is_followed(rule_of(rules, kind), kind))
            kind->values = 0;
    } else if (i - kinds < rules_len) {
        *kind = timeouts_of(&rules->rules[i - kinds]);
    } else {
        *kind = timeouts_without_rule(server->herd);
    }
    return i <= kinds + rules_len;
}

void advice_reset(struct advice *a)
{
    LOCKED(&a->lock);

    a->len = a->lines = 0;
}

/* Returns true if the i-th kind is to be logged now. If there are more kinds than rows, they replace each
 * other all the time, so the number of lines needs a limit. */
static bool take_unlogged(struct advice *a, unsigned i, struct advice_kind *kind)
{
    LOCKED(&a->lock);

    if (i >= a->len || a->kinds[i].logged)
        return false;
    if (a->lines == 0 || since(clock_steady(), a->lines_since).ms >= LOG_PERIOD_MS) {
        a->lines = 0;
        a->lines_since = clock_steady();
    }
    if (a->lines == ADVICE_KINDS)
        return false;
    a->lines++;
    a->kinds[i].logged = true;
    *kind = a->kinds[i];
    return true;
}

void advice_log(struct advice *a)
{
    for (unsigned i = 0; i < ADVICE_KINDS; i++) {
        struct advice_kind kind;
        char text[ADVICE_TEXT_MAX];

        if (take_unlogged(a, i, &kind))
            log_event(LOG_LEVEL_NOTICE, "herd_advice", "%s", advice_text(&kind, text));
    }
}
