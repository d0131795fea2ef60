/* side.h - one of the two servers between which `corral import` copies keys. Requests are pipelined.
 *
 * A redis cluster is one side with a connection to each master. All other servers have one connection,
 * because each node of Corral answers for its whole cluster.
 *
 * When a connection breaks, side_receive() returns NULL until side_open() has connected again. */
#ifndef CORRAL_TOOL_SIDE_H
#define CORRAL_TOOL_SIDE_H

#include <stddef.h>

#include "server/tool/import/known.h"
#include "server/tool/node.h"

enum { SIDE_LINKS_MAX = 512, SIDE_HOST_MAX = 256 };

struct listener;
struct listed_member;

struct side_link {
    struct node node;
    char host[SIDE_HOST_MAX]; /* of a master */
    int db;                   /* the database that is selected */
    char run_id[VALUE_MAX];   /* of the process that answered first. "" if it reports none */
};

struct side {
    const char *name; /* for messages: "redis://old-host:6379" */
    struct node node; /* the address that the user has given */
    bool has_port;    /* otherwise, node.port is that of Redis */
    int only_db;      /* -1: all databases */
    enum known_side which;
    bool is_source;     /* of an import, so it has to serve all its slots */
    bool is_write_only; /* no item is read from it */
    struct side_link *links;
    size_t links_len;
    struct side_link *link; /* the one that side_send() and side_receive() use */
    uint16_t *link_of_slot; /* NULL unless the server is a redis cluster */
    /* What kind of server it is. */
    bool is_corral, is_replica;
    bool wants_valkey_hash; /* see valkey_hash.h */
    bool is_named;          /* the connections have the name side_client_name() */
    bool has_restarted;
    bool lacks_slots;      /* it is a cluster of Corral, and no node serves some of the slots */
    char epoch[VALUE_MAX]; /* of such a cluster */
    int64_t ahead_ms;      /* its clock is at most so far ahead of ours */
    /* Used by key_events.c. */
    struct listener *listeners;
    size_t listeners_len;
    struct listed_member *members; /* NULL, or what the listeners of a cluster's nodes point to */
    bool has_members;              /* the server is a node of Corral, perhaps in a cluster */
    bool lost;                     /* a connection broke, so changes may have been missed */
    char why[VALUE_MAX];
};

/* Connects to the given address only. Ends the program if that fails. */
void side_connect(struct side *side);
/* The same, but also finds out what kind of server it is, and connects to all masters of a redis cluster. */
void side_begin(struct side *side);
/* Connects again. Returns false if that fails. */
bool side_open(struct side *side);
/* Connects again after a connection broke, and selects the same database. Ends the program if that fails, or
 * if the server has restarted. */
void side_reconnect(struct side *side);
/* Ends the program, or loses the connection if `may_retry`, unless the source has all its slots at the nodes
 * where they were at the last call, or when it was opened. Otherwise, a scan may have missed keys. Only
 * concerns Corral clusters. */
void side_check_slots(struct side *side, bool may_retry);
void side_close(struct side *side);
/* Prints an error and ends the program. */
void side_end(const struct side *side, const char *what, const char *why) __attribute__((noreturn));
/* Notes that the connection has broken. */
void side_lose(struct side *side, const char *why);
const char *side_client_name(void);
/* Updates ahead_ms. */
void side_read_clock(struct side *side);

/* Chooses the connection for this key. Call it before a request, and again before reading its reply. */
void side_aim(struct side *side, struct slice key);
void side_send(struct side *side, int argc, const char **argv, const size_t *lens);
/* Sends a command of one or two words, and the key. */
void side_send_key(struct side *side, const char *command, const char *subcommand, struct slice key);
/* Returns the next reply, which can be an error. The caller frees it. */
redisReply *side_receive(struct side *side);
/* Sends a request and returns the reply. The words must not contain zero bytes. */
redisReply *side_ask(struct side *side, int argc, const char **argv);
/* Selects the database on all connections. side_select() ends the program if there is no such database, and
 * side_try_select() returns false. */
void side_select(struct side *side, int db);
bool side_try_select(struct side *side, int db);

#endif
