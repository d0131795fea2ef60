#include "server/nodes/locations/tag_returns.h"

#include <xxhash.h>

#include "server/nodes/locations/joint_keys_inside.h"

enum {
    DUE_MS = 1000, /* from the last need for a tag to its first return */
    DOUBLINGS_MAX = 9,
    FORGET_MS = 10 * 1000, /* earlier returns do not count if no request has come for this time */
    RETURN_MS = 500,
    IN_FLIGHT_MS = 50, /* requests may still arrive for so long after the last key has left */
};

uint64_t tag_hash_of(struct slice name)
{
    struct slice tag = slot_tag_of(name);

    return tag.len > 0 ? XXH3_64bits(tag.data, tag.len) : 0;
}

static struct tag_return *note_use(struct joint_keys *j, uint64_t tag, instant now)
{
    struct tag_return *r = &j->tag_returns[tag % TAG_CELLS];

    if (now.ms - atomic_exchange(&r->used_ms, now.ms) >= FORGET_MS) {
        r->needed_ms = now.ms;
        r->doublings = 0;
    }
    return r;
}

static bool is_due(const struct tag_return *r)
{
    return r->used_ms - r->needed_ms >= (int64_t)DUE_MS << r->doublings;
}

void tag_returns_on_needed(struct joint_keys *j, uint64_t tag, instant now)
{
    struct tag_return *r;

    if (tag == 0)
        return;
    r = note_use(j, tag, now);
    r->needed_ms = now.ms;
    r->until_ms = 0;
}

bool tag_returns_on_request(struct joint_keys *j, uint64_t tag, instant now)
{
    bool is_split = j->with_tag[tag % TAG_CELLS] != 0;
    struct tag_return *r;

    if (tag == 0)
        return false;
    r = note_use(j, tag, now);
    if (now.ms < r->until_ms) {
        if (!is_split && now.ms + IN_FLIGHT_MS < r->until_ms)
            r->until_ms = now.ms + IN_FLIGHT_MS;
        return true;
    }
    if (!is_split) /* so the node that has sent it had another reason */
        r->needed_ms = now.ms;
    else if (is_due(r))
        j->tag_returns_until_ms = now.ms + RETURN_MS;
    return false;
}

bool tag_returns_are_pending(const struct joint_keys *j, instant now)
{
    return now.ms < j->tag_returns_until_ms;
}

void tag_returns_begin(struct joint_keys *j, uint64_t tag, instant now, span most)
{
    struct tag_return *r = &j->tag_returns[tag % TAG_CELLS];

    if (tag == 0 || !is_due(r))
        return;
    r->needed_ms = now.ms;
    r->until_ms = now.ms + (most.ms < RETURN_MS ? most.ms : RETURN_MS);
    if (r->doublings < DOUBLINGS_MAX)
        r->doublings++;
}

bool tag_returns_now(const struct joint_keys *j, uint64_t tag, instant now)
{
    return tag != 0 && now.ms < j->tag_returns[tag % TAG_CELLS].until_ms;
}
