/* record_census.h - looks at some thousand random keys after a recording: their size, TTL and compressed
 * size.
 *
 * A trace shows only the keys that were used, and only the sizes of single writes. The census tells
 * corral-sim what the server really holds. It is paced like the lookups, changes no key, and keeps
 * values only in memory. */
#ifndef CORRAL_TOOL_RECORD_CENSUS_H
#define CORRAL_TOOL_RECORD_CENSUS_H

#include "server/tool/record/record_report.h"

/* Writes a row for each of these keys that the trace has, and adds the sums to the facts. The probes must
 * have stopped. If a server refuses, the census is smaller or empty. */
void record_census(const struct recorder *, struct recording_facts *);

/* ---- for census_redis.c ---- */

struct census;

/* Draws up to `keys` keys of one node. */
void census_of_redis(struct census *, struct node *, enum record_server, bool may_read, unsigned keys);

/* Waits as long as so many keys and their values may take. Returns false if the census has taken too long. */
bool census_pace(struct census *, size_t keys);
/* The operation is TRAFFIC_SET for a string, and TRAFFIC_CHANGE for a collection. The value may be missing or
 * incomplete. */
void census_add(struct census *, const struct traffic_event *);

#endif
