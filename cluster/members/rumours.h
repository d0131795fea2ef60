/* rumours.h - remembers which members or granules have news, and how often the news was sent
 *
 * A rumour is only the index of its subject. The sender adds the current data when it writes a packet.
 * Rumours that were sent least often come first. Each rumour is sent `limit` times and then forgotten, so a
 * cluster without changes sends none. */
#ifndef CORRAL_RUMOURS_H
#define CORRAL_RUMOURS_H

#include <stdint.h>

enum { RUMOURS_END = UINT32_MAX, RUMOUR_TIMES_MAX = 32 };

struct rumours;

struct rumours *rumours_new(void); /* returns NULL if memory is short */
void rumours_free(struct rumours **);
/* Starts a new rumour, or starts the present one about this subject again. If memory is short, nothing is
 * sent, and the next comparison between two nodes spreads the news. */
void rumours_put(struct rumours *, uint32_t subject);
void rumours_drop(struct rumours *, uint32_t subject);
uint32_t rumours_count(const struct rumours *);
bool rumours_has(const struct rumours *, uint32_t subject);

/* Return the next rumour, or RUMOURS_END after the last one. Those that were sent least often come first.
 * Between these calls, only rumours_told() for the current rumour is allowed. */
uint32_t rumours_first(struct rumours *);
uint32_t rumours_next(struct rumours *);
/* Counts that the current rumour was sent once more, and drops it after `limit` times. */
void rumours_told(struct rumours *, uint32_t subject, unsigned limit);

#endif
