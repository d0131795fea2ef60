#include "server/nodes/handover/wire_item.h"

#include <string.h>
#include <stdlib.h>

#include "server/base/escape.h"
#include "server/base/process/spent_pages.h"
#include "server/collection/collection.h"
#include "server/herd/lease.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/store/history/write_times.h"

enum { FIXED = 14 };
enum wire_item_flags {
    TIMED = 1,
    HERDED = 2,
    LEASED = 4,
    CAS = 8,
    KEY_BINARY = 16,
    CLOCK = 32,
    AGED = 64,
    ALL = 127
};

/* Brief values have this additional tag, behind all others. */
#define BRIEF_TAG UINT64_C(0xb41efb41efb41ef0)

static uint64_t get(const uint8_t **from, unsigned bytes)
{
    uint64_t value = number_get(*from, bytes);

    *from += bytes;
    return value;
}

static unsigned flags_of(const struct wire_item *item)
{
    return (item->timed ? TIMED : 0) | (item->grace_ms != 0 || item->fill_ms != 0 ? HERDED : 0) |
           (item->leased ? LEASED : 0) | (item->cas != 0 ? CAS : 0) | (item->key_binary ? KEY_BINARY : 0) |
           (item->clock_ms != 0 ? CLOCK : 0) | (item->age_ms != 0 ? AGED : 0);
}

static unsigned tags_of(const struct wire_item *item)
{
    return item->tags.len + item->brief;
}

static size_t rest_of(unsigned flags)
{
    return (flags & TIMED ? 8u : 0) + (flags & HERDED ? 8u : 0) + (flags & LEASED ? 16u : 0) +
           (flags & CAS ? 8u : 0) + (flags & CLOCK ? 8u : 0) + (flags & AGED ? 4u : 0);
}

size_t wire_item_size(const struct wire_item *item)
{
    return FIXED + item->key.len + item->value.len + rest_of(flags_of(item)) + tags_of(item) * 8;
}

uint8_t *wire_item_put_head(uint8_t *to, const struct wire_item *item)
{
    unsigned flags = flags_of(item);

    to = number_put(to, item->db, 1);
    to = number_put(to, item->state, 1);
    to = number_put(to, flags, 1);
    to = number_put(to, tags_of(item), 1);
    to = number_put(to, item->key.len, 2);
    to = number_put(to, item->value.len, 4);
    to = number_put(to, item->flags, 4);
    if (item->key.len > 0)
        memcpy(to, item->key.data, item->key.len);
    return to + item->key.len;
}

uint8_t *wire_item_put_tail(uint8_t *to, const struct wire_item *item)
{
    unsigned flags = flags_of(item);

    if (flags & TIMED)
        to = number_put(to, (uint64_t)ttl_to_send(item->left_ms), 8);
    if (flags & HERDED) {
        to = number_put(to, item->grace_ms, 4);
        to = number_put(to, item->fill_ms, 4);
    }
    if (flags & LEASED) {
        to = number_put(to, item->token, 8);
        to = number_put(to, item->lease_ms, 4);
        to = number_put(to, item->granted_ms_ago, 4);
    }
    if (flags & CAS)
        to = number_put(to, item->cas, 8);
    if (flags & CLOCK)
        to = number_put(to, (uint64_t)item->clock_ms, 8);
    if (flags & AGED)
        to = number_put(to, item->age_ms, 4);
    for (unsigned i = 0; i < item->tags.len; i++)
        to = number_put(to, item->tags.tags[i], 8);
    if (item->brief)
        to = number_put(to, BRIEF_TAG, 8);
    return to;
}

uint8_t *wire_item_put(uint8_t *to, const struct wire_item *item)
{
    to = wire_item_put_head(to, item);
    if (item->value.len > 0)
        memcpy(to, item->value.data, item->value.len);
    return wire_item_put_tail(to + item->value.len, item);
}

