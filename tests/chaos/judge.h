/* judge.h - checks, while the clients are running, whether all replies of a cluster can be true.
 *
 * history.py defines what is right: each key is one linearizable register that may become empty at any time,
 * and the requests of one connection take effect in their order.
 * The memory of this judge does not grow with the number of operations, so a run can last as long as you
 * want.
 *
 * All times come from one clock that never returns the same time twice. An operation begins before its
 * request is sent, and ends after its reply has been read. Call judge_ended() in the order of the ends. The
 * requests of one connection begin and end in the order in which they are sent. */
#ifndef CORRAL_CHAOS_JUDGE_H
#define CORRAL_CHAOS_JUDGE_H

#include <stddef.h>
#include <stdint.h>

enum kind { GET, SET, DEL };

/* UNKNOWN: there was no reply, so the operation may take effect at any later time, or never. */
enum outcome { OK, MISS, REFUSED, UNKNOWN };

struct operation {
    int64_t begin;
    int64_t end;
    uint64_t value; /* the number of the value that was written or read. Each value is written once; 0 means
                       none */
    uint32_t connection; /* a number that no other connection has; 0: its order is not checked */
    uint16_t key;
    uint16_t client; /* has one connection at a time */
    uint8_t dialect; /* only for messages, like `node` */
    uint8_t node;
    uint8_t kind;
    uint8_t outcome;
};

/* Gets a message about a fault of one key, with the operations that cannot all have happened. */
typedef void judge_hears(void *context, const char *why, const struct operation *const *operations,
                         size_t count);

struct judge;

struct judge *judge_new(unsigned keys, judge_hears *accuse, void *context);
void judge_free(struct judge **judge);

/* Call this before a SET is sent. */
void judge_began(struct judge *judge, const struct operation *write);
/* Call this when an operation has a reply, or was given up. */
void judge_ended(struct judge *judge, const struct operation *operation);

/* Compares all values of each key that has at least `least` of them, and of some other keys, which are
 * different ones each time. Forgets the values that are over, so a later read of one of them is reported as a
 * fault. All operations that end from now on began at `oldest` or later. */
void judge_compare(struct judge *judge, int64_t oldest, size_t least);

/* Returns how many values are remembered. */
size_t judge_remembers(const struct judge *judge);

#endif
