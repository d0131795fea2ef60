/* bind.h - converts the option `bind` to a list of addresses. */
#ifndef CORRAL_BIND_H
#define CORRAL_BIND_H

#include <netinet/in.h>
#include <stddef.h>
#include <sys/socket.h>

enum { BIND_TEXT_MAX = INET6_ADDRSTRLEN + 20 }; /* long enough for an address with its interface */

struct bind_address {
    /* its port is 0; AF_UNSPEC: the name has no address, and the word began with "-" */
    struct sockaddr_storage at;
    socklen_t len;
    unsigned word; /* which word of the option it belongs to; a name can have several addresses */
    /* the node starts even if this machine does not have the address: its word began with "-", or it is
     * ::1 */
    bool may_miss;
    char text[BIND_TEXT_MAX];
};
struct bind_list {
    struct bind_address *addresses;
    size_t len;
};

/* Returns all addresses of the option in their order, without duplicates. "*" means all IPv4 addresses,
 * and "::*" all IPv6 addresses. A name can have several addresses. "-" before a word means that the
 * address may be missing. Returns false on failure; `err` then contains one line with the reason, and the
 * list is empty. */
bool bind_read(const char *bind, struct bind_list *list, char *err, size_t err_len);
void bind_free(struct bind_list *list);

/* Returns true if the node can start without address i, which this machine does not have. This is the case if
 * the address may be missing, or if there[] is true for another address of the same word. */
bool bind_can_miss(const struct bind_list *list, size_t i, const bool *there);
/* Returns the address with this port. */
struct sockaddr_storage bind_at_port(const struct bind_address *address, int port);

#endif
