/* settings.h - the changes that commands have made to the options and users of a node.
 *
 * A *setting* is an option, or a user with all its rights ("user:NAME"). Its *configured* value comes from
 * the files or the command line. The nodes of a cluster exchange their changes (remote/news/rule_news.h), and
 * each node saves those that have to survive a restart (settings_file.c).
 *
 * Rules:
 * 1. A change at `port` is for the whole cluster, unless options.def says LOCAL. One at cluster-client-port
 *    is for that node, until the next change for the cluster.
 * 2. Of two changes, the later one wins. A new change gets a later time than all that the node has seen, even
 *    if its clock is behind. ACL SETUSER builds on the old rights, so if a concurrent change of the
 *    user wins, the node repeats its own on top of that one.
 * 3. An edited configuration wins. So a change lists digests of the configured values that it has replaced.
 *    A node takes a change from before its own start only if its configured value is among them, or if an
 *    earlier change for the cluster has already replaced it. A user that ACL LOAD has added may have been
 *    removed from the files since. So a node whose file lacks it takes it only from another such node.
 * 4. A node without keep, herd-protect or max-age takes any change of them, because it would lose keys or
 *    serve old values otherwise.
 * 5. Users and the options marked SAVED survive restarts, and so do those that CONFIG REWRITE has written at
 *    any node. Other changes for the cluster last as long as one of its nodes runs.
 * 6. An edit of the user `default` removes no password that was set with requirepass, unless it has another.
 *
 * The caller holds server->options_lock, unless a function says otherwise. To change users, it must also run
 * alone (base/gate.h). */
#ifndef CORRAL_SETTINGS_H
#define CORRAL_SETTINGS_H

#include "server/core/state.h"

/* Notes the configured values. Call it without the lock. Returns false if memory is short. */
bool settings_open(struct server *server);
/* Applies the saved changes. `state_path` is the node's state file, or "". Call it without the lock, before
 * the workers run. */
void settings_restore(struct server *server, const char *state_path);
/* Waits for the last write of the file. Call it without the lock, while the workers still exist. */
void settings_close(struct server *server);

/* ---- commands ---- */

/* Returns true if the client's changes of users and shared options are for other nodes, too. */
bool settings_are_shared_by(const struct exec *x);
/* Call this without the lock before such a change. A node that is behind could undo later changes, or obey a
 * deleted user. Returns false if the request waits, has got an error, or ends its connection. */
bool settings_may_change(struct exec *x);
/* A client has set this option, perhaps to the value that it had. */
void settings_note_option(struct exec *x, const char *name);
/* The same for a user, which may have been deleted. `rules` were applied to its old rights; NULL: the new
 * rights do not depend on the old ones. */
void settings_note_user(struct exec *x, struct slice name, const struct slice *rules, size_t rules_len);
/* The node has read aclfile again. `x` is the request of ACL LOAD, which replaces all users. After SIGHUP, it
 * is NULL. */
void settings_note_loaded(struct server *server, struct exec *x);
/* Call this for a copy of the options before CONFIG REWRITE writes it. Returns false if memory is short. */
bool settings_prepare_rewrite(const struct server *server, struct options *copy);
/* CONFIG REWRITE has written these options, or ACL SAVE these `user` lines. */
void settings_note_rewritten(struct server *server, const struct options *written);
void settings_note_saved(struct server *server, const char *lines);
/* Call this without the lock after the changes of a request. Its reply then waits until they are confirmed.
 */
void settings_publish(struct exec *x);

/* Implements CORRAL CONFIG. */
void corral_config(struct exec *x, struct request *rq);

/* ---- other nodes ---- */

/* Rises whenever the message of settings_put() changes. */
uint64_t settings_generation(const struct server *server);
/* Returns true if this node has changed an option, and not all nodes have confirmed this. */
bool settings_have_new_options(const struct server *server);
/* Appends the changes for the cluster. */
void settings_put(struct server *server, struct out *to);
/* Takes the changes of another node. Call it without the lock, and outside the gate. Returns false if the
 * message is malformed. */
bool settings_take(struct worker *worker, struct slice message);
/* Returns a digest of all users and their rights, which is never 0. */
uint64_t settings_users_digest(const struct server *server);

enum setting_scope {
    SCOPE_NONE,    /* the configured value is in effect */
    SCOPE_ADOPTED, /* the node has started without a value, and uses the one of another node */
    SCOPE_NODE,
    SCOPE_CLUSTER
};

struct setting_version {
    enum setting_scope scope;
    uint64_t set_us; /* with SCOPE_CLUSTER */
    uint64_t serial; /* differs after each change; 0: there was none */
};
struct setting_version settings_version(const struct server *server, const char *option);
/* Takes a value that arrives without digests: see key_rules_sync.h. Returns false if it is refused. */
bool settings_adopt(struct server *server, const char *option, const char *value, enum setting_scope scope,
                    uint64_t set_us);

/* ---- confirmation ---- */

/* Returns the number of this node's last change. Replies wait for such numbers: net/awaited_settings.h. */
uint64_t settings_last_change(const struct server *server);
uint64_t settings_last_shared_change(const struct server *server);
/* Returns true if the node has a place for its file. */
bool settings_have_file(const struct server *server);
/* Returns true unless the file is being written. A disk that is full, fails or hangs blocks no change. */
bool settings_are_saved(struct server *server);
/* All nodes have this node's changes up to this number. */
void settings_confirm(struct server *server, uint64_t change);
/* Worker 0 calls this regularly, without the lock. */
void settings_tick(struct server *server, instant steady);

#endif
