/* node_texts.h - gets and reads the reply to NODES, which has a text with the figures of each node.
 * command/operator/node_stats.c describes the format. The first text is that of the node that was asked. */
#ifndef CORRAL_TOOL_NODE_TEXTS_H
#define CORRAL_TOOL_NODE_TEXTS_H

#include "server/tool/node.h"

/* NODES waits for a busy node, so this gives up after two seconds and returns NULL. The connection may then
 * be unusable. The caller frees the reply. */
redisReply *node_texts_ask(struct node *node);

/* Read a word such as keys=12 from a node's text. If there is none, they return false and "", or 0. */
bool node_text_word(const char *text, const char *name, char value[VALUE_MAX]);
double node_text_number(const char *text, const char *name);

/* Prints each advice of node `i` that no earlier node gives, on a line that begins with `prefix`. */
void node_texts_print_advice(const redisReply *nodes, size_t i, const char *prefix);

#endif
