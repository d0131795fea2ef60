#include "server/request/long_reads.h"

#include <stdlib.h>
#include <sys/param.h>

#include "server/base/ticks.h"
#include "server/command/users/permit.h"
#include "server/core/state.h"
#include "server/net/conn.h"
#include "server/store/packing/unpack_ahead.h"

enum { SATURATED_NS = 500 * 1000 * 1000 }; /* after so long, throughput matters more than latency */

struct unpacking {
    struct producer producer;
    struct long_read read;
};

static bool is_stopping(const struct worker *w)
{
    return w->last_call || w->finishing;
}

static bool takes_steps(const struct worker *w)
{
    return unpack_ahead_is_on(w->exec.local) && w->pack_budget.saturated <= SATURATED_NS && !is_stopping(w);
}

/* If the turns of the other clients are long, one step in each would delay the read too much. */
bool long_read_go_on(struct worker *w, struct long_read *read)
{
    enum { PART = 4 }; /* of the time that the others have had */
    uint64_t began = ticks_now(), budget = ticks_between(read->paused_at, began) / PART;

    while (!is_stopping(w) && unpack_ahead_step(w->exec.local, read->ticket)) {
        read->paused_at = ticks_now();
        if (ticks_between(began, read->paused_at) >= budget)
            return true;
    }
    return false;
}

static bool unpack_some(struct exec *x, struct producer *producer)
{
    return long_read_go_on(x->worker, &((struct unpacking *)producer)->read);
}

static void free_unpacking(struct producer *producer)
{
    free(producer);
}

/* A producer stops while its client has replies to read. But a client may read none until it has sent its
 * whole pipeline. */
static bool is_only_batch(const struct worker *w, const struct dispatch_input *in)
{
    const struct conn *c = w->serving;

    return c != NULL && out_pending(&c->pending) == 0 && c->withheld == NULL && !c->answered &&
           out_pending(&w->out) == 0 && in->consumed == 0 && in->blob == NULL && w->batch->end == in->len;
}

static bool may_delay(const struct session *s)
{
    return s->authenticated && s->role != ROLE_SENTINEL && (s->modes & ~(unsigned)SESSION_LIMITED) == 0 &&
           s->outcome == PARK_FRESH && s->queue == NULL && !(s->holding & HOLDS_OF_REQUEST);
}

static bool is_read(const struct entry *e)
{
    return e->status == PARSE_DONE && e->command != NULL &&
           command_arity_ok(e->command->arity, e->request.argc) &&
           (command_flags(e->command, &e->request) & (CMD_READONLY | CMD_PASSABLE));
}

/* A delayed write would be lost if its client closed the connection meanwhile. */
static bool only_reads(const struct batch *b)
{
    for (const struct entry *e = b->entries; e < b->entries + b->len; e++) {
        if (!is_read(e))
            return false;
    }
    return true;
}

static bool returns_values(const struct entry *e)
{
    bool has_flag = !(e->command->flags & CMD_BASE64); /* only `mg` needs one */

    for (uint32_t i = 2; !has_flag && i < e->request.argc; i++)
        has_flag = slice_equals(e->request.argv[i], slice_of("v"));
    return has_flag && (e->command->flags & CMD_ASKS_LATE) && e->key.data != NULL;
}

/* Returns the highest ticket of the request's values, or 0. */
static uint64_t queue_values(struct exec *x, const struct entry *e)
{
    enum { KEYS_MAX = 16 }; /* a larger multi-get is for small values, and must not search them twice */
    uint32_t last = command_last_key(e->command, e->request.argc);
    uint64_t highest = 0;

    for (uint32_t i = (uint32_t)e->command->first_key; i <= last && last <= KEYS_MAX; i++) {
        if (e->request.argv[i].len > STORE_KEY_MAX)
            break;
        struct key key = store_key_in(x->store, e->key.db, e->request.argv[i]);
        uint64_t ticket = unpack_ahead_add(x->local, &key);

        highest = MAX(highest, ticket);
    }
    return highest;
}

struct long_read long_read_begin(struct worker *w, const struct entry *e)
{
    struct long_read read = {0};

    if (takes_steps(w) && w->exec.session->modes == 0 && is_read(e) && returns_values(e) &&
        (read.ticket = queue_values(&w->exec, e)) != 0)
        read.paused_at = ticks_now();
    return read;
}

bool long_reads_delay(struct worker *w, const struct dispatch_input *in)
{
    const struct batch *b = w->batch;
    struct session *s = in->session;
    struct exec *x = &w->exec;
    struct unpacking *u;
    uint64_t highest = 0;

    if (!takes_steps(w) || !is_only_batch(w, in) || !may_delay(s) || !only_reads(b))
        return false;
    x->session = s;
    for (const struct entry *e = b->entries; e < b->entries + b->len; e++) {
        uint64_t ticket;

        /* The delay would tell a user about keys that it must not read. */
        if (!returns_values(e) ||
            ((s->modes & SESSION_LIMITED) && !permit_at_once(x, e->command, &e->request) &&
             !permit_quietly(x, e->command, &e->request)) ||
            (ticket = queue_values(x, e)) <= highest)
            continue;
        highest = ticket;
        /* command_go_on() counts the time of the steps for this command. */
        session_doing(s, s->dialect == DIALECT_RESP ? e->command->name : "memcached");
    }
    if (highest == 0 || (u = malloc(sizeof *u)) == NULL)
        return false;
    *u = (struct unpacking){{.more = unpack_some, .free = free_unpacking}, {highest, ticks_now()}};
    s->producer = &u->producer;
    return true;
}
