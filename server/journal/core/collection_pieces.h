/* collection_pieces.h - describes a large collection in many short records, while clients change it.
 *
 * Pinning the collection instead would make its next change copy all of it. The reader first gets a nearly
 * empty collection, and then *pieces*: ordinary steps (steps.h) that add some members. So it needs to know
 * nothing about pieces. In between, it gets the steps of the clients, as far as they concern its part:
 *
 *   hash, set, sorted set   The pieces follow a scan. The reader gets all steps, because these do not depend
 *                           on other members.
 *   list                    The reader has the first elements, and gets the steps for these.
 *   stream                  The same for the entries. The groups and consumers follow in one piece, and
 *                           then the pending entries, in the order of groups and IDs.
 *
 * An empty collection would be deleted. So until the last piece, the reader's copy has a *placeholder*: one
 * more member, or one more element at the front.
 *
 * The caller must keep the collection from changing during each call. */
#ifndef CORRAL_COLLECTION_PIECES_H
#define CORRAL_COLLECTION_PIECES_H

#include "server/collection/stream_group.h"
#include "server/core/out.h"

struct pieces {
    enum collection_kind kind;
    bool must_restart;   /* a change could not be described, so call pieces_begin() again */
    uint64_t scan, seed; /* members: the cursor, and the seed for which it is valid */
    uint32_t sent;       /* list: the elements that the reader has */
    uint32_t unsent;     /* stream: the entries that it lacks */
    bool has_entries;    /* stream: it has all of them, and all groups */
    struct out group;    /* stream: it has the pending entries of the groups before this one */
    bool has_id;         /* stream: it has the entries, or this group's pending ones, up to `id` */
    struct stream_id id;
};

/* Returns false if a large image is better recorded as a whole. */
bool pieces_suit(struct slice image);
/* Writes the reader's first image to `run`, and returns its length. `pieces` is zero or was used before. */
size_t pieces_begin(struct pieces *pieces, struct slice image, uint8_t run[PACKED_MAX]);
/* Appends about so many bytes of steps. Returns true if the reader has the whole collection with these. */
bool pieces_next(struct pieces *pieces, struct slice image, int64_t now_ms, size_t bytes, struct out *steps);
/* Appends the steps of a change in the form in which the reader needs them. Returns about how many bytes the
 * change has added to the later pieces. */
size_t pieces_filter(struct pieces *pieces, struct slice steps, struct out *filtered);
void pieces_free(struct pieces *pieces);

#endif
