#include "server/command/operator/key_rules_sync.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <xxhash.h>

#include "cluster/address.h"
#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/command/settings/settings.h"
#include "server/core/pause.h"
#include "server/options/keep_words.h"

enum {
    GENERATION_BYTES = 8,
    RULE_HEAD = 12,
    RULE_KEEP = 0,
    ENTRY_LAST_LOSS = 128,
    ENTRY_SETTINGS,
    ENTRY_STANDING,
    ENTRY_PAUSE
};

/* Where a value comes from. The numbers are in messages. */
enum origin {
    FROM_NOWHERE, /* the node has started without a value */
    FROM_START,   /* the file or the command line of some node */
    FROM_ONE,     /* CONFIG SET for a single node */
    FROM_ALL,     /* CONFIG SET for all nodes */
    ORIGINS
};

struct version {
    enum origin origin;
    uint64_t set_us, digest;
};

struct rule {
    struct version version;
    bool taken;      /* from another node */
    uint64_t serial; /* of the setting from which `version` was made */
    unsigned differing;
    char address[ADDRESS_TEXT_MAX]; /* of one of the nodes that differ */
};

struct key_rules {
    uint64_t started_us, generation;
    uint64_t last_loss_us;  /* as of this generation */
    uint64_t pause_changes; /* the same */
    struct rule of[KEY_RULES];
};

/* ---- comparing values ---- */

/* For words whose order does not matter, and which may be repeated. */
static uint64_t digest_of_words(const char *value)
{
    struct slice text = slice_of(value), word, later;
    uint64_t sum = 0;

    while (keep_word_next(&text, &word)) {
        struct slice rest = text;

        while (keep_word_next(&rest, &later) && !slice_equals(later, word))
            ;
        sum += later.len == 0 ? XXH3_64bits(word.data, word.len) : 0;
    }
    return sum;
}

static uint64_t digest_of_standby(const char *value)
{
    return strcmp(value, "no") == 0 ? 0 : digest_of_words(value);
}

/* Returns the digest of the words up to the next semicolon, or `seed` if there are none. Moves *value behind
 * it. */
static uint64_t digest_of_entry(const char **value, uint64_t seed)
{
    struct slice word;

    while ((word = list_word(value)).len > 0)
        seed = XXH3_64bits_withSeed(word.data, word.len, seed);
    *value += **value == ';';
    return seed;
}

/* The first rule that matches a key applies, so their order matters. */
static uint64_t digest_of_protect(const char *value)
{
    uint64_t digest = 0;

    while (*value != '\0') {
        uint64_t entry = digest_of_entry(&value, 0);

        digest = entry != 0 ? XXH3_64bits_withSeed(&entry, sizeof entry, digest) : digest;
    }
    return digest;
}

/* Several `corral follow` may have added their limits in any order. */
static uint64_t digest_of_limits(const char *value)
{
    uint64_t sum = 0;

    while (*value != '\0')
        sum += digest_of_entry(&value, 0);
    return sum;
}

static uint64_t digest_in_hex(const char *value)
{
    return strtoull(value, NULL, 16);
}

/* The position of a row is its number in messages. The digest of an option without rules is 0. */
static const struct {
    const char *name;
    uint64_t (*digest)(const char *value);
    bool is_fixed; /* rule 3 */
    const char *remedy;
} kinds[KEY_RULES] = {
    [RULE_KEEP] = {"keep", digest_of_words, false, "CONFIG SET keep changes all nodes"},
    {"herd-protect", digest_of_protect, false, "CONFIG SET herd-protect changes all nodes"},
    {"max-age", digest_of_limits, false, "CONFIG SET max-age changes all nodes"},
    [KEY_RULE_STANDBY] = {"standby", digest_of_standby, true, "Start all nodes with the same value"},
    [KEY_RULE_USERS] = {"ACL", digest_in_hex, true,
                        "Give all nodes the same users and requirepass, or set them with commands"},
};

static uint64_t digest_now(const struct options *o, unsigned rule)
{
    char value[OPTION_VALUE_MAX];

    CHECK(options_get(o, kinds[rule].name, value));
    return kinds[rule].digest(value);
}

static void value_now(struct server *server, unsigned rule, char value[OPTION_VALUE_MAX])
{
    if (rule == KEY_RULE_USERS)
        snprintf(value, OPTION_VALUE_MAX, "%016llx", (unsigned long long)settings_users_digest(server));
    else
        CHECK(options_get(&server->options, kinds[rule].name, value));
}

/* ---- the rules of this node ---- */

struct key_rules *key_rules_new(const struct options *o)
{
    struct key_rules *k = calloc(1, sizeof *k);

