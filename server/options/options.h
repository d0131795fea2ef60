/* options.h - the options of the node, from the command line, the configuration file and CONFIG SET.
 * options.def contains the table of all options. Rules:
 * (1) Each value is checked before it is stored, so a struct options is always valid.
 * (2) While the node starts, only the main thread uses the struct. Afterwards, options_change() makes all
 *     changes, one at a time, while the server's lock for CONFIG SET is held. Options marked START never
 *     change again, so you can read them directly. LIVE numbers, sizes, flags and choices are stored with
 *     relaxed atomics. Other threads read them with option_live(), and may see the old value for a moment.
 *     LIVE strings are replaced, so hold the same lock while you read them.
 * (3) Strings belong to the struct and are never NULL. */
#ifndef CORRAL_OPTIONS_H
#define CORRAL_OPTIONS_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Separates the words of a `user` line, because a password may contain spaces. */
#define OPTION_USERS_BETWEEN '\x1f'

enum {
    /* maximum length of a value as text, including its zero byte */
    OPTION_VALUE_MAX = 1024,
    OPTION_FILE_MAX = 4 * OPTION_VALUE_MAX + 8, /* maximum length in a file, with quotes and escapes */
    OPTION_BACKUP_PATH_MAX = OPTION_VALUE_MAX + sizeof ".corral",
    OPTION_ERROR_MAX = 512
};

/* The number of rows in both tables. */
enum {
#define FLAG(...)    +1
#define SWITCH(...)  +1
#define NUMBER(...)  +1
#define MODE(...)    +1
#define EVENTS(...)  +1
#define SIZE(...)    +1
#define CLASSES(...) +1
#define SHARE(...)   +1
#define CHOICE(...)  +1
#define TEXT(...)    +1
#define WORDS(...)   +1
#define RULES(...)   +1
#define POLICY(...)  +1
    OPTIONS_OWN = 0
#include "server/options/options.def"
    ,
#define IDLE(...)    +1
#define PROMISE(...) +1
#define GUARD(...)   +1
#define SAME(...)    +1
    OPTIONS_REDIS = 0
#include "server/options/redis_options.def"
    ,
};

/* The values of these options have the same order as in options.def: `supervised`, `cluster-links`,
 * `appendfsync` and `cluster-preferred-endpoint-type`. */
enum { SUPERVISED_NO, SUPERVISED_UPSTART, SUPERVISED_SYSTEMD, SUPERVISED_AUTO };
enum tls_links { LINKS_EITHER, LINKS_SEALED, LINKS_CLEAR };
enum { APPENDFSYNC_ALWAYS, APPENDFSYNC_EVERYSEC, APPENDFSYNC_NO };
enum { ENDPOINT_ADDRESS, ENDPOINT_NAME, ENDPOINT_UNKNOWN };

/* Whether a value was set, or is the default. */

enum option_given {
    OPTION_DEFAULT,
    OPTION_GIVEN, /* set by the file, the command line or CONFIG SET */
    /* Also set, but Corral does not support the value, which redis accepts. So the nearest supported value is
     * used. */
    OPTION_FITTED
};

