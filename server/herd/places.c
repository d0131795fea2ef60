#include "server/herd/places.h"

#include "server/core/batch.h"
#include "server/core/post.h"
#include "server/herd/known_key.h"

struct limit *places_limit(struct server *server, uint8_t db, struct slice name)
{
    const struct herd_rules *rules = herd_rules_now(server);
    const struct herd_rule *rule = rules != NULL && rules->limits ? known_rule(server, db, name) : NULL;

    return rule != NULL && rule->fetches > 0 ? rule->tally->limit : NULL;
}

uint64_t places_owner_of(const struct server *server, const struct session *s, const struct asked *asked)
{
    /* Each node counts its clients from 1, so the number of the node is needed, too. */
    if (asked != NULL && asked->writer != 0)
        return (asked->writer ^ asked->node) & ~PEER_ASKER_FLAGS;
    return (address_of(s) ^ server->herd->node) & ~PEER_ASKER_FLAGS;
}

uint64_t places_asker(const struct exec *x)
{
    uint64_t flags = x->asked != NULL ? x->asked->writer & PEER_ASKER_FLAGS : 0;

    return ((places_owner(x) ^ x->server->herd->node) & ~PEER_ASKER_FLAGS) | flags;
}

bool places_take(struct exec *x, const struct store_edit *edit, uint32_t lease_ms)
{
    struct limit *limit = places_limit(x->server, edit->key.db, herd_name(edit));
    struct limited_fetch fetch = {.key = edit->key.hash};

    return limit == NULL || limit_take(limit, &fetch, x->steady, (span){lease_ms}, false);
}

bool places_take_for(struct exec *x, const struct key *key, const struct herd_rule *rule, bool several)
{
    struct limited_fetch fetch = {key->hash, places_owner(x), several};
    span lease = {rule->lease_ms > 0 ? rule->lease_ms : herd_lease_ms(x, key_slice(key))};

    return limit_take(rule->tally->limit, &fetch, x->steady, lease, rule->lease_ms == 0);
}

void places_leave(struct server *server, uint64_t owner, const struct key *key, bool others, instant steady,
                  uint32_t took_ms)
{
    struct limit *limit = places_limit(server, key->db, key_slice(key));
    struct limited_fetch fetch = {.key = key->hash, .owner = owner};

    if (limit != NULL && limit_leave(limit, &fetch, others, took_ms))
        herd_call_next(server, limit, steady, 1);
}

void places_leave_all(struct server *server, const struct session *s, instant steady)
{
    const struct herd_rules *rules = herd_rules_now(server);

    for (unsigned i = 0; rules != NULL && i < rules->len; i++) {
        struct limit *limit = rules->rules[i].fetches > 0 ? rules->rules[i].tally->limit : NULL;

        if (limit != NULL)
            herd_call_next(server, limit, steady, limit_leave_all(limit, places_owner_of(server, s, NULL)));
    }
}
