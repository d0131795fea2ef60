/* verdict.h - decides what `corral import --follow` does with a key, from its values at both servers and from
 * its events. No function here talks to a server.
 *
 * Rules:
 * (1) A key changes at the source only if a client has changed it at the node. This needs two proofs: an
 * event that the import has not caused itself, and a value that differs from the one that it has stored.
 *     Consumer groups have no events, so for them the second proof is enough.
 * (2) Expiry, eviction and refusal at one server delete nothing at the other one.
 * (3) If clients have changed a key at both servers, the source wins, and the key is reported.
 * (4) If such a key is a list or a stream, each server keeps its own, because copying would lose jobs.
 * (5) If the node has lost a key, and a client then writes only a part of it (RPUSH, INCR), each server keeps
 *     its own value, and the key is reported. The source may have the only complete copy. */
#ifndef CORRAL_TOOL_VERDICT_H
#define CORRAL_TOOL_VERDICT_H

#include "server/tool/import/known.h"

enum heard {
    HEARD_NOTHING,  /* no client has caused the event */
    HEARD_WRITE,    /* a client has written the key */
    HEARD_DELETE,   /* perhaps a client has deleted the key */
    HEARD_TOO_LATE, /* a client had deleted the key, but the import has stored it again since */
};
/* Notes a keyspace event. */
enum heard verdict_hear(struct known_key *key, enum known_side side, const char *event);

struct situation {
    struct summary_now now;
    bool is_first_copy;
    bool missed[KNOWN_SIDES]; /* events of this server may be missing */
    bool clients_moved;       /* a client has written some key at the node */
    bool restarted;           /* the node has restarted, and not all keys have been compared since */
};

enum verdict {
    VERDICT_LEAVE,
    VERDICT_WAIT,        /* like VERDICT_LEAVE, but the events so far are still needed */
    VERDICT_AGREE,       /* both servers have the same: remember it */
    VERDICT_KEEP,        /* the node had the key before the import: remember both values */
    VERDICT_COPY,        /* from the source to the node */
    VERDICT_BACK,        /* from the node to the source */
    VERDICT_OVERRULE,    /* like VERDICT_COPY, but a change at the node is lost */
    VERDICT_PART,        /* rule 4 */
    VERDICT_HOLD,        /* rule 5 */
    VERDICT_UNEXPLAINED, /* the servers differ, and no event has said why yet */
};
enum verdict verdict_of(const struct known_key *key, const struct summary is[KNOWN_SIDES],
                        const struct situation *situation);

#endif
