#include "server/command/fills/stale_keys.h"

#include <stdlib.h>

#include "server/base/check.h"
#include "server/command/arguments.h"
#include "server/command/fills/fills.h"

/* A script may write a key a million times. But a search of the whole list would take quadratic time. */
enum { SEARCHED_MAX = 256 };

struct stale_key {
    struct stale_key *older;
    struct key key;
    uint8_t name[];
};

static bool is_listed(const struct stale_key *s, const struct key *key)
{
    for (unsigned n = 0; s != NULL && n < SEARCHED_MAX; s = s->older, n++) {
        if (s->key.hash == key->hash && s->key.db == key->db &&
            slice_equals(key_slice(&s->key), key_slice(key)))
            return true;
    }
    return false;
}

bool stale_keys_add(struct exec *x, const struct key *key)
{
    struct stale_key *s;

    CHECK(x->alone);
    if (is_listed(x->worker->stale_keys, key))
        return true;
    if ((s = malloc(sizeof *s + key->len)) == NULL)
        return false;
    *s = (struct stale_key){.older = x->worker->stale_keys, .key = *key};
    if (key->len > 0)
        memcpy(s->name, key->data, key->len);
    s->key.data = s->name;
    x->worker->stale_keys = s;
    return true;
}

void stale_keys_evict(struct exec *x)
{
    const struct command *running = x->running;
    struct store_edit edit;

    x->running = command_find(slice_of("del")); /* for the keyspace event */
    for (struct stale_key *s; (s = x->worker->stale_keys) != NULL; free(s)) {
        x->worker->stale_keys = s->older;
        store_edit_begin(x->store, x->local, &s->key, x->now, &edit);
        if (edit_exists(&edit))
            fill_evict(&edit);
        store_edit_end(&edit);
    }
    x->running = running;
}
