#include "server/tool/import/summary.h"

#include <stdlib.h>
#include <xxhash.h>

#include "server/command/dump/payload.h"
#include "server/command/dump/rdb.h"
#include "server/tool/import/must.h"

enum { TOLERANCE_MS = 100, SPREAD_MAX_MS = (1 << 19) - 1 };
static const int64_t expires_max_ms = (INT64_C(1) << 42) - 1;

struct timed_field {
    uint64_t digest; /* of the name and the value */
    int64_t until_ms;
};

struct timed_fields {
    size_t len, room;
    int64_t last_ms;
    struct timed_field of[]; /* sorted by digest */
};

static uint64_t mix(uint64_t digest, struct slice bytes)
{
    return XXH3_64bits_withSeed(bytes.data, bytes.len, digest);
}

static uint64_t mix_number(uint64_t digest, uint64_t number)
{
    return XXH3_64bits_withSeed(&number, sizeof number, digest);
}

/* ---- all types except streams ---- */

struct reader {
    struct summary *summary;
    enum value_kind kind;
    bool has_lasting; /* some member does not expire */
};

static bool begin(void *arg, enum value_kind kind)
{
    struct reader *r = arg;

    r->kind = kind;
    r->summary->digest = mix_number(0, kind);
    r->summary->is_queue = kind == VALUE_LIST;
    return true;
}

static void add_timed(struct summary *summary, struct timed_field field)
{
    struct timed_fields *t = summary->timed;

    if (t == NULL || t->len == t->room) {
        struct timed_fields head = t != NULL ? *t : (struct timed_fields){.len = 0};

        head.room += head.room / 2 + 1;
        t = summary->timed = must_have(realloc(t, sizeof *t + head.room * sizeof field));
        *t = head;
    }
    t->of[t->len++] = field;
    t->last_ms = field.until_ms > t->last_ms ? field.until_ms : t->last_ms;
}

static bool put(void *arg, const struct payload_member *m)
{
    struct reader *r = arg;
    double score = m->score == 0 ? 0 : m->score; /* some encodings lose the sign of -0 */
    uint64_t digest = mix(mix(mix(0, m->name), m->value), (struct slice){(uint8_t *)&score, sizeof score});

    if (m->until_ms != 0)
        add_timed(r->summary, (struct timed_field){digest, (int64_t)(m->until_ms & INT64_MAX)});
    else if (r->kind == VALUE_LIST)
        r->summary->digest = mix_number(r->summary->digest, digest);
    else
        r->summary->digest += digest;
    r->has_lasting |= m->until_ms == 0;
    return true;
}

static int by_digest(const void *a, const void *b)
{
    const struct timed_field *x = a, *y = b;

    return (x->digest > y->digest) - (x->digest < y->digest);
}

static bool read_members(struct slice payload, struct summary *summary)
{
    struct reader r = {.summary = summary};

    if (!payload_read(payload, &(struct payload_sink){.arg = &r, .begin = begin, .put = put}))
        return false;
    summary->only_timed = !r.has_lasting && summary->timed != NULL;
    if (summary->timed != NULL)
        qsort(summary->timed->of, summary->timed->len, sizeof(struct timed_field), by_digest);
    return true;
}

/* ---- streams, see command/dump/stream_payload.h ---- */

enum { ID_BYTES = 16, TIME_BYTES = 8 };

static bool skip_lengths(struct rdb_in *in, unsigned count)
{
    uint64_t ignored;

    while (count > 0 && rdb_length(in, &ignored))
        count--;
    return count == 0;
}

static bool skip_text(struct rdb_in *in)
{
    struct rdb_text text = {.owned = NULL};
    bool valid = rdb_text(in, &text);

    rdb_text_free(&text);
    return valid;
}

static bool skip_ids(struct rdb_in *in)
{
    uint64_t count;

    return rdb_length(in, &count) && count <= rdb_left(in) && rdb_take(in, count * ID_BYTES) != NULL;
}

/* Adds the bytes from `*from` up to the times of each consumer to the digest. These times are left out,
 * because they change whenever an idle worker asks for a job. */
static bool read_group(struct rdb_in *in, int type, const uint8_t **from, uint64_t *digest)
{
    uint64_t count;

    if (!skip_text(in) || !skip_lengths(in, type == PAYLOAD_STREAM_5 ? 2 : 3) || !rdb_length(in, &count))
        return false;
    for (; count > 0; count--)
        if (rdb_take(in, ID_BYTES + TIME_BYTES) == NULL || !skip_lengths(in, 1))
            return false;
    if (!rdb_length(in, &count))
        return false;
    for (; count > 0; count--) {
        if (!skip_text(in))
            return false;
        *digest = mix(*digest, (struct slice){*from, (size_t)(in->at - *from)});
        if (rdb_take(in, type < PAYLOAD_STREAM_7_2 ? TIME_BYTES : 2 * TIME_BYTES) == NULL)
            return false;
        *from = in->at;
        if (!skip_ids(in))
            return false;
    }
    return type < PAYLOAD_STREAM_8_8 || skip_ids(in);
}

