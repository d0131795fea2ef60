/* command.h - the table row that describes a command, for RESP and for both memcached protocols.
 *
 * The rows are in command/commands.def (RESP) and in command/memcache/ (text and binary protocol). All code
 * that handles a request before its handler runs uses the row: it checks the number of arguments and the
 * login, prefetches keys, and implements CLIENT PAUSE, MULTI, clusters and origins. So a new command only
 * needs a row and a handler.
 *
 * A row describes most requests of its command. Sometimes the arguments change this, for example `SET` with
 * `NX` or `mg` with `N`. Then the row names a function that checks the arguments. */
#ifndef CORRAL_COMMAND_H
#define CORRAL_COMMAND_H

#include "server/core/exec.h"

/* The command flags of redis, with the names of COMMAND INFO, and some flags that only Corral has. */
enum command_flags {
    CMD_WRITE = 1 << 0,
    CMD_READONLY = 1 << 1,
    CMD_DENYOOM = 1 << 2,
    CMD_ADMIN = 1 << 3,
    CMD_FAST = 1 << 4,
    CMD_NO_AUTH = 1 << 5, /* allowed before AUTH */
    CMD_LOADING = 1 << 6,
    CMD_STALE = 1 << 7,
    CMD_NOSCRIPT = 1 << 8,
    CMD_PUBSUB = 1 << 9, /* its "keys" are channels */
    CMD_BLOCKING = 1 << 10,
    CMD_MOVABLE_KEYS = 1 << 11, /* COMMAND GETKEYS must parse the arguments to find the keys */
    CMD_NO_MULTI = 1 << 12,     /* refused between MULTI and EXEC */
    CMD_SKIP_MONITOR = 1 << 16,
    /* only Corral has the following flags */
    /* Executed at once even between MULTI and EXEC: EXEC, DISCARD, QUIT ... */
    CMD_NOT_QUEUED = 1 << 13,
    CMD_EXCLUSIVE = 1 << 14,     /* is atomic: it claims its keys, or closes the gate; see gate.h */
    CMD_IN_SUBSCRIBED = 1 << 15, /* allowed for a RESP2 client with subscriptions */
    CMD_REPEATS = 1 << 17,       /* a write that has the same result if it is executed twice */
    /* Returns a value or something about it, so missing keys are loaded from their origin. */
    CMD_SHOWS = 1 << 18,
    /* Also CMD_SHOWS, but its handler asks the origin for each missing key; see exec->park_on_origin_miss. */
    CMD_ASKS_LATE = 1 << 19,
    /* Runs a script or a transaction, or returns many members of a collection. The replies in group_io.h are
     * sent when it turns out to be long. */
    CMD_SENDS_FIRST = 1 << 20,
    /* Does not affect the requests behind it and uses no keys, for example PING. */
    CMD_PASSABLE = 1 << 21,
    CMD_QUIET = 1 << 22,  /* memcached: no reply if the last word is "noreply" */
    CMD_BASE64 = 1 << 23, /* memcached: the word "b" means that the key is encoded as base64 */
    CMD_BRIEF = 1 << 24, /* as cheap as CMD_FAST, although redis does not call it fast; see command_stats.h */
    /* Changes the session, so it must be executed at the node to which the client is connected. */
    CMD_OF_SESSION = 1 << 25,
    CMD_TAKES_TOKEN = 1 << 26, /* its third word is the token of the lease that it fills */
    /* Does not end the effect of CLIENT CACHING, which is for the next command. */
    CMD_KEEPS_CACHING = 1 << 27,
    CMD_WHEN_BUSY = 1 << 29, /* allowed while a script runs for a long time; scripts.h */
    /* The reply depends only on the arguments and on the value, so it stays correct until the value
     * changes. */
    CMD_LASTS = 1 << 30,
    CMD_MEMCACHED = 1 << 28, /* a memcached command, whose keys have at most 250 bytes */
};

