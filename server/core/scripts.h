/* scripts.h - stores the texts of scripts by their SHA-1, and controls a script that runs for too long.
 *
 * Rules:
 * (1) After a client has sent a script with EVAL or SCRIPT LOAD, all clients can call it by its SHA-1 until
 * SCRIPT FLUSH.
 * (2) All texts together use at most script-cache-limit bytes, with what the node stores for each script. If
 * there is no room for a new one, scripts that were only sent with EVAL are removed: first those that were
 * not called recently, then all of them. Their clients get NOSCRIPT, and send the text
 * again. Scripts from SCRIPT LOAD are never removed. If there is still no room, the new script is refused.
 * (3) Each worker compiles the scripts for itself (server/script/). It compiles them again after `age` has
 * changed. */
#ifndef CORRAL_SCRIPTS_H
#define CORRAL_SCRIPTS_H

#include <stdatomic.h>

#include "protocol/bytes.h"
#include "server/base/hash/sha1.h"

struct command;
struct request;
struct server;
struct session;
struct scripts;
struct slowlog;

/* The text of a script. It never changes. Each user pins it. */
struct script {
    _Atomic uint32_t pins;
    char sha[SHA1_HEX + 1];
    struct slice text; /* stored behind this struct */
};

struct scripts *scripts_new(void);
void scripts_free(struct scripts **scripts);

/* Finds a script and pins it. Returns NULL if it is unknown. The SHA-1 may have upper or lower case. */
struct script *scripts_find(struct server *server, struct slice sha);
/* Adds a script and pins it for the caller. `loaded` is true for SCRIPT LOAD. Returns NULL if there is no
 * room. */
struct script *scripts_add(struct server *server, struct slice text, bool loaded);
/* Gets all scripts of SCRIPT LOAD and pins them. Returns their number. The caller frees *all. */
size_t scripts_loaded(struct server *server, struct script ***all);
void script_unpin(struct script **script);
void scripts_flush(struct server *server);
/* Returns a number that changes when scripts were removed, or many were added. */
uint64_t scripts_age(const struct server *server);
void scripts_change_age(struct server *server);

struct scripts_stats {
    size_t number, bytes; /* `bytes`: the length of all texts */
    size_t lua_bytes;     /* memory that the Lua interpreters of all workers use */
};
struct scripts_stats scripts_stats(struct server *server);
void scripts_add_lua_bytes(struct server *server, int64_t more);

/* Returns true if the request calls a script or function with the flag "no-writes". */
bool scripts_declare_no_writes(struct server *server, const struct command *command,
                               const struct request *rq);

/* ---- a script that runs for too long ---- */

/* While SERVER_BUSY is set, only this session may read or change keys, because the script has not finished
 * its changes. Other clients get the error BUSY. */
void scripts_set_busy(struct server *server, const struct session *session, bool has_written);
void scripts_end_busy(struct server *server);
/* Returns a log that contains the request of the busy script until it ends, and is empty otherwise. In its
 * entry, `name` is the SHA-1 or the name of the function, and `us` the moment on the steady clock when it
 * began. */
struct slowlog *scripts_busy_request(const struct server *server);
bool scripts_is_busy_for(const struct server *server, const struct session *session);

enum kill_verdict { KILL_DONE, KILL_NONE, KILL_HAS_WRITTEN };
enum kill_verdict scripts_kill(struct server *server);
bool scripts_is_killed(const struct server *server);

#define SCRIPTS_BUSY_ERROR                                                                                   \
    "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."

#endif