static bool read_stream(struct slice payload, int type, struct summary *summary)
{
    struct rdb_in in = {payload.data + 1, payload.data + payload.len - PAYLOAD_TAIL};
    const uint8_t *from = in.at;
    uint64_t count;

    if (!rdb_length(&in, &count))
        return false;
    for (; count > 0; count--)
        if (!skip_text(&in) /* the first ID */ || !skip_text(&in) /* the entries */)
            return false;
    if (!skip_lengths(&in, type == PAYLOAD_STREAM_5 ? 3 : 8) || !rdb_length(&in, &count))
        return false;
    summary->is_queue = true;
    summary->has_groups = count > 0;
    for (; count > 0; count--)
        if (!read_group(&in, type, &from, &summary->digest))
            return false;
    summary->digest = mix(summary->digest, (struct slice){from, (size_t)(in.end - from)});
    return true;
}

static bool is_stream(int type)
{
    return type == PAYLOAD_STREAM_5 || type == PAYLOAD_STREAM || type == PAYLOAD_STREAM_7_2 ||
           type == PAYLOAD_STREAM_8_6 || type == PAYLOAD_STREAM_8_8;
}

/* ---- summaries ---- */

struct summary summary_of(struct slice payload, uint32_t flags, struct slice tags)
{
    struct summary summary = {.digest = 0};
    int type = payload_type(payload);

    if (!(is_stream(type) ? read_stream(payload, type, &summary) : read_members(payload, &summary))) {
        summary_free(&summary);
        summary.digest = mix(0, payload); /* for example the value of a module */
    }
    summary.digest = mix(mix_number(summary.digest, flags), tags);
    summary.digest += summary.digest == 0;
    return summary;
}

void summary_expires(struct summary *summary, int64_t earliest_ms, int64_t latest_ms)
{
    int64_t spread_ms = latest_ms - earliest_ms;

    summary->expires_ms =
        (uint64_t)(earliest_ms < expires_max_ms ? earliest_ms : expires_max_ms) & ((UINT64_C(1) << 42) - 1);
    summary->spread_ms = (uint64_t)(spread_ms < SPREAD_MAX_MS ? spread_ms : SPREAD_MAX_MS) & SPREAD_MAX_MS;
}

void summary_free(struct summary *summary)
{
    free(summary->timed);
    *summary = (struct summary){.digest = 0};
}

bool summary_is_over(const struct summary *summary, struct summary_now now)
{
    return summary->digest == 0 ||
           (summary->expires_ms != 0 && (int64_t)summary->expires_ms <= now.steady_ms) ||
           (summary->only_timed && summary->timed->last_ms <= now.unix_ms);
}

/* Returns true if `b` has all fields of `a` that have not expired. */
static bool has_timed_of(const struct timed_fields *a, const struct timed_fields *b, int64_t unix_ms)
{
    for (size_t i = 0; a != NULL && i < a->len; i++) {
        const struct timed_field *found;

        if (a->of[i].until_ms <= unix_ms)
            continue;
        found = b != NULL ? bsearch(&a->of[i], b->of, b->len, sizeof *found, by_digest) : NULL;
        if (found == NULL || llabs(found->until_ms - a->of[i].until_ms) > TOLERANCE_MS)
            return false;
    }
    return true;
}

bool summary_same_value(const struct summary *a, const struct summary *b, struct summary_now now)
{
    if (a->digest == 0 || b->digest == 0)
        return summary_is_over(a, now) && summary_is_over(b, now);
    return a->digest == b->digest && has_timed_of(a->timed, b->timed, now.unix_ms) &&
           has_timed_of(b->timed, a->timed, now.unix_ms);
}

static bool ends_before(const struct summary *a, const struct summary *b)
{
    return (int64_t)a->expires_ms + (int64_t)a->spread_ms + TOLERANCE_MS < (int64_t)b->expires_ms;
}

bool summary_same(const struct summary *a, const struct summary *b, struct summary_now now)
{
    return summary_same_value(a, b, now) &&
           (a->digest == 0 || b->digest == 0 ||
            ((a->expires_ms == 0) == (b->expires_ms == 0) && !ends_before(a, b) && !ends_before(b, a)));
}
