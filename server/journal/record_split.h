/* record_split.h - finds the records in a frame of a file without applying them, so that a reader can give
 * only some of them to replay_frame(). It does not trust their bytes. */
#ifndef CORRAL_JOURNAL_RECORD_SPLIT_H
#define CORRAL_JOURNAL_RECORD_SPLIT_H

#include "server/journal/core/record.h"
#include "server/journal/replay.h"

struct record {
    enum record_kind kind;
    struct slice bytes;   /* the whole record */
    bool has_key;         /* it concerns a single key */
    struct slice name;    /* of that key */
    bool is_valid_string; /* it stores a string, and applying it would find no damage */
    bool may_be_piece;    /* steps of a collection without its count, as in core/collection_pieces.h */
};

/* Removes the first record from `frame`. REPLAY_OK only means that its end was found. */
enum replay_status record_split(struct slice *frame, struct record *record);

#endif
