#include "server/command/read.h"

#include "server/base/check.h"
#include "server/command/fills/fills.h"
#include "server/origin/origins.h"

bool read_instead(struct exec *x, const struct key *key, const struct value_form *form, const void *arg)
{
    struct store_peek peek = {0};
    struct origin_loaded loaded;

    if (x->origin_findings == NULL || !origins_instead(x, key, &loaded))
        return false;
    peek.blob = loaded.blob;
    peek.value = loaded.value.data;
    peek.len = (uint32_t)loaded.value.len;
    peek.flags = loaded.flags;
    form->put(x, arg, key, &peek);
    return true;
}

/* Writes a value while its edit is open. So the value cannot change while it is copied or pinned. */
static void put_kept(struct exec *x, const struct key *key, const struct store_edit *edit,
                     const struct value_form *form, const void *arg)
{
    struct store_peek kept = {.value = store_edit_value(edit).data,
                              .len = (uint32_t)store_edit_value(edit).len,
                              .flags = edit->flags,
                              .cas = edit->cas,
                              .expires = edit->expires,
                              .fetched = edit->fetched,
                              /* the reply to a meta command then says that another client refreshes the
                               * value */
                              .state = ITEM_STALE | ITEM_WON,
                              .key_binary = edit->key_binary,
                              .blob = edit->blob};

    if (kept.blob != NULL)
        blob_pin(kept.blob);
    form->put(x, arg, key, &kept);
}

enum read_absent read_missed(struct exec *x, const struct key *key, const struct value_form *form,
                             const void *arg)
{
    struct store_edit edit;

    if (x->session->parked == PARK_ASKING) /* this key or an earlier one has to be loaded first */
        return ABSENT_MISSED;
    switch (reads_missed(x, key, &edit)) {
    case PROTECT_MISS: fill_missed(x, key); return ABSENT_MISSED;
    case PROTECT_PARKED: return ABSENT_MISSED;
    case PROTECT_RETRY: return ABSENT_RETRY;
    case PROTECT_STALE:
        put_kept(x, key, &edit, form, arg);
        store_edit_end(&edit);
        return ABSENT_ANSWERED;
    }
    CHECK_UNREACHABLE();
}

void read_note_expired(struct exec *x)
{
    if (x->session->parked != PARK_NOT)
        return; /* the key will be read again, and is counted then */
    counter_add(x->counters, expired_on_read, 1);
    counter_add(x->counters, mc_get_expired, x->session->dialect == DIALECT_MEMCACHE);
}
