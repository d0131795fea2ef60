#include "server/command/operator/describe_commands.h"

#include <stdio.h>
#include <strings.h>

struct redis_metadata {
    const char *name, *since, *flags, *categories, *tips, *keys;
};

static const struct redis_metadata all_metadata[] = {
#define NOTE(name, since, flags, categories, tips, keys) {name, since, flags, categories, tips, keys},
#include "server/command/command_notes.def"
};

static const struct redis_metadata *metadata_of(const char *name)
{
    for (size_t i = 0; i < sizeof all_metadata / sizeof all_metadata[0]; i++) {
        if (strcmp(all_metadata[i].name, name) == 0)
            return &all_metadata[i];
    }
    return NULL;
}

static void add_word(char words[DESCRIPTION_WORDS], const char *word)
{
    size_t len = strlen(words);

    snprintf(words + len, DESCRIPTION_WORDS - len, len > 0 ? " %s" : "%s", word);
}

static void add_flags(char words[DESCRIPTION_WORDS], unsigned flags)
{
    static const struct {
        unsigned bit;
        const char *name;
    } names[] = {
        {CMD_WRITE, "write"},       {CMD_READONLY, "readonly"}, {CMD_DENYOOM, "denyoom"},
        {CMD_ADMIN, "admin"},       {CMD_PUBSUB, "pubsub"},     {CMD_NOSCRIPT, "noscript"},
        {CMD_BLOCKING, "blocking"}, {CMD_LOADING, "loading"},   {CMD_STALE, "stale"},
        {CMD_FAST, "fast"},         {CMD_NO_AUTH, "no_auth"},   {CMD_MOVABLE_KEYS, "movablekeys"},
    };

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (flags & names[i].bit)
            add_word(words, names[i].name);
    }
}

static void add_categories(char words[DESCRIPTION_WORDS], const char *group, unsigned flags)
{
    if (strcmp(group, "generic") == 0)
        add_word(words, "keyspace");
    if (flags & CMD_READONLY)
        add_word(words, "read");
    if (flags & CMD_WRITE)
        add_word(words, "write");
    if (strcmp(group, "string") == 0)
        add_word(words, "string");
    if (flags & CMD_PUBSUB)
        add_word(words, "pubsub");
    if (flags & CMD_ADMIN)
        add_word(words, "admin");
    add_word(words, flags & CMD_FAST ? "fast" : "slow");
    if (flags & CMD_ADMIN)
        add_word(words, "dangerous");
    if (strcmp(group, "connection") == 0)
        add_word(words, "connection");
}

static void add_keys(char keys[DESCRIPTION_KEYS], const struct command *c)
{
    if (c->first_key > 0)
        snprintf(keys, DESCRIPTION_KEYS, "%d %d %d %s", c->first_key,
                 c->last_key < 0 ? c->last_key : c->last_key - c->first_key, c->key_step,
                 c->flags & CMD_WRITE ? "RW update" : "RO access");
}

static void take_metadata(struct command_description *d, const struct redis_metadata *metadata)
{
    snprintf(d->flags, sizeof d->flags, "%s", metadata->flags);
    snprintf(d->categories, sizeof d->categories, "%s", metadata->categories);
    d->keys = metadata->keys;
    d->tips = metadata->tips;
}

void describe(struct command_description *d, const struct command *c)
{
    const struct redis_metadata *metadata = metadata_of(c->name);

    *d = (struct command_description){.name = c->name,
                                      .group = c->group,
                                      .since = c->since,
                                      .complexity = c->complexity,
                                      .tips = "",
                                      .arity = c->arity,
                                      .first_key = c->first_key,
                                      .last_key = c->last_key,
                                      .key_step = c->key_step};
    snprintf(d->summary, sizeof d->summary, "%s", c->summary);
    if (metadata != NULL) {
        take_metadata(d, metadata);
        return;
    }
    add_flags(d->flags, c->flags);
    add_categories(d->categories, c->group, c->flags);
    add_keys(d->own_keys, c);
    d->keys = d->own_keys;
}

/* ---- subcommands ---- */

/* Returns true if the line of a help text describes a command. Lines that continue the syntax of a command
 * begin with more spaces, and explanations of its options with "    *". */
static bool is_description(const char *line)
{
    return line != NULL && strspn(line, " ") == 4 && line[4] != '*';
}

/* Copies the summary from the help text of the family: the description that follows "GET <pattern>". */
static void summarize(struct command_description *d, const struct command_family *family, const char *name)
{
    size_t len = strlen(name), written = 0;
    const char *const *line = family->help;

    while (*line != NULL &&
           (strncasecmp(*line, name, len) != 0 || ((*line)[len] != ' ' && (*line)[len] != '\0')))
        line++;
    while (*line != NULL && !is_description(*line))
        line++;
    for (; is_description(*line) && written < sizeof d->summary; line++)
        written += (size_t)snprintf(d->summary + written, sizeof d->summary - written, "%s%s",
                                    written > 0 ? " " : "", *line + 4);
}

void describe_subcommand(struct command_description *d, const struct command *c,
                         const struct command_family *family, const struct subcommand *sub)
{
    const struct redis_metadata *metadata = metadata_of(sub->full_name);
    int last = 0;

    *d = (struct command_description){.name = sub->full_name,
                                      .group = c->group,
                                      .since = c->since,
                                      .complexity = "",
                                      .tips = "",
                                      .keys = "",
                                      .family = family,
                                      .arity = sub->arity};
    summarize(d, family, sub->name);
    if (metadata == NULL) {
        add_flags(d->flags, c->flags);
        add_categories(d->categories, c->group, c->flags);
        return;
    }
    take_metadata(d, metadata);
    d->since = metadata->since;
    if (sscanf(d->keys, "%d %d %d", &d->first_key, &last, &d->key_step) == 3)
        d->last_key = last < 0 ? last : d->first_key + last;
}

static struct subcommand help_of(const struct command_family *family)
{
    return (struct subcommand){.name = "help", .full_name = family->help_name, .arity = 2};
}

size_t count_subcommands(const struct command_family *family)
{
    size_t n = 1; /* HELP */

    if (family == NULL || metadata_of(family->help_name) == NULL)
        return 0;
    for (const struct subcommand *sub = family->subcommands; sub->name != NULL; sub++)
        n++;
    return n;
}

struct subcommand subcommand_at(const struct command_family *family, size_t i)
{
    return i + 1 < count_subcommands(family) ? family->subcommands[i] : help_of(family);
}

bool describe_named(struct slice name, struct command_description *d)
{
    const uint8_t *bar = name.len > 0 ? memchr(name.data, '|', name.len) : NULL;
    const struct command *c =
        command_find(bar != NULL ? (struct slice){name.data, (size_t)(bar - name.data)} : name);
    const struct command_family *family;

    if (c == NULL)
        return false;
    if (bar == NULL) {
        describe(d, c);
        return true;
    }
    family = c->family;
    for (size_t i = 0; i < count_subcommands(family); i++) {
        struct subcommand sub = subcommand_at(family, i);

        if (!slice_is(name, sub.full_name))
            continue;
        describe_subcommand(d, c, family, &sub);
        return true;
    }
    return false;
}
