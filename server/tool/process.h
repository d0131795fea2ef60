/* process.h - the process of a node on this machine, and how to start it again with the same settings. */
#ifndef CORRAL_TOOL_PROCESS_H
#define CORRAL_TOOL_PROCESS_H

#include <limits.h>
#include <stddef.h>
#include <sys/types.h>

#include "server/tool/node.h"

struct process {
    pid_t pid;
    char program[PATH_MAX];
    char *words, *environment; /* the memory to which argv and env point */
    char **argv, **env;
    bool stays_root; /* see inherit.h */
    pid_t next;      /* the process that will replace it */
    int tool;        /* this program's end of the connection to that process */
};

enum { FAULT_MAX = 512 };

/* Collects everything that is needed for a restart, while the process runs. `node` is the connection to the
 * node. `config` is the configuration file that the node reports. `password` is the node's password, because
 * the process hides it on its command line. Returns NULL, or the reason why this tool cannot start the
 * process again. */
const char *process_note(struct process *process, const struct node *node, pid_t pid, const char *config,
                         const char *password);
/* Creates the process that will replace this one. It has everything that this process has got from its
 * parent, and waits. Returns false if it could not start a node; `fault` then contains the reason. */
bool process_prepare(struct process *process, char fault[FAULT_MAX]);
bool process_has_ended(pid_t pid);
/* Lets the new process start the program that is now installed at the same path. Returns 0 if this fails. */
pid_t process_start(struct process *process);
/* Frees everything. If the new process was not started, it ends. */
void process_forget(struct process *process);

#endif
