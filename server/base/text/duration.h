/* duration.h - reads a length of time, such as 500ms, 1.5h or "10 seconds". */
#ifndef CORRAL_DURATION_H
#define CORRAL_DURATION_H

#include <stdint.h>

/* A number without a unit means seconds, unless `needs_unit` is set. Returns false if the text is invalid. */
bool duration_read(const char *text, bool needs_unit, int64_t *ms);

#endif
