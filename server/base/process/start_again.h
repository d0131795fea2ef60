/* start_again.h - for SHUTDOWN RESTART: the process runs the installed program again when the node has
 * stopped. So the new node keeps everything that the old one has got from the shell or script that started
 * it: process id, limits, priority, processors, control group, user, environment, folder and output. */
#ifndef CORRAL_START_AGAIN_H
#define CORRAL_START_AGAIN_H

#include <stddef.h>

/* Remembers the command line and the folder. Call it before passwords are removed from the command line.
 * Without this call, the functions below fail. */
void start_again_note(int argc, char **argv);
/* Runs the program with the same command line and --check-config. Returns false if a node could not start;
 * `err` then contains one line with the reason. */
bool start_again_check(char *err, size_t err_len);
/* Sets whether the process should start again when it ends. Any thread may call this. */
void start_again_want(bool wanted);
bool start_again_wanted(void);
/* Runs the program. Only returns if this fails, with the reason in errno. */
void start_again(void);

#endif
