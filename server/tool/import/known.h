/* known.h - remembers for each key what both servers had when `corral import --follow` last copied it, and
 * what their events have said since. This takes about 100 bytes for each key, and 20 for each field that
 * expires. */
#ifndef CORRAL_TOOL_KNOWN_H
#define CORRAL_TOOL_KNOWN_H

#include <stdint.h>

#include "protocol/bytes.h"
#include "server/tool/import/summary.h"

enum known_side { KNOWN_SOURCE, KNOWN_HERE, KNOWN_SIDES };

/* What has happened to a key at one server. */
struct known_events {
    /* The import's own RESTORE causes events, too. So many of them have not arrived yet. */
    uint8_t own_restores, own_expires;
    bool written : 1; /* by a client */
    bool deleted : 1; /* by a client */
    bool evicted : 1;
    bool filled : 1; /* the import has stored the key where it was missing for an unknown reason */
};

struct known_key {
    uint64_t id;
    struct summary was[KNOWN_SIDES];
    struct known_events at[KNOWN_SIDES];
    bool copied : 1;  /* the import has copied the key, or has found it at both servers */
    bool kept : 1;    /* the node had another value when the import began, and still has it */
    bool parted : 1;  /* a queue that clients have changed at both servers. It is not copied any more */
    bool unsure : 1;  /* the connection broke while the import wrote the key at the node */
    bool orphan : 1;  /* only the node had it after a restart, so it may be from an old file */
    bool lost : 1;    /* the node has evicted it, or has restarted since the last copy */
    bool refused : 1; /* reported as refused */
    bool clashed : 1; /* reported as changed at both servers, or as changed after it was lost */
};

struct known;

/* known_new() and known_reserve() end the program if there is not enough memory. */
struct known *known_new(void);
void known_free(struct known **known);

/* Makes room for so many new keys. This may move all keys, and forget those that are gone at both servers. */
void known_reserve(struct known *known, size_t keys, struct summary_now now);
/* Returns the key, and adds it if it is new. The pointer is valid until the next known_reserve(). */
struct known_key *known_key(struct known *known, int db, struct slice name);
/* Call this after a connection broke, because the events of the import's own writes may never arrive. */
void known_expect_nothing(struct known *known, enum known_side side);
/* Call this after the node has restarted. */
void known_lose_all(struct known *known);

#endif