struct options {
    /* Returns true if maxmemory-policy may have this value. NULL: the names in options.def are allowed. */
    bool (*policy_ok)(const char *name);
    char *file;   /* complete path of the configuration file; NULL: none */
    int replaces; /* --check-config: the process that has the ports until this node starts; 0: not known */
    bool file_has_secret;
    /* The command says redis-server or names a redis.conf, or the node has found data of Redis. */
    bool replaces_redis;
    char redis_snapshot[256]; /* the name in dbfilename at the start, if it ends in .rdb */
    /* Why appendonly is off, although the configuration with accept-redis-conf has asked for it; or NULL. */
    const char *appendonly_ignored;
    bool min_replicas_ignored; /* the same has happened to min-replicas-to-write */
    /* The `user` lines of the file, with OPTION_USERS_BETWEEN between their words. NULL: none. */
    char *users;
    /* Names of options that belong to modules of redis, with commas between them. NULL: none. */
    char *modules;
    char *redis[OPTIONS_REDIS]; /* values of the options in redis_options.def; NULL: the default */
    uint8_t given[OPTIONS_OWN]; /* enum option_given */
    bool is_argument[OPTIONS_OWN + OPTIONS_REDIS];
    /* For each list of words: those that a later line has replaced, or NULL. A copy does not have them. */
    char *replaced[OPTIONS_OWN];

#define FLAG(field, name, value, when, help)              bool field;
#define SWITCH(field, name, value, when, help)            bool field;
#define NUMBER(field, name, value, min, max, when, help)  int field;
#define MODE(field, name, value, min, max, when, help)    int field;
#define EVENTS(field, name, value, when, help)            int field;
#define SIZE(field, name, value, min, max, when, help)    size_t field;
#define CLASSES(field, name, value, min, max, when, help) size_t field;
#define SHARE(field, name, value, min, max, when, help)   size_t field;
#define CHOICE(field, name, value, choices, when, help)   int field;
#define TEXT(field, name, value, when, help)              char *field;
#define WORDS(field, name, value, when, help)             char *field;
#define RULES(field, name, value, when, help)             char *field;
#define POLICY(field, name, value, choices, when, help)   char *field;
#include "server/options/options.def"
};

/* Reads a LIVE number, size, flag or choice from any thread. A relaxed load is enough, because no other data
 * depends on the value, and a short delay is harmless. */
#define option_live(options, field) __atomic_load_n(&(options)->field, __ATOMIC_RELAXED)

/* A SHARE is a number of bytes. If this bit is set, it is a percentage. */
#define OPTION_PERCENT (SIZE_MAX / 2 + 1)
/* Returns a SHARE in bytes, if `whole` is 100 %. 0 stays 0, which means that there is no limit. */
static inline uint64_t option_share(size_t value, uint64_t whole)
{
    return value & OPTION_PERCENT ? whole / 100 * (value & ~OPTION_PERCENT) : value;
}

/* Why a value was refused: one line, without a newline at the end. */
struct option_error {
    char text[OPTION_ERROR_MAX];
};

/* Sets all options to their defaults. The previous contents of the struct are ignored. */
void options_defaults(struct options *o);
/* Frees the strings, but not the struct. You may call it twice. */
void options_free(struct options *o);

enum options_verdict {
    OPTIONS_RUN,   /* all options were read: start the node */
    OPTIONS_CHECK, /* all options were read: say whether the node could start */
    OPTIONS_SHOW_HELP,
    OPTIONS_SHOW_VERSION,
    OPTIONS_SHOW_MAN,
    OPTIONS_SHOW_SAMPLE,
    OPTIONS_WRONG /* `err` contains the reason and the place */
};

/* Reads the command line. If it begins with the name of a file, this file is read first. Later values replace
 * earlier ones. */
enum options_verdict options_parse_args(struct options *o, int argc, char *const *argv,
                                        struct option_error *err);
/* Removes passwords from the command line, because every user of the machine can read it. Call it after
 * parsing. */
void options_hide_secrets(int argc, char **argv);
/* Reads a file with lines of the form "name value"; "-" means standard input. Returns false on failure; `err`
 * then names the line. The lines before it have already taken effect. */
bool options_load_file(struct options *o, const char *path, struct option_error *err);

/* Sets the option from one line of such a file. Overwrites the line. Returns the option's position in the
 * table, or one of the values below. Does not check whether Corral can keep what an option of redis
 * promises. */
enum { OPTION_LINE_EMPTY = -1, OPTION_LINE_WRONG = -2, OPTION_LINE_INCLUDE = -3, OPTION_LINE_USER = -4 };
int options_read_line(struct options *o, char *line, size_t length, struct option_error *err);
/* Writes the value of option i in the form for such a line: sizes with their unit, and quotes where
 * necessary. */
