#include "server/nodes/handover/hidden.h"

#include "server/base/lock.h"
#include "server/nodes/handover/handover_inside.h"
#include "server/store/usage/db_usage.h"

struct hidden *hidden_of(const struct server *server)
{
    return server->handover->hidden;
}

uint8_t hidden_find(const struct server *server, unsigned owner, unsigned db, bool is_kept)
{
    return atomic_load(&hidden_of(server)->databases[owner][is_kept][db]);
}

uint8_t hidden_create(struct server *server, unsigned owner, unsigned db, bool is_kept)
{
    struct hidden *h = hidden_of(server);
    unsigned i = hidden_find(server, owner, db, is_kept);

    if (i != 0)
        return (uint8_t)i;
    LOCKED(&h->lock);
    for (i = DATABASE_OF_NOTHING - 1; h->databases[owner][is_kept][db] == 0 && server_db_is_hidden(server, i);
         i--) {
        if (h->owners[i] != HIDDEN_NOBODY)
            continue;
        store_keep_always(server->store, i, is_kept);
        store_set_owner(server->store, i, db);
        h->clients[i] = (uint8_t)db;
        h->owners[i] = (uint8_t)owner;
        h->databases[owner][is_kept][db] = (uint8_t)i;
    }
    return h->databases[owner][is_kept][db];
}

void hidden_flush(struct server *server, unsigned owner, unsigned db)
{
    const struct hidden *h = hidden_of(server);

    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++) {
        if (h->owners[i] == owner && (db == STORE_ALL_DATABASES || h->clients[i] == db))
            store_flush_db(server->store, i, clock_items());
    }
}

bool hidden_drop(struct server *server, unsigned owner, const struct group_drop *drop)
{
    struct group_drop here = {
        .kind = drop->kind, .is_hidden = true, .names = drop->names, .len = drop->len, .now = clock_items()};
    bool ok = true;

    for (unsigned is_kept = 0; is_kept <= 1 && ok; is_kept++) {
        here.db = hidden_find(server, owner, drop->db, is_kept);
        ok = here.db == 0 || store_db_count(server->store, here.db).items == 0 ||
             store_drop_groups(server->store, &here);
    }
    return ok;
}

void hidden_release(struct server *server, unsigned owner)
{
    struct hidden *h = hidden_of(server);

    hidden_flush(server, owner, STORE_ALL_DATABASES);
    LOCKED(&h->lock);
    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++) {
        h->databases[owner][false][i] = h->databases[owner][true][i] = 0;
        if (h->owners[i] == owner)
            h->owners[i] = HIDDEN_NOBODY;
    }
}

bool hidden_include(const struct server *server, unsigned owner, struct aside_keys *keys)
{
    bool some = false;

    for (int db = 0; db < server->options.databases; db++) {
        uint8_t hidden = hidden_find(server, owner, (unsigned)db, true);

        if (hidden == 0)
            continue;
        some = keys->databases[hidden].is_included = true;
        keys->databases[hidden].number = (uint8_t)db;
    }
    return some;
}

uint64_t hidden_count(struct server *server, bool is_kept)
{
    const struct hidden *h = hidden_of(server);
    uint64_t items = 0;

    for (unsigned i = 0; i < STORE_DATABASES_MAX; i++) {
        unsigned owner = h->owners[i];

        if (owner >= HIDDEN_FIRST_REPLICA && h->databases[owner][is_kept][h->clients[i]] == i)
            items += store_db_count(server->store, i).items;
    }
    return items;
}

uint64_t hidden_count_copies(struct server *server, unsigned owner)
{
    uint64_t items = 0;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        uint8_t hidden = hidden_find(server, owner, db, false);

        if (hidden != 0)
            items += store_db_count(server->store, hidden).items;
    }
    return items;
}
