#include "server/request/reply_guess.h"

#include <sys/param.h>

#include "server/core/state.h"
#include "server/core/transaction.h"

enum {
    MEMBER_BYTES = 2048, /* for a request that takes a few members of a collection */
    SCRIPT_COPIES = 3,   /* of long values: in the reply of a call, in Lua, and in the script's reply */
};

struct guess {
    size_t bytes;
    unsigned absent; /* keys of multi-gets and transactions that another node may have */
    unsigned found;  /* keys that are here */
    bool is_vague;   /* the reply may be much longer than the values of the keys suggest */
};

static bool may_return_values(const struct command *c)
{
    if (c->asks == ASK_HOLDERS_SUM)
        return false;
    if (c->flags & (CMD_READONLY | CMD_SHOWS | CMD_MOVABLE_KEYS))
        return !(c->flags & CMD_PUBSUB);
    return c->leases || ((c->flags & CMD_WRITE) && !(c->flags & (CMD_DENYOOM | CMD_MEMCACHED)) &&
                         c->writes == WRITES_OTHER && c->first_key > 0);
}

/* Returns true for commands like TTL and STRLEN, if the key has a string. */
static bool only_describes(const struct command *c)
{
    return (c->flags & (CMD_FAST | CMD_WRITE | CMD_ASKS_LATE)) == CMD_FAST;
}

static void add_request(struct guess *g, struct exec *x, int db, const struct command *c,
                        const struct request *rq, bool queues)
{
    uint8_t room[COMMAND_KEY_ROOM];
    struct key_words keys;
    size_t before = g->bytes;

    if (!may_return_values(c))
        return;
    keys = command_keys(c, rq);
    g->is_vague |= (c->flags & CMD_MOVABLE_KEYS) || keys_count(keys) == 0;
    for (uint32_t i = 0; i < keys_count(keys); i++) {
        struct slice name = command_key(c, rq, keys_word(keys, i), room);
        struct store_peek found;

        if (name.data == NULL || name.len > STORE_KEY_MAX)
            continue;
        struct key key = store_key_in(x->store, server_db(x->server, db), name);
        if (store_look(x->store, x->local, &key, x->now, false, &found) == PEEK_MISS) {
            g->absent += queues || keys_count(keys) > 1;
            continue;
        }
        g->found++;
        if (state_is_typed(found.state) && (c->flags & CMD_FAST) && found.len > MEMBER_BYTES) {
            g->bytes += MEMBER_BYTES;
            g->is_vague = true;
        } else if (state_is_typed(found.state) || !only_describes(c)) {
            g->bytes += found.len;
        }
    }
    if ((c->flags & CMD_MOVABLE_KEYS) && g->bytes - before > OUT_METER_STEP)
        g->bytes = before + (g->bytes - before) * SCRIPT_COPIES;
}

/* The replies of a transaction come all at once, so a batch that only queues requests has none. */
static struct guess guess_batch(struct worker *w, const struct session *s)
{
    const struct batch *b = w->batch;
    bool queues = s->modes & SESSION_MULTI;
    struct guess g = {0}, before_multi = {0};

    for (const struct entry *e = b->entries; e < b->entries + b->len; e++) {
        if (e->status != PARSE_DONE || e->command == NULL ||
            (s->dialect == DIALECT_RESP && !command_arity_ok(e->command->arity, e->request.argc)))
            continue;
        if (!queues && g.bytes >= EXEC_TURN_BYTES)
            break;
        if (!queues && strcmp(e->command->name, "multi") == 0) {
            queues = true;
            before_multi = g;
        } else if (queues && e->command->asks == ASK_BY_QUEUE) {
            queues = false;
            for (const struct queued *q = s->transaction != NULL ? s->transaction->first : NULL; q != NULL;
                 q = q->next)
                add_request(&g, &w->exec, q->db, q->command, &q->request, true);
        } else {
            add_request(&g, &w->exec, s->db, e->command, &e->request, queues);
        }
    }
    return queues ? before_multi : g;
}

struct reply_guess reply_guess(struct worker *w, const struct session *s)
{
    const struct backpressure *b = &w->backpressure;
    struct guess g;

    /* A wait would tell a client without a login about the keys. */
    if (!s->authenticated || s->role == ROLE_SENTINEL || s->outcome != PARK_FRESH ||
        (s->holding & HOLDS_OF_REQUEST))
        return (struct reply_guess){0};
    g = guess_batch(w, s);
    /* The values of other nodes are probably like those here. Their answers would tell, but may come late. */
    if (w->links != NULL && g.found > BACKPRESSURE_FEW_KEYS)
        g.bytes += g.bytes / g.found * g.absent;
    return (struct reply_guess){
        .bytes =
            g.is_vague && b->has_misjudged ? MAX(g.bytes, MAX(b->recent_bytes, b->grown_bytes)) : g.bytes,
        .remote_keys = w->links != NULL && g.absent > BACKPRESSURE_FEW_KEYS ? g.absent : 0};
}

size_t reply_guess_keys(const struct session *s, const struct entry *e)
{
    if (e->command == NULL)
        return 0;
    if (e->command->asks == ASK_BY_QUEUE)
        return s->transaction != NULL ? s->transaction->len : 0;
    if (e->request.argc <= BACKPRESSURE_FEW_KEYS || !may_return_values(e->command) ||
        (e->command->flags & CMD_BLOCKING))
        return 0;
    return keys_count(command_keys(e->command, &e->request));
}
