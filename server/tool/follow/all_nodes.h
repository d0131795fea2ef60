/* all_nodes.h - the connections to the nodes of a cluster, or to a single node. */
#ifndef CORRAL_FOLLOW_ALL_NODES_H
#define CORRAL_FOLLOW_ALL_NODES_H

#include <poll.h>

#include "server/tool/follow/limits.h"
#include "server/tool/node.h"

enum { NODES_MAX = 256, NODES_POLLED = NODES_MAX + 2 };
enum { NODES_ID_MAX = LIMIT_NAME_MAX - 9 }; /* a report also has a colon and 8 digits in its BY */

/* Connects to a node, and finds the others. Ends the program with a message if the node does not answer, or
 * if the user has too few rights, or if kept keys would be deleted. Sets the limit at all nodes, also at
 * those that join later. `id` is the name of this command. */
void nodes_open(struct node *node, const struct rule_keys *keys, const struct limit *limit, const char *id);
/* Returns the name of this command. */
const char *nodes_id(void);

/* Sends and receives. Never waits. */
void nodes_turn(void);
/* Writes what to wait for before the next turn, at most NODES_POLLED connections. Returns their number. */
nfds_t nodes_polled(struct pollfd *fds);

/* ---- tickets: see server/tool/follow/README.md ---- */

/* Call this for each new connection to the database. The *source* of the deletes is a hash of `system` and of
 * the rules. A node drops the keys when the source of the reports changes. Forgets the other commands. */
void nodes_set_source(const char *system);
/* Only a command that leads replaces a limit that a node has for other keys. */
void nodes_set_leading(bool leading);

/* Asks all nodes for tickets, and whether their limit is still for the keys of this command. */
void nodes_ask_tickets(void);
/* Returns true if no answer is missing. */
bool nodes_have_tickets(void);
/* From now on, the tickets that have arrived are the ones to return. */
void nodes_keep_tickets(void);

/* Positions in the log. */
struct span_read {
    uint64_t from, to;
};
void nodes_return_tickets(const struct span_read *read);

/* What the nodes know about other commands with the same name. */
struct nodes_others {
    bool answered; /* some node has answered since the start */
    bool known;    /* with a ticket */
    bool none;     /* no node has ever had a report */
    uint64_t to;   /* the last position that another command has reported, or 0 */
    char by[LIMIT_NAME_MAX + 1];
    bool differs;     /* it has another source, so it does not do the work of this command */
    int64_t moved_ms; /* when this position may have changed, at the earliest; 0: never */
};
const struct nodes_others *nodes_others(void);

/* Returns why keys cannot be deleted now, or NULL. */
const char *nodes_trouble(void);

#endif
