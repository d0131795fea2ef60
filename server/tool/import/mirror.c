#include "server/tool/import/mirror.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/import/item_transfer.h"
#include "server/tool/import/must.h"
#include "server/tool/key_label.h"

enum { BYTES_AT_ONCE = 4 << 20 }; /* a batch is only larger if a single value is larger */

/* One key of a batch. */
struct job {
    struct slice key;
    struct known_key *known; /* NULL without --follow */
    struct item item[KNOWN_SIDES];
    struct summary is[KNOWN_SIDES];
    struct side *to; /* NULL if there is nothing to write */
    bool overrules;
};

struct batch {
    struct pair *pair;
    int db;
    struct job *jobs;
    size_t len, bytes;
};

static void refuse(struct batch *b, struct job *job, const struct side *side, const char *why)
{
    if (job->known != NULL && job->known->refused)
        return;
    if (job->known != NULL)
        job->known->refused = true;
    b->pair->count.refused++;
    pair_report(b->pair, "%s refused the key %s of database %d: %s", side->name,
                KEY_LABEL((unsigned)b->db, job->key), b->db, KEY_ERROR((unsigned)b->db, job->key, why));
}

/* ---- reading ---- */

static bool look(struct batch *b, struct side *side)
{
    int64_t asked_ms;

    side_select(side, b->db);
    asked_ms = clock_steady().ms;
    for (size_t i = 0; i < b->len; i++)
        item_ask(side, b->jobs[i].key);
    for (size_t i = 0; i < b->len; i++) {
        struct job *job = &b->jobs[i];
        struct item *item = &job->item[side->which];

        if (!item_receive(side, job->key, item))
            return false;
        b->bytes += item->payload.len;
        if (job->known != NULL)
            job->is[side->which] = item_summary(item, asked_ms);
    }
    return true;
}

static bool is_readable(struct batch *b, struct job *job)
{
    for (enum known_side side = 0; side < KNOWN_SIDES; side++) {
        if (job->item[side].why[0] != '\0') {
            refuse(b, job, pair_side(b->pair, side), job->item[side].why);
            return false;
        }
    }
    return true;
}

static const struct item *item_for(const struct job *job, const struct side *to)
{
    return &job->item[to->which == KNOWN_HERE ? KNOWN_SOURCE : KNOWN_HERE];
}

/* Divides the keys into batches whose values fit into memory. */
static bool in_batches(struct pair *pair, int db, const struct slice *keys, size_t len,
                       bool (*work)(struct batch *))
{
    bool ok = true;

    for (size_t done = 0; done < len && ok;) {
        struct batch b = {pair, db, NULL, pair->width < len - done ? pair->width + 1 : len - done, 0};

        b.jobs = must_have(calloc(b.len, sizeof *b.jobs));
        if (pair->known != NULL)
            known_reserve(pair->known, b.len, pair_now(pair));
        for (size_t i = 0; i < b.len; i++, done++) {
            b.jobs[i].key = keys[done];
            b.jobs[i].known = pair->known != NULL ? known_key(pair->known, db, keys[done]) : NULL;
        }
        ok = work(&b);
        pair->width = b.bytes > BYTES_AT_ONCE ? b.len * BYTES_AT_ONCE / b.bytes : 2 * b.len;
        for (size_t i = 0; i < b.len * KNOWN_SIDES; i++) {
            item_free(&b.jobs[i / KNOWN_SIDES].item[i % KNOWN_SIDES]);
            summary_free(&b.jobs[i / KNOWN_SIDES].is[i % KNOWN_SIDES]);
        }
        free(b.jobs);
    }
    return ok;
}

/* ---- without --follow ---- */

static void receive_copy(struct batch *b, struct job *job)
{
    redisReply *reply;

    side_aim(job->to, job->key);
    if ((reply = side_receive(job->to)) == NULL)
        return;
    if (reply->type == REDIS_REPLY_STATUS)
        b->pair->count.copied++;
    else if (reply->type != REDIS_REPLY_ERROR)
        side_end(job->to, "RESTORE", "unexpected answer");
    else if (strncmp(reply->str, "BUSYKEY", 7) == 0)
        b->pair->count.kept++;
    else
        refuse(b, job, job->to, reply->str);
    freeReplyObject(reply);
}

