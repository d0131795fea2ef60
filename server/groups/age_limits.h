/* age_limits.h - limits on the age of copies: the option max-age, and the reports of `corral follow`.
 *
 * Some keys are copies of database rows. A program, normally `corral follow`, reads the changes from the log
 * of the database, and deletes these keys. It regularly asks each node for a *ticket*, which is the time of
 * the node's own clock, and returns it when the keys of all changes until then are deleted. So the node knows
 * how old its copies can be, and no two clocks are compared. These rules keep all answers younger than the
 * limit:
 *
 * (1) If the last ticket is too old, the keys are *hidden*: clients do not find them. They are visible again
 *     after the next ticket.
 * (2) A client may have read a value before the row changed, and store it after the key was deleted. So if
 * the key, one of its tags or its prefix was deleted lately, or if the key is hidden, a new value is *brief*:
 *     it lives for half of the limit, and nothing can make its life longer. Such values are never too old, so
 *     they are not hidden either.
 * (3) If changes are missing, all keys are dropped. The program says from which position of the log it has
 *     read, and the node remembers the last position that was reported.
 *
 * All times are those of the clock of items, which also counts while the machine sleeps. Any thread may call
 * these functions. Those that do not report or change anything take no lock. */
#ifndef CORRAL_AGE_LIMITS_H
#define CORRAL_AGE_LIMITS_H

#include "server/groups/groups.h"

enum {
    FOLLOWED_MAX = 16,      /* limits with different names */
    FOLLOWED_NAME_MAX = 40, /* bytes of a name, of `by` and of `system` */
    FOLLOWED_ERROR_MAX = 200,
};

struct followed;

/* Returns NULL if memory is short. The seed must differ for each process. `hide` is called when some keys are
 * hidden from now on, or none. */
struct followed *followed_new(uint64_t seed, instant now, void (*hide)(void *arg, bool some), void *arg);
void followed_free(struct followed **followed);

/* Sets the limits: "<name> <time> <prefix> ...", with ';' between them. They concern this database. Returns
 * false if the text is wrong, and changes nothing then. */
bool followed_set(struct followed *followed, const char *text, uint8_t db, instant now,
                  char why[FOLLOWED_ERROR_MAX]);

/* Reads a time such as 10s, 500ms or 2m. Returns it in ms, or 0 if it is wrong, shorter than `min_ms`, or
 * longer than 24 hours. */
int64_t followed_read_age(struct slice word, int64_t min_ms);

/* ---- keys ---- */

/* Returns true if the key has a limit. */
bool followed_has(const struct followed *followed, uint8_t db, struct slice key);
/* Returns true if the key is hidden. */
bool followed_hides(const struct followed *followed, uint8_t db, struct slice key);
/* Returns until when the key is visible if there is no further report, or ms INT64_MAX if it has no limit. */
instant followed_visible_until(const struct followed *followed, uint8_t db, struct slice key);
/* Returns how long a value may live that a client stores now, or 0 if there is no limit. `hash` is that of
 * the key. */
instant followed_until(const struct followed *followed, const struct grouped *item, uint64_t hash,
                       instant now);
/* Notes that a client has deleted the key, whether it existed or not. */
void followed_deleted(struct followed *followed, uint8_t db, struct slice key, uint64_t hash, instant now);
/* These two are for a key that moves to another node. The first one returns true if the key or its prefix was
 * deleted so recently that new values are brief. The second one notes such a delete at the other node. */
bool followed_was_deleted(const struct followed *followed, uint8_t db, struct slice key, uint64_t hash,
                          instant now, span *ago);
void followed_deleted_earlier(struct followed *followed, uint8_t db, struct slice key, uint64_t hash,
                              span ago, instant now);
/* Notes that groups of keys were dropped. */
void followed_dropped(struct followed *followed, const struct group_drop *drop);
/* Treats all keys as if they had been deleted now. */
void followed_all_deleted(struct followed *followed, instant now);

/* ---- reports ---- */

/* Call this whenever the time was read. Hides the keys whose last ticket is too old. */
void followed_look(struct followed *followed, instant now);

struct follow_report {
    struct slice name;
    int64_t ticket;    /* 0: the program only asks for one */
    uint64_t from, to; /* positions in the log */
    struct slice by, system;
    uint64_t client;      /* identifies the connection */
    struct slice address; /* of its machine */
    /* Drops groups of keys, because changes are missing. Returns false if this is impossible now. Other nodes
     * may still send outdated items while the drop is open. */
    bool (*drop)(void *arg, struct group_drop *drop, span open);
    void *arg;
    span moves; /* how long items can be on their way from other nodes; 0: there are none */
};
struct follow_answer {
    int64_t ticket;
    bool settles; /* the drops that are still open are over now */
    bool knows;   /* the next two are known */
    uint64_t to;
    char by[FOLLOWED_NAME_MAX + 1];
};
enum followed_status {
    FOLLOWED_OK,
    FOLLOWED_UNKNOWN, /* there is no such limit */
    FOLLOWED_FOREIGN, /* the ticket is not from this process */
    FOLLOWED_BUSY,    /* changes are missing, but the keys cannot be dropped now */
};
enum followed_status followed_report(struct followed *followed, const struct follow_report *report,
                                     instant now, struct follow_answer *answer);

/* ---- a node that has just started in a cluster ---- */

/* It gets its keys from other nodes. So it first asks them what they know, and ignores reports until then. */
void followed_ask_others(struct followed *followed);
bool followed_wants_to_ask(const struct followed *followed);
void followed_begin_asking(struct followed *followed);
/* If no answer has helped, the keys stay hidden until the next report, which drops them. */
void followed_stop_asking(struct followed *followed);
/* The text with which a node answers. Returns false if it knows nothing. */
enum { FOLLOWED_TEXT_MAX = 2 * FOLLOWED_NAME_MAX + 120 };
bool followed_tell(struct followed *followed, struct slice name, instant now, char text[FOLLOWED_TEXT_MAX]);
/* Uses the answer to a question that was sent at this time. Returns false if it does not help. */
bool followed_adopt(struct followed *followed, const char *name, struct slice text, instant sent,
                    instant now);

/* What operators see. */
struct followed_stats {
    char name[FOLLOWED_NAME_MAX + 1];
    /* The addresses of the program that has reported last, and of one that can take over. Empty: there is
     * none */
    char from[FOLLOWED_NAME_MAX + 1], next[FOLLOWED_NAME_MAX + 1];
    span max_age;
    span age; /* of the last ticket, or of the limit if there is none yet */
    bool hidden;
    uint64_t to, hidings, drops;
};
/* Returns the number of limits. */
unsigned followed_stats(struct followed *followed, instant now, struct followed_stats to[FOLLOWED_MAX]);

#endif
