/* bundles.c - executes several requests that another node has sent in one frame; request/round.h. */
#include "server/core/state.h"
#include "server/nodes/inbound/inbound_inside.h"
#include "server/request/stages.h"

enum {
    FULL_BYTES =
        256 * 1024 /* if the replies have more bytes than this, the remaining requests are left out */
};

/* A request stays behind those for the same key, and a push also behind writes other than pushes. This
 * includes TTLs, because only the client's node knows to which keys the client has pushed. */
static bool must_follow(const struct entry *e, const struct entry *earlier)
{
    const struct command *c = earlier->command;

    return e->key.hash == earlier->key.hash ||
           (e->command->pushes && c != NULL && (c->flags & CMD_WRITE) && !c->pushes);
}

/* Returns true if this request must not overtake another one of its client. `first` is the first one that was
 * left out. */
static bool has_others_before(const struct worker *w, const struct inbound *h, unsigned first, unsigned i)
{
    const struct batch *b = w->batch;
    unsigned k = first;

    while (k < i && (b->asked[k].status != PEER_ALONE || !must_follow(&b->entries[i], &b->entries[k])))
        k++;
    return k < i || inbound_has_line(&w->exec, h, &b->asked[i], &b->entries[i]);
}

/* Executes a request. Returns false if it must be left out, because it may have to wait, or because
 * peer_commands.c has to refuse it. */
static bool run(struct worker *w, const struct inbound *h, unsigned first, unsigned i, unsigned modes)
{
    struct exec *x = &w->exec;
    struct entry *e = &w->batch->entries[i];
    const struct command *c = e->command;

    if (c == NULL || (c->asks != ASK_BY_KEYS && c->asks != ASK_HOLDERS_HITS) || (c->flags & CMD_OF_SESSION) ||
        has_others_before(w, h, first, i))
        return false;
    x->first_key = e->key;
    session_doing(x->session, c->name);
    return stages_run_at_once(x, e, modes);
}

void inbound_run_bundle(struct worker *w, const struct inbound *h, unsigned first)
{
    struct exec *x = &w->exec;
    struct out *out = x->out;
    struct asked *asked = &w->batch->asked[first];
    size_t mark = out_mark(out), pinned = out->pinned_bytes;
    unsigned modes = stages_modes(x, atomic_load_explicit(&w->server->modes, memory_order_relaxed));
    unsigned left_out = first + asked->parts; /* the first such request */

    inbound_begin_answer(out);
    asked->link = &h->link->session;
    asked->node = h->node;
    x->asked = asked;
    x->backing = NULL;
    for (unsigned i = first; i < first + asked->parts && !out->failed; i++) {
        enum peer_status *status = &w->batch->asked[i].status;
        size_t at = out_mark(out), pins = out->pins_len, before = out->pinned_bytes, len;
        uint8_t *p = out_room(out, PEER_RESULT_HEAD);

        if (p == NULL)
            break;
        out_commit(out, p + PEER_RESULT_HEAD);
        if (at - mark + before - pinned > FULL_BYTES || !run(w, h, left_out, i, modes)) {
            *status = PEER_ALONE;
            left_out = i < left_out ? i : left_out;
        }
        len = out->len - at - PEER_RESULT_HEAD + out->pinned_bytes - before;
        if (len > h->reply_most)
            *status = PEER_TOO_LONG;
        if (*status != PEER_OK) {
            out_cut(out, at + PEER_RESULT_HEAD, pins);
            len = 0;
        }
        if (!out->failed)
            peer_put_result(out->data + at, *status, len);
    }
    x->asked = NULL;
    asked->status = PEER_OK;
    inbound_end_answer(w, out, mark, pinned, asked);
}
