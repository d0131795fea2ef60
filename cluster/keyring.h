/* keyring.h - the secret keys of a cluster, which can be replaced while the cluster runs
 *
 * A node accepts all keys in its ring, and uses one of them for sending. To replace a key, install the new
 * one on all nodes, then use it on all nodes, and then remove the old one. So all nodes can understand each
 * other at every step. Each packet contains the id of its key, so the receiver does not have to try all
 * keys. */
#ifndef CORRAL_KEYRING_H
#define CORRAL_KEYRING_H

#include <stddef.h>
#include <stdint.h>

enum { KEY_BYTES = 32, KEYS_MAX = 8, KEY_TEXT_MAX = 45 /* base64 and the terminating NUL */ };

struct keyring;

/* Returns an empty ring, or NULL if memory or random numbers are not available. */
struct keyring *keyring_new(void);
void keyring_free(struct keyring **); /* also overwrites the keys */

enum keyring_answer {
    KEYRING_DONE,
    KEYRING_UNKNOWN, /* there is no such key */
    KEYRING_IN_USE,  /* this key is in use: use another one before you remove it */
    KEYRING_FULL,
    KEYRING_CLASH /* another key has the same id: generate a new one */
};
/* Adds a key and sets its id. The first key is used at once. If the key is already in the ring, returns
 * KEYRING_DONE. */
enum keyring_answer keyring_install(struct keyring *, const uint8_t key[KEY_BYTES], uint32_t *id);
enum keyring_answer keyring_use(struct keyring *, uint32_t id);
enum keyring_answer keyring_remove(struct keyring *, uint32_t id);
/* Returns the number of keys, and writes their ids to `ids`. The key in use comes first. */
size_t keyring_list(const struct keyring *, uint32_t ids[KEYS_MAX]);

/* These functions return NULL if there is no such key. The result is valid until the ring changes. */
const uint8_t *keyring_find(const struct keyring *, uint32_t id);
const uint8_t *keyring_current(const struct keyring *, uint32_t *id);

/* Keys are written as base64 of their 32 bytes, in the form that `openssl rand -base64 32` prints. */
bool key_parse(const char *text, uint8_t key[KEY_BYTES]);
void key_make(uint8_t key[KEY_BYTES]);
void key_print(const uint8_t key[KEY_BYTES], char text[KEY_TEXT_MAX]);

#endif
