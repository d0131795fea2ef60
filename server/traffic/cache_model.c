/* cache_model.c - each cache is a set of shadows of its own, because a key has another expiry and another
 * weight in each of them. Sets of caches are bit masks. */
#include "server/traffic/cache_model.h"

#include <math.h>
#include <stdlib.h>

#include "server/base/check.h"
#include "server/base/table.h"
#include "server/traffic/sizing.h"

enum {
    FILL_MS = 2000, /* the longest time from a miss to its fill */
    SWEEP_MS = 500,
    ITEMS_PER_KEY = 8,  /* limits a cache, in relation to the keys of the node */
    NAMES_PER_KEY = 64, /* limits all keys and fields that were ever seen */
    FIELDS_WEIGHED = 32,
};

enum outcome { WAS_HIT, KEY_MISSED, FIELD_MISSED };

/* What one cache has of a hash. */
struct hash_part {
    uint64_t since; /* it has the fields that were read from this event on. 0: also those that the node began
                       with */
    uint32_t fields;
};

struct model_key {
    UT_hash_handle hh;
    struct shadow_item item; /* as the node has it, or last had it */
    int64_t ttl_ms;          /* 0: none, or unknown */
    uint8_t family;
    /* The last read: */
    int64_t read_ms;
    enum outcome outcome;
    bool is_filled;
    uint32_t missed, uncertain; /* sets of caches */
    uint32_t fields_missed;
    /* Only for hashes whose fields are read: */
    uint32_t emptied; /* the caches that have lacked the key since the last such read */
    struct hash_part in_node, *parts;
};

struct model_field {
    UT_hash_handle hh;
    uint64_t hash, read_at;
};

/* How the application fills the hashes with one prefix. */
struct family {
    double key_fills, field_fills, renewals; /* renewals: of the TTL, by the fill of a field */
    struct {
        double sum, count;
    } field_weight, weights[FIELDS_WEIGHED]; /* weights: by the number of fields */
};

struct model_cache {
    struct shadows *shadow;
    struct shadow_kind kind;
    double capacity;
    bool holds_all, was_full;
};

struct cache_model {
    struct model_cache caches[MODEL_CACHES_MAX];
    unsigned count;
    struct model_key *keys;
    struct model_field *fields;
    uint64_t names_max, events;
    int64_t first_ms, now_ms, swept_ms;
    bool has_evicted;
    struct model_counts counts;
    struct family families[UINT8_MAX + 1];
};

struct cache_model *cache_model_new(const struct shadow_kind *kinds, unsigned count, uint32_t keys)
{
    struct cache_model *m = calloc(1, sizeof *m);

    CHECK(count <= MODEL_CACHES_MAX);
    if (m == NULL)
        return NULL;
    m->names_max = (uint64_t)keys * NAMES_PER_KEY;
    for (; m->count < count; m->count++) {
        struct model_cache *c = &m->caches[m->count];

        c->kind = kinds[m->count];
        c->shadow =
            shadows_new(&(struct shadow_kind){c->kind.type, c->kind.scope, 1}, 1, keys * ITEMS_PER_KEY, 1);
        if (c->shadow == NULL) {
            cache_model_free(&m);
            break;
        }
    }
    return m;
}

void cache_model_free(struct cache_model **model)
{
    struct cache_model *m = *model;
    struct model_key *key, *next_key;
    struct model_field *field, *next_field;

    if (m == NULL)
        return;
    HASH_ITER(hh, m->keys, key, next_key)
    {
        HASH_DEL(m->keys, key);
        free(key->parts);
        free(key);
    }
    HASH_ITER(hh, m->fields, field, next_field)
    {
        HASH_DEL(m->fields, field);
        free(field);
    }
    for (unsigned i = 0; i < m->count; i++)
        shadows_free(&m->caches[i].shadow);
    free(m);
    *model = NULL;
}

/* Small changes are left out, because some policies start to learn again after each one. */
void cache_model_set_room(struct cache_model *m, unsigned cache, double bytes, bool holds_all)
{
    struct model_cache *c = &m->caches[cache];
    double index = (double)shadows_items(c->shadow, 0) * sizing_index_bytes(c->kind.type->linked);
    double capacity = fmax(bytes - fmin(index, bytes / 2), 1);

    c->holds_all = holds_all;
    if (fabs(capacity - c->capacity) < capacity / 64)
        return;
    c->capacity = capacity;
    shadows_set_capacity(c->shadow, 0, (uint64_t)capacity);
}

void cache_model_set_evicting(struct cache_model *m, bool has_evicted)
{
    m->has_evicted = has_evicted;
}

