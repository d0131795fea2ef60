/* stream_consumer.h - opens a consumer of a stream's group, to give entries to it.
 *
 * The stream notes which entries a consumer has got. For this, the image may have to grow and move. These
 * functions then find the group and the consumer again. */
#ifndef CORRAL_STREAM_CONSUMER_H
#define CORRAL_STREAM_CONSUMER_H

#include "server/command/stream/streams.h"

struct group_member {
    struct writing *w;
    struct slice group_name, consumer_name;
    struct stream_group *group;
    struct stream_consumer *consumer;
    bool is_new; /* the consumer was created by this request */
    /* After member_close(): the changes are stored. If the store has refused an entry, this is only true for
     * a large stream, which keeps the entries before that one. */
    bool is_stored;
    bool has_read;   /* member_note_read() was called */
    uint64_t serial; /* for the next entry of member_release() */
};

/* Finds the consumer or creates it, and updates the time of its last request. Returns false if the group does
 * not exist, or if there is no memory. Then nothing is open, and no reply was written. */
bool member_open(struct exec *x, const struct key *key, struct slice group, struct slice consumer,
                 struct writing *w, struct group_member *m);
/* Like member_open(), but for a stream that is already open. */
bool member_join(struct group_member *m, struct writing *w, struct slice group, struct slice consumer);
/* Notes that the entry is pending for the consumer, and was delivered for the first time now. Returns false
 * if there is no memory. */
bool member_give(struct group_member *m, struct stream_id id);
/* Like member_give(), for an entry that is delivered again. */
bool member_take_over(struct group_member *m, struct stream_id id, uint64_t delivered, uint64_t times);
/* Like member_join(), for member_release(). Clients do not get to see a new consumer. */
bool member_join_nobody(struct group_member *m, struct writing *w, struct slice group);
/* Notes that the entry is pending, but that no consumer has it. It is claimed after those that were released
 * earlier. Returns false if there is no memory. */
bool member_release(struct group_member *m, struct stream_id id, uint64_t times);
/* Notes that the group has read up to this entry. The entry must be the next one after the last entry of the
 * group. */
void member_note_read(struct group_member *m, struct stream_id id);
enum store_status member_close(struct group_member *m);

/* Finds a group in an image that is only read. Returns NULL if there is no such group. */
const struct stream_group *stream_group_look(const uint8_t *image, struct slice name);
/* Returns how many entries were added up to this ID since the stream was created. Returns STREAM_READ_UNKNOWN
 * if some of them may have been removed. */
uint64_t stream_added_up_to(const uint8_t *image, struct stream_id id);
/* Returns how many entries the group has not read yet, or STREAM_READ_UNKNOWN. */
uint64_t stream_group_lag(const uint8_t *image, const struct stream_group *group);

#endif
