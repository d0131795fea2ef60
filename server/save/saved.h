/* saved.h - saves the items and function libraries of a node when it stops, and reads them at its next start.
 *
 * Rules:
 * 1. The file is removed after it was read, and before the first client gets a reply. So if the node is
 *    killed while it reads, nothing is lost, and old values cannot replace newer ones.
 * 2. The file gets its name only when it is complete. A file of another program is neither removed nor
 *    overwritten.
 * 3. A node of a cluster saves only the items that no other node takes, because all nodes stop. It also saves
 *    what the voters need to know at the next start (cluster/voters/leases_keep.c). They decide which items
 *    are still valid.
 * 4. If something cannot be read, its keys are misses.
 * 5. If a node starts while the previous process still writes, it waits. If another process has saved its
 *    items while this node served, that file is removed, because its values may be older.
 * 6. With appendonly, the kept keys and the libraries are not in this file. It is read after the journal's.
 *
 * The file begins with a head. Then follow chunks of wire items (wire_item.h), each with its own checksum.
 * The file can only be read on the same kind of machine. Items that were read since they were written are in
 * separate chunks, which are read last. So if there is less memory than before, the other items are evicted
 * first. */
#ifndef CORRAL_SAVED_H
#define CORRAL_SAVED_H

#include "server/core/libraries.h"
#include "server/core/state.h"

/* With appendonly, this is called after the items were read, and before the file is removed. `has_kept`: they
 * have changed kept keys or libraries. Returns false if the file must stay, because the node will not start.
 */
typedef bool saved_secure(void *arg, bool has_kept);
/* Reads the file and logs the result. Call it before any worker runs. `secure` may be NULL. Otherwise,
 * returns false if the file is still there, so that the node must not start. */
bool saved_read(struct server *server, saved_secure *secure, void *arg);
/* What the file says about the journal's file, which was changed last at `journal_unix_ms`. */
enum saved_journal {
    SAVED_SAYS_NOTHING,
    SAVED_NEEDS_JOURNAL,   /* the kept keys were left out, because they are there */
    SAVED_REPLACES_JOURNAL /* a later process has served without it, for example an older version */
};
enum saved_journal saved_ask_about_journal(struct server *server, int64_t journal_unix_ms);
/* Writes the file. Call it after all workers have ended. A signal to stop ends the writing. Returns false if
 * the items are lost because the file could not be written. */
bool saved_write(struct server *server);

/* ---- which process owns the file ---- */

/* Gets the right to use the file. Waits while a stopping process still writes it. Returns false if a
 * running node uses the file. Also returns true if this cannot be found out, for example because the
 * folder does not exist. */
bool saved_claim(struct server *server);
/* These two tell processes that wait for the file whether this node serves clients. */
void saved_open(struct server *server);
void saved_close(struct server *server);
void saved_release(struct server *server);
/* Worker 0 calls this regularly, because another process may have released the file. */
void saved_tick(struct server *server, instant steady);
/* Removes a file that this node must not use any more. Returns false if there is no file, or if it belongs
 * to another program. */
bool saved_discard(const char *path);

/* ---- the file ---- */

/* The last byte is the version. That of a cluster is different, because older versions would use the items
 * without asking the voters. */
#define SAVED_MAGIC         "corral\x1a\x01"
#define SAVED_MAGIC_CLUSTER "corral\x1a\x02"
enum { SAVED_MAGIC_OURS = 7 };

struct saved_head {
    char magic[8];
    uint64_t hash;  /* of all that follows */
    uint64_t bytes; /* size of the file */
    uint64_t items;
    /* The expiry times of the items are relative to this moment: in Unix time, and since the machine was
     * started. */
    int64_t unix_ms, up_ms;
    char boot[MACHINE_BOOT_ID + 4]; /* the id of this start of the machine */
    int64_t flush_ms;               /* database 0 is to be flushed after this time; 0: never */
};
struct saved_chunk {
    uint64_t hash; /* of the bytes in this chunk */
    uint64_t bytes;
    uint32_t items;
    uint32_t kind; /* enum saved_kind */
};
/* In the order in which they are read. SAVED_CLUSTER is struct cluster_kept. It is the first chunk of the
 * file if the node was in a cluster, and is read before all others. In the same place, the empty chunk
 * SAVED_JOURNAL stands for SAVED_NEEDS_JOURNAL. */
enum saved_kind {
    SAVED_UNUSED,
    SAVED_USED,
    SAVED_LIBRARIES,
    SAVED_REPORTS,
    SAVED_KINDS,
    SAVED_CLUSTER = 16,
    SAVED_JOURNAL
};

/* Writes the current time to the head, by both clocks. */
void saved_look_at_clock(struct saved_head *head);
/* Estimates how long no process was running, from the times in the file and the present ones. If the machine
 * was started in between, its clock may be behind. Then the items with a time to live may stay for longer. */
int64_t saved_away_ms(const struct saved_head *then, const struct saved_head *now);
/* Write and read a chunk of libraries. Read only chunks with a correct checksum. */
void saved_put_libraries(struct server *server, struct out *out);
void saved_take_libraries(struct server *server, struct slice from);
/* Removes the next library from such bytes, and pins it. Returns NULL if there is none, or no memory. */
struct library *saved_next_library(struct slice *from);
/* Returns the hash of the head, without `magic` and `hash`. */
uint64_t saved_head_hash(const struct saved_head *head);

#endif
