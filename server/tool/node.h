/* node.h - a connection from the tool to a node, over the node's redis port. */
#ifndef CORRAL_TOOL_NODE_H
#define CORRAL_TOOL_NODE_H

#include <hiredis/hiredis.h>

enum {
    VALUE_MAX = 400,
    WRONG_ARGUMENTS = -1, /* returned by a command that cannot use its words */
};

enum node_tls { TLS_AS_TOLD /* as the option --tls says */, TLS_ALWAYS, TLS_NEVER };

struct node {
    const char *host, *path, *password;
    const char *user;  /* NULL: use CORRAL_USER; "": no user */
    const char *label; /* see node_label(); may be NULL */
    int port;
    enum node_tls tls;
    const char *certified; /* the name in the node's certificate, or NULL if it is `host` */
    redisContext *link;
    unsigned own_port; /* the port of this program at the other end of a TCP connection */
};

/* Returns what messages call the node. The text is valid until the next call. */
const char *node_label(const struct node *node);

/* true if the option --tls is set. */
extern bool nodes_have_tls;

/* Both functions print an error and exit if the node does not answer or refuses. The caller frees the
 * reply. */
void open_link(struct node *node);
redisReply *ask(struct node *node, int argc, const char **argv);
/* The same, but also returns a reply that is an error. */
redisReply *ask_openly(struct node *node, int argc, const char **argv);
/* The same, but prints nothing. Returns NULL if the node refuses or does not answer, and then sets `why`. */
redisReply *try_asking(struct node *node, int argc, const char **argv, char why[VALUE_MAX]);
/* The same for a reply that must be an array of strings. */
redisReply *try_asking_for_texts(struct node *node, int argc, const char **argv);
/* For a node that may not run: returns false without an error message. The caller must free node->link in any
 * case. */
bool try_link(struct node *node);

/* ask_info() sends INFO. field() and figure() read a field of its reply. They return "" or 0 if the field
 * does not exist. */
redisReply *ask_info(struct node *node);
void field(const redisReply *info, const char *name, char value[VALUE_MAX]);
double figure(const redisReply *info, const char *name);
/* Reads a numbered field such as follow0. Returns false if it does not exist. */
bool nth_field(const redisReply *info, const char *name, unsigned n, char value[VALUE_MAX]);
/* Returns true if the tool may be at cluster-client-port, where a command concerns only this node. */
bool node_is_at_other_port(const struct node *node, const redisReply *info);
/* Also works if the node hides its cluster from other tools (command/appearance.h). */
bool info_has_cluster(const redisReply *info);
/* Adds up a number of the lines of all databases, which look like "db0:keys=12,expires=3,..." */
double keys_held(const redisReply *info, const char *which);

double percent(double part, double whole);
void human(double bytes, char text[VALUE_MAX]);

#endif
