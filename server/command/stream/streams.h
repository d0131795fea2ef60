/* streams.h - what the stream commands share: opening streams, reading IDs, and replying with entries. */
#ifndef CORRAL_COMMAND_STREAMS_H
#define CORRAL_COMMAND_STREAMS_H

#include "server/collection/stream_group.h"
#include "server/command/arguments.h"
#include "server/command/collection/access.h"

/* ---- changing ---- */

/* Opens a stream like writing_open(). If the key does not exist, begins an empty stream. Returns false if it
 * has replied with an error. */
bool stream_open(struct exec *x, const struct key *key, struct writing *w);
static inline bool stream_was_there(const struct writing *w)
{
    return edit_exists(&w->edit);
}
/* Begins an empty stream that belongs to no key yet. Call writing_begin() before. */
void stream_begin(struct writing *w);
/* Makes the image longer. Returns false if this was refused; w->status contains the reason. Afterwards, all
 * pointers into the image are invalid. */
bool stream_grow(struct writing *w, size_t size);
/* Like stream_remove() and stream_pending_remove(), for an open stream. */
bool stream_drop_entry(struct writing *w, struct stream_id id);
bool stream_drop_pending(struct writing *w, struct stream_group *group, struct stream_id id);
/* Stores the changes. `event` is the name of the keyspace event, or NULL if there is none. */
enum store_status stream_close(struct writing *w, const char *event);
/* Sends another keyspace event after stream_close(). */
void stream_tell(struct exec *x, const struct key *key, const char *event);

/* ---- IDs ---- */

/* Reads an ID such as `1526919030474-55`. If the word contains only the milliseconds, `seq` is the second
 * part. Returns false, and replies with an error, if the ID is wrong. */
bool read_stream_id(struct exec *x, struct slice word, uint64_t seq, struct stream_id *id);
/* Like read_stream_id(), but without a reply. */
bool parse_stream_id(struct slice word, uint64_t seq, struct stream_id *id);
/* Reads the ends of a range. `-` and `+` are the first and the last possible ID. With `(` before an ID, the
 * range does not include this ID. */
bool read_stream_range(struct exec *x, struct slice start, struct slice end, struct stream_id range[2]);
bool read_stream_start(struct exec *x, struct slice word, struct stream_id *id);

/* Returns the Unix time in milliseconds. */
uint64_t stream_now(const struct exec *x);

/* ---- replies ---- */

void reply_stream_id(struct exec *x, struct stream_id id);
enum { STREAM_ID_TEXT = 41 };
/* Writes the ID as text, without a NUL. Returns its length. */
size_t stream_id_print(uint8_t text[STREAM_ID_TEXT], struct stream_id id);
/* Replies with the current entry of a walk: its ID, and an array of fields and values. */
void reply_stream_entry(struct exec *x, struct stream_walk *walk);
/* The same, as the first two of `parts` elements. The caller writes the others. */
void reply_stream_entry_of(struct exec *x, struct stream_walk *walk, size_t parts);
/* Replies with an array of up to `most` entries. range[0] is the lower ID, also if `back` is true. */
void reply_stream_range(struct exec *x, const uint8_t *image, const struct stream_id range[2], uint64_t most,
                        bool back);
/* Replies with a single entry, without an array around it. Returns false if there is no such entry. Then no
 * reply was written. */
bool reply_stream_one(struct exec *x, const uint8_t *image, struct stream_id id);

#endif
