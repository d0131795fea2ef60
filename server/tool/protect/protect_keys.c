#include "server/tool/protect/protect_keys.h"

#include <string.h>
#include <strings.h>

#include "server/base/escape.h"
#include "server/herd/max_wait.h"
#include "server/tool/protect/rule_list.h"

/* ---- the new rules ---- */

/* These options have the names of a rule's settings. */
static const enum tool_option_id settings[] = {
    OPT_protect_park, OPT_protect_lease, OPT_protect_grace,     OPT_protect_early,   OPT_protect_reload,
    OPT_protect_lock, OPT_protect_pool,  OPT_protect_addresses, OPT_protect_deletes, OPT_protect_fetches};

static bool tunes(const struct args *args)
{
    bool does =
        args->protect_first.is_set || args->protect_reset.is_set || args->protect_client_timeout.is_set;

    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        does |= args->values[settings[i]].is_set;
    return does;
}

static void apply_settings(struct rule_text *rule, const struct args *args)
{
    char number[32];

    /* The rest of the timeout is for the network and for busy machines. */
    snprintf(number, sizeof number, "%lld", (long long)args->protect_client_timeout.integer * 4 / 5);
    if (args->protect_client_timeout.is_set)
        rule_text_set(rule, "park", number);
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        const struct tool_option *option = &tool_options[settings[i]];
        const struct arg *value = &args->values[settings[i]];

        snprintf(number, sizeof number, "%lld", (long long)value->integer);
        if (value->is_set)
            rule_text_set(rule, option->name, value->is_choice ? value->text : number);
    }
}

/* The first rule that matches a key applies, so a new one goes behind the others. */
static void add_or_tune(struct rule_text *rules, const char *glob, const struct args *args)
{
    struct rule_text rule = {0};
    struct slice old;

    rule_text_merge(rules, glob);
    old = args->protect_reset.is_set ? slice_of(glob) : rule_text_find(rules->text, slice_of(glob));
    snprintf(rule.text, sizeof rule.text, "%.*s", (int)old.len, (const char *)old.data);
    apply_settings(&rule, args);
    rule.overflows = rules->overflows |= rule.overflows;
    if (args->protect_first.is_set) {
        rule_text_merge(&rule, rules->text);
        *rules = rule;
    } else {
        rule_text_replace(rules, glob, rule.text);
    }
}

/* Returns false after an error. */
static bool parse(const struct rule_text *rules, struct herd_rules *parsed)
{
    char why[RULES_ERROR_MAX];

    if (rules->overflows)
        fprintf(stderr, "corral: herd-protect has no room for another rule\n");
    else if (!rules_parse(rules->text, parsed, why))
        fprintf(stderr, "corral: herd-protect: %s\n", LOG_STRING(why));
    else
        return true;
    return false;
}

/* ---- changing the nodes ---- */

static bool obeys(struct node *node, int argc, const char **argv, char why[VALUE_MAX])
{
    redisReply *reply = try_asking(node, argc, argv, why);
    bool does = reply != NULL;

    freeReplyObject(reply);
    return does;
}

static void print_option(const char *name, const char *rules)
{
    char escaped[4 * OPTION_VALUE_MAX];

    if (strchr(rules, '\'') != NULL) {
        printf("  %s \"%s\"\n", name, escape_log(slice_of(rules), escaped, sizeof escaped));
        return;
    }
    printf("  %s '", name);
    escape_print(stdout, slice_of(rules), false);
    printf("'\n");
}

/* Returns false if the node cannot save its rules, and says what to do. */
static bool save(struct surveyed_node *n, const char *rules)
{
    char file[VALUE_MAX], why[VALUE_MAX] = "systemd gives it only a copy, usually of /etc/corral/corral.conf";

    field(n->info, "config_file", file);
    if (file[0] == '\0') {
        printf("%s has no configuration file, so the change will not survive a restart. Start it with this "
               "option the next time:\n",
               node_label(&n->node));
        print_option("--herd-protect", rules);
        return false;
    }
    if (!slice_begins_with(slice_of(file), slice_of("/run/credentials/")) &&
        obeys(&n->node, 2, (const char *[]){"CONFIG", "REWRITE"}, why))
        return true;
    printf("%s cannot write its configuration file (%s), so the change will not survive a restart. Make this "
           "the file's only line for herd-protect:\n",
           node_label(&n->node), LOG_STRING(why));
    print_option("herd-protect", rules);
    return false;
}

