#include "server/command/operator/keep_advice.h"

#include <stdio.h>

#include "server/core/hooks.h"
#include "server/core/protection.h"
#include "server/store/eviction/keep_full.h"

enum { LATELY_MS = 60 * 1000, NEARLY_PERCENT = 90, UNPROTECTED_MS = 15 * 1000 };

void keep_advice(const struct store *store, instant now, char text[KEEP_ADVICE_MAX])
{
    static const char remedy[] =
        "Raise keep-memory, or look for a queue that no worker empties and for sessions without a TTL";
    uint64_t most = store_keep_max(store);
    instant full = store_keep_full_at(store);

    text[0] = '\0';
    if (full.ms != 0 && since(now, full).ms < LATELY_MS)
        snprintf(text, KEEP_ADVICE_MAX,
                 "keep-memory has had no room for writes of kept keys in the last minute. %s", remedy);
    else if (most > 0 && keep_lacks(store, most / 100 * (100 - NEARLY_PERCENT)))
        snprintf(text, KEEP_ADVICE_MAX,
                 "Kept keys use over %d %% of keep-memory, and new ones are refused when it is full. %s",
                 NEARLY_PERCENT, remedy);
    else if (keep_needs_stretch(store))
        snprintf(text, KEEP_ADVICE_MAX,
                 "Kept keys exceed keep-memory, because this node has the share of another one. New ones are "
                 "refused 10 minutes after that node has stopped as planned or was forgotten. Start or "
                 "replace it, or raise keep-memory");
}

void keep_advice_on_replica(struct server *server, instant steady, char text[KEEP_ADVICE_MAX])
{
    struct protection p;

    text[0] = '\0';
    hooks.protection(server, &p);
    if (p.gap != GAP_NONE && protection_is_wanted(server) && protection_age_ms(&p, steady) >= UNPROTECTED_MS)
        snprintf(text, KEEP_ADVICE_MAX, "A crash would lose kept keys, because %s%s",
                 protection_sentence(p.gap),
                 p.gap == GAP_NO_ROOM ? ". Raise maxmemory on all nodes, or add a node" : "");
}
