/* selector.h - redis's ACL rules about commands, keys and channels, Valkey's about databases, and the check
 * of requests against them. A selector is a set of such rules. Each user has one, and may have more in
 * parentheses. A single selector must allow the whole request. Only selector_apply() changes a selector, and
 * it is not called any more once the selector is used for requests. */
#ifndef CORRAL_SELECTOR_H
#define CORRAL_SELECTOR_H

#include <stdio.h>

#include "server/access/catalogue.h"

enum rule_error {
    RULE_GOOD,
    RULE_SYNTAX,
    RULE_UNKNOWN_COMMAND,
    RULE_HAS_ALL_KEYS,
    RULE_HAS_ALL_CHANNELS,
    RULE_NO_SUCH_PASSWORD,
    RULE_BAD_HASH,
    RULE_FIRST_ARGUMENT,
    RULE_BAD_DATABASE,
    RULE_NO_MEMORY,
};
/* Returns the error message of redis. */
const char *rule_error_text(enum rule_error error);

/* What a request does with a key. If no bit is set, it only asks about the key, for example for its type. */
enum key_use { KEY_READ = 1, KEY_WRITE = 2 };

struct pattern {
    char *text;      /* a pattern for names, without spaces */
    unsigned allows; /* enum key_use; 0 for channels */
    /* Most patterns are a prefix and a star, like "user:*". Then this is the prefix; otherwise data is NULL.
     */
    struct slice prefix;
};
struct patterns {
    struct pattern *rows;
    unsigned len;
};

enum { SELECTOR_DATABASES = 256 };

struct selector {
    uint64_t commands[CATALOGUE_MAX / 64];
    bool all_commands; /* all bits in `commands` are set */
    bool from_all;     /* the rules remove commands from +@all; false: they add commands to -@all */
    bool all_keys, all_channels, all_databases;
    uint64_t databases[SELECTOR_DATABASES / 64];
    struct patterns keys, channels;
    struct patterns first_words; /* rules like "select|0": allows the command with this first argument */
    char *rules;                 /* the rules about commands that follow +@all or -@all; NULL: none */
};

/* Creates a selector that allows all databases, and nothing else or only all channels. */
void selector_init(struct selector *s, bool all_channels);
void selector_free(struct selector *s); /* frees the contents, but not the struct */
enum rule_error selector_apply(struct selector *s, const struct catalogue *catalogue, const char *rule);

/* ---- checking requests ---- */

struct request_word {
    uint32_t word; /* position in the request */
    struct slice name;
    unsigned use; /* for keys: enum key_use */
    /* For channels: this is a pattern of PSUBSCRIBE. One of the rules must be exactly the same pattern. */
    bool is_pattern;
    /* For keys: this means all keys that begin with `name`. A single rule must allow all of them. */
    bool is_prefix;
};
struct request_rights {
    int command;             /* row in the catalogue; -1: every user may send it */
    int also;                /* another row that must be allowed, too; 0: none */
    const char *name;        /* name of the command without its subcommand, for example "select" */
    struct slice first_word; /* first argument; len 0: none */
    const struct request_word *keys, *channels;
    unsigned keys_len, channels_len;
    bool uses_all_databases;
    unsigned databases_len;
    uint8_t databases[2];
};
/* The order matters: if selectors return different results, redis reports the last of these. */
enum access { ACCESS_GIVEN, ACCESS_NO_COMMAND, ACCESS_NO_DATABASE, ACCESS_NO_KEY, ACCESS_NO_CHANNEL };
/* *word is the position of the refused word in the request, or 0 for the command. */
enum access selector_check(const struct selector *s, const struct request_rights *request, uint32_t *word);
static inline bool selector_allows_database(const struct selector *s, uint8_t db)
{
    return s->databases[db / 64] >> db % 64 & 1;
}
/* Returns true if the selector allows the command of this row with any arguments, and this use of the key. */
bool selector_allows_key_command(const struct selector *s, unsigned row, uint8_t db, struct slice key,
                                 unsigned use);
/* Returns true if the selector allows everything. */
static inline bool selector_is_everything(const struct selector *s)
{
    return s->all_commands && s->all_keys && s->all_channels && s->all_databases;
}
/* Returns true if the selector allows reading every key. */
bool selector_reads_all(const struct selector *s);

/* ---- printing ---- */

void selector_print_commands(const struct selector *s, FILE *to);
void selector_print_keys(const struct selector *s, FILE *to);
void selector_print_channels(const struct selector *s, FILE *to);
void selector_print_databases(const struct selector *s, FILE *to);
/* Prints all rules. selector_apply() creates an equal selector from them, if it is called for each word. */
void selector_print(const struct selector *s, FILE *to);

#endif
