#include "server/herd/moves/load_record.h"

#include <sys/param.h>

/* One list of fields serves both directions. Each function either writes its argument and returns it, or
 * returns what it has read. The unused bytes are the guesses of 0.4.0. */
struct codec {
    uint8_t *to; /* NULL: it reads */
    struct slice from;
    struct load_moment moment;
    bool failed;
};

static uint64_t number(struct codec *c, uint64_t value, unsigned bytes)
{
    if (c->to != NULL) {
        c->to = number_put(c->to, value, bytes);
        return value;
    }
    if ((c->failed |= c->from.len < bytes))
        return 0;
    value = number_get(c->from.data, bytes);
    c->from = (struct slice){c->from.data + bytes, c->from.len - bytes};
    return value;
}

static uint8_t u8(struct codec *c, uint8_t value)
{
    return (uint8_t)number(c, value, 1);
}

static uint16_t u16(struct codec *c, uint16_t value)
{
    return (uint16_t)number(c, value, 2);
}

static uint32_t u32(struct codec *c, uint32_t value)
{
    return (uint32_t)number(c, value, 4);
}

static uint32_t drops(struct codec *c, uint32_t value)
{
    return c->moment.drops - u32(c, c->moment.drops - value);
}

/* For the lower half of an instant. */
static uint32_t time_ms(struct codec *c, uint32_t value)
{
    return (uint32_t)c->moment.now.ms - u32(c, (uint32_t)c->moment.now.ms - value);
}

/* An instant with ms 0 stays unset. */
static instant time_at(struct codec *c, instant value)
{
    int32_t age_ms = (int32_t)u32(c, (uint32_t)(value.ms != 0 ? since(c->moment.now, value).ms : INT32_MIN));

    return (instant){age_ms != INT32_MIN ? c->moment.now.ms - age_ms : 0};
}

static void guard_fields(struct codec *c, struct stale_guard *g)
{
    g->first_ms = time_ms(c, g->first_ms);
    g->fence.old_missed = time_at(c, g->fence.old_missed);
    g->deleted_ms = time_ms(c, g->deleted_ms);
    g->took_ms = u32(c, g->took_ms);
    number(c, 0, 8);
    g->storer = u32(c, g->storer);
    g->fence.old = u16(c, g->fence.old);
    u16(c, 0);
    g->mixed = u8(c, g->mixed);
    if (!u8(c, g->fence.old > 0)) /* 0.4.0 also counts the deletes of keys that are no copies */
        g->fence.old = 0;
    u16(c, 0);
    g->may_be_write = u8(c, g->may_be_write);
    g->replaced = u8(c, g->replaced);
    u8(c, 0);
    g->lacks_drops = u8(c, g->lacks_drops);
}

static void restore_fence(struct row *r)
{
    struct fence *f = &r->stale.fence;

    f->missed = r->last_miss;
    f->old_missed.ms = MIN(f->old_missed.ms, f->missed.ms);
    f->open = (uint16_t)MIN(row_fetches(r), FENCE_TOO_MANY);
    f->old = MIN(f->old, f->open);
    r->stale.likely = *f;
}

/* What a node has only noted to learn from this load stays behind. */
static void row_fields(struct codec *c, struct row *r)
{
    r->last_miss = time_at(c, r->last_miss);
    r->missed_ms = time_ms(c, r->missed_ms);
    r->round_ms = time_ms(c, r->round_ms);
    r->more = u16(c, r->more);
    r->sent_now = u16(c, r->sent_now);
    r->round = number(c, r->round, 1) & 7;
    r->misses = u8(c, r->misses);
    r->refreshes = u8(c, r->refreshes);
    r->pooled = u8(c, r->pooled);
    r->copies = u8(c, r->copies);
    r->answered = u8(c, r->answered);
    r->written_off = u8(c, r->written_off);
    r->lock_passed = u8(c, r->lock_passed);
    r->reloads = u8(c, r->reloads);
    guard_fields(c, &r->stale);
    r->len = number(c, r->len, 1) & 15;
    c->failed |= r->len > ROW_SENT || (r->len == 0 && r->more > 0);
    for (unsigned i = 0; i < r->len && !c->failed; i++) {
        struct sent *s = &r->sent[i];

        s->client = u32(c, s->client) & 0x3fffffff;
        s->fresh = u8(c, s->fresh);
        s->twin = u8(c, s->twin);
        s->ms = time_ms(c, s->ms);
        s->drops = drops(c, s->drops);
    }
    restore_fence(r);
}

static void miss_fields(struct codec *c, struct miss *m)
{
    m->client = number(c, m->client, 8);
    m->at = time_at(c, m->at);
    m->first_at = time_at(c, m->first_at);
    time_at(c, (instant){0});
    m->lapses = time_at(c, m->lapses);
    u32(c, 1); /* so that 0.4.0 compares the time of the miss with its drops */
    m->count = u32(c, m->count);
    m->streak = u32(c, m->streak);
    m->several = u8(c, m->several);
    c->failed |= m->count == 0;
}

static void entry_fields(struct codec *c, struct load_entry *e)
{
    e->kind = u8(c, (uint8_t)e->kind);
    switch (e->kind) {
    case LOAD_ROW: row_fields(c, &e->row); break;
    case LOAD_MISS:
        miss_fields(c, &e->miss);
        e->is_overtaken = u8(c, e->is_overtaken);
        e->marks = u8(c, e->marks) & (POOLS_SHARED | POOLS_UNMATCHED | POOLS_MULTIPLEXED);
        break;
    case LOAD_FORGOTTEN:
        e->forgotten.until = time_at(c, e->forgotten.until);
        e->forgotten.drops = drops(c, e->forgotten.drops);
        e->forgotten.is_deleted = u8(c, e->forgotten.is_deleted);
        break;
    case LOAD_STALE_FILL:
    case LOAD_DELETE: e->ms_ago = u32(c, e->ms_ago); break;
    case LOAD_UNKNOWN: e->unknown_until = time_at(c, e->unknown_until); break;
    default: c->failed = true;
    }
}

uint8_t *load_entry_put(uint8_t *to, const struct load_entry *entry, struct load_moment moment)
{
    struct codec c = {.to = to, .moment = moment};
    struct load_entry copy = *entry;

    entry_fields(&c, &copy);
    return c.to;
}

bool load_entry_cut(struct slice *record, struct load_entry *entry, struct load_moment moment)
{
    struct codec c = {.from = *record, .moment = moment};

    memset(entry, 0, sizeof *entry);
    entry_fields(&c, entry);
    *record = c.from;
    return !c.failed;
}
