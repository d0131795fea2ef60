#include "server/net/memory.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "config.h"
#include "server/base/pages.h"
#include "server/base/process/spent_pages.h"
#include "server/net/flow/backpressure.h"
#include "server/net/group_io.h"
#include "server/net/overload.h"
#include "server/pack/pack_buffer.h"
#include "server/pack/sample.h"

#ifdef CORRAL_JEMALLOC
#include <jemalloc/jemalloc.h>

#define TEXT_OF_(x) #x
#define TEXT_OF(x)  TEXT_OF_(x)

/* jemalloc updates its statistics only when the epoch changes. */
void memory_heap(struct memory_heap *out)
{
    uint64_t epoch = 1;
    size_t len = sizeof epoch, value;

    *out = (struct memory_heap){0};
    mallctl("epoch", &epoch, &len, &epoch, sizeof epoch);
    len = sizeof value;
    if (mallctl("stats.allocated", &value, &len, NULL, 0) == 0)
        out->allocated = value;
    if (mallctl("stats.active", &value, &len, NULL, 0) == 0)
        out->active = value;
    if (mallctl("stats.resident", &value, &len, NULL, 0) == 0)
        out->resident = value;
}

const char *memory_allocator(void)
{
    return "jemalloc-" TEXT_OF(JEMALLOC_VERSION_MAJOR) "." TEXT_OF(JEMALLOC_VERSION_MINOR) "." TEXT_OF(
        JEMALLOC_VERSION_BUGFIX);
}

void memory_give_back(void)
{
    mallctl("arena." TEXT_OF(MALLCTL_ARENAS_ALL) ".purge", NULL, NULL, NULL, 0);
}

/* Returns the pages that were free for ten seconds. jemalloc itself only looks for them when the thread that
 * has used them allocates or frees memory. */
static void give_back_old(void)
{
    mallctl("arena." TEXT_OF(MALLCTL_ARENAS_ALL) ".decay", NULL, NULL, NULL, 0);
}

static void append_report(void *text, const char *part)
{
    out_append(text, part, strlen(part));
}

void memory_report(struct out *text)
{
    malloc_stats_print(append_report, text, NULL);
}
#else
#include <malloc.h>

void memory_heap(struct memory_heap *out)
{
    struct mallinfo2 info = mallinfo2();

    out->allocated = info.uordblks + info.hblkhd;
    out->active = out->allocated;
    out->resident = info.arena + info.hblkhd;
}

const char *memory_allocator(void)
{
    return "libc";
}

void memory_give_back(void)
{
    malloc_trim(0);
}

static void give_back_old(void)
{
}

void memory_report(struct out *text)
{
    struct memory_heap heap;
    char line[128];
    int n;

    memory_heap(&heap);
    n = snprintf(line, sizeof line, "allocated %llu, resident %llu\n", (unsigned long long)heap.allocated,
                 (unsigned long long)heap.resident);
    out_append(text, line, n > 0 ? (size_t)n : 0);
}
#endif

/* Returns the part of the heap that the store has already counted, and bytes that were only added by
 * rounding. */
static uint64_t heap_of_store(const struct store_stats *stats)
{
    return stats->blob_bytes + stats->policy_bytes + blob_bytes_rounding();
}

/* /proc/self/statm stays open, because opening it takes longer than reading it. */
static struct {
    pthread_once_t once;
    int fd;
} statm = {PTHREAD_ONCE_INIT, -1};

static void reopen_statm(void)
{
    if (statm.fd >= 0)
        close(statm.fd);
    statm.fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
}

static void open_statm(void)
{
    reopen_statm();
    if (statm.fd >= 0) /* after daemon(), the file would still describe the parent */
        pthread_atfork(NULL, NULL, reopen_statm);
}

/* Gets the resident bytes, and the part of them that are pages of files, for example the program and its
 * libraries. Returns false if the kernel does not report them. */
