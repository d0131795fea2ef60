#include "server/base/text/duration.h"

#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "protocol/bytes.h"

/* Returns 0 if the word is no unit of time. */
static double unit_ms(const char *word)
{
    static const struct {
        const char *names;
        double ms;
    } units[] = {{"ms", 1},
                 {"s sec secs second seconds", 1e3},
                 {"m min mins minute minutes", 60e3},
                 {"h hour hours", 3600e3},
                 {"d day days", 86400e3}};

    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        const char *names = units[i].names;

        for (struct slice name; (name = list_word(&names)).len > 0;)
            if (name.len == strlen(word) && strncasecmp((const char *)name.data, word, name.len) == 0)
                return units[i].ms;
    }
    return 0;
}
bool duration_read(const char *text, bool needs_unit, int64_t *ms)
{
    const double forever_ms = 1e15; /* scripts write a row of nines for "no limit" */
    char *end;
    double number = strtod(text, &end);
    double unit = *end == '\0' && (!needs_unit || number == 0) ? 1e3 : unit_ms(end + (*end == ' '));

    if (end == text || !isfinite(number) || number < 0 || unit == 0)
        return false;
    *ms = (int64_t)(number * unit < forever_ms ? number * unit + 0.5 : forever_ms);
    return *ms > 0 || number == 0;
}
