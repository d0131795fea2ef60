/* driver.h - what the driver can do in the world. ../world.py calls these functions.
 *
 * Times are nanoseconds. Processes are known by their numbers. */
#ifndef CORRAL_SIM_DRIVER_H
#define CORRAL_SIM_DRIVER_H

#include "tests/sim_nodes/layer/world.h"

/* Returns what world_new() does. The other arguments are explained in struct world. */
int64_t driver_begin(int64_t seed, int64_t preempt_one_in, int64_t preempt_max, int64_t socket_buffer);
void driver_keep_writes_whole(void);
int64_t driver_now(void);
int64_t driver_hash(void);
int64_t driver_switches(void);

/* Returns the number of a new process. Start its program with CORRAL_WORLD=descriptor:number, and call
 * driver_started() before driver_wait(). */
int64_t driver_new_process(int64_t host);
void driver_started(int64_t process, int64_t pid);
/* Call it after the real process was killed. */
void driver_killed(int64_t process);
/* SIGSTOP and SIGCONT freeze and thaw the process. */
void driver_signal(int64_t process, int64_t number);
int64_t driver_has_ended(int64_t process);

/* Changes one direction between two hosts by these amounts. */
void driver_change_route(int64_t from, int64_t to, int64_t cuts, int64_t latency, int64_t loss_percent);
/* Breaks the connections between two hosts. */
void driver_reset(int64_t from, int64_t to);
void driver_move_clock(int64_t host, int64_t by);
/* Call it before the first process of the machine starts. */
void driver_set_uptime(int64_t host, int64_t uptime);
/* Lets this time pass for all machines and clients, while no thread runs. */
void driver_skip(int64_t time);
void driver_set_disk(int64_t host, int64_t is_full, int64_t fsync_time);
void driver_set_free_space(int64_t host, int64_t bytes);
void driver_let_syncs_fail(int64_t host, int64_t fail);
/* Only gives the machine another boot id. disk.py changes its files. */
void driver_cut_power(int64_t host);

/* Begins to connect, and returns the descriptor. See struct file for `alias`. */
int64_t driver_connect(int64_t host, int64_t port, int64_t alias);
/* Return the number of bytes, or -errno. */
int64_t driver_send(int64_t fd, const void *data, int64_t len);
int64_t driver_receive(int64_t fd, void *to, int64_t room);
/* Closes only the sending side. */
void driver_shut_down(int64_t fd);
void driver_close(int64_t fd);
/* Sets the bits of epoll for which driver_wait() reports the socket once. */
void driver_watch(int64_t fd, int64_t events);
/* Lets the nodes run until this time at most. Returns a socket that is ready, or 0. */
int64_t driver_wait(int64_t until);

#endif
