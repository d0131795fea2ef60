/* party.h - the simulated clients and writers, and the state that they share; for run.c, client.c and
 * writer.c.
 *
 * A party is a client or a writer. It does one thing at a time. Then it waits for a reply or for its alarm:
 *
 *   RESTING --alarm--> ASKING --reply--> RESTING, PAUSED, FETCHING or ASKING again
 *   PAUSED --alarm--> ASKING      FETCHING --alarm--> ASKING (stores the value)
 *   DYING --alarm--> a new connection, RESTING */
#ifndef CORRAL_BENCH_LOAD_HERD_PARTY_H
#define CORRAL_BENCH_LOAD_HERD_PARTY_H

#include "bench/herd/link.h"
#include "bench/herd/run.h"
#include "bench/load/pick.h"
#include "server/base/timers.h"

static const int64_t MS_NS = 1000000;
static const int64_t SECOND_NS = 1000000000;
static const int64_t STALL_NS = 30 * SECOND_NS; /* if there is no reply for this time, there will be none */

enum doing { RESTING, ASKING, FETCHING, DYING, PAUSED, RETIRED };

struct party {
    /* must be the first field, so that a pointer to the alarm is a pointer to the party */
    struct timer alarm;
    struct herd_link link;
    bool writes;
    enum doing doing;
    enum herd_driver driver;
    uint32_t index; /* its number among the clients or among the writers */
    uint64_t rng;
    uint32_t key;
    uint8_t key_text[LOAD_KEY_SIZE_MAX];
    /* only for a client: */
    struct herd_read read;
    struct herd_fetch fetch;
    uint64_t reads;
    uint64_t floor;
    int64_t started_ns;
    int64_t asked_ns;
    bool fetched;
    bool judged;
    bool filled; /* struct herd_truth knows that the value was stored */
    /* only for a writer: */
    uint64_t version;
    double next_ns;
};

struct run {
    const struct herd_options *o;
    struct herd_finding *f;
    struct herd_truth *truth;
    struct load_data *names; /* the names of the keys */
    struct pick_table *picks;
    struct party *parties; /* the clients, then the writers */
    uint32_t party_count;
    uint32_t active; /* parties that are not RETIRED */
    uint64_t origin_rng;
    uint64_t dying; /* loads that will not end */
    /* Their times are in ns. With ms, a thousand clients would wake up together, as an additional herd. */
    struct timers alarms;
    struct herd_out out;
    uint8_t *value;
    int epoll_fd;
    int timer_fd;
    int64_t now_ns;
    int64_t arrived_ns; /* everything that is processed in this turn had arrived by this time */
    int64_t start_ns;
    int64_t end_ns; /* no reads start after this time */
    char *why;
    size_t why_size;
};

static inline double chance(uint64_t *rng) /* 0 <= x < 1 */
{
    return (double)(rng_roll(rng) >> 11) * 0x1p-53;
}

/* ---- functions for clients and writers ---- */

/* Stores `why` in the run and returns false. */
bool run_fail(struct run *, const char *why);
/* Counts an error, and keeps the text of the first one. */
void run_note_error(struct run *, struct slice words);
void party_choose_key(struct run *, struct party *, uint32_t key);
struct slice party_key(const struct run *, const struct party *);
struct slice party_value(struct run *, const struct party *, uint64_t version);
/* Sets the alarm. At this time, the party starts `doing`, unless a reply arrives before. */
void party_wake_at(struct run *, struct party *, enum doing doing, int64_t due_ns);
void party_retire(struct run *, struct party *);
/* Tells epoll which events to wait for. */
bool party_watch(struct run *, struct party *, int operation, bool writable);
bool party_connect(struct run *, struct party *);

/* ---- a client: each function does the next step, and returns false if the run must end ---- */

bool client_begin_read(struct run *, struct party *);
bool client_take_step(struct run *, struct party *, enum herd_step step);
bool client_ask_again(struct run *, struct party *);
bool client_end_fetch(struct run *, struct party *);
/* The client dies while it loads a value. */
bool client_die(struct run *, struct party *);
/* The read ends without a value. */
bool client_give_up(struct run *, struct party *, struct slice words, bool reconnects);

/* ---- a writer ---- */

void writer_schedule(struct run *, struct party *);
bool writer_begin(struct run *, struct party *);
bool writer_end(struct run *, struct party *, const struct herd_reply *reply);

#endif
