/* transaction.c - the queue between MULTI and EXEC; see transaction.h. */
#include "server/core/transaction.h"

#include <stdlib.h>

#include "server/core/command.h"
#include "server/core/scripts.h"
#include "server/core/state.h"

struct transaction *transaction_of(struct session *s)
{
    if (s->transaction == NULL)
        s->transaction = calloc(1, sizeof *s->transaction);
    if (s->transaction != NULL)
        s->holding |= HOLDS_TRANSACTION;
    return s->transaction;
}

struct previous_db transaction_enter_db(struct exec *x, const struct queued *q)
{
    struct previous_db previous = {x, x->db};

    x->db = server_db(x->server, q->db);
    return previous;
}

bool transaction_has(const struct transaction *t, bool (*is_such)(const struct queued *q))
{
    const struct queued *q = t != NULL ? t->first : NULL;

    while (q != NULL && !is_such(q))
        q = q->next;
    return q != NULL;
}

size_t transaction_holds(const struct session *s, size_t *blobs)
{
    const struct transaction *t = s->transaction;

    *blobs += t->blobs;
    return t->bytes + t->watched.bytes + t->expected_len * sizeof(struct expected);
}

void transaction_free(struct server *server, struct session *s)
{
    if (s->transaction == NULL)
        return;
    transaction_end(server, s);
    free(s->transaction);
    s->transaction = NULL;
    s->holding &= ~(unsigned)HOLDS_TRANSACTION;
}

/* Updates the fields for CLIENT LIST. */
static void show(struct session *s)
{
    bool in_multi = s->modes & SESSION_MULTI;

    atomic_store_explicit(&s->queued, in_multi ? (int32_t)s->transaction->len : -1, memory_order_relaxed);
    atomic_store_explicit(&s->queued_bytes, s->transaction->bytes, memory_order_relaxed);
}

static void show_watched(struct session *s)
{
    atomic_store_explicit(&s->watched, s->transaction->watched.len + s->transaction->expected_len,
                          memory_order_relaxed);
}

bool transaction_watch(struct exec *x, const struct key *key)
{
    bool watches = watch_add(x, &x->session->transaction->watched, key);

    show_watched(x->session);
    return watches;
}

bool transaction_expect(struct exec *x, struct slice name, struct expected_mark mark)
{
    struct transaction *t = x->session->transaction;
    struct expected *e;

    if (t->expected_len >= (uint32_t)option_live(x->options, client_watch_limit) ||
        (e = malloc(sizeof *e + name.len)) == NULL)
        return false;
    *e = (struct expected){t->expected, mark, (uint32_t)name.len};
    if (name.len > 0)
        memcpy(e->name, name.data, name.len);
    t->expected = e;
    t->expected_len++;
    show_watched(x->session);
    return true;
}

void transaction_unwatch(struct server *server, struct session *s)
{
    struct transaction *t = s->transaction;

    if (t == NULL)
        return;
    while (t->expected != NULL) {
        struct expected *e = t->expected;

        t->expected = e->next;
        free(e);
    }
    t->expected_len = 0;
    watch_end(server, &t->watched);
    show_watched(s);
}

void transaction_begin(struct session *s)
{
    s->modes |= SESSION_MULTI;
    s->transaction->is_aborted = false;
    s->transaction->needs_joint_node = s->transaction->is_share = false;
    s->transaction->read_ns = 0;
    s->transaction->db = s->db;
    show(s);
}

void transaction_mark_aborted(struct session *s)
{
    if (s->modes & SESSION_MULTI)
        s->transaction->is_aborted = true;
}

struct queued *transaction_take(struct session *s)
{
    struct transaction *t = s->transaction;
    struct queued *first = t->first;

    s->modes &= ~(unsigned)SESSION_MULTI;
    t->first = t->last = NULL;
    t->len = 0;
    t->bytes = 0;
    t->blobs = 0;
    t->is_aborted = t->lacks_answer = false;
    show(s);
    return first;
}

void transaction_put_back(struct session *s, const struct transaction *before)
{
    struct transaction *t = s->transaction;

    s->modes |= SESSION_MULTI;
    s->db = before->first->db;
    t->first = before->first;
    t->last = before->last;
    t->len = before->len;
    t->bytes = before->bytes;
    t->blobs = before->blobs;
    show(s);
}

void transaction_free_queued(struct queued **queued)
{
    blob_unpin(&(*queued)->backing);
    if ((*queued)->script != NULL)
        script_unpin(&(*queued)->script);
    free(*queued);
    *queued = NULL;
}

void transaction_end(struct server *server, struct session *s)
{
    struct queued *next;

    if (s->transaction == NULL)
        return;
    for (struct queued *q = transaction_take(s); q != NULL; q = next) {
        next = q->next;
        transaction_free_queued(&q);
    }
    transaction_unwatch(server, s);
}

