#include "server/nodes/control/secrets.h"

#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/encoding.h"
#include "server/base/lock.h"
#include "server/base/process/secret_file.h"

struct secrets {
    struct keyring *ring;
    pthread_mutex_t lock; /* held while the keyring changes, and while other threads read it */
    _Atomic uint64_t version;
    int kept; /* for the file: see secret_file_read() */
    /* Only for keys that follow from passwords: */
    uint8_t configured[KEY_BYTES];
    uint32_t ids[KEYS_MAX]; /* the oldest one is the first */
    size_t ids_len;
    /* when the latest key will be used, and when those before the one in use will be removed; 0: never */
    int64_t use_ms, end_ms;
};

struct secrets *secrets_new(void)
{
    struct secrets *s = calloc(1, sizeof *s);

    if (s == NULL || (s->ring = keyring_new()) == NULL) {
        free(s);
        return NULL;
    }
    s->kept = -1;
    pthread_mutex_init(&s->lock, NULL);
    return s;
}

void secrets_free(struct secrets **secrets)
{
    struct secrets *s = *secrets;

    *secrets = NULL;
    if (s == NULL)
        return;
    keyring_free(&s->ring);
    if (s->kept >= 0)
        close(s->kept);
    pthread_mutex_destroy(&s->lock);
    sodium_memzero(s->configured, KEY_BYTES);
    free(s);
}

const struct keyring *secrets_ring(const struct secrets *secrets)
{
    return secrets->ring;
}

uint64_t secrets_version(const struct secrets *s)
{
    return atomic_load_explicit(&s->version, memory_order_acquire);
}

void secrets_current(struct secrets *s, uint32_t *id, uint8_t key[KEY_BYTES])
{
    LOCKED(&s->lock);
    const uint8_t *bytes = keyring_current(s->ring, id);

    CHECK(bytes != NULL);
    memcpy(key, bytes, KEY_BYTES);
}

bool secrets_find(struct secrets *s, uint32_t id, uint8_t key[KEY_BYTES])
{
    const uint8_t *bytes;
    LOCKED(&s->lock);

    if ((bytes = keyring_find(s->ring, id)) != NULL)
        memcpy(key, bytes, KEY_BYTES);
    return bytes != NULL;
}

/* Removes all keys except the given ones and the one in use. */
static void forget_others(struct keyring *ring, const uint32_t *ids, size_t count)
{
    uint32_t had[KEYS_MAX];
    size_t had_count = keyring_list(ring, had);

    for (size_t i = 1; i < had_count; i++) {
        bool stays = false;

        for (size_t k = 0; k < count; k++)
            stays |= ids[k] == had[i];
        if (!stays)
            keyring_remove(ring, had[i]);
    }
}

bool secrets_have(struct secrets *s, uint32_t id)
{
    LOCKED(&s->lock);

    return keyring_find(s->ring, id) != NULL;
}

/* ---- from a name and a password ---- */

static void hash_name(const char *purpose, const char *name, uint8_t *out, size_t len)
{
    crypto_generichash(out, len, (const uint8_t *)name, strlen(name), (const uint8_t *)purpose,
                       strlen(purpose));
}

struct cluster_identity secrets_identity(const char *cluster_name)
{
    struct cluster_identity identity = {.generation = 1};

    hash_name("corral cluster identity", cluster_name, identity.id, sizeof identity.id);
    return identity;
}

enum { TRY_OPERATIONS = 2, TRY_BYTES = 16 * 1024 * 1024 };

/* Without a password, the key follows from the cluster's name, as in all versions. With a password, this
 * takes 20 ms. The reason is that every user of the machine can make a node prove that it knows the key,
 * and can then try passwords against this proof. */
static bool make_key(const char *cluster_name, const char *password, uint8_t key[KEY_BYTES])
{
    uint8_t salt[crypto_pwhash_SALTBYTES];

    if (password[0] == '\0') {
        hash_name("corral loopback secret", cluster_name, key, KEY_BYTES);
        return true;
    }
    hash_name("corral loopback salt", cluster_name, salt, sizeof salt);
    return crypto_pwhash(key, KEY_BYTES, password, strlen(password), salt, TRY_OPERATIONS, TRY_BYTES,
                         crypto_pwhash_ALG_ARGON2ID13) == 0;
}

static size_t place_of(const struct secrets *s, uint32_t id)
{
    size_t at = 0;

    while (at < s->ids_len && s->ids[at] != id)
        at++;
    return at;
}

