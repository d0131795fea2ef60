/* sorted_take.c - ZPOPMIN, ZPOPMAX and ZRANDMEMBER: remove members from the ends, or pick random ones. */
#include "server/collection/sorted.h"
#include "server/command/collection/draw.h"
#include "server/command/collection/score.h"
#include "server/command/collection/taking.h"
#include "server/command/handlers.h"

/* ---- from the ends ---- */

static void reply_pair(struct exec *x, bool nested, struct slice member, struct slice value)
{
    if (nested)
        reply_array(x, 2);
    reply_bulk(x, member);
    reply_score(x, score_of(value));
}

void take_ranked(struct exec *x, struct writing *w, enum list_end end, int64_t wanted, enum taken_as as,
                 size_t mark)
{
    int64_t count = w->image != NULL ? collection_count(w->image) : 0;
    struct slice member, value;
    enum store_status status;

    count = wanted < count ? wanted : count;
    if (as != TAKEN_BARE)
        reply_array(x, (size_t)(as == TAKEN_PAIRS ? count : 2 * count));
    for (; count > 0; count--) {
        sorted_at(w->image, end == LIST_RIGHT ? collection_count(w->image) - 1 : 0, &member, &value);
        reply_pair(x, as == TAKEN_PAIRS, member, value);
        writing_remove(w, member);
    }
    status = writing_close(w);
    if (status != STORE_OK) {
        out_rollback(x->out, mark);
        reply_collection_refused(x, status);
    }
}

static void pop(struct exec *x, const struct request *rq, enum list_end end)
{
    int64_t wanted = 1;
    struct writing w;

    if (rq->argc > 3) {
        reply_syntax_error(x);
        return;
    }
    if (rq->argc == 3 && (!slice_to_i64(rq->argv[2], &wanted) || wanted < 0)) {
        reply_error(x, "ERR value is out of range, must be positive");
        return;
    }
    if (writing_open_first(x, rq, COLLECTION_SORTED, &w) != ACCESS_REFUSED)
        take_ranked(x, &w, end, wanted, rq->argc == 3 && x->session->resp == 3 ? TAKEN_PAIRS : TAKEN_ARRAY,
                    out_mark(x->out));
}

void cmd_zpopmin(struct exec *x, struct request *rq)
{
    pop(x, rq, LIST_LEFT);
}
void cmd_zpopmax(struct exec *x, struct request *rq)
{
    pop(x, rq, LIST_RIGHT);
}

void cmd_zmpop(struct exec *x, struct request *rq)
{
    struct taking t = {.kind = COLLECTION_SORTED, .as = TAKEN_PAIRS};

    if (read_taking(x, rq, 1, &t) && !take_first(x, rq, &t))
        reply_null_array(x);
}

/* ---- random members ---- */

static bool reply_drawn(void *arg, struct slice member, struct slice value)
{
    struct exec *x = arg;

    reply_pair(x, x->session->resp == 3, member, value);
    return !x->out->failed;
}

void cmd_zrandmember(struct exec *x, struct request *rq)
{
    draw_members(x, rq, COLLECTION_SORTED, "withscores", reply_drawn);
}