void options_file_value(const struct options *o, size_t i, char value[OPTION_FILE_MAX]);
/* Makes *to a copy of *from. *to must not own any strings. Returns false if memory is short. */
bool options_copy(struct options *to, const struct options *from);

enum option_status {
    OPTION_OK,
    OPTION_UNKNOWN,   /* there is no such option; `err` suggests a similar name */
    OPTION_BAD_VALUE, /* `err` contains the allowed values, in the words of redis */
    OPTION_IMMUTABLE  /* the option can only be set at the start, and the node is running */
};

/* Sets an option while the node starts. Ignores the case of the name. `err` contains only the reason, so the
 * caller can add the place. */
enum option_status options_set(struct options *o, const char *name, const char *value,
                               struct option_error *err);
/* Sets an option of a running node. Refuses options marked START. See rule 2. */
enum option_status options_change(struct options *o, const char *name, const char *value,
                                  struct option_error *err);
/* Writes the value in the form of CONFIG GET: sizes in bytes, and flags as yes or no. Returns false if there
 * is no such option. */
bool options_get(const struct options *o, const char *name, char value[OPTION_VALUE_MAX]);

/* Returns whether the option was set. */
enum option_given options_given(const struct options *o, const char *name);
/* Returns true if clients of a cluster get host names instead of addresses:
 * cluster-preferred-endpoint-type. */
bool options_prefer_names(const struct options *o);

/* Returns the number of Corral's own options. These come first in the table. */
size_t options_count(void);
/* Returns the number of all options that CONFIG knows. Behind Corral's own options, these are the names in
 * redis_options.def. */
size_t options_count_all(void);
const char *options_name(size_t i);
/* Returns true if name i is in redis_options.def, but also in options.def. The option in options.def is then
 * the valid one. */
bool options_is_shadowed(size_t i);
bool options_is_live(size_t i);
/* Returns true if the node opens or connects to what the option names. Then enable-protected-configs decides
 * who may set it. */
bool options_is_guarded(const char *name);
/* Returns true if CONFIG SET at `port` changes the option at all nodes, and if the change survives restarts.
 */
bool options_is_shared(const char *name);
bool options_is_saved(const char *name);
/* Returns true if the command line sets the option, which CONFIG REWRITE cannot undo. */
bool options_is_argument(const struct options *o, const char *name);
/* Returns true if the value may contain a password, so it must not be logged. */
bool options_is_secret(const char *name);
/* Returns true if one of the options contains a password. */
bool options_have_secret(const struct options *o);
/* Returns the name of an option whose value is a relative path, or NULL if there is none. */
const char *options_relative_path(const struct options *o);
/* Returns true if Redis would read a file of this name with the same configuration, and so would refuse to
 * start if it were in Corral's format. */
bool options_name_redis_file(const struct options *o, const char *path);
/* Writes where SAVE puts the backup. This is dbfilename, with ".corral" behind it if that names a file of
 * Redis. */
void options_backup_path(const struct options *o, char path[OPTION_BACKUP_PATH_MAX]);
/* Returns why appendonly cannot be on with the other options, or NULL. */
const char *options_against_appendonly(const struct options *o);
/* Returns why min-replicas-to-write cannot have its value, or NULL. */
const char *options_against_min_replicas(const struct options *o);
/* Returns a text for the log that follows the value of an option. It says if the option has no effect here,
 * if Corral cannot keep what it promises, or if another value is used. Otherwise the text is empty. */
const char *options_effect(const struct options *o, const char *name);
/* Returns the main name of an option that may have several names, or NULL if there is no such option. */
const char *options_find(const char *name);
/* Logs which options of redis were set but have no effect here, which ones promise something that Corral does
 * not keep, and which values were replaced because they were too large or too small. */
void options_log_redis(const struct options *o);

/* These functions print texts that are made from the table. */
void options_print_help(FILE *out);
void options_print_version(FILE *out);
void options_print_man(FILE *out);    /* the manual page corrald(8), in the roff format */
void options_print_sample(FILE *out); /* a sample file with all options at their defaults, as comments */

#endif
