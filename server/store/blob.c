#include "server/store/blob.h"

#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/lock.h"
#include "server/base/process/spent_pages.h"

/* Each thread counts in a cache line of its own, as long as there are enough. Another thread may free a blob,
 * so only the sums mean something. */
enum tally { TALLY_ALIVE, TALLY_ROUNDING, TALLY_MOVING, TALLIES };
enum { TALLY_LINES = 64 };
static struct {
    alignas(64) _Atomic uint64_t bytes[TALLIES];
} tallies[TALLY_LINES];
static _Atomic unsigned tally_threads;

static void tally_add(enum tally tally, uint64_t bytes)
{
    static thread_local unsigned number;

    if (number == 0)
        number = atomic_fetch_add_explicit(&tally_threads, 1, memory_order_relaxed) + 1;
    atomic_fetch_add_explicit(&tallies[number % TALLY_LINES].bytes[tally], bytes, memory_order_relaxed);
}

static uint64_t tally_sum(enum tally tally)
{
    uint64_t sum = 0;

    for (unsigned i = 0; i < TALLY_LINES; i++)
        sum += atomic_load_explicit(&tallies[i].bytes[tally], memory_order_relaxed);
    return (int64_t)sum > 0 ? sum : 0; /* it may have seen the end of a blob, but not its beginning */
}

enum {
    FADING_MIN = 8 << 20,  /* the kernel needs about a millisecond to take back so much */
    FADING_MAX = 65 << 20, /* the process may exceed its limit by so much for a moment */
    FADING_STEP = 1 << 20,
    SPENT_UNIT = 256 * 1024,
};
/* The blob that fades, or NULL. Its `capacity` is the part that is left. Any thread may set the pointer while
 * it is NULL. For everything else, a thread needs the lock. */
static alignas(64) struct blob *_Atomic fading;
static pthread_mutex_t fading_lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns how many bytes the allocator has added. Its size classes differ by up to a fifth. */
static size_t rounding(struct blob *blob)
{
    return malloc_usable_size(blob) - sizeof *blob - blob->capacity + (size_t)blob->spent * SPENT_UNIT;
}

static void account_new(struct blob *blob)
{
    tally_add(TALLY_ALIVE, sizeof *blob + blob->capacity);
    tally_add(TALLY_ROUNDING, rounding(blob));
}

static void account_gone(struct blob *blob)
{
    blob_set_moving(blob, false);
    tally_add(TALLY_ALIVE, 0 - (uint64_t)(sizeof *blob + blob->capacity));
    tally_add(TALLY_ROUNDING, 0 - (uint64_t)rounding(blob));
}

/* Adds the difference in one step, because another thread may be measuring, and the rounding may be far
 * larger than the blob. */
static void account_change(struct blob *blob, size_t old_capacity, size_t old_rounding)
{
    tally_add(TALLY_ALIVE, (uint64_t)blob->capacity - old_capacity);
    tally_add(TALLY_ROUNDING, (uint64_t)rounding(blob) - old_rounding);
}

/* ---- fading ---- */

static bool is_fading(void)
{
    return atomic_load_explicit(&fading, memory_order_relaxed) != NULL;
}

static void end_fading(struct blob *blob)
{
    tally_add(TALLY_ROUNDING, 0 - (uint64_t)malloc_usable_size(blob));
    free(blob);
}

static void let_fade(struct blob *blob)
{
    struct blob *none = NULL;

    tally_add(TALLY_ROUNDING, malloc_usable_size(blob));
    if (!atomic_compare_exchange_strong(&fading, &none, blob))
        end_fading(blob);
}

/* Returns the whole pages behind the first `capacity` bytes to the kernel. */
static void cut_pages(struct blob *blob, size_t capacity)
{
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    uintptr_t begin = ((uintptr_t)blob->data + capacity + page - 1) & ~(page - 1);
    uintptr_t end = ((uintptr_t)blob->data + blob->capacity) & ~(page - 1);

    blob->capacity = capacity;
    if (begin < end)
        madvise((void *)begin, end - begin, MADV_DONTNEED);
}

/* Returns about so many bytes of the fading blob to the kernel, at least FADING_STEP. Needs the lock. */
static void fade(size_t bytes)
{
    struct blob *blob = atomic_load(&fading);

    if (blob == NULL)
        return;
    if (bytes >= blob->capacity) {
        end_fading(blob);
        atomic_store(&fading, NULL);
        return;
    }
    cut_pages(blob, blob->capacity - bytes);
}

bool blob_fade(void)
{
    if (!is_fading() || pthread_mutex_trylock(&fading_lock) != 0)
        return false;
    fade(FADING_STEP);
    pthread_mutex_unlock(&fading_lock);
    return is_fading();
}

void blob_fade_now(size_t bytes)
{
    if (bytes < FADING_STEP || !is_fading())
        return;
    LOCKED(&fading_lock);
    fade(bytes);
}

/* ---- blobs ---- */

struct blob *blob_new(size_t capacity)
{
    struct blob *blob;

    if (capacity > SIZE_MAX - sizeof *blob)
        return NULL;
    blob_fade_now(capacity);
    if ((blob = malloc(sizeof *blob + capacity)) == NULL)
        return NULL;
    atomic_init(&blob->pins, 1);
    atomic_init(&blob->is_moving, false);
    blob->spent = 0;
    blob->is_answer = false;
    blob->capacity = capacity;
    account_new(blob);
    return blob;
}

