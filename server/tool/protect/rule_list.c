/* rule_list.c - see rule_list.h. A hit does not look up its rule, so the nodes count only misses. To tell a
 * rule for keys that always hit from one that matches nothing, the tool scans a sample of the keys. */
#include "server/tool/protect/rule_list.h"

#include <stdlib.h>
#include <string.h>

#include "server/base/escape.h"
#include "server/base/glob.h"
#include "server/options/keep_words.h"

enum { SAMPLE_KEYS = 20000, SAMPLE_SCANS = 200 }; /* at most, for each database */

struct usage {
    double fetches, avoided, late, turned_away, waited, disconnected;
    size_t same_at; /* how many nodes have the rule with these settings */
    double keys;
    unsigned sampled;           /* in the current database */
    bool matches_kept;          /* some key that `keep` takes from the rule */
    char similar[LOG_TEXT_MAX]; /* a key without a rule that would match without its prefix */
};

struct listing {
    struct rule_survey *survey;
    const struct herd_rules *rules;
    struct usage of[RULES_MAX];
    bool is_estimate, scan_failed;
};

/* ---- counters ---- */

/* Reads a number from a line such as "herd_rule0:parked_now=0,parked=3,...,pattern=page:*". */
static double counter(const char *line, const char *end, const char *name)
{
    const char *at = memmem(line, (size_t)(end - line), name, strlen(name));

    return at != NULL ? strtod(at + strlen(name), NULL) : 0;
}

static void add_counters(struct usage *u, const redisReply *info, const char *glob)
{
    char ending[TALLY_GLOB_MAX + 16];
    const char *line, *end;

    snprintf(ending, sizeof ending, ",pattern=%s\r\n", glob);
    if ((line = strstr(info->str, "\nherd_rule0:")) == NULL || (end = strstr(line, ending)) == NULL)
        return;
    line = memrchr(line, '\n', (size_t)(end - line));
    u->fetches += counter(line, end, ",fetches=");
    u->avoided += counter(line, end, ",fetches_avoided=");
    u->late += counter(line, end, ",late_fills=");
    u->turned_away += counter(line, end, ",turned_away=");
    u->waited += counter(line, end, ",parked=");
    u->disconnected += counter(line, end, ",disconnected=");
}

static bool have_same_words(struct slice a, struct slice b)
{
    struct slice word_a, word_b;

    while (keep_word_next(&a, &word_a)) {
        if (!keep_word_next(&b, &word_b) || !slice_equals(word_a, word_b))
            return false;
    }
    return !keep_word_next(&b, &word_b);
}

static void add_nodes(struct usage *u, const struct rule_survey *s, const char *glob)
{
    struct slice rule = rule_text_find(s->rules.text, slice_of(glob));

    for (const struct surveyed_node *n = s->nodes; n < s->nodes + s->len; n++) {
        if (!n->has_answered)
            continue;
        add_counters(u, n->info, glob);
        u->same_at += have_same_words(rule, rule_text_find(n->rules, slice_of(glob)));
    }
}

/* ---- keys ---- */

static void look_for_prefix(struct listing *l, unsigned db, struct slice key)
{
    char with_prefix[1 + TALLY_GLOB_MAX] = "*";

    for (unsigned i = 0; i < l->rules->len; i++) {
        const struct herd_rule *rule = &l->rules->rules[i];

        strcpy(with_prefix + 1, rule->glob + rule->keys_at);
        if ((rule->db == RULES_ANY_DB || rule->db == (int)db) && l->of[i].similar[0] == '\0' &&
            glob_matches(slice_of(with_prefix), key))
            escape_log(key, l->of[i].similar, sizeof l->of[i].similar);
    }
}

static void add_key(struct listing *l, unsigned db, struct slice key)
{
    const struct herd_rule *rule = rules_find(l->rules, (int)db, key);
    bool kept = keep_words_name(l->survey->keep, db, key);

    if (rule != NULL) {
        l->of[rule - l->rules->rules].matches_kept |= kept;
        l->of[rule - l->rules->rules].sampled += !kept;
    } else if (!kept) {
        look_for_prefix(l, db, key);
    }
}

/* Returns the number of keys that it has seen, and advances the cursor. */
static size_t scan_once(struct listing *l, unsigned db, char cursor[VALUE_MAX])
{
    char why[VALUE_MAX];
    redisReply *reply =
        try_asking(&l->survey->nodes[0].node, 4, (const char *[]){"SCAN", cursor, "COUNT", "1000"}, why);
    size_t seen = 0;

    if (reply == NULL || reply->elements != 2 || reply->element[0]->type != REDIS_REPLY_STRING) {
        l->scan_failed = true;
    } else {
        snprintf(cursor, VALUE_MAX, "%s", reply->element[0]->str);
        for (; seen < reply->element[1]->elements; seen++) {
            const redisReply *key = reply->element[1]->element[seen];

            add_key(l, db, (struct slice){(const uint8_t *)key->str, key->len});
        }
    }
    freeReplyObject(reply);
    return seen;
}

static bool select_database(struct node *node, unsigned db)
{
    char number[16], why[VALUE_MAX];
    redisReply *reply;
    bool ok;

    snprintf(number, sizeof number, "%u", db);
    ok = (reply = try_asking(node, 2, (const char *[]){"SELECT", number}, why)) != NULL;
    freeReplyObject(reply);
    return ok;
}

