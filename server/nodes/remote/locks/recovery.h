/* recovery.h - completes the writes of a span whose coordinator cannot, so that all take effect or none.
 *
 * Each node gets its intents with its locks (intents.h). So once the coordinator has all locks, any node can
 * do its part alone. The frames of the requests then say that the span is *committed* (PEER_LOCK_COMMITS).
 *
 * Rules:
 * 1. If a node would end the locks of a span with intents (lock_watch.h), it *seals* them instead: it keeps
 *    them, and accepts no further request of the span. Then it asks all nodes whether the span is committed.
 * 2. At the first yes, it executes the intents that are left. If all living nodes of the span say no, apart
 *    from the coordinator, it drops them. A node that says no seals its locks, so its answer is final.
 * 3. A node remembers a committed span whose locks it has sealed.
 * 4. If the coordinator has executed its own share, but a request has got no answer or its client is killed,
 *    it tells all nodes that the span is committed. Its errors say that the outcome is unknown.
 * 5. If the coordinator returns the locks before the span's end, its remaining frames name the span
 *    (PEER_LOCK_GIVEN_UP). A node refuses them if it has sealed the span as committed, and otherwise drops
 *    the intents. So no write is executed twice. Its errors then say that the outcome is unknown.
 * 6. The coordinator executes its share of a single request last, when another node has confirmed its own.
 *    Otherwise it seals its locks, and asks like the others. In a pipeline, it does not wait for this.
 * 7. A node has no link to itself, so its intents take a detour over another node.
 *
 * tests/system/forms/recovery_model.py searches these rules. */
#ifndef CORRAL_RECOVERY_H
#define CORRAL_RECOVERY_H

#include "server/nodes/near/key_locks.h"

struct links;
struct worker;

/* Takes the intents of a sealed span. Returns false if memory is short. */
bool recovery_begin(struct worker *w, const struct old_span *s, struct intents *intents);
/* Call it in each turn of a worker that has recoveries. */
void recoveries_turn(struct links *links);
/* Call it after all calls have ended. */
void recoveries_free(struct links *links);

#endif
