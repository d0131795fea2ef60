/* denials.h - remembers refused requests for ACL LOG: the newest first, and repeated ones only once. */
#ifndef CORRAL_DENIALS_H
#define CORRAL_DENIALS_H

#include "protocol/bytes.h"

enum denial_reason { DENIED_COMMAND, DENIED_KEY, DENIED_CHANNEL, DENIED_AUTH, DENIED_DATABASE };
enum denial_context { DENIED_TOPLEVEL, DENIED_IN_MULTI, DENIED_IN_SCRIPT };

struct denial {
    enum denial_reason reason;
    enum denial_context context;
    struct slice object; /* the refused command, key, channel or database */
    const char *user;
    const char *client; /* the client, as CLIENT LIST shows it */
    /* The log itself sets the following fields. */
    uint64_t count, id;
    int64_t created_ms, updated_ms; /* Unix time */
};

struct denials;

/* Returns NULL if memory is short. */
struct denials *denials_new(void);
void denials_free(struct denials **denials);
/* Copies the denial. If the same one happened within the last minute, only its count increases. `most` is the
 * maximum number of entries. Any thread may call it. */
void denials_add(struct denials *denials, const struct denial *denial, int64_t now_ms, unsigned most);
void denials_clear(struct denials *denials);
/* Calls `begin` with the number of entries, which is at most `most`, and then `visit` with each entry,
 * beginning with the newest. */
void denials_look(struct denials *denials, uint64_t most, void (*begin)(void *arg, uint64_t count),
                  void (*visit)(void *arg, const struct denial *denial), void *arg);

#endif
