#include "server/command/fills/hash_fills.h"

#include <xxhash.h>

#include "server/herd/known_key.h"
#include "server/herd/places.h"
#include "server/herd/refresh.h"
#include "server/push/park.h"

/* ---- fields that clients have missed ---- */

/* Stands for a field that this client has missed, `alone` or together with others. */
static uint64_t mark_of(const struct exec *x, const struct key *key, struct slice field, bool alone)
{
    return XXH3_64bits_withSeed(field.data, field.len, key->hash ^ (places_owner(x) * 2 + alone));
}

static bool has_missed(const struct exec *x, const struct key *key, struct slice field, bool alone)
{
    return recent_keys_has(&x->server->open_fills->missed_fields, mark_of(x, key, field, alone), x->steady,
                           (span){option_live(x->options, lease_max_ms)});
}

void fill_missed_fields(struct exec *x, const struct key *key, struct field_list fields, bool is_counted)
{
    fill_missed(x, key);
    if (!protect_on(x) || !protect_key_has_rule(x, key))
        return;
    for (uint32_t i = 0; i < fields.count; i++)
        recent_keys_note(&x->server->open_fills->missed_fields,
                         mark_of(x, key, fields.words[i * fields.step], fields.count == 1), x->steady);
    if (!is_counted)
        protect_missed_quietly(x, key);
}

/* Returns true, once, if the request stores the one field that its client has missed. */
static bool answers_own_miss(struct exec *x, const struct key *key, struct field_list pairs)
{
    if (pairs.count != 1 || !has_missed(x, key, pairs.words[0], true))
        return false;
    recent_keys_remove(&x->server->open_fills->missed_fields, mark_of(x, key, pairs.words[0], true));
    return true;
}

static bool has_missed_all(const struct exec *x, const struct key *key, struct field_list pairs)
{
    for (uint32_t i = 0; i < pairs.count; i++) {
        if (!has_missed(x, key, pairs.words[2 * i], false))
            return false;
    }
    return true;
}

/* ---- writing ---- */

/* How many of the pairs the hash has already. */
struct overlap {
    uint32_t fields, pairs;
};

static struct overlap overlap_of(const struct writing *w, struct field_list pairs)
{
    struct overlap o = {0};
    struct slice value;

    for (uint32_t i = 0; w->image != NULL && i < pairs.count; i++) {
        if (!writing_find(w, pairs.words[2 * i], &value))
            continue;
        o.fields++;
        o.pairs += slice_equals(value, pairs.words[2 * i + 1]);
    }
    return o;
}

/* Returns true if the request may bring a whole copy, and not just some of its fields. */
static bool is_whole(const struct writing *w, const struct fill_write *write, struct overlap o)
{
    return write->fields.count > 1 &&
           (w->image == NULL || (write->has_rule && (uint64_t)o.fields * 2 > collection_count(w->image)));
}

/* Judges the first write of a fill. */
static enum protect_late judge(struct writing *w, const struct fill_write *write, struct overlap o,
                               enum protect_store how, bool is_conditional)
{
    struct exec *x = w->x;
    bool refreshes = w->image != NULL && !is_conditional && refresh_runs(x, &w->edit);
    enum protect_late late;

    if (!protect_may_be_late(x, &w->edit.key))
        return PROTECT_IN_TIME;
    if (refreshes && (uint64_t)write->fields.count * 2 <= collection_count(w->image))
        return PROTECT_IN_TIME; /* at most half of the fields, so it is a change and not the new copy */
    late = protect_came_slow(x, &w->edit, NULL, o.pairs == write->fields.count, how);
    /* With a rule, `announced` says that the value answers a miss. */
    if (late != PROTECT_IN_TIME || w->edit.announced || !write->has_rule)
        fill_begin(x, write, late != PROTECT_IN_TIME);
    if (late == PROTECT_IN_TIME && refreshes) /* or else fields that the new copy lacks would never expire */
        writing_clear(w);
    return late;
}

