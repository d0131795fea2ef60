#include "server/command/operator/key_rules_sync.h"

#include <stdlib.h>
#include <string.h>

#include <xxhash.h>

#include "cluster/address.h"
#include "server/base/check.h"
#include "server/base/escape.h"
#include "server/base/log.h"
#include "server/command/operator/effects.h"
#include "server/core/pause.h"
#include "server/groups/age_limits.h"
#include "server/options/keep_words.h"

enum { GENERATION_BYTES = 8, RULE_HEAD = 12, RULE_KEEP = 0, ENTRY_LAST_LOSS = 128 };

enum { ENTRY_PAUSE = 131 };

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
    bool taken;       /* from another node */
    uint64_t seen_us; /* the latest time of any value that this node knows of */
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

/* The position of a row is its number in messages. The digest of an option without rules is 0. */
static const struct {
    const char *name;
    uint64_t (*digest)(const char *value);
    bool is_fixed; /* rule 5 */
    const char *remedy;
} kinds[KEY_RULES] = {
    [RULE_KEEP] = {"keep", digest_of_words, false,
                   "CONFIG SET keep changes all nodes. Write the same into their files"},
    {"herd-protect", digest_of_protect, false,
     "CONFIG SET herd-protect changes all nodes. Write the same into their files"},
    {"max-age", digest_of_limits, false, "Set the same at each node, as corral follow does"},
    [KEY_RULE_STANDBY] = {"standby", digest_of_standby, true, "Start all nodes with the same value"},
};

static uint64_t digest_now(const struct options *o, unsigned rule)
{
    char value[OPTION_VALUE_MAX];

    CHECK(options_get(o, kinds[rule].name, value));
    return kinds[rule].digest(value);
}

/* ---- the rules of this node ---- */

struct key_rules *key_rules_new(const struct options *o)
{
    struct key_rules *k = calloc(1, sizeof *k);

    if (k == NULL)
        return NULL;
    k->generation = k->started_us = (uint64_t)clock_now_us();
    for (unsigned i = 0; i < KEY_RULES; i++) {
        uint64_t digest = digest_now(o, i);

        if (digest != 0)
            k->of[i] =
                (struct rule){.version = {FROM_START, k->started_us, digest}, .seen_us = k->started_us};
    }
    return k;
}

void key_rules_free(struct key_rules **rules)
{
    free(*rules);
    *rules = NULL;
}

void key_rules_were_set(struct server *server, const char *name, bool at_all_nodes)
{
    struct key_rules *k = server->key_rules;

    for (unsigned i = 0; i < KEY_RULES; i++) {
        struct rule *r = &k->of[i];
        uint64_t now;

        if (strcmp(name, kinds[i].name) != 0)
            continue;
        now = (uint64_t)clock_now_us();
        r->seen_us = now > r->seen_us ? now : r->seen_us + 1;
        r->version =
            (struct version){at_all_nodes ? FROM_ALL : FROM_ONE, r->seen_us, digest_now(&server->options, i)};
        r->taken = false;
        k->generation++;
    }
}

/* Begins a new generation after CLIENT PAUSE or UNPAUSE. Returns the generation. */
static uint64_t follow_pause(struct server *server)
{
    struct key_rules *k = server->key_rules;
    uint64_t changes = pause_changes(server);

    k->generation += changes != k->pause_changes;
    k->pause_changes = changes;
    return k->generation;
}

struct rules_summary key_rules_summary(struct server *server)
{
    LOCKED(&server->options_lock);
    struct rules_summary summary = {.generation = follow_pause(server)};

    for (unsigned i = 0; i < KEY_RULES; i++)
        summary.digests[i] = server->key_rules->of[i].version.digest;
    return summary;
}

uint64_t key_rules_keep_set_us(struct server *server)
{
    LOCKED(&server->options_lock);

    return server->key_rules->of[RULE_KEEP].version.set_us;
}

/* ---- messages ---- */

static void follow_last_loss(struct server *server)
{
    struct key_rules *k = server->key_rules;
    uint64_t us = server->last_loss.us;

    k->generation += us != k->last_loss_us;
    k->last_loss_us = us;
}