static bool copy_once(struct batch *b)
{
    struct side *here = &b->pair->here;

    if (!look(b, &b->pair->source))
        return false;
    side_select(here, b->db);
    for (size_t i = 0; i < b->len; i++) {
        struct job *job = &b->jobs[i];
        const struct item *item = item_for(job, here);

        if (!is_readable(b, job) || item->payload.len == 0)
            continue;
        job->to = here;
        item_send(here, job->key, item, false);
    }
    for (size_t i = 0; i < b->len && !here->lost; i++)
        if (b->jobs[i].to != NULL)
            receive_copy(b, &b->jobs[i]);
    return !here->lost;
}

bool mirror_once(struct pair *pair, int db, const struct slice *keys, size_t len)
{
    return in_batches(pair, db, keys, len, copy_once);
}

/* ---- remembering ---- */

/* Takes over the summary. */
static void remember(struct known_key *known, enum known_side side, struct summary *is)
{
    summary_free(&known->was[side]);
    known->was[side] = *is;
    *is = (struct summary){.digest = 0};
}

static bool remember_here(struct batch *b)
{
    if (!look(b, &b->pair->here))
        return false;
    for (struct job *job = b->jobs; job < b->jobs + b->len; job++)
        if (!job->known->copied)
            remember(job->known, KNOWN_HERE, &job->is[KNOWN_HERE]);
    return true;
}

bool mirror_remember(struct pair *pair, int db, const struct slice *keys, size_t len)
{
    return in_batches(pair, db, keys, len, remember_here);
}

/* The events so far are dealt with. */
static void forget_events(struct known_key *known)
{
    for (enum known_side side = 0; side < KNOWN_SIDES; side++)
        known->at[side].written = known->at[side].deleted = false;
    known->unsure = false;
}

static void settle(struct job *job)
{
    for (enum known_side side = 0; side < KNOWN_SIDES; side++)
        remember(job->known, side, &job->is[side]);
    forget_events(job->known);
    job->known->copied = true;
    job->known->kept = job->known->parted = job->known->orphan = job->known->lost = false;
}

/* ---- writing ---- */

enum { BEFORE = 0, WRITE = ITEM_REPLIES, AFTER = WRITE + 1, STEPS = AFTER + ITEM_REPLIES };

static void send_write(struct job *job)
{
    job->known->unsure = job->to->which == KNOWN_HERE;
    side_aim(job->to, job->key);
    side_send(job->to, 1, (const char *[]){"MULTI"}, NULL);
    item_ask(job->to, job->key);
    item_send(job->to, job->key, item_for(job, job->to), true);
    item_ask(job->to, job->key);
    side_send(job->to, 1, (const char *[]){"EXEC"}, NULL);
}

/* The old value must not remain at the node, because clients would take it for the current one. The source
 * keeps its value in any case. */
static void on_refused(struct batch *b, struct job *job, const char *why)
{
    struct side *to = job->to;

    refuse(b, job, to, why);
    job->known->unsure = false;
    job->to = NULL;
    if (to->which == KNOWN_SOURCE)
        return;
    /* The key stays changed at the source, so a client of the node cannot replace it there. */
    summary_free(&job->known->was[KNOWN_SOURCE]);
    if (job->is[KNOWN_HERE].digest != 0)
        job->to = to;
}

static void delete_refused(struct job *job)
{
    redisReply *reply;

    side_send_key(job->to, "DEL", NULL, job->key);
    if ((reply = side_receive(job->to)) != NULL && reply->type == REDIS_REPLY_INTEGER) {
        summary_free(&job->known->was[KNOWN_HERE]);
        forget_events(job->known);
    }
    freeReplyObject(reply);
}

/* Returns the summary of what a step of the transaction has read. */
static struct summary summary_at(const redisReply *steps, size_t step, int64_t asked_ms)
{
    struct item item;

    item_read(steps->element[step], steps->element[step + 1], &item);
    return item_summary(&item, asked_ms);
}

static void expect_events(const struct side *to, struct known_events *at, const struct summary *stored)
{
    if (stored->digest == 0)
        return;
    if (at->own_restores < UINT8_MAX)
        at->own_restores++;
    if (to->is_corral && stored->expires_ms != 0 && at->own_expires < UINT8_MAX) /* redis sends none */
        at->own_expires++;
}

