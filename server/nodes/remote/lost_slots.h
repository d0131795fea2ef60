/* lost_slots.h - tells clients that track or watch keys that another node serves these keys now. */
#ifndef CORRAL_LOST_SLOTS_H
#define CORRAL_LOST_SLOTS_H

struct routes;
struct server;

/* Call it when the routes have changed. If this node stops serving some slots, all clients that track keys at
 * this node learn that all their keys are invalid. Watched keys in these slots count as changed. Any thread
 * may call it. */
void lost_slots(struct server *server, const struct routes *before, const struct routes *now);
/* Like lost_slots(), for all slots. It is needed for clients that tracked or watched a key while some worker
 * still used the routes `before`. */
void lost_all_slots(struct server *server);

#endif
