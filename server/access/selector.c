#include "server/access/selector.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "server/base/glob.h"

const char *rule_error_text(enum rule_error error)
{
    switch (error) {
    case RULE_GOOD: return "";
    case RULE_SYNTAX: return "Syntax error";
    case RULE_UNKNOWN_COMMAND: return "Unknown command or category name in ACL";
    case RULE_HAS_ALL_KEYS:
        return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have "
               "any "
               "effect. Try 'resetkeys' to start with an empty list of patterns";
    case RULE_HAS_ALL_CHANNELS:
        return "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not "
               "have "
               "any effect. Try 'resetchannels' to start with an empty list of channels";
    case RULE_NO_SUCH_PASSWORD: return "The password you are trying to remove from the user does not exist";
    case RULE_BAD_HASH:
        return "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
               "characters";
    case RULE_FIRST_ARGUMENT: return "Allowing first-arg of a subcommand is not supported";
    case RULE_BAD_DATABASE: return "The provided database ID is out of range";
    case RULE_NO_MEMORY: return "Out of memory";
    }
    return "";
}

/* ---- lists of patterns ---- */

static void patterns_clear(struct patterns *p)
{
    for (unsigned i = 0; i < p->len; i++)
        free(p->rows[i].text);
    free(p->rows);
    *p = (struct patterns){0};
}

static bool has_blanks(const char *text)
{
    for (; *text != '\0'; text++) {
        if (isspace((unsigned char)*text))
            return true;
    }
    return false;
}

/* If the pattern exists already, only adds to what it allows. */
static enum rule_error patterns_add(struct patterns *p, const char *text, unsigned allows)
{
    size_t literal = strcspn(text, "*?[\\");
    struct pattern *more;
    char *copy;

    if (has_blanks(text))
        return RULE_SYNTAX;
    for (unsigned i = 0; i < p->len; i++) {
        if (strcmp(p->rows[i].text, text) == 0) {
            p->rows[i].allows |= allows;
            return RULE_GOOD;
        }
    }
    if ((more = realloc(p->rows, (p->len + 1) * sizeof *more)) == NULL)
        return RULE_NO_MEMORY;
    p->rows = more;
    if ((copy = strdup(text)) == NULL)
        return RULE_NO_MEMORY;
    more[p->len] = (struct pattern){.text = copy, .allows = allows};
    if (strcmp(text + literal, "*") == 0)
        more[p->len].prefix = (struct slice){(const uint8_t *)copy, literal};
    p->len++;
    return RULE_GOOD;
}

/* Removes the rules about the first argument of this command, for example "select|0" for "select". */
static void forget_first_words(struct selector *s, const char *command)
{
    size_t len = strlen(command);
    unsigned kept = 0;

    for (unsigned i = 0; i < s->first_words.len; i++) {
        struct pattern row = s->first_words.rows[i];

        if (strncmp(row.text, command, len) == 0 && row.text[len] == '|')
            free(row.text);
        else
            s->first_words.rows[kept++] = row;
    }
    s->first_words.len = kept;
}

/* ---- commands ---- */

static bool has_bit(const struct selector *s, unsigned row)
{
    return s->commands[row / 64] >> row % 64 & 1;
}

static void set_bit(struct selector *s, unsigned row, bool allow)
{
    if (allow) {
        s->commands[row / 64] |= UINT64_C(1) << row % 64;
    } else {
        s->commands[row / 64] &= ~(UINT64_C(1) << row % 64);
        s->all_commands = false;
    }
}

/* Also sets the bits of all subcommands. */
static void set_command(struct selector *s, const struct catalogue *catalogue, unsigned row, bool allow)
{
    for (unsigned i = 0; i <= catalogue->rows[row].subcommands; i++)
        set_bit(s, row + i, allow);
    forget_first_words(s, catalogue->rows[row].name);
}

static void set_all_commands(struct selector *s, bool allow)
{
    memset(s->commands, allow ? 0xff : 0, sizeof s->commands);
    s->all_commands = s->from_all = allow;
    patterns_clear(&s->first_words);
    free(s->rules);
    s->rules = NULL;
}

/* Returns true if an old rule has no effect any more after a new rule about `name`, because both name the
 * same command or category, or the old one names a subcommand. */
static bool is_outdone(const char *rule, size_t rule_len, const char *name)
{
    size_t len = strlen(name);

    return rule_len >= len + 1 && strncmp(rule + 1, name, len) == 0 &&
           (rule_len == len + 1 || rule[len + 1] == '|');
}

/* Appends the rule to the text, and removes old rules that have no effect any more. */
static enum rule_error note_rule(struct selector *s, const char *name, bool allow)
{
    size_t before = s->rules != NULL ? strlen(s->rules) : 0, len = 0;
    char *rules = malloc(before + strlen(name) + 3);

