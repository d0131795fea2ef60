#include "server/herd/herd_rules.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "server/base/glob.h"
#include "server/herd/limit.h"
#include "server/store/store.h"

__attribute__((format(printf, 3, 4))) static bool refuse(char *why, unsigned number, const char *format, ...)
{
    size_t len = (size_t)snprintf(why, RULES_ERROR_MAX, "rule %u: ", number);
    va_list args;

    va_start(args, format);
    vsnprintf(why + len, RULES_ERROR_MAX - len, format, args);
    va_end(args);
    return false;
}

enum { QUOTED_MAX = 40 };
#define QUOTED(s) (int)((s).len < QUOTED_MAX ? (s).len : QUOTED_MAX), (const char *)(s).data

static const struct setting {
    const char *name;
    size_t at;
    uint32_t least, most;
} settings[] = {
    {"park", offsetof(struct herd_rule, park_ms), 0, RULES_PARK_MAX_MS},
    {"lease", offsetof(struct herd_rule, lease_ms), 1, STORE_LEASE_MAX_MS},
    {"grace", offsetof(struct herd_rule, grace_ms), 0, INT32_MAX},
};

static const struct setting *find_setting(struct slice word)
{
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (slice_is(word, settings[i].name))
            return &settings[i];
    }
    return NULL;
}

static bool set_ms(struct herd_rule *rule, const struct setting *s, struct slice value, unsigned number,
                   char *why)
{
    int64_t ms;

    if (!slice_to_i64(value, &ms) || ms < s->least || ms > s->most)
        return refuse(why, number, "%s takes %u to %u milliseconds, not '%.*s'", s->name, s->least, s->most,
                      QUOTED(value));
    *(uint32_t *)(void *)((char *)rule + s->at) = (uint32_t)ms;
    return true;
}

static bool set_early(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->early = slice_is(value, "on") ? EARLY_ON : EARLY_OFF;
    if (rule->early == EARLY_ON || slice_is(value, "off"))
        return true;
    return refuse(why, number, "early is on or off, not '%.*s'", QUOTED(value));
}

static bool set_reload(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->reloads = slice_is(value, "on");
    if (rule->reloads || slice_is(value, "off"))
        return true;
    return refuse(why, number, "reload is on or off, not '%.*s'", QUOTED(value));
}

static bool set_lock(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->lock = slice_is(value, "own")    ? RULE_LOCK_OWN
                 : slice_is(value, "none") ? RULE_LOCK_NONE
                                           : RULE_LOCK_AUTO;
    if (rule->lock != RULE_LOCK_AUTO || slice_is(value, "auto"))
        return true;
    return refuse(why, number, "lock is auto, own or none, not '%.*s'", QUOTED(value));
}

static bool set_pool(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->has_pool = slice_is(value, "large");
    if (rule->has_pool || slice_is(value, "auto"))
        return true;
    return refuse(why, number, "pool is auto or large, not '%.*s'", QUOTED(value));
}

static bool set_addresses(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->fixed_addresses = slice_is(value, "fixed");
    if (rule->fixed_addresses || slice_is(value, "any"))
        return true;
    return refuse(why, number, "addresses is any or fixed, not '%.*s'", QUOTED(value));
}

static bool set_deletes(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    rule->soft_deletes = slice_is(value, "soft");
    if (rule->soft_deletes || slice_is(value, "hard"))
        return true;
    return refuse(why, number, "deletes is hard or soft, not '%.*s'", QUOTED(value));
}

static bool set_fetches(struct herd_rule *rule, struct slice value, unsigned number, char *why)
{
    int64_t n;

    if (slice_is(value, "auto")) {
        rule->fetches = LIMIT_AUTO;
        return true;
    }
    if (!slice_to_i64(value, &n) || n < 0 || n > LIMIT_MOST)
        return refuse(why, number, "fetches is auto or 0 to %d, not '%.*s'", LIMIT_MOST, QUOTED(value));
    rule->fetches = (uint32_t)n;
    return true;
}

typedef bool setter(struct herd_rule *rule, struct slice value, unsigned number, char *why);

/* For the settings that are not times. */
static setter *find_setter(struct slice name)
{
    static const struct {
        const char *name;
        setter *set;
    } all[] = {{"early", set_early},    {"reload", set_reload},       {"lock", set_lock},
               {"pool", set_pool},      {"addresses", set_addresses}, {"deletes", set_deletes},
               {"fetches", set_fetches}};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (slice_is(name, all[i].name))
            return all[i].set;
    }
    return NULL;
}

static bool set(struct herd_rule *rule, struct slice name, struct slice value, unsigned number, char *why)
{
    const struct setting *s = find_setting(name);
    setter *set_other = find_setter(name);

    if (s == NULL && set_other == NULL)
        return refuse(
            why, number,
            "'%.*s' is none of park, lease, grace, early, reload, lock, pool, addresses, deletes and fetches",
            QUOTED(name));
    if (value.len == 0)
        return refuse(why, number, "'%.*s' needs a value", QUOTED(name));
    rule->names_park |= slice_is(name, "park");
    return s != NULL ? set_ms(rule, s, value, number, why) : set_other(rule, value, number, why);
}

static bool parse_rule(struct herd_rule *rule, struct slice glob, const char **text, unsigned number,
                       char *why)
{
    struct slice word;

    if (glob.len >= sizeof rule->glob)
        return refuse(why, number, "its pattern is longer than %zu bytes", sizeof rule->glob - 1);
    *rule = (struct herd_rule){.park_ms = RULES_PARK_DEFAULT_MS, .early = EARLY_DEFAULT, .reloads = true};
    memcpy(rule->glob, glob.data, glob.len);
    while ((word = list_word(text)).len > 0) {
        if (!set(rule, word, list_word(text), number, why))
            return false;
    }
    return true;
}

/* Returns true if no word is left. */
static bool is_last(const char *text)
{
    return list_word(&text).len == 0;
}

bool rules_parse(const char *text, struct herd_rules *rules, char why[RULES_ERROR_MAX])
{
    *rules = (struct herd_rules){.automatic = true};
    while (*text != '\0') {
        struct slice glob = list_word(&text);

        if (is_last(text) && (slice_is(glob, "auto") || slice_is(glob, "no"))) {
            rules->automatic = slice_is(glob, "auto");
        } else if (glob.len > 0) {
            struct herd_rule *rule = &rules->rules[rules->len];

            if (rules->len == RULES_MAX)
                return refuse(why, RULES_MAX + 1, "there can be no more than %d", RULES_MAX);
            if (!parse_rule(rule, glob, &text, rules->len + 1, why))
                return false;
            rules->graces |= rule->grace_ms > 0;
            rules->limits |= rule->fetches > 0;
            rules->len++;
        }
        text += strcspn(text, ";");
        text += *text == ';';
    }
    return true;
}

const struct herd_rule *rules_find(const struct herd_rules *rules, struct slice name)
{
    for (unsigned i = 0; i < rules->len; i++) {
        const struct herd_rule *rule = &rules->rules[i];

        if (glob_matches((struct slice){(const uint8_t *)rule->glob, strlen(rule->glob)}, name))
            return rule;
    }
    return NULL;
}