double cache_model_fill_level(const struct cache_model *m, unsigned cache)
{
    struct shadow_stats stats;

    shadows_stats(m->caches[cache].shadow, 0, &stats);
    return stats.full || m->caches[cache].was_full ? 1 : (double)stats.held / (double)stats.room;
}

const struct model_counts *cache_model_counts(const struct cache_model *m)
{
    return &m->counts;
}

/* ---- what a cache stores ---- */

static bool grows_by_field(const struct cache_model *m, const struct model_key *k)
{
    return k->parts != NULL && m->families[k->family].field_fills > m->families[k->family].key_fills / 16;
}

/* The weight is not proportional to the fields: small hashes are compressed, and large ones have room to
 * grow. */
static double usual_weight(const struct family *f, uint32_t fields)
{
    if (fields < FIELDS_WEIGHED && f->weights[fields].sum > 0)
        return f->weights[fields].sum / f->weights[fields].count;
    return fmax(fields * f->field_weight.sum / fmax(f->field_weight.count, 1), 1);
}

/* The few fields in the node say little about the size of further ones. */
static uint32_t weight_with(const struct family *f, const struct model_key *k, uint32_t fields)
{
    double wanted = usual_weight(f, fields), known = usual_weight(f, k->in_node.fields);

    return (uint32_t)fmin(
        ceil(wanted >= known ? k->item.weight + (wanted - known) : k->item.weight * wanted / known),
        UINT32_MAX);
}

/* Returns the item as this cache would have it after a fill at this moment. */
static struct shadow_item item_in(const struct cache_model *m, const struct model_key *k, unsigned cache)
{
    struct shadow_item item = k->item;

    if (k->ttl_ms > 0)
        item.expires = m->now_ms + k->ttl_ms;
    if (grows_by_field(m, k))
        item.weight =
            weight_with(&m->families[k->family], k, k->emptied >> cache & 1 ? 1 : k->parts[cache].fields);
    return item;
}

/* ---- reads ---- */

static bool is_filling(const struct cache_model *m, const struct model_key *k)
{
    return k->outcome != WAS_HIT && m->now_ms - k->read_ms <= FILL_MS;
}

/* A read of several fields is at most one miss. */
static void count_miss(struct cache_model *m, struct model_key *k, unsigned cache, bool is_first_read)
{
    const struct model_cache *c = &m->caches[cache];

    if (k->missed >> cache & 1)
        return;
    k->missed |= 1u << cache;
    m->counts.caches[cache].misses++;
    if (!is_first_read || c->was_full)
        return;
    if (k->outcome == WAS_HIT)
        m->counts.caches[cache].uncertain++;
    else if (c->kind.scale > 1 && m->has_evicted)
        k->uncertain |= 1u << cache; /* see settle_uncertain() */
}

static void on_read(struct cache_model *m, struct model_key *k, const struct sample_event *e, bool is_new)
{
    bool is_hit = e->op == SAMPLE_HIT;
    /* A pipeline may miss several fields of a hash before it fills them. */
    bool misses_again = !is_hit && is_filling(m, k) && k->outcome == KEY_MISSED && !k->is_filled;

    m->counts.reads++;
    m->counts.key_misses += !is_hit;
    k->outcome = is_hit ? WAS_HIT : KEY_MISSED;
    k->read_ms = m->now_ms;
    k->missed = k->uncertain = 0;
    k->is_filled = false;
    k->item.expires = e->expires_ms;
    if (!misses_again)
        k->fields_missed = 0;
    if (!is_hit && !misses_again)
        k->in_node.since = m->events;
    for (unsigned i = 0; i < m->count; i++) {
        const struct model_cache *c = &m->caches[i];
        struct shadow_item item;
        bool is_held = shadows_find(c->shadow, e->hash, m->now_ms, &item);

        if (!is_held) {
            if (!(is_new && is_hit && c->holds_all))
                count_miss(m, k, i, is_new);
            if (!misses_again && !(is_new && is_hit && (c->holds_all || !c->was_full)))
                k->emptied |= 1u << i;
            item = item_in(m, k, i);
        }
        (is_held || is_hit ? shadows_hit : shadows_missed)(c->shadow, &item, m->now_ms);
    }
}

static void fill_field(struct cache_model *m, const struct model_key *k, unsigned cache)
{
    const struct family *f = &m->families[k->family];
    struct shadow_item held, item = item_in(m, k, cache);

    if (!shadows_find(m->caches[cache].shadow, item.hash, m->now_ms, &held))
        return;
    if (f->renewals <= f->field_fills / 2)
        item.expires = held.expires;
    shadows_stored(m->caches[cache].shadow, &item, m->now_ms);
}

