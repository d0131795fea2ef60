/* fuzz_age_report.c - a node that starts asks the others which changes of the database have arrived. It
 * refuses any text, and keeps its keys hidden, or adopts it. Then the keys are not visible for longer than
 * max-age, and the node passes on a text that a third node adopts, too. */
#include "server/base/log.h"
#include "server/groups/age_limits.h"
#include "tests/fuzz/target.h"

enum { MAX_AGE_MS = 10000 };

static const instant start = {1000000}, now = {1000100};

static void on_hide(void *arg, bool some)
{
    (void)arg;
    (void)some;
}

static struct followed *start_node(void)
{
    struct followed *limits = followed_new(1, start, on_hide, NULL);
    char why[FOLLOWED_ERROR_MAX];

    HOLDS(limits != NULL && followed_set(limits, "shop 10s product:", 0, start, why));
    return limits;
}

int LLVMFuzzerTestOneInput(const uint8_t *in, size_t len)
{
    struct followed *limits = start_node(), *third;
    const struct slice name = slice_of("shop"), key = slice_of("product:1");
    char text[FOLLOWED_TEXT_MAX], again[FOLLOWED_TEXT_MAX];

    log_set_level(LOG_LEVEL_NOTHING);
    if (followed_adopt(limits, "shop", (struct slice){in, len}, now, now)) {
        HOLDS(followed_visible_until(limits, 0, key).ms <= now.ms + MAX_AGE_MS);
        third = start_node();
        HOLDS(followed_tell(limits, name, now, text) &&
              followed_adopt(third, "shop", slice_of(text), now, now));
        HOLDS(followed_tell(third, name, now, again) && strcmp(text, again) == 0);
        followed_free(&third);
    } else {
        HOLDS(followed_hides(limits, 0, key) && !followed_tell(limits, name, now, text));
    }
    followed_free(&limits);
    return 0;
}