    if (rules == NULL)
        return RULE_NO_MEMORY;
    for (const char *at = s->rules; at != NULL && *at != '\0';) {
        size_t word = strcspn(at, " ");

        if (!is_outdone(at, word, name)) {
            memcpy(rules + len, at, word);
            len += word;
            rules[len++] = ' ';
        }
        at += word + (at[word] == ' ');
    }
    rules[len++] = allow ? '+' : '-';
    strcpy(rules + len, name);
    free(s->rules);
    s->rules = rules;
    return RULE_GOOD;
}

/* Returns true for a category or command of a type of redis 8 that Corral does not have. A rule that names it
 * allows nothing and forbids nothing. */
static bool is_of_foreign_type(const char *name)
{
    static const char *const names[] = {"@array",  "@cms",     "@cuckoo",     "@json",
                                        "@search", "@tdigest", "@timeseries", "@topk"};
    static const char *const beginnings[] = {"cf.", "cms.", "ft.", "json.", "tdigest.", "topk.", "ts."};
    bool is = false;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        is = is || strcmp(name, names[i]) == 0;
    for (size_t i = 0; i < sizeof beginnings / sizeof *beginnings; i++)
        is = is || strncmp(name, beginnings[i], strlen(beginnings[i])) == 0;
    return is && !has_blanks(name);
}

/* `name` begins with "@". */
static enum rule_error apply_category(struct selector *s, const struct catalogue *catalogue, const char *name,
                                      bool allow)
{
    uint32_t bit = category_bit(slice_of(name + 1));
    bool is_bloom = strcmp(name, "@bloom") == 0; /* of redis 8; ACL CAT lists only those of 7.0 */

    if (bit == 0 && !is_bloom)
        return RULE_UNKNOWN_COMMAND;
    for (unsigned i = 0; i < catalogue->len; i++) {
        if (is_bloom ? strncmp(catalogue->rows[i].name, "bf.", 3) == 0 : catalogue->rows[i].categories & bit)
            set_command(s, catalogue, i, allow);
    }
    return note_rule(s, name, allow);
}

/* Applies a rule like "select|0". If a command has no subcommands, redis treats the word behind the bar as
 * its first argument. */
static enum rule_error apply_first_word(struct selector *s, const struct catalogue *catalogue,
                                        const char *name)
{
    const char *bar = strrchr(name, '|');
    int row = catalogue_find(catalogue, (struct slice){(const uint8_t *)name, (size_t)(bar - name)});
    enum rule_error error;

    if (row < 0)
        return RULE_UNKNOWN_COMMAND;
    if (catalogue->rows[row].family != 0)
        return RULE_FIRST_ARGUMENT;
    if (bar[1] == '\0')
        return RULE_SYNTAX;
    if (catalogue->rows[row].subcommands > 0)
        return RULE_UNKNOWN_COMMAND;
    error = patterns_add(&s->first_words, name, 0);
    return error == RULE_GOOD ? note_rule(s, name, true) : error;
}

static enum rule_error apply_command(struct selector *s, const struct catalogue *catalogue, const char *name,
                                     bool allow)
{
    int row = catalogue_find(catalogue, slice_of(name));

    if (row < 0)
        return allow && strchr(name, '|') != NULL ? apply_first_word(s, catalogue, name)
                                                  : RULE_UNKNOWN_COMMAND;
    set_command(s, catalogue, (unsigned)row, allow);
    return note_rule(s, catalogue->rows[row].name, allow);
}

