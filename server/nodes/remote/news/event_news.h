/* event_news.h - sends keyspace events to the nodes whose clients want them, and tells other nodes which
 * events the clients of this node want. push/event_interest.h explains this. */
#ifndef CORRAL_EVENT_NEWS_H
#define CORRAL_EVENT_NEWS_H

#include <stdbool.h>

#include "server/base/clock.h"

struct links;

/* Call it in each turn of the worker. Tells the other nodes what the clients want, if this has changed. */
void event_news_turn(struct links *links);
/* Call it when worker->happened is not empty. */
void event_news_send(struct links *links);

/* The state of this module in each worker. */
struct event_news_state {
    bool again;      /* a node did not get the last message */
    instant look_at; /* when to send it again */
};

#endif
