/* breaker.h - the circuit breaker: stops sending requests to an origin that keeps failing.
 * closed     All requests are sent. The breaker opens after `failures` failures in a row.
 * open       No request is sent for open_ms. This time doubles each time the breaker opens again
 *            without a success in between, but at most BREAKER_DOUBLINGS times.
 * half-open  Only one request at a time is sent. If it succeeds, the breaker closes. If it fails,
 *            the breaker opens again.
 * If the origin itself asks for a pause, the breaker also opens, after a single failure and for as long as
 * the origin wants. The caller passes the time. Only one thread may use a breaker. */
#ifndef CORRAL_ORIGIN_BREAKER_H
#define CORRAL_ORIGIN_BREAKER_H

#include <stdint.h>

enum breaker_state { BREAKER_CLOSED, BREAKER_OPEN, BREAKER_HALF_OPEN };
enum { BREAKER_DOUBLINGS = 4 };

struct breaker {
    enum breaker_state state;
    bool told;         /* open: because the origin has asked for a pause */
    bool probing;      /* half-open: the single request is running */
    unsigned in_a_row; /* number of failures in a row */
    unsigned opened;   /* how often it has opened without a success in between */
    int64_t until_ms;  /* open: when it becomes half-open */
    uint64_t openings; /* how often it has opened since the start */
};

/* Returns true if a request may be sent now. If so, the caller must report how it ended, with one of the
 * functions below. */
bool breaker_asks(struct breaker *b, int64_t now_ms);
/* Returns the same, but changes nothing. Use it if you do not want to send a request now. */
bool breaker_would_ask(const struct breaker *b, int64_t now_ms);
void breaker_succeeded(struct breaker *b);
void breaker_failed(struct breaker *b, int64_t now_ms, unsigned failures, int64_t open_ms);
/* The origin has asked for a pause until this time. The breaker stays open at least so long. */
void breaker_told(struct breaker *b, int64_t until_ms);
/* The request was cancelled, so its end says nothing about the origin. */
void breaker_forgotten(struct breaker *b);
const char *breaker_name(enum breaker_state state);

#endif
