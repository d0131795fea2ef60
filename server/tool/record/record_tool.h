/* record_tool.h - `corral record`: writes the requests of a running Corral, redis or memcached to a trace for
 * corral-sim.
 *
 *   record_stream.c   reads MONITOR or watch at one node
 *   record_probe.c    a thread for each node: checks that the recording does no harm, and looks up sizes
 *   record_figures.c  what the server says about its memory, hits and CPU time
 *   record_packing.c  how well each value packs
 *   record_census.c   looks at random keys at the end
 *   record_file.c     the trace
 *   record_report.c   the facts in the trace, and the texts for the operator */
#ifndef CORRAL_RECORD_TOOL_H
#define CORRAL_RECORD_TOOL_H

#include "server/tool/args/args.h"
#include "server/tool/node.h"

int do_record(struct node *node, const struct args *args);

#endif
