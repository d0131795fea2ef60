/* server_log.h - reads what a cache server has shown about its requests: a file of `corral record`, the
 * output of MONITOR, or that of memcached's watch. server/traffic/ has the decoders. */
#ifndef CORRAL_BENCH_TRACE_SERVER_LOG_H
#define CORRAL_BENCH_TRACE_SERVER_LOG_H

#include "bench/trace/glance.h"

/* Returns one of the three formats, or FORMAT_DETECT if the file has none of them. */
enum format server_log_detect(const struct glance *);
/* Prepares a reader whose format is one of them. Returns false if memory is short. */
bool server_log_open(struct reader *, const struct glance *);
void server_log_close(struct reader *);
/* Like reader_next(). */
bool server_log_next(struct reader *, struct request *);

#endif
