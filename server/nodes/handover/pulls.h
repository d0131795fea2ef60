/* pulls.h - remembers which keys are on their way from the node that served them before.
 *
 * This is request coalescing, like Go's singleflight, but it also remembers which keys are done. Only one
 * request pulls a key, and the others wait for it. After that, the key is *settled*: its item is here if
 * there was one, and the key is not pulled again. Only the most recent settled keys are remembered. If one
 * is forgotten, the key is pulled once more, and no item is found. Keys that were given up are remembered to
 * the end.
 *
 * So an item is always in one place: at the old node, then on its way and noted here, then here. If it is
 * lost on its way, the key is a miss. If a key was given up (pulls_settle), its item is thrown away when it
 * still arrives.
 *
 * A key is known by an id of 64 bits, which the caller computes from the hash of the key, its database, and
 * the number of the handover. So a key that is settled in one handover is not settled in the next one. Any
 * thread may call these functions. The lock of a stripe is taken before the locks of shards and inboxes. */
#ifndef CORRAL_PULLS_H
#define CORRAL_PULLS_H

#include "server/core/post.h"

struct pulls;

enum pulls_answer {
    PULLS_YOURS,     /* pull the key, and call pulls_end() in any case */
    PULLS_UNDER_WAY, /* another request pulls it, and `who` will be woken unless it is 0 */
    PULLS_SETTLED,
    PULLS_NO_MEMORY
};

/* NULL when memory is short. */
struct pulls *pulls_new(void);
void pulls_free(struct pulls **pulls);

bool pulls_is_settled(struct pulls *pulls, uint64_t id);
/* `who` will be woken by pulls_end(), also after PULLS_YOURS. */
enum pulls_answer pulls_begin(struct pulls *pulls, uint64_t id, post_address who);
/* Ends a pull and wakes all clients that wait for it. `put` stores the item, and is not called if the key
 * was given up in the meantime. It is NULL if there is no item. `settled` says whether the key is settled
 * now. */
void pulls_end(struct pulls *pulls, struct server *server, uint64_t id, bool settled, void (*put)(void *arg),
               void *arg);
/* Ends a pull that was not sent. This wakes no client, because the waiting ones look again after a while. */
void pulls_drop(struct pulls *pulls, uint64_t id);
/* Gives a key up: it is settled from now on, although its item has not arrived. */
void pulls_settle(struct pulls *pulls, uint64_t id);
/* Forgets which keys are settled. Call it when no more items can arrive from anywhere. */
void pulls_forget(struct pulls *pulls);
/* pulls_serial() returns the number of the latest pull. pulls_ended_until() returns true if this pull and
 * all before it have ended. */
uint64_t pulls_serial(struct pulls *pulls);
bool pulls_ended_until(struct pulls *pulls, uint64_t serial);
size_t pulls_under_way(struct pulls *pulls);

#endif
