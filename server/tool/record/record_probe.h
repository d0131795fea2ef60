/* record_probe.h - a second connection to a node that is recorded, with its own thread.
 *
 * 1. The server buffers what the recorder has not read yet. redis has no limit for this, and evicts keys to
 *    make room. So the thread checks the buffer, and closes the stream if it grows. This also works if the
 *    main thread waits for the disk.
 * 2. MONITOR shows no replies, so keys that are only read have no size and no TTL. The thread looks each of
 *    them up once, at a limited rate, with commands that do not read the value.
 * 3. It notes the server's figures, and the slots that a node of a Corral cluster serves. */
#ifndef CORRAL_TOOL_RECORD_PROBE_H
#define CORRAL_TOOL_RECORD_PROBE_H

#include "server/tool/record/record_figures.h"
#include "server/tool/record/record_file.h"

enum record_server { RECORD_CORRAL, RECORD_REDIS, RECORD_MEMCACHED };
enum { RECORD_LOOKUPS_PER_S = 2000 };

/* The lookups appear in MONITOR, too. The recorder recognises its own by this spelling. */
#define RECORD_OWN_PTTL "pTtL"

/* What all nodes of a recording share. */
struct record_setup {
    enum record_server server;
    bool forwards; /* a Corral cluster */
    bool looks_up;
    int64_t start_ms; /* clock_ticks_ms() */
    struct record_file *file;
};

/* Returns the size of a key and its value, from the reply to MEMORY USAGE. */
uint64_t record_size_of_usage(enum record_server, long long usage, size_t key_len);

struct record_probe;

/* Connects, and asks for the first figures. Returns NULL if this fails, and sets `why`. */
struct record_probe *record_probe_new(const struct record_setup *, struct node node, char why[VALUE_MAX]);
/* Starts the thread. `client_id` is that of the stream, or 0 if it is unknown. */
void record_probe_start(struct record_probe *, int stream_fd, long long client_id);
/* Ends the thread, and asks for the last figures. */
void record_probe_stop(struct record_probe *);
void record_probe_free(struct record_probe **);

void record_probe_look_up(struct record_probe *, unsigned db, struct slice key);
bool record_probe_serves(struct record_probe *, struct slice key);
/* Returns why the thread has closed the stream, or NULL. */
const char *record_probe_failure(struct record_probe *);

/* Use these only while the thread does not run. */
struct record_probe_result {
    struct record_history history;
    uint64_t lookups;
    double backlog_max;              /* the most bytes that the server has buffered for the recorder */
    char lookups_refused[VALUE_MAX]; /* the server's error, or empty */
};
const struct record_probe_result *record_probe_result(const struct record_probe *);
struct node *record_probe_node(struct record_probe *);
bool record_probe_figures(struct record_probe *, struct record_figures *);
bool record_probe_packs(struct record_probe *); /* false if the option pack is off */

#endif