struct blob *blob_new_with_room(size_t capacity)
{
    enum { TIMES = 8, CAPACITY_MAX = 1 << 30 };
    struct blob *empty, *grown;

    if (capacity < SPENT_BUFFER_MIN)
        return blob_new(capacity);
    if ((empty = blob_new(0)) == NULL)
        return NULL;
    if ((grown = blob_grow(empty, capacity,
                           capacity < CAPACITY_MAX / TIMES ? TIMES * capacity : CAPACITY_MAX)) == NULL)
        blob_unpin(&empty);
    return grown;
}

void blob_note_spent(struct blob *blob, size_t bytes)
{
    size_t units = bytes / SPENT_UNIT;

    CHECK(blob->spent + units <= blob->capacity / SPENT_UNIT);
    if (blob->spent + units > UINT16_MAX)
        return;
    blob->spent += (uint16_t)units;
    tally_add(TALLY_ROUNDING, units * SPENT_UNIT);
}

void blob_set_moving(struct blob *blob, bool is_moving)
{
    if (atomic_load_explicit(&blob->is_moving, memory_order_relaxed) != is_moving &&
        atomic_exchange_explicit(&blob->is_moving, is_moving, memory_order_relaxed) != is_moving)
        tally_add(TALLY_MOVING, is_moving ? blob->capacity : 0 - (uint64_t)blob->capacity);
}

void blob_pin(struct blob *blob)
{
    uint32_t before = atomic_fetch_add_explicit(&blob->pins, 1, memory_order_relaxed);

    CHECK(before > 0 && before < UINT32_MAX);
}

void blob_unpin(struct blob **blob)
{
    struct blob *b = *blob;

    *blob = NULL;
    if (b == NULL)
        return;
    /* The release of each unpin pairs with the acquire of the last one. So all other threads have
     * finished using the bytes before they are freed. */
    if (atomic_fetch_sub_explicit(&b->pins, 1, memory_order_acq_rel) != 1)
        return;
    account_gone(b);
    if (b->capacity >= FADING_MIN && b->capacity <= FADING_MAX)
        let_fade(b);
    else
        free(b);
}

bool blob_is_sole(const struct blob *blob)
{
    return atomic_load_explicit(&blob->pins, memory_order_acquire) == 1; /* pairs with blob_unpin() */
}

/* Like realloc(), but a large blob is not in memory twice. Until the caller accounts for the new blob, a
 * measurement of the heap must not find both. */
static struct blob *reallocate(struct blob *blob, size_t room)
{
    struct slice bytes = {blob->data, blob->capacity};
    struct spent_pages *spent = spent_pages_new(bytes);
    struct blob *moved;

    if (spent == NULL)
        return realloc(blob, sizeof *blob + room);
    tally_add(TALLY_ROUNDING, 2 * room);
    if ((moved = malloc(sizeof *blob + room)) != NULL) {
        memcpy(moved, blob, sizeof *blob);
        spent_pages_copy(spent, moved->data, bytes);
        free(blob);
    }
    tally_add(TALLY_ROUNDING, 0 - (uint64_t)(2 * room));
    spent_pages_free(&spent);
    return moved;
}

struct blob *blob_grow(struct blob *blob, size_t capacity, size_t room)
{
    struct blob *grown = blob;
    size_t before = blob->capacity, was_rounded = rounding(blob);

    CHECK(atomic_load_explicit(&blob->pins, memory_order_relaxed) == 1);
    if (capacity <= blob->capacity)
        return blob;
    if (capacity > SIZE_MAX - sizeof *blob)
        return NULL;
    room = room > capacity && room <= SIZE_MAX - sizeof *blob ? room : capacity;
    blob_fade_now(capacity - blob->capacity);
    blob_set_moving(blob, false);
    if (malloc_usable_size(blob) < sizeof *blob + capacity && (grown = reallocate(blob, room)) == NULL &&
        (grown = reallocate(blob, capacity)) == NULL)
        return NULL;
    grown->capacity = capacity;
    account_change(grown, before, was_rounded);
    return grown;
}

size_t blob_room(struct blob *blob)
{
    return malloc_usable_size(blob) - sizeof *blob;
}

struct blob *blob_shorten(struct blob *blob, size_t capacity)
{
    struct blob *shorter = blob;
    size_t before = blob->capacity, was_rounded = rounding(blob);

    CHECK(atomic_load_explicit(&blob->pins, memory_order_relaxed) == 1 && capacity <= blob->capacity);
    blob_set_moving(blob, false);
    if (capacity >= SPENT_BUFFER_MIN) /* it keeps its addresses, so that it need not move to grow again */
        cut_pages(blob, capacity);
    else if ((shorter = realloc(blob, sizeof *blob + capacity)) == NULL)
        shorter = blob;
    shorter->capacity = capacity;
    account_change(shorter, before, was_rounded);
    return shorter;
}

uint64_t blob_bytes_total(void)
{
    return tally_sum(TALLY_ALIVE);
}

uint64_t blob_bytes_moving(void)
{
    return tally_sum(TALLY_MOVING);
}

uint64_t blob_bytes_rounding(void)
{
    return tally_sum(TALLY_ROUNDING);
}
