/* pair.h - the two servers of an import, and what it has done so far. */
#ifndef CORRAL_TOOL_PAIR_H
#define CORRAL_TOOL_PAIR_H

#include <signal.h>

#include "server/tool/import/key_set.h"
#include "server/tool/import/side.h"
#include "server/tool/import/verdict.h"

enum drop_kind { DROP_TAG, DROP_PREFIX, DROP_KINDS };

struct pair {
    struct side source, here;
    size_t width; /* how many values to request at once, so that large ones fit into memory */
    volatile sig_atomic_t *stopped; /* counts how often the user has pressed Ctrl-C */
    int stops_seen;                 /* a walk ends early if there are more */
    struct {
        uint64_t copied, deleted, sent_back;
        uint64_t kept;     /* the node already had the key */
        uint64_t refused;  /* by a server, for example because its memory is full */
        uint64_t reported; /* keys and groups that make the import fail, including the refused ones */
    } count;

    /* The rest is only for --follow. */
    struct known *known; /* NULL without it */
    struct situation situation;
    bool is_last_look; /* keys that still differ are reported */
    struct key_set *changed;
    struct key_set *streams;     /* with consumer groups, so they change without events */
    struct key_set *unexplained; /* the servers differ, and the event that explains it may still arrive */
    struct key_set *drops[KNOWN_SIDES][DROP_KINDS]; /* groups that clients of this server have dropped */
};

static inline struct side *pair_side(struct pair *pair, enum known_side which)
{
    return which == KNOWN_SOURCE ? &pair->source : &pair->here;
}

static inline bool pair_is_lost(const struct pair *pair)
{
    return pair->source.lost || pair->here.lost;
}

struct summary_now pair_now(const struct pair *pair);
/* Prints what is wrong with a key or group, which makes the import fail. */
void pair_report(struct pair *pair, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Reports once that clients have changed the key at both servers, and what has become of it. */
void pair_report_clash(struct pair *pair, struct known_key *known, int db, struct slice key,
                       const char *result);

#endif
