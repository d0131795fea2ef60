/* history_id.h - the number that tells a second cluster from the first, like the replication ID of Redis
 *
 * A cluster gets a new *history* when it begins, and when its voters are declared lost. Each node keeps it in
 * its state file, and sends it with its adverts. From the highest bit on, the number has:
 *
 *   time:32   when the last of its founders was started, so that later histories have higher numbers
 *   seeds:16  a hash of the first seeds
 *   zero:3    see voter_message.h
 *   nodes:12  a hash of the founders
 *   flag:1    HISTORY_VOTES_WITHOUT_FILES */
#ifndef CORRAL_HISTORY_ID_H
#define CORRAL_HISTORY_ID_H

#include <stdint.h>

enum {
    HISTORY_UNTOLD = 0,  /* in the adverts and state files of 0.4.0 */
    HISTORY_NONE = 2,    /* the node does not know yet whether its cluster exists */
    HISTORY_UNNAMED = 4, /* that of all clusters that have begun with 0.4.0 or earlier */
    /* The seeds cannot name the voters, so even nodes without a state file vote by their ids. */
    HISTORY_VOTES_WITHOUT_FILES = 1
};

static inline uint64_t history_new(uint64_t time, uint64_t seeds, uint64_t nodes)
{
    return time << 32 | (seeds >> 48) << 16 | (nodes & 0x1ffe);
}

static inline uint64_t history_time(uint64_t history)
{
    return history >> 32;
}

static inline uint64_t history_or_unnamed(uint64_t history)
{
    return history == HISTORY_UNTOLD ? HISTORY_UNNAMED : history;
}

static inline bool history_is_known(uint64_t history)
{
    return history >= HISTORY_UNNAMED;
}

static inline bool histories_are_equal(uint64_t a, uint64_t b)
{
    return (a | HISTORY_VOTES_WITHOUT_FILES) == (b | HISTORY_VOTES_WITHOUT_FILES);
}

static inline bool histories_share_seeds(uint64_t a, uint64_t b)
{
    return history_time(a) > 0 && history_time(b) > 0 && (uint16_t)(a >> 16) == (uint16_t)(b >> 16);
}

/* Returns the later history, with the flag of either. */
static inline uint64_t history_later(uint64_t a, uint64_t b)
{
    return (a > b ? a : b) | ((a | b) & HISTORY_VOTES_WITHOUT_FILES);
}

#endif
