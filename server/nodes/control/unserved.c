#include "server/nodes/control/unserved.h"

#include <stdio.h>

enum { SECOND_US = 1000 * 1000 };

static const struct {
    const char *name, *event, *then;
} texts[] = {
#define WAIT(reason, when, event, limit, then) {#reason, event, then},
#include "cluster/granule/states.def"
};
static_assert(sizeof texts / sizeof *texts == WAIT_REASONS, "cluster.h has the number of reasons");

const char *unserved_reason_name(enum wait_reason reason)
{
    return texts[reason].name;
}

const char *unserved_describe(enum wait_reason reason, const struct unserved_slots *slots,
                              char text[UNSERVED_TEXT_MAX])
{
    char limit[128] = "as long as it takes";

    if (slots->left_us > 0)
        snprintf(limit, sizeof limit, "up to %lld s more. Then %s",
                 (long long)(slots->left_us - 1) / SECOND_US + 1, texts[reason].then);
    snprintf(text, UNSERVED_TEXT_MAX, "%u slots wait for %s, for %s", slots->count, texts[reason].event,
             limit);
    return text;
}
