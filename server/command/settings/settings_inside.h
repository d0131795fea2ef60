/* settings_inside.h - the table of settings, for the files of this folder. */
#ifndef CORRAL_SETTINGS_INSIDE_H
#define CORRAL_SETTINGS_INSIDE_H

#include "server/base/table.h"
#include "server/command/settings/settings.h"

#define USER_PREFIX          "user:"
#define DEFAULT_USER_SETTING USER_PREFIX "default"

enum { REPLACED_MAX = 8 };

/* The numbers are in messages and files. */
enum change_flags {
    CHANGE_RESETS = 1,  /* each node returns to its own configured value */
    CHANGE_IN_FILE = 2, /* some node has this value in its configuration file or aclfile */
    CHANGE_LOADED = 4,  /* it came from an aclfile, and not from a command */
};

struct change {
    enum setting_scope scope;
    unsigned flags;
    /* These two order the changes for the cluster. With another scope, they are those of the last such
     * change, which has been replaced here and must not come back. */
    uint64_t set_us, id;
    uint64_t parent; /* the id of the change on which this one builds */
    instant made;    /* on this node's steady clock; ms 0: before this process has started */
    unsigned replaced_len;
    uint64_t replaced[REPLACED_MAX]; /* digests of configured values, in rising order */
};

/* The values are texts as in CONFIG GET and ACL LIST. "" means that a user does not exist. */
struct setting {
    UT_hash_handle hh;
    char *configured, *value;
    struct change change;
    uint64_t serial;
    /* For a user: the number of this node's last change, and what has to be repeated if it loses before it is
     * confirmed. These are rules that end with a zero byte each, or else the whole value. */
    uint64_t own_change;
    struct out rules;
    bool repeats_value;
    char name[];
};

struct settings {
    struct setting *table; /* all users, and the options that were changed */
    struct options configured;
    char *user_lines; /* the configured users */
    uint64_t generation, last_change, last_shared_change, last_option_change, confirmed;
    uint64_t repeated;               /* the number of the last change that rule 2 has repeated */
    uint64_t seen_us;                /* the latest time of any change */
    uint64_t forgotten_us;           /* deleted users up to this time are not in the table any more */
    uint64_t users_digest, digested; /* and the generation for which it was computed */
    bool is_unsaved;
    struct settings_file *file; /* NULL: the node has no place for it */
};

/* A setting in a message or in the file. */
struct change_record {
    struct slice name, value;
    struct change change;
    uint64_t configured; /* the digest of the configured value at the writing node */
};

static inline bool setting_is_user(const char *name)
{
    return slice_begins_with(slice_of(name), slice_of(USER_PREFIX));
}

/* ---- settings.c ---- */

uint64_t setting_digest(const char *value);
/* Wipes and frees a value. */
void setting_text_free(char **text);
struct setting *setting_find(const struct settings *all, struct slice name);
/* Adds the setting if necessary. Returns NULL if there is no such option, or if memory is short. */
struct setting *setting_of(struct server *server, struct slice name);
/* Returns true if the change has to survive a restart. */
bool setting_is_saved(const struct setting *s);
/* Puts the value into effect. Returns NULL, or the reason why the node cannot use it. */
const char *setting_apply(struct server *server, struct setting *s, const char *value);
/* Makes a change of the value that is in effect now. */
void setting_note(struct server *server, struct setting *s, bool is_shared, unsigned flags);
/* Lets the client's next reply wait for the last change. */
void settings_await(struct exec *x, bool is_shared);
/* Notes that the change or the configured value is different now. */
void setting_touch(struct settings *all, struct setting *s);
/* Lists a configured value among those that the change replaces. Returns true if it was missing. */
bool change_add_replaced(struct change *change, uint64_t digest);
/* Returns the users that a start with these `user` lines would have, or NULL. The caller frees them. */
struct users *settings_parse_users(struct server *server, const char *lines, const char *between);
void setting_configure_user(struct settings *all, struct setting *s, const struct users *configured);
/* Rule 6. The caller must run alone. */
void settings_keep_login(struct server *server);
/* Forgets the oldest deleted users if there are too many. */
void settings_forget_deleted(struct settings *all);

/* ---- settings_exchange.c ---- */

/* Appends the changes for the cluster, or those that are saved. */
void change_records_put(struct settings *all, bool for_file, struct out *to);
/* Cuts the first record off. Returns false at the end, or if the record is malformed. */
bool change_record_cut(struct slice *left, struct change_record *record);

/* ---- settings_file.c ---- */

void settings_file_free(struct settings_file **file);
/* Lets a thread write the file if its content has changed. It may remove settings from the table. */
void settings_save(struct server *server);

#endif
