/* secrets.h - the keys with which the nodes of a cluster authenticate each other.
 *
 * The keys are in a file, with one key in each line (base64 of 32 bytes, as printed by `corral keygen`).
 * Empty lines and lines that begin with # are skipped. This node uses the first key, and accepts all of them.
 * You can change the key while the cluster runs, in three steps. Complete each step on all nodes before the
 * next one: add the new key in the second line, move it to the first line, remove the old key.
 *
 * Without a file, nodes on loopback compute the key from the cluster's name and requirepass. If the password
 * changes while a node runs, the node accepts the new key, too. It uses that key only when another node does,
 * or when all nodes have the password and can save the key. Otherwise, a node that restarts with the old
 * password in its file could not join. A few seconds later, the older keys are removed.
 *
 * Only the thread that loads the keys may use the keyring directly. Other threads get copies. */
#ifndef CORRAL_SECRETS_H
#define CORRAL_SECRETS_H

#include "cluster/frame.h"

struct secrets;

/* Returns an object without keys, or NULL if there is no memory or no random numbers. */
struct secrets *secrets_new(void);
void secrets_free(struct secrets **secrets); /* wipes the keys */

/* Replaces all keys by those of the file. Returns false on errors; `err` then says why, and the keys have
 * not changed. */
bool secrets_load(struct secrets *secrets, const char *path, char *err, size_t err_len);
/* Computes the key from the cluster's name and the password. Everybody who knows both can do the same, so
 * this is only for nodes on loopback. The first key is used at once. A later one is only accepted, unless
 * there is no other node (`alone`). Returns false if memory is short; the keys have then not changed. */
bool secrets_derive(struct secrets *secrets, const char *cluster_name, const char *password, bool alone,
                    int64_t now_ms);
/* All nodes have the latest password, so its key will be used soon. */
void secrets_agree(struct secrets *secrets, int64_t now_ms);
/* Takes the next step of a change when it is time. `heard` is a key that another node uses, or 0. Call it
 * regularly after secrets_derive(). Returns true if this node uses another key now. */
bool secrets_step(struct secrets *secrets, uint32_t heard, int64_t now_ms);
enum { SECRETS_STEP_MS = 3000 };

/* For the state file: the key in use and the latest one, encrypted with the key of the configured password.
 * The text is "" if there is only that key. secrets_recall() ignores the text of another password. */
enum { SECRETS_TEXT_MAX = 2 * (24 + 16 + 2 * KEY_BYTES) + 1 };
void secrets_print(struct secrets *secrets, char text[SECRETS_TEXT_MAX]);
void secrets_recall(struct secrets *secrets, const char *text);

/* Returns the keyring, for the thread that loads the keys. It is valid as long as `secrets`. */
const struct keyring *secrets_ring(const struct secrets *secrets);

/* Returns a number that increases whenever a key was removed. Any thread may call it. */
uint64_t secrets_version(const struct secrets *secrets);
/* Copies the key in use, and its id. Any thread may call it. */
void secrets_current(struct secrets *secrets, uint32_t *id, uint8_t key[KEY_BYTES]);
/* These return false if there is no such key, or if it was removed. */
bool secrets_find(struct secrets *secrets, uint32_t id, uint8_t key[KEY_BYTES]);
bool secrets_have(struct secrets *secrets, uint32_t id);

/* Returns the identity of the cluster with this name. All its packets are authenticated together with it,
 * so nodes of other clusters cannot open them. */
struct cluster_identity secrets_identity(const char *cluster_name);

#endif
