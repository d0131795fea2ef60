/* memcache.h - executes requests of the memcached protocols.
 *
 * dispatch.c parses the requests, and these functions reply to them. A handler appends its reply to x->out,
 * and keeps no pointer into the request. */
#ifndef CORRAL_COMMAND_MEMCACHE_H
#define CORRAL_COMMAND_MEMCACHE_H

#include "protocol/memcache_binary.h"
#include "server/core/command.h"
#include "server/metrics/prefixes.h"

/* Executes a valid line, with its data block if the command has one. `command` is the command's row in the
 * table (lines.h), or NULL if there is no such command. `quit` sets session->close_after_reply. */
void memcache_execute(struct exec *x, const struct command *command, struct request *rq);
/* Replies to a request that the parser refused. `error` is the text without CR LF. `too_large` means that the
 * data block was larger than max-item-size and was thrown away. In this case, a `set` also removes the old
 * value. */
void memcache_refused(struct exec *x, struct request *rq, const char *error, bool too_large);

/* ---- the binary protocol ---- */

/* Returns the row for the opcode of a packet, or NULL if there is no such opcode. The row has the name of the
 * corresponding command in the text protocol. */
const struct command *binary_command(const struct request *rq);
void binary_execute(struct exec *x, struct request *rq);
/* Replies to a packet that binary_parse() refused, because its header contradicts itself or its value was too
 * large. */
void binary_refused(struct exec *x, struct request *rq);
/* Translates a packet into a line of the text protocol, for MONITOR. Quiet opcodes look like the others, and
 * passwords are left out. The expiry time of a value follows it, like in redis's SET. The result points into
 * `room`. */
struct binary_words {
    struct slice words[5];
    uint8_t seconds[20];
};
struct request binary_in_words(const struct request *rq, struct binary_words *room);
/* Replies that the origin of a key has failed. `text` is the reason. */
void binary_refuse_origin(struct exec *x, const struct request *rq, const char *text);
/* Replies that the user does not have the right to send this request. */
void binary_refuse_access(struct exec *x, const struct request *rq);
/* Reads the flags and the expiry time of a SET or SETQ without a cas number. Returns false for all other
 * packets. */
bool binary_read_set(const struct request *rq, uint32_t *flags, int64_t *exptime);
/* Another node or the origin has executed a set or delete. These functions write the same reply as its
 * handler. */
void binary_answer_written(struct exec *x, const struct request *rq, bool found);
void memcache_meta_answer_written(struct exec *x, const struct request *rq, bool found);
/* Refuses an unfinished packet because it is too long for a client that has not yet sent its password. `head`
 * is the header of the packet. */
void binary_refuse_stranger(struct exec *x, const uint8_t *head);
/* Returns false if the packet is unknown, or would close its connection. */
bool binary_is_well_formed(const struct request *rq);
bool binary_is_quiet(const struct request *rq);
/* Returns true for the packets of SASL, and those that a client may send before them. */
bool binary_needs_no_login(const struct request *rq);

/* ---- functions for the handlers ---- */

/* Describes the reply to `stats`: either lines, or packets with the opcode and the opaque of the request. */
struct stats_reply {
    struct exec *x;
    const struct binary_header *binary; /* NULL: the reply consists of lines */
};
enum stats_outcome { STATS_DONE, STATS_RESET, STATS_UNKNOWN };
/* Replies with the statistics of `stats <group>`; "" is the general group. The caller writes the line or
 * packet that ends the list. */
enum stats_outcome memcache_stats(const struct stats_reply *reply, struct slice group);
/* Writes the "PREFIX ..." lines and END of `stats detail dump`. */
void memcache_detail_dump(struct exec *x);

/* Clients with auto-discovery ask for the list of nodes with "config get cluster". Older ones read this key
 * instead. */
#define MEMCACHE_CLUSTER_KEY "AmazonElastiCache:cluster"
enum { MEMCACHE_NODE_ROOM = 2 * OPTION_VALUE_MAX + 64 };
/* Returns the list of nodes: "<version>\n<host>|<ip>|<port> ...\n". `room` is used for the list of a node
 * without a cluster. */
struct slice memcache_nodes(struct exec *x, char room[MEMCACHE_NODE_ROOM]);
/* Writes "<head> 0 <bytes>", the list of nodes and an empty line. The caller writes END. */
void memcache_put_cluster(struct exec *x, const char *head);

/* Counts a read, a store or a delete for `stats detail`. */
void memcache_note(struct exec *x, struct slice key, enum prefix_event event);

#endif
