/* fuzz_sample.c - any reply to CORRAL SAMPLE READ leaves the caches of `corral advise` consistent. */
#include "server/traffic/cache_model.h"
#include "tests/fuzz/target.h"

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    const struct shadow_kind kinds[] = {{evict_type_at(0), SHADOW_EVICTS_ALL, .5},
                                        {evict_type_find("lru"), SHADOW_EVICTS_EXPIRING, 2}};
    struct cache_model *model = cache_model_new(kinds, 2, 8);

    HOLDS(model != NULL);
    cache_model_set_room(model, 0, 1000, false);
    cache_model_set_room(model, 1, 4000, true);
    cache_model_set_evicting(model, true);
    cache_model_replay(model, (struct slice){in, len});
    cache_model_check(model);
    cache_model_free(&model);
    return 0;
}
