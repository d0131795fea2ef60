/* racy.h - reads memory that another thread may be changing at the same time.
 * Readers look at items and buckets without a lock, while a writer may be changing them. This is safe for
 * three reasons:
 * (1) The memory always stays mapped.
 * (2) Every length is checked against the segment before it is used.
 * (3) No result is used before the reader has seen that the version of the bucket is unchanged. The acquire
 *     fence before the second read of the version belongs to two places in the writer: the release fence
 *     after it has made the version odd, and the release store that makes it even again.
 * In C11, such a race is undefined for plain accesses, so words are read and written as relaxed atomics. In
 * production, whole values are copied by memcpy(), because no compiler that we know turns it into anything
 * but loads. For ThreadSanitizer, they are copied as relaxed atomics, so that it can check everything else.
 */
#ifndef CORRAL_RACY_H
#define CORRAL_RACY_H

#include <stdatomic.h>
#include <stdint.h>
#include <string.h>

static inline uint32_t racy_load32(const void *from)
{
    return __atomic_load_n((const uint32_t *)from, __ATOMIC_RELAXED);
}
static inline void racy_store32(void *to, uint32_t v)
{
    __atomic_store_n((uint32_t *)to, v, __ATOMIC_RELAXED);
}
static inline uint8_t racy_load8(const void *from)
{
    return __atomic_load_n((const uint8_t *)from, __ATOMIC_RELAXED);
}
static inline void racy_store8(void *to, uint8_t v)
{
    __atomic_store_n((uint8_t *)to, v, __ATOMIC_RELAXED);
}

#if defined(__SANITIZE_THREAD__)
/* Returns true if an aligned word can be copied here. Words need fewer checks of the sanitizer than bytes. */
static inline bool racy_word_fits(const void *racy, size_t left)
{
    return left >= sizeof(uint64_t) && (uintptr_t)racy % sizeof(uint64_t) == 0;
}
static inline void racy_read(void *to, const void *from, size_t n)
{
    const uint8_t *racy = from;
    uint8_t *mine = to;

    for (size_t i = 0; i < n;) {
        if (racy_word_fits(racy + i, n - i)) {
            uint64_t word = __atomic_load_n((const uint64_t *)(racy + i), __ATOMIC_RELAXED);

            memcpy(mine + i, &word, sizeof word);
            i += sizeof word;
        } else {
            mine[i] = racy_load8(racy + i);
            i++;
        }
    }
}
static inline void racy_write(void *to, const void *from, size_t n)
{
    const uint8_t *mine = from;
    uint8_t *racy = to;

    for (size_t i = 0; i < n;) {
        if (racy_word_fits(racy + i, n - i)) {
            uint64_t word;

            memcpy(&word, mine + i, sizeof word);
            __atomic_store_n((uint64_t *)(racy + i), word, __ATOMIC_RELAXED);
            i += sizeof word;
        } else {
            racy_store8(racy + i, mine[i]);
            i++;
        }
    }
}
static inline void racy_clear(void *to, size_t n)
{
    for (size_t i = 0; i < n; i++)
        racy_store8((uint8_t *)to + i, 0);
}
static inline bool racy_equals(const void *racy, const void *mine, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (racy_load8((const uint8_t *)racy + i) != ((const uint8_t *)mine)[i])
            return false;
    return true;
}
/* ThreadSanitizer does not understand fences. It needs none here, because every access is atomic. */
static inline void racy_fence_acquire(void)
{
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}
static inline void racy_fence_release(void)
{
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}
#else
static inline void racy_read(void *to, const void *from, size_t n)
{
    memcpy(to, from, n);
}
static inline void racy_write(void *to, const void *from, size_t n)
{
    memcpy(to, from, n);
}
static inline void racy_clear(void *to, size_t n)
{
    memset(to, 0, n);
}
/* Returns 0 if eight bytes are the same. */
static inline uint64_t racy_difference(const uint8_t *a, const uint8_t *b)
{
    uint64_t words[2];

    memcpy(&words[0], a, sizeof words[0]);
    memcpy(&words[1], b, sizeof words[1]);
    return words[0] ^ words[1];
}
/* The callers compare keys. These are short, so a call of memcmp() would take longer. */
static inline bool racy_equals(const void *racy, const void *mine, size_t n)
{
    const uint8_t *a = racy, *b = mine;

    if (n >= 16) {
        for (size_t at = 0; at < n - 16; at += 16) {
            if ((racy_difference(a + at, b + at) | racy_difference(a + at + 8, b + at + 8)) != 0)
                return false;
        }
        return (racy_difference(a + n - 16, b + n - 16) | racy_difference(a + n - 8, b + n - 8)) == 0;
    }
    if (n >= 8)
        return (racy_difference(a, b) | racy_difference(a + n - 8, b + n - 8)) == 0;
    while (n > 0 && a[n - 1] == b[n - 1])
        n--;
    return n == 0;
}
static inline void racy_fence_acquire(void)
{
    atomic_thread_fence(memory_order_acquire);
}
static inline void racy_fence_release(void)
{
    atomic_thread_fence(memory_order_release);
}
#endif

#endif
