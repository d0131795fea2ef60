/* recorded_trace.h - the file that `corral record` writes: a table in CSV, with facts about the server in
 * comments.
 *
 *   # corral record
 *   time_ms,op,key,size,ttl_ms,packed
 *   # server=corral
 *   12,get,user:1,,,
 *   15,set,user:1,406,60000,95
 *
 * The facts come before and after the rows, and later ones replace earlier ones. So the beginning of a file
 * is usable, too. */
#ifndef CORRAL_RECORDED_TRACE_H
#define CORRAL_RECORDED_TRACE_H

#include <stdio.h>

#include "server/traffic/traffic.h"

#define RECORDING_TITLE "# corral record"

enum { RECORDING_NAME_MAX = 32 };

/* A number is 0 and a name is empty if it is unknown. */
struct recording_facts {
    char server[RECORDING_NAME_MAX]; /* corral, redis or memcached */
    char policy[RECORDING_NAME_MAX]; /* maxmemory-policy */
    double nodes, maxmemory;         /* the memory is that of each node */
    double reserved;        /* the part of maxmemory that Corral cannot use for items and their index */
    double fixed, yield;    /* see struct sizing_line */
    double packed;          /* the share of their size that the items in this Corral take */
    double sample;          /* the share of the keys that is in the file */
    double reads_written;   /* if the file has another number of reads, it was cut or filtered */
    double reads;           /* of all keys */
    double hits, misses;    /* as the server has counted them, in the second half of the recording */
    double lost, wholesale; /* see struct traffic_sink */
    double field_reads;     /* likewise */
    double hidden_deletes;  /* deletes that memcached has shown as hits */
    double missed_deletes;  /* those that it has shown as misses */
    double false_reads;     /* other requests that it has shown as reads */
    double origins;         /* the node loads missing keys itself, which MONITOR does not show */
    double unrecorded;      /* servers with the same keys whose reads are missing: replicas, or the master */
    double seconds;
    /* All nodes together, at the end: */
    double keys, evicted; /* evicted: since the server has started */
    double held;          /* the bytes that its items would take in Corral */
    /* The census of random keys: */
    double census_keys,
        census_packed; /* their number, and the share of their size that is left by compression */
    double unused;     /* the share of their bytes whose keys are not in the trace */
    double unused_ttl; /* the seconds until all of these have expired */
};

extern const char *const traffic_op_names[TRAFFIC_OPS];

void recording_write_head(FILE *);
void recording_write_facts(FILE *, const struct recording_facts *);
/* Escapes the key like a URL, so that it is one field, and is not a formula for a spreadsheet. Keys of other
 * databases than 0 end with @ and the number. */
void recording_write_row(FILE *, int64_t time_ms, const struct traffic_event *);
/* Takes the fact from a comment. Returns false if the line contains none. */
bool recording_read_fact(struct recording_facts *, struct slice line);

#endif
