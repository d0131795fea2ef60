/* stream.h - a stream: entries with fields and values, in the order of their IDs, and consumer groups
 * (stream_group.h).
 *
 *   image      head | heap (heap.h): chunks of entries, groups, consumers, pending entries
 *   chunk      first ID, count, ... | field names of its first entry | entries
 *   entry      flags | ms since the first ID | seq | fields, if they differ from those names | values
 *
 * Programs usually write the same fields again and again, so most entries only need their values and a few
 * bytes. A chunk has up to 100 entries or 4 KB, like a node in redis: `MAXLEN ~` removes whole chunks.
 *
 * Small and large streams have the same layout, but only large ones are changed in place. An empty stream
 * still knows its last ID and its groups. The memory of removed chunks is used for new ones. If most of the
 * memory is free, the stream is replaced by a copy that is as short as possible (stream_copy()). */
#ifndef CORRAL_STREAM_H
#define CORRAL_STREAM_H

#include "server/collection/collection.h"
#include "server/collection/element.h"
#include "server/collection/shelf.h"

enum { STREAM_CHUNK_ENTRIES = 100, STREAM_CHUNK_BYTES = 4096 };

struct stream {
    struct collection_head head;
    uint32_t count;
    struct heap heap;
    uint64_t added; /* number of entries that were ever added */
    /* the highest ID of all time, and the highest ID that XDEL has removed */
    uint8_t last[STREAM_ID_BYTES], deleted[STREAM_ID_BYTES];
    struct shelf chunks;
    uint32_t groups, groups_len; /* the first group in the order of names, or 0; and the number of groups */
    /* A piece with the offsets of all groups in the order of names, or 0. Older versions of Corral have
     * padding here, so stream_copy() ignores the value. */
    uint32_t group_index;
};
static_assert(sizeof(struct stream) == 248, "images of other versions have a head of this size");

static inline const struct stream *stream_look(const uint8_t *image)
{
    return (const struct stream *)(const void *)image;
}
static inline struct stream *stream_head(uint8_t *image)
{
    return (struct stream *)(void *)image;
}

/* ---- its length ---- */

/* Writes an empty stream and returns its length, which is at most PACKED_MAX. `image` must be a multiple of
 * 8. */
size_t stream_make(uint8_t *image);
void stream_lengthen(uint8_t *image, size_t size);
/* Returns the length at which there is room for a piece with `bytes` more. Returns 0 if this exceeds the
 * limit. */
size_t stream_wants(const uint8_t *image, size_t bytes);
/* Cuts off all free memory at the end. Returns the new length. */
size_t stream_cut(uint8_t *image);

/* For large streams: these functions work like those in collection.h. */
bool stream_is_small(const uint8_t *image);
size_t stream_pack(uint8_t *run, const uint8_t *image);
size_t stream_could_be(const uint8_t *image);
void stream_shorten(uint8_t *image, size_t size);
void stream_scrub(uint8_t *image); /* also for small ones */
/* Returns true if three quarters of the memory are free, so that a copy is worth the effort. With MAXLEN,
 * half of it is often free for a while, and is used again soon. */
bool stream_is_loose(const uint8_t *image);

/* Copy a stream without its free memory. The bytes may be untrusted, because streams from other nodes are
 * checked by the same code. stream_copy_size() returns the length of the copy, or 0 if the bytes are
 * invalid. `spent` is NULL, or like in collection_arrive_spending(). Only with it can stream_copy() fail. */
size_t stream_copy_size(const uint8_t *from, size_t len);
bool stream_copy(uint8_t *to, size_t size, const uint8_t *from, size_t len, struct spent_pages *spent);

/* ---- entries ---- */

/* Adds an entry at the end. Its ID must be higher than the last one. The words are field, value, field, value
 * ... Returns false if the image has to grow by stream_add_wants() first. */
bool stream_add(uint8_t *image, struct stream_id id, const struct slice *words, uint32_t pairs);
size_t stream_add_wants(const uint8_t *image, const struct slice *words, uint32_t pairs);
/* Returns false if there is no such entry. */
bool stream_remove(uint8_t *image, struct stream_id id);

struct stream_trim {
    bool by_id;  /* remove the entries below `id`. Otherwise, remove the oldest ones until `keep` are left */
    bool chunks; /* remove whole chunks only */
    struct stream_id id;
    uint64_t keep, limit; /* `limit` is the most entries to remove, or 0 for any number */
};
uint64_t stream_trim(uint8_t *image, const struct stream_trim *trim);
/* Like stream_trim(), but removes only the entries for which `may_go` returns true, and none after `last`.
 * `may_go` may remove pending entries. `chunks` has no effect. */
uint64_t stream_trim_some(uint8_t *image, const struct stream_trim *trim, struct stream_id last,
                          bool (*may_go)(void *context, struct stream_id id), void *context);

/* Reads the entries from an ID on, forwards or backwards. All positions are offsets. So if the image was
 * moved to make it longer, only `image` must be set again. */
struct stream_walk {
    const uint8_t *image;
    bool back;
    uint32_t chunk; /* number of the next chunk to read; plus one if the walk goes backwards */
    struct stream_id from;
    uint32_t open; /* offset of the current chunk, or 0 */
    /* in this chunk: offset of the next entry, and how many entries are left */
    uint32_t at, left;
    uint32_t starts[STREAM_CHUNK_ENTRIES]; /* backwards: where the entries begin */
    struct stream_id id;                   /* of the current entry */
    uint32_t pairs;                        /* its pairs that were not read yet */
    uint32_t name, word;                   /* offsets of its next field and its next value */
    bool named;                            /* the entry contains its own field names, between its values */
    uint8_t digits[2][ELEMENT_DIGITS];
};
void stream_walk_begin(struct stream_walk *walk, const uint8_t *image, struct stream_id from, bool back);
/* Moves to the next entry and sets `id` and `pairs`. Returns false at the end. */
bool stream_walk_next(struct stream_walk *walk);
/* Returns the next pair of this entry. The slices are valid until the next call. */
void stream_walk_pair(struct stream_walk *walk, struct slice *field, struct slice *value);

/* The field names that most entries of the current chunk share. All entries that are not `named` have these
 * fields. Code that writes streams in redis's format needs them. If all these entries were removed, the names
 * are returned as empty strings. */
struct stream_names {
    struct stream_id first; /* all entries of the chunk have this ID or a higher one */
    uint32_t left;
    const uint8_t *at; /* NULL: no entry has these names any more */
    uint8_t digits[ELEMENT_DIGITS];
};
void stream_walk_names(const struct stream_walk *walk, struct stream_names *names);
struct slice stream_names_next(struct stream_names *names);

bool stream_has(const uint8_t *image, struct stream_id id);
/* Returns the lowest ID, or the highest one if `back` is set. Returns 0-0 if the stream is empty. */
struct stream_id stream_end_id(const uint8_t *image, bool back);

/* Stops the process if the stream is inconsistent. */
void stream_check(const uint8_t *image);

#endif