/* Which nodes of a cluster execute a command, and how their replies are merged. */
enum command_asks {
    /* The node that serves all its keys; without keys, the node that received the request. */
    ASK_BY_KEYS,
    /* Each node executes the part with its own keys; the reply is one list in the order of the keys. */
    ASK_HOLDERS_LIST,
    ASK_HOLDERS_HITS, /* the reply is such a list without the missing keys: memcached's get */
    ASK_HOLDERS_SUM,
    ASK_HOLDERS_OK,
    ASK_ALL_OK, /* all nodes */
    /* All nodes. The request succeeds only if each node that may serve keys has executed it. */
    ASK_ALL_AGREED,
    ASK_ALL_SUM,
    ASK_ALL_LIST,  /* all nodes; the handler merges their replies: KEYS, PUBSUB */
    ASK_ALL_THERE, /* the same, but nodes that do not answer are left out: NODES */
    ASK_ALL_SCAN,  /* one node after the other; the cursor contains the current one */
    ASK_ANY,       /* any node that has a result: RANDOMKEY */
    ASK_ALL_TELL,  /* sent to the other nodes without waiting for their replies: PUBLISH */
    ASK_BY_QUEUE,  /* EXEC: the node that serves the keys of the queued requests */
    /* WATCH: only the node to which the client is connected, which must serve the keys. */
    ASK_HERE_ONLY,
};

/* What an origin that accepts writes gets for a command. */
enum command_writes {
    /* Cannot be expressed as "this key has this value" or "this key is deleted"; an error if it is a
     * write. */
    WRITES_OTHER,
    WRITES_TIME, /* changes only how long a value is kept, so the origin gets nothing */
    WRITES_VALUE,
    WRITES_SECONDS, /* the value comes after a time to live in seconds: SETEX */
    WRITES_MILLISECONDS,
    WRITES_DELETE,
};

/* Which words of a request are keys: first, first + step, ... up to and including `last`. If step is 0, there
 * are none. `apart` is one more key in front of them, or 0. */
struct key_words {
    uint32_t first, last, step, apart;
};

enum command_port {
    PORT_ANY_CLIENT,
    PORT_CLUSTER_CLIENT,
    PORT_CLUSTER_CLIENT_SELECTS /* cluster-databases */
};

struct command {
    const char *name; /* lower case */
    command_handler *handler;
    /* As in redis: the exact number of words including the command, or the negative minimum. */
    int16_t arity;
    uint32_t flags;
    int16_t first_key, last_key, key_step;            /* as in redis; 0 0 0 if there are no keys */
    const char *group, *since, *complexity, *summary; /* for COMMAND DOCS and HELP */
    /* The following columns are zero or NULL for most commands. */
    /* The keyspace events for keys that it writes and removes; NULL: its own name, and "del". */
    const char *event, *event_removed;
    /* EVALSHA: the command that takes the text of the script instead of its SHA-1. */
    const char *with_text;
    /* Memcached: the redis command that the user must be allowed to use; "": none. */
    const char *rights;
    uint8_t words_max; /* memcached: the most words in a line; 0: any number */
    /* With CMD_BLOCKING: the timeout in seconds is the first argument (1) or the last one (-1). */
    int8_t timeout_word;
    /* The command may need memory, but runs even if memory is full, because workers need it to empty their
     * queues. */
    bool consumes;
    bool leases; /* its reply may contain a lease */
    /* It adds to a list, stream or sorted set. Other clients may take this as a sign that the client's
     * earlier writes are done; see request/round.h. */
    bool pushes;
    bool trims;   /* it pops from a list, stream or sorted set, or removes a range of one */
    bool removes; /* it removes the named members of such a key. Unlike a trim, this may release a lock */
    enum command_asks asks;
    enum command_writes writes;
    /* Returns the flags for these arguments. */
    uint32_t (*flags_with)(uint32_t flags, const struct request *rq);
    /* With CMD_BLOCKING, instead of timeout_word: returns the index of the word with the timeout in
     * milliseconds, or 0. */
    uint32_t (*timeout_ms_with)(const struct request *rq);
    /* COPY and MOVE: returns the index of the word with the database in which they write their last key, or
     * 0. */
    uint32_t (*database_with)(const struct request *rq);
    /* Returns the keys, instead of first_key and so on. */
    struct key_words (*keys_with)(const struct request *rq);
    /* With some arguments, the command behaves like another one. Returns the row of that one. Use
     * command_row(). */
    const struct command *(*row_with)(const struct command *command, const struct request *rq);
    /* Returns the reason why a node of a cluster refuses the request from a client of that port, or NULL if
     * it is allowed. */
    const char *(*refused_in_cluster)(const struct request *rq, enum command_port port);
    const struct command_family *family; /* of its subcommands */
};

static inline uint32_t command_flags(const struct command *command, const struct request *rq)
{
    return command->flags_with != NULL ? command->flags_with(command->flags, rq) : command->flags;
}

/* Returns true for the commands that run a script or a function, for example EVAL and FCALL. */
static inline bool command_is_script(const struct command *command)
{
    return (command->flags & CMD_MOVABLE_KEYS) && strcmp(command->group, "scripting") == 0;
}

