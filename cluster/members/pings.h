/* pings.h - what the answers to quick pings say about the network path to one member
 *
 * A busy node answers each ping, a frozen one answers all of them later, and a cut loses them in one piece.
 * Only a lossy path leaves several gaps between the answers. */
#ifndef CORRAL_PINGS_H
#define CORRAL_PINGS_H

#include <stdint.h>

/* This bit of a sequence number tells pings from probes. */
#define PINGS_BIT (UINT32_C(1) << 31)

struct ping_report {
    int64_t unanswered_ms; /* for how long no ping was answered */
    int64_t round_trip_ms; /* of the last answer; 0: later pings have been quick */
    bool is_lossy;
};

struct pings {
    /* When the first ping without an answer was sent (0: there is none), and the last ping. */
    int64_t unanswered_us, sent_us;
    uint64_t answered, missing; /* bit 0 is the last ping */
    uint16_t count, round_trip_ms;
};

/* Returns the sequence number of the next ping. After `break_us` without pings, the silence begins again. */
uint32_t pings_next(struct pings *, int64_t now_us, int64_t break_us);
/* The member has answered a ping or a probe. */
void pings_answered(struct pings *, uint32_t seq, int64_t now_us);
struct ping_report pings_report(const struct pings *, int64_t now_us);

#endif
