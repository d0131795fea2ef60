/* client.h - one client: it connects to a node, sends requests, may pause between them, and goes to another
 * node. */
#ifndef CORRAL_CHAOS_CLIENT_H
#define CORRAL_CHAOS_CLIENT_H

#include "tests/chaos/dialect.h"

/* What all clients share. */
struct scene {
    int poll;
    unsigned nodes;     /* at 10.9.0.1, 10.9.0.2 ... */
    unsigned resp_port; /* of each node */
    unsigned memcached_port;
    bool is_ending;    /* no client sends new requests */
    bool is_quiet;     /* no client deletes a group of keys; weather.py says why */
    int64_t next_wake; /* when the next client has to act by itself */
    struct judge *judge;
    void (*note)(const struct operation *operation);
    void (*complain)(const char *what);
};

/* How a client behaves: its keys, the ratio of GET, SET and DEL, how many requests it sends at once, how long
 * it pauses before that, and how many requests it sends to one node. */
struct behaviour {
    const char *name;
    unsigned first_key;
    unsigned keys;
    unsigned favourites; /* it uses only so many of its keys until it goes to another node; 0: all */
    unsigned weights[3];
    unsigned reads_at_once;
    unsigned at_once;
    unsigned think_ms;
    unsigned stay;
    unsigned removals_for_group; /* one in so many DELs is about a group of keys */
    unsigned joint;              /* one in so many requests also names a key of another node; 0: none */
    bool varies; /* it may have any dialect, and each pipeline has its own mix of commands and sizes */
};

extern const struct behaviour ordinary, eager, author, busy, reader, repeater;

struct client;

struct client *client_new(struct scene *scene, const struct behaviour *behaviour, uint64_t seed,
                          unsigned number);
void client_free(struct client **client);

/* Call this when its socket can be read or written. */
void client_ready(struct client *client, uint32_t events);
/* Call this when client_wakes() has been reached. */
void client_wake(struct client *client);

bool client_waits(const struct client *client); /* for a reply */
int64_t client_oldest(
    const struct client *client); /* when its oldest unanswered request began; INT64_MAX: there is none */
int64_t client_wakes(const struct client *client);
uint64_t client_requests(const struct client *client);
const struct behaviour *client_behaviour(const struct client *client);

/* Returns the time in nanoseconds by the clock of all histories. No two calls return the same. */
int64_t moment(void);

#endif