bool fill_hash_slow(struct writing *w, struct field_list pairs, bool is_conditional)
{
    struct exec *x = w->x;
    const struct key *key = &w->edit.key;
    struct fill_write write = fill_write_of(x, &w->edit);
    struct overlap o = overlap_of(w, pairs);
    bool is_own_field = write.has_rule && answers_own_miss(x, key, pairs);
    enum protect_late late = PROTECT_LATE_UNSAID;
    enum fill_part part;

    write.fields = pairs;
    write.key_exists = w->image != NULL;
    write.only_adds = o.fields == 0;
    part = is_own_field ? PART_FIRST : fill_continue(x, &w->edit, &write);
    if (part == PART_REST || (part == PART_STALE_REST && o.pairs == pairs.count)) {
        w->edit.announced = true;
        return true;
    }
    if (part == PART_FIRST) {
        bool is_value = (is_own_field && write.key_exists) || (!is_conditional && is_whole(w, &write, o));

        late = judge(w, &write, o, is_value ? PROTECT_WHOLE : PROTECT_PART, is_conditional);
    }
    if (late == PROTECT_IN_TIME || late == PROTECT_LATE_SAME) {
        /* In a pool, a single field of an earlier fill can look like the value of a later miss. */
        if (!w->edit.announced || !(write.has_missed || pairs.count > 1))
            fill_limit_if_in_doubt(x, &w->edit);
        return true;
    }
    if (fill_evicts_later(x, &w->edit) && !is_conditional)
        return true;
    /* If the client has missed just these fields, its next read misses them again. Otherwise, the write may
     * be a change, without which the other fields would be wrong. */
    if (late != PROTECT_SUPERSEDED && write.key_exists &&
        !(write.only_adds && (is_own_field || has_missed_all(x, key, pairs))))
        fill_evict(&w->edit);
    store_edit_end(&w->edit);
    return false;
}

void fill_hash_declined(struct writing *w, struct field_list pairs)
{
    if (protect_on(w->x) && answers_own_miss(w->x, &w->edit.key, pairs))
        protect_came(w->x, &w->edit, NULL);
}

/* ---- readers that have waited ---- */

/* If the hash has all of the fields or none, the reply cannot be a part of a value. */
static bool may_get_a_part(struct exec *x, const struct key *key, struct field_list fields)
{
    uint32_t found = 0;
    struct reading r;

    if (reading_retry(x, key, COLLECTION_HASH, &r) != ACCESS_FOUND)
        return false;
    for (uint32_t i = 0; i < fields.count; i++)
        found += reading_find(&r, fields.words[i * fields.step], NULL);
    reading_close(&r);
    return fields.count == 0 || (found > 0 && found < fields.count);
}

enum access_found fill_await_rest(struct exec *x, const struct key *key, struct field_list fields)
{
    struct open_fills *table = x->server->open_fills;
    instant now = clock_steady(), end, limit;
    struct known k;
    span max_wait;

    if (!waiters_is_at(&x->session->waiter, key->hash, key->db) ||
        !is_before(now, end = open_fills_end(table, key->hash, false)) || !may_get_a_part(x, key, fields) ||
        protect_fetching(x) == NULL || !known_find(x, key, &k))
        return ACCESS_FOUND;
    max_wait.ms = known_max_wait_ms(x, k.rule);
    limit = after(x->session->parked_first, max_wait);
    if (exec_outcome(x) == PARK_WOKEN && exec_may_wait_for_fill(x) && is_before(now, limit)) {
        exec_park_look(x, max_wait, end);
        if (x->session->parked != PARK_NOT)
            return ACCESS_REFUSED;
    }
    /* Redis would have answered this request with a miss. */
    return is_before(now, open_fills_end(table, key->hash, true)) && protect_send_again(x, key, &k)
               ? ACCESS_ABSENT
               : ACCESS_FOUND;
}
