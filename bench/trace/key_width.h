/* key_width.h - recognises files of binary keys without a header, as cache2k and Caffeine publish them. */
#ifndef CORRAL_BENCH_TRACE_KEY_WIDTH_H
#define CORRAL_BENCH_TRACE_KEY_WIDTH_H

#include <stddef.h>

/* Returns 4 or 8 bytes, or 0 if the data does not clearly consist of such keys. */
unsigned key_width_guess(const char *data, size_t len);

#endif
