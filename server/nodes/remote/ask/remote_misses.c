#include "server/nodes/remote/ask/remote_misses.h"

#include "cluster/slot.h"
#include "protocol/cut.h"
#include "server/core/batch.h"
#include "server/core/transaction.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/ask/ask.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/herd/places.h"
#include "server/herd/protect.h"

/* Returns true if the command stores something. This may be a fill, or an ordinary write of the client. */
static bool stores(const struct session *s, const struct command *c)
{
    return (c->flags & CMD_WRITE) && c->writes != WRITES_TIME && c->writes != WRITES_DELETE &&
           (s->dialect == DIALECT_MEMCACHE || (c->flags & CMD_DENYOOM));
}

static bool may_store(const struct session *s, const struct command *c)
{
    return stores(s, c) || command_is_script(c);
}

bool remote_miss_begin(struct worker *w, struct session *s, const struct asked *asked,
                       const struct command *c, struct slice key, struct remote_miss *missed)
{
    struct session *owner = misses_owner(s, asked);
    uint64_t client = places_owner_of(w->server, s, asked);
    struct key at;

    if (owner->misses == NULL && !(c->flags & CMD_ASKS_LATE))
        return false;
    at = store_key_in(w->exec.store, server_db(w->server, s->db), key);
    missed->owner = owner;
    if (stores(s, c) && misses_take(w, owner, at.hash, client, &missed->miss))
        return true;
    *missed = (struct remote_miss){owner,
                                   {.key = at.hash, .client = client, .db = at.db},
                                   places_limit(w->server, at.db, key) != NULL,
                                   NULL};
    return (c->flags & CMD_ASKS_LATE) && (missed->tally = herd_tally(w->server, at.db, key)) != NULL;
}

static bool is_late(struct worker *w, const struct miss *miss, struct slice key)
{
    return miss->moved != misses_moved(w, key) &&
           is_before(w->steady, after(miss->at, (span){option_live(w->exec.options, lease_max_ms)}));
}

uint8_t remote_miss_flag(struct worker *w, struct remote_miss *missed, bool reads, struct slice key)
{
    if (!reads)
        return is_late(w, &missed->miss, key) ? PEER_MISSED : 0;
    missed->miss.moved = misses_moved(w, key);
    return 0;
}

bool remote_miss_may_block_itself(const struct remote_miss *missed)
{
    return missed->limited || misses_find(missed->owner, missed->miss.key, missed->miss.client) != NULL;
}

void remote_miss_end(struct worker *w, const struct session *s, const struct remote_miss *missed, bool reads,
                     struct slice answer)
{
    struct miss miss = missed->miss;

    if (!reads && answer.data == NULL) {
        misses_put_back(missed->owner, &miss);
    } else if (reads && answer.data != NULL && cut_is_miss(answer, s->binary)) {
        miss.at = w->steady;
        misses_add(w, missed->owner, &miss);
    }
}

static struct session *owner_of(struct exec *x)
{
    return misses_owner(x->session, x->asked);
}

static struct miss *find(struct exec *x, struct slice key)
{
    return misses_find(owner_of(x), store_key_in(x->store, x->db, key).hash, places_owner(x));
}

bool remote_misses_may_block_itself(struct exec *x, struct slice key)
{
    return places_limit(x->server, exec_meant_db(x, x->db), key) != NULL || find(x, key) != NULL;
}

void remote_misses_add(struct exec *x, struct slice key, const struct ask *part)
{
    const struct routes *r = x->worker->routes.routes;
    uint16_t holder = r->view->holder[routes_granule(r, slot_of_key(key))];
    struct miss miss = {.key = store_key_in(x->store, x->db, key).hash,
                        .client = places_owner(x),
                        .at = x->steady,
                        .moved = misses_moved(x->worker, key),
                        .db = x->db};

    if (!protect_on(x) || !protect_has_rule(x, key))
        return;
    if (holder == r->self && r->holders[0] < ROUTE_HERE)
        holder = r->holders[0]; /* the joint node has borrowed the key */
    if (holder == NOBODY || !node_id_equals(&r->view->members[holder].id, &part->to))
        miss.moved--; /* the key has moved to another node since then */
    misses_add(x->worker, owner_of(x), &miss);
}

uint8_t remote_misses_flag(struct exec *x, const struct request *rq, uint32_t first, uint32_t step)
{
    uint8_t flag = 0;

    for (uint32_t i = first; i < rq->argc && owner_of(x)->misses != NULL; i += step) {
        const struct miss *miss = find(x, rq->argv[i]);

        if (miss != NULL && is_late(x->worker, miss, rq->argv[i]))
            flag = PEER_MISSED;
    }
    return flag;
}

uint8_t remote_misses_flag_request(struct exec *x, const struct command *command, const struct request *rq,
                                   uint16_t member)
{
    const struct routes *r = x->worker->routes.routes;
    struct key_words keys;
    bool takes_all;

    if (owner_of(x)->misses == NULL || !may_store(x->session, command))
        return 0;
    keys = command_keys(command, rq);
    takes_all = x->session->gather == NULL && member < ROUTE_HERE;
    for (uint32_t k = 0; k < keys_count(keys); k++) {
        struct slice key = rq->argv[keys_word(keys, k)];
        const struct miss *miss = find(x, key);

        if (miss != NULL && (takes_all || routes_holder(r, slot_of_key(key)) == member) &&
            is_late(x->worker, miss, key))
            return PEER_MISSED;
    }
    return 0;
}

uint8_t remote_misses_flag_queue(struct exec *x, uint16_t member)
{
    uint8_t flag = 0;

    for (const struct queued *q = x->session->transaction->first; q != NULL && flag == 0; q = q->next) {
        IN_DB_OF(x, q);

        flag = remote_misses_flag_request(x, q->command, &q->request, member);
    }
    return flag;
}

static void take(struct exec *x, struct slice key)
{
    struct miss miss;

    if (keys_holder(x->worker, x->db, key) != ROUTE_HERE) /* or else the handler takes it */
        (void)misses_take(x->worker, owner_of(x), store_key_in(x->store, x->db, key).hash, places_owner(x),
                          &miss);
}

void remote_misses_forget(struct exec *x, const struct request *rq, uint32_t first, uint32_t step)
{
    for (uint32_t i = first; i < rq->argc && owner_of(x)->misses != NULL; i += step)
        take(x, rq->argv[i]);
}

void remote_misses_forget_queued(struct exec *x, const struct command *command, const struct request *rq)
{
    struct key_words keys = command_keys(command, rq);

    for (uint32_t k = 0;
         owner_of(x)->misses != NULL && may_store(x->session, command) && k < keys_count(keys); k++)
        take(x, rq->argv[keys_word(keys, k)]);
}