    if (k == NULL)
        return NULL;
    k->generation = k->started_us = (uint64_t)clock_now_us();
    for (unsigned i = 0; i < KEY_RULE_USERS; i++) {
        uint64_t digest = digest_now(o, i);

        if (digest != 0)
            k->of[i].version = (struct version){FROM_START, k->started_us, digest};
    }
    return k;
}

void key_rules_free(struct key_rules **rules)
{
    free(*rules);
    *rules = NULL;
}

/* Brings the versions up to date with the settings. Returns the generation. */
static uint64_t follow_settings(struct server *server)
{
    struct key_rules *k = server->key_rules;
    uint64_t pauses = pause_changes(server);

    for (unsigned i = 0; i < KEY_RULE_STANDBY; i++) {
        struct setting_version now = settings_version(server, kinds[i].name);
        struct rule *r = &k->of[i];

        if (now.serial == r->serial || now.scope < SCOPE_NODE)
            continue;
        r->serial = now.serial;
        r->taken = false;
        if (now.scope == SCOPE_CLUSTER)
            r->version = (struct version){FROM_ALL, now.set_us, digest_now(&server->options, i)};
        else
            r->version =
                (struct version){FROM_ONE, (uint64_t)clock_now_us(), digest_now(&server->options, i)};
    }
    k->of[KEY_RULE_USERS].version.digest = settings_users_digest(server);
    k->generation += server->last_loss.us != k->last_loss_us || pauses != k->pause_changes;
    k->pause_changes = pauses;
    k->last_loss_us = server->last_loss.us;
    return k->generation + settings_generation(server);
}

struct rules_summary key_rules_summary(struct server *server)
{
    LOCKED(&server->options_lock);
    struct rules_summary summary = {.generation = follow_settings(server)};

    for (unsigned i = 0; i < KEY_RULES; i++)
        summary.digests[i] = server->key_rules->of[i].version.digest;
    return summary;
}

uint64_t key_rules_keep_set_us(struct server *server)
{
    LOCKED(&server->options_lock);

    (void)follow_settings(server);
    return server->key_rules->of[RULE_KEEP].version.set_us;
}

/* ---- messages ---- */

static void put_entry(struct out *to, unsigned number, unsigned origin, uint64_t us, struct slice value)
{
    uint8_t head[RULE_HEAD] = {(uint8_t)number, (uint8_t)origin};

    number_put(number_put(head + 2, us, 8), value.len, 2);
    out_append(to, head, sizeof head);
    out_append(to, value.data, value.len);
}

static void put_settings(struct server *server, struct out *to)
{
    struct out all = {0};

    settings_put(server, &all);
    to->failed |= all.failed;
    for (size_t at = 0; at < all.len && !all.failed; at += UINT16_MAX)
        put_entry(to, ENTRY_SETTINGS, 0, 0, (struct slice){all.data + at, MIN(all.len - at, UINT16_MAX)});
    out_free(&all);
}

static void put_pause(struct server *server, struct out *to)
{
    uint8_t entry[RULE_HEAD + PAUSE_STATE_BYTES] = {ENTRY_PAUSE};

    pause_put_state(server, number_put(entry + 10, PAUSE_STATE_BYTES, 2));
    out_append(to, entry, sizeof entry);
}

uint64_t key_rules_put(struct server *server, struct out *to)
{
    const struct key_rules *k = server->key_rules;
    uint8_t head[GENERATION_BYTES];
    char value[OPTION_VALUE_MAX];
    LOCKED(&server->options_lock);
    uint64_t generation = follow_settings(server);

    number_put(head, generation, GENERATION_BYTES);
    out_append(to, head, GENERATION_BYTES);
    for (unsigned i = 0; i < KEY_RULES; i++) {
        value_now(server, i, value);
        put_entry(to, i, k->of[i].version.origin, k->of[i].version.set_us, slice_of(value));
    }
    if (k->last_loss_us != 0)
        put_entry(to, ENTRY_LAST_LOSS, 0, k->last_loss_us, slice_of(""));
    if (k->pause_changes != 0)
        put_pause(server, to);
    put_settings(server, to);
    return generation;
}

void key_rules_put_standing(struct out *to, struct rules_standing standing)
{
    put_entry(to, ENTRY_STANDING, standing.flags, standing.members, slice_of(""));
}

/* Returns true if the value of another node replaces the own one: rules 2 and 4. */
static bool is_replaced(const struct key_rules *k, const struct rule *own, const struct version *other)
{
    bool is_later = other->set_us > own->version.set_us;

    if (own->version.origin == FROM_ALL) /* two nodes may have got a CONFIG SET in the same microsecond */
        return other->origin == FROM_ALL &&
               (is_later || (other->set_us == own->version.set_us && other->digest > own->version.digest));
    if (own->version.origin != FROM_NOWHERE && !own->taken)
        return other->origin == FROM_ALL && is_later;
    return other->origin == FROM_ALL ||
           (is_later &&
            (other->origin == FROM_START || (other->origin == FROM_ONE && other->set_us < k->started_us)));
}

