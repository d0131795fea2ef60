/* draw.h - picks random members for HRANDFIELD, SRANDMEMBER, ZRANDMEMBER and SPOP. */
#ifndef CORRAL_COMMAND_COLLECTION_DRAW_H
#define CORRAL_COMMAND_COLLECTION_DRAW_H

#include "server/core/exec.h"
#include "server/collection/collection.h"

/* Receives a picked member. Returns false to stop. */
typedef bool draw_visitor(void *arg, struct slice member, struct slice value);

/* The image must have at least one member. */
void draw_one(const uint8_t *image, struct slice *member, struct slice *value);

/* Executes HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `with` is the option that asks for values or scores, too.
 */
void draw_members(struct exec *x, const struct request *rq, enum collection_kind kind, const char *with,
                  draw_visitor *reply_pair);

#endif