/* Returns true for the writes with which clients limit the length or the lifetime of a key. */
static inline bool command_limits_key(const struct command *command)
{
    return command->trims || command->removes || command->writes == WRITES_TIME;
}

/* Returns true for commands that concern all nodes of a cluster, for example KEYS. */
static inline bool command_asks_all(const struct command *command)
{
    return command->asks >= ASK_ALL_OK && command->asks <= ASK_ANY;
}

/* Returns true for commands that redis replicates although they are no writes. For example, PFCOUNT stores
 * its result. */
static inline bool command_may_replicate(const struct command *command)
{
    return command->asks == ASK_ALL_TELL || strcmp(command->name, "pfcount") == 0;
}

static inline const struct command *command_row(const struct command *command, const struct request *rq)
{
    return command != NULL && command->row_with != NULL ? command->row_with(command, rq) : command;
}

/* Returns where the keys of a request are. The number of words must be correct already. Channels count as
 * keys, as in COMMAND GETKEYS. */
struct key_words command_keys(const struct command *command, const struct request *rq);
static inline uint32_t keys_count(struct key_words keys)
{
    uint32_t in_row = keys.step > 0 && keys.last >= keys.first ? (keys.last - keys.first) / keys.step + 1 : 0;

    return in_row + (keys.apart != 0);
}
/* Returns the index of the last key in a request of argc words. argc must fit the arity. */
static inline uint32_t command_last_key(const struct command *command, uint32_t argc)
{
    int last = command->last_key;

    return last >= 0 ? (uint32_t)last : (uint32_t)((int64_t)argc + last);
}
/* Returns true if a memcached request says that its key is encoded as base64. Only for CMD_BASE64. */
bool command_has_base64(const struct request *rq);
/* Returns true if the request uses exactly one key, which is its first. `command` may be NULL, which returns
 * false. */
static inline bool command_is_of_one_key(const struct command *c, const struct request *rq)
{
    static const uint32_t others = CMD_EXCLUSIVE | CMD_ADMIN | CMD_PUBSUB | CMD_BLOCKING | CMD_MOVABLE_KEYS;

    return c != NULL && c->keys_with == NULL && c->first_key > 0 && !(c->flags & others) &&
           command_last_key(c, rq->argc) == (uint32_t)c->first_key &&
           !(c->flags & CMD_BASE64 && command_has_base64(rq));
}
/* Returns the index of the word that contains the key with this number, counted from 0. */
static inline uint32_t keys_word(struct key_words keys, uint32_t number)
{
    if (keys.apart == 0)
        return keys.first + number * keys.step;
    return number == 0 ? keys.apart : keys.first + (number - 1) * keys.step;
}
/* Returns a key as it is stored. If the key is encoded as base64, it is decoded into `room`. Returns data
 * NULL if the word is not a valid key. */
enum { COMMAND_KEY_ROOM = 256 };
struct slice command_key(const struct command *command, const struct request *rq, uint32_t word,
                         uint8_t room[COMMAND_KEY_ROOM]);

/* ---- the table of RESP commands; command/command_table.c ---- */

/* Returns the row of a command, or NULL if it is unknown. Upper and lower case are the same. */
const struct command *command_find(struct slice name);
size_t command_count(void);
const struct command *command_at(size_t i);
size_t command_number(const struct command *command); /* the index of a row in this table */

/* Writes the name of a command as people write it, for example "CLIENT LIST" for "client|list". */
enum { COMMAND_SPELLED_MAX = 48 };
void command_spell(const char *name, char text[COMMAND_SPELLED_MAX]);

/* Returns true if argc, the number of words including the command, fits the arity. */
static inline bool command_arity_ok(int arity, uint32_t argc)
{
    return arity >= 0 ? argc == (uint32_t)arity : argc >= (uint32_t)-arity;
}

/* ---- families ---- */

/* A command with subcommands, for example CLIENT, CONFIG or COMMAND. */
struct subcommand {
    const char *name;      /* lower case; NULL ends the table */
    const char *full_name; /* "client|list" */
    int arity;
    command_handler *handler;
};
struct command_family {
    const char *name;      /* "CLIENT" */
    const char *help_name; /* "client|help" */
    const struct subcommand *subcommands;
    /* The lines of HELP, with NULL at the end; the line about HELP itself is added automatically. */
    const char *const *help;
};
/* Checks the number of arguments and calls the handler of the subcommand. Answers HELP and unknown
 * subcommands itself. */
void command_family_run(struct exec *x, struct request *rq, const struct command_family *family);

#endif
