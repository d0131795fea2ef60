/* twins.h - sends the same random requests to a new Corral node and to a new redis-server. Every byte of the
 * replies must be the same.
 *
 * The seeds are fixed, so a failure can be repeated. It prints the requests of its batch.
 *
 * CORRAL_BIN    directory of corrald              bin
 * REDIS_SERVER  the program to compare with       redis-server */
#ifndef CORRAL_TESTS_TWINS_H
#define CORRAL_TESTS_TWINS_H

#include <stddef.h>
#include <stdint.h>

#include "tests/unit/support/long.h"

/* A setup function for cmocka_run_group_tests(). */
int start_both(void **state);
int stop_both(void **state);
/* Skips the test if one of the two servers is missing. */
void skip_alone(void);

/* ---- later versions of Redis ---- */

bool redis_is_before(const char *version);
/* Sends an inline request, with its CR LF, only to Redis, and ignores the reply. */
void tell_redis(const char *request);
/* If this is set, it gets each short string, error and number that Redis returns, without the byte of the
 * type. It returns what Redis 7.0 would have sent instead, or NULL if that is the same. */
extern const char *(*as_in_redis_7_0)(const char *text);

/* ---- random numbers ---- */

extern uint64_t rng; /* the seed; not 0 */
uint32_t roll(uint32_t n);
bool one_in(uint32_t n);

/* ---- a request: add its words, and then call send_request() ---- */

void word(const void *data, size_t len);
void text(const char *s);
void number(int64_t n);
#define ONE_OF(...)                                                                                          \
    do {                                                                                                     \
        static const char *const choices[] = {__VA_ARGS__};                                                  \
        text(choices[roll(sizeof choices / sizeof *choices)]);                                               \
    } while (0)

void send_request(void);

/* ---- sending ---- */

extern unsigned speaker; /* which of two clients sends the requests: 0 or 1 */
/* Sets the protocol, and deletes all keys. Then there is one key, "string", with the value "x". */
void reset_servers(bool resp3);
/* Sends the collected requests to both servers, compares the replies, and forgets the requests. */
void compare(unsigned round);
/* Does so with `batches` times `size` requests, each of which make_request() sends. */
void compare_batches(unsigned round, unsigned batches, unsigned size, void (*make_request)(void));

#endif
