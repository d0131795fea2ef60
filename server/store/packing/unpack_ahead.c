#include "server/store/packing/unpack_ahead.h"

#include <stdlib.h>

#include "server/base/ticks.h"
#include "server/store/packing/packing.h"

enum { VALUES_MAX = 16, BYTES_MAX = 1 << 20 };

struct value {
    uint64_t ticket;
    struct plain_copy copy;
    struct packed_value packed;    /* its bytes are in the blob of the copy */
    struct dictionary *dictionary; /* pinned. NULL: the copy is complete */
    bool has_begun, was_read, is_old;
};

struct unpack_ahead {
    struct step_unpacker *unpacker; /* works on the first incomplete value */
    uint64_t last_ticket;
    unsigned idle_ticks, len;
    size_t bytes;
    struct value values[VALUES_MAX];
};

static void drop(struct unpack_ahead *a, unsigned i)
{
    struct value *v = &a->values[i];

    a->bytes -= v->copy.blob->capacity;
    blob_unpin(&v->copy.blob);
    dictionary_free(&v->dictionary);
    memmove(v, v + 1, (--a->len - i) * sizeof *v);
}

static struct value *value_of(struct unpack_ahead *a, uint64_t key_hash)
{
    for (struct value *v = a->values; v < a->values + a->len; v++)
        if (v->packed.key_hash == key_hash)
            return v;
    return NULL;
}

bool unpack_ahead_is_on(const struct store_local *local)
{
    return local->repacking.ahead != NULL;
}

/* Copies the packed bytes, and pins their dictionary. Returns false if a writer has changed the item, or if
 * there is no room. */
static bool take(struct store_local *local, const struct store_peek *peek, size_t len, struct value *v)
{
    struct training *t = &local->store->training;
    size_t packed_len = peek->len - PACK_HEADER;
    uint8_t number = packed_number(peek->value);
    struct blob *blob;

    if (local->repacking.ahead->bytes + len + packed_len > BYTES_MAX ||
        (blob = blob_new(len + packed_len)) == NULL)
        return false;
    racy_read(blob->data + len, peek->value + PACK_HEADER, packed_len);
    v->copy = (struct plain_copy){blob, {blob->data, len}};
    v->packed.bytes = (struct slice){blob->data + len, packed_len};
    /* packing_unpack_seen() explains this order. */
    v->packed.dictionary = atomic_load_explicit(&t->freed, memory_order_acquire) * PACK_NUMBERS + number;
    atomic_store_explicit(&local->unpacks_with, number, memory_order_relaxed);
    fence_all();
    if (store_peek_ok(peek))
        v->dictionary = dictionary_pin(atomic_load_explicit(&t->dictionaries[number], memory_order_acquire));
    else
        blob_unpin(&blob);
    atomic_store_explicit(&local->unpacks_with, 0, memory_order_release);
    return v->dictionary != NULL;
}

uint64_t unpack_ahead_add(struct store_local *local, const struct key *key)
{
    struct unpack_ahead *a = local->repacking.ahead;
    struct shard *s = shard_of(local->store, key->hash);
    struct store_peek peek;
    struct value *v;
    size_t len;

    if (a == NULL || !peek_packed(s, key, &peek) || (len = packed_length(peek.value)) < UNPACK_AHEAD_MIN ||
        !store_peek_ok(&peek) || plain_copies_have(s->packing.copies, key->hash))
        return 0;
    for (unsigned i = a->len; i-- > 0;)
        if (a->values[i].was_read)
            drop(a, i);
    if ((v = value_of(a, key->hash)) != NULL)
        return v->dictionary != NULL ? v->ticket : 0;
    if (a->len == VALUES_MAX || (a->unpacker == NULL && (a->unpacker = step_unpacker_new()) == NULL))
        return 0;
    v = &a->values[a->len];
    *v = (struct value){.ticket = ++a->last_ticket, .packed.key_hash = key->hash};
    if (!take(local, &peek, len, v))
        return 0;
    a->len++;
    a->bytes += v->copy.blob->capacity;
    return v->ticket;
}

static struct value *first_incomplete(struct unpack_ahead *a, uint64_t ticket)
{
    for (unsigned i = 0; a != NULL && i < a->len && a->values[i].ticket <= ticket; i++)
        if (a->values[i].dictionary != NULL)
            return &a->values[i];
    return NULL;
}

bool unpack_ahead_step(struct store_local *local, uint64_t ticket)
{
    struct unpack_ahead *a = local->repacking.ahead;
    struct value *v = first_incomplete(a, ticket);
    uint64_t began = ticks_now();

    if (v == NULL)
        return false;
    if (!v->has_begun)
        step_unpacker_begin(a->unpacker, v->dictionary, v->packed.bytes, v->copy.blob->data,
                            v->copy.value.len);
    v->has_begun = true;
    if (step_unpacker_step(a->unpacker))
        dictionary_free(&v->dictionary);
    local->repacking.unpack_ticks += ticks_between(began, ticks_now());
    return true;
}

struct plain_copy unpack_ahead_find(struct store_local *local, const struct packed_value *packed)
{
    static const struct plain_copy none;
    struct unpack_ahead *a = local->repacking.ahead;
    struct value *v;

    if (a == NULL && (a = local->repacking.ahead = calloc(1, sizeof *a)) == NULL)
        return none;
    a->idle_ticks = 0;
    if ((v = value_of(a, packed->key_hash)) == NULL || v->dictionary != NULL)
        return none;
    v->was_read = true; /* it stays for now, because some requests read their key twice */
    if (v->packed.dictionary != packed->dictionary || !slice_equals(v->packed.bytes, packed->bytes))
        return none;
    blob_pin(v->copy.blob);
    return v->copy;
}

void unpack_ahead_tick(struct store_local *local)
{
    struct unpack_ahead *a = local->repacking.ahead;

    if (a == NULL)
        return;
    for (unsigned i = a->len; i-- > 0;) {
        if (a->values[i].was_read || a->values[i].is_old)
            drop(a, i);
        else
            a->values[i].is_old = true;
    }
    if (++a->idle_ticks >= UNPACK_AHEAD_IDLE_TICKS)
        unpack_ahead_free(local);
}

void unpack_ahead_free(struct store_local *local)
{
    struct unpack_ahead *a = local->repacking.ahead;

    if (a == NULL)
        return;
    while (a->len > 0)
        drop(a, a->len - 1);
    step_unpacker_free(&a->unpacker);
    free(a);
    local->repacking.ahead = NULL;
}