static void hear(struct server *server, unsigned rule, const struct version *other, const char *value)
{
    struct key_rules *k = server->key_rules;
    struct rule *own = &k->of[rule];

    if (kinds[rule].is_fixed || !is_replaced(k, own, other) ||
        !settings_adopt(server, kinds[rule].name, value,
                        other->origin == FROM_ALL ? SCOPE_CLUSTER : SCOPE_ADOPTED, other->set_us))
        return;
    own->version = *other;
    own->taken = true;
}

struct entry_of_rules {
    unsigned number, origin;
    uint64_t us;
    struct slice value;
};

static bool cut_entry(struct slice *left, struct entry_of_rules *e)
{
    const uint8_t *head = left->data;
    size_t len;

    if (left->len < RULE_HEAD || (len = (size_t)number_get(head + 10, 2)) > left->len - RULE_HEAD)
        return false;
    *e = (struct entry_of_rules){head[0], head[1], number_get(head + 2, 8), {head + RULE_HEAD, len}};
    *left = (struct slice){head + RULE_HEAD + len, left->len - RULE_HEAD - len};
    return true;
}

static bool take_settings(struct worker *w, struct slice left, struct rules_summary *theirs)
{
    struct entry_of_rules e;
    struct out all = {0};
    bool good;

    while (cut_entry(&left, &e)) {
        if (e.number == ENTRY_SETTINGS)
            out_append(&all, e.value.data, e.value.len);
        else if (e.number == ENTRY_STANDING)
            theirs->standing = (struct rules_standing){(uint8_t)e.origin, e.us};
    }
    good =
        left.len == 0 && !all.failed && (all.len == 0 || settings_take(w, (struct slice){all.data, all.len}));
    out_free(&all);
    return good;
}

static void take_rules(struct server *server, struct slice left, struct rules_summary *theirs)
{
    char value[OPTION_VALUE_MAX];
    struct entry_of_rules e;
    LOCKED(&server->options_lock);

    (void)follow_settings(server);
    while (cut_entry(&left, &e)) {
        if (e.number == ENTRY_LAST_LOSS)
            last_loss_merge(&server->last_loss, e.us, (uint64_t)clock_now_us());
        if (e.number == ENTRY_PAUSE && e.value.len == PAUSE_STATE_BYTES)
            pause_take_state(server, e.value.data);
        if (e.number >= KEY_RULES || e.origin >= ORIGINS || e.value.len >= sizeof value)
            continue;
        snprintf(value, sizeof value, "%.*s", (int)e.value.len, (const char *)e.value.data);
        theirs->digests[e.number] = kinds[e.number].digest(value);
        if (e.origin != FROM_ALL || theirs->standing.flags == 0)
            hear(server, e.number, &(struct version){(enum origin)e.origin, e.us, theirs->digests[e.number]},
                 value);
    }
}

bool key_rules_take(struct worker *w, struct slice message, struct rules_summary *theirs)
{
    struct slice entries;

    if (message.len < GENERATION_BYTES)
        return false;
    *theirs = (struct rules_summary){.generation = number_get(message.data, GENERATION_BYTES)};
    entries = (struct slice){message.data + GENERATION_BYTES, message.len - GENERATION_BYTES};
    if (!take_settings(w, entries, theirs))
        return false;
    take_rules(w->server, entries, theirs);
    return true;
}

/* ---- differences ---- */

void key_rules_differ(struct server *server, unsigned rule, unsigned nodes, const char *address)
{
    struct rule *r = &server->key_rules->of[rule];
    char value[OPTION_VALUE_MAX];
    LOCKED(&server->options_lock);

    value_now(server, rule, value);
    if (nodes > 0 && r->differing == 0)
        log_event(LOG_LEVEL_WARNING, "rules_differ", "option=%s here=\"%s\" nodes=%u addr=%s: %s",
                  kinds[rule].name, LOG_STRING(value), nodes, address, kinds[rule].remedy);
    else if (nodes == 0 && r->differing > 0)
        log_event(LOG_LEVEL_NOTICE, "rules_agree", "option=%s", kinds[rule].name);
    r->differing = nodes;
    snprintf(r->address, sizeof r->address, "%s", address);
}

bool key_rules_advice(struct server *server, unsigned rule, char text[KEY_RULES_ADVICE_MAX])
{
    const struct rule *r = &server->key_rules->of[rule];
    LOCKED(&server->options_lock);

    snprintf(text, KEY_RULES_ADVICE_MAX,
             "%s differs between this node and %s%s, and each node applies its own value. %s",
             kinds[rule].name, r->address, r->differing > 1 ? " and others" : "", kinds[rule].remedy);
    return r->differing > 0;
}
