/* address_limit.h - counts the connections of each client address, for maxclients-per-address.
 *
 * Each IPv4 address is counted alone. IPv6 addresses are counted together if they are in the same /64
 * network, because a single machine usually gets such a network. Any thread may call these functions. Only
 * the thread that accepts a connection takes a lock. */
#ifndef CORRAL_ADDRESS_LIMIT_H
#define CORRAL_ADDRESS_LIMIT_H

#include <stdint.h>
#include <sys/socket.h>

struct address_limit;
struct address_count; /* the connections of one address */

struct address_limit *address_limit_new(void);
void address_limit_free(struct address_limit **limit);

/* Counts a new connection from an address. *count is the number of its connections, including the new one.
 * Returns NULL, and counts nothing, if the address is neither IPv4 nor IPv6, or if memory is short. */
struct address_count *address_limit_enter(struct address_limit *limit, const struct sockaddr_storage *from,
                                          uint32_t *count);
/* Call this when the connection closes. Sets *peer to NULL. *peer may be NULL already. */
void address_limit_leave(struct address_count **peer);

/* Returns true for the loopback addresses of this machine and for Unix sockets. */
bool address_is_local(const struct sockaddr_storage *from);

#endif
