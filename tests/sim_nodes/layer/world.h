/* world.h - the machines, threads, clocks and network of a simulated cluster. ../README.md says how to use
 * it.
 *
 * Each node is a process, and so is the driver that plays the clients and the faults. All of them map one
 * `struct world` at the same address. It has everything that a kernel would have.
 *
 * Rules:
 * 1. Only one thread of all processes runs at a time, so nothing here needs a lock.
 * 2. Time passes only when a thread reads a clock, or when all threads wait.
 * 3. All chance comes from the seed. So the same seed and the same steps of the driver give the same run. */
#ifndef CORRAL_SIM_WORLD_H
#define CORRAL_SIM_WORLD_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/types.h>

enum {
    HOSTS = 16,         /* host N has the address 127.0.1.N. The driver is host 0 */
    PROCESSES = 512,    /* in a whole run */
    THREADS = 256,      /* at the same time */
    FILES = 2048,       /* of one process */
    FIRST_FD = 1 << 20, /* lower numbers are real files */
    WATCHES = 4,        /* files in one poll() */
    EVENTS = 1 << 18,
    SIZE_CLASSES = 24,
};
#define NEVER  INT64_MAX
#define US     INT64_C(1000)
#define MS     (1000 * US)
#define SECOND (1000 * MS)

struct place {
    uint16_t host, port;
};

enum packet_kind { PACKET_DATA, PACKET_FIN, PACKET_RESET, PACKET_DATAGRAM, PACKET_UNREACHABLE };

struct net_packet {
    struct net_packet *next;
    enum packet_kind kind;
    struct place from, to;
    int64_t arrives;
    size_t len, taken;
    uint8_t data[];
};

struct packets {
    struct net_packet *first, *last;
    size_t bytes, len;
};

enum file_kind { FILE_STREAM, FILE_LISTENER, FILE_DATAGRAM, FILE_EVENT, FILE_TIMER, FILE_SIGNAL, FILE_EPOLL };

/* What a descriptor refers to. It is never freed, because packets and peers may still point to it. */
struct file {
    enum file_kind kind;
    struct process *process; /* NULL: it was closed */
    struct file *epoll;      /* that watches it, with this `interest` */
    struct epoll_event interest;
    uint64_t count; /* of an eventfd */
    int64_t rings;  /* a timer */
    /* Sockets; see network.c. */
    struct place own, other;
    struct file *peer;
    struct file *backlog; /* the next connection that waits for accept() */
    struct packets in, out, errors;
    uint8_t alias; /* if not 0, accept() reports the client's host as HOSTS + alias */
    bool connects, has_sent_fin, has_fin, is_dead, is_closed, resets_at_close;
    bool is_due; /* an event is planned for it */
    int error;
    int64_t unacked_since, last_sent, last_ack, pause, longest_pause, user_timeout;
};

struct process {
    uint16_t host;
    pid_t pid; /* the real one */
    bool has_ended, is_frozen;
    bool has_news; /* one of its files may have become ready */
    uint64_t signals, random;
    unsigned files_len;
    struct file *files[FILES];
};

struct watch {
    struct file *file;
    uint32_t events;
};

enum thread_state { THREAD_NONE, THREAD_READY, THREAD_WAITS };

struct thread {
    _Atomic uint32_t may_run; /* a futex */
    enum thread_state state;
    struct process *process;
    /* It waits until this time, until thread_wake() names this address, or until one of these files is ready.
     */
    int64_t until;
    const void *address;
    struct watch watches[WATCHES];
    unsigned watches_len;
};

/* One direction between two hosts. */
struct route {
    int64_t latency;
    unsigned cuts;         /* it is cut if this is not 0, so that faults may overlap */
    unsigned loss_percent; /* TCP sends such packets again */
};

struct host {
    int64_t wall, uptime; /* what its clocks add to the time of the world */
    int64_t fsync_time;
    bool disk_is_full, syncs_fail;
    uint32_t free_space; /* what the file system reports; 0: it does not say */
    unsigned power_cuts;
    uint16_t next_port;
    unsigned starts;
};

