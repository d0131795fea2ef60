#include "server/nodes/remote/ask/key_places.h"

uint16_t keys_holder(struct worker *w, uint8_t db, struct slice name)
{
    if (routes_all_here(w->server, w->routes.routes))
        return ROUTE_HERE;
    return key_holder(w, &(struct key){.data = name.data, .len = (uint32_t)name.len, .db = db},
                      slot_of_key(name));
}

struct key entry_key(const struct exec *x, const struct entry *e, uint8_t room[COMMAND_KEY_ROOM])
{
    const struct command *c = e->command;
    const struct request *rq = &e->request;
    struct key_words keys;
    struct slice name;

    if (c == NULL || (c->flags & (CMD_PUBSUB | CMD_NOT_QUEUED)))
        return (struct key){0};
    /* The key was hashed before the requests in front of this one were executed, and one of them may have
     * been SELECT. */
    if (command_is_of_one_key(c, rq) && e->key.data == rq->argv[c->first_key].data && e->key.db == x->db)
        return e->key;
    keys = command_keys(c, rq);
    if (keys_count(keys) != 1 || (name = command_key(c, rq, keys_word(keys, 0), room)).data == NULL ||
        name.len > STORE_KEY_MAX)
        return (struct key){0};
    /* The target of MOVE has the same slot, so only the joint node can separate the two keys. */
    if (c->database_with != NULL && joint_keys_in_slot(x->server->joint_keys, slot_of_key(name)))
        return (struct key){0};
    return store_key_in(x->store, x->db, name);
}

bool keys_target(struct exec *x, const struct command *c, const struct request *rq, struct key *target)
{
    uint32_t word = c->database_with != NULL ? c->database_with(rq) : 0;
    int64_t db;

    if (word == 0 || !slice_to_i64(rq->argv[word], &db) || db < 0 || db >= x->options->databases ||
        server_db(x->server, (int)db) == x->db || rq->argv[c->last_key].len > STORE_KEY_MAX)
        return false;
    *target = store_key_in(x->store, server_db(x->server, (int)db), rq->argv[c->last_key]);
    return true;
}

void keys_each(struct exec *x, const struct command *c, const struct request *rq,
               void (*each)(void *arg, struct slice name), void *arg)
{
    const struct transaction *t = x->session->transaction;
    uint8_t room[COMMAND_KEY_ROOM], db = x->db;
    struct key_words keys;
    struct key target;

    if (c->asks == ASK_BY_QUEUE) {
        for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
            IN_DB_OF(x, q);

            keys_each(x, q->command, &q->request, each, arg);
        }
        for (const struct expected *e = t != NULL ? t->expected : NULL; e != NULL; e = e->next)
            each(arg, (struct slice){e->name, e->len});
        return;
    }
    if (c->flags & CMD_PUBSUB)
        return;
    keys = command_keys(c, rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        struct slice name = command_key(c, rq, keys_word(keys, n), room);

        if (name.data != NULL && name.len <= STORE_KEY_MAX)
            each(arg, name);
    }
    if (keys_target(x, c, rq, &target)) {
        x->db = target.db;
        each(arg, key_slice(&target));
        x->db = db;
    }
}

void key_place(struct exec *x, uint8_t db, struct slice name, struct key_place *place)
{
    unsigned slot = slot_of_key(name);
    uint16_t home = routes_holder(x->worker->routes.routes, slot);
    uint16_t holder =
        key_holder(x->worker, &(struct key){.data = name.data, .len = (uint32_t)name.len, .db = db}, slot);

    if (!place->some)
        *place = (struct key_place){.some = true, .slot = slot, .holder = holder, .home = home};
    place->many_slots |= slot != place->slot;
    place->many_holders |= holder != place->holder;
    place->many_homes |= home != place->home;
    place->joint_keys |= holder != home;
}

void keys_place(struct exec *x, const struct command *c, const struct request *rq, struct key_place *place)
{
    struct key_words keys = command_keys(c, rq);
    struct key target;

    for (uint32_t n = 0; n < keys_count(keys); n++)
        key_place(x, x->db, rq->argv[keys_word(keys, n)], place);
    if (keys_target(x, c, rq, &target))
        key_place(x, target.db, key_slice(&target), place);
}

bool keys_of_script_are_split(const struct exec *x, const struct command *c, const struct request *rq)
{
    const struct transaction *t = c->asks == ASK_BY_QUEUE ? x->session->transaction : NULL;
    struct joint_keys_sizes sizes = joint_keys_sizes(x->server->joint_keys);
    struct key_words keys;

    if (sizes.away + sizes.guests == 0)
        return false;
    for (const struct queued *q = t != NULL ? t->first : NULL; q != NULL; q = q->next) {
        if (keys_of_script_are_split(x, q->command, &q->request))
            return true;
    }
    if (!command_is_script(c) || (c->flags & CMD_READONLY))
        return false;
    keys = command_keys(c, rq);
    for (uint32_t n = 0; n < keys_count(keys); n++) {
        if (joint_keys_tag_is_split(x->server->joint_keys, rq->argv[keys_word(keys, n)]))
            return true;
    }
    return false;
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
           !joint_keys_is_guest(x->server->joint_keys, x->db, name);
}

bool keys_are_broken(struct exec *x, struct transaction *t)
{
    if (t->watched.len == 0)
        return false;
    watch_lost_of(&t->watched, is_elsewhere, x);
    return watch_is_broken(x, &t->watched);
}
