#include "server/command/atomic/used_keys.h"

#include "server/base/check.h"
#include "server/core/transaction.h"
#include "server/command/handlers.h"

/* ---- one command ---- */

/* SORT reads the keys of its patterns, CORRAL TRACE executes any request, and COPY and MOVE may write to
 * another database. */
bool used_keys_are_named(const struct command *c, const struct request *rq)
{
    if ((c->flags & (CMD_ADMIN | CMD_PUBSUB)) || c->handler == cmd_sort || c->handler == cmd_sort_ro ||
        c->family == &corral_family || command_is_script(c) ||
        (c->database_with != NULL && c->database_with(rq) != 0))
        return false;
    return (c->flags & CMD_PASSABLE) || c->handler == cmd_time || keys_count(command_keys(c, rq)) > 0;
}

static bool add_words(const struct exec *x, const struct command *c, const struct request *rq,
                      struct gate_keys *keys)
{
    struct key_words words = command_keys(c, rq);
    uint8_t room[COMMAND_KEY_ROOM];

    for (uint32_t n = 0, count = keys_count(words); n < count; n++) {
        uint32_t word = keys_word(words, n);
        struct slice name = command_key(c, rq, word, room);
        struct key key;

        if (name.data == NULL || name.len > STORE_KEY_MAX)
            return false;
        key = name.data == room ? store_key_in(x->store, x->db, name) : exec_key(x, rq, word);
        if (!gate_keys_add(keys, key.hash))
            return false;
    }
    return true;
}

bool used_keys_add(const struct exec *x, const struct command *c, const struct request *rq,
                   struct gate_keys *keys)
{
    c = command_row(c, rq);
    return used_keys_are_named(c, rq) && add_words(x, c, rq, keys);
}

/* ---- whole requests ---- */

static bool add_watched(void *keys, uint64_t hash)
{
    return gate_keys_add(keys, hash);
}

static bool add_transaction(const struct exec *x, struct gate_keys *keys)
{
    const struct transaction *t = x->session->transaction;

    if (t == NULL)
        return true;
    for (const struct queued *q = t->first; q != NULL; q = q->next) {
        if (used_keys_are_first(x, q->command, &q->request, &q->first_key)
                ? !gate_keys_add(keys, q->first_key.hash)
                : !used_keys_add(x, q->command, &q->request, keys))
            return false;
    }
    return t->expected == NULL && watch_each_hash(&t->watched, add_watched, keys);
}

static bool add_request(const struct exec *x, const struct command *c, const struct request *rq,
                        struct gate_keys *keys)
{
    if (c->asks == ASK_BY_QUEUE)
        return add_transaction(x, keys);
    return command_is_script(c) ? add_words(x, c, rq, keys) : used_keys_add(x, c, rq, keys);
}

/* In a transaction, these commands would need the whole gate, because clients can observe their order. */
static bool is_without_keys(const struct command *c)
{
    return c->handler == cmd_multi || c->handler == cmd_discard || c->handler == cmd_unwatch ||
           c->handler == cmd_select || c->handler == cmd_publish;
}

bool used_keys_to_declare(const struct exec *x, const struct command *c, const struct request *rq,
                          struct gate_keys *keys)
{
    gate_keys_begin(keys);
    if (!used_keys_are_known(x) || !command_arity_ok(c->arity, rq->argc))
        return false;
    /* An atomic request will claim its keys before it uses them. */
    if (is_without_keys(c) || (((c->flags & CMD_EXCLUSIVE) || command_is_script(c)) &&
                               (used_keys_modes(x) & ~(unsigned)USED_KEYS_PLAIN_MODES) == 0))
        return true;
    return add_request(x, c, rq, keys);
}

bool used_keys_to_claim(const struct exec *x, const struct command *c, const struct request *rq,
                        struct gate_keys *keys)
{
    gate_keys_begin(keys);
    return used_keys_are_known(x) && add_request(x, c, rq, keys);
}

void used_keys_check(void *exec, const struct key *key)
{
    const struct exec *x = exec;
    const struct gate *gate = x->server->gate;

    /* No request claims keys of hidden databases. A mode may have been set since the declaration. */
    if (server_db_is_hidden(x->server, key->db) || !used_keys_are_known(x))
        return;
    /* Between two of its commands, a script stores arriving items, like a worker between two batches. */
    if (x->worker->links != NULL && gate_has_turn(gate, x->worker->index) && !x->scripted)
        return;
    CHECK(gate_allows(gate, x->worker->index, key->hash));
}
