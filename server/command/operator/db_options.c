#include "server/command/operator/db_options.h"

#include <xxhash.h>

#include "server/options/db_sizes.h"
#include "server/store/usage/db_usage.h"
#include "server/store/eviction/policy.h"
#include "server/store/eviction/shares.h"

#define USAGE " needs words such as 1:30% and 2:500mb, which begin with the number of a database"

static const char *read_limits(const struct options *o, uint64_t memory,
                               struct db_limits limits[STORE_DATABASES_MAX])
{
    uint64_t reserved[STORE_DATABASES_MAX], max[STORE_DATABASES_MAX], kept_max[STORE_DATABASES_MAX];

    if (!db_sizes_read(o->db_reserved_memory, o->databases, memory, reserved))
        return "db-reserved-memory" USAGE;
    if (!db_sizes_read(o->db_maxmemory, o->databases, memory, max))
        return "db-maxmemory" USAGE;
    if (!db_sizes_read(o->db_keep_memory, o->databases, memory, kept_max))
        return "db-keep-memory" USAGE;
    for (unsigned db = 0; db < STORE_DATABASES_MAX; db++)
        limits[db] = (struct db_limits){.reserved = reserved[db], .max = max[db], .kept_max = kept_max[db]};
    return NULL;
}

static bool policy_has_shares(const struct options *o)
{
    enum evict_scope scope;
    const struct evict_type *policy;

    return policy_parse(o->maxmemory_policy, false, &scope, &policy) && shares_suit(scope, policy);
}

static const char *read_and_check(const struct server *server, struct db_limits limits[STORE_DATABASES_MAX])
{
    const struct options *o = &server->options;
    uint64_t memory = server_memory_limit(o), unreserved = memory;
    const char *why = read_limits(o, memory, limits);
    unsigned shares;

    if (why != NULL || (shares = shares_count(limits)) == 0)
        return why;
    for (const struct db_limits *l = limits; l < limits + STORE_DATABASES_MAX; l++) {
        if (l->reserved > unreserved)
            return "the sum of db-reserved-memory is more than maxmemory";
        if (l->max != 0 && l->reserved > l->max)
            return "the db-reserved-memory of a database is more than its db-maxmemory";
        unreserved -= l->reserved;
    }
    if (!policy_has_shares(o))
        return "db-reserved-memory and db-maxmemory need an allkeys policy other than allkeys-random";
    static_assert(SHARES_MAX == 15, "the error names this number");
    if (shares > SHARES_MAX)
        return "at most 15 databases can have db-reserved-memory or db-maxmemory";
    if (memory < store_memory_for_shares(server->store, shares))
        return "maxmemory is too small for so many databases with db-reserved-memory or db-maxmemory";
    return NULL;
}

const char *db_options_check(const struct server *server)
{
    struct db_limits limits[STORE_DATABASES_MAX];

    return read_and_check(server, limits);
}

const char *db_options_apply(struct server *server)
{
    struct db_limits limits[STORE_DATABASES_MAX];
    const char *why = read_and_check(server, limits);

    if (why == NULL && !store_set_db_limits(server->store, limits, server_memory_limit(&server->options)))
        return "there is not enough memory";
    return why;
}

unsigned db_options_shares(const struct options *o)
{
    struct db_limits limits[STORE_DATABASES_MAX];

    return read_limits(o, server_memory_limit(o), limits) == NULL ? shares_count(limits) : 0;
}

/* Percentages count as equal even if the nodes have different sizes. The order of the words does not matter.
 */
uint32_t db_options_digest(const struct options *o)
{
    static const struct db_limits none[STORE_DATABASES_MAX];
    struct db_limits limits[STORE_DATABASES_MAX];

    if (read_limits(o, UINT64_MAX, limits) != NULL || memcmp(limits, none, sizeof none) == 0)
        return 0;
    return XXH32(limits, sizeof limits, 0) | 1;
}
