#include "server/options/kept_keys.h"

#include <string.h>
#include <strings.h>

bool options_keep_by_policy(const struct options *o)
{
    return o->keep[0] == '\0' && strcasecmp(o->maxmemory_policy, "noeviction") == 0;
}

bool options_assume_noeviction(const struct options *o)
{
    return options_given(o, "maxmemory-policy") == OPTION_DEFAULT &&
           strcmp(o->maxmemory_policy, "noeviction") == 0;
}

const char *options_kept_keys(const struct options *o)
{
    return options_keep_by_policy(o) ? "*" : o->keep;
}

uint64_t options_kept_bytes_max(const struct options *o, uint64_t memory)
{
    return options_keep_by_policy(o) ? memory : option_share(o->keep_memory, memory);
}
