/* stream_payload.h - reads and writes streams in the format of redis 5 and later.
 *
 *     packs: first ID, listpack (count, removed, names of fields, 0, entries) | length, last ID, ... |
 *     groups: name, last ID, pending entries, consumers: name, times, IDs of their pending entries
 *
 * Since redis 8.6, the settings and ids of XADD IDMP follow. They are skipped, because Corral does not have
 * this option. Since redis 8.8, each group also has a list of the pending entries that XNACK has released.
 * Corral writes the format of redis 7.0, in which they belong to a consumer without a name. */
#ifndef CORRAL_COMMAND_STREAM_PAYLOAD_H
#define CORRAL_COMMAND_STREAM_PAYLOAD_H

#include "server/command/dump/payload.h"
#include "server/command/stream/streams.h"

/* Writes everything between the type PAYLOAD_STREAM and the version. */
void stream_payload_put(struct out *to, const uint8_t *image);
/* The same for a stream that never had entries, but has the groups and consumers of `image`, and those of
 * their pending entries for which `wants` returns true. */
typedef bool pending_filter(const uint8_t *image, const struct stream_group *g,
                            const struct stream_pending *row);
void stream_payload_put_groups(struct out *to, const uint8_t *image, pending_filter *wants);

/* stream_payload_is() returns true if a payload contains a stream. stream_payload_read() reads the stream
 * into `w`, after writing_begin(). It returns false if the payload is broken, or if there is no memory. Then
 * w->status says why. */
static inline bool stream_payload_is(struct slice payload)
{
    int type = payload_type(payload);

    return type == PAYLOAD_STREAM_5 || type == PAYLOAD_STREAM || type == PAYLOAD_STREAM_7_2 ||
           type == PAYLOAD_STREAM_8_6 || type == PAYLOAD_STREAM_8_8;
}
bool stream_payload_read(struct slice payload, struct writing *w);

#endif
