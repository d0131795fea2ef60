/* timed.h - the parts of access.c for hashes whose fields have a time to live.
 *
 * Only access.c calls these functions for other commands. */
#ifndef CORRAL_COMMAND_COLLECTION_TIMED_H
#define CORRAL_COMMAND_COLLECTION_TIMED_H

#include "server/command/collection/access.h"

/* Call these after opening a hash whose image contains expiry times. They return false if all its fields have
 * expired. */
bool reading_part(struct reading *r);
bool writing_part(struct writing *w);
/* Removes the key, because all fields have expired. */
void writing_drop_expired(struct writing *w);
/* Call this before the hash is stored. */
void writing_join(struct writing *w);

/* Sends an additional keyspace event, besides the one that belongs to the running command. */
void writing_tell(struct writing *w, const char *event);

/* Removes some expired fields from a hash. store_next_overdue() has returned its key. */
void take_out_overdue(struct exec *x, const struct key *key);

/* These functions are in access.c, and timed.c uses them. */
/* Prepares the value that an edit has found, so that it can be changed. Returns false if all its fields had
 * expired. Then the key was removed. */
bool writing_take(struct writing *w);
/* Call this before writing_take(). If a client still gets a reply from the blob of the collection
 * (long_reply.h), copies the blob, so that the reply does not change. Returns false if there is no memory for
 * the copy. */
bool writing_own(struct writing *w);
/* Change the image, and record no step. They also see fields that have expired. */
enum writing_set writing_put(struct writing *w, struct slice member, struct slice value, double moment);
bool writing_put_moment(struct writing *w, struct slice field, double moment);
bool writing_take_out(struct writing *w, struct slice member);

#endif
