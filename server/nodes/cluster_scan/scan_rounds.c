#include "server/nodes/cluster_scan/scan_rounds.h"

#include <sys/param.h>

#include <xxhash.h>

#include "protocol/key_names.h"
#include "server/base/check.h"
#include "server/command/scan/key_scan.h"

enum {
    WHOLE_PAGE_KEYS = 2000, /* at each node, for KEYS. Its other clients wait for a page */
    PASSES_MAX = 4 * CURSOR_PASSES,
};

static struct slice slice_in(const struct out *out)
{
    return (struct slice){out->data, out->len};
}

static void append(struct out *out, struct slice bytes)
{
    if (bytes.len > 0)
        out_append(out, bytes.data, bytes.len);
}

static void exchange(struct out *a, struct out *b)
{
    struct out was = *a;

    *a = *b;
    *b = was;
}

static uint64_t next_random(struct rounds *r)
{
    return r->random = XXH3_64bits(&r->random, sizeof r->random);
}

/* ---- questions ---- */

/* Donors and later passes list only a part of the keys that they visit, so their pages are longer. */
static uint32_t page_end(const struct rounds *r)
{
    const struct cursor *c = &r->cursor;
    uint64_t keys = r->is_whole ? WHOLE_PAGE_KEYS : MIN(r->page_keys, KEY_SCAN_MAX);
    uint64_t size = r->is_whole ? r->largest : c->size;

    if (!r->is_whole && !r->keeps_count)
        keys = MIN(keys << 2 * (c->pass + c->is_at_donors), KEY_SCAN_MAX);
    return (uint32_t)MIN(c->position + MAX(keys * POSITION_END / MAX(size, 1), 1), POSITION_END);
}

void rounds_ask(struct rounds *r, struct scan_question *q)
{
    const struct cursor *c = &r->cursor;

    *q = (struct scan_question){.topic = r->kind == KIND_DRAW ? TOPIC_DRAW : TOPIC_STATE,
                                .flags = (c->pass > 0 ? QUESTION_REPEATS : 0) |
                                         (r->recalls ? QUESTION_RECALLS : 0),
                                .token = c->token};
    r->recalls = false;
    if (r->step == STEP_MARK) {
        q->topic = TOPIC_MARK;
        q->previous_token = r->previous_token;
    } else if (r->step == STEP_PAGE) {
        q->topic = c->is_at_donors ? TOPIC_DONATED : TOPIC_HELD;
        q->from = c->position;
        q->to = r->page_end = page_end(r);
        q->list = c->is_at_donors ? slice_in(&r->sources) : (struct slice){0};
    } else if (r->step == STEP_EXIST) {
        q->topic = TOPIC_EXIST;
        q->flags |= c->is_at_donors ? QUESTION_DONATED : 0;
        q->list = slice_in(&r->unsure);
    }
}

/* ---- answers ---- */

static void add_verdicts(struct out *all, struct slice verdicts)
{
    for (size_t i = 0; i < MIN(all->len, verdicts.len); i++)
        all->data[i] = MAX(all->data[i], verdicts.data[i]);
    if (all->len == 0)
        append(all, verdicts);
}

/* Each node's key has a chance in proportion to the number of its keys. */
static void add_drawn(struct rounds *r, const struct scan_answer *a)
{
    if (a->keys.len == 0 || a->count == 0 || (a->flags & ANSWER_OUTDATED))
        return;
    r->tally.drawn_from += a->count;
    if (next_random(r) % MAX(r->tally.drawn_from, 1) >= a->count)
        return;
    out_clear(&r->new_keys, SIZE_MAX);
    append(&r->new_keys, a->keys);
}

void rounds_add(struct rounds *r, const struct scan_answer *a)
{
    struct tally_of_round *t = &r->tally;

    for (unsigned at = 0; at < GRANULE_BITMAP; at++)
        t->served[at] |= a->served[at];
    t->flags |= a->flags;
    t->claims += bitmap_count(a->served);
    t->donated += a->donated;
    t->count += a->count;
    t->away += a->away;
    t->guests += a->guests;
    t->size += a->count + a->away;
    t->largest = MAX(t->largest, a->count + a->away);
    t->activity += XXH3_64bits_withSeed(&a->activity, sizeof a->activity, a->process);
    append(&r->new_sources, a->sources);
    append(&r->new_unsure, a->unsure);
    if (r->kind == KIND_DRAW)
        add_drawn(r, a);
    else if (r->step == STEP_EXIST)
        add_verdicts(&r->new_keys, a->keys);
    else
        append(&r->new_keys, a->keys);
}

