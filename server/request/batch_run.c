#include "server/request/batch_run.h"

#include "server/core/transaction.h"
#include "server/command/atomic/used_keys.h"

bool batch_enter_slowly(struct worker *w, enum gate_way way)
{
    bool waits = way == GATE_CLOSED;

    if (waits) {
        group_io_send(w->group_io);
        way = gate_wait(w->server->gate, w->index);
        worker_look_at_clock(w);
    }
    w->exec.declares = way == GATE_DECLARE;
    if (w->exec.declares && option_live(w->exec.options, self_check))
        store_local_check_keys(w->exec.local, used_keys_check);
    return waits;
}

static bool __attribute__((noinline)) declare_any(struct exec *x, const struct entry *e)
{
    struct worker *w = x->worker;
    struct gate_keys list;
    /* A trusted memcached client gets its user, and so its database, with its first request. */
    bool is_listed = e->status == PARSE_DONE && e->command != NULL && x->session->authenticated &&
                     used_keys_to_declare(x, e->command, &e->request, &list);

    if (gate_declare_now(x->server->gate, w->index, is_listed ? &list : NULL))
        return false;
    group_io_send(w->group_io);
    gate_declare(x->server->gate, w->index, is_listed ? &list : NULL);
    if (is_listed && (x->db != server_db(x->server, x->session->db) || !used_keys_are_known(x)))
        gate_declare(x->server->gate, w->index, NULL);
    x->db = server_db(x->server, x->session->db);
    worker_look_at_clock(w);
    return true;
}

/* `e` is the first request of a transaction. Usually, the others are in the same batch. */
static void expect_claims(const struct worker *w, const struct entry *e)
{
    for (; e < w->batch->entries + w->batch->len && e->key.data != NULL; e++)
        gate_expect_claim(w->server->gate, e->key.hash);
}

bool batch_declare(struct exec *x, const struct entry *e)
{
    if (e->status != PARSE_DONE || e->command == NULL || !x->session->authenticated ||
        !used_keys_are_known(x))
        return declare_any(x, e);
    if (used_keys_are_queued(x, e->command)) {
        if (x->session->transaction->len == 0)
            expect_claims(x->worker, e);
        gate_declare_none(x->server->gate, x->worker->index);
        return false;
    }
    if (used_keys_are_first(x, e->command, &e->request, &e->key) &&
        gate_declare_one_now(x->server->gate, x->worker->index, e->key.hash))
        return false;
    return declare_any(x, e);
}
