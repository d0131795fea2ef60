/* vector.h - types for loops that work on many bytes at once, whichever instructions the processor has. */
#ifndef CORRAL_VECTOR_H
#define CORRAL_VECTOR_H

#include <stdint.h>

typedef uint8_t u8x16 [[gnu::vector_size(16)]];
typedef uint32_t u32x4 [[gnu::vector_size(16)]];
typedef uint8_t u8x32 [[gnu::vector_size(32)]];
typedef uint32_t u32x8 [[gnu::vector_size(32)]];
typedef uint64_t u64x4 [[gnu::vector_size(32)]];

/* Compiles a static function for three generations of x86-64, of which the dynamic loader chooses one. musl's
 * loader cannot do this, and the sanitizers are not ready when it happens. */
#if defined(__x86_64__) && defined(__GLIBC__) && !defined(CORRAL_SANITIZED)
#define VECTOR_CLONES [[gnu::target_clones("arch=x86-64-v3", "arch=x86-64-v2", "default")]]
#else
#define VECTOR_CLONES
#endif

#endif
