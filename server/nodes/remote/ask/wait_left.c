#include "server/nodes/remote/ask/wait_left.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "server/core/blocked_pops.h"
#include "server/command/collection/blocking.h"
#include "server/command/string/float.h"

/* Returns the index of the word with the timeout, or 0. */
static uint32_t word_of(const struct command *c, const struct request *rq)
{
    if (c->timeout_ms_with != NULL)
        return c->timeout_ms_with(rq);
    return c->timeout_word < 0 ? rq->argc - 1 : (uint32_t)c->timeout_word;
}

/* Returns 0 ms if there is no limit, or if the handler will refuse the request. */
static span timeout_of(const struct command *c, const struct request *rq)
{
    uint32_t word = word_of(c, rq);
    long double seconds;
    int64_t ms = 0;

    if (word == 0)
        return (span){0};
    if (c->timeout_ms_with != NULL)
        ms = slice_to_i64(rq->argv[word], &ms) ? ms : 0;
    else if (float_read(rq->argv[word], &seconds) && seconds > 0 && seconds < INT32_MAX)
        ms = (int64_t)ceill(seconds * 1000);
    return (span){ms > 0 && ms < INT32_MAX ? ms : 0};
}

/* For the commands of redis, a timeout of 0 means that there is no limit. GETLEASE then does not wait. */
bool wait_is_wanted(const struct command *c, const struct request *rq)
{
    return word_of(c, rq) != 0 && (c->writes != WRITES_TIME || timeout_of(c, rq).ms != 0);
}

/* Returns how long the request has waited if it has just come from another node, otherwise 0. */
static int64_t waited_elsewhere_ms(const struct exec *x)
{
    const struct session *s = x->session;

    if (s->outcome == PARK_FRESH)
        return x->waits_since.ms != 0 ? since(x->steady, x->waits_since).ms : 0;
    return s->park_until.ms == 0 ? since(x->steady, s->parked_first).ms : 0;
}

span wait_for_keys(const struct exec *x, const struct command *c, const struct request *rq, span least,
                   span before_error)
{
    span timeout = timeout_of(c, rq);
    int64_t waited_ms = waited_elsewhere_ms(x), usual_ms = option_live(x->options, cluster_forward_timeout);

    if (blocking_must_see_keys(x, c, rq))
        least.ms = waited_ms > 0 ? MAX(before_error.ms, waited_ms + usual_ms) : before_error.ms;
    return timeout.ms != 0 && timeout.ms < least.ms ? least : timeout;
}

/* Returns when the request began to wait, at this node or at another one. */
static instant began(const struct session *s, const struct forward *f)
{
    return f == queue_first(s) && s->outcome != PARK_FRESH ? s->parked_first : f->ask->began;
}

const struct request *wait_left_begin(struct wait_left *left, const struct exec *x, const struct forward *f,
                                      const struct entry *e)
{
    const struct session *s = x->session;
    /* While XREAD waits here, its copy has the ID that `$` meant at the start. */
    const struct request *rq = s->pop != NULL && f == queue_first(s) ? &s->pop->request : &e->request;
    int64_t waited = since(x->steady, began(s, f)).ms, ms = waited > 0 ? timeout_of(e->command, rq).ms : 0;

    left->rq = *rq;
    if ((left->rq.argv = ms > 0 ? malloc(rq->argc * sizeof *rq->argv) : NULL) == NULL)
        return rq;
    ms = ms > waited ? ms - waited : 1; /* 0 would mean that there is no limit */
    if (e->command->timeout_ms_with != NULL)
        snprintf(left->text, sizeof left->text, "%" PRId64, ms);
    else
        snprintf(left->text, sizeof left->text, "%" PRId64 ".%03d", ms / 1000, (int)(ms % 1000));
    memcpy(left->rq.argv, rq->argv, rq->argc * sizeof *rq->argv);
    left->rq.argv[word_of(e->command, rq)] = slice_of(left->text);
    return &left->rq;
}

void wait_left_end(struct wait_left *left)
{
    free(left->rq.argv);
}

void wait_left_goes_on_here(struct exec *x)
{
    const struct forward *f = queue_first(x->session);

    if (f->row->flags & CMD_BLOCKING)
        x->waits_since = f->ask->began;
}
