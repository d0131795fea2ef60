/* options_table.h - the rows of options.def as an array, and functions that only this folder uses. */
#ifndef CORRAL_OPTIONS_TABLE_H
#define CORRAL_OPTIONS_TABLE_H

#include "server/options/options.h"

enum option_kind {
    KIND_FLAG,
    KIND_SWITCH,
    KIND_NUMBER,
    KIND_MODE,
    KIND_EVENTS,
    KIND_SIZE,
    KIND_CLASSES,
    KIND_SHARE,
    KIND_CHOICE,
    KIND_TEXT,
    KIND_WORDS,
    KIND_RULES,
    KIND_POLICY,
    /* kinds in redis_options.def */
    KIND_IDLE,
    KIND_PROMISE,
    KIND_GUARD,
    KIND_SAME,
    /* only used as `type` */
    KIND_LINES,
    KIND_PASSWORD,
};

struct option_row {
    const char *name;
    const char *value;   /* the default, as users write it; SAME: the name of the real option */
    const char *choices; /* for CHOICE and POLICY: the allowed values, separated by spaces */
    const char *help;    /* for options of redis: why they have no effect here */
    size_t offset;       /* position of the field in struct options */
    uint64_t min;        /* for NUMBER, this is an int64_t and may be negative */
    uint64_t max;
    enum option_kind kind;
    enum option_kind type; /* for options of redis: the form of the value */
    unsigned when;         /* START, or LIVE and other marks: see options.def */
};

enum { OPTION_ROWS = OPTIONS_OWN + OPTIONS_REDIS, OPTION_NAME_MAX = 56 };

/* The rows of options.def, followed by those of redis_options.def. */
extern const struct option_row option_rows[OPTION_ROWS];

/* ---- options.c ---- */

/* Finds an option by its name, ignoring the case of letters. Returns NULL if there is none. If the row is a
 * SAME, returns the real option. */
const struct option_row *option_row_find(const char *name);
/* Returns OPTION_UNKNOWN, after writing a message that suggests a similar name. */
enum option_status option_refuse_unknown(const char *name, struct option_error *err);
/* Returns true if the row has the mark COMMON. */
bool option_is_common(const struct option_row *row);
/* Returns a pointer to the field in *o. options.def determines its type. For options of redis, it is a
 * string. */
void *option_field(const struct options *o, const struct option_row *row);
bool option_is_host(const struct option_row *row);
bool option_is_networks(const struct option_row *row);
/* Returns true if each line of the file adds to the value of the earlier lines. */
bool option_adds_up(const struct option_row *row);

/* ---- options_values.c ---- */

/* option_row_set() checks a value and stores it; option_row_get() prints it. The first one does not check
 * whether Corral can keep what an option of redis promises. */
enum option_status option_row_set(struct options *o, const struct option_row *row, const char *value,
                                  struct option_error *err);
void option_row_get(const struct options *o, const struct option_row *row, char *out, size_t room);
/* Prints the limits of all classes in the form of redis's client-output-buffer-limit. */
void option_classes_print(const struct options *o, char *out, size_t room);
/* Converts a size like "64mb" to bytes. Returns false if it is invalid. */
bool option_parse_size(const char *text, uint64_t *out);
/* Converts a text that may contain only digits. Returns false if it is invalid or the number is too large. */
bool option_parse_digits(const char *text, size_t length, unsigned base, uint64_t *out);
/* Prints a number of bytes with the largest unit that needs no fraction. */
void option_size_print(uint64_t bytes, char *out, size_t room);

/* Writes the reason. Control characters are replaced, so that it is always a single line. */
void option_say(struct option_error *err, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* ---- options_words.c ---- */

enum { OPTION_WORDS_MAX = 256 };
/* Splits a line into words, in place. Returns their number, or -1 if the line is invalid; *why is then the
 * reason. */
int option_line_split(char *line, const char *words[OPTION_WORDS_MAX], const char **why);

/* ---- options_lists.c ---- */

/* Call it before a line sets an option of the kind WORDS. Replaces the line's value by the one to set.
 * `overrides`: this is the first time that the command line sets the option. */
void option_list_line(struct options *o, const struct option_row *row, char value[OPTION_VALUE_MAX],
                      bool overrides);

/* ---- options_users.c ---- */

/* option_is_user_line() returns true if a line with so many words describes a user of redis's ACL.
 * option_add_user() stores such a line. It returns false on failure; *why is then the reason. */
bool option_is_user_line(const char *name, size_t words);
bool option_add_user(struct options *o, const char *const *words, size_t count, const char **why);

/* ---- options_source.c ---- */

/* Reads a whole file as UTF-8, with a zero byte at the end. The caller frees the text. Returns NULL on
 * failure, with the reason in errno. */
char *option_source_read(FILE *in, size_t *len);

/* ---- memcached_flags.c ---- */

/* Returns true if some of the words are flags of memcached. `err` then says what to write for each of them.
 */
bool memcached_flags_explain(const char *where, const char *const *words, size_t count,
                             struct option_error *err);

/* ---- redis_options.c ---- */

static inline bool option_is_redis(const struct option_row *row)
{
    return row >= option_rows + OPTIONS_OWN;
}

/* Writes the value in the form of CONFIG GET. Returns false if it is invalid; `err` then describes the
 * allowed values. */
bool redis_option_read(const struct option_row *row, const char *value, char out[OPTION_VALUE_MAX],
                       struct option_error *err);
/* Returns true if the node may accept the value: it promises nothing that Corral cannot keep, or
 * accept-redis-conf is set. Always returns true for Corral's own options. If it returns false, `err` contains
 * the reason and the remedy. */
bool redis_option_allowed(const struct options *o, const struct option_row *row, const char *value,
                          struct option_error *err);
/* Like redis_option_allowed(), for CONFIG SET, where accept-redis-conf does not count. */
bool redis_option_kept(const struct options *o, const struct option_row *row, const char *value,
                       struct option_error *err);
/* Returns true if the configuration was written for Redis, or if the node has found data of Redis. */
bool options_are_for_redis(const struct options *o);
/* Returns the policy that these options would get if they named none. */
const char *options_default_policy(const struct options *o);
/* Returns true if Redis would write snapshots with this configuration. It does unless there is `save ""`. */
bool redis_would_save(const struct options *o);
/* Returns true if the operator has chosen a policy that evicts keys. */
bool options_ask_for_eviction(const struct options *o);
/* Sets o->redis_snapshot. Call it when the configuration has been read. */
void options_note_redis_snapshot(struct options *o);
/* Returns true if redis accepts this number for an option. Corral may have a smaller range. */
bool redis_option_in_range(const char *name, int64_t number);
/* Returns why a line must not begin with this word, or NULL if it may. */
const char *redis_line_refused(const char *name);
/* If the option belongs to a module of redis, notes its name for the log and returns true. */
bool redis_option_of_module(struct options *o, const char *name);

#endif
