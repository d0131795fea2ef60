/* borrowed.h - the hot keys that this node has borrowed from other nodes, to answer reads itself.
 *
 * loans.h is the other side: the node that lends the keys. While a key is borrowed, it does not change.
 * So this node may keep the replies of the other node and use them again (answers.h). Each loan has a
 * *ticket*. A reply is valid as long as the ticket with which it was requested is valid.
 *
 * Rules:
 * (1) The time of a loan starts before this node asks for the key. It is measured by the clock according
 *     to which most time has passed. And it is shorter than the time that the other node assumes. So this
 *     node always stops using the key first.
 * (2) When the other node ends a loan early, the ticket never becomes valid again. This is also true if
 *     the reply that grants the loan arrives later.
 * (3) When a loan is renewed, it keeps its ticket only if the other node confirms that there was no gap
 *     between the two loans. Otherwise, the key may have changed in the gap.
 * (4) A key that is only warm (heat.h) saves few hops, and a write that has to end its loan waits for a round
 *     trip. So after each such write, no further warm key is borrowed for a while. And warm keys get
 *     only half of the places.
 *
 * Keys are identified by 64 bits, of which the last one is 1. Any thread may call these functions. Looking up
 * a key takes no lock. */
#ifndef CORRAL_BORROWED_H
#define CORRAL_BORROWED_H

#include "server/core/serving.h"

struct answers;
struct borrowed;
struct heat_table;

enum { BORROWED_MAX = 4096 }; /* keys */

/* Returns NULL if there is not enough memory. */
struct borrowed *borrowed_new(void);
void borrowed_free(struct borrowed **borrowed);
/* Returns a seed that is different in each process. Use it for the hashes of requests. */
uint64_t borrowed_seed(const struct borrowed *borrowed);
/* Return what all workers share besides the loans. */
struct heat_table *borrowed_heat(struct borrowed *borrowed);
struct answers *borrowed_answers(struct borrowed *borrowed);

/* Returns the ticket of the key if it was borrowed at that moment. Otherwise, returns 0. */
uint64_t borrowed_ticket(const struct borrowed *borrowed, uint64_t key, unsigned most,
                         const struct clock_sample *then);
/* Returns false if the key is certainly not borrowed. This takes no look at the clocks. */
bool borrowed_may_have(const struct borrowed *borrowed, uint64_t key, unsigned most);
/* Returns true if the ticket is valid. */
bool borrowed_is_good(const struct borrowed *borrowed, uint64_t ticket);
/* A faster check for many requests, because reading the clocks takes most of the time. `then` must have
 * been read after the request arrived. Returns true if the ticket was valid at this moment and the other
 * node has not ended the loan since. */
bool borrowed_was_good(const struct borrowed *borrowed, uint64_t ticket, const struct clock_sample *then);
/* Returns true if half of the loan's time is over, and no worker has asked to renew it. */
bool borrowed_ends_soon(const struct borrowed *borrowed, uint64_t ticket);

/* For a hot or warm key without a loan: returns true if it is time to ask for one. This takes no lock. */
bool borrowed_wants(const struct borrowed *borrowed, uint64_t key, unsigned most, bool is_hot);
/* Returns the ticket with which to ask the other node for the key. Returns 0 if this node has already
 * asked, or if there are `most` loans. *renews is true if the key is still borrowed. If the result is not
 * 0, the caller must call borrowed_answered() later. */
uint64_t borrowed_ask(struct borrowed *borrowed, uint64_t key, unsigned most, bool is_hot, bool *renews);
struct borrowed_answer {
    uint64_t ticket;
    bool renews;
    bool without_gap;         /* the other node says that there was no gap */
    struct clock_sample sent; /* the time of the request, or earlier */
    int64_t ms;               /* duration of the loan. 0: the other node has refused it */
};
void borrowed_answered(struct borrowed *borrowed, const struct borrowed_answer *answer);
/* Ends a loan because the other node wants to change the key. When this function returns, the ticket is
 * not valid any more. */
void borrowed_return(struct borrowed *borrowed, uint64_t ticket);
/* From now on, this node asks for no loans. Returns true once the lenders consider all its loans expired. */
bool borrowed_close(struct borrowed *borrowed);

#endif