static size_t place_in_use(const struct secrets *s)
{
    uint32_t id = 0;

    (void)keyring_current(s->ring, &id);
    return place_of(s, id);
}

static void unlist(struct secrets *s, size_t at)
{
    memmove(&s->ids[at], &s->ids[at + 1], (--s->ids_len - at) * sizeof *s->ids);
}

static void remove_key(struct secrets *s, size_t at)
{
    CHECK(keyring_remove(s->ring, s->ids[at]) == KEYRING_DONE);
    unlist(s, at);
    atomic_fetch_add_explicit(&s->version, 1, memory_order_release);
}

/* Makes this key the latest one. */
static void add_key(struct secrets *s, const uint8_t key[KEY_BYTES])
{
    uint32_t id;
    LOCKED(&s->lock);

    if (s->ids_len == KEYS_MAX)
        remove_key(s, place_in_use(s) == 0);
    if (keyring_install(s->ring, key, &id) != KEYRING_DONE)
        return;
    if (place_of(s, id) + 1 != s->ids_len)
        s->use_ms = 0; /* the nodes have agreed on another password */
    if (place_of(s, id) < s->ids_len)
        unlist(s, place_of(s, id));
    s->ids[s->ids_len++] = id;
}

static void use_key(struct secrets *s, size_t at, int64_t end_ms)
{
    LOCKED(&s->lock);

    CHECK(keyring_use(s->ring, s->ids[at]) == KEYRING_DONE);
    s->end_ms = end_ms;
}

bool secrets_derive(struct secrets *s, const char *cluster_name, const char *password, bool alone,
                    int64_t now_ms)
{
    uint8_t key[KEY_BYTES];

    if (!make_key(cluster_name, password, key))
        return false;
    if (s->ids_len == 0)
        memcpy(s->configured, key, KEY_BYTES);
    add_key(s, key);
    sodium_memzero(key, sizeof key);
    if (alone) {
        use_key(s, s->ids_len - 1, now_ms);
        (void)secrets_step(s, 0, now_ms);
    }
    return true;
}

void secrets_agree(struct secrets *s, int64_t now_ms)
{
    if (s->ids_len > 1)
        s->use_ms = now_ms + SECRETS_STEP_MS;
}

bool secrets_step(struct secrets *s, uint32_t heard, int64_t now_ms)
{
    size_t at = place_of(s, heard);
    bool changes;

    if (s->use_ms != 0 && now_ms >= s->use_ms) {
        s->use_ms = 0;
        at = s->ids_len - 1;
        s->end_ms = now_ms + SECRETS_STEP_MS;
    }
    if ((changes = at < s->ids_len && at > place_in_use(s)))
        use_key(s, at, now_ms + SECRETS_STEP_MS);
    if (s->end_ms != 0 && now_ms >= s->end_ms) {
        LOCKED(&s->lock);

        s->end_ms = 0;
        while (place_in_use(s) > 0)
            remove_key(s, 0);
    }
    return changes;
}

/* The form in the state file. */
struct sealed_keys {
    uint8_t nonce[crypto_secretbox_NONCEBYTES], box[crypto_secretbox_MACBYTES + 2 * KEY_BYTES];
};
static_assert(SECRETS_TEXT_MAX == 2 * sizeof(struct sealed_keys) + 1, "");

void secrets_print(struct secrets *s, char text[SECRETS_TEXT_MAX])
{
    uint8_t keys[2][KEY_BYTES];
    struct sealed_keys sealed;

    text[0] = '\0';
    if (s->ids_len == 0)
        return;
    memcpy(keys[0], keyring_current(s->ring, &(uint32_t){0}), KEY_BYTES);
    memcpy(keys[1], keyring_find(s->ring, s->ids[s->ids_len - 1]), KEY_BYTES);
    if (s->ids_len > 1 || sodium_memcmp(keys[0], s->configured, KEY_BYTES) != 0) {
        randombytes_buf(sealed.nonce, sizeof sealed.nonce);
        crypto_secretbox_easy(sealed.box, (const uint8_t *)keys, sizeof keys, sealed.nonce, s->configured);
        sodium_bin2hex(text, SECRETS_TEXT_MAX, (const uint8_t *)&sealed, sizeof sealed);
    }
    sodium_memzero(keys, sizeof keys);
}

