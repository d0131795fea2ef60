#include "server/request/batch_run.h"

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

/* Returns NULL if the request may use any keys. */
static const struct gate_keys *keys_of(struct exec *x, const struct entry *e, struct gate_keys *keys)
{
    x->db = server_db(x->server, x->session->db);
    x->first_key = e->key;
    return e->status == PARSE_DONE && used_keys_to_declare(x, e->command, &e->request, keys) ? keys : NULL;
}

bool batch_declare(struct exec *x, const struct entry *e)
{
    struct worker *w = x->worker;
    struct gate_keys list;
    const struct gate_keys *keys = keys_of(x, e, &list);

    if (gate_declare_now(x->server->gate, w->index, keys))
        return false;
    group_io_send(w->group_io);
    gate_declare(x->server->gate, w->index, keys);
    if (x->db != server_db(x->server, x->session->db) || (keys != NULL && !used_keys_are_known(x)))
        gate_declare(x->server->gate, w->index, NULL);
    x->db = server_db(x->server, x->session->db);
    worker_look_at_clock(w);
    return true;
}