/* ---- counting ---- */

/* If two nodes claim a granule, it has moved between their answers, or one of them has been frozen. */
static enum round_end after_count(struct rounds *r, unsigned granules)
{
    const struct tally_of_round *t = &r->tally;
    uint64_t quiet = r->quiet;

    /* The recipients give up on a donor that freezes, and then ignore its items. */
    if ((t->flags & (ANSWER_OFFERS | ANSWER_PULLS)) == ANSWER_OFFERS)
        return ROUND_UNSERVED;
    r->count = t->count;
    exchange(&r->keys, &r->new_keys);
    if (r->keys.len > 0)
        return ROUND_DONE;
    if (t->flags & ANSWER_OUTDATED)
        return ROUND_UNSERVED;
    if (!(t->flags & (ANSWER_SHARES | ANSWER_MOVING)) && t->claims == granules)
        return ROUND_DONE;
    r->quiet = (t->flags & ANSWER_MOVING) || t->claims != granules ? 0 : t->activity | 1;
    if (r->quiet == 0 || r->quiet != quiet)
        return ROUND_MOVING;
    /* The answer with a key was lost, or the joint node has restarted. Only the home can find out which. */
    r->recalls = t->away > t->guests;
    return r->recalls ? ROUND_MOVING : ROUND_DONE;
}

/* ---- listing ---- */

static enum round_end go_to(struct rounds *r, enum scan_step step)
{
    r->step = step;
    return step == STEP_PAGE && r->has_page && !r->is_whole ? ROUND_DONE : ROUND_NEXT;
}

static enum round_end go_to_holders(struct rounds *r)
{
    r->cursor.is_at_donors = false;
    r->cursor.position = 0;
    return go_to(r, STEP_PAGE);
}

/* A small database fits into one reply, as in Redis. */
static enum round_end begin_pass(struct rounds *r)
{
    struct cursor *c = &r->cursor;

    c->size = r->tally.size;
    c->position = 0;
    c->is_at_donors = r->sources.len > 0;
    r->is_whole |=
        c->pass >= CURSOR_PASSES - 1 || (!r->has_page && c->size <= MIN(r->page_keys, KEY_SCAN_MAX));
    r->may_repeat |= c->pass > 0;
    return go_to(r, STEP_PAGE);
}

static enum round_end after_survey(struct rounds *r)
{
    if (r->cursor.pass == 0 && r->cursor.token != 0 && !(r->tally.flags & ANSWER_GAINED))
        return begin_pass(r);
    r->cursor.token = CURSOR_TOKEN_MIN + (uint32_t)(next_random(r) % (CURSOR_TOKEN_END - CURSOR_TOKEN_MIN));
    return go_to(r, STEP_MARK);
}

/* Uses the flags of the last round, which came after all nodes had listed the page. */
static enum round_end end_page(struct rounds *r)
{
    struct cursor *c = &r->cursor;
    bool is_empty = r->tally.size == 0 && !(r->tally.flags & ANSWER_SHARES);

    r->has_page = true;
    if (r->page_end < POSITION_END && !is_empty) {
        c->position = r->page_end;
        return go_to(r, STEP_PAGE);
    }
    if (c->is_at_donors)
        return go_to(r, STEP_ARRIVAL);
    if (!(r->tally.flags & ANSWER_GAINED)) {
        r->is_over = true;
        return ROUND_DONE;
    }
    c->pass++;
    r->previous_token = c->token;
    r->step = STEP_SURVEY;
    return c->pass < PASSES_MAX ? ROUND_NEXT : ROUND_UNSERVED;
}

static unsigned granules_in(struct slice sources)
{
    struct scan_source source;
    unsigned count = 0;

    while (scan_source_cut(&sources, &source))
        count += bitmap_count(source.granules);
    return count;
}

/* `sources` are those of the question. If a donor has not answered, this node does not know it yet, or it has
 * just left. */
