/* advise_judge.h - estimates the misses of each size from the second half of the reads, checks them against
 * the nodes, and chooses a size. */
#ifndef CORRAL_ADVISE_JUDGE_H
#define CORRAL_ADVISE_JUDGE_H

#include "server/tool/advise/advise_watch.h"

enum advise_verdict {
    ADVISE_IDLE,
    ADVISE_FEW_READS,
    ADVISE_NODES_FILLING,
    ADVISE_MODEL_COLD, /* half or twice the memory is in doubt */
    ADVISE_MISMATCH,
    ADVISE_READY
};

struct advise_estimate {
    double misses;      /* a share of the reads */
    double uncertainty; /* so much of it might go away with more time. 0 if this is too little to matter */
};

struct advise_row {
    bool is_possible; /* each node has room for itself, its kept keys and some others */
    struct advise_estimate usual, best;
    unsigned best_policy;
};

struct advise_judgement {
    enum advise_verdict verdict;
    double seconds, seconds_more; /* watched, and probably still needed */
    double counted, of_fields;    /* the miss ratio of the nodes, and the part of it that is missing fields */
    double reads_per_s;
    struct advise_row rows[ADVISE_SIZES];
    unsigned chosen;
};

struct advise_judgement advise_judge(const struct advise_watch *);

#endif