static void get_rest(const uint8_t *at, unsigned flags, struct wire_item *item)
{
    item->timed = flags & TIMED;
    item->leased = flags & LEASED;
    item->key_binary = flags & KEY_BINARY;
    if (flags & TIMED)
        item->left_ms = ttl_to_send((int64_t)get(&at, 8)); /* old files did not limit it */
    if (flags & HERDED) {
        item->grace_ms = (uint32_t)get(&at, 4);
        item->fill_ms = (uint32_t)get(&at, 4);
    }
    if (flags & LEASED) {
        item->token = get(&at, 8);
        item->lease_ms = (uint32_t)get(&at, 4);
        item->granted_ms_ago = (uint32_t)get(&at, 4);
    }
    if (flags & CAS)
        item->cas = get(&at, 8);
    if (flags & CLOCK)
        item->clock_ms = (int64_t)get(&at, 8);
    if (flags & AGED)
        item->age_ms = (uint32_t)get(&at, 4);
    for (unsigned i = 0; i < item->tags.len; i++)
        item->tags.tags[i] = get(&at, 8);
}

/* Returns false for a wire item that no node would send, and that the store could not keep. */
static bool is_valid(const struct wire_item *item, unsigned flags)
{
    const int64_t far = INT64_MAX / 4;
    bool herded = item->grace_ms != 0 || item->fill_ms != 0;

    if (item->key.len > STORE_KEY_MAX)
        return false;
    if (item->left_ms < -far || herded != ((flags & HERDED) != 0))
        return false;
    if (item->leased && (item->token == 0 || item->lease_ms == 0 || item->lease_ms > STORE_LEASE_MAX_MS))
        return false;
    if (item->clock_ms < 0 || item->clock_ms > far || (item->clock_ms != 0) != ((flags & CLOCK) != 0))
        return false;
    return (item->cas != 0) == ((flags & CAS) != 0) && (item->age_ms != 0) == ((flags & AGED) != 0);
}

bool wire_item_take(struct slice *bytes, struct wire_item *item)
{
    const uint8_t *at = bytes->data;
    unsigned flags;
    size_t size;

    if (bytes->len < FIXED)
        return false;
    *item = (struct wire_item){.db = (uint8_t)get(&at, 1), .state = (uint8_t)get(&at, 1)};
    flags = (unsigned)get(&at, 1);
    if (flags > ALL)
        return false;
    item->tags.len = (unsigned)get(&at, 1);
    item->key.len = (size_t)get(&at, 2);
    item->value.len = (size_t)get(&at, 4);
    item->flags = (uint32_t)get(&at, 4);
    size = FIXED + item->key.len + item->value.len + rest_of(flags) + item->tags.len * 8;
    if (bytes->len < size)
        return false;
    item->brief = item->tags.len > 0 && number_get(bytes->data + size - 8, 8) == BRIEF_TAG;
    item->tags.len -= item->brief;
    if (item->tags.len > STORE_TAGS_MAX)
        return false;
    item->key.data = at;
    item->value.data = at + item->key.len;
    get_rest(item->value.data + item->value.len, flags, item);
    if (!is_valid(item, flags))
        return false;
    bytes->data += size;
    bytes->len -= size;
    return true;
}

/* ---- from and to the store ---- */

