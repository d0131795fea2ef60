/* memory.h - measures how much memory the process uses, and for what.
 * base    resident memory at the start: program, stacks, and the used part of the tables
 * store   segments, index, policies and large values, as counted by the store itself
 * heap    all other memory that malloc() has returned since the start: connections and buffers
 * All resident memory counts as used, as reported by the kernel. This includes tables that were first touched
 * later, and pages that the allocator has not returned yet. The heap is measured ten times a second, and the
 * store evicts items to make room for it. So a thousand connections with large buffers cost some items, but
 * the machine does not run out of memory. */
#ifndef CORRAL_MEMORY_H
#define CORRAL_MEMORY_H

#include "server/core/out.h"
#include "server/core/state.h"

/* the store must learn at once if the heap grows or shrinks by this much */
enum { MEMORY_TELL_BYTES = 256 * 1024 };

/* Measures `base`. Call it once, before clients can connect. */
void memory_measure_base(struct server *server);
/* Measures the heap and the peak, and reports the result to the store. Called regularly, and also after
 * clients have sent much data. Any thread may call it. */
void memory_measure(struct server *server);
/* Reports that so many bytes of the heap are free again. If the store learnt this only from the next
 * measurement, it would evict items for memory that is already free. */
void memory_let_go(struct server *server, uint64_t bytes);
/* Reports that so many bytes of the heap are about to become a value in the store. From now on they count as
 * memory of the store, even if another thread measures before the store has the value. Otherwise the store
 * would evict items for the same bytes a second time, and perhaps the value itself. */
void memory_becomes_value(struct worker *w, uint64_t bytes);
/* Ends the state that memory_becomes_value() began: by now, the store has taken the value or refused it. */
void memory_on_stored(struct worker *w);
static inline void memory_end_batch(struct worker *w)
{
    if (__builtin_expect(w->becoming_values != 0, 0))
        memory_on_stored(w);
}

/* The same for any thread, around the storing of a large value that another node has sent. */
void memory_begin_storing(struct server *server, uint64_t bytes);
void memory_end_storing(struct server *server, uint64_t bytes);
/* Returns true if the buffer for a message of another node is so long that the store must make room for it
 * while it is filled: by memory_take() at first, and memory_make_way() for each part. */
bool memory_is_much(const struct server *server, uint64_t bytes);

/* A worker has buffers for the largest group of clients, but the kernel only allocates the pages that are
 * written. So only these count. Call this when `len` bytes of such a buffer were written. *used remembers how
 * much of it counts already, and is 0 at first. */
void memory_use_more(struct server *server, uint32_t *used, size_t len);
static inline void memory_use_buffer(struct server *server, uint32_t *used, size_t len)
{
    if (__builtin_expect(len > *used, 0))
        memory_use_more(server, used, len);
}

/* Reports that a client's buffers have grown by so many bytes. The store learns this at once, because many
 * simultaneous uploads could otherwise exceed maxmemory between two measurements. */
void memory_take(struct server *server, uint64_t bytes);
/* Like memory_take() and memory_let_go(), for a caller that may have locked a shard. */
void memory_take_while_locked(struct server *server, uint64_t bytes, bool makes_room);
void memory_let_go_while_locked(struct server *server, uint64_t bytes);
/* The caller is about to write to this many bytes of new pages. If the store uses more memory than it may, it
 * frees at least as much before other threads take more. */
void memory_make_way(struct server *server, uint64_t bytes);

/* malloc() has refused so many bytes: evicts large values, so that the caller can try again. */
void memory_on_shortage(struct worker *w, uint64_t bytes);

/* `active` is the size of all pages that contain allocated bytes, and `resident` that of all pages that the
 * allocator keeps in memory. */
struct memory_heap {
    uint64_t allocated, active, resident;
};
void memory_heap(struct memory_heap *out);
/* The same as of the last memory_measure(), which takes far less time. */
struct memory_heap memory_heap_measured(void);
const char *memory_allocator(void);
/* Returns free pages to the system at once. The allocator would otherwise keep them for a while. */
void memory_give_back(void);
/* Appends the allocator's own statistics as text. */
void memory_report(struct out *text);

/* Returns the bytes that the process uses now (redis: used_memory). */
uint64_t server_used_memory(struct server *server);
/* Returns the resident set size as reported by the kernel, or 0 if it is unknown. */
uint64_t server_rss(void);

#endif
