/* change_times.h - says when a key last changed, for transactions that read keys of several nodes.
 *
 * The answer may be too late, but is never too early. The table works like a count-min sketch: a change
 * writes its time into two cells, and the answer is the earlier one. So it needs no memory for each key, and
 * also knows keys that do not exist. Times are those of clock_ticks_ns(). Any thread may use the table. */
#ifndef CORRAL_CHANGE_TIMES_H
#define CORRAL_CHANGE_TIMES_H

#include <stdint.h>

enum { CHANGE_CELLS = 1 << 15 };

static inline uint16_t change_first_cell(uint64_t hash)
{
    return (uint16_t)(hash % CHANGE_CELLS);
}
static inline uint16_t change_second_cell(uint64_t hash)
{
    return change_first_cell(hash / CHANGE_CELLS);
}

struct change_times;

/* Returns NULL if memory is short. */
struct change_times *change_times_new(void);
void change_times_free(struct change_times **times);

/* The owner notes all changes between these two calls. At other times, the answer is INT64_MAX. */
void change_times_start(struct change_times *times, int64_t now_ns);
void change_times_stop(struct change_times *times);

void change_times_note(struct change_times *times, uint64_t hash, int64_t now_ns);
void change_times_note_all(struct change_times *times, int64_t now_ns);
int64_t change_times_last_ns(const struct change_times *times, uint64_t hash);
/* Counts only the changes that concern all keys. */
int64_t change_times_last_of_all_ns(const struct change_times *times);

#endif
