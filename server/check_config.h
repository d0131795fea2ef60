/* check_config.h - `corrald --check-config` creates a server as the start does, but runs no threads and frees
 * it again. So it finds everything that a start would refuse. This module keeps it from disturbing a node
 * that runs already and has the same ports, Unix sockets and pid file. */
#ifndef CORRAL_CHECK_CONFIG_H
#define CORRAL_CHECK_CONFIG_H

#include "server/options/options.h"

/* Checks the pid file, and changes the options so that server_new() can succeed beside the node
 * `options->replaces`. Returns false if another program has the pid file; `err` then contains one line with
 * the reason. */
bool check_config_prepare(struct options *options, char *err, size_t err_len);

#endif
