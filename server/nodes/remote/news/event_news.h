/* event_news.h - tells other nodes which keyspace events the clients of this node want. push/event_interest.h
 * explains this. */
#ifndef CORRAL_EVENT_NEWS_H
#define CORRAL_EVENT_NEWS_H

#include "server/base/clock.h"

struct links;

/* Call it in each turn of the worker. Tells the other nodes what the clients want, if this has changed. */
void event_news_turn(struct links *links);

/* The state of this module in each worker. */
struct event_news_state {
    bool again;      /* a node did not get the last message */
    instant look_at; /* when to send it again */
};

#endif