/* Returns true if the node has saved the rules in its own file, or if they are the configured ones. */
static bool has_saved_rules(struct surveyed_node *n)
{
    char why[VALUE_MAX];
    redisReply *rows = try_asking(&n->node, 3, (const char *[]){"CORRAL", "CONFIG", "SOURCES"}, why);
    bool has = rows != NULL;

    for (size_t i = 0; rows != NULL && i < rows->elements; i++) {
        redisReply *const *row = rows->element[i]->element;

        if (rows->element[i]->elements == 4 && row[0]->str != NULL && row[2]->str != NULL &&
            strcmp(row[0]->str, "herd-protect") == 0)
            has = strstr(row[2]->str, ", saved") != NULL || strcmp(row[2]->str, "configured") == 0;
    }
    freeReplyObject(rows);
    return has;
}

/* Rules on the command line are added to those of the file. */
static bool warn_of_command_line(const struct surveyed_node *n)
{
    if (figure(n->info, "herd_rules_in_arguments") == 0)
        return false;
    printf(
        "%s has --herd-protect on its command line. If the rule is there, remove it, or else the change will "
        "not survive a restart\n",
        node_label(&n->node));
    return true;
}

/* Returns true if a node is missing from the survey. */
static bool warn_of_absent(struct rule_survey *s)
{
    redisReply *names = s->members.len > 0 ? names_ask(&s->nodes[0].node) : NULL;
    struct absent_member m;
    unsigned absent = 0;

    for (; absent_member_read(s->nodes[0].info, names, absent, &m); absent++)
        fprintf(stderr, "corral: %s is down, and may return with its old rules. Repeat this command then\n",
                m.label);
    freeReplyObject(names);
    return absent > 0 || figure(s->nodes[0].info, "cluster_members_alive") > (double)s->len;
}

struct spread {
    size_t nodes; /* how many have the new rules */
    bool lasts;   /* all nodes will start with them */
};

static struct spread spread_rules(struct rule_survey *s, bool removes)
{
    size_t done = 0, saved = 0;
    char why[VALUE_MAX];

    for (struct surveyed_node *n = s->nodes; n < s->nodes + s->len; n++) {
        if (!n->has_answered)
            continue;
        if (!obeys(&n->node, 4, (const char *[]){"CONFIG", "SET", "herd-protect", s->rules.text}, why)) {
            fprintf(stderr, "corral: %s: %s\n", node_label(&n->node), LOG_STRING(why));
            continue;
        }
        done++;
        if (!has_saved_rules(n)) {
            saved += save(n, s->rules.text) && !(removes && warn_of_command_line(n));
            continue;
        }
        saved++;
        if (figure(n->info, "herd_rules_in_arguments") == 0) /* else the next start would see an edit */
            freeReplyObject(try_asking(&n->node, 2, (const char *[]){"CONFIG", "REWRITE"}, why));
    }
    return (struct spread){done, !warn_of_absent(s) && saved == s->len};
}

/* Returns true if all nodes have the change. */
static bool report(const struct rule_survey *s, const char *glob, const char *what, struct spread spread)
{
    escape_print(stdout, slice_of(glob), false);
    printf(" %s at %zu of %zu node%s%s\n", what, spread.nodes, s->len, s->len == 1 ? "" : "s",
           spread.lasts ? ", also after a restart" : "");
    return spread.nodes == s->len;
}

