/* stream_news.h - carries the messages of push/peer_streams.h. Nodes of 0.4.0 get each record as a notice. */
#ifndef CORRAL_STREAM_NEWS_H
#define CORRAL_STREAM_NEWS_H

#include <stdint.h>

#include "server/base/timers.h"

struct links;

/* Worker 0 calls this in each turn. */
void stream_news_turn(struct links *links);

struct stream_news_state {
    uint64_t followed;  /* the version of the routes at the last turn */
    instant look_at;    /* ms 0: never */
    struct timer timer; /* wakes the worker then */
};

#endif
