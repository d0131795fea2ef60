#include "server/nodes/remote/ask/put_back.h"

#include <stdlib.h>
#include <string.h>

#include "protocol/cut.h"
#include "server/core/state.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/link/link.h"

enum { TRY_AGAIN_MS = 20 };

struct taken {
    struct taken *next;
    struct worker *worker;
    struct call *call;
    enum put_back where;
    uint8_t db;
    instant again, last; /* when to try again, and when to give up */
    size_t len;          /* size of the reply */
    uint8_t *answer;
};

/* ---- which end of the list ---- */

static enum put_back end_of(const struct request *rq)
{
    uint64_t keys;

    if (rq->argc < 4 || !slice_to_u64(rq->argv[2], &keys) || keys > rq->argc - 4)
        return PUT_NOTHING;
    return slice_is(rq->argv[3 + keys], "left") ? PUT_FIRST : PUT_LAST;
}

enum put_back put_back_of(const struct command *c, const struct request *rq)
{
    if (c == NULL || !(c->flags & CMD_BLOCKING))
        return PUT_NOTHING;
    if (strcmp(c->name, "blpop") == 0)
        return PUT_FIRST;
    if (strcmp(c->name, "brpop") == 0)
        return PUT_LAST;
    if (strcmp(c->name, "blmpop") == 0)
        return end_of(rq);
    return strncmp(c->name, "bz", 2) == 0 ? PUT_RANKED : PUT_NOTHING;
}

/* ---- from the reply to a request ---- */

/* Gets the next word of a reply, also inside nested lists. */
static bool next_word(struct slice *left, struct slice *word)
{
    struct slice reply;
    size_t count;

    while (left->len > 0 && left->data[0] == '*') {
        if (!cut_array(left, &count))
            return false;
    }
    if (!cut_reply(left, &reply))
        return false;
    if (cut_bulk(reply, word))
        return true;
    if (reply.len < 4 || reply.data[0] != ',') /* the scores of RESP3 */
        return false;
    *word = (struct slice){reply.data + 1, reply.len - 3};
    return true;
}

/* Writes the request that returns the elements. If several elements were taken, the last one is put back
 * first. Returns false if there is nothing to return, or if memory is short. The caller frees `rq->argv`
 * in any case. */
static bool make_request(const struct taken *t, struct request *rq)
{
    static const char *const names[] = {[PUT_FIRST] = "lpush", [PUT_LAST] = "rpush", [PUT_RANKED] = "zadd"};
    struct slice left = {t->answer, t->len}, word;
    uint32_t words = 0;

    while (next_word(&left, &word))
        words++;
    *rq = (struct request){.argv = malloc((words + 1) * sizeof *rq->argv), .argc = words + 1};
    if (words < 2 || rq->argv == NULL)
        return false;
    left = (struct slice){t->answer, t->len};
    rq->argv[0] = slice_of(names[t->where]);
    (void)next_word(&left, &rq->argv[1]);
    for (uint32_t i = words; i > 1; i--)
        (void)next_word(&left, &rq->argv[i]);
    return true;
}

/* ---- sending it ---- */

static void taken_free(struct taken *t)
{
    free(t->answer);
    free(t);
}

static void enlist(struct taken *t)
{
    struct links *links = t->worker->links;

    t->next = links->taken;
    links->taken = t;
}

/* Tries again later if the element has not reached the node that serves the key. */
static void on_put_back(void *arg, struct call *call, const struct call_answer *answer)
{
    struct taken *t = arg;
    struct worker *w = t->worker;

    (void)call;
    if (answer->end == CALL_NOT_MINE || answer->end == CALL_UNSENT || answer->end == CALL_REFUSED) {
        t->again = after(w->steady, (span){TRY_AGAIN_MS});
        enlist(t);
        return;
    }
    counter_add(w->exec.counters, forward_put_back, answer->end == CALL_ANSWERED);
    taken_free(t);
}

/* Returns the holder of the key. If this node is now the holder, returns any other node, which will
 * forward the request to this one. */
static uint16_t whom_to_ask(struct worker *w, int db, struct slice key)
{
    const struct routes *routes = w->routes.routes;
    uint16_t holder = keys_holder(w, server_db(w->server, db), key);

    for (uint16_t i = 0; holder == ROUTE_HERE && i < routes->view->member_count; i++) {
        if (i != routes->self && routes->view->members[i].state != VIEW_FAILED)
            holder = i;
    }
    return holder;
}

/* Returns false if the request cannot be sent now. */
static bool send(struct taken *t)
{
    struct worker *w = t->worker;
    struct call_options o = {.kind = PEER_REQUEST,
                             .dialect = PEER_RESP2,
                             .db = t->db,
                             .max_wait_ms = (uint32_t)option_live(w->exec.options, cluster_forward_timeout),
                             .done = on_put_back,
                             .arg = t};
    struct request rq;
    uint16_t to = ROUTE_NOBODY;

    if (make_request(t, &rq))
        to = whom_to_ask(w, t->db, rq.argv[1]);
    else
        t->last = w->steady;
    t->call = to < ROUTE_HERE ? call_begin(w, to, &rq, &o) : NULL;
    free(rq.argv);
    return t->call != NULL;
}

void put_back_turn(struct links *links)
{
    struct taken *t = links->taken, *next;
    instant now = links->worker->steady;

    links->taken = NULL;
    for (; t != NULL; t = next) {
        next = t->next;
        if (!is_before(now, t->again) && send(t))
            continue;
        if (is_before(now, t->last))
            enlist(t);
        else
            taken_free(t);
    }
}

void put_back_free(struct links *links)
{
    while (links->taken != NULL) {
        struct taken *t = links->taken;

        links->taken = t->next;
        taken_free(t);
    }
}

/* ---- clients that disconnect ---- */

/* Keeps the answer with the element until the element is back in its list or set. */
static void keep(struct taken *t, struct slice answer)
{
    struct worker *w = t->worker;

    if ((t->answer = malloc(answer.len + 1)) == NULL) {
        taken_free(t);
        return;
    }
    memcpy(t->answer, answer.data, answer.len);
    t->len = answer.len;
    t->last = after(w->steady, (span){option_live(w->exec.options, cluster_forward_timeout)});
    enlist(t);
}

static void on_answer(void *arg, struct call *call, const struct call_answer *answer)
{
    struct taken *t = arg;

    (void)call;
    t->call = NULL;
    if (answer->end == CALL_ANSWERED)
        keep(t, answer->bytes);
    else
        taken_free(t);
}

/* When the client disconnected, this node did not know yet that its request waits there. */
static void on_told(void *arg, uint32_t ms)
{
    const struct taken *t = arg;

    (void)ms;
    call_hurry(t->call);
}

void put_back(struct worker *w, struct call **call, struct slice reply, enum put_back where, uint8_t db)
{
    bool some = where != PUT_NOTHING && (*call != NULL || reply.len > 0);
    struct taken *t = some ? malloc(sizeof *t) : NULL;

    if (t == NULL)
        return;
    *t = (struct taken){.worker = w, .call = *call, .where = where, .db = db};
    *call = NULL;
    if (t->call == NULL) {
        keep(t, reply);
        return;
    }
    t->call->done = on_answer;
    t->call->told = on_told;
    t->call->arg = t;
    call_hurry(t->call);
}
