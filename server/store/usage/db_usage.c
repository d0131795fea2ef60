#include "server/store/usage/db_usage.h"

#include "server/store/store_inside.h"

void store_set_owner(struct store *store, unsigned db, unsigned owner)
{
    atomic_store(&store->owners[db], (uint8_t)owner);
}

static void add_items(const struct shard *s, unsigned db, uint64_t weight, struct db_usage *all)
{
    struct db_usage *usage = &all[owner_of(s->store, db)];

    usage->items += shard_count_of(s, (uint8_t)db).items;
    usage->bytes += weight;
    if (store_hides_database(s->store, db))
        usage->replica_bytes += weight;
    else
        usage->kept_bytes += s->keep.db_weights[db];
}

static void add_shard(const struct shard *s, struct db_usage *all)
{
    uint64_t weight = s->weight;

    for (unsigned db = 1; db < STORE_DATABASES_MAX && s->stats.elsewhere.items > 0; db++) {
        if (s->stats.db_weights[db] == 0)
            continue;
        add_items(s, db, s->stats.db_weights[db], all);
        weight -= s->stats.db_weights[db];
    }
    add_items(s, 0, weight, all);
    for (unsigned owner = 1; owner < STORE_DATABASES_MAX && s->stats.evicted_elsewhere > 0; owner++)
        all[owner].evicted += s->stats.db_evicted[owner];
    all[0].evicted += s->stats.evicted - s->stats.evicted_elsewhere;
}

void store_db_usage(struct store *store, struct db_usage out[STORE_DATABASES_MAX])
{
    memset(out, 0, STORE_DATABASES_MAX * sizeof out[0]);
    for (struct shard *s = NULL; (s = store_lock_next(store, s)) != NULL;)
        add_shard(s, out);
}
