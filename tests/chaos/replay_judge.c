/* replay_judge.c - judge.c for histories that are there already: test_history.py holds it against history.py.
 *
 * Each line is an event, in the order in which they happened:
 *     b VALUE KEY CONNECTION BEGIN                           a write begins
 *     e KIND OUTCOME VALUE KEY CONNECTION BEGIN END OLDEST   an operation ends. OLDEST is the first begin of
 *                                                            those that are under way
 *     .                                                      the history ends: prints how many violations it
 *                                                            has */
#include "tests/chaos/judge.h"

#include <inttypes.h>
#include <stdio.h>

enum { KEYS = 16 };

static void count(void *context, const char *why, const struct operation *const *operations, size_t n)
{
    (void)why, (void)operations, (void)n;
    ++*(unsigned *)context;
}

int main(void)
{
    unsigned violations = 0;
    struct judge *judge = judge_new(KEYS, count, &violations);
    char line[256];

    while (fgets(line, sizeof line, stdin) != NULL) {
        struct operation o = {.kind = SET};
        int64_t oldest;

        if (sscanf(line, "b %" SCNu64 " %" SCNu16 " %" SCNu32 " %" SCNd64, &o.value, &o.key, &o.connection,
                   &o.begin) == 4) {
            judge_began(judge, &o);
        } else if (sscanf(line,
                          "e %" SCNu8 " %" SCNu8 " %" SCNu64 " %" SCNu16 " %" SCNu32 " %" SCNd64 " %" SCNd64
                          " %" SCNd64,
                          &o.kind, &o.outcome, &o.value, &o.key, &o.connection, &o.begin, &o.end,
                          &oldest) == 8) {
            o.client = (uint16_t)o.connection;
            judge_ended(judge, &o);
            judge_compare(judge, oldest,
                          0); /* after each event, so that values are forgotten as early as possible */
        } else if (line[0] == '.') {
            printf("%u %zu\n", violations, judge_remembers(judge));
            fflush(stdout);
            judge_free(&judge);
            violations = 0;
            judge = judge_new(KEYS, count, &violations);
        } else {
            fprintf(stderr, "not an event: %s", line);
            return 2;
        }
    }
    judge_free(&judge);
    return 0;
}
