#include "server/command/atomic/one_moment.h"

#include "server/command/run.h"

enum { ATTEMPTS = 3 };

/* An attempt that is taken back counts no hits or misses. */
static bool attempt(struct exec *x, const struct request *rq, moment_reader *read, struct read_set *set)
{
    struct counters *c = x->counters;
    struct read_counts reads = *exec_reads(x);
    uint64_t expired = c->expired_on_read;

    if (read(x, rq, set))
        return true;
    uncount_reads(exec_reads(x), reads);
    __atomic_store_n(&c->expired_on_read, expired, __ATOMIC_RELAXED);
    return false;
}

void read_at_one_moment(struct exec *x, const struct request *rq, moment_reader *read)
{
    uint32_t keys = rq->argc - 1;
    struct read_set set;

    if ((keys == 1 && x->gathered == NULL /* else other nodes have more */) || !command_has_rivals(x)) {
        (void)read(x, rq, NULL);
        return;
    }
    /* With many keys, the next attempt would probably fail, too. */
    for (unsigned left = keys > READ_SET_FEW ? 1 : ATTEMPTS; left > 0 && read_set_begin(&set, keys); left--) {
        if (attempt(x, rq, read, &set))
            return;
    }
    if (!command_begin_alone_for(x, command_find(rq->argv[0]), rq, REACH_OWN_KEYS))
        return;
    x->alone = false; /* so that the request can still begin to wait for a load */
    (void)read(x, rq, NULL);
    x->alone = true;
    command_end_alone(x);
}
