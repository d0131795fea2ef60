#include "server/command/fills/nitro.h"

#include "server/command/fills/fills.h"
#include "server/herd/known_key.h"

/* Its keys look like cache:nitro:functions:page:1.json. */
static bool is_nitro_key(const struct key *key)
{
    static const char part[] = "nitro", end[] = ".json";

    return key->len >= strlen(end) && memcmp(key->data + key->len - strlen(end), end, strlen(end)) == 0 &&
           memmem(key->data, key->len, part, strlen(part)) != NULL;
}

bool nitro_delete_slow(struct exec *x, const struct key *key, struct slice value)
{
    struct store_edit edit;
    struct known k;

    if (memcmp(value.data, "null", value.len) != 0 || !is_nitro_key(key) || !known_find(x, key, &k) ||
        k.rule == NULL || known_has_origin(x, key))
        return false;
    store_edit_begin(x->store, x->local, key, x->now, &edit);
    (void)delete_key(x, &edit, DELETE_BY_RULE);
    store_edit_end(&edit);
    return true;
}
