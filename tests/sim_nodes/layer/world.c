/* world.c - the shared memory of a simulated cluster: random numbers, blocks, and the events that are
 * planned. */
#include "tests/sim_nodes/layer/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define WORLD_AT    ((void *)0x200000000000) /* far from all that programs and sanitizers use */
#define WORLD_BYTES ((size_t)4 << 30)        /* only pages that are used take memory */

struct world *world;
__thread struct thread *self;

void world_fail(const char *why)
{
    fprintf(stderr, "the simulator cannot go on: %s\n", why);
    _exit(3);
}

static void map(int fd)
{
    world = mmap(WORLD_AT, WORLD_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED_NOREPLACE, fd, 0);
    if (world != WORLD_AT)
        world_fail("the address of the shared memory is taken");
}

int world_new(uint64_t seed)
{
    int fd = memfd_create("world", 0);

    if (fd < 0 || ftruncate(fd, WORLD_BYTES) != 0)
        world_fail("there is no shared memory");
    map(fd);
    world->seed = world->random = seed;
    world->socket_buffer = 256 * 1024;
    for (unsigned from = 0; from < HOSTS; from++) {
        world->hosts[from].wall = 1800000000 * SECOND;
        world->hosts[from].uptime = (1000 + world_random(1000000)) * SECOND + world_random(SECOND);
        for (unsigned to = 0; to < HOSTS; to++)
            world->routes[from][to].latency = 100 * US;
    }
    world->running = self = thread_new(&world->processes[world->processes_len++]);
    return fd;
}

void world_enter(int fd, unsigned process)
{
    struct thread *first;

    map(fd);
    for (first = world->threads; first->process != &world->processes[process];)
        first++;
    thread_begin(first);
}

/* ---- chance ---- */

/* This is SplitMix64. */
uint64_t random_next(uint64_t *state)
{
    uint64_t z = *state += 0x9e3779b97f4a7c15;

    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
    z = (z ^ z >> 27) * 0x94d049bb133111eb;
    return z ^ z >> 31;
}

int64_t world_random(int64_t limit)
{
    return limit > 1 ? (int64_t)(random_next(&world->random) % (uint64_t)limit) : 0;
}

void world_note(uint64_t value)
{
    uint64_t state = world->hash ^ value;

    world->hash = random_next(&state);
}

/* ---- memory ---- */

/* The blocks of class n have 64 << n bytes. */
static unsigned class_of(size_t size)
{
    unsigned n = 0;

    while ((size_t)64 << n < size)
        n++;
    return n;
}

void *world_alloc(size_t size)
{
    unsigned n = class_of(size);
    void **block = world->free_blocks[n];

    if (block != NULL) {
        world->free_blocks[n] = *block;
        return block;
    }
    block = (void **)(world->memory + world->used);
    if ((world->used += (size_t)64 << n) > WORLD_BYTES - sizeof *world)
        world_fail("too many bytes are under way");
    return block;
}

void world_free(void *block, size_t size)
{
    void **list = &world->free_blocks[class_of(size)];

    *(void **)block = *list;
    *list = block;
}

/* ---- events ---- */

static bool is_earlier(const struct event *a, const struct event *b)
{
    return a->at != b->at ? a->at < b->at : a->number < b->number;
}

void world_plan(int64_t at, struct file *file, struct net_packet *packet)
{
    struct event event = {at, world->events_ever++, file, packet}, *heap = world->events;
    size_t i = world->events_len++;

    if (i == EVENTS)
        world_fail("too many packets are under way");
    for (; i > 0 && is_earlier(&event, &heap[(i - 1) / 2]); i = (i - 1) / 2)
        heap[i] = heap[(i - 1) / 2];
    heap[i] = event;
}

static struct event take_first(void)
{
    struct event *heap = world->events, first = heap[0], last = heap[--world->events_len];
    size_t i = 0, child;

    while ((child = 2 * i + 1) < world->events_len) {
        child += child + 1 < world->events_len && is_earlier(&heap[child + 1], &heap[child]);
        if (!is_earlier(&heap[child], &last))
            break;
        heap[i] = heap[child];
        i = child;
    }
    heap[i] = last;
    return first;
}

int64_t world_run_events(void)
{
    while (world->events_len > 0 && world->events[0].at <= world->now) {
        struct event event = take_first();

        if (event.file != NULL && event.file->kind == FILE_TIMER)
            file_changed(event.file);
        else
            net_handle(&event);
    }
    return world->events_len > 0 ? world->events[0].at : NEVER;
}
