/* words.h - functions for the last columns of commands.def: flags and keys that depend on the arguments. */
#ifndef CORRAL_COMMAND_WORDS_H
#define CORRAL_COMMAND_WORDS_H

#include "server/core/command.h"

/* SET must not be executed twice if one of its options reads the old value. */
uint32_t set_flags(uint32_t flags, const struct request *rq);
/* ZADD must not be executed twice if it has the option INCR. */
uint32_t zadd_flags(uint32_t flags, const struct request *rq);
/* Some subcommands of CLIENT are for administrators. */
uint32_t client_flags(uint32_t flags, const struct request *rq);
struct key_words corral_keys(const struct request *rq);
/* MONITOR shows the command that CORRAL TRACE executes, so it does not show CORRAL TRACE itself. Other nodes
 * may send CORRAL FOLLOWED name OTHERS (handover/watermark.h). */
uint32_t corral_flags(uint32_t flags, const struct request *rq);

/* SCRIPT KILL must work while the server executes nothing else. */
uint32_t script_flags(uint32_t flags, const struct request *rq);

/* The key of OBJECT, for example OBJECT ENCODING key. */
struct key_words object_keys(const struct request *rq);
struct key_words stream_key(const struct request *rq);  /* the key of XGROUP and XINFO */
struct key_words stream_keys(const struct request *rq); /* the keys after STREAMS */
/* XREAD and XREADGROUP wait only with the option BLOCK. */
uint32_t stream_flags(uint32_t flags, const struct request *rq);
/* The words behind BLOCK of XREAD and XREADGROUP, and behind WAIT of GETLEASE. */
uint32_t stream_timeout(const struct request *rq);
uint32_t getlease_timeout(const struct request *rq);
/* Two subcommands of XGROUP add data. */
uint32_t xgroup_flags(uint32_t flags, const struct request *rq);
struct key_words memory_keys(const struct request *rq);
/* The keys of EVAL and similar commands, where a number says how many of the next arguments are keys. */
struct key_words script_keys(const struct request *rq);
/* The keys of commands whose first argument is the number of keys, for example SINTERCARD. */
struct key_words counted_keys(const struct request *rq);
/* The key of SORT, and the key after its option STORE. */
struct key_words sort_keys(const struct request *rq);
/* Like counted_keys(), but each key is followed by its value: MSETEX. */
struct key_words counted_pairs(const struct request *rq);
/* The keys of ZUNIONSTORE and similar commands: first the destination, then the number of keys. */
struct key_words stored_keys(const struct request *rq);
/* The keys of GEORADIUS and GEORADIUSBYMEMBER, including the key after STORE or STOREDIST. */
struct key_words georadius_keys(const struct request *rq);
/* No keys. SUNSUBSCRIBE uses this, so that its channels do not send it to another node. */
struct key_words no_keys(const struct request *rq);
/* The word with the target database. */
uint32_t copy_database(const struct request *rq);
uint32_t move_database(const struct request *rq);

/* These functions return an error text if a request must not select or name another database, else NULL.
 * Clients of the cluster port have only database 0, like in redis cluster. Clients of the other ports have
 * all databases, but cannot swap two of them on all nodes at the same moment. */
const char *select_refused(const struct request *rq, enum command_port port);
const char *copy_refused(const struct request *rq, enum command_port port);
const char *move_refused(const struct request *rq, enum command_port port);
const char *swapdb_refused(const struct request *rq, enum command_port port);

/* ---- INVALIDATE ---- */

/* Returns true if INVALIDATE names groups of keys instead of keys. */
bool names_group(const struct request *rq);
const struct command *invalidate_row(const struct command *invalidate, const struct request *rq);

#endif
