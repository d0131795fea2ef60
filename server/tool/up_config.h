/* up_config.h - reads the arguments of `corral up`, and writes the configuration files of its nodes. */
#ifndef CORRAL_TOOL_UP_CONFIG_H
#define CORRAL_TOOL_UP_CONFIG_H

#include <limits.h>
#include <sys/types.h>

#include "server/options/options.h"
#include "server/tool/args/args.h"

enum { UP_NODES_MAX = 32, UP_DIR_MAX = PATH_MAX - 64 };

struct up {
    unsigned nodes;
    int port, memcache_port, cluster_port, client_port; /* the ports of the first node */
    const char *asked_dir;                              /* NULL: the program creates its own folder */
    const char *nodes_dir;                              /* their option `dir`; may be NULL */
    char dir[UP_DIR_MAX];
    bool own_dir;
    bool is_new; /* the secret is new, so no node has ever used it */
    char corrald[PATH_MAX];
    char **more; /* options for all nodes */
    int more_len;
    char password[OPTION_VALUE_MAX]; /* the password of the nodes, or empty */
    pid_t pids[UP_NODES_MAX];        /* 0 if the node has ended */
};

/* Returns false if the number of nodes is wrong. */
bool up_take_args(struct up *up, const struct args *args);
/* Chooses the ports that the user did not set. Prints an error and returns false if they are too high. */
bool up_choose_ports(struct up *up);
/* Finds the program `corrald`, creates the folder, and writes the files of all nodes, which only their owner
 * can read. Prints an error and returns false if this fails. */
bool up_prepare(struct up *up);
/* Deletes the folder with all its files. This program must have created it. */
void up_clean(const struct up *up);

/* Writes the path of a node's file, for example node-1.conf. `i` counts from 0. */
void up_name_file(const struct up *up, unsigned i, const char *end, char path[PATH_MAX]);

/* Prints an error with the text of errno. Returns false. */
bool up_fail(const char *what, const char *about);

#endif