/* At this time, the packet arrives, or the file has something to do. */
struct event {
    int64_t at;
    uint64_t number;
    struct file *file;
    struct net_packet *packet;
};

struct world {
    int64_t now;
    uint64_t seed, random, hash, switches;
    /* At one of so many calls of the system, a thread loses its processor, for at most this time. */
    unsigned preempt_one_in;
    int64_t preempt_max;
    size_t socket_buffer;
    bool keeps_writes_whole; /* a write that fits into a packet is never split */
    struct thread *running;
    struct thread threads[THREADS];
    unsigned threads_len;
    struct process processes[PROCESSES];
    unsigned processes_len;
    struct host hosts[HOSTS];
    struct route routes[HOSTS][HOSTS];
    struct event events[EVENTS]; /* a heap */
    size_t events_len;
    uint64_t events_ever;
    void *free_blocks[SIZE_CLASSES];
    size_t used;
    uint8_t memory[];
};

extern struct world *world;
extern __thread struct thread *self;

/* ---- world.c ---- */

/* Creates the world, in which the caller is process 0. Returns the descriptor that other processes need. */
int world_new(uint64_t seed);
/* Enters the world as the first thread of this process, and waits for its turn. */
void world_enter(int fd, unsigned process);
/* Ends the run because a limit of the simulator was reached, or a node uses a call that it does not know. */
[[noreturn]] void world_fail(const char *why);
uint64_t random_next(uint64_t *state);
/* Returns a number below `limit`. */
int64_t world_random(int64_t limit);
void world_note(uint64_t value); /* adds it to the hash of the run */
/* The memory is not cleared. */
void *world_alloc(size_t size);
void world_free(void *block, size_t size);
void world_plan(int64_t at, struct file *file, struct net_packet *packet);
/* Handles the events that are due. Returns the time of the next one. */
int64_t world_run_events(void);

/* ---- scheduler.c ---- */

struct thread *thread_new(struct process *process);
/* A new thread calls this first. */
void thread_begin(struct thread *thread);
void thread_end(void);
/* Lets other threads run until this time, or until one of the other conditions in struct thread is true. */
void thread_wait(int64_t until);
void thread_wait_for(const void *address, int64_t until);
void thread_wake(const void *address, bool all);
/* Sometimes lets other threads run for a while. */
void thread_may_be_preempted(void);
/* Ends all threads of the process, and closes its files. */
void process_end(struct process *process);

/* ---- files.c ---- */

struct file *file_new(enum file_kind kind);
/* Returns the descriptor by which the current process knows the file from now on. */
int file_open(struct file *file);
/* Returns NULL if this is not a simulated file of the current process. */
struct file *file_of(int fd);
void file_close(struct process *process, int fd);
/* Returns the bits of epoll that are set for the file. */
uint32_t file_events(const struct file *file);
void file_changed(const struct file *file);
int file_watch(int epoll, int verb, int fd, const struct epoll_event *interest);
int file_wait(int epoll, struct epoll_event *events, int most, int64_t until);

/* ---- network.c: the functions that return an int or ssize_t return -errno if they fail ---- */

int net_bind(struct file *socket, uint16_t port);
/* Begins to connect. */
void net_connect(struct file *socket, struct place to);
/* Returns NULL if no connection waits. */
struct file *net_accept(struct file *listener);
ssize_t net_send(struct file *socket, const void *data, size_t len);
ssize_t net_receive(struct file *socket, void *to, size_t room);
ssize_t net_peek(struct file *socket, void *to, size_t room); /* returns one byte at most */
void net_send_datagram(struct file *socket, struct place to, const void *data, size_t len);
void net_shut_down(struct file *socket);
void net_close(struct file *socket);
/* Breaks the connection at both ends, like a firewall that has forgotten it. */
void net_reset(struct file *socket);
uint32_t net_events(const struct file *socket);
void net_handle(const struct event *event);
/* Returns NULL if there is none. The caller frees it with packet_free(). */
struct net_packet *packets_take(struct packets *packets);
void packet_free(struct net_packet *packet);

#endif