static void report_wait(const struct herd_rules *rules, const char *glob)
{
    const struct herd_rule *rule = rules->rules;

    while (rule < rules->rules + rules->len - 1 && strcmp(rule->glob, glob) != 0)
        rule++;
    if (rule->lock == RULE_LOCK_OWN && rule->fetches == 0)
        printf("Readers do not wait, because the application has its own lock\n");
    else if (rule->names_park)
        printf("Readers wait for up to %u ms\n", rule->park_ms);
    else
        printf("Readers wait for up to %u ms (memcached: %d ms). If yours give up sooner, add "
               "--client-timeout\n",
               rule->park_ms, MAX_WAIT_USUAL_MS);
}

/* ---- the command. Each function returns true if it has done all its work ---- */

static bool add_rule(struct rule_survey *s, const char *glob, const struct args *args)
{
    struct herd_rules parsed;
    struct spread spread;

    add_or_tune(&s->rules, glob, args);
    if (!parse(&s->rules, &parsed))
        return false;
    spread = spread_rules(s, false);
    rule_warn_of_keep(s->keep, glob, stderr, "corral: ");
    if (rule_is_cancelled(s->keep, glob)) {
        fprintf(stderr,
                "corral: the rule was added, but it protects nothing, because all keys of %s are kept "
                "(option keep)\n",
                LOG_STRING(glob));
        return false;
    }
    (void)rule_warn_of_order(&parsed, glob, stderr, "corral: ");
    if (strcmp(glob, "list") == 0 || strcmp(glob, "remove") == 0)
        fprintf(
            stderr,
            "corral: '%s' was taken for a key. If you meant --%s, undo this: corral protect --remove %s\n",
            glob, glob, glob);
    if (spread.nodes > 0)
        report_wait(&parsed, glob);
    return report(s, glob, "is protected", spread);
}

static bool remove_rule(struct rule_survey *s, const char *glob)
{
    struct herd_rules parsed;

    if (rule_text_find(s->rules.text, slice_of(glob)).len == 0) {
        fprintf(stderr, "corral: there is no rule %s; see corral protect --list\n", LOG_STRING(glob));
        return false;
    }
    rule_text_replace(&s->rules, glob, "");
    return parse(&s->rules, &parsed) && report(s, glob, "is removed from the rules", spread_rules(s, true)) &&
           figure(s->nodes[0].info, "cluster_members_dead") == 0;
}

static bool list_rules(struct rule_survey *s)
{
    struct herd_rules parsed;

    if (!parse(&s->rules, &parsed))
        return false;
    rule_list_show(s, &parsed);
    return s->answered == s->len;
}

/* The word may begin with a database, because nodes name their rules in this way. */
static bool is_pattern(const char *word)
{
    int db;

    return word != NULL && word[0] != '\0' && strchr(word, ';') == NULL &&
           strpbrk(rules_split_name(word, &db), " \t\r\n") == NULL && strcasecmp(word, "no") != 0 &&
           strcasecmp(word, "auto") != 0;
}

int do_protect(struct node *node, const struct args *args)
{
    const char *glob = args->words[0];
    bool removes = args->protect_remove.is_set,
         changes = glob != NULL || removes || args->protect_db.is_set || tunes(args), ok;
    struct rule_survey survey;
    char with_db[OPTION_VALUE_MAX];

    if ((changes && args->protect_list.is_set) || (removes && tunes(args))) {
        fputs("corral: protect either lists the rules, or changes one, or removes one; see corral protect "
              "--help\n",
              stderr);
        return 1;
    }
    if (args->protect_park.is_set && args->protect_client_timeout.is_set) {
        fputs("corral: --client-timeout sets --park, so name only one of them\n", stderr);
        return 1;
    }
    if (changes && !is_pattern(glob))
        return WRONG_ARGUMENTS;
    if (args->protect_db.is_set) {
        snprintf(with_db, sizeof with_db, "db:%d %s", (int)args->protect_db.integer, glob);
        glob = with_db;
    }
    /* CONFIG SET at one node replaces the rules of all. So first ask for rules that only some nodes have. */
    rule_survey_take(&survey, node);
    ok = !changes  ? list_rules(&survey)
         : removes ? remove_rule(&survey, glob)
                   : add_rule(&survey, glob, args);
    rule_survey_free(&survey);
    return !ok;
}