static enum rule_error apply_to_commands(struct selector *s, const struct catalogue *catalogue,
                                         const char *rule)
{
    char *name = strdup(rule + 1);
    enum rule_error error;

    if (name == NULL)
        return RULE_NO_MEMORY;
    for (char *p = name; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    if (is_of_foreign_type(name))
        error = note_rule(s, name, rule[0] == '+');
    else
        error = name[0] == '@' ? apply_category(s, catalogue, name, rule[0] == '+')
                               : apply_command(s, catalogue, name, rule[0] == '+');
    free(name);
    return error;
}

/* ---- keys and channels ---- */

/* Adds a pattern from a rule like "~x", "%R~x", "%W~x" or "%RW~x". */
static enum rule_error add_keys(struct selector *s, const char *rule)
{
    unsigned allows = rule[0] == '~' ? KEY_READ | KEY_WRITE : 0;
    const char *at = rule + 1;

    if (s->all_keys)
        return RULE_HAS_ALL_KEYS;
    for (; rule[0] == '%' && *at != '~'; at++) {
        unsigned use = toupper((unsigned char)*at) == 'R'   ? KEY_READ
                       : toupper((unsigned char)*at) == 'W' ? KEY_WRITE
                                                            : 0;

        if (use == 0 || (allows & use))
            return RULE_SYNTAX;
        allows |= use;
    }
    if (allows == 0)
        return RULE_SYNTAX;
    return patterns_add(&s->keys, rule[0] == '%' ? at + 1 : at, allows);
}

static void set_all(bool *all, struct patterns *patterns, bool allow)
{
    *all = allow;
    patterns_clear(patterns);
}

/* ---- databases ---- */

static void set_all_databases(struct selector *s, bool allow)
{
    s->all_databases = allow;
    memset(s->databases, allow ? 0xff : 0, sizeof s->databases);
}

/* Replaces the databases by a list like "1,2". */
static enum rule_error set_databases(struct selector *s, const char *list)
{
    set_all_databases(s, false);
    for (;; list++) {
        struct slice word = {(const uint8_t *)list, strcspn(list, ",")};
        int64_t db;

        if (!slice_to_i64(word, &db))
            return RULE_SYNTAX;
        if (db < 0 || db >= SELECTOR_DATABASES)
            return RULE_BAD_DATABASE;
        s->databases[db / 64] |= UINT64_C(1) << db % 64;
        if (*(list += word.len) == '\0')
            return RULE_GOOD;
    }
}

/* ---- the whole selector ---- */

void selector_init(struct selector *s, bool all_channels)
{
    *s = (struct selector){.all_channels = all_channels};
    set_all_databases(s, true);
}

void selector_free(struct selector *s)
{
    patterns_clear(&s->keys);
    patterns_clear(&s->channels);
    patterns_clear(&s->first_words);
    free(s->rules);
    s->rules = NULL;
}

enum rule_error selector_apply(struct selector *s, const struct catalogue *catalogue, const char *rule)
{
    if (strcasecmp(rule, "allkeys") == 0 || strcmp(rule, "~*") == 0)
        set_all(&s->all_keys, &s->keys, true);
    else if (strcasecmp(rule, "resetkeys") == 0)
        set_all(&s->all_keys, &s->keys, false);
    else if (strcasecmp(rule, "allchannels") == 0 || strcmp(rule, "&*") == 0)
        set_all(&s->all_channels, &s->channels, true);
    else if (strcasecmp(rule, "resetchannels") == 0)
        set_all(&s->all_channels, &s->channels, false);
    else if (strcasecmp(rule, "allcommands") == 0 || strcasecmp(rule, "+@all") == 0)
        set_all_commands(s, true);
    else if (strcasecmp(rule, "nocommands") == 0 || strcasecmp(rule, "-@all") == 0)
        set_all_commands(s, false);
    else if (strcasecmp(rule, "alldbs") == 0)
        set_all_databases(s, true);
    else if (strcasecmp(rule, "resetdbs") == 0)
        set_all_databases(s, false);
    else if (strncasecmp(rule, "db=", 3) == 0)
        return set_databases(s, rule + 3);
    else if (rule[0] == '~' || rule[0] == '%')
        return add_keys(s, rule);
    else if (rule[0] == '&')
        return s->all_channels ? RULE_HAS_ALL_CHANNELS : patterns_add(&s->channels, rule + 1, 0);
    else if (rule[0] == '+' || rule[0] == '-')
        return apply_to_commands(s, catalogue, rule);
    else
        return RULE_SYNTAX;
    return RULE_GOOD;
}

/* ---- checking requests ---- */

static bool allows_first_word(const struct selector *s, const struct request_rights *request)
{
    size_t len = strlen(request->name);

    for (unsigned i = 0; i < s->first_words.len && request->first_word.len > 0; i++) {
        const char *row = s->first_words.rows[i].text;

        if (strncmp(row, request->name, len) == 0 && row[len] == '|' &&
            slice_is(request->first_word, row + len + 1))
            return true;
    }
    return false;
}

/* Returns the ']' that ends the set beginning at `p`, by the same rules as base/glob.c, or NULL if there is
 * none. */
static const char *end_of_set(const char *p)
{
    for (p += p[1] == '^' ? 2 : 1; *p != ']'; p++) {
        bool escaped = *p == '\\' && p[1] != '\0';

        p += escaped;
        if (*p == '\0')
            return NULL;
        if (!escaped && p[1] == '-' && p[2] != '\0')
            p += 2;
    }
    return p;
}

/* Returns true if the pattern ends with a star. If it matches a name, it then also matches every name that
 * begins with this one. */
static bool ends_open(const char *pattern)
{
    for (const char *p = pattern; *p != '\0'; p++) {
        if (p[0] == '*' && p[1] == '\0')
            return true;
        if (p[0] == '[' && (p = end_of_set(p)) == NULL)
            return false;
        if (p[0] == '\\' && *++p == '\0')
            return false;
    }
    return false;
}

static inline bool matches(const struct pattern *pattern, struct slice name)
{
    if (pattern->prefix.data == NULL)
        return glob_matches(slice_of(pattern->text), name);
    return slice_begins_with(name, pattern->prefix);
}

static inline bool allows_key(const struct selector *s, const struct request_word *key)
{
    for (unsigned i = 0; i < s->keys.len; i++) {
        const struct pattern *row = &s->keys.rows[i];

        if ((row->allows & key->use) == key->use && matches(row, key->name) &&
            (!key->is_prefix || ends_open(row->text)))
            return true;
    }
    return false;
}

static bool allows_channel(const struct selector *s, const struct request_word *channel)
{
    for (unsigned i = 0; i < s->channels.len; i++) {
        struct slice row = slice_of(s->channels.rows[i].text);

        if (channel->is_pattern ? slice_equals(row, channel->name) : glob_matches(row, channel->name))
            return true;
    }
    return false;
}

static bool allows_databases(const struct selector *s, const struct request_rights *request)
{
    for (unsigned i = 0; i < request->databases_len; i++) {
        if (!selector_allows_database(s, request->databases[i]))
            return false;
    }
    return s->all_databases || !request->uses_all_databases;
}

enum access selector_check(const struct selector *s, const struct request_rights *request, uint32_t *word)
{
    *word = 0;
    if (request->command >= 0 && !has_bit(s, (unsigned)request->command) && !allows_first_word(s, request))
        return ACCESS_NO_COMMAND;
    if (request->also > 0 && !has_bit(s, (unsigned)request->also))
        return ACCESS_NO_COMMAND;
    if (!allows_databases(s, request))
        return ACCESS_NO_DATABASE;
    for (unsigned i = 0; i < request->keys_len && !s->all_keys; i++) {
        *word = request->keys[i].word;
        if (!allows_key(s, &request->keys[i]))
            return ACCESS_NO_KEY;
    }
    for (unsigned i = 0; i < request->channels_len && !s->all_channels; i++) {
        *word = request->channels[i].word;
        if (!allows_channel(s, &request->channels[i]))
            return ACCESS_NO_CHANNEL;
    }
    return ACCESS_GIVEN;
}

bool selector_allows_key_command(const struct selector *s, unsigned row, uint8_t db, struct slice key,
                                 unsigned use)
{
    return has_bit(s, row) && (s->all_databases || selector_allows_database(s, db)) &&
           (s->all_keys || allows_key(s, &(struct request_word){.name = key, .use = use}));
}

bool selector_reads_all(const struct selector *s)
{
    for (unsigned i = 0; i < s->keys.len; i++) {
        if ((s->keys.rows[i].allows & KEY_READ) && strcmp(s->keys.rows[i].text, "*") == 0)
            return true;
    }
    return s->all_keys;
}

/* ---- printing ---- */

void selector_print_commands(const struct selector *s, FILE *to)
{
    fprintf(to, "%s%s%s", s->from_all ? "+@all" : "-@all", s->rules != NULL ? " " : "",
            s->rules != NULL ? s->rules : "");
}

void selector_print_keys(const struct selector *s, FILE *to)
{
    static const char *const signs[] = {"", "%R~", "%W~", "~"};

    if (s->all_keys)
        fputs("~*", to);
    for (unsigned i = 0; i < s->keys.len; i++) {
        const struct pattern *row = &s->keys.rows[i];
        bool is_star =
            /* because "~*" means allkeys */
            row->allows == (KEY_READ | KEY_WRITE) && strcmp(row->text, "*") == 0;

        fprintf(to, "%s%s%s", i > 0 ? " " : "", is_star ? "%RW~" : signs[row->allows], row->text);
    }
}

void selector_print_channels(const struct selector *s, FILE *to)
{
    if (s->all_channels)
        fputs("&*", to);
    for (unsigned i = 0; i < s->channels.len; i++)
        fprintf(to, "%s&%s", i > 0 ? " " : "", s->channels.rows[i].text);
}

void selector_print_databases(const struct selector *s, FILE *to)
{
    unsigned printed = 0;

    for (unsigned db = 0; db < SELECTOR_DATABASES && !s->all_databases; db++) {
        if (selector_allows_database(s, (uint8_t)db))
            fprintf(to, "%s%u", printed++ > 0 ? "," : "db=", db);
    }
    if (printed == 0)
        fputs(s->all_databases ? "alldbs" : "resetdbs", to);
}

/* Leaves out alldbs, because Redis does not know it. */
void selector_print(const struct selector *s, FILE *to)
{
    selector_print_keys(s, to);
    fputs(s->all_keys || s->keys.len > 0 ? " " : "", to);
    fputs(s->all_channels ? "" : "resetchannels ", to);
    selector_print_channels(s, to);
    fputs(s->all_channels || s->channels.len > 0 ? " " : "", to);
    if (!s->all_databases) {
        selector_print_databases(s, to);
        fputs(" ", to);
    }
    selector_print_commands(s, to);
}
