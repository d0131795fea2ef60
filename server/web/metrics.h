/* metrics.h - prints all statistics of the node in the text format of Prometheus. */
#ifndef CORRAL_WEB_METRICS_H
#define CORRAL_WEB_METRICS_H

#include "server/core/state.h"

/* Appends them to `text`. The caller must have called gate_visit(). */
void metrics_write(struct server *server, struct out *text);

#endif
