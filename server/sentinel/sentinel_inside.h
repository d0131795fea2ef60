/* sentinel_inside.h - shared by the files of this folder: the known nodes, and the latest messages. */
#ifndef CORRAL_SENTINEL_INSIDE_H
#define CORRAL_SENTINEL_INSIDE_H

#include "server/sentinel/election.h"
#include "server/sentinel/sentinel.h"

enum {
    SENTINEL_NEWS_KEPT = 16, /* a worker that has missed more sends only the latest messages */
    SENTINEL_NEWS_MAX = OPTION_VALUE_MAX + 4 * HOSTNAME_MAX,
};

struct sentinel {
    struct sentinel_node alone;  /* this node while there are no others; its host depends on the client */
    pthread_mutex_t lock;        /* for all below */
    struct sentinel_nodes nodes; /* the living ones. There are none without a cluster */
    uint64_t followed;           /* the version of the routes from which they come */
    struct election election;
    uint64_t term; /* serving_term() at the last turn of the election */
    bool names_master;
    struct sentinel_node master; /* a copy of the node that this one names, or has named last */
    uint64_t switches;
    struct sentinel_news {
        const char *channel;
        bool is_after_exit; /* the former master has closed the connections of its clients */
        char text[SENTINEL_NEWS_MAX];
    } news[SENTINEL_NEWS_KEPT];
    uint64_t published;
    uint64_t sent[]; /* for each worker: how many messages its subscribers have got */
};

/* ---- sentinel_nodes.c ---- */

/* Worker 0 calls this regularly in a cluster. */
void sentinel_follow(struct worker *w, struct sentinel *s);

/* Any thread may call it, in a cluster. */
bool sentinel_has_quorum(const struct server *server);
/* Returns true if all nodes should name the same master. */
bool sentinel_is_common(const struct server *server);

/* ---- sentinel_news.c ---- */

/* The caller must hold the lock. Returns the message. */
struct sentinel_news *sentinel_publish(struct sentinel *s, const char *channel, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Sends new messages to the subscribers of this worker. */
void sentinel_deliver(struct worker *w, struct sentinel *s);
/* SUBSCRIBE and PSUBSCRIBE; UNSUBSCRIBE and PUNSUBSCRIBE */
void sentinel_subscribe(struct exec *x, struct request *rq);
void sentinel_unsubscribe(struct exec *x, struct request *rq);

/* ---- sentinel_replies.c ---- */

void sentinel_command(struct exec *x, struct request *rq);
void sentinel_info(struct exec *x, struct request *rq);
void sentinel_role(struct exec *x, struct request *rq);

#endif
