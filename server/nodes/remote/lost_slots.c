#include "server/nodes/remote/lost_slots.h"

#include "server/core/post.h"
#include "server/core/watch.h"
#include "server/nodes/control/routes.h"

struct loss {
    const struct routes *before, *now;
};

static bool is_lost(const struct loss *loss, unsigned slot)
{
    return routes_holder(loss->before, slot) == ROUTE_HERE && routes_holder(loss->now, slot) != ROUTE_HERE;
}

static bool key_is_lost(void *arg, struct slice name)
{
    return is_lost(arg, slot_of_key(name));
}

static bool any_key(void *arg, struct slice name)
{
    (void)arg;
    (void)name;
    return true;
}

void lost_all_slots(struct server *server)
{
    watch_lost(server, any_key, NULL);
    post_everybody(server, WORKER_MSG_ALL_INVALID);
}

void lost_slots(struct server *server, const struct routes *before, const struct routes *now)
{
    struct loss loss = {before, now};

    if (!routes_have_more(before, now))
        return;
    watch_lost(server, key_is_lost, &loss);
    post_everybody(server, WORKER_MSG_ALL_INVALID);
}