static uint32_t bounded(int64_t ms)
{
    if (ms < 0)
        return 0;
    return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

static uint32_t known_age(int64_t ms)
{
    return ms > 0 ? bounded(ms) : 1;
}

/* It is rounded up, so that the key never seems to be newer than it is. */
uint32_t wire_item_age_at(instant created, instant now)
{
    return created.ms != 0 ? known_age(since(now, created).ms + 1) : 0;
}

bool wire_item_of(struct store_edit *e, struct wire_item *item)
{
    if (!e->found && !e->graced)
        return false;
    *item = (struct wire_item){.key = {e->key.data, e->key.len},
                               .value = store_edit_value(e),
                               .db = e->key.db,
                               .state = e->state,
                               .key_binary = e->key_binary,
                               .brief = e->brief,
                               .timed = e->expires.ms != 0,
                               .leased = e->herd.token != 0,
                               .flags = e->flags,
                               .grace_ms = e->herd.grace_ms,
                               .fill_ms = e->herd.fill_ms,
                               .cas = e->cas};
    store_edit_tags(e, &item->tags);
    item->age_ms = wire_item_age_at(store_edit_created(e), e->now);
    if (state_is_collection(e->state) && collection_next_due(store_edit_value(e).data) != COLLECTION_NEVER)
        item->clock_ms = e->now.ms;
    if (item->timed)
        item->left_ms = since(e->expires, e->now).ms;
    if (item->leased) {
        item->token = e->herd.token;
        item->lease_ms = e->herd.length_ms;
        item->granted_ms_ago = bounded(since(store_edit_steady(e), e->herd.granted).ms);
    }
    return true;
}

void wire_item_age(struct wire_item *item, span passed)
{
    if (item->timed)
        item->left_ms -= passed.ms;
    if (item->clock_ms != 0)
        item->clock_ms += passed.ms;
    if (item->age_ms != 0)
        item->age_ms = known_age(item->age_ms + passed.ms);
    if (item->leased) {
        int64_t ago = item->granted_ms_ago + passed.ms;

        item->granted_ms_ago = ago < STORE_LEASE_MAX_MS ? bounded(ago) : STORE_LEASE_MAX_MS;
    }
}

static bool is_out_of_time(const struct wire_item *item)
{
    return item->timed && item->left_ms + (int64_t)item->grace_ms <= 0;
}

bool wire_item_has_expired(const struct wire_item *item)
{
    return is_out_of_time(item) && state_exists(item->state);
}

bool wire_item_is_spent(const struct wire_item *item)
{
    return item->is_spendable && item->value.len >= SPENT_BUFFER_MIN;
}

enum store_status wire_item_build(struct wire_item *item, instant now)
{
    bool is_collection = state_is_collection(item->state), is_valid = true;
    size_t size = !is_collection                   ? item->value.len
                  : item->state == ITEM_COLLECTION ? collection_arrival_size(item->value)
                                                   : 0;
    struct spent_pages *spent;

    if (size == 0)
        return STORE_TOO_BIG;
    if (wire_item_is_spent(item) && item->received != NULL)
        blob_note_spent(item->received, item->value.len);
    if ((item->built = is_collection ? blob_new_with_room(size) : blob_new(size)) == NULL)
        return STORE_NO_SPACE;
    blob_set_moving(item->built, item->is_spendable);
    spent = item->is_spendable ? spent_pages_new(item->value) : NULL;
    if (is_collection)
        is_valid = collection_arrive_spending(item->built->data, size, item->value,
                                              item->clock_ms != 0 ? now.ms - item->clock_ms : 0, spent);
    else
        spent_pages_copy(spent, item->built->data, item->value);
    spent_pages_free(&spent);
    return is_valid ? STORE_OK : STORE_TOO_BIG;
}

/* Gets the value for `v`: the one that was built ahead, or a new one. */
static enum store_status take_built(const struct wire_item *item, instant now, struct store_value *v)
{
    struct wire_item building = *item;
    enum store_status status = STORE_OK;

    if (item->built != NULL)
        blob_pin(item->built);
    else
        status = wire_item_build(&building, now);
    v->backing = building.built;
    if (status == STORE_OK)
        v->head = (struct slice){v->backing->data, v->backing->capacity};
    return status;
}

/* The node may be above its limit, or the item may have left it when it was. */
static enum store_status put_handed(struct store_edit *e, const struct wire_item *item,
                                    const struct store_value *v)
{
    bool is_unevictable = store_is_unevictable(e->store, item->db, item->key, item->timed);
    bool is_duplicate = !item->trip.is_local || store_hides_database(e->store, item->db);
    enum overdraft before = store_overdraw(e->local, is_unevictable ? OVERDRAFT_WHOLE : OVERDRAFT_QUARTER);
    enum store_status status;

    if (is_duplicate && store_keeps(e->store, item->db, item->key))
        store_expect_duplicate(e->store, store_key(e->store, item->key).hash, v->head.len, e->now);
    status = store_edit_put(e, v);
    store_overdraw(e->local, before);
    return status;
}

enum store_status wire_item_store(struct store *store, struct store_local *local,
                                  const struct wire_item *item, instant now, uint64_t settled,
                                  const _Atomic bool *refused)
{
    struct key key = store_key_in(store, item->db, item->key);
    struct store_value v = {.head = item->value,
                            .flags = item->flags,
                            .state = item->state,
                            .key_binary = item->key_binary,
                            .brief = item->brief,
                            .cas = item->cas,
                            .tags = &item->tags,
                            .sets_expiry = true,
                            .accepted = true,
                            .again = true,
                            .created = {item->age_ms != 0 ? now.ms - item->age_ms : 0},
                            .handed = item->trip.handed,
                            .moves = item->trip.has_room,
                            .rank = item->trip.rank,
                            .herd = {.grace_ms = item->grace_ms, .fill_ms = item->fill_ms}};
    enum store_status status = STORE_OK;
    struct store_edit e;

    if (is_out_of_time(item))
        return STORE_OK;
    if ((v.backing = item->backing) != NULL) {
        blob_pin(v.backing);
    } else if ((state_is_collection(item->state) || wire_item_is_spent(item)) &&
               (status = take_built(item, now, &v)) != STORE_OK) {
        blob_unpin(&v.backing);
        return status;
    }
    if (item->timed)
        v.expires = expiry_after(now, (span){item->left_ms});
    if (item->leased) {
        v.herd.token = item->token;
        v.herd.length_ms = item->lease_ms;
    }
    if (item->cas != 0)
        store_raise_cas(store, item->cas);
    store_edit_begin(store, local, &key, now, &e);
    if (item->leased) {
        v.herd.granted = (instant){store_edit_steady(&e).ms - (int64_t)item->granted_ms_ago};
        v.herd.lease_only_ms = lease_only_ms(now, (span){(int64_t)item->lease_ms - item->granted_ms_ago},
                                             v.expires, item->grace_ms);
    }
    if (!e.found && !e.graced && (item->trip.is_local || !store_edit_may_be_void(&e, &item->tags, settled)) &&
        (refused == NULL || !atomic_load_explicit(refused, memory_order_relaxed)))
        status = item->trip.handed ? put_handed(&e, item, &v) : store_edit_put(&e, &v);
    store_edit_end(&e);
    blob_unpin(&v.backing);
    return status;
}

bool wire_item_unshare(struct carried *c)
{
    struct wire_item *item = &c->wire_item;
    struct blob *blob = NULL;

    /* A collection without `backing` would be taken for one from another node. */
    if (state_is_collection(item->state) ? (blob = blob_new(item->value.len)) == NULL
                                         : (c->copy = malloc(item->value.len + 1)) == NULL)
        return false;
    item->value.data = memcpy(blob != NULL ? blob->data : c->copy, item->value.data, item->value.len);
    blob_unpin(&item->backing);
    item->backing = blob;
    return true;
}

bool wire_item_carry(struct store_edit *e, span earlier, struct carried *c)
{
    struct wire_item *item = &c->wire_item;
    bool shifts;

    if (!wire_item_of(e, item))
        return false;
    c->copy = NULL;
    shifts = item->clock_ms != 0 && earlier.ms != 0;
    if (e->blob != NULL && !e->packed && (!shifts || blob_is_sole(e->blob))) {
        blob_pin(e->blob);
        item->backing = e->blob;
    } else if (!wire_item_unshare(c)) {
        return false;
    }
    if (shifts)
        collection_shift_moments(item->backing->data + (item->value.data - item->backing->data),
                                 (double)-earlier.ms);
    item->carried_at = e->now;
    item->trip = (struct wire_item_trip){
        .handed = true, .has_room = true, .is_local = true, .rank = store_edit_rank(e)};
    wire_item_age(item, earlier);
    /* In a replica, the creation may lie in the future, which wire_item_of() cannot express. */
    item->age_ms = wire_item_age_at(store_edit_created(e), after(e->now, earlier));
    return true;
}

void wire_item_release(struct carried *c)
{
    blob_unpin(&c->wire_item.backing);
    free(c->copy);
}

enum store_status wire_item_put_down(struct store *store, struct store_local *local,
                                     const struct wire_item *wire_item, uint8_t db)
{
    struct wire_item p = *wire_item;

    p.db = db;
    return wire_item_store(store, local, &p, p.carried_at, 0, NULL);
}

void wire_item_note_lost(struct store *store, const struct wire_item *item, enum store_status status,
                         instant now, struct log_limit *limit)
{
    struct key key = store_key_in(store, item->db, item->key);

    store_note_lost_key(store, &key, now);
    if (log_limit_allows(limit, clock_ticks_ms()))
        log_event(LOG_LEVEL_WARNING, "item_lost", "key=\"%s\" bytes=%zu reason=\"%s\"", LOG_TEXT(item->key),
                  item->value.len, status == STORE_TOO_BIG ? "it is damaged" : "there is no memory for it");
}
