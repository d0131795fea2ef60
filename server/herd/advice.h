/* advice.h - notices for which kinds of keys a rule would help, and says so.
 *
 * If no rule says that a key is a copy, its value is always stored, even if the key was deleted while the
 * client was loading it. And a herd reaches the database if its clients cannot wait for the value. For each
 * kind of key (prefix.h), this module counts these events. It only notices and says: whether the keys are
 * copies, only a person can decide. It remembers the ADVICE_KINDS kinds with the latest events. */
#ifndef CORRAL_ADVICE_H
#define CORRAL_ADVICE_H

#include "server/core/state.h"

enum { ADVICE_KINDS = 32, ADVICE_GLOB_MAX = 100, ADVICE_TEXT_MAX = 560 };

/* In the reply to NODES, this begins each line that may name keys. Pages without a login leave these out. */
#define ADVICE_NAMES_KEYS "! herds: "

struct advice_cause {
    enum advice_reason {
        ADVICE_OLD_VALUES,
        ADVICE_SLOW,
        ADVICE_CONNECTIONS,
        ADVICE_TRANSACTIONS,
        ADVICE_WASTED_WAITS,
        ADVICE_DELETED,
        ADVICE_LOCK,
        ADVICE_TIMEOUTS
    } reason;
    uint32_t took_ms, max_wait_ms; /* of the latest load, and how long its readers might wait */
};

struct advice {
    pthread_mutex_t lock;
    const struct server *server; /* for its rules; may be NULL */
    uint64_t events;
    unsigned lines; /* written to the log since `lines_since` */
    instant lines_since;
    unsigned len;
    struct advice_kind {
        char glob[ADVICE_GLOB_MAX]; /* matches the keys of this kind, and needs no quotes inside of '...' */
        char rule[ADVICE_GLOB_MAX]; /* the pattern of their rule */
        struct advice_cause cause;
        uint64_t values;  /* or herds or readers, depending on the reason */
        bool is_key;      /* the name has no prefix, so `glob` shows the name of a single key */
        uint8_t hash_len; /* the names are bare hashes of this length; else 0 */
        uint64_t last_event;
        instant last_at;
        bool has_rule; /* when these events happened */
        bool logged;
    } kinds[ADVICE_KINDS];
};

/* Call this after such an event. `db` is the key's database in the store. May be called under the lock of a
 * shard. */
void advice_note(struct advice *advice, uint8_t db, struct slice key, struct advice_cause cause);
/* Gets the i-th kind. The last ones are about timeouts. Returns false if there is none. values is 0 if
 * nothing is to be said about it, for example because it has a rule now. Call this inside a batch, because it
 * uses the rules. */
bool advice_get(struct server *server, unsigned i, struct advice_kind *kind);
/* Writes what has happened, and what would help. Returns `text`. */
const char *advice_text(const struct advice_kind *kind, char text[ADVICE_TEXT_MAX]);
void advice_reset(struct advice *advice);
/* Worker 0 calls this regularly. Logs each kind once, in at most ADVICE_KINDS lines an hour. */
void advice_log(struct advice *advice);

#endif