static double keys_in(const struct rule_survey *s, unsigned db)
{
    char line[VALUE_MAX];
    double keys = 0;

    for (const struct surveyed_node *n = s->nodes; n < s->nodes + s->len; n++) {
        if (n->has_answered && nth_field(n->info, "db", db, line))
            keys += counter(line, line + strlen(line), "keys=");
    }
    return keys;
}

static void sample_database(struct listing *l, unsigned db)
{
    struct surveyed_node *first = &l->survey->nodes[0];
    double keys = keys_in(l->survey, db), seen = 0;
    char cursor[VALUE_MAX] = "0";
    bool is_complete = false;

    if (keys == 0)
        return;
    l->scan_failed |= db > 0 && !select_database(&first->node, db);
    for (unsigned i = 0; i < SAMPLE_SCANS && seen < SAMPLE_KEYS && !is_complete && !l->scan_failed; i++) {
        seen += (double)scan_once(l, db, cursor);
        is_complete = strcmp(cursor, "0") == 0;
    }
    is_complete &= seen >= keys || !node_is_at_other_port(&first->node, first->info);
    l->is_estimate |= !is_complete;
    for (struct usage *u = l->of; u < l->of + l->rules->len; u++) {
        u->keys += u->sampled * (is_complete || seen == 0 ? 1 : keys / seen);
        u->sampled = 0;
    }
}

/* ---- printing ---- */

static double misses_of(const struct usage *u)
{
    return u->fetches + u->avoided + u->turned_away;
}

static void print_row(const struct listing *l, unsigned i)
{
    const struct usage *u = &l->of[i];
    char keys[32] = "?";

    if (!l->scan_failed)
        snprintf(keys, sizeof keys, "%s%.0f", l->is_estimate ? "~" : "", u->keys);
    printf("%12s %9.0f %9.0f %9.0f %11.0f %9.0f  ", keys, misses_of(u), u->fetches, u->avoided, u->late,
           u->disconnected);
    escape_print(stdout, rule_text_find(l->survey->rules.text, slice_of(l->rules->rules[i].glob)), false);
    putchar('\n');
}

static void warn_of_no_match(const struct listing *l, const struct usage *u, const char *prefix)
{
    if (l->scan_failed)
        printf("%sthe rule has matched no miss so far, and the keys could not be scanned\n", prefix);
    else if (u->similar[0] != '\0')
        printf(
            "%sthe rule matches nothing, but there is a key \"%s\". Include the prefix of your framework\n",
            prefix, u->similar);
    else
        printf("%sthe rule matches nothing: no miss so far, and no key%s. Check the pattern\n", prefix,
               l->is_estimate ? " of the sample" : "");
}

/* Each refused value causes at least one more query. A few are the price of fresh values. */
static bool adds_queries(const struct usage *u)
{
    enum { FEW = 10, PART = 4 };

    return u->late >= FEW && u->late > u->avoided && u->late * PART >= u->fetches;
}

static void print_warnings(const struct listing *l, unsigned i)
{
    const struct herd_rule *rule = &l->rules->rules[i];
    const struct usage *u = &l->of[i];
    bool is_unused = misses_of(u) + u->keys == 0;
    char prefix[LOG_TEXT_MAX + 16];

    snprintf(prefix, sizeof prefix, "warning   %s: ", LOG_STRING(rule->glob));
    if (u->matches_kept && !is_unused)
        rule_warn_of_keep(l->survey->keep, rule->glob, stdout, prefix);
    if (rule_is_cancelled(l->survey->keep, rule->glob) || (is_unused && u->matches_kept))
        printf("%sthe option keep cancels the rule, because all its keys are kept\n", prefix);
    else if (!rule_warn_of_order(l->rules, rule->glob, stdout, prefix) && is_unused)
        warn_of_no_match(l, u, prefix);
    if (tally_shows_timeouts((uint64_t)u->disconnected, (uint64_t)u->waited))
        printf("%s%.0f of %.0f waiting readers have disconnected, probably after a timeout. They may wait "
               "for %u ms. Name their timeout with --client-timeout\n",
               prefix, u->disconnected, u->waited > u->disconnected ? u->waited : u->disconnected,
               rule->park_ms);
    if (adds_queries(u))
        printf(
            "%sthe rule adds queries: it has refused %.0f values that may have been stale, and avoided %.0f "
            "queries. Use lease commands or --addresses fixed, or --deletes soft if old values are "
            "acceptable\n",
            prefix, u->late, u->avoided);
    if (u->turned_away > 0)
        printf("%s%.0f reads got an error because of the limit. Raise --fetches, or add --grace\n", prefix,
               u->turned_away);
    if (u->same_at < l->survey->answered)
        printf("%sonly %zu of %zu nodes have the rule in this form. Add or remove it again\n", prefix,
               u->same_at, l->survey->answered);
}

void rule_list_show(struct rule_survey *survey, const struct herd_rules *rules)
{
    struct listing l = {.survey = survey, .rules = rules};

    if (rules->len == 0)
        printf("There are no rules. To add one: corral protect 'page:*'\n");
    else
        printf("%12s %9s %9s %9s %11s %9s  rule\n", "matched keys", "misses", "queries", "avoided",
               "stale sets", "gave up");
    for (unsigned db = 0; rules->len > 0 && db <= UINT8_MAX; db++)
        sample_database(&l, db);
    for (unsigned i = 0; i < rules->len; i++) {
        add_nodes(&l.of[i], survey, rules->rules[i].glob);
        print_row(&l, i);
    }
    for (unsigned i = 0; i < rules->len; i++)
        print_warnings(&l, i);
    if (!rules->automatic)
        printf("Keys without a rule get no protection, because herd-protect says 'no'\n");
}
