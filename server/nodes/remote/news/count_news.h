/* count_news.h - sends and answers the message COUNTS; peer_counts.h explains it. */
#ifndef CORRAL_COUNT_NEWS_H
#define CORRAL_COUNT_NEWS_H

struct worker;

/* Call it in each turn. So the worker that has changed a count usually sends it, too. */
void count_news_turn(struct worker *worker);
/* Worker 0 calls this regularly. */
void count_news_tick(struct worker *worker);

#endif
