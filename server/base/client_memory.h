/* client_memory.h - finds the connections of a worker that use the most memory.
 * The list contains only connections that use memory at the moment, for example for an unfinished request or
 * for pending replies. Most connections use none.
 * Connections are sorted into classes, and each class covers twice the size of the class below it. So adding,
 * removing and finding one of the largest takes the same time for ten connections as for a million.
 * Only its own worker may use a list, but any thread may call client_memory_class(). */
#ifndef CORRAL_CLIENT_MEMORY_H
#define CORRAL_CLIENT_MEMORY_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum { CLIENT_MEMORY_CLASSES = 48 };

/* All fields are 0 if the connection uses no memory. */
struct client_memory {
    struct client_memory *next, *prev;
    unsigned class; /* 1 + the binary logarithm of the bytes used; 0: not in the list */
};

struct client_memory_list {
    struct client_memory *heads[CLIENT_MEMORY_CLASSES];
    _Atomic uint64_t filled;      /* bit c is set if class c is not empty */
    struct client_memory *cursor; /* what client_memory_next() returns */
};

/* Notes that the connection now uses so many bytes. 0 removes it from the list. */
void client_memory_set(struct client_memory_list *list, struct client_memory *memory, size_t bytes);
/* Returns a connection of the highest class, or NULL if the list is empty. */
struct client_memory *client_memory_heaviest(struct client_memory_list *list);
/* These two iterate over all connections, in no particular order. Any of them may be removed meanwhile,
 * as a link does with its requests when it closes. One that changes its class may be skipped or repeated. */
struct client_memory *client_memory_first(struct client_memory_list *list);
struct client_memory *client_memory_next(struct client_memory_list *list);
/* Returns the highest class that is not empty, or 0 if the list is empty. Any thread may call it. */
unsigned client_memory_class(struct client_memory_list *list);

#endif
