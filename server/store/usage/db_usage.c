#include "server/store/usage/db_usage.h"

#include "server/store/store_inside.h"

void store_set_owner(struct store *store, unsigned db, unsigned owner)
{
    /* A hidden database gets an owner only while it is empty. */
    if (atomic_exchange(&store->owners[db], (uint8_t)owner) != owner && !store_hides_database(store, db))
        shares_regroup(store);
}

uint8_t store_owner_of(const struct store *store, unsigned db)
{
    return owner_of(store, db);
}

bool store_set_db_limits(struct store *store, const struct db_limits limits[STORE_DATABASES_MAX],
                         uint64_t memory)
{
    bool changes_kept = false;

    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        unsigned owner = owner_of(store, db);

        if (limits[owner].kept_max == store->limits[owner].kept_max)
            continue;
        changes_kept = true;
        store->kept.dbs[db].full_ms = 0;
    }
    if (changes_kept)
        keep_weigh_dbs(store);
    for (unsigned owner = 0; owner < STORE_DATABASES_MAX; owner++) {
        store->limits[owner].reserved = limits[owner].reserved;
        store->limits[owner].max = limits[owner].max;
        store->limits[owner].kept_max = limits[owner].kept_max;
    }
    if (changes_kept)
        overdraft_forgive_kept(store);
    return shares_set(store, limits, memory);
}

static void add_items(const struct shard *s, unsigned db, uint64_t weight, struct db_usage *all)
{
    struct db_usage *usage = &all[owner_of(s->store, db)];
    uint64_t items = shard_count_of(s, (uint8_t)db).items;

    usage->items += items;
    usage->bytes += weight;
    if (store_hides_database(s->store, db)) {
        usage->replica_items += items;
        usage->replica_bytes += weight;
    } else {
        usage->kept_bytes += s->keep.db_weights[db];
    }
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
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++) {
        out[db].limits =
            (struct db_limits){store->limits[db].reserved, store->limits[db].max, store->limits[db].kept_max};
        if (store->kept.dbs[db].full_ms != 0)
            out[owner_of(store, db)].kept_full.ms = store->kept.dbs[db].full_ms;
    }
}
