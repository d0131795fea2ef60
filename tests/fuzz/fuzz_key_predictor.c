/* fuzz_key_predictor.c - whatever a script reads and uses, it gets at most twice as many guesses as it has
 * used keys. The input has parts that end with ';': replies that begin with '*', and names of keys. */
#include "server/nodes/handover/joint/key_predictor.h"
#include "tests/fuzz/target.h"

static bool count_guess(void *arg, struct slice name)
{
    HOLDS(name.len > 0 && name.len < 2 * PREDICTED_NAME_MAX);
    ++*(size_t *)arg;
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct key_predictor *predictor = key_predictor_new(1000);
    size_t keys = 0, from = 0;

    for (size_t at = 0; at < len; at++) {
        struct slice part = {in + from, at - from};
        size_t guesses = 0;

        if (in[at] != ';')
            continue;
        if (in[from] != '*') {
            key_predictor_observe(predictor, part);
            keys++;
        } else if (!key_predictor_knows(predictor, part)) {
            key_predictor_add_reply(predictor, part);
        }
        key_predictor_each(predictor, count_guess, &guesses);
        HOLDS(guesses <= 2 * keys);
        from = at + 1;
    }
    key_predictor_free(&predictor);
    return 0;
}