static void on_written(struct batch *b, struct job *job, const redisReply *steps, int64_t asked_ms)
{
    enum known_side side = job->to->which;
    struct summary before = summary_at(steps, BEFORE, asked_ms), *is = &job->is[side];
    struct summary_now now = pair_now(b->pair);
    struct known_events *at = &job->known->at[side];
    bool deletes = item_for(job, job->to)->payload.len == 0;

    if (job->overrules || (before.digest != 0 && !summary_same(&before, is, now)))
        pair_report_clash(b->pair, job->known, b->db, job->key,
                          side == KNOWN_HERE ? "the change at this node is lost"
                                             : "the change at the source is lost");
    at->filled =
        before.digest == 0 && !deletes && !at->deleted && !summary_is_over(&job->known->was[side], now);
    at->evicted = false;
    summary_free(&before);
    summary_free(is);
    *is = summary_at(steps, AFTER, asked_ms);
    expect_events(job->to, at, is);
    settle(job);
    if (side == KNOWN_SOURCE)
        b->pair->count.sent_back++;
    else
        *(deletes ? &b->pair->count.deleted : &b->pair->count.copied) += 1;
    job->to = NULL;
}

/* Afterwards, job->to is only set if the key must be deleted there. */
static void receive_write(struct batch *b, struct job *job, int64_t asked_ms)
{
    struct side *to = job->to;
    char why[VALUE_MAX] = "";
    redisReply *reply = NULL;

    side_aim(to, job->key);
    for (unsigned i = 0; i < 1 + STEPS + 1; i++) { /* a server refuses some requests before EXEC */
        freeReplyObject(reply);
        if ((reply = side_receive(to)) == NULL)
            return;
        if (reply->type == REDIS_REPLY_ERROR && why[0] == '\0')
            snprintf(why, sizeof why, "%s", reply->str);
    }
    if (reply->type == REDIS_REPLY_NIL) { /* a client has changed a watched key */
        job->known->unsure = false;
        job->to = NULL;
        key_set_add(&b->pair->changed, b->db, job->key);
    } else if (why[0] != '\0') {
        on_refused(b, job, why);
    } else if (reply->type != REDIS_REPLY_ARRAY || reply->elements != STEPS) {
        side_end(to, "EXEC", "unexpected answer");
    } else if (reply->element[WRITE]->type == REDIS_REPLY_ERROR) {
        on_refused(b, job, reply->element[WRITE]->str);
    } else {
        on_written(b, job, reply, asked_ms);
    }
    freeReplyObject(reply);
}

/* Watches the key. Returns false if it has changed since it was read. */
static bool watch(struct batch *b, struct job *job)
{
    int64_t asked_ms = clock_steady().ms;
    struct item item = {.reply = NULL};
    struct summary is;
    bool same;

    side_send_key(job->to, "WATCH", NULL, job->key);
    item_ask(job->to, job->key);
    freeReplyObject(side_receive(job->to));
    same = item_receive(job->to, job->key, &item);
    is = item_summary(&item, asked_ms);
    same = same && summary_same_value(&is, &job->is[job->to->which], pair_now(b->pair));
    summary_free(&is);
    item_free(&item);
    if (!same)
        freeReplyObject(side_ask(job->to, 1, (const char *[]){"UNWATCH"}));
    return same;
}

/* A job that was overwritten is lost for good. So a queue is written by itself, and only if no client has
 * changed it meanwhile. This costs two round trips. */
static void write_queue(struct batch *b, struct job *job)
{
    int64_t asked_ms;

    if (!watch(b, job)) {
        key_set_add(&b->pair->changed, b->db, job->key);
        job->to = NULL;
        return;
    }
    asked_ms = clock_steady().ms;
    send_write(job);
    receive_write(b, job, asked_ms);
}

static bool is_queue(const struct batch *b, const struct job *job)
{
    return !b->pair->situation.is_first_copy &&
           (job->is[KNOWN_SOURCE].is_queue || job->is[KNOWN_HERE].is_queue);
}

