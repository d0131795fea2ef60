/* stream_refs.h - KEEPREF, DELREF and ACKED: what happens to a removed entry that groups still need. */
#ifndef CORRAL_STREAM_REFS_H
#define CORRAL_STREAM_REFS_H

#include "server/command/stream/streams.h"

enum stream_refs {
    REFS_UNSAID, /* the same as REFS_KEEP */
    REFS_KEEP,   /* the entry stays in the groups' lists of pending entries, as with XDEL */
    REFS_DROP,   /* it is removed from these lists, too */
    REFS_ACKED,  /* it is only removed if all groups have read and acknowledged it */
};

/* Returns false if the word is none of these options, or if *refs has one already. */
bool stream_refs_read(struct slice word, enum stream_refs *refs);
/* Call this before you remove an entry. Returns false if it has to stay. */
bool stream_refs_let_go(struct writing *w, enum stream_refs refs, struct stream_id id);
/* Returns how many entries were removed. */
uint64_t stream_refs_trim(struct writing *w, enum stream_refs refs, const struct stream_trim *trim);

#endif
