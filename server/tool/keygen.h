/* keygen.h - `corral keygen`: creates keys for cluster-secret-file. */
#ifndef CORRAL_TOOL_KEYGEN_H
#define CORRAL_TOOL_KEYGEN_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

/* Creates a file with a new key, which only its owner can read. Returns false on errors, and errno is the
 * reason. It is EEXIST if the file exists. */
bool keygen_write(const char *path);

/* A command of the tool: see manage_cluster.h. */
int do_keygen(struct node *node, const struct args *args);

#endif