/* `read_at` is the previous read of this field, or 0. */
static void read_field_in(struct cache_model *m, struct model_key *k, unsigned cache, uint64_t read_at,
                          bool is_hit)
{
    struct hash_part *part = &k->parts[cache];
    bool has_missed = k->missed >> cache & 1;
    bool is_there = read_at > 0 ? read_at >= part->since : part->since == 0 && is_hit;
    bool was_deleted = !is_hit && read_at > k->in_node.since; /* or never filled. So it is in no cache */

    part->fields += !is_there;
    if ((is_there && !was_deleted) || !grows_by_field(m, k))
        return;
    count_miss(m, k, cache, read_at == 0);
    if (k->outcome == WAS_HIT && !has_missed)
        fill_field(m, k, cache);
    else if (k->outcome == WAS_HIT)
        shadows_resized(m->caches[cache].shadow, k->item.hash, item_in(m, k, cache).weight);
}

static void on_field(struct cache_model *m, struct model_key *k, struct model_field *field,
                     const struct sample_event *e)
{
    struct family *f = &m->families[k->family];
    bool is_hit = e->op == SAMPLE_FIELD_HIT;

    f->field_weight.sum += e->fields > 0 ? k->item.weight : 0;
    f->field_weight.count += e->fields;
    if (e->fields > 0 && e->fields < FIELDS_WEIGHED) {
        f->weights[e->fields].sum += k->item.weight;
        f->weights[e->fields].count++;
    }
    k->fields_missed += !is_hit;
    k->in_node.fields = e->fields + k->fields_missed; /* the next weight will contain the fill */
    if (!is_hit && k->outcome == WAS_HIT) {
        k->outcome = FIELD_MISSED;
        m->counts.field_misses += grows_by_field(m, k);
    }
    for (unsigned i = 0; i < m->count; i++) {
        if (k->emptied >> i & 1)
            k->parts[i] = (struct hash_part){.since = m->events};
        else if (k->parts[i].since == 0 && k->parts[i].fields < e->fields)
            k->parts[i].fields = e->fields;
        k->emptied &= ~(1u << i);
        read_field_in(m, k, i, field->read_at, is_hit);
    }
    field->read_at = m->events;
}

/* ---- writes ---- */

/* A larger cache could only have a key from before the start if the application stores it, and for that long.
 * A later EXPIRE can make the miss certain again. */
static void settle_uncertain(struct cache_model *m, struct model_key *k)
{
    bool is_short_lived = k->ttl_ms > 0 && k->ttl_ms < m->now_ms - m->first_ms;

    for (unsigned i = 0; i < m->count; i++)
        if (k->uncertain >> i & 1)
            m->counts.caches[i].uncertain += !k->is_filled - is_short_lived;
    if (is_short_lived)
        k->uncertain = 0;
}

static void note_fill(struct cache_model *m, struct model_key *k, bool sets_ttl)
{
    struct family *f = &m->families[k->family];

    settle_uncertain(m, k);
    f->key_fills += !k->is_filled && k->outcome == KEY_MISSED && k->parts != NULL;
    f->field_fills += !k->is_filled && k->outcome == FIELD_MISSED;
    f->renewals += sets_ttl && k->outcome == FIELD_MISSED;
    k->is_filled = true;
}

static void on_write(struct cache_model *m, struct model_key *k, const struct sample_event *e)
{
    bool is_fill = is_filling(m, k), sets_ttl = e->expires_ms != k->item.expires;

    k->item.expires = e->expires_ms;
    if (sets_ttl || e->expires_ms == 0)
        k->ttl_ms = e->expires_ms > 0 ? e->expires_ms - m->now_ms : 0;
    if (is_fill && (e->op == SAMPLE_STORED || k->is_filled))
        note_fill(m, k, sets_ttl);
    is_fill &= k->outcome == KEY_MISSED || grows_by_field(m, k);
    for (unsigned i = 0; i < m->count; i++) {
        struct shadows *shadow = m->caches[i].shadow;
        struct shadow_item held, item = item_in(m, k, i);
        bool is_held = shadows_find(shadow, e->hash, m->now_ms, &held);

        if (is_held && is_fill && !(k->missed >> i & 1))
            continue;
        if (is_held && !sets_ttl)
            item.expires = held.expires;
        if (e->op == SAMPLE_STORED)
            shadows_stored(shadow, &item, m->now_ms);
        else
            shadows_expiry_changed(shadow, &item);
    }
}

