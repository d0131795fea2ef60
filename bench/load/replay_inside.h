/* replay_inside.h - the state of a replay, shared by its files: replay.c runs rounds, replay_ask.c writes
 * requests, replay_answer.c reads the replies. */
#ifndef CORRAL_BENCH_LOAD_REPLAY_INSIDE_H
#define CORRAL_BENCH_LOAD_REPLAY_INSIDE_H

#include "bench/load/options.h"

enum {
    DIGITS = LOAD_REPLAY_KEY_SIZE_MIN, /* of a hash */
    ROUND_BYTES = 1 << 20,             /* a round ends when its requests have this size */
    INPUT_BYTES = 1 << 16,             /* the input buffer grows if a reply is longer */
    SILENCE_MS = 30000
};

enum verb { GET, SET, DELETE };

struct asked {
    enum verb verb;
    uint64_t key;
    uint32_t value_size;
};

struct counts {
    uint64_t requests, reads, hits, hit_bytes, miss_bytes, writes, fills, deletes, refused, corrupt;
};

struct output {
    char *data;
    size_t len, size;
};

struct replayer {
    const struct load_options *options;
    struct size_table *sizes; /* NULL: use the sizes from the options */
    int fd;
    char *why;
    size_t why_size;
    bool quiet;

    struct asked *asked; /* the requests of this round, at most 2 * pipeline */
    uint32_t asked_count, answered;
    /* after the misses of the last round: values to store, and requests to repeat after that */
    struct asked *fills, *again;
    uint32_t fill_count, again_count;
    /* keys that were missing in this round: a hash table with open addressing, where 0 is a free slot */
    uint64_t *missing;
    uint32_t missing_mask;
    struct output out;

    uint8_t *input;
    size_t input_len, input_size;
    char refusal[160]; /* the first error from the server */

    struct counts counts;
    int64_t start_ns, next_word_ns;
};

/* Stores `what` as the reason of the failure and returns false. */
bool replay_fail(struct replayer *, const char *what);

/* Writes the digits with which a key and its value begin. */
void replay_digits(uint64_t key, char digits[DIGITS]);
/* Returns the size of the value. The size in a trace includes the key. */
uint32_t replay_value_size(const struct replayer *, const struct request *);
/* Adds a request to this round. */
bool replay_ask(struct replayer *, struct asked);

/* Reads all complete replies in the input. */
bool replay_take_input(struct replayer *);

#endif
