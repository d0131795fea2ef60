/* manage_cluster.h - the commands of `corral` that show a cluster, and add or remove nodes. */
#ifndef CORRAL_MANAGE_CLUSTER_H
#define CORRAL_MANAGE_CLUSTER_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* Each function is one command. They return the exit code of the program. */
int do_nodes(struct node *node, const struct args *args);
int do_ring(struct node *node, const struct args *args);
int do_join(struct node *node, const struct args *args);
int do_drain(struct node *node, const struct args *args);
int do_forget(struct node *node, const struct args *args);
int do_voters(struct node *node, const struct args *args);

#endif
