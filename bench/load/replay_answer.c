/* replay_answer.c - reads the replies of a round: counts hits and misses, and chooses the keys to store
 * next. */
#include "bench/herd/reply.h"
#include "bench/load/replay_inside.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void take_hit(struct replayer *r, const struct asked *a, struct slice value)
{
    char digits[DIGITS];

    replay_digits(a->key, digits);
    r->counts.hits++;
    r->counts.hit_bytes += value.len;
    r->counts.corrupt += memcmp(digits, value.data, value.len < DIGITS ? value.len : DIGITS) != 0;
}

/* Returns false if the key was already missing in this round. */
static bool note_missing(struct replayer *r, uint64_t key)
{
    uint64_t mark = key != 0 ? key : 1;
    uint32_t i = (uint32_t)mark & r->missing_mask;

    while (r->missing[i] != 0) {
        if (r->missing[i] == mark)
            return false;
        i = (i + 1) & r->missing_mask;
    }
    r->missing[i] = mark;
    return true;
}

static void take_miss(struct replayer *r, const struct asked *a)
{
    if (!note_missing(r, a->key)) {
        r->again[r->again_count++] = *a;
        return;
    }
    r->counts.miss_bytes += a->value_size;
    r->fills[r->fill_count++] = (struct asked){SET, a->key, a->value_size};
}

/* Returns false if this cannot be the reply to that request. */
static bool take_reply(struct replayer *r, const struct asked *a, const struct herd_reply *reply)
{
    bool is_null = reply->kind == HERD_NOTHING && r->options->protocol == LOAD_RESP;

    if (reply->kind == HERD_REFUSED || (a->verb == SET && (is_null || reply->kind == HERD_NOT_STORED))) {
        if (r->refusal[0] == '\0')
            snprintf(r->refusal, sizeof r->refusal, "%.*s", (int)reply->text.len,
                     (const char *)reply->text.data);
        r->counts.refused++;
        return true;
    }
    switch (a->verb) {
    case GET:
        if (reply->kind == HERD_VALUE)
            take_hit(r, a, reply->value);
        else if (reply->kind == HERD_NOTHING)
            take_miss(r, a);
        return reply->kind == HERD_VALUE || reply->kind == HERD_NOTHING;
    case SET: return reply->kind == HERD_OK;
    case DELETE:
        return reply->kind == HERD_NUMBER || reply->kind == HERD_OK || reply->kind == HERD_NOT_STORED;
    }
    return false;
}

bool replay_take_input(struct replayer *r)
{
    enum herd_dialect dialect = r->options->protocol == LOAD_RESP ? HERD_RESP : HERD_MEMCACHE;
    struct slice in = {r->input, r->input_len};
    struct herd_reply reply;
    enum herd_take took;

    while ((took = herd_reply_take(dialect, &in, &reply)) == HERD_TAKEN) {
        if (r->answered == r->asked_count)
            return replay_fail(r, "the server answers what nobody asked");
        if (!take_reply(r, &r->asked[r->answered++], &reply))
            break;
    }
    if (took != HERD_MORE) {
        snprintf(r->why, r->why_size, "not an answer to what was asked: %.*s", (int)reply.text.len,
                 (const char *)reply.text.data);
        return false;
    }
    memmove(r->input, in.data, in.len);
    r->input_len = in.len;
    return true;
}
