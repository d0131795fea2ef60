/* joint_tags.c - tells requests that need the joint node from those that come only because their hash tag is
 * split (locations/tag_returns.h). */
#include "server/core/state.h"
#include "server/nodes/handover/joint/joint_inside.h"
#include "server/nodes/locations/tag_returns.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/everywhere_now.h"

struct common_tag {
    bool has_keys;
    uint64_t tag;
};

static void compare_tag(void *arg, struct slice name)
{
    struct common_tag *common = arg;

    if (!common->has_keys)
        *common = (struct common_tag){true, tag_hash_of(name)};
    else if (common->tag != 0 && common->tag != tag_hash_of(name))
        common->tag = 0;
}

uint64_t joint_common_tag(struct exec *x, const struct command *c, const struct request *rq)
{
    struct common_tag common = {0};

    keys_each(x, c, rq, compare_tag, &common);
    return common.tag;
}

static void note_needed(void *arg, struct slice name)
{
    const struct exec *x = arg;

    tag_returns_on_needed(x->server->joint_keys, tag_hash_of(name), x->steady);
}

static bool needs_other_nodes(const struct exec *x, const struct command *c, const struct request *rq)
{
    if (c->asks == ASK_BY_QUEUE)
        return everywhere_in_queue(x->session->transaction);
    return command_is_script(c) && joint_keys_knows_script(x->server->joint_keys, rq->argv[1]);
}

/* A request that has little time left, or a timeout of its own, is never held back. */
bool joint_holds_back(struct exec *x, const struct command *c, const struct request *rq)
{
    uint64_t tag = joint_common_tag(x, c, rq);

    if (tag == 0 || needs_other_nodes(x, c, rq)) {
        keys_each(x, c, rq, note_needed, x);
        return false;
    }
    return !(c->flags & CMD_BLOCKING) && tag_returns_on_request(x->server->joint_keys, tag, x->steady) &&
           joint_has_time(x) && !wait_budget_is_spent(x) && !session_waits_no_more(x->session);
}

void joint_note_call(struct exec *x, const struct command *c, const struct request *rq)
{
    uint64_t tag;

    if (joint_keys_sizes(x->server->joint_keys).guests == 0)
        return;
    tag = x->worker->links->joint->placed.tag;
    if (joint_common_tag(x, c, rq) == tag && tag != 0)
        return;
    tag_returns_on_needed(x->server->joint_keys, tag, x->steady);
    keys_each(x, c, rq, note_needed, x);
}
