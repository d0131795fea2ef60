/* move_notes.h - records where a key is while it moves between nodes (cluster/REPLICATION.md).
 *
 * Notes are like the intent records of a two-phase commit: after a crash, they say how far a move has got.
 * But they are replicated to the standby, and not written to a disk.
 *
 * A node has its own notes, and those of each replica. Any thread may call these functions. The lock of the
 * notes is taken after those of retention.h and joint_keys.h, and before that of the journal. */
#ifndef CORRAL_MOVE_NOTES_H
#define CORRAL_MOVE_NOTES_H

#include "server/core/state.h"

/* The first three are records of the journal, so their numbers must not change. */
enum note_kind {
    NOTE_AWAY,     /* party: the host. number: the stay. local: the generation in struct routes */
    NOTE_GUEST,    /* party: the host. number: the stay. local: the loss count of the host's granule */
    NOTE_ARRIVED,  /* party: node_id_mark() of the donor. number: the move; 0: the note stays to the end */
    NOTE_RETAINED, /* party: the kind of the move. number: 1 if from a replica. local: the steady time */
    NOTE_SHIPPED,  /* a retained item is unconfirmed. party: the recipient's process. number: the move */
    NOTE_KINDS
};

struct note {
    uint64_t party, number;
    uint64_t local; /* is not replicated */
};

/* Returns NULL if memory is short. */
struct notes *notes_new(void);
void notes_free(struct notes **notes);
void notes_clear(struct notes *notes);

/* Takes no lock. `notes` may be NULL. */
size_t notes_count(const struct notes *notes, enum note_kind kind);
/* Returns false if there is no such note. `notes` and `out` may be NULL. */
bool notes_get(struct notes *notes, enum note_kind kind, const struct key *key, struct note *out);
/* Sets a note, or removes it if `note` is NULL. Returns false if memory is short. */
bool notes_set(struct notes *notes, enum note_kind kind, const struct key *key, const struct note *note);

/* Appends the keys for which `wanted` returns true to `names`, in the form of protocol/key_names.h, but at
 * most `most` of them. `wanted` runs under the lock. Returns how many keys there are. */
typedef bool notes_filter(void *arg, uint8_t db, struct slice name, const struct note *note);
size_t notes_select(struct notes *notes, enum note_kind kind, notes_filter *wanted, void *arg, size_t most,
                    struct out *names);

/* Like notes_set() for the node's own notes, and also calls journal_note(). So the caller has to call
 * journal_end_notes(). */
bool notes_record(struct server *server, struct store_local *local, enum note_kind kind,
                  const struct key *key, const struct note *note, bool is_fence);
/* Removes the notes that `wanted` selects, and records this. */
void notes_remove_some(struct server *server, struct store_local *local, enum note_kind kind,
                       notes_filter *wanted, void *arg);
/* Records all notes again, for a new standby. */
void notes_record_all(struct server *server, struct store_local *local);
/* Applies such a record to the notes of a replica. Returns false if it is malformed, or memory is short. */
bool notes_apply(struct notes *notes, struct slice record);

#endif
