#include "server/herd/known_key.h"

#include <sys/param.h>

#include "server/core/hooks.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"
#include "server/store/usage/db_usage.h"
#include "server/store/eviction/keep_all.h"

enum {
    /* Without a rule, this number of clients get a miss before others wait. Two or three requests for the
     * same new session must not wait for each other. */
    FIRST = 3,
    LATE_MIN_MS = 10,
    LATE_UNKNOWN_MS = 100,
    PARK_SHORT_MS = 1000, /* a longer `park` says that some loads are slow */
    COMMIT_MS = 1000,     /* so long after a delete, its change may not be visible yet */
    LOST_MIN_MS = 1000,   /* no fetch counts as lost before this time */
};

const struct herd_rule *known_rule(const struct server *server, uint8_t db, struct slice name)
{
    const struct herd_rules *rules = herd_rules_now(server);

    if (rules == NULL)
        return NULL;
    return rules_find(rules, rules->names_dbs ? store_owner_of(server->store, db) : RULES_ANY_DB, name);
}

bool protect_has_rule_in(const struct exec *x, uint8_t db, struct slice name)
{
    return herd_rules_now(x->server) != NULL && known_rule(x->server, exec_meant_db(x, db), name) != NULL;
}

struct tally *herd_tally(struct server *server, uint8_t db, struct slice name)
{
    const struct herd_rule *rule = known_rule(server, db, name);

    return rule != NULL ? rule->tally : NULL;
}

bool known_find(const struct exec *x, const struct key *key, struct known *k)
{
    const struct herd_rules *rules = herd_rules_now(x->server);
    struct slice name = key_slice(key);

    k->rule = rules != NULL ? known_rule(x->server, exec_meant_db(x, key->db), name) : NULL;
    if ((k->rule == NULL && rules != NULL && !rules->automatic) ||
        store_keeps_by_name(x->store, key->db, name))
        return false;
    struct prefix prefix = herd_prefix(x, name);

    k->prefix = prefix;
    k->fill_profile = fill_profiles_of(x->server->herd->fill_profiles, prefix, x->steady);
    if (k->rule != NULL && k->rule->lock != RULE_LOCK_AUTO)
        k->fill_profile.lock = k->rule->lock == RULE_LOCK_OWN ? OWN_LOCK_NAMED : OWN_LOCK_NONE;
    k->fill_profile.pooled |= k->rule != NULL && k->rule->has_pool;
    return true;
}

bool known_has_origin(struct exec *x, const struct key *key)
{
    return (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS) &&
           hooks.has_origin(x, key->db, key_slice(key));
}

bool known_was_just_deleted(const struct exec *x, const struct key *key, instant when)
{
    return recent_keys_has(&x->server->herd->fetching->deleted, key->hash, when, (span){COMMIT_MS});
}

int64_t known_max_wait_ms(const struct exec *x, const struct herd_rule *rule)
{
    uint32_t ms = max_wait_ms(x);
    bool is_hasty = ms < MAX_WAIT_USUAL_MS || x->session->dialect != DIALECT_RESP;

    if (rule == NULL)
        return MAX_WAIT_HARMLESS_MS;
    return rule->names_park ? rule->park_ms : max_wait_shorten(x, is_hasty ? ms : rule->park_ms);
}

void known_wait_longer(struct fetching_by *by, int64_t ms)
{
    by->late.ms = ms > by->late.ms ? ms : by->late.ms;
    by->lost_after = by->late.ms > by->lost_after.ms ? by->late : by->lost_after;
}

/* Returns how long a learned lease lasts at least. Until a value has come, `park` is the best hint at how
 * long a load takes. A long `park` also says that readers should wait for slow keys, however rare. */
static int64_t min_lease_ms(const struct herd_rule *rule, const struct fill_profile *fill_profile)
{
    if (fill_profile->took_ms == 0)
        return rule->park_ms / 2;
    if (rule->park_ms <= PARK_SHORT_MS)
        return 0;
    return min_i64((int64_t)fill_profile->slowest_ms * 2, rule->park_ms * 3 / 4);
}

