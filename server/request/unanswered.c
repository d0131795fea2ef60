#include "server/request/unanswered.h"

#include "server/command/handlers.h"
#include "server/command/users/permit.h"
#include "server/nodes/remote/hints/hints.h"
#include "server/nodes/remote/ask/queue.h"
#include "server/nodes/remote/gather/gather.h"
#include "server/request/memcached.h"
#include "server/request/parse.h"

enum { HEALTHY_MS = 50 /* a client that leaves earlier has not given up because of a fault */ };

/* What the requests so far would have made of the session. */
struct walk {
    struct exec *x;
    int db;
    bool in_multi;
    bool skips; /* the deletes of this transaction get no hints */
    bool has_ended;
};

static bool is_permitted(struct exec *x, int db, const struct entry *e)
{
    const struct session *s = x->session;

    if (s->dialect == DIALECT_MEMCACHE ? memcached_is_stranger(x) : !s->authenticated)
        return false;
    return !(s->modes & SESSION_LIMITED) || permit_quietly_in(x, db, e->command, &e->request);
}

static void visit(struct walk *walk, const struct entry *e)
{
    const struct command *c = e->command;
    uint64_t db;

    if (e->status != PARSE_DONE || c == NULL || !command_arity_ok(c->arity, e->request.argc) ||
        !is_permitted(walk->x, walk->db, e))
        return;
    if (c->handler == cmd_select) {
        walk->has_ended = walk->in_multi || !slice_to_u64(e->request.argv[1], &db) ||
                          db >= (uint64_t)walk->x->options->databases;
        walk->db = walk->has_ended ? 0 : (int)db;
    } else if (c->handler == cmd_reset || strcmp(c->name, "quit") == 0 || (c->flags & CMD_BLOCKING)) {
        walk->has_ended = true;
    } else if (c->handler == cmd_multi) {
        walk->in_multi = true;
    } else if (c->handler == cmd_exec || c->handler == cmd_discard) {
        walk->in_multi = walk->skips = false;
    } else if (c->handler == cmd_watch) {
        walk->skips = true;
    } else if (!walk->skips && !(walk->in_multi && command_asks_all(command_row(c, &e->request)))) {
        (void)hints_note_in(walk->x, walk->db, c, &e->request);
    }
}

static void visit_batch(struct walk *walk, const struct batch *b, unsigned len)
{
    for (unsigned i = 0; i < len && !walk->has_ended; i++)
        visit(walk, &b->entries[i]);
}

/* Parses into a batch of its own, because that of the worker may be in use. */
static void visit_input(struct walk *walk, uint8_t *data, size_t len, union dispatch_parser parser)
{
    struct worker *w = walk->x->worker;
    struct batch *in_use = w->batch;
    struct dispatch_input in = {.data = data, .len = len, .session = walk->x->session, .parser = &parser};

    w->batch = batch_new(BATCH);
    while (w->batch != NULL && !walk->has_ended && batch_fill(w, &in)) {
        visit_batch(walk, w->batch, w->batch->len);
        walk->has_ended |= w->batch->status != PARSE_DONE || w->batch->end == len;
    }
    batch_free(&w->batch);
    w->batch = in_use;
}

void unanswered_batch(struct worker *w, const struct dispatch_input *in, unsigned done, int db, bool watches)
{
    struct walk walk = {.x = &w->exec, .db = db, .skips = watches};
    const struct batch *b = w->batch;
    bool closes = in->session->close_after_reply;

    visit_batch(&walk, b, closes ? b->len : done);
    if (closes && b->status == PARSE_DONE)
        visit_input(&walk, in->data + b->end, in->len - b->end, *in->parser);
}

static bool waits_for_failed_node(const struct exec *x)
{
    const struct session *s = x->session;

    if (wait_budget_is_charged(x))
        return true;
    if (s->gather != NULL)
        return since(x->steady, s->parked_first).ms >= HEALTHY_MS;
    return s->queue != NULL && since(x->steady, queue_first(s)->ask->began).ms >= HEALTHY_MS;
}

void unanswered_input(struct worker *w, struct session *s, uint8_t *data, size_t len)
{
    struct exec x = w->exec;
    struct walk walk = {.x = &x, .db = s->db, .skips = s->watched > 0};

    x.session = s;
    x.asked = NULL;
    x.guard = NULL;
    if (w->links == NULL || !waits_for_failed_node(&x))
        return;
    if (s->queued >= 0) { /* its EXEC waits */
        (void)hints_note(&x, command_find(slice_of("exec")), &(struct request){0});
        walk.skips = true;
    }
    visit_input(&walk, data, len, (union dispatch_parser){0});
}
