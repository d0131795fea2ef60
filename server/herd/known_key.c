#include "server/herd/known_key.h"

#include "server/client/hooks.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"

enum {
    /* Without a rule, this number of clients get a miss before others wait. Two or three requests for the
     * same new session must not wait for each other. */
    FIRST = 3,
    FIRST_UNKNOWN = 8, /* the same, while the node does not know yet whether clients store such keys */
    LATE_LEAST_MS = 10,
    LATE_UNKNOWN_MS = 100,
    PATIENCE_UNKNOWN_MS = 200,
    /* A fetch counts as lost after this many leases, and not before this time. */
    LEASES = 4,
    LOST_LEAST_MS = 1000,
};

const struct herd_rule *known_rule(const struct server *server, struct slice name)
{
    const struct herd_rules *rules = herd_rules_now(server);

    return rules != NULL ? rules_find(rules, name) : NULL;
}

bool protect_has_rule(const struct exec *x, struct slice name)
{
    return known_rule(x->server, name) != NULL;
}

struct tally *herd_tally(struct server *server, struct slice name)
{
    const struct herd_rule *rule = known_rule(server, name);

    return rule != NULL ? rule->tally : NULL;
}

bool known_find(const struct exec *x, const struct key *key, struct known *k)
{
    const struct herd_rules *rules = herd_rules_now(x->server);
    struct slice name = {key->data, key->len};

    k->rule = rules != NULL ? rules_find(rules, name) : NULL;
    if ((k->rule == NULL && rules != NULL && !rules->automatic) || store_keeps(x->store, key->db, name))
        return false;
    k->prefix = herd_prefix(x, name);
    k->habit = habits_of(x->server->herd->habits, k->prefix, x->steady);
    return true;
}

bool known_has_origin(struct exec *x, const struct key *key)
{
    return (atomic_load_explicit(&x->server->modes, memory_order_relaxed) & SERVER_ORIGINS) &&
           hooks.has_origin(x, key_slice(key));
}

/* Returns a number that is the same for all keys that the client asks for at once. Returns 0 for a request
 * from another node, because nodes do not say which keys belong together. */
static uint32_t turn_of(const struct exec *x)
{
    const struct session *s = x->session;

    return x->asked != NULL ? 0 : (uint32_t)((s->id << 20) + s->commands) | 1u << 31;
}

int64_t known_patience_ms(const struct exec *x, const struct herd_rule *rule)
{
    uint32_t ms = patience_ms(x);

    return rule == NULL || (ms < PATIENCE_MOST_MS && rule->park_ms == RULES_PARK_DEFAULT_MS) ? ms
                                                                                             : rule->park_ms;
}

struct fetching_by known_fetch(struct exec *x, const struct key *key, const struct store_tags *tags,
                               const struct known *k)
{
    const struct herd_rule *rule = k->rule;
    const struct habit *habit = &k->habit;
    int64_t patience = known_patience_ms(x, rule);
    int64_t lease = rule != NULL && rule->lease_ms > 0 ? rule->lease_ms : herd_lease_for(x, k->prefix);
    int64_t lost = least(lease * LEASES, option_live(x->options, lease_max_ms));
    int64_t brief = (int64_t)habit->took_ms * 2 + LATE_LEAST_MS;

    /* Until a value has come, `park` is the best hint at how long a load takes. */
    if (rule != NULL && rule->lease_ms == 0 && habit->took_ms == 0 && lease < rule->park_ms / 2)
        lease = least(rule->park_ms / 2, option_live(x->options, lease_max_ms));
    if (brief < LATE_UNKNOWN_MS && (!habit->filled || habit->took_ms == 0))
        brief = LATE_UNKNOWN_MS;
    struct fetching_by by = {
        .key = key->hash,
        .client = places_owner(x),
        .drops = store_last_drop(x->store),
        .dropped = store_last_drop_of(x->store, key, tags),
        .turn = turn_of(x),
        /* On a busy machine, this turn may have begun long ago. Then a value would seem
         * to come as soon as it was missed. */
        .now = clock_steady(),
        .first = habit->filled ? FIRST : FIRST_UNKNOWN,
        .late = {brief},
        .brief = {brief},
        .took = {habit->measured ? habit->took_ms : 0},
        .teaches = !habit->busy,
        .patience = {rule != NULL || habit->filled ? patience : least(patience, PATIENCE_UNKNOWN_MS)},
        .waits = x->session->waiter.joined,
        .began = x->session->parked_first,
        .looks_twice = habit->looks_twice};

    if (store_followed(x->store) != NULL)
        by.limited = followed_has(store_followed(x->store), key->db, key_slice(key));
    if (rule != NULL || by.limited) {
        by.copies = by.one = true;
        by.first = 1;
    }
    if (rule != NULL) {
        by.late.ms = lease;
        lost = lost > lease ? lost : lease; /* the rule may set a longer one */
    }
    by.most.ms = lost > LOST_LEAST_MS ? lost : LOST_LEAST_MS;
    return by;
}
