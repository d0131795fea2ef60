/* monitor.h - the command MONITOR: sends all requests to the clients that ask for it.
 *
 * Requests are only recorded while SERVER_MONITORED is set. Words longer than MONITOR_WORD_MAX are cut. A
 * line also ends after the word that makes it longer than MONITOR_LINE_MAX. In both cases, the line says how
 * much is missing. */
#ifndef CORRAL_MONITOR_H
#define CORRAL_MONITOR_H

#include "server/core/command.h"
#include "server/core/exec.h"

enum { MONITOR_WORD_MAX = 64 * 1024, MONITOR_LINE_MAX = 1024 * 1024 };

struct monitors;

struct monitors *monitors_new(void);
void monitors_free(struct monitors **monitors);

/* Returns false if memory is short. */
bool monitor_start(struct server *server, struct session *session);
void monitor_stop(struct server *server, struct session *session);

/* Shows a request. `command` is NULL for memcached requests. */
void monitor_feed(struct exec *x, const struct command *command, const struct request *rq);
/* A request like BLPOP is shown when it begins to wait, and not again when it is complete. All others are
 * shown when they are complete. A waiting request is executed several times, so call monitor_begin() each
 * time before it, with the position at which the request ends, and monitor_executed() after it. */
void monitor_begin(struct session *session, uint64_t end);
void monitor_executed(struct exec *x, const struct command *command, const struct request *rq);

#endif
