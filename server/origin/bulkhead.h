/* bulkhead.h - limits how many requests run at the same time. The others wait in a queue.
 * There are two queues: one for requests for which a client waits, and one for patient requests
 * (write-behind). If both contain requests, they take turns, so that many writes do not delay the readers. */
#ifndef CORRAL_ORIGIN_BULKHEAD_H
#define CORRAL_ORIGIN_BULKHEAD_H

#include <stddef.h>

/* Embed it in the struct that waits. */
struct in_line {
    struct in_line *next, *prev;
    struct bulkhead_queue *line; /* NULL: it does not wait */
};

struct bulkhead_queue {
    struct in_line *first, *last;
    unsigned waiting;
};

struct bulkhead {
    unsigned inside, max;
    struct bulkhead_queue line, patient;
    bool patient_next;
};

void bulkhead_queue(struct bulkhead *b, struct in_line *one, bool patient);
/* Removes a request from its queue, if it waits. */
void bulkhead_leave_line(struct in_line *one);
/* Takes the first request from a queue and lets it run. If `patient` is false, only looks at the queue of
 * clients. Returns NULL if no request waits, or if the maximum number is running. */
struct in_line *bulkhead_next(struct bulkhead *b, bool patient);
/* One of the running requests has ended. */
void bulkhead_done(struct bulkhead *b);

#endif
