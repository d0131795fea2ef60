/* options.h - the command line options of corral-load. */
#ifndef CORRAL_BENCH_LOAD_OPTIONS_H
#define CORRAL_BENCH_LOAD_OPTIONS_H

#include "bench/load/net.h"
#include "bench/load/pick.h"
#include "bench/load/reply.h"
#include "bench/load/request.h"
#include "bench/trace/read.h"

#include <stdint.h>
#include <sys/types.h>

enum load_mode {
    MODE_DRIVE,       /* send requests to the server and measure it */
    MODE_COUNT_ITEMS, /* print how many items the server contains */
    MODE_AWAIT_EMPTY, /* measure how long it takes until the server is empty */
    MODE_REPLAY       /* replay traces */
};

enum { LOAD_REPLAY_KEY_SIZE_MIN = 16 }; /* a replayed key is a hash in hexadecimal */

struct load_options {
    enum load_mode mode;
    struct server_address server;
    enum load_protocol protocol;
    uint32_t connections;
    uint32_t pipeline;
    uint32_t threads;
    double seconds;    /* 0 = no time limit. If `requests` is 0, too, there is nothing to measure */
    uint64_t requests; /* 0 = no limit in number */
    uint32_t keys;
    uint32_t key_size;
    uint32_t value_size;
    enum text_kind values;
    const char *key_prefix;
    uint32_t get_weight; /* ratio of gets to sets */
    uint32_t set_weight;
    bool fills; /* a get that misses is followed by a set */
    uint32_t multiget;
    bool sequential; /* request every key once, in order. Otherwise, pick_kind applies */
    enum pick_kind pick_kind;
    double zipf_exponent;
    struct expiry_wish expiry;
    bool preload;
    /* requests per second, sent without waiting for replies; 0 = send when replies have arrived */
    double rate;
    uint64_t seed;
    int pin;      /* the CPU core, or -1 */
    pid_t pid;    /* process id of the server, or 0 */
    bool freezes; /* the server runs only while it gets requests */
    bool json;
    bool verify;
    double await_seconds;
    double await_from; /* Unix time at which waiting starts; 0 = now */
    /* Only for MODE_REPLAY: */
    char *const *traces;
    unsigned trace_count;
    struct read_options trace_options;
    const char *sizes_from; /* a file, or NULL */
};

/* If an option is wrong, prints an error and exits with 2. With --help, exits with 0. */
void load_options_read(struct load_options *o, int argc, char **argv);

#endif
