/* evict.c - creates and frees policies, and finds them by name or by position. */
#include "server/evict/policies.h"

#include <stdlib.h>
#include <string.h>

#include "server/evict/fingerprints.h"

static const struct evict_type *const types[] = {
#define EVICT_POLICY(name, help) &evict_##name,
#include "server/evict/policies.def"
#undef EVICT_POLICY
};

const struct evict_type *evict_type_at(size_t i)
{
    return i < sizeof(types) / sizeof(types[0]) ? types[i] : NULL;
}

const struct evict_type *evict_type_find(const char *name)
{
    for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++)
        if (strcmp(types[i]->name, name) == 0)
            return types[i];
    return strcmp(name, evict_wtinylfu_doorkeeper.name) == 0 ? &evict_wtinylfu_doorkeeper : NULL;
}

struct evict_policy *evict_new(const struct evict_type *type, const struct evict_host *host,
                               const struct evict_config *config)
{
    /* With this size, jemalloc puts no other block into the same cache lines. */
    struct evict_policy *p = calloc(1, (type->size + 63) / 64 * 64);

    if (p == NULL)
        return NULL;
    *(const struct evict_host **)(void *)p = host;
    for (const struct evict_parameter *row = type->parameters; row != NULL && row->name != NULL; row++)
        memcpy((char *)p + row->offset, &row->value, sizeof(row->value));
    if (type->begin != NULL && !type->begin(p, config))
        evict_free(type, &p);
    return p;
}

void evict_free(const struct evict_type *type, struct evict_policy **p)
{
    if (*p != NULL && type->end != NULL)
        type->end(*p);
    free(*p);
    *p = NULL;
}

void evict_set_capacity(const struct evict_type *type, struct evict_policy *p, uint64_t capacity)
{
    if (type->set_capacity != NULL)
        type->set_capacity(p, capacity);
}

size_t evict_bytes(const struct evict_type *type, const struct evict_policy *p)
{
    return type->size + (type->fingerprints != NULL ? fingerprints_bytes(type->fingerprints(p)) : 0) +
           (type->more_bytes != NULL ? type->more_bytes(p) : 0);
}

bool evict_ghost_is_untouched(const struct evict_type *type, const struct evict_policy *p)
{
    return type->fingerprints != NULL && fingerprints_are_untouched(type->fingerprints(p));
}
