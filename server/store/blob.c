#include "server/store/blob.h"

#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "server/base/check.h"

/* This counter has its own cache line, because all workers change it when they create and free large
 * values. */
static _Alignas(64) _Atomic uint64_t bytes_alive;
static _Atomic uint64_t bytes_rounding;

enum {
    FADING_LEAST = 8 << 20, /* the kernel needs about a millisecond to take back so much */
    FADING_STEP = 1 << 20,
};
/* The blob whose pages are being returned. Its `capacity` is the part that is left. */
static _Alignas(64) struct blob *_Atomic fading;

/* Returns how many bytes the allocator has added. Its size classes differ by up to a fifth. */
static size_t rounding(struct blob *blob)
{
    return malloc_usable_size(blob) - sizeof *blob - blob->capacity;
}

static void account_new(struct blob *blob)
{
    atomic_fetch_add_explicit(&bytes_alive, sizeof *blob + blob->capacity, memory_order_relaxed);
    atomic_fetch_add_explicit(&bytes_rounding, rounding(blob), memory_order_relaxed);
}

static void account_gone(struct blob *blob)
{
    atomic_fetch_sub_explicit(&bytes_alive, sizeof *blob + blob->capacity, memory_order_relaxed);
    atomic_fetch_sub_explicit(&bytes_rounding, rounding(blob), memory_order_relaxed);
}

struct blob *blob_new(size_t capacity)
{
    struct blob *blob;

    if (capacity > SIZE_MAX - sizeof *blob)
        return NULL;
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

static void end_fading(struct blob *blob)
{
    atomic_fetch_sub_explicit(&bytes_rounding, malloc_usable_size(blob), memory_order_relaxed);
    free(blob);
}

/* Only one blob fades at a time, so that little memory is returned late. */
static void let_fade(struct blob *blob)
{
    struct blob *none = NULL;

    if (blob->capacity < FADING_STEP || !atomic_compare_exchange_strong(&fading, &none, blob))
        end_fading(blob);
}

bool blob_fade(void)
{
    struct blob *blob;
    uintptr_t page, begin;

    if (atomic_load_explicit(&fading, memory_order_relaxed) == NULL ||
        (blob = atomic_exchange(&fading, NULL)) == NULL)
        return false;
    page = (uintptr_t)sysconf(_SC_PAGESIZE);
    blob->capacity -= FADING_STEP;
    begin = ((uintptr_t)blob->data + blob->capacity + page - 1) & ~(page - 1);
    madvise((void *)begin, FADING_STEP - page, MADV_DONTNEED);
    let_fade(blob);
    return true;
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
    if (b->capacity < FADING_LEAST) {
        free(b);
        return;
    }
    atomic_fetch_add_explicit(&bytes_rounding, malloc_usable_size(b), memory_order_relaxed);
    let_fade(b);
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
    return atomic_load_explicit(&bytes_alive, memory_order_relaxed);
}

uint64_t blob_bytes_rounding(void)
{
    return atomic_load_explicit(&bytes_rounding, memory_order_relaxed);
}
