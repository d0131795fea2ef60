/* bundles.c - executes several requests that another node has sent in one frame; request/round.h. */
#include "server/core/state.h"
#include "server/nodes/inbound/inbound_inside.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/several_nodes.h"
#include "server/nodes/remote/locks/lock_share.h"
#include "server/request/stages.h"

/* Executes a request. Returns false if it must be left out, because it may have to wait, or because
 * peer_commands.c has to refuse it. */
static bool run(struct worker *w, const struct inbound *inbound, unsigned i, unsigned modes)
{
    struct exec *x = &w->exec;
    struct entry *e = &w->batch->entries[i];
    const struct command *c = e->command;

    if (c == NULL || (c->asks != ASK_BY_KEYS && !several_nodes_knows(c)) || (c->flags & CMD_OF_SESSION) ||
        !round_order_admits(&inbound->round_order, x, x->asked, e) ||
        inbound_has_line(x, inbound, &w->batch->asked[i], e))
        return false;
    x->first_key = e->key;
    session_doing(x->session, c->name);
    return stages_run_at_once(x, e, modes);
}

static bool has_borrowed_key(struct worker *w, struct entry *e)
{
    const struct routes *r = w->routes.routes;

    return e->command != NULL && e->key.data != NULL && r != NULL &&
           routes_holder(r, entry_slot(e)) == ROUTE_HERE &&
           key_holder(w, &e->key, entry_slot(e)) < ROUTE_HERE;
}

void inbound_run_bundle(struct worker *w, struct inbound *inbound, unsigned first)
{
    struct exec *x = &w->exec;
    struct out *out = x->out;
    struct asked *asked = &w->batch->asked[first];
    size_t mark = out_mark(out), pinned = out->pinned_bytes;
    unsigned modes = stages_modes(x, atomic_load_explicit(&w->server->modes, memory_order_relaxed));
    struct out digests = {0};

    inbound_begin_answer(out);
    asked->link = &inbound->link->session;
    asked->node = inbound->node;
    x->asked = asked;
    x->backing = NULL;
    for (unsigned i = first; i < first + asked->parts && !out->failed; i++) {
        enum peer_status *status = &w->batch->asked[i].status;
        size_t at = out_mark(out), pins = out->pins_len, before = out->pinned_bytes, len;
        uint8_t *p = out_room(out, PEER_RESULT_HEAD);

        if (p == NULL)
            break;
        out_commit(out, p + PEER_RESULT_HEAD);
        if (!run(w, inbound, i, modes)) {
            *status = PEER_ALONE;
            round_order_leave_out(&inbound->round_order, x, &w->batch->entries[i]);
        } else if (asked->is_running) {
            lock_share_note(asked, w->batch->entries[i].command, &w->batch->entries[i].request, &digests);
        }
        len = out->len - at - PEER_RESULT_HEAD + out->pinned_bytes - before;
        inbound->round_order.bytes += len;
        if (len > w->reply_max || w->growth.stops_answer)
            *status = PEER_TOO_LONG;
        w->growth.stops_answer = false;
        if (*status != PEER_OK) {
            out_cut(out, at + PEER_RESULT_HEAD, pins);
            len = *status == PEER_ALONE && has_borrowed_key(w, &w->batch->entries[i]);
            out_append(out, &(uint8_t){PEER_BORROWED}, len);
        }
        if (!out->failed)
            peer_put_result(out->data + at, *status, len);
    }
    lock_share_leave(w, asked, &digests);
    x->asked = NULL;
    asked->status = PEER_OK;
    inbound_end_answer(w, out, mark, pinned, asked);
}
