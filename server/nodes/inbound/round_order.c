#include "server/nodes/inbound/round_order.h"

#include "server/herd/protect.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/ask/late_delete.h"

enum { WORDS_MAX = 128 /* a longer request in a transaction counts as one that uses all keys */ };

/* What a request or a transaction does. */
struct effects {
    struct exec *x;
    bool pushes, writes;
    uint64_t keys[ROUND_FILTER_WORDS];
};

/* A round has only one database, so the name is enough. */
static void add_key(void *arg, struct slice name)
{
    struct effects *effects = arg;
    uint64_t hash = store_key_in(effects->x->store, 0, name).hash;

    effects->keys[hash / 64 % ROUND_FILTER_WORDS] |= UINT64_C(1) << hash % 64;
}

static void add_request(struct effects *effects, const struct command *c, const struct request *rq)
{
    if (c == NULL || !command_arity_ok(c->arity, rq->argc))
        return;
    effects->pushes |= c->pushes;
    effects->writes |= (c->flags & CMD_WRITE) && !c->pushes;
    if (command_is_script(c) && !hooks.script_keeps_to_keys(effects->x, c, rq))
        memset(effects->keys, 0xff, sizeof effects->keys);
    else
        keys_each(effects->x, c, rq, add_key, effects);
}

static void add_transaction(struct effects *effects, struct slice body)
{
    struct slice words[WORDS_MAX], part;
    struct request rq = {.argv = words, .argv_max = WORDS_MAX};
    uint64_t asker;

    while (peer_next_part(&body, &part)) {
        if (peer_request_decode(part, &rq, &asker) != PARSE_DONE || rq.argc == 0) {
            effects->pushes = effects->writes = true;
            memset(effects->keys, 0xff, sizeof effects->keys);
            return;
        }
        add_request(effects, command_find(rq.argv[0]), &rq);
    }
}

static struct effects effects_of(struct exec *x, const struct entry *e)
{
    struct effects effects = {.x = x};

    if (e->command != NULL && e->command->asks == ASK_BY_QUEUE)
        add_transaction(&effects, e->request.data);
    else
        add_request(&effects, e->command, &e->request);
    return effects;
}

void round_order_begin(struct round_order *order)
{
    if (order->has_gap)
        *order = (struct round_order){0};
    order->bytes = 0;
}

static bool would_overtake(const struct round_order *order, struct exec *x, const struct entry *e)
{
    struct effects effects = effects_of(x, e);
    uint64_t shared = 0;

    for (unsigned i = 0; i < ROUND_FILTER_WORDS; i++)
        shared |= order->keys[i] & effects.keys[i];
    return shared != 0 || (effects.pushes && order->has_write);
}

struct rules {
    const struct exec *x;
    bool cover_all;
};

static void check_rule(void *arg, struct slice name)
{
    struct rules *rules = arg;

    rules->cover_all = rules->cover_all && protect_has_rule(rules->x, name);
}

static bool reads_keys_with_rules(struct exec *x, const struct entry *e)
{
    const struct command *c = e->command;
    struct rules rules = {x, true};

    if (!protect_on(x) || c == NULL || e->key.data == NULL || !command_arity_ok(c->arity, e->request.argc) ||
        !((c->flags & CMD_READONLY) || ((c->flags & CMD_SHOWS) && c->writes == WRITES_TIME)))
        return false;
    keys_each(x, c, &e->request, check_rule, &rules);
    return rules.cover_all;
}

static bool may_pass_gap(const struct round_order *order, struct exec *x, const struct asked *asked,
                         const struct entry *e)
{
    return (asked->header.has_locks || (!order->has_stop && reads_keys_with_rules(x, e))) &&
           !late_delete_is_handed_back(x, e) && !would_overtake(order, x, e);
}

bool round_order_admits(const struct round_order *order, struct exec *x, const struct asked *asked,
                        const struct entry *e)
{
    return order->bytes <= ROUND_REPLY_BYTES && (!order->has_gap || may_pass_gap(order, x, asked, e));
}

void round_order_leave_out(struct round_order *order, struct exec *x, const struct entry *e)
{
    struct effects effects = effects_of(x, e);

    order->has_gap = true;
    order->has_stop |= x->session->parked == PARK_NOT || !x->session->insists;
    order->has_write |= effects.writes;
    for (unsigned i = 0; i < ROUND_FILTER_WORDS; i++)
        order->keys[i] |= effects.keys[i];
}
