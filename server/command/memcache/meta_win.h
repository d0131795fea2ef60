/* meta_win.h - leases for memcached's meta commands: what an mg changes before it replies.
 *
 * memcached says that a client "wins" if it should load or refresh an item. In Corral, this client gets the
 * lease of the item (herd/lease.h). The code calls such a lease a win.
 *
 * A client sees the state of an item by these flags in the reply:
 *
 * - After a miss, a request with the flag N creates an item without a value (VIVIFIED), and its client gets
 *   W. Other clients then get a hit with no bytes, and Z.
 * - md with the flag I makes an item STALE. All readers get X. The first one also gets W, and the others get
 *   Z.
 * - If an item expires soon, the flag R gives W to one reader.
 *
 * A lease times out. Then the next client that asks can get a new one. Expired items that are still in their
 * grace are sent only to requests with N or R, and with the flag X. If a client of another protocol has the
 * lease for a missing item, the reply is a miss, or "VA 0 ... Z" for a request with N.
 *
 * Like in memcached, W is only a hint: every value that is stored clears it, whichever client sends the
 * value. If the option herd-fence is on, W gives a right:
 *
 * (1) If the client with the lease asks for c, it gets the number of the lease: its token with LEASE_MARK. No
 *     other client ever gets this number. They get the cas number of the item.
 * (2) A store with C<number> succeeds only while this lease is valid. A delete, a newer value, md I and a
 *     timeout end the lease. The reply is then EX, or NF if there is no item.
 * (3) A store with C<cas> gets EX if a client has the lease, or if the item waits for its fill.
 * (4) An ms without C gets NS if a client has the lease, and the item and the lease are removed. The reason
 *     is that such a value may be a fill without a lease, or a newer value that the fill must not replace. A
 *     classic set is always a newer value, and is stored. */
#ifndef CORRAL_META_WIN_H
#define CORRAL_META_WIN_H

#include "server/command/memcache/meta_view.h"

/* Returns true if this reader may get the lease, to refresh or fill the item that it has found. */
bool mg_may_win(const struct exec *x, const struct meta_request *meta, const struct key *key, uint8_t state,
                const struct store_herd *herd, instant expires);
/* Executes the flags T, N, R, c and L. Returns false if there is no item for the reply. */
bool mg_edit(struct exec *x, const struct meta_request *meta, const struct key *key, struct mg_marks *marks);

#endif