void secrets_recall(struct secrets *s, const char *text)
{
    uint8_t keys[2][KEY_BYTES];
    struct sealed_keys sealed;
    size_t len;

    if (s->ids_len == 0 ||
        sodium_hex2bin((uint8_t *)&sealed, sizeof sealed, text, strlen(text), NULL, &len, NULL) != 0 ||
        len != sizeof sealed ||
        crypto_secretbox_open_easy((uint8_t *)keys, sealed.box, sizeof sealed.box, sealed.nonce,
                                   s->configured) != 0)
        return;
    add_key(s, keys[0]);
    use_key(s, s->ids_len - 1, 0);
    while (place_in_use(s) > 0)
        remove_key(s, 0);
    add_key(s, keys[1]);
    sodium_memzero(keys, sizeof keys);
}

/* ---- from a file ---- */

struct keys {
    uint8_t bytes[KEYS_MAX][KEY_BYTES];
    size_t count;
};

/* Returns the word in a line without the blanks around it. Returns an empty text for comments and empty
 * lines. */
static char *trimmed(char *line)
{
    static const char blanks[] = " \t\r\n";
    char *end;

    line += strspn(line, blanks);
    if (*line == '#')
        *line = '\0';
    end = line + strlen(line);
    while (end > line && strchr(blanks, end[-1]) != NULL)
        end--;
    *end = '\0';
    return line;
}

static bool read_keys(char *text, struct keys *keys, char *err, size_t err_len)
{
    char *line;

    for (unsigned number = 1; (line = encoding_next_line(&text)) != NULL; number++) {
        const char *word = trimmed(line);

        if (*word == '\0')
            continue;
        if (keys->count == KEYS_MAX) {
            snprintf(err, err_len, "more than %d keys: remove those that are not used any more", KEYS_MAX);
            return false;
        }
        if (!key_parse(word, keys->bytes[keys->count])) {
            snprintf(err, err_len, "line %u is no key: make one with corral keygen", number);
            return false;
        }
        keys->count++;
    }
    if (keys->count == 0)
        snprintf(err, err_len, "there is no key in it: make one with corral keygen");
    return keys->count > 0;
}

/* Computes the ids of the keys. Returns false if two of these keys have the same id, or if a different key
 * in the ring has the id of one of them. */
static bool ids_of(const struct keyring *ring, const struct keys *keys, uint32_t ids[KEYS_MAX])
{
    struct keyring *dry = keyring_new();
    bool ok = dry != NULL;

    for (size_t i = 0; ok && i < keys->count; i++) {
        const uint8_t *there;

        ok = keyring_install(dry, keys->bytes[i], &ids[i]) == KEYRING_DONE &&
             ((there = keyring_find(ring, ids[i])) == NULL ||
              sodium_memcmp(there, keys->bytes[i], KEY_BYTES) == 0);
    }
    keyring_free(&dry);
    return ok;
}

/* Replaces the keys step by step. There is always a key in use, and there is room for one more. */
static void install(struct keyring *ring, const struct keys *keys, const uint32_t *ids)
{
    uint32_t id;

    forget_others(ring, ids, keys->count);
    if (keyring_find(ring, ids[0]) == NULL && keyring_list(ring, (uint32_t[KEYS_MAX]){0}) == KEYS_MAX)
        forget_others(ring, ids, 0); /* the keys that should stay are added again below */
    CHECK(keyring_install(ring, keys->bytes[0], &id) == KEYRING_DONE);
    CHECK(keyring_use(ring, id) == KEYRING_DONE);
    forget_others(ring, ids, keys->count);
    for (size_t i = 1; i < keys->count; i++)
        CHECK(keyring_install(ring, keys->bytes[i], &id) == KEYRING_DONE);
}

bool secrets_load(struct secrets *s, const char *path, char *err, size_t err_len)
{
    uint32_t ids[KEYS_MAX];
    bool starts = keyring_list(s->ring, ids) == 0, ok;
    char *text = secret_file_read(path, starts, &s->kept, err, err_len);
    struct keys keys = {.count = 0};

    if (text == NULL)
        return false;
    ok = read_keys(text, &keys, err, err_len);
    secret_file_forget(&text);
    if (ok && !(ok = ids_of(s->ring, &keys, ids)))
        snprintf(err, err_len, "two of its keys have the same id: make new ones with corral keygen");
    if (ok) {
        LOCKED(&s->lock);

        install(s->ring, &keys, ids);
        atomic_fetch_add_explicit(&s->version, 1, memory_order_release);
    }
    sodium_memzero(&keys, sizeof keys);
    return ok;
}