uint8_t known_address(const struct exec *x)
{
    return x->asked != NULL ? (x->asked->writer >> PEER_ASKER_ADDRESS_SHIFT) % PEER_ADDRESS_HASHES
                            : x->session->address_hash;
}

static void apply_rule(const struct exec *x, const struct known *k, int64_t lease, struct fetching_by *by)
{
    by->slowest.ms = k->fill_profile.slowest_ms;
    by->pooled = k->fill_profile.pooled;
    by->lock = k->fill_profile.lock;
    by->looks_twice |= by->lock == OWN_LOCK_REREADS;
    by->backs_off = k->rule->lease_ms == 0;
    by->expects_slow = !by->backs_off || k->rule->park_ms > PARK_SHORT_MS;
    by->address = k->rule->fixed_addresses ? known_address(x) : 0;
    by->late.ms = lease;
    /* A read over the loader's connection may block the value, but not in a large pool. If loads may be slow
     * and a crowd waits, this risk is worth a part of the wait. */
    if (k->rule->has_pool)
        by->for_itself = by->max_wait;
    else if (by->expects_slow && waiters_count(x->server->herd->waiters, by->key, by->db) > 1)
        by->for_itself.ms = min_i64(by->max_wait.ms, PARK_SHORT_MS) / 2;
    /* LATE_UNKNOWN_MS is short in case the read blocks its own value, which a large pool rules out. */
    if (k->rule->has_pool && k->fill_profile.took_ms == 0 && by->max_wait.ms / 2 > by->brief.ms)
        by->brief.ms = by->max_wait.ms / 2;
    known_wait_longer(by,
                      by->backs_off ? min_i64(min_lease_ms(k->rule, &k->fill_profile), by->longest.ms) : 0);
}

void known_fetch_at(struct exec *x, const struct key *key, const struct store_tags *tags,
                    const struct known *k, instant now, struct fetching_by *by)
{
    const struct herd_rule *rule = k->rule;
    const struct fill_profile *fill_profile = &k->fill_profile;
    int64_t lease = rule != NULL && rule->lease_ms > 0 ? rule->lease_ms : herd_lease_for(x, k->prefix);
    int64_t longest_ms = option_live(x->options, lease_max_ms);
    int64_t brief = (int64_t)fill_profile->took_ms * 2 + LATE_MIN_MS;

    if (brief < LATE_UNKNOWN_MS && (!fill_profile->filled || fill_profile->took_ms == 0))
        brief = LATE_UNKNOWN_MS;
    *by = (struct fetching_by){.key = key->hash,
                               .name = known_name(x, key),
                               .db = key->db,
                               .tagged = tags != NULL && tags->len > 0,
                               .client = places_owner(x),
                               .drops = store_last_drop(x->store),
                               .dropped = store_last_drop_of(x->store, key, tags),
                               .store = x->store,
                               .transaction = known_transaction(x),
                               .now = now,
                               .first = FIRST,
                               .late = {brief},
                               .brief = {brief},
                               .lost_after = {MAX(LOST_MIN_MS, MIN(lease * FETCHING_LOST_AFTER, longest_ms))},
                               .longest = {longest_ms},
                               .took = {fill_profile->measured ? fill_profile->took_ms : 0},
                               .teaches = !fill_profile->busy,
                               .max_wait = {known_max_wait_ms(x, rule)},
                               .waits = x->session->waiter.joined,
                               .began = x->session->parked_first,
                               .looks_twice = fill_profile->looks_twice};

    by->tracks_slow = rule != NULL || by->dropped != 0;
    if (store_followed(x->store) != NULL)
        by->limited = followed_has(store_followed(x->store), key->db, key_slice(key));
    if (rule != NULL || by->limited) {
        by->copies = by->one = true;
        by->first = 1;
    }
    if (rule != NULL)
        apply_rule(x, k, lease, by);
}

struct fetching_by known_fetch(struct exec *x, const struct key *key, const struct store_tags *tags,
                               const struct known *k)
{
    struct fetching_by by;

    /* On a busy machine, this turn may have begun long ago. Then a value would seem to come as soon as it was
     * missed. */
    known_fetch_at(x, key, tags, k, clock_steady(), &by);
    return by;
}
