/* record_file.h - writes the trace of `corral record`. Any thread may call these functions. */
#ifndef CORRAL_TOOL_RECORD_FILE_H
#define CORRAL_TOOL_RECORD_FILE_H

#include "server/traffic/recorded_trace.h"

struct record_counts {
    uint64_t reads, writes, deletes; /* in the file */
    uint64_t reads_of_all_keys;      /* also of those that are not in the sample */
};

struct record_file;

/* Never overwrites a file. `sample` is the share of the keys to keep. With `packs`, writes get their packed
 * size. Prints an error and returns NULL if the file cannot be created. */
struct record_file *record_file_create(const char *path, double sample, bool hashes_keys, bool packs);
/* Writes the facts, and everything that is buffered. Returns 0, or the errno of the first write that failed.
 * `facts` may be NULL. */
int record_file_flush(struct record_file *, const struct recording_facts *facts);
void record_file_close(struct record_file **);

/* Writes a row, if the key is in the sample. Returns true if the size of the key is not known yet. The caller
 * then calls record_file_await(), if it can look the key up. */
bool record_file_add(struct record_file *, int64_t time_ms, const struct traffic_event *);
void record_file_await(struct record_file *, unsigned db, struct slice key);
/* Returns false if a write has told the size since record_file_await(). */
bool record_file_awaits(struct record_file *, unsigned db, struct slice key);

enum key_use { KEY_NOT_SAMPLED, KEY_UNUSED, KEY_USED };
/* Writes a row behind all others, if the trace has the key. */
enum key_use record_file_add_census(struct record_file *, const struct traffic_event *);

struct record_counts record_file_counts(struct record_file *);

#endif
