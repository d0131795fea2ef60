#include "server/store/blob.h"

#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/lock.h"

/* Each thread counts in a cache line of its own, as long as there are enough. Another thread may free a blob,
 * so only the sums mean something. */
enum tally { TALLY_ALIVE, TALLY_ROUNDING, TALLIES };
enum { TALLY_LINES = 64 };
static struct {
    _Alignas(64) _Atomic uint64_t bytes[TALLIES];
} tallies[TALLY_LINES];
static _Atomic unsigned tally_threads;

static void tally_add(enum tally tally, uint64_t bytes)
{
    static _Thread_local unsigned number;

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
    FADING_LEAST = 8 << 20, /* the kernel needs about a millisecond to take back so much */
    FADING_MOST = 65 << 20, /* the process may exceed its limit by so much for a moment */
    FADING_STEP = 1 << 20,
};
/* The blob that fades, or NULL. Its `capacity` is the part that is left. Any thread may set the pointer while
 * it is NULL. For everything else, a thread needs the lock. */
static _Alignas(64) struct blob *_Atomic fading;
static pthread_mutex_t fading_lock = PTHREAD_MUTEX_INITIALIZER;

/* Returns how many bytes the allocator has added. Its size classes differ by up to a fifth. */
static size_t rounding(struct blob *blob)
{
    return malloc_usable_size(blob) - sizeof *blob - blob->capacity;
}

static void account_new(struct blob *blob)
{
    tally_add(TALLY_ALIVE, sizeof *blob + blob->capacity);
    tally_add(TALLY_ROUNDING, rounding(blob));
}

static void account_gone(struct blob *blob)
{
    tally_add(TALLY_ALIVE, 0 - (uint64_t)(sizeof *blob + blob->capacity));
    tally_add(TALLY_ROUNDING, 0 - (uint64_t)rounding(blob));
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

/* Returns about so many bytes of the fading blob to the kernel, at least FADING_STEP. Needs the lock. */
static void fade(size_t bytes)
{
    struct blob *blob = atomic_load(&fading);
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE), begin, end;

    if (blob == NULL)
        return;
    if (bytes >= blob->capacity) {
        end_fading(blob);
        atomic_store(&fading, NULL);
        return;
    }
    end = ((uintptr_t)blob->data + blob->capacity) & ~(page - 1);
    blob->capacity -= bytes;
    begin = ((uintptr_t)blob->data + blob->capacity + page - 1) & ~(page - 1);
    madvise((void *)begin, end - begin, MADV_DONTNEED);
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
    blob->capacity = capacity;
    account_new(blob);
    return blob;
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
    if (b->capacity >= FADING_LEAST && b->capacity <= FADING_MOST)
        let_fade(b);
    else
        free(b);
}

bool blob_is_sole(const struct blob *blob)
{
    return atomic_load_explicit(&blob->pins, memory_order_acquire) == 1; /* pairs with blob_unpin() */
}

struct blob *blob_grow(struct blob *blob, size_t capacity, size_t room)
{
    struct blob *grown = blob;

    CHECK(atomic_load_explicit(&blob->pins, memory_order_relaxed) == 1);
    if (capacity <= blob->capacity)
        return blob;
    if (capacity > SIZE_MAX - sizeof *blob)
        return NULL;
    room = room > capacity && room <= SIZE_MAX - sizeof *blob ? room : capacity;
    blob_fade_now(capacity - blob->capacity);
    account_gone(blob);
    if (malloc_usable_size(blob) < sizeof *blob + capacity &&
        (grown = realloc(blob, sizeof *blob + room)) == NULL &&
        (grown = realloc(blob, sizeof *blob + capacity)) == NULL) {
        account_new(blob);
        return NULL;
    }
    grown->capacity = capacity;
    account_new(grown);
    return grown;
}

struct blob *blob_shorten(struct blob *blob, size_t capacity)
{
    struct blob *shorter;

    CHECK(atomic_load_explicit(&blob->pins, memory_order_relaxed) == 1 && capacity <= blob->capacity);
    account_gone(blob);
    if ((shorter = realloc(blob, sizeof *blob + capacity)) == NULL)
        shorter = blob;
    shorter->capacity = capacity;
    account_new(shorter);
    return shorter;
}

uint64_t blob_bytes_total(void)
{
    return tally_sum(TALLY_ALIVE);
}

uint64_t blob_bytes_rounding(void)
{
    return tally_sum(TALLY_ROUNDING);
}
