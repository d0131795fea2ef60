/* wrapped.h - takes a program's own line out of the line that a container runtime or a log collector has
 * stored. The functions may change the text, and return the line itself if it is not wrapped. */
#ifndef CORRAL_BENCH_TRACE_WRAPPED_H
#define CORRAL_BENCH_TRACE_WRAPPED_H

#include <stddef.h>

/* Unwraps {"log":"LINE\n","stream":"stdout",...} of Docker, and "TIME stdout F LINE" of Kubernetes. */
char *unwrap_container(char *line, size_t *len);
/* Also finds the line of a web server in any member of a JSON object, for example in "message". */
char *unwrap_weblog(char *line, size_t *len);
/* Also finds a line of MONITOR or of memcached's watch after any prefix, and in a string of JSON or CSV. */
char *unwrap_server_log(char *line, size_t *len);

#endif