static bool look_at_process(uint64_t *resident, uint64_t *of_files)
{
    char text[128];
    unsigned long pages, shared;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    ssize_t n;

    pthread_once(&statm.once, open_statm);
    if (statm.fd < 0 || (n = pread(statm.fd, text, sizeof text - 1, 0)) <= 0)
        return false;
    text[n] = '\0';
    if (sscanf(text, "%*u %lu %lu", &pages, &shared) != 2)
        return false;
    *resident = pages * page;
    *of_files = shared * page;
    return true;
}

uint64_t server_rss(void)
{
    uint64_t resident, of_files;

    return look_at_process(&resident, &of_files) ? resident : 0;
}

static uint64_t minus(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static void charge_store(struct server *server, uint64_t other)
{
    store_set_other_bytes(server->store, minus(other, backpressure_beside_maxmemory(server)));
}

static void tell_store(struct server *server, uint64_t other)
{
    atomic_store_explicit(&server->other_bytes, other, memory_order_relaxed);
    charge_store(server, other);
}

void memory_let_go_while_locked(struct server *server, uint64_t bytes)
{
    uint64_t before = atomic_load_explicit(&server->other_bytes, memory_order_relaxed);

    while (!atomic_compare_exchange_weak_explicit(&server->other_bytes, &before, minus(before, bytes),
                                                  memory_order_relaxed, memory_order_relaxed))
        ;
}

void memory_let_go(struct server *server, uint64_t bytes)
{
    memory_let_go_while_locked(server, bytes);
    charge_store(server, atomic_load_explicit(&server->other_bytes, memory_order_relaxed));
}

void memory_becomes_value(struct worker *w, uint64_t bytes)
{
    w->becoming_values += bytes;
    atomic_fetch_add_explicit(&w->server->becoming_values, bytes, memory_order_relaxed);
    memory_let_go(w->server, bytes);
}

/* The store would refuse the value, or evict items for it, if buffers that are gone still counted. */
void memory_begin_storing(struct server *server, uint64_t bytes)
{
    atomic_fetch_add_explicit(&server->becoming_values, bytes, memory_order_relaxed);
    memory_measure(server);
}

void memory_end_storing(struct server *server, uint64_t bytes)
{
    atomic_fetch_sub_explicit(&server->becoming_values, bytes, memory_order_relaxed);
}

bool memory_is_much(const struct server *server, uint64_t bytes)
{
    enum { PART = 64 };

    return bytes >= SPENT_BUFFER_MIN && bytes >= server_memory_limit(&server->options) / PART;
}

void memory_on_stored(struct worker *w)
{
    atomic_fetch_sub_explicit(&w->server->becoming_values, w->becoming_values, memory_order_relaxed);
    w->becoming_values = 0;
}

void memory_make_way(struct server *server, uint64_t bytes)
{
    /* Freeing this much takes a few milliseconds. The threads that need memory next free the rest. */
    enum { BYTES_MAX = 1 << 20 };

    store_give_way(server->store, 2 * (bytes < BYTES_MAX ? bytes : BYTES_MAX));
}

void memory_on_shortage(struct worker *w, uint64_t bytes)
{
    counter_add(&w->counters, memory_short, 1);
    if (worker_may_log(w))
        log_event(
            LOG_LEVEL_WARNING, "memory_short",
            "wanted=%llu: the system gives the node no more memory, although it uses less than maxmemory. So "
            "the node evicts large values. Lower maxmemory, or raise the limit of the process",
            (unsigned long long)bytes);
    store_free_blobs(w->server->store, 2 * bytes);
    blob_fade_now(SIZE_MAX);
}

void memory_take(struct server *server, uint64_t bytes)
{
    charge_store(server,
                 atomic_fetch_add_explicit(&server->other_bytes, bytes, memory_order_relaxed) + bytes);
    memory_make_way(server, bytes);
}

void memory_take_while_locked(struct server *server, uint64_t bytes, bool makes_room)
{
    uint64_t other = atomic_fetch_add_explicit(&server->other_bytes, bytes, memory_order_relaxed) + bytes;

    if (makes_room)
        store_try_to_give_way(server->store, minus(other, backpressure_beside_maxmemory(server)), 2 * bytes);
}

/* What the heap contained at the start, without the memory of the store. This is not used by clients. Most of
 * it are tables that have space for more than most nodes ever need, so the kernel has not allocated all their
 * pages yet. */
static struct {
    uint64_t resident;  /* as reported by the allocator, which also counts pages that were never touched */
    uint64_t untouched; /* the part of the active bytes that was never touched: items may use this memory */
} at_start;

/* At most this much of the tables is given to items. If a node needs all its tables one day, it uses this
 * much more than maxmemory. If more is untouched, options have asked for it, for example for shadows, and it
 * will be used soon. */
enum { UNTOUCHED_MAX = 3 << 20 };

/* Returns the size of the buffers for which memory_use_buffer() is called. */
static uint64_t buffers_of_workers(const struct server *server)
{
    uint64_t bytes = 0;

    for (unsigned i = 0; i < server->workers_len; i++)
        bytes += (uint64_t)LOOP_GROUP * WORKER_STAGE_BYTES +
                 (server->workers[i]->group_io != NULL ? (uint64_t)GROUP_IO_COPIES_BYTES : 0);
    return bytes;
}

void memory_use_more(struct server *server, uint32_t *used, size_t len)
{
    uint32_t now = (uint32_t)pages_round_up(len);

    atomic_fetch_add_explicit(&server->touched_bytes, now - *used, memory_order_relaxed);
    *used = now;
}

/* Returns the part of the heap that uses no memory so far. */
static uint64_t still_untouched(const struct server *server)
{
    return minus(at_start.untouched, atomic_load_explicit(&server->touched_bytes, memory_order_relaxed));
}

void memory_measure_base(struct server *server)
{
    struct store_stats stats;
    struct memory_heap heap;
    uint64_t resident, of_files;

    memory_give_back(); /* only the start needed these pages */
    memory_heap(&heap);
    store_stats(server->store, &stats);
    at_start.resident = minus(heap.resident, heap_of_store(&stats));
    if (look_at_process(&resident, &of_files)) {
        /* The input buffers count as used, because one long pipeline fills them. */
        uint64_t needed = minus(resident, of_files + stats.memory_bytes) +
                          (uint64_t)server->workers_len * WORKER_INPUT_BYTES;
        uint64_t most = UNTOUCHED_MAX + buffers_of_workers(server);
        uint64_t untouched = minus(minus(heap.active, heap_of_store(&stats)), needed);

        at_start.untouched = untouched < most ? untouched : most;
        server->base_bytes = minus(resident, stats.memory_bytes);
    }
    memory_measure(server);
}

/* After a free, the allocator keeps pages for a while. They are resident, so they count as used. The store
 * need not evict items for them, because they will be returned soon. But above the memory limit they must be
 * returned at once. Otherwise the items would give way a second time for memory that a crowd of clients has
 * already freed. */
static void give_back(struct server *server, const struct memory_heap *heap, uint64_t used)
{
    enum { WORTH_IT = 4 << 20 };
    uint64_t limit = server_memory_limit(&server->options);

    if (minus(heap->resident, heap->active) <= WORTH_IT)
        return;
    if (used > limit)
        memory_give_back();
    else
        give_back_old();
}

/* The allocator rounds the sizes of blobs up, by a quarter at most. If all blobs have the same size, the
 * additional pages are never touched. If the sizes are mixed, earlier blobs have used them. Only the kernel
 * knows which is the case. So they count as far as the process has more resident memory than the store and
 * `other` explain. */
static uint64_t resident_rounding(const struct store_stats *stats, uint64_t other)
{
    enum { INERTIA = 2 }; /* free pages come and go, so a single measurement counts only half */
    static _Atomic uint64_t counted;
    uint64_t most = blob_bytes_rounding(), samples = samples_bytes(), resident, of_files, unknown;

    if (most > (stats->blob_bytes + stats->plain_copies_bytes) / 4)
        most = (stats->blob_bytes + stats->plain_copies_bytes) / 4;
    if (most < MEMORY_TELL_BYTES || !look_at_process(&resident, &of_files))
        return 0;
    unknown = minus(resident, of_files + stats->memory_bytes + other + larger(samples, samples_bytes()));
    unknown = (atomic_load_explicit(&counted, memory_order_relaxed) * (INERTIA - 1) + unknown) / INERTIA;
    unknown = unknown < most ? unknown : most;
    atomic_store_explicit(&counted, unknown, memory_order_relaxed);
    return unknown;
}

static struct {
    pthread_mutex_t lock;
    struct memory_heap heap;
} measured = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void note_measured(struct memory_heap heap)
{
    LOCKED(&measured.lock);
    measured.heap = heap;
}

struct memory_heap memory_heap_measured(void)
{
    LOCKED(&measured.lock);
    return measured.heap;
}

/* Reads the heap and the store, and returns the largest rounding of blobs that it has seen.
 *
 * Blobs that come or go between the two readings would be mistaken for other memory. After FLUSHALL, the
 * empty store would then have no room until the next tick. So such a reading is repeated. */
static uint64_t read_heap_and_store(struct server *server, struct memory_heap *heap,
                                    struct store_stats *stats)
{
    enum { TRIES = 4, TOLERATED_PART = 64 /* of the limit */ };
    uint64_t tolerated = server_memory_limit(&server->options) / TOLERATED_PART;

    for (unsigned tries = 1;; tries++) {
        uint64_t before = blob_bytes_total(), rounding = blob_bytes_rounding(), after;

        memory_heap(heap);
        rounding = larger(rounding, blob_bytes_rounding());
        store_stats(server->store, stats);
        after = blob_bytes_total();
        if (larger(minus(before, after), minus(after, before)) <= tolerated || tries == TRIES)
            return rounding;
    }
}

/* Another thread may move or store a huge value meanwhile. If its bytes counted twice, even for a moment,
 * many items would be evicted in vain. So the deductions are read before and afterwards. */
void memory_measure(struct server *server)
{
    uint64_t becoming = atomic_load_explicit(&server->becoming_values, memory_order_relaxed);
    struct store_stats stats;
    struct memory_heap heap;
    uint64_t rounding = read_heap_and_store(server, &heap, &stats), used, other;

    other = minus(heap.active,
                  heap_of_store(&stats) + minus(rounding, blob_bytes_rounding()) + still_untouched(server));
    other += stats.drop_bytes + pack_buffers_bytes();
    other += resident_rounding(&stats, other);
    other += (uint64_t)atomic_load_explicit(&server->overload.sockets, memory_order_relaxed);
    becoming = larger(becoming, atomic_load_explicit(&server->becoming_values, memory_order_relaxed));
    tell_store(server, minus(other, becoming));
    overload_measure(server, &stats);
    atomic_store_explicit(&server->heap_bytes,
                          minus(heap.resident, heap_of_store(&stats) + at_start.resident),
                          memory_order_relaxed);
    used = server_used_memory(server);
    if (used > atomic_load_explicit(&server->memory_peak, memory_order_relaxed))
        atomic_store_explicit(&server->memory_peak, used, memory_order_relaxed);
    note_measured(heap);
    give_back(server, &heap, used);
}

uint64_t server_used_memory(struct server *server)
{
    uint64_t resident = server_rss();
    struct store_stats stats;

    if (resident != 0)
        return resident;
    /* /proc could not be read, for example because it is not mounted */
    store_stats(server->store, &stats);
    return server->base_bytes + atomic_load_explicit(&server->heap_bytes, memory_order_relaxed) +
           stats.memory_bytes;
}
