/* flush_news.h - tells nodes that join or restart about a delayed flush_all.
 *
 * Each node with such a flush sends FLUSHDB PLANNED to all members whenever they change. It gives no granule
 * away until all have answered, or just before the flush is due: the recipient might already have flushed. */
#ifndef CORRAL_FLUSH_NEWS_H
#define CORRAL_FLUSH_NEWS_H

#include "server/core/state.h"

/* Worker 0 calls it regularly. */
void flush_news_tick(struct worker *worker);
/* For the control thread: returns false if granules must stay here for now. */
bool flush_news_lets_go(const struct server *server);

#endif
