/* sentinel_inside.h - shared by the files of this folder: the known nodes, and the latest messages. */
#ifndef CORRAL_SENTINEL_INSIDE_H
#define CORRAL_SENTINEL_INSIDE_H

#include "server/options/announce.h"
#include "server/sentinel/sentinel.h"

struct sentinel_node {
    struct node_id id;
    uint64_t boots; /* each process of a node may have other ports */
    char host[HOSTNAME_MAX + 1];
    struct sentinel_ports ports; /* valid when the node has answered */
    bool is_self, is_active;     /* not active: it is about to stop, or has weight 0 */
    bool has_answered;
    instant asks_again;
};

enum {
    SENTINEL_NEWS_KEPT = 16, /* a worker that has missed more sends only the latest messages */
    SENTINEL_NEWS_MAX = OPTION_VALUE_MAX + 4 * HOSTNAME_MAX,
};

struct sentinel {
    struct sentinel_node alone; /* this node while there are no others; its host depends on the client */
    pthread_mutex_t lock;       /* for all below. Only worker 0 changes them, except for `sent` */
    /* The living nodes in the order of their ids. There are none without a cluster. */
    struct sentinel_node *nodes;
    size_t nodes_len;
    uint64_t followed;           /* the version of the routes from which they come */
    struct sentinel_node master; /* a copy of the node that this one names */
    instant doubts_since;        /* since when newer routes lack one of these nodes; ms 0: they do not */
    uint64_t switches;
    struct sentinel_news {
        const char *channel;
        char text[SENTINEL_NEWS_MAX];
    } news[SENTINEL_NEWS_KEPT];
    uint64_t published;
    uint64_t sent[]; /* for each worker: how many messages its subscribers have got */
};

/* ---- sentinel_nodes.c ---- */

/* Worker 0 calls this regularly in a cluster. */
void sentinel_follow(struct worker *w, struct sentinel *s);

/* ---- sentinel_news.c ---- */

/* The caller must hold the lock. */
void sentinel_publish(struct sentinel *s, const char *channel, const char *format, ...)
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
