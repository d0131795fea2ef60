/* report.c - see report.h. */
#include "tests/chaos/report.h"

#include "tests/chaos/dialect.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    SHOWN = 3,        /* violations of each kind. All others usually have the same cause */
    RECENT = 1 << 20, /* operations that are kept to explain a violation: those of a few seconds */
    TALLIES = 40,     /* number of different error messages that are kept, and of kinds of violations */
};

static int64_t began;
static const char *folder;

static struct operation *recent;
static uint64_t noted, hits, outcomes[UNKNOWN + 1], violations;
static bool is_written[KEY_COUNT];

static struct tally {
    char what[200];
    uint64_t times;
} complaints[TALLIES], faults[TALLIES];

void report_begin(int64_t when, const char *where)
{
    began = when;
    folder = where;
    if ((recent = calloc(RECENT, sizeof *recent)) == NULL) {
        perror("chaos: report");
        exit(2);
    }
}

void report_note(const struct operation *o)
{
    recent[noted++ % RECENT] = *o;
    outcomes[o->outcome]++;
    hits += o->kind == GET && o->outcome == OK;
}

/* Counts a text, and returns its count. If there is no room for another text, it replaces the last one. */
static uint64_t count_text(struct tally tallies[TALLIES], const char *what)
{
    int i = 0;

    while (i < TALLIES - 1 && tallies[i].times > 0 && strcmp(tallies[i].what, what) != 0)
        i++;
    snprintf(tallies[i].what, sizeof tallies[i].what, "%s", what);
    return ++tallies[i].times;
}

static void print_tallies(const struct tally tallies[TALLIES], const char *label)
{
    for (int i = 0; i < TALLIES && tallies[i].times > 0; i++)
        printf("%8" PRIu64 "  %s%s\n", tallies[i].times, label, tallies[i].what);
}

void report_complaint(const char *what)
{
    count_text(complaints, what);
}

static void write_operation(FILE *out, const struct operation *o)
{
    static const char *const kinds[] = {"GET", "SET", "DEL"};
    static const char *const names[] = {"ok", "miss", "refused", "unknown"};
    static const char *const dialects[DIALECTS] = {"RESP2", "text", "RESP3", "meta", "binary"};
    char value[24] = "";

    if (o->value == UINT64_MAX)
        snprintf(value, sizeof value, " (torn)");
    else if (o->value != 0)
        snprintf(value, sizeof value, " %" PRIu64, o->value);
    fprintf(out, "%11.6f-%.6f  %s %s%s: %s (connection %" PRIu32 ", %s at node %d)\n",
            (double)(o->begin - began) / 1e9, o->end != 0 ? (double)(o->end - began) / 1e9 : INFINITY,
            kinds[o->kind], key_name(o->key), value, names[o->outcome], o->connection, dialects[o->dialect],
            o->node);
}

static void write_history(unsigned key)
{
    char path[4096];
    FILE *out;

    snprintf(path, sizeof path, "%s/%s.history", folder, key_name(key));
    if ((out = fopen(path, "w")) == NULL) {
        perror(path);
        return;
    }
    for (uint64_t i = noted > RECENT ? noted - RECENT : 0; i < noted; i++) {
        if (recent[i % RECENT].key == key)
            write_operation(out, &recent[i % RECENT]);
    }
    fclose(out);
}

void report_violation(void *context, const char *why, const struct operation *const *operations, size_t count)
{
    unsigned key = operations[0]->key;

    (void)context;
    violations++;
    if (count_text(faults, why) > SHOWN)
        return;
    printf("\n%s: %s\n", key_name(key), why);
    for (size_t i = 0; i < count; i++) {
        printf("  ");
        write_operation(stdout, operations[i]);
    }
    fflush(stdout);
    if (!is_written[key])
        write_history(key);
    is_written[key] = true;
}

bool report_end(uint64_t requests)
{
    print_tallies(complaints, "");
    print_tallies(faults, "WRONG: ");
    printf("%" PRIu64 " operations in %" PRIu64 " requests: %" PRIu64 " hits, %" PRIu64 " misses, %" PRIu64
           " refused, %" PRIu64 " unknown, %" PRIu64 " violations\n",
           noted, requests, hits, outcomes[MISS], outcomes[REFUSED], outcomes[UNKNOWN], violations);
    free(recent);
    return hits > 0 && violations == 0;
}