static void put_entry(struct out *to, unsigned number, enum origin origin, uint64_t us, const char *value)
{
    uint8_t head[RULE_HEAD] = {(uint8_t)number, (uint8_t)origin};

    number_put(number_put(head + 2, us, 8), strlen(value), 2);
    out_append(to, head, sizeof head);
    out_append(to, value, strlen(value));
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

    follow_last_loss(server);
    number_put(head, follow_pause(server), GENERATION_BYTES);
    out_append(to, head, GENERATION_BYTES);
    for (unsigned i = 0; i < KEY_RULES; i++) {
        CHECK(options_get(&server->options, kinds[i].name, value));
        put_entry(to, i, k->of[i].version.origin, k->of[i].version.set_us, value);
    }
    if (k->last_loss_us != 0)
        put_entry(to, ENTRY_LAST_LOSS, FROM_NOWHERE, k->last_loss_us, "");
    if (k->pause_changes != 0)
        put_pause(server, to);
    return k->generation;
}

/* Returns true if the value of another node replaces the own one: rules 1 to 3. */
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

/* Returns false if this node cannot use the value. The old one stays then, and the nodes go on to differ. */
static bool apply(struct server *server, const char *name, const char *value)
{
    char before[OPTION_VALUE_MAX];
    struct option_error err;

    CHECK(options_get(&server->options, name, before));
    if (options_change(&server->options, name, value, &err) != OPTION_OK)
        return false;
    if (server_apply_option(server, name) != NULL) {
        (void)options_change(&server->options, name, before, &err);
        return false;
    }
    log_event(LOG_LEVEL_NOTICE, "rule_taken", "option=%s value=\"%s\"", name, LOG_STRING(value));
    return true;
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

static void hear(struct server *server, unsigned rule, const struct version *other, const char *value)
{
    struct key_rules *k = server->key_rules;
    struct rule *own = &k->of[rule];

    if (other->set_us > own->seen_us)
        own->seen_us = other->set_us;
    if (kinds[rule].is_fixed || !is_replaced(k, own, other))
        return;
    if (other->digest != own->version.digest) {
        if (!apply(server, kinds[rule].name, value))
            return;
        if (kinds[rule].digest == digest_of_limits)
            ask_for_reports(server);
    }
    own->version = *other;
    own->taken = true;
    k->generation++;
}

bool key_rules_take(struct server *server, struct slice message, struct rules_summary *theirs)
{
    char value[OPTION_VALUE_MAX];
    size_t at = GENERATION_BYTES;
    LOCKED(&server->options_lock);

    if (message.len < at)
        return false;
    *theirs = (struct rules_summary){.generation = number_get(message.data, GENERATION_BYTES)};
    while (message.len - at >= RULE_HEAD) {
        const uint8_t *head = message.data + at;
        size_t len = (size_t)number_get(head + 10, 2);
        unsigned rule = head[0];

        if (len > message.len - at - RULE_HEAD)
            return false;
        at += RULE_HEAD + len;
        if (rule == ENTRY_LAST_LOSS) {
            last_loss_merge(&server->last_loss, number_get(head + 2, 8), (uint64_t)clock_now_us());
            follow_last_loss(server);
            continue;
        }
        if (rule == ENTRY_PAUSE && len == PAUSE_STATE_BYTES)
            pause_take_state(server, head + RULE_HEAD);
        if (rule >= KEY_RULES || head[1] >= ORIGINS || len >= sizeof value)
            continue; /* from a later version */
        snprintf(value, sizeof value, "%.*s", (int)len, (const char *)head + RULE_HEAD);
        theirs->digests[rule] = kinds[rule].digest(value);
        hear(server, rule,
             &(struct version){(enum origin)head[1], number_get(head + 2, 8), theirs->digests[rule]}, value);
    }
    return at == message.len;
}

/* ---- differences ---- */

void key_rules_differ(struct server *server, unsigned rule, unsigned nodes, const char *address)
{
    struct rule *r = &server->key_rules->of[rule];
    char value[OPTION_VALUE_MAX];
    LOCKED(&server->options_lock);

    if (nodes > 0 && r->differing == 0 && options_get(&server->options, kinds[rule].name, value))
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
