#include "server/herd/loads/lock_names.h"

#include <ctype.h>
#include <string.h>

#include "server/herd/known_key.h"
#include "server/herd/protect.h"

static void note_if_loaded(struct exec *x, const uint8_t *from, const uint8_t *to)
{
    struct herd *h = x->server->herd;
    struct slice name = {from, (size_t)(to - from)};
    struct key key = store_key_in(x->store, x->db, name);

    if (protect_has_rule(x, name) && fetching_knows(h->fetching, key.hash))
        fill_profiles_note_lock(h->fill_profiles, herd_prefix(x, name));
}

void lock_names_note(struct exec *x, struct slice name)
{
    static const char *const words[] = {"lock", "mutex"};
    const uint8_t *end = name.data + name.len;

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        const uint8_t *at = memmem(name.data, name.len, words[i], strlen(words[i])), *behind;

        if (at == NULL)
            continue;
        behind = at + strlen(words[i]);
        note_if_loaded(x, behind, end);
        note_if_loaded(x, behind + (behind < end && !isalnum(*behind)), end);
        note_if_loaded(x, name.data, at - (at > name.data && !isalnum(at[-1])));
    }
}
