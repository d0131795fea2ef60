/* list_take.c - LPOP, RPOP, LMOVE and similar commands: remove elements from the ends of lists. */
#include "server/command/admission/admission.h"
#include "server/command/collection/taking.h"
#include "server/command/handlers.h"

static const char *const pop_of[] = {[LIST_LEFT] = "lpop", [LIST_RIGHT] = "rpop"};
static const char *const push_of[] = {[LIST_LEFT] = "lpush", [LIST_RIGHT] = "rpush"};

/* Stores the change. If the store refuses it, the reply since `mark` is replaced by an error. */
static void close_taken(struct exec *x, struct writing *w, size_t mark)
{
    enum store_status status = writing_close(w);

    if (status == STORE_OK)
        return;
    out_rollback(x->out, mark);
    reply_collection_refused(x, status);
}

void take_elements(struct exec *x, struct writing *w, enum list_end end, int64_t wanted, enum taken_as as,
                   size_t mark)
{
    uint32_t count = collection_count(w->image);

    count = wanted < count ? (uint32_t)wanted : count;
    if (as == TAKEN_BARE)
        elements_reply_one(x, w->image, w->len, end);
    else
        elements_reply(x, w->image, w->len, end, count);
    if (count > 0)
        elements_drop(w, end, count);
    close_taken(x, w, mark);
}

static void pop(struct exec *x, const struct request *rq, enum list_end end)
{
    size_t mark = out_mark(x->out);
    int64_t wanted = 1;
    struct writing w;

    if (rq->argc > 3) {
        reply_wrong_arity(x, pop_of[end]);
        return;
    }
    if (rq->argc == 3 && (!slice_to_i64(rq->argv[2], &wanted) || wanted < 0)) {
        reply_error(x, "ERR value is out of range, must be positive");
        return;
    }
    switch (writing_open_first(x, rq, COLLECTION_LIST, &w)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT:
        writing_close(&w);
        rq->argc == 3 ? reply_null_array(x) : reply_null(x);
        return;
    case ACCESS_FOUND: break;
    }
    take_elements(x, &w, end, wanted, rq->argc == 3 ? TAKEN_ARRAY : TAKEN_BARE, mark);
}

void cmd_lpop(struct exec *x, struct request *rq)
{
    pop(x, rq, LIST_LEFT);
}
void cmd_rpop(struct exec *x, struct request *rq)
{
    pop(x, rq, LIST_RIGHT);
}

void cmd_lmpop(struct exec *x, struct request *rq)
{
    struct taking t = {.kind = COLLECTION_LIST, .as = TAKEN_ARRAY};

    if (read_taking(x, rq, 1, &t) && !take_first(x, rq, &t))
        reply_null_array(x);
}

/* ---- from one list to another ---- */

/* The reply contains a copy of the element. This copy is added to the destination first, and only then
 * removed from the source. So if the store refuses it, the element is still in the source. */
bool move_element(struct exec *x, const struct request *rq, enum list_end from, enum list_end to)
{
    struct key source = exec_key(x, rq, 1), target = exec_key(x, rq, 2);
    size_t mark = out_mark(x->out);
    enum overdraft overdraft;
    enum store_status status;
    struct slice text;
    struct reading r;
    struct writing w;

    switch (reading_reopen(x, &source, COLLECTION_LIST, &r)) {
    case ACCESS_REFUSED: return true;
    case ACCESS_ABSENT: return false;
    case ACCESS_FOUND: break;
    }
    reading_close(&r);
    if (holds_other(x, &target, COLLECTION_LIST))
        return true;
    reading_reopen(x, &source, COLLECTION_LIST, &r);
    text = elements_reply_one(x, r.image, r.len, from);
    reading_close(&r);
    if (x->out->failed) /* the copy is missing, and the connection is closed */
        return true;
    call_it(x, push_of[to]);
    writing_open(x, &target, COLLECTION_LIST, &w);
    if (slice_equals(rq->argv[1], rq->argv[2]))
        elements_turn(&w, text.len);
    elements_push(&w, to, text);
    status = writing_close(&w);
    if (status != STORE_OK) {
        out_rollback(x->out, mark);
        reply_collection_refused(x, status);
        return true;
    }
    call_it(x, pop_of[from]);
    /* a packed list may grow when it is stored again */
    overdraft = store_overdraw(x->local, OVERDRAFT_WHOLE);
    if (writing_open(x, &source, COLLECTION_LIST, &w) ==
        ACCESS_FOUND) /* the source may have been evicted to make room for the destination */
        elements_drop(&w, from, 1);
    writing_close(&w);
    store_overdraw(x->local, overdraft);
    return true;
}

void cmd_lmove(struct exec *x, struct request *rq)
{
    enum list_end from, to;

    if (!read_list_end(rq->argv[3], &from) || !read_list_end(rq->argv[4], &to))
        reply_syntax_error(x);
    else if (!move_element(x, rq, from, to))
        reply_null(x);
}

void cmd_rpoplpush(struct exec *x, struct request *rq)
{
    if (!move_element(x, rq, LIST_RIGHT, LIST_LEFT))
        reply_null(x);
}
