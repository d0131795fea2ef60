/* node_list.h - the list of the nodes in a cluster, as one of its nodes reports it. */
#ifndef CORRAL_NODE_LIST_H
#define CORRAL_NODE_LIST_H

#include <stddef.h>

#include "server/tool/node.h"

enum { ID_LEN = 40, HOST_LEN = 64, NAME_LEN = 256, LABEL_LEN = HOST_LEN + 16 };

struct listed_member {
    char id[ID_LEN + 1], host[HOST_LEN], flags[64];
    char name[NAME_LEN];   /* cluster-announce-hostname */
    char label[LABEL_LEN]; /* what messages call it */
    int client_port, cluster_port;
    const char *path; /* a Unix socket, which is used instead of the port; NULL: none */
    unsigned slots;
    bool has; /* serves the slot `wanted` of members_ask() */
};

struct listed_members {
    struct listed_member *all;
    size_t len;
};

/* Gets the list from a node. `wanted` is a slot, whose node the caller wants to find. The caller frees
 * `all`. */
struct listed_members members_ask(struct node *node, unsigned wanted);
/* The same, but each label is the node's address for redis clients, as on the status page. */
struct listed_members members_ask_named(struct node *node, unsigned wanted);
/* Like members_ask(), for the text that CLUSTER NODES has returned. Changes the text. */
struct listed_members members_read(char *text, unsigned wanted);
/* Finds a node by its id, by the beginning of its id, or by address:port with any of its ports. If there is
 * no such node, prints an error and returns NULL. */
const struct listed_member *members_find(const struct listed_members *members, const char *name,
                                         const char *password);

/* A node that has stopped or does not answer. */
struct absent_member {
    char id[ID_LEN + 1], label[LABEL_LEN], cluster_address[HOST_LEN];
    char state[16]; /* suspect, dead or left */
};

/* Returns the reply to CORRAL NAMES, which the caller frees, or NULL if the node is too old for it. */
redisReply *names_ask(struct node *node);
/* Reads the nth such node from a reply to INFO. Returns false if there are fewer. `names` may be NULL. */
bool absent_member_read(const redisReply *info, const redisReply *names, unsigned n,
                        struct absent_member *out);

/* Makes a label of `host` and `client_port`, for lack of a better one. */
void member_label_by_port(struct listed_member *member);
bool member_is_asked(const struct listed_member *member);
/* Returns a struct for talking to this node. It is not connected yet. */
struct node member_node(const struct listed_member *member, const char *password);

#endif
