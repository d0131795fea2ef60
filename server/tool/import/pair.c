#include "server/tool/import/pair.h"

#include <stdarg.h>
#include <stdio.h>

#include "server/base/clock.h"
#include "server/base/escape.h"
#include "server/tool/key_label.h"

enum { REPORTED_MAX = 1000, ROUNDING_MS = 5 };

struct summary_now pair_now(const struct pair *pair)
{
    int64_t ahead_ms =
        pair->source.ahead_ms > pair->here.ahead_ms ? pair->source.ahead_ms : pair->here.ahead_ms;

    return (struct summary_now){clock_steady().ms + ROUNDING_MS, clock_now().ms + ahead_ms + ROUNDING_MS};
}

/* Prints the first keys only, because a full node refuses millions. */
void pair_report(struct pair *pair, const char *format, ...)
{
    char text[4 * LOG_TEXT_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (++pair->count.reported <= REPORTED_MAX)
        fprintf(stderr, "corral: %s\n", text);
    else if (pair->count.reported == REPORTED_MAX + 1)
        fprintf(stderr, "corral: further keys are counted, but not listed\n");
}

void pair_report_clash(struct pair *pair, struct known_key *known, int db, struct slice key,
                       const char *result)
{
    if (!known->clashed)
        pair_report(pair, "clients of both servers have changed the key %s of database %d: %s",
                    KEY_LABEL((unsigned)db, key), db, result);
    known->clashed = true;
}