/* For the events that are no use of a key. `k` is NULL for a flush. */
static void on_other(struct cache_model *m, const struct model_key *k, const struct sample_event *e)
{
    for (unsigned i = 0; i < m->count; i++) {
        struct shadows *shadow = m->caches[i].shadow;

        if (e->op == SAMPLE_FLUSHED_ALL)
            shadows_flushed(shadow);
        else if (k == NULL)
            shadows_flushed_db(shadow, e->db);
        else if (e->op == SAMPLE_DROPPED)
            shadows_dropped(shadow, e->hash);
        else
            shadows_resized(shadow, e->hash, item_in(m, k, i).weight);
    }
}

/* ---- events ---- */

static struct model_key *add_key(struct cache_model *m, const struct sample_event *e)
{
    struct model_key *k = malloc(sizeof *k);

    if (k == NULL)
        return NULL;
    *k = (struct model_key){.item = {.hash = e->hash, .db = e->db}, .family = e->family};
    HASH_ADD(hh, m->keys, item.hash, sizeof e->hash, k);
    if (k->hh.tbl != NULL)
        return k;
    free(k);
    return NULL;
}

static bool replay_field(struct cache_model *m, struct model_key *k, const struct sample_event *e)
{
    uint64_t hash = e->hash + e->field * UINT64_C(0x9e3779b97f4a7c15);
    struct model_field *field;

    if (k->parts == NULL && (k->parts = calloc(m->count, sizeof *k->parts)) == NULL)
        return false;
    HASH_FIND(hh, m->fields, &hash, sizeof hash, field);
    if (field == NULL) {
        if ((field = calloc(1, sizeof *field)) == NULL)
            return false;
        field->hash = hash;
        HASH_ADD(hh, m->fields, hash, sizeof hash, field);
        if (field->hh.tbl == NULL) {
            free(field);
            return false;
        }
    }
    on_field(m, k, field, e);
    return true;
}

/* Returns false if there is not enough memory. */
static bool replay(struct cache_model *m, const struct sample_event *e)
{
    bool needs_weight = e->op != SAMPLE_MISSED && e->op != SAMPLE_DROPPED, is_new;
    struct model_key *k;

    if (e->op == SAMPLE_FLUSHED_DB || e->op == SAMPLE_FLUSHED_ALL) {
        on_other(m, NULL, e);
        return true;
    }
    HASH_FIND(hh, m->keys, &e->hash, sizeof e->hash, k);
    is_new = k == NULL;
    if (e->op == SAMPLE_FIELD_HIT || e->op == SAMPLE_FIELD_MISSED)
        return is_new || replay_field(m, k, e);
    if ((needs_weight && e->weight == 0 && (is_new || k->item.weight == 0)) ||
        (is_new && (e->op == SAMPLE_RESIZED || e->op == SAMPLE_EXPIRES)))
        return true;
    if (is_new && (k = add_key(m, e)) == NULL)
        return false;
    if (e->weight > 0)
        k->item.weight = e->weight;
    if (e->op == SAMPLE_HIT || e->op == SAMPLE_MISSED)
        on_read(m, k, e, is_new);
    else if (e->op == SAMPLE_STORED || e->op == SAMPLE_EXPIRES)
        on_write(m, k, e);
    else
        on_other(m, k, e);
    return true;
}

bool cache_model_replay(struct cache_model *m, struct slice events)
{
    bool ok = true, sweeps;
    struct sample_event e;

    for (size_t at = 0; ok && at + SAMPLE_EVENT_BYTES <= events.len; at += SAMPLE_EVENT_BYTES) {
        if (!sample_event_read(events.data + at, &e))
            continue;
        m->now_ms = e.time_ms > m->now_ms ? e.time_ms : m->now_ms;
        m->first_ms = m->first_ms > 0 ? m->first_ms : m->now_ms;
        m->events++;
        ok = replay(m, &e);
    }
    if ((sweeps = m->now_ms - m->swept_ms >= SWEEP_MS))
        m->swept_ms = m->now_ms;
    for (unsigned i = 0; i < m->count; i++) {
        m->caches[i].was_full = cache_model_fill_level(m, i) >= 1;
        if (sweeps)
            shadows_drop_expired(m->caches[i].shadow, m->now_ms);
        ok &= shadows_rate(m->caches[i].shadow) == 1;
    }
    return ok && HASH_COUNT(m->keys) + HASH_COUNT(m->fields) <= m->names_max;
}

void cache_model_check(const struct cache_model *m)
{
    for (unsigned i = 0; i < m->count; i++) {
        shadows_check(m->caches[i].shadow);
        CHECK(m->counts.caches[i].uncertain <= m->counts.caches[i].misses);
    }
}
