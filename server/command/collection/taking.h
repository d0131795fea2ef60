/* taking.h - removes elements from the first of several keys that has any: LMPOP, ZMPOP, BLPOP and others. */
#ifndef CORRAL_COMMAND_COLLECTION_TAKING_H
#define CORRAL_COMMAND_COLLECTION_TAKING_H

#include "server/core/command.h"
#include "server/collection/collection.h"
#include "server/command/collection/elements.h"

/* The form in which the reply contains the removed elements. */
enum taken_as {
    TAKEN_BARE,  /* a single element, without an array around it */
    TAKEN_ARRAY, /* one array, in which each member is followed by its score */
    TAKEN_PAIRS  /* an array for each member and its score */
};

struct taking {
    enum collection_kind kind; /* a list or a sorted set */
    struct key_words keys;
    enum list_end end; /* for a sorted set: LIST_LEFT takes the lowest scores, LIST_RIGHT the highest */
    int64_t count;
    enum taken_as as;
};

/* Reads the arguments from `number` on: the number of keys, the keys, which end, and COUNT n. Returns false,
 * and replies with an error, if an argument is wrong. */
bool read_taking(struct exec *x, const struct request *rq, uint32_t number, struct taking *t);

/* Replies with the key and the removed elements, or with an error. Returns false if all keys are empty. Then
 * no reply was written. */
bool take_first(struct exec *x, const struct request *rq, const struct taking *t);
/* Like take_first(), but moves one element from a list to another. No other client can see the lists in
 * between, because the command has CMD_EXCLUSIVE. */
bool move_element(struct exec *x, const struct request *rq, enum list_end from, enum list_end to);

/* Replies with up to `wanted` elements of an open list or sorted set, removes them and closes it. If the
 * store refuses the change, everything that was written to the reply since `mark` is removed again. Use
 * TAKEN_BARE only if there is an element. */
void take_elements(struct exec *x, struct writing *w, enum list_end end, int64_t wanted, enum taken_as as,
                   size_t mark);
void take_ranked(struct exec *x, struct writing *w, enum list_end end, int64_t wanted, enum taken_as as,
                 size_t mark);

/* Returns the type of the collection that a key holds, or 0 if it holds no collection. */
enum collection_kind kind_at(struct exec *x, const struct key *key);

#endif
