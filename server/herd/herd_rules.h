/* herd_rules.h - parses the option herd-protect. It says which ordinary keys are protected, and how.
 *
 *   [db:<number>] <glob> [park <ms>] [lease <ms>] [grace <ms>] [early on|off] [reload on|off]
 *       [deletes hard|soft] [lock auto|own|none] [pool auto|large] [addresses any|fixed] [fetches <n>|auto]
 *
 * Rules are separated by ';', so a pattern contains neither ';' nor blanks. The first rule that matches a key
 * is used. The word `no` in place of a rule means that keys without a rule are not protected at all, and
 * `auto` is its opposite. This module only converts text into structs. */
#ifndef CORRAL_HERD_RULES_H
#define CORRAL_HERD_RULES_H

#include <stdint.h>

#include "protocol/bytes.h"
#include "server/herd/rule_stats.h"

enum { RULES_PARK_DEFAULT_MS = 800 }; /* Rails and WordPress give up after a second */
enum { RULES_MAX = 64, RULES_PARK_MAX_MS = 600000, RULES_ERROR_MAX = 200 };

enum { RULES_ANY_DB = -1 };

struct herd_rule {
    char glob[TALLY_GLOB_MAX]; /* with its database, such as "db:1 page:*". This is the name of the rule */
    unsigned keys_at;          /* where the pattern for keys begins in `glob` */
    int db;                    /* RULES_ANY_DB: the rule applies in all databases */
    uint32_t park_ms;          /* how long other clients wait for a fill; 0: they do not wait */
    uint32_t lease_ms;         /* 0: learned from the latest fills */
    uint32_t grace_ms;         /* how long a value is kept after it has expired */
    /* How many may run at once in the whole cluster; 0: any number; LIMIT_AUTO: found automatically. */
    uint32_t fetches;
    /* One client refreshes the value before it expires (refresh.h). By default, no script or transaction is
     * chosen. */
    enum { EARLY_OFF, EARLY_DEFAULT, EARLY_ON } early;
    enum { RULE_LOCK_AUTO, RULE_LOCK_OWN, RULE_LOCK_NONE } lock; /* see loads/own_lock.h */
    bool names_park;          /* otherwise, clients with short timeouts wait less (max_wait.h) */
    uint32_t reloads;         /* see loads/reload.h */
    uint32_t soft_deletes;    /* readers get a deleted value while one of them loads the new one */
    uint32_t has_pool;        /* clients use pools with a connection for each thread; see loads/pools.h */
    uint32_t fixed_addresses; /* a value comes from the same address as its miss; see loads/addresses.h */
    struct tally *tally;
};

struct herd_rules {
    struct herd_rules *next; /* the next old rules that are no longer used */
    unsigned len;
    bool measures;  /* the eviction policy needs the duration of fetches for all keys */
    bool names_dbs; /* some rule is for one database */
    bool graces;    /* some rule has a grace */
    bool limits;    /* some rule has `fetches` */
    bool automatic; /* keys without a rule are protected, too */
    struct herd_rule rules[RULES_MAX];
};

/* Returns false if the text is invalid. Then `why` contains the number of the rule and the mistake. All
 * `tally` fields are NULL. */
bool rules_parse(const char *text, struct herd_rules *rules, char why[RULES_ERROR_MAX]);
/* Removes the name of a rule from the text: its pattern, and the database before it if there is one. */
struct slice rules_cut_name(const char **text);
/* Returns the pattern for keys in the name of a rule, and sets *db. */
const char *rules_split_name(const char *name, int *db);
/* Returns the first rule that matches, or NULL. `db` is the number that clients use, or RULES_ANY_DB. */
const struct herd_rule *rules_find(const struct herd_rules *rules, int db, struct slice name);

#endif