static void write_all(struct batch *b)
{
    int64_t asked_ms = clock_steady().ms;
    struct job *piped[MIRROR_BATCH], *alone[MIRROR_BATCH];
    size_t piped_len = 0, alone_len = 0;

    for (struct job *job = b->jobs; job < b->jobs + b->len; job++) {
        if (job->to != NULL && is_queue(b, job))
            alone[alone_len++] = job;
        else if (job->to != NULL)
            send_write(piped[piped_len++] = job);
    }
    /* If one connection breaks, the replies on the others must still be read. */
    for (size_t i = 0; i < piped_len; i++)
        receive_write(b, piped[i], asked_ms);
    for (size_t i = 0; i < alone_len && !pair_is_lost(b->pair); i++)
        write_queue(b, alone[i]);
    for (struct job *job = b->jobs; job < b->jobs + b->len && !pair_is_lost(b->pair); job++)
        if (job->to != NULL)
            delete_refused(job);
}

/* ---- deciding ---- */

static void note_unexplained(struct batch *b, struct job *job)
{
    const char *what = job->known->kept                    ? "was here already, and may have another value"
                       : job->is[KNOWN_HERE].digest == 0   ? "is missing at this node"
                       : job->is[KNOWN_SOURCE].digest == 0 ? "is missing at the source"
                                                           : "has another value at this node";

    job->known->orphan |= b->pair->situation.restarted && job->is[KNOWN_SOURCE].digest == 0;
    if (b->pair->is_last_look)
        pair_report(b->pair, "the key %s of database %d %s", KEY_LABEL((unsigned)b->db, job->key), b->db,
                    what);
    else
        key_set_add(&b->pair->unexplained, b->db, job->key);
}

static void keep(struct batch *b, struct job *job)
{
    bool same = summary_same_value(&job->is[KNOWN_SOURCE], &job->is[KNOWN_HERE], b->pair->situation.now);

    settle(job);
    job->known->kept = !same;
    b->pair->count.kept++;
}

static void hold(struct batch *b, struct job *job)
{
    if (!job->known->clashed)
        pair_report(b->pair,
                    "a client has changed the key %s of database %d after this node had evicted it or had "
                    "restarted: each server keeps its own value",
                    KEY_LABEL((unsigned)b->db, job->key), b->db);
    job->known->clashed = true;
}

static void decide(struct batch *b, struct job *job)
{
    struct pair *pair = b->pair;
    enum verdict verdict = verdict_of(job->known, job->is, &pair->situation);

    if (job->is[KNOWN_SOURCE].has_groups || job->is[KNOWN_HERE].has_groups)
        key_set_add(&pair->streams, b->db, job->key);
    switch (verdict) {
    case VERDICT_LEAVE:
        if (job->is[KNOWN_HERE].digest != 0) /* it has survived a restart */
            job->known->lost = false;
        if (job->known->kept)
            note_unexplained(b, job);
        else if (!job->known->parted)
            forget_events(job->known);
        return;
    case VERDICT_WAIT: return;
    case VERDICT_AGREE: settle(job); return;
    case VERDICT_KEEP: keep(b, job); return;
    case VERDICT_UNEXPLAINED: note_unexplained(b, job); return;
    case VERDICT_HOLD: hold(b, job); return;
    case VERDICT_BACK: job->to = &pair->source; return;
    case VERDICT_COPY:
    case VERDICT_OVERRULE:
        job->to = &pair->here;
        job->overrules = verdict == VERDICT_OVERRULE;
        return;
    case VERDICT_PART:
        job->known->parted = true;
        pair_report_clash(
            pair, job->known, b->db, job->key,
            "each server keeps its own list or stream, so jobs may run twice or wait at the source. "
            "Move all clients of a queue together");
        return;
    }
}

static bool follow(struct batch *b)
{
    if (!look(b, &b->pair->here) || !look(b, &b->pair->source))
        return false;
    b->pair->situation.now = pair_now(b->pair);
    for (size_t i = 0; i < b->len; i++)
        if (is_readable(b, &b->jobs[i]))
            decide(b, &b->jobs[i]);
    write_all(b);
    return !pair_is_lost(b->pair);
}

/* SCAN may return a key twice, and a batch must not write it twice. */
bool mirror_keys(struct pair *pair, int db, const struct slice *keys, size_t len)
{
    struct slice distinct[MIRROR_BATCH];
    struct key_set *set = NULL;
    bool ok;

    for (size_t i = 0; i < len; i++)
        key_set_add(&set, db, keys[i]);
    len = key_set_oldest(set, MIRROR_BATCH, &db, distinct);
    ok = in_batches(pair, db, distinct, len, follow);
    key_set_free(&set);
    return ok;
}
