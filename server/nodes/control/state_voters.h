/* state_voters.h - the lines of the state file that a voter needs after a restart
 *
 *   record 3 HASH              the present record of voters
 *   voter now ID ADDRESS       one of its voters: in the new set, the old one (`old`), or both
 *   history NUMBER             see cluster/voters/history_id.h
 *   promised ROUND LEADER      a ballot for the next record, see paxos.h
 *   accepted ROUND LEADER
 *   next 4                     the record that was accepted, followed by its voters
 *   seed-voter HASH 0 ID       the voter that this node has seen at the first of the seeds with this hash
 *
 * Each line is short, because older versions refuse a file with long lines. */
#ifndef CORRAL_STATE_VOTERS_H
#define CORRAL_STATE_VOTERS_H

#include "cluster/voters/paxos.h"

enum {
    STATE_VOTERS_BYTES =
        320 + 2 * VOTERS_MAX * (NODE_ID_TEXT + ADDRESS_TEXT_MAX + 16) + VOTER_SET_MAX * (NODE_ID_TEXT + 40)
};
/* Returns the number of bytes. */
size_t state_print_voters(const struct voters_memory *, char text[STATE_VOTERS_BYTES]);
/* Reads a line that begins with this word. Returns false if it is damaged. Skips unknown words. */
bool state_read_voters(const char *word, const char *value, struct voters_memory *);
/* Returns false if the lines together are no valid state. */
bool state_voters_fit(const struct voters_memory *);

#endif
