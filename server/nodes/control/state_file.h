/* state_file.h - the file from which a restarted node knows its id and the addresses of other nodes.
 *
 *   # corrald keeps this file. ...
 *   id 40 hex digits
 *   boots 1763754000
 *   votes 1763754000
 *   peer 10.0.0.1:7946
 *   seed 10.0.0.1:7946
 *   secret 208 hex digits
 *
 * The lines about voters are described in state_voters.h. The new content is written to another file, which
 * then replaces the old one. So there is always a complete file. A separate thread writes it, because a slow
 * disk may need seconds, and the node has to answer probes in the meantime.
 *
 * A full disk has no room for the other file. But the voters can only change while they write their state
 * files, and they must change when such a machine is replaced. So the thread keeps a spare file, PATH.spare.
 * If the usual way fails, it overwrites the spare file, and then the two files exchange their names. */
#ifndef CORRAL_STATE_FILE_H
#define CORRAL_STATE_FILE_H

#include "cluster/address.h"
#include "cluster/cluster.h"
#include "cluster/node_id.h"
#include "cluster/voters/paxos.h"
#include "protocol/bytes.h"
#include "server/nodes/control/secrets.h"
#include "server/options/announce.h"

enum {
    STATE_PEERS_MAX = 32,
    STATE_SEED_MAX = 240 /* a longer name has no place in a line */
};

struct state {
    struct node_id id;
    uint64_t boots;
    /* The last start that has synced the vote file; 0: that file is void. Versions without vote files drop
     * this line, so the votes from before their run do not count. */
    uint64_t votes;
    struct address peers[STATE_PEERS_MAX];
    size_t peer_count;
    /* The seeds that named the first voters, until the voters have a record. See seeds_choose_voters(). */
    char seeds[VOTER_SET_MAX][SEED_TEXT_MAX];
    size_t seed_count;
    char secret[SECRETS_TEXT_MAX]; /* see secrets_print() */
    struct voters_memory voters;
    uint64_t save; /* not in the file: the number of the last change of `voters` */
};

enum state_verdict {
    STATE_READ,
    STATE_NONE, /* the file does not exist */
    STATE_WRONG /* the file is damaged or cannot be read; `err` says why */
};
enum state_verdict state_read(const char *path, struct state *state, char *err, size_t err_len);
/* Returns false on errors; `err` then says why, and the file has not changed. */
bool state_write(const char *path, const struct state *state, char *err, size_t err_len);

struct state_writer;
/* Starts the thread. Returns NULL if this fails. After each attempt to write, the thread adds 1 to the
 * eventfd `done`. */
struct state_writer *state_writer_new(const char *path, int done);
struct state_written {
    uint64_t save;          /* of the last state that was written */
    enum cluster_disk disk; /* how the last attempt has ended */
    char why[96];           /* why the disk is full or fails */
};
struct state_written state_writer_report(struct state_writer *writer);
/* Waits until the last state was written, or writing it has failed, but at most until this time of
 * clock_ticks_ms(). */
void state_writer_free(struct state_writer **writer, int64_t deadline_ms);
/* Copies the state. If several states wait, only the last one is written. Of several failures in a row,
 * only the first is logged. */
void state_writer_give(struct state_writer *writer, const struct state *state);

/* Returns false if the text is not exactly 40 hex digits. */
bool node_id_from_text(struct slice text, struct node_id *id);

#endif
