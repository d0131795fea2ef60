/* loans.h - the hot keys that this node has lent to other nodes, which keep copies of them.
 *
 * If the clients of another node often ask for the same key of this node, that node may keep the replies
 * for a moment (borrowed.h). For this, it needs a loan of the key. This node does not change the key
 * until the loan has ended, or until the other node has given it back early. So no copy exists any more
 * when there is a newer value.
 *
 * Rules:
 * (1) A loan belongs to the key, not to its item. So it does not end when the item is evicted, and a
 *     later store has to wait like any other change.
 * (2) For the first loan of a key, the caller must run alone (gate.h). Otherwise, a change could be
 *     running that has already checked for loans. Further loans of the same key do not need this.
 * (3) Some threads cannot exclude that a loan begins between their check and their change, for example
 *     because they are waiting to run alone themselves. They call loans_hold(), and then no keys are lent
 *     until loans_go_on().
 * (4) After a loan was ended early, the key is not lent for some time. The sooner the key changes again,
 *     the longer this time is. Further changes prolong it, so the writes of a key that changes
 *     all the time soon wait for no loans at all.
 *
 * Any thread may call these functions. The caller passes the time of its steady clock. Keys are
 * identified by 64 bits. If two keys have the same bits, this only causes an unnecessary request. */
#ifndef CORRAL_LOANS_H
#define CORRAL_LOANS_H

#include "cluster/node_id.h"
#include "server/base/clock.h"

struct loans;

struct loan {
    uint64_t key, ticket; /* `ticket` identifies the loan for the node that has borrowed the key */
    struct node_id holder;
    instant until;
};

/* Returns NULL if there is not enough memory. */
struct loans *loans_new(void);
void loans_free(struct loans **loans);

/* Returns true if there are any loans. */
bool loans_some(const struct loans *loans);
/* Returns false if changes of keys need no further calls, because there are no loans, and no node is waiting
 * for the end of a pause (rule 4). */
bool loans_watch_changes(const struct loans *loans, instant now);

enum loans_answer {
    LOANS_REFUSED,
    LOANS_BE_ALONE, /* this is the first loan of the key: run alone, and call this again */
    LOANS_LENT,
    LOANS_LONGER /* the other node already had this loan, and there was no gap */
};
enum loans_answer loans_lend(struct loans *loans, const struct loan *loan, instant now, bool alone);

/* Call this before changing a key. Returns true if it is lent. For most other keys, this and loans_call_in()
 * take no lock. */
bool loans_have(struct loans *loans, uint64_t key, instant now);

/* The loans that the caller must now ask the other nodes to give back. */
enum { LOANS_AT_ONCE = 64 };
struct loans_due {
    unsigned len;
    struct loan loans[LOANS_AT_ONCE];
    /* when the last of the running loans ends, including those for which the nodes were asked before */
    instant until;
};
/* Call this before changing a key, or before a change that may concern any key (loans_call_in_all).
 * Returns true if there are still loans, so that the change has to wait. `due` gets the loans that were
 * not asked back before. It must be empty at first, and you may pass it for several keys. */
bool loans_call_in(struct loans *loans, uint64_t key, instant now, struct loans_due *due);
bool loans_call_in_all(struct loans *loans, instant now, struct loans_due *due);
void loans_returned(struct loans *loans, const struct loan *loan);

/* Call these before and after a change as described in rule 3. The check for loans must be between them,
 * too. */
void loans_hold(struct loans *loans, unsigned worker);
void loans_go_on(struct loans *loans, unsigned worker);

/* Lends no keys until `until`. Returns when the last loan ends, or ms 0 if there are none. */
instant loans_close(struct loans *loans, instant now, instant until);

/* Aborts if the data is not consistent. */
void loans_check(struct loans *loans);

#endif