void transaction_refuse_arity(struct exec *x, const struct command *command)
{
    if (command->asks != ASK_BY_QUEUE) {
        reply_wrong_arity(x, command->name);
        return;
    }
    transaction_end(x->server, x->session);
    counter_add(x->counters, transactions_aborted, 1);
    reply_error(x, "EXECABORT Transaction discarded because of: wrong number of arguments for '%s' command",
                command->name);
}

/* ---- queueing ---- */

static size_t bytes_of(const struct exec *x, const struct request *rq)
{
    size_t bytes = sizeof(struct queued) + rq->argc * sizeof *rq->argv;

    if (x->backing != NULL)
        return bytes + x->backing->capacity;
    for (uint32_t i = 0; i < rq->argc; i++)
        bytes += rq->argv[i].len;
    return bytes;
}

static bool fits(const struct exec *x, const struct transaction *t, size_t bytes)
{
    size_t limit = option_live(x->options, client_multi_bytes_limit);

    return t->len < (uint32_t)option_live(x->options, client_multi_limit) && bytes <= limit &&
           t->bytes <= limit - bytes;
}

static void copy_words(struct queued *q, const struct request *rq)
{
    uint8_t *to = (uint8_t *)(q->words + rq->argc);

    for (uint32_t i = 0; i < rq->argc; i++) {
        q->words[i] = (struct slice){to, rq->argv[i].len};
        if (rq->argv[i].len > 0)
            memcpy(to, rq->argv[i].data, rq->argv[i].len);
        to += rq->argv[i].len;
    }
}

/* Copies a request, because the input buffer will be used again. Returns NULL if memory is short. */
static struct queued *queued_new(const struct exec *x, const struct command *command,
                                 const struct request *rq, size_t bytes)
{
    bool pinned = x->backing != NULL;
    struct queued *q = malloc(pinned ? bytes - x->backing->capacity : bytes);

    if (q == NULL)
        return NULL;
    *q = (struct queued){.command = command};
    q->request = (struct request){.argv = q->words, .argc = rq->argc, .argv_max = rq->argc};
    if (pinned) {
        blob_pin(x->backing);
        q->backing = x->backing;
        memcpy(q->words, rq->argv, rq->argc * sizeof *rq->argv);
    } else {
        copy_words(q, rq);
    }
    if (x->first_key.data != NULL && command->first_key > 0 && (uint32_t)command->first_key < rq->argc &&
        x->first_key.data == rq->argv[command->first_key].data) {
        q->first_key = x->first_key;
        q->first_key.data = q->words[command->first_key].data;
    }
    return q;
}

/* Checks the subcommand and its number of arguments. If they are wrong, sends an error and returns false. */
static bool subcommand_is_right(struct exec *x, const struct command *command, const struct request *rq)
{
    struct request words = *rq;
    size_t before = out_mark(x->out);

    if (command->family == NULL || rq->argc < 2)
        return true;
    x->checking = true;
    command->handler(x, &words);
    x->checking = false;
    return out_mark(x->out) == before; /* there is only a reply if something is wrong */
}

static void follow_select(const struct exec *x, struct transaction *t, struct queued *q)
{
    int64_t db;

    q->db = t->db;
    q->is_select = q->command->first_key == 0 && strcmp(q->command->name, "select") == 0;
    if (q->is_select && slice_to_i64(q->request.argv[1], &db) && db >= 0 && db < x->options->databases)
        t->db = (int)db;
}

void transaction_queue(struct exec *x, const struct command *command, const struct request *rq)
{
    struct transaction *t = x->session->transaction;
    size_t bytes = bytes_of(x, rq);
    struct queued *q;

    if (command->flags & CMD_NO_MULTI) {
        reply_error(x, "ERR Command not allowed inside a transaction");
        t->is_aborted = true;
        return;
    }
    if (!subcommand_is_right(x, command, rq)) {
        t->is_aborted = true;
        return;
    }
    if (!fits(x, t, bytes) || (q = queued_new(x, command, rq, bytes)) == NULL) {
        counter_add(x->counters, multi_limit_refused, 1);
        reply_error(x, "ERR transaction is over client-multi-limit or client-multi-bytes-limit");
        t->is_aborted = true;
        return;
    }
    follow_select(x, t, q);
    if (t->last != NULL)
        t->last->next = q;
    else
        t->first = q;
    t->last = q;
    t->len++;
    t->bytes += bytes;
    t->blobs += q->backing != NULL ? q->backing->capacity : 0;
    show(x->session);
    reply_simple(x, "QUEUED");
}
