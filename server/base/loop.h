/* loop.h - the event loop: waits until sockets are ready. Each worker has its own.
 * To get the events of an fd, embed a loop_source in your struct; the loop calls its functions. Events are
 * level-triggered: if you do not read all bytes, the loop reports the socket again. loop_epoll.c is the only
 * implementation so far. */
#ifndef CORRAL_LOOP_H
#define CORRAL_LOOP_H

#include <stdint.h>

#include "server/base/moderation.h"

struct loop;

enum loop_event {
    LOOP_READ = 1,
    LOOP_WRITE = 2,
    LOOP_BROKEN = 4, /* always reported, even if not requested: the other side has disconnected */
    LOOP_HANGUP = 8  /* reported if requested: the other side will send no more, but it may still read */
};

/* The loop handles sources in groups. If a source has a `prepare` function, and is only readable, the loop
 * calls this function in two rounds, each time for the whole group. Only then does it call `ready` for all of
 * them. So memory that the first round prefetches is available in the second round, and memory that the
 * second round prefetches is available when it is used. */
enum { LOOP_GROUP = 64 };
enum loop_round { LOOP_FIRST, LOOP_SECOND, LOOP_TOLD };

struct loop_source {
    void (*ready)(struct loop_source *source, unsigned events);
    /* May be NULL. `nth` is the position of the source in its group. The function must not remove a
     * source. */
    void (*prepare)(struct loop_source *source, enum loop_round round, unsigned nth);
    struct moderation_source moderation; /* only for the loop */
};

/* For a module that does something for a whole group at once. The loop calls `after` after each round, and
 * when it has called `ready` for the whole group. If a group has only one source, the loop calls only its
 * `ready`. */
struct loop_group {
    void (*after)(struct loop_group *group, enum loop_round round);
};

enum { LOOP_EVENTS_MAX = 128 }; /* maximum number of sources for each wait */

struct loop *loop_new(void);
void loop_free(struct loop **loop);

/* The source must not move in memory until it is removed. Returns false if the kernel refuses. */
bool loop_add(struct loop *loop, int fd, unsigned events, struct loop_source *source);
bool loop_change(struct loop *loop, int fd, unsigned events, struct loop_source *source);
/* Call this before you close a descriptor. If another process has the same socket, the loop would continue to
 * report its events otherwise. This happens while the node starts a program. */
void loop_remove(struct loop *loop, int fd);

/* A loop can have only one loop_group. It must not move in memory. */
void loop_watch_groups(struct loop *loop, struct loop_group *group);

/* Sleeps for a moment if moderation.h says so, so that the next wait finds several events. `found` is the
 * result of the last wait. Returns true if the thread has slept. */
bool loop_pause(struct loop *loop, int found, int64_t now_ms);
/* Waits for at most timeout_ms (0: does not wait). Returns how many sources are ready. */
int loop_wait(struct loop *loop, int timeout_ms);
/* Calls the n sources that the last wait has found. A source may remove and free itself, but no other
 * source. */
void loop_run(struct loop *loop, int n);
/* Call it during loop_run(): the loop then stops after the current group. The next wait finds the other
 * sources again. */
void loop_cut(struct loop *loop);

#endif
