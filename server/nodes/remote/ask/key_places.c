#include "server/nodes/remote/ask/key_places.h"

#include "cluster/slot.h"
#include "server/client/hooks.h"
#include "server/client/state.h"
#include "server/nodes/near/joined.h"

static uint16_t holder_of(struct worker *w, uint8_t db, struct slice name, unsigned slot)
{
    uint16_t holder = routes_holder(w->routes.routes, slot);

    if (__builtin_expect(joined_in_slot(w->server->joined, slot), 0))
        return hooks.place_of_joined(w, db, name, holder);
    return holder;
}

uint16_t keys_holder(struct worker *w, uint8_t db, struct slice name)
{
    const struct routes *routes = w->routes.routes;

    if (routes == NULL || routes->alone)
        return ROUTE_HERE;
    return holder_of(w, db, name, slot_of_key(name));
}

uint16_t entry_holder(struct worker *w, uint8_t db, struct entry *e, struct slice name)
{
    if (e->key.data != name.data)
        return keys_holder(w, db, name);
    return holder_of(w, db, name, entry_slot(e));
}

void keys_place(struct exec *x, const struct request *rq, struct key_words keys, struct key_place *place)
{
    const struct routes *routes = x->worker->routes.routes;

    for (uint32_t n = 0; n < keys_count(keys); n++) {
        uint32_t i = keys_word(keys, n);
        unsigned slot = slot_of_key(rq->argv[i]);
        uint16_t holder = holder_of(x->worker, x->db, rq->argv[i], slot);

        if (!place->some)
            *place = (struct key_place){
                .some = true, .slot = slot, .holder = holder, .home = routes_holder(routes, slot)};
        place->many_slots |= slot != place->slot;
        place->many_holders |= holder != place->holder;
        place->many_homes |= routes_holder(routes, slot) != place->home;
        place->joined |= holder != routes_holder(routes, slot);
    }
}

bool keys_lack_words(const struct command *command, const struct request *rq)
{
    int words = (int)rq->argc - command->first_key;

    return command->key_step > 1 && words % command->key_step != 0;
}

static bool is_elsewhere(void *arg, struct slice name)
{
    struct exec *x = arg;

    return keys_holder(x->worker, x->db, name) != ROUTE_HERE &&
           !joined_is_guest(x->server->joined, x->db, name);
}

bool keys_are_broken(struct exec *x, struct transaction *t)
{
    if (t->watched.len == 0)
        return false;
    watch_lost_of(&t->watched, is_elsewhere, x);
    return watch_is_broken(x, &t->watched);
}
