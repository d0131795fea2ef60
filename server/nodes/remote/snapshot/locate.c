#include "server/nodes/remote/snapshot/locate.h"

#include <stdlib.h>
#include <xxhash.h>

#include "protocol/key_names.h"
#include "server/base/table.h"
#include "server/nodes/remote/ask/key_places.h"

enum { REDIRECT = '@' };

/* ---- at the node that lacks keys ---- */

struct redirect {
    struct exec *x;
    bool has_begun;
};

static void put_if_elsewhere(void *arg, struct slice name)
{
    struct redirect *r = arg;
    struct exec *x = r->x;
    uint16_t holder = keys_holder(x->worker, x->db, name);
    uint8_t head[KEY_NAME_HEAD] = {x->db};

    if (holder == ROUTE_HERE)
        return;
    if (!r->has_begun)
        out_append(x->out, &(uint8_t){REDIRECT}, 1);
    r->has_begun = true;
    if (holder == ROUTE_NOBODY) {
        x->asked->status = PEER_NOT_MINE;
        return;
    }
    number_put(head + 1, name.len, 2);
    out_append(x->out, &x->worker->routes.routes->view->members[holder].id, sizeof(struct node_id));
    out_append(x->out, head, sizeof head);
    out_append(x->out, name.data, name.len);
}

bool locate_redirect(struct exec *x, const struct command *command, const struct request *rq)
{
    struct redirect r = {.x = x};

    keys_each(x, command, rq, put_if_elsewhere, &r);
    return r.has_begun;
}

/* ---- at the node that takes the snapshot ---- */

struct redirected_key {
    uint64_t hash;
    struct node_id node;
    UT_hash_handle hh;
};

/* If two keys have the same hash, one of them is only asked for at the wrong node. */
static uint64_t hash_of(uint8_t db, struct slice name)
{
    return XXH3_64bits_withSeed(name.data, name.len, db);
}

static struct redirected_key *find(struct redirected_key *table, uint64_t hash)
{
    struct redirected_key *key;

    HASH_FIND(hh, table, &hash, sizeof hash, key);
    return key;
}

/* Returns NULL if memory is short. The key is then redirected again. */
static struct redirected_key *find_or_add(struct redirected_key **table, uint64_t hash)
{
    struct redirected_key *key = find(*table, hash);

    if (key != NULL || (key = calloc(1, sizeof *key)) == NULL)
        return key;
    key->hash = hash;
    HASH_ADD(hh, *table, hash, sizeof hash, key);
    if (key->hh.tbl != NULL)
        return key;
    free(key);
    return NULL;
}

bool locate_learn(struct redirected_key **table, struct slice answer)
{
    if (answer.len == 0 || answer.data[0] != REDIRECT)
        return false;
    for (struct slice left = {answer.data + 1, answer.len - 1}; left.len > sizeof(struct node_id);) {
        const uint8_t *node = left.data;
        struct redirected_key *key;
        struct slice name;
        uint8_t db;

        left = (struct slice){left.data + sizeof key->node, left.len - sizeof key->node};
        if (!key_name_cut(&left, &db, &name))
            break;
        if ((key = find_or_add(table, hash_of(db, name))) != NULL)
            memcpy(&key->node, node, sizeof key->node);
    }
    return true;
}

void locate_forget(struct redirected_key **table)
{
    struct redirected_key *key = *table, *next;

    HASH_CLEAR(hh, *table);
    for (; key != NULL; key = next) {
        next = key->hh.next;
        free(key);
    }
}

uint16_t locate_holder(struct redirected_key *table, struct exec *x, struct slice name)
{
    const struct routes *routes = x->worker->routes.routes;
    uint16_t holder = keys_holder(x->worker, x->db, name), member;
    const struct redirected_key *key;

    if (table == NULL || holder >= ROUTE_HERE || (key = find(table, hash_of(x->db, name))) == NULL)
        return holder;
    member = view_find(routes->view, &key->node);
    return member != routes->self && view_lives(routes->view, member) ? member : holder;
}
