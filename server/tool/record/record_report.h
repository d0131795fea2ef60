/* record_report.h - sums up a recording: the facts for the trace, and the texts for the operator. */
#ifndef CORRAL_TOOL_RECORD_REPORT_H
#define CORRAL_TOOL_RECORD_REPORT_H

#include "server/tool/record/record_stream.h"

struct recorder {
    struct record_setup setup;
    const char *name, *path; /* of the server and of the trace */
    double seconds, sample;
    bool hashes_keys, packs;
    struct record_stream *streams; /* one for each node */
    size_t count;
    struct record_clock clock;
    unsigned unrecorded; /* see struct recording_facts */
};

/* Call this only while the threads of the probes do not run. */
struct recording_facts record_report_facts(const struct recorder *);

void record_report_start(const struct recorder *);
void record_report_progress(const struct recorder *, double seconds);
/* Takes a moment, because it also measures the server without the recorder. */
void record_report_end(const struct recorder *, const struct recording_facts *, double seconds);

#endif
