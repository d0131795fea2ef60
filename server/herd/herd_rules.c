#include "server/herd/herd_rules.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "server/base/glob.h"
#include "server/herd/limit.h"
#include "server/options/keep_words.h"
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

/* Each setting is a uint32_t in the rule. It is a time, unless it has words or is `fetches`. */
#define AT(field) offsetof(struct herd_rule, field)
enum { WORDS_MAX = 3 };
static const struct setting {
    const char *name;
    size_t at;
    uint32_t min, max;
    const char *choices, *words[WORDS_MAX]; /* the index of a word is its value */
} settings[] = {
    {"park", AT(park_ms), .max = RULES_PARK_MAX_MS},
    {"lease", AT(lease_ms), .min = 1, .max = STORE_LEASE_MAX_MS},
    {"grace", AT(grace_ms), .max = INT32_MAX},
    {"early", AT(early), .choices = "on or off", {[EARLY_OFF] = "off", [EARLY_ON] = "on"}},
    {"reload", AT(reloads), .choices = "on or off", {"off", "on"}},
    {"lock", AT(lock), .choices = "auto, own or none", {"auto", "own", "none"}},
    {"pool", AT(has_pool), .choices = "auto or large", {"auto", "large"}},
    {"addresses", AT(fixed_addresses), .choices = "any or fixed", {"any", "fixed"}},
    {"deletes", AT(soft_deletes), .choices = "hard or soft", {"hard", "soft"}},
    {"fetches", AT(fetches), .max = LIMIT_MAX},
};

static const struct setting *find_setting(struct slice word)
{
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (slice_is(word, settings[i].name))
            return &settings[i];
    }
    return NULL;
}

static bool set_field(struct herd_rule *rule, const struct setting *s, struct slice value, unsigned number,
                      char *why)
{
    int64_t n = 0;

    if (s->choices != NULL) {
        while (n < WORDS_MAX && (s->words[n] == NULL || !slice_is(value, s->words[n])))
            n++;
        if (n == WORDS_MAX)
            return refuse(why, number, "%s is %s, not '%.*s'", s->name, s->choices, QUOTED(value));
    } else if (s->at == AT(fetches) && slice_is(value, "auto")) {
        n = LIMIT_AUTO;
    } else if (!slice_to_i64(value, &n) || n < s->min || n > s->max) {
        if (s->at == AT(fetches))
            return refuse(why, number, "fetches is auto or 0 to %d, not '%.*s'", LIMIT_MAX, QUOTED(value));
        return refuse(why, number, "%s takes %u to %u milliseconds, not '%.*s'", s->name, s->min, s->max,
                      QUOTED(value));
    }
    *(uint32_t *)(void *)((char *)rule + s->at) = (uint32_t)n;
    return true;
}

static bool set(struct herd_rule *rule, struct slice name, struct slice value, unsigned number, char *why)
{
    const struct setting *s = find_setting(name);

    if (s == NULL)
        return refuse(
            why, number,
            "'%.*s' is none of park, lease, grace, early, reload, lock, pool, addresses, deletes and fetches",
            QUOTED(name));
    if (value.len == 0)
        return refuse(why, number, "'%.*s' needs a value", QUOTED(name));
    rule->names_park |= slice_is(name, "park");
    return set_field(rule, s, value, number, why);
}

/* Returns true if `word` names a database, and a pattern follows. Otherwise, it is a pattern itself. */
static bool is_database(struct slice word, const char *rest, unsigned *db)
{
    struct slice next = list_word(&rest);
    size_t len;

    return word.len > 0 && keep_word_read(word, db, &len) == KEEP_DATABASE && next.len > 0 &&
           find_setting(next) == NULL;
}

struct slice rules_cut_name(const char **text)
{
    struct slice name = list_word(text);
    unsigned db;

    if (is_database(name, *text, &db)) {
        (void)list_word(text);
        name.len = (size_t)((const uint8_t *)*text - name.data);
    }
    return name;
}

const char *rules_split_name(const char *name, int *db)
{
    const char *rest = name;
    struct slice first = list_word(&rest);
    unsigned number;
    bool has_db = is_database(first, rest, &number);

    *db = has_db ? (int)number : RULES_ANY_DB;
    return has_db ? (const char *)list_word(&rest).data : name;
}

static void set_name(struct herd_rule *rule, struct slice name)
{
    char written[TALLY_GLOB_MAX] = {0};
    const char *keys;

    memcpy(written, name.data, name.len);
    keys = rules_split_name(written, &rule->db);
    if (rule->db != RULES_ANY_DB)
        rule->keys_at = (unsigned)sprintf(rule->glob, "db:%d ", rule->db);
    strcpy(rule->glob + rule->keys_at, keys);
}

static bool parse_rule(struct herd_rule *rule, struct slice glob, const char **text, unsigned number,
                       char *why)
{
    struct slice word;

    if (glob.len >= sizeof rule->glob)
        return refuse(why, number, "its pattern is longer than %zu bytes", sizeof rule->glob - 1);
    *rule = (struct herd_rule){.park_ms = RULES_PARK_DEFAULT_MS, .early = EARLY_DEFAULT, .reloads = true};
    set_name(rule, glob);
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
        struct slice glob = rules_cut_name(&text);

        if (is_last(text) && (slice_is(glob, "auto") || slice_is(glob, "no"))) {
            rules->automatic = slice_is(glob, "auto");
        } else if (glob.len > 0) {
            struct herd_rule *rule = &rules->rules[rules->len];

            if (rules->len == RULES_MAX)
                return refuse(why, RULES_MAX + 1, "there can be no more than %d", RULES_MAX);
            if (!parse_rule(rule, glob, &text, rules->len + 1, why))
                return false;
            rules->names_dbs |= rule->db != RULES_ANY_DB;
            rules->graces |= rule->grace_ms > 0;
            rules->limits |= rule->fetches > 0;
            rules->len++;
        }
        text += strcspn(text, ";");
        text += *text == ';';
    }
    return true;
}

const struct herd_rule *rules_find(const struct herd_rules *rules, int db, struct slice name)
{
    for (unsigned i = 0; i < rules->len; i++) {
        const struct herd_rule *rule = &rules->rules[i];

        if ((rule->db == RULES_ANY_DB || rule->db == db || db == RULES_ANY_DB) &&
            glob_matches(slice_of(rule->glob + rule->keys_at), name))
            return rule;
    }
    return NULL;
}
