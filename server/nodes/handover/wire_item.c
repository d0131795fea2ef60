#include "server/nodes/handover/wire_item.h"

#include <string.h>
#include <stdlib.h>

#include "server/base/escape.h"
#include "server/base/process/spent_pages.h"
#include "server/collection/hashed.h"
#include "server/herd/lease.h"
#include "server/store/eviction/overdraft.h"
#include "server/store/eviction/moved.h"
#include "server/store/write_times.h"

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

/* Brief values have this additional tag, behind all others. Older nodes refuse unknown flags, but they keep
 * and return such a tag like any other. */
#define BRIEF_TAG UINT64_C(0xb41efb41efb41ef0)

static uint64_t get(const uint8_t **from, unsigned bytes)
{
    uint64_t value = number_get(*from, bytes);

    *from += bytes;
    return value;
}

static unsigned flags_of(const struct wire_item *p)
{
    return (p->timed ? TIMED : 0) | (p->grace_ms != 0 || p->fill_ms != 0 ? HERDED : 0) |
           (p->leased ? LEASED : 0) | (p->cas != 0 ? CAS : 0) | (p->key_binary ? KEY_BINARY : 0) |
           (p->clock_ms != 0 ? CLOCK : 0) | (p->age_ms != 0 ? AGED : 0);
}

static unsigned tags_of(const struct wire_item *p)
{
    return p->tags.len + p->brief;
}

static size_t rest_of(unsigned flags)
{
    return (flags & TIMED ? 8u : 0) + (flags & HERDED ? 8u : 0) + (flags & LEASED ? 16u : 0) +
           (flags & CAS ? 8u : 0) + (flags & CLOCK ? 8u : 0) + (flags & AGED ? 4u : 0);
}

size_t wire_item_size(const struct wire_item *p)
{
    return FIXED + p->key.len + p->value.len + rest_of(flags_of(p)) + tags_of(p) * 8;
}

uint8_t *wire_item_put_head(uint8_t *to, const struct wire_item *p)
{
    unsigned flags = flags_of(p);

    to = number_put(to, p->db, 1);
    to = number_put(to, p->state, 1);
    to = number_put(to, flags, 1);
    to = number_put(to, tags_of(p), 1);
    to = number_put(to, p->key.len, 2);
    to = number_put(to, p->value.len, 4);
    to = number_put(to, p->flags, 4);
    if (p->key.len > 0)
        memcpy(to, p->key.data, p->key.len);
    return to + p->key.len;
}

uint8_t *wire_item_put_tail(uint8_t *to, const struct wire_item *p)
{
    unsigned flags = flags_of(p);

    if (flags & TIMED)
        to = number_put(to, (uint64_t)p->left_ms, 8);
    if (flags & HERDED) {
        to = number_put(to, p->grace_ms, 4);
        to = number_put(to, p->fill_ms, 4);
    }
    if (flags & LEASED) {
        to = number_put(to, p->token, 8);
        to = number_put(to, p->lease_ms, 4);
        to = number_put(to, p->granted_ms_ago, 4);
    }
    if (flags & CAS)
        to = number_put(to, p->cas, 8);
    if (flags & CLOCK)
        to = number_put(to, (uint64_t)p->clock_ms, 8);
    if (flags & AGED)
        to = number_put(to, p->age_ms, 4);
    for (unsigned i = 0; i < p->tags.len; i++)
        to = number_put(to, p->tags.tags[i], 8);
    if (p->brief)
        to = number_put(to, BRIEF_TAG, 8);
    return to;
}

uint8_t *wire_item_put(uint8_t *to, const struct wire_item *p)
{
    to = wire_item_put_head(to, p);
    if (p->value.len > 0)
        memcpy(to, p->value.data, p->value.len);
    return wire_item_put_tail(to + p->value.len, p);
}

static void get_rest(const uint8_t *at, unsigned flags, struct wire_item *p)
{
    p->timed = flags & TIMED;
    p->leased = flags & LEASED;
    p->key_binary = flags & KEY_BINARY;
    if (flags & TIMED)
        p->left_ms = (int64_t)get(&at, 8);
    if (flags & HERDED) {
        p->grace_ms = (uint32_t)get(&at, 4);
        p->fill_ms = (uint32_t)get(&at, 4);
    }
    if (flags & LEASED) {
        p->token = get(&at, 8);
        p->lease_ms = (uint32_t)get(&at, 4);
        p->granted_ms_ago = (uint32_t)get(&at, 4);
    }
    if (flags & CAS)
        p->cas = get(&at, 8);
    if (flags & CLOCK)
        p->clock_ms = (int64_t)get(&at, 8);
    if (flags & AGED)
        p->age_ms = (uint32_t)get(&at, 4);
    for (unsigned i = 0; i < p->tags.len; i++)
        p->tags.tags[i] = get(&at, 8);
}