static enum round_end after_page(struct rounds *r, struct slice sources)
{
    if (r->cursor.is_at_donors && r->tally.donated != granules_in(sources))
        return ROUND_UNSERVED;
    if (r->tally.flags & ANSWER_RACED)
        return ROUND_MOVING;
    append(&r->keys, slice_in(&r->new_keys));
    exchange(&r->unsure, &r->new_unsure);
    r->may_repeat |= r->unsure.len > 0;
    return r->unsure.len > 0 ? go_to(r, STEP_EXIST) : end_page(r);
}

/* A key that no node serves is on its way. */
static enum round_end after_verdicts(struct rounds *r)
{
    struct slice list = slice_in(&r->unsure), name;
    uint8_t db;

    out_clear(&r->new_unsure, SIZE_MAX);
    for (size_t i = 0; key_name_cut(&list, &db, &name); i++) {
        uint8_t verdict = i < r->new_keys.len ? r->new_keys.data[i] : VERDICT_NOT_MINE;
        struct out *to = verdict == VERDICT_PRESENT ? &r->keys : &r->new_unsure;

        if (verdict != VERDICT_ABSENT)
            out_append(to, name.data - KEY_NAME_HEAD, KEY_NAME_HEAD + name.len);
    }
    exchange(&r->unsure, &r->new_unsure);
    return r->unsure.len > 0 ? ROUND_MOVING : end_page(r);
}

/* ---- all steps ---- */

/* While granules move in batches, each round may lack some, although none is unserved for long. */
static bool have_all_been_served(struct rounds *r, unsigned granules)
{
    for (unsigned at = 0; at < GRANULE_BITMAP; at++)
        r->were_served[at] |= r->tally.served[at];
    if (bitmap_count(r->were_served) < granules)
        return false;
    memset(r->were_served, 0, sizeof r->were_served);
    return true;
}

static enum round_end decide(struct rounds *r, unsigned granules)
{
    bool has_gap = bitmap_count(r->tally.served) < granules;

    if (has_gap || (r->tally.flags & ANSWER_RECOVERS) || r->cursor.pass >= PASSES_MAX) {
        r->quiet = 0;
        if (r->step == STEP_MARK)
            r->step = STEP_SURVEY;
        else if (r->step == STEP_PAGE && r->cursor.is_at_donors)
            r->step = STEP_SOURCES;
        return has_gap && have_all_been_served(r, granules) ? ROUND_MOVING : ROUND_UNSERVED;
    }
    memset(r->were_served, 0, sizeof r->were_served);
    exchange(&r->sources, &r->new_sources);
    r->cursor.size = MAX(r->cursor.size, r->tally.size);
    r->largest = r->tally.largest;
    switch (r->step) {
    case STEP_SURVEY: return after_survey(r);
    case STEP_MARK: return begin_pass(r);
    case STEP_SOURCES: return r->sources.len > 0 ? go_to(r, STEP_PAGE) : go_to_holders(r);
    case STEP_PAGE: return after_page(r, slice_in(&r->new_sources));
    case STEP_EXIST: return after_verdicts(r);
    case STEP_ARRIVAL: return r->tally.flags & ANSWER_MOVING ? ROUND_MOVING : go_to_holders(r);
    case STEP_COUNT: return after_count(r, granules);
    }
    CHECK_UNREACHABLE();
}

enum round_end rounds_end(struct rounds *r, unsigned granules)
{
    enum round_end end;

    if (rounds_have_failed(r))
        return ROUND_DONE;
    end = decide(r, granules);
    r->tally = (struct tally_of_round){0};
    if (rounds_have_failed(r))
        return ROUND_DONE;
    out_clear(&r->new_keys, SIZE_MAX);
    out_clear(&r->new_unsure, SIZE_MAX);
    out_clear(&r->new_sources, SIZE_MAX);
    return end;
}

size_t rounds_bytes(const struct rounds *r)
{
    return r->keys.cap + r->sources.cap + r->unsure.cap + r->new_keys.cap + r->new_unsure.cap +
           r->new_sources.cap;
}

bool rounds_have_failed(const struct rounds *r)
{
    return r->keys.failed || r->sources.failed || r->unsure.failed || r->new_keys.failed ||
           r->new_unsure.failed || r->new_sources.failed;
}

void rounds_free(struct rounds *r)
{
    out_free(&r->keys);
    out_free(&r->sources);
    out_free(&r->unsure);
    out_free(&r->new_keys);
    out_free(&r->new_unsure);
    out_free(&r->new_sources);
}
