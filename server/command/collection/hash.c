/* hash.c - HSET, HGET, HINCRBY and similar commands for hashes.
 *
 * access.h has the functions that hashes share with the other collections. */
#include <math.h>
#include <stdckdint.h>

#include "server/command/collection/access.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/building.h"
#include "server/command/collection/draw.h"
#include "server/command/collection/long_reply.h"
#include "server/command/collection/scan.h"
#include "server/command/fills/hash_fills.h"
#include "server/command/handlers.h"
#include "server/command/string/float.h"
#include "server/herd/refresh.h"
#include "server/store/eviction/sample_queue.h"
#include "server/store/history/write_times.h"

/* ---- writing ---- */

static struct field_list pairs_of(const struct request *rq)
{
    return (struct field_list){rq->argv + 2, (rq->argc - 2) / 2, 2};
}

/* Sets the pairs from argument 2 on, and returns how many fields are new. *done is false if it has replied
 * with an error. */
static int64_t set_pairs(struct exec *x, const struct request *rq, bool *done)
{
    enum store_status status;
    int64_t added = 0;
    struct writing w;

    *done = false;
    load_ahead(x, rq, 2, 2);
    if (writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return 0;
    if ((*done = !fill_hash(&w, pairs_of(rq), false)))
        return 0;
    writing_all_or_none(&w, rq, 2);
    added = building_from_request(&w, rq);
    for (uint32_t i = 2 + 2 * (uint32_t)added; i < rq->argc && w.status == STORE_OK; i += 2)
        added += writing_set(&w, rq->argv[i], rq->argv[i + 1]) == WRITING_NEW;
    status = writing_close(&w);
    if (status != STORE_OK)
        reply_collection_refused(x, status);
    *done = status == STORE_OK;
    return added;
}

void cmd_hset(struct exec *x, struct request *rq)
{
    int64_t added;
    bool done;

    if (rq->argc % 2 != 0) {
        reply_wrong_arity(x, "hset");
        return;
    }
    added = set_pairs(x, rq, &done);
    if (done)
        reply_integer(x, added);
}

void cmd_hmset(struct exec *x, struct request *rq)
{
    bool done;

    if (rq->argc % 2 != 0) {
        reply_wrong_arity(x, "hmset");
        return;
    }
    set_pairs(x, rq, &done);
    if (done)
        reply_ok(x);
}

void cmd_hsetnx(struct exec *x, struct request *rq)
{
    enum store_status status;
    struct writing w;
    bool absent;

    if (writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    absent = !writing_find(&w, rq->argv[2], NULL);
    if (absent && !fill_hash(&w, pairs_of(rq), true)) {
        reply_integer(x, 0);
        return;
    }
    if (absent)
        writing_set(&w, rq->argv[2], rq->argv[3]);
    else
        fill_hash_declined(&w, pairs_of(rq));
    store_expect_locks(x->local, true);
    status = writing_close(&w);
    store_expect_locks(x->local, x->scripted);
    reply_collection_count(x, status, absent);
}

void cmd_hdel(struct exec *x, struct request *rq)
{
    remove_members(x, rq, COLLECTION_HASH);
}

/* ---- counting ---- */

/* Stores the sum in the field. The caller sends the reply. Returns false if the store refused the sum. Then
 * the error was sent. */
static bool store_sum(struct exec *x, struct writing *w, struct slice field, struct slice sum)
{
    enum store_status status;

    double moment = COLLECTION_NEVER;
    struct slice before;

    if (w->timed)
        (void)writing_find_until(w, field, &before, &moment);
    if (w->image != NULL || fill_may_count(x, &w->edit))
        writing_set_until(w, field, sum, moment);
    status = writing_close(w);
    if (status != STORE_OK)
        reply_collection_refused(x, status);
    return status == STORE_OK;
}

void cmd_hincrby(struct exec *x, struct request *rq)
{
    const char *wrong = NULL;
    int64_t number = 0, amount;
    struct slice value;
    struct writing w;
    uint8_t text[20];

    if (!slice_to_i64(rq->argv[3], &amount)) {
        reply_not_integer(x);
        return;
    }
    if (writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    if (writing_find(&w, rq->argv[2], &value) && !slice_to_i64(value, &number))
        wrong = "ERR hash value is not an integer";
    else if (ckd_add(&number, number, amount))
        wrong = "ERR increment or decrement would overflow";
    if (wrong != NULL) {
        writing_close(&w);
        reply_error(x, "%s", wrong);
    } else if (store_sum(x, &w, rq->argv[2], (struct slice){text, i64_to_text(text, number)})) {
        reply_integer(x, number);
    }
}

void cmd_hincrbyfloat(struct exec *x, struct request *rq)
{
    long double number = 0, amount;
    const char *wrong = NULL;
    char text[FLOAT_TEXT_MAX];
    struct slice value;
    struct writing w;

    if (!float_read(rq->argv[3], &amount)) {
        reply_error(x, "ERR value is not a valid float");
        return;
    }
    if (isinf(amount)) {
        reply_error(x, "ERR value is NaN or Infinity");
        return;
    }
    if (writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    if (writing_find(&w, rq->argv[2], &value) && !float_read(value, &number))
        wrong = "ERR hash value is not a float";
    number += amount;
    if (wrong == NULL && (isnan(number) || isinf(number)))
        wrong = "ERR increment would produce NaN or Infinity";
    if (wrong != NULL) {
        writing_close(&w);
        reply_error(x, "%s", wrong);
        return;
    }
    value = (struct slice){(uint8_t *)text, float_write(text, number)};
    if (store_sum(x, &w, rq->argv[2], value))
        reply_bulk(x, value);
}

/* ---- reading ---- */

static inline bool reply_value_in(struct exec *x, const struct reading *r, struct slice field)
{
    struct slice value;
    bool is_found = reading_find(r, field, &value);

    if (__builtin_expect(sample_queue_is_on(x->store), 0) && !x->no_touch)
        sample_queue_field(x->local, field, is_found, r->image != NULL ? collection_count(r->image) : 0,
                           x->now);
    if (is_found)
        reply_bulk(x, value);
    else
        reply_null(x);
    return is_found;
}

/* Returns true for the HMGET with which .NET's distributed cache reads the expiry of an entry. No load
 * follows its miss: the client only renews the entry, or reads the value with another request. */
static bool reads_only_expiry(const struct request *rq)
{
    return rq->argc == 4 && slice_equals(rq->argv[2], slice_of("absexp")) &&
           slice_equals(rq->argv[3], slice_of("sldexp"));
}

static inline __attribute__((always_inline)) void reply_values(struct exec *x, const struct request *rq,
                                                               bool several)
{
    struct key key = exec_key(x, rq, 1);
    bool may_load = !(several && reads_only_expiry(rq)), has_all = true;
    enum access_found found;
    struct reading r;

    load_ahead(x, rq, 2, 1);
    found = may_load ? reading_fetch(x, &key, rq, true, &r) : reading_open(x, &key, COLLECTION_HASH, &r);
    if (found == ACCESS_REFUSED)
        return;
    if (several)
        reply_array(x, rq->argc - 2);
    for (uint32_t i = 2; i < (several ? rq->argc : 3); i++)
        has_all &= reply_value_in(x, &r, rq->argv[i]);
    reading_close(&r);
    if (!has_all && may_load)
        fill_missed_fields(x, &key, (struct field_list){rq->argv + 2, rq->argc - 2, 1},
                           found == ACCESS_ABSENT);
}

void cmd_hget(struct exec *x, struct request *rq)
{
    reply_values(x, rq, false);
}

void cmd_hmget(struct exec *x, struct request *rq)
{
    reply_values(x, rq, true);
}

void cmd_hexists(struct exec *x, struct request *rq)
{
    struct reading r;

    if (reading_open_first(x, rq, COLLECTION_HASH, &r) == ACCESS_REFUSED)
        return;
    reply_integer(x, reading_find(&r, rq->argv[2], NULL));
    reading_close(&r);
}

void cmd_hstrlen(struct exec *x, struct request *rq)
{
    struct slice value;
    struct reading r;

    if (reading_open_first(x, rq, COLLECTION_HASH, &r) == ACCESS_REFUSED)
        return;
    reply_integer(x, reading_find(&r, rq->argv[2], &value) ? (int64_t)value.len : 0);
    reading_close(&r);
}

void cmd_hlen(struct exec *x, struct request *rq)
{
    reply_member_count(x, rq, COLLECTION_HASH);
}

enum { FIELDS = 1, VALUES = 2 };

struct fields {
    struct members members;
    uint32_t count;
    unsigned what;
};

static bool reply_some_fields(struct exec *x, void *rest, size_t most)
{
    struct fields *f = rest;
    struct slice field, value;

    while (f->count > 0 && members_next(&f->members, &field, &value)) {
        if (f->what & FIELDS)
            reply_one_of_many(x, field);
        if (f->what & VALUES)
            reply_one_of_many(x, value);
        f->count--;
        if (x->out->len >= most)
            break;
    }
    return f->count > 0;
}

static inline __attribute__((always_inline)) void reply_all(struct exec *x, const struct request *rq,
                                                            unsigned what)
{
    struct key key = exec_key(x, rq, 1);
    enum access_found found;
    struct fields f;
    struct reading r;

    /* HKEYS does not wait, because its client may only want to delete the fields. */
    found = what & VALUES ? reading_fetch(x, &key, rq, what & FIELDS, &r)
                          : reading_open(x, &key, COLLECTION_HASH, &r);
    if (found == ACCESS_REFUSED)
        return;
    if (found == ACCESS_ABSENT)
        fill_missed_fields(x, &key, (struct field_list){0}, what & VALUES);
    reading_walk(&r, &f.members);
    f.count = reading_count(&r);
    f.what = what;
    if (what == (FIELDS | VALUES))
        reply_map(x, f.count);
    else
        reply_array(x, f.count);
    if (f.count > 0)
        long_reply(x, reading_blob(&r), reply_some_fields, &f, sizeof f);
    reading_close(&r);
}

void cmd_hgetall(struct exec *x, struct request *rq)
{
    reply_all(x, rq, FIELDS | VALUES);
}

void cmd_hkeys(struct exec *x, struct request *rq)
{
    reply_all(x, rq, FIELDS);
}

void cmd_hvals(struct exec *x, struct request *rq)
{
    reply_all(x, rq, VALUES);
}

void cmd_hscan(struct exec *x, struct request *rq)
{
    scan_collection(x, rq, COLLECTION_HASH);
}

/* ---- random fields ---- */

static bool reply_pair(void *arg, struct slice field, struct slice value)
{
    struct exec *x = arg;

    if (x->session->resp == 3)
        reply_array(x, 2);
    reply_bulk(x, field);
    reply_bulk(x, value);
    return !x->out->failed;
}

void cmd_hrandfield(struct exec *x, struct request *rq)
{
    draw_members(x, rq, COLLECTION_HASH, "withvalues", reply_pair);
}
