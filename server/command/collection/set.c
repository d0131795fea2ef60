/* set.c - SADD, SMOVE, SPOP and similar commands for sets.
 *
 * The commands for several sets, for example SUNION, are in algebra.c. */
#include "server/command/admission/admission.h"
#include "server/command/collection/access.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/building.h"
#include "server/command/collection/draw.h"
#include "server/command/collection/members.h"
#include "server/command/collection/scan.h"
#include "server/command/handlers.h"

/* ---- writing ---- */

void cmd_sadd(struct exec *x, struct request *rq)
{
    uint32_t built;
    int64_t added;
    struct writing w;

    load_ahead(x, rq, 2, 1);
    if (writing_open_first(x, rq, COLLECTION_SET, &w) == ACCESS_REFUSED)
        return;
    writing_all_or_none(&w, rq, 2);
    added = built = building_from_request(&w, rq);
    for (uint32_t i = 2 + built; i < rq->argc && w.status == STORE_OK; i++)
        added += writing_set(&w, rq->argv[i], (struct slice){NULL, 0}) == WRITING_NEW;
    reply_collection_count(x, writing_close(&w), added);
}

void cmd_srem(struct exec *x, struct request *rq)
{
    remove_members(x, rq, COLLECTION_SET);
}

/* ---- from one set to another ---- */

static bool is_same(const struct key *a, const struct key *b)
{
    return slice_equals((struct slice){a->data, a->len}, (struct slice){b->data, b->len});
}

/* This command runs alone (CMD_EXCLUSIVE), so no other client can see the sets in between. */
void cmd_smove(struct exec *x, struct request *rq)
{
    struct key from = exec_key(x, rq, 1), to = exec_key(x, rq, 2);
    struct slice member = rq->argv[3], nothing = {NULL, 0};
    enum overdraft overdraft;
    enum store_status status;
    struct reading r;
    struct writing w;
    bool there;

    switch (reading_reopen(x, &from, COLLECTION_SET, &r)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT: reply_integer(x, 0); return;
    case ACCESS_FOUND: break;
    }
    there = reading_find(&r, member, NULL);
    reading_close(&r);
    if (holds_other(x, &to, COLLECTION_SET))
        return;
    if (!there || is_same(&from, &to)) {
        reply_integer(x, there);
        return;
    }
    if (!admit_move(x, rq))
        return;
    overdraft = store_overdraw(x->local, OVERDRAFT_WHOLE);
    call_it(x, "srem");
    writing_open(x, &from, COLLECTION_SET, &w);
    writing_remove(&w, member);
    writing_close(&w);
    call_it(x, "sadd");
    writing_open(x, &to, COLLECTION_SET, &w);
    writing_set(&w, member, nothing);
    status = writing_close(&w);
    if (status != STORE_OK) { /* put the member back; there is room because it was there before */
        writing_open(x, &from, COLLECTION_SET, &w);
        writing_set(&w, member, nothing);
        writing_close(&w);
    }
    store_overdraw(x->local, overdraft);
    reply_collection_count(x, status, 1);
}

/* ---- reading ---- */

static void reply_whether_there(struct exec *x, const struct reading *r, struct slice member)
{
    reply_integer(x, reading_find(r, member, NULL));
}

void cmd_sismember(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SET, false, reply_whether_there);
}

void cmd_smismember(struct exec *x, struct request *rq)
{
    reply_for_members(x, rq, COLLECTION_SET, true, reply_whether_there);
}

void cmd_scard(struct exec *x, struct request *rq)
{
    reply_member_count(x, rq, COLLECTION_SET);
}

void cmd_smembers(struct exec *x, struct request *rq)
{
    struct reading r;

    if (reading_open_first(x, rq, COLLECTION_SET, &r) == ACCESS_REFUSED)
        return;
    reply_members(x, reading_blob(&r), r.image);
    reading_close(&r);
}

void cmd_sscan(struct exec *x, struct request *rq)
{
    scan_collection(x, rq, COLLECTION_SET);
}

/* ---- random members ---- */

void cmd_srandmember(struct exec *x, struct request *rq)
{
    if (rq->argc > 3)
        reply_syntax_error(x);
    else
        draw_members(x, rq, COLLECTION_SET, NULL, NULL);
}

/* Returns false, and replies with an error, if the word is not a positive number or 0. */
static bool read_positive(struct exec *x, struct slice word, int64_t *count)
{
    if (slice_to_i64(word, count) && *count >= 0)
        return true;
    return reply_error(x, "ERR value is out of range, must be positive");
}

void cmd_spop(struct exec *x, struct request *rq)
{
    size_t mark = out_mark(x->out);
    bool one = rq->argc == 2;
    struct slice member, value;
    enum store_status status;
    int64_t count = 1;
    struct writing w;

    if (rq->argc > 3) {
        reply_syntax_error(x);
        return;
    }
    if (!one && !read_positive(x, rq->argv[2], &count))
        return;
    switch (writing_open_first(x, rq, COLLECTION_SET, &w)) {
    case ACCESS_REFUSED: return;
    case ACCESS_ABSENT:
        writing_close(&w);
        one ? reply_null(x) : reply_set(x, 0);
        return;
    case ACCESS_FOUND: break;
    }
    if (!one && count >= (int64_t)collection_count(w.image)) {
        reply_members(x, NULL, w.image); /* the set is changed below */
        writing_remove_all(&w);
        count = 0;
    } else if (!one) {
        reply_set(x, (size_t)count);
    }
    for (; count > 0; count--) {
        draw_one(w.image, &member, &value);
        reply_bulk(x, member);
        writing_remove(&w, member);
    }
    status = writing_close(&w);
    if (status != STORE_OK) {
        out_rollback(x->out, mark);
        reply_collection_refused(x, status);
    }
}