/* Returns false for a wire item that no node would send, and that the store could not keep. */
static bool is_valid(const struct wire_item *p, unsigned flags)
{
    const int64_t far = INT64_MAX / 4;
    bool herded = p->grace_ms != 0 || p->fill_ms != 0;

    if (p->key.len > STORE_KEY_MAX)
        return false;
    if (p->left_ms > far || p->left_ms < -far || herded != ((flags & HERDED) != 0))
        return false;
    if (p->leased && (p->token == 0 || p->lease_ms == 0 || p->lease_ms > STORE_LEASE_MAX_MS))
        return false;
    if (p->clock_ms < 0 || p->clock_ms > far || (p->clock_ms != 0) != ((flags & CLOCK) != 0))
        return false;
    return (p->cas != 0) == ((flags & CAS) != 0) && (p->age_ms != 0) == ((flags & AGED) != 0);
}

bool wire_item_take(struct slice *bytes, struct wire_item *p)
{
    const uint8_t *at = bytes->data;
    unsigned flags;
    size_t size;

    if (bytes->len < FIXED)
        return false;
    *p = (struct wire_item){.db = (uint8_t)get(&at, 1), .state = (uint8_t)get(&at, 1)};
    flags = (unsigned)get(&at, 1);
    if (flags > ALL)
        return false;
    p->tags.len = (unsigned)get(&at, 1);
    p->key.len = (size_t)get(&at, 2);
    p->value.len = (size_t)get(&at, 4);
    p->flags = (uint32_t)get(&at, 4);
    size = FIXED + p->key.len + p->value.len + rest_of(flags) + p->tags.len * 8;
    if (bytes->len < size)
        return false;
    p->brief = p->tags.len > 0 && number_get(bytes->data + size - 8, 8) == BRIEF_TAG;
    p->tags.len -= p->brief;
    if (p->tags.len > STORE_TAGS_MAX)
        return false;
    p->key.data = at;
    p->value.data = at + p->key.len;
    get_rest(p->value.data + p->value.len, flags, p);
    if (!is_valid(p, flags))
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

bool wire_item_of(struct store_edit *e, struct wire_item *p)
{
    if (!e->found && !e->graced)
        return false;
    *p = (struct wire_item){.key = {e->key.data, e->key.len},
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
    store_edit_tags(e, &p->tags);
    p->age_ms = wire_item_age_at(store_edit_created(e), e->now);
    if (state_is_collection(e->state) &&
        collection_next_due(store_edit_value(e).data, store_edit_value(e).len) != HASHED_NEVER)
        p->clock_ms = e->now.ms;
    if (p->timed)
        p->left_ms = since(e->expires, e->now).ms;
    if (p->leased) {
        p->token = e->herd.token;
        p->lease_ms = e->herd.length_ms;
        p->granted_ms_ago = bounded(since(store_edit_steady(e), e->herd.granted).ms);
    }
    return true;
}

void wire_item_age(struct wire_item *p, span passed)
{
    if (p->timed)
        p->left_ms -= passed.ms;
    if (p->clock_ms != 0)
        p->clock_ms += passed.ms;
    if (p->age_ms != 0)
        p->age_ms = known_age(p->age_ms + passed.ms);
    if (p->leased) {
        int64_t ago = p->granted_ms_ago + passed.ms;

        p->granted_ms_ago = ago < STORE_LEASE_MAX_MS ? bounded(ago) : STORE_LEASE_MAX_MS;
    }
}

static bool is_out_of_time(const struct wire_item *p)
{
    return p->timed && p->left_ms + (int64_t)p->grace_ms <= 0;
}

bool wire_item_has_expired(const struct wire_item *p)
{
    return is_out_of_time(p) && state_exists(p->state);
}

bool wire_item_is_spent(const struct wire_item *p)
{
    return p->is_spendable && p->value.len >= SPENT_BUFFER_MIN;
}

enum store_status wire_item_build(struct wire_item *p, instant now)
{
    bool is_collection = state_is_collection(p->state), is_valid = true;
    size_t size = !is_collection                ? p->value.len
                  : p->state == ITEM_COLLECTION ? collection_arrival_size(p->value)
                                                : 0;
    struct spent_pages *spent;

    if (size == 0)
        return STORE_TOO_BIG;
    if (wire_item_is_spent(p) && p->received != NULL)
        blob_note_spent(p->received, p->value.len);
    if ((p->built = is_collection ? blob_new_with_room(size) : blob_new(size)) == NULL)
        return STORE_NO_SPACE;
    blob_set_moving(p->built, p->is_spendable);
    spent = p->is_spendable ? spent_pages_new(p->value) : NULL;
    if (is_collection)
        is_valid = collection_arrive_spending(p->built->data, size, p->value,
                                              p->clock_ms != 0 ? now.ms - p->clock_ms : 0, spent);
    else
        spent_pages_copy(spent, p->built->data, p->value);
    spent_pages_free(&spent);
    return is_valid ? STORE_OK : STORE_TOO_BIG;
}

/* Gets the value for `v`: the one that was built ahead, or a new one. */
static enum store_status take_built(const struct wire_item *p, instant now, struct store_value *v)
{
    struct wire_item building = *p;
    enum store_status status = STORE_OK;

    if (p->built != NULL)
        blob_pin(p->built);
    else
        status = wire_item_build(&building, now);
    v->backing = building.built;
    if (status == STORE_OK)
        v->head = (struct slice){v->backing->data, v->backing->capacity};
    return status;
}

/* The node may be above its limit, or the item may have left it when it was. */
static enum store_status put_handed(struct store_edit *e, const struct wire_item *p,
                                    const struct store_value *v)
{
    bool is_unevictable = store_is_unevictable(e->store, p->db, p->key, p->timed);
    bool is_duplicate = !p->trip.is_local || store_hides_database(e->store, p->db);
    enum overdraft before = store_overdraw(e->local, is_unevictable ? OVERDRAFT_WHOLE : OVERDRAFT_QUARTER);
    enum store_status status;

    if (is_duplicate && store_keeps(e->store, p->db, p->key))
        store_expect_duplicate(e->store, store_key(e->store, p->key).hash, v->head.len, e->now);
    status = store_edit_put(e, v);
    store_overdraw(e->local, before);
    return status;
}

enum store_status wire_item_store(struct store *store, struct store_local *local, const struct wire_item *p,
                                  instant now, uint64_t settled, const _Atomic bool *refused)
{
    struct key key = store_key_in(store, p->db, p->key);
    struct store_value v = {.head = p->value,
                            .flags = p->flags,
                            .state = p->state,
                            .key_binary = p->key_binary,
                            .brief = p->brief,
                            .cas = p->cas,
                            .tags = &p->tags,
                            .sets_expiry = true,
                            .accepted = true,
                            .again = true,
                            .created = {p->age_ms != 0 ? now.ms - p->age_ms : 0},
                            .handed = p->trip.handed,
                            .moves = p->trip.has_room,
                            .rank = p->trip.rank,
                            .herd = {.grace_ms = p->grace_ms, .fill_ms = p->fill_ms}};
    enum store_status status = STORE_OK;
    struct store_edit e;

    if (is_out_of_time(p))
        return STORE_OK;
    if ((v.backing = p->backing) != NULL) {
        blob_pin(v.backing);
    } else if ((state_is_collection(p->state) || wire_item_is_spent(p)) &&
               (status = take_built(p, now, &v)) != STORE_OK) {
        blob_unpin(&v.backing);
        return status;
    }
    if (p->timed) /* 0 would mean that the item never expires */
        v.expires = (instant){now.ms + p->left_ms != 0 ? now.ms + p->left_ms : 1};
    if (p->leased) {
        v.herd.token = p->token;
        v.herd.length_ms = p->lease_ms;
    }
    if (p->cas != 0)
        store_raise_cas(store, p->cas);
    store_edit_begin(store, local, &key, now, &e);
    if (p->leased) {
        v.herd.granted = (instant){store_edit_steady(&e).ms - (int64_t)p->granted_ms_ago};
        v.herd.lease_only_ms =
            lease_only_ms(now, (span){(int64_t)p->lease_ms - p->granted_ms_ago}, v.expires, p->grace_ms);
    }
    if (!e.found && !e.graced && (p->trip.is_local || !store_edit_may_be_void(&e, &p->tags, settled)) &&
        (refused == NULL || !atomic_load_explicit(refused, memory_order_relaxed)))
        status = p->trip.handed ? put_handed(&e, p, &v) : store_edit_put(&e, &v);
    store_edit_end(&e);
    blob_unpin(&v.backing);
    return status;
}

bool wire_item_carry(struct store_edit *e, span earlier, struct carried *c)
{
    struct wire_item *p = &c->wire_item;
    bool shifts;

    if (!wire_item_of(e, p))
        return false;
    c->copy = NULL;
    shifts = p->clock_ms != 0 && earlier.ms != 0;
    if (e->blob != NULL && !e->packed && (!shifts || (p->value.len > PACKED_MAX && blob_is_sole(e->blob)))) {
        if (shifts)
            hashed_shift_moments(store_edit_bytes(e), (double)-earlier.ms);
        blob_pin(e->blob);
        p->backing = e->blob;
    } else if ((c->copy = malloc(p->value.len + 1)) != NULL) {
        p->value.data = memcpy(c->copy, p->value.data, p->value.len);
    } else {
        return false;
    }
    p->carried_at = e->now;
    p->trip = (struct wire_item_trip){
        .handed = true, .has_room = true, .is_local = true, .rank = store_edit_rank(e)};
    wire_item_age(p, earlier);
    /* In a replica, the creation may lie in the future, which wire_item_of() cannot express. */
    p->age_ms = wire_item_age_at(store_edit_created(e), after(e->now, earlier));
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

void wire_item_note_lost(struct store *store, const struct wire_item *p, enum store_status status,
                         instant now, struct log_limit *limit)
{
    struct key key = store_key_in(store, p->db, p->key);

    store_note_lost_key(store, &key, now);
    if (log_limit_allows(limit, clock_ticks_ms()))
        log_event(LOG_LEVEL_WARNING, "item_lost", "key=\"%s\" bytes=%zu reason=\"%s\"", LOG_TEXT(p->key),
                  p->value.len, status == STORE_TOO_BIG ? "it is damaged" : "there is no memory for it");
}
