#include "server/traffic/recorded_trace.h"

#include <ctype.h>
#include <stddef.h>
#include <stdlib.h>

const char *const traffic_op_names[TRAFFIC_OPS] = {
    "get",       "miss",      "set",       "add",       "change", "expire", "delete", "replace",
    "expire_nx", "expire_xx", "expire_gt", "expire_lt", "found",  "absent", "census"};

#define FACT(name) #name, offsetof(struct recording_facts, name)

static const struct {
    const char *name;
    size_t offset;
    double max; /* 0 for a name */
} known_facts[] = {
    {FACT(server), 0},
    {FACT(policy), 0},
    {FACT(nodes), 1e4},
    {FACT(maxmemory), 1e14},
    {FACT(reserved), 1e14},
    {FACT(fixed), 1e14},
    {FACT(yield), 1},
    {FACT(packed), 1},
    {FACT(sample), 1},
    {FACT(reads_written), 1e15},
    {FACT(reads), 1e15},
    {FACT(hits), 1e15},
    {FACT(misses), 1e15},
    {FACT(lost), 1e15},
    {FACT(wholesale), 1e15},
    {FACT(field_reads), 1e15},
    {FACT(origins), 1e6},
    {FACT(hidden_deletes), 1e15},
    {FACT(missed_deletes), 1e15},
    {FACT(false_reads), 1e15},
    {FACT(unrecorded), 1e4},
    {FACT(seconds), 1e9},
    {FACT(keys), 1e15},
    {FACT(evicted), 1e18},
    {FACT(held), 1e16},
    {FACT(census_keys), 1e9},
    {FACT(census_packed), 1},
    {FACT(unused), 1},
    {FACT(unused_ttl), 1e10},
};

enum { FACTS = sizeof known_facts / sizeof *known_facts };

static const char name_letters[] = "abcdefghijklmnopqrstuvwxyz0123456789-";

void recording_write_head(FILE *f)
{
    fputs(RECORDING_TITLE "\ntime_ms,op,key,size,ttl_ms,packed\n", f);
}

void recording_write_facts(FILE *f, const struct recording_facts *facts)
{
    for (size_t i = 0; i < FACTS; i++) {
        const char *at = (const char *)facts + known_facts[i].offset;
        double number;

        memcpy(&number, at, sizeof number);
        if (known_facts[i].max == 0 && at[0] != '\0')
            fprintf(f, "# %s=%.*s\n", known_facts[i].name, (int)strspn(at, name_letters), at);
        else if (known_facts[i].max > 0 && number > 0)
            fprintf(f, known_facts[i].max > 1 ? "# %s=%.0f\n" : "# %s=%.4g\n", known_facts[i].name, number);
    }
}

static void write_key(FILE *f, struct slice key)
{
    if (key.len == 0)
        putc_unlocked('%', f);
    for (size_t i = 0; i < key.len; i++) {
        uint8_t c = key.data[i];

        if ((c < 0x80 && isalnum(c)) || (c != '\0' && strchr(i == 0 ? "_:/{" : "_:/{}.-=#?&*", c) != NULL))
            putc_unlocked(c, f);
        else
            fprintf(f, "%%%02X", c);
    }
}

/* 0 is an empty field. */
static void write_number(FILE *f, uint64_t number, char end)
{
    uint8_t text[24];

    if (number > 0)
        fwrite_unlocked(text, 1, u64_to_text(text, number), f);
    putc_unlocked(end, f);
}

void recording_write_row(FILE *f, int64_t time_ms, const struct traffic_event *event)
{
    if (time_ms <= 0)
        putc_unlocked('0', f);
    write_number(f, time_ms > 0 ? (uint64_t)time_ms : 0, ',');
    fputs_unlocked(traffic_op_names[event->op], f);
    putc_unlocked(',', f);
    write_key(f, event->key);
    if (event->db > 0)
        putc_unlocked('@', f);
    write_number(f, event->db, ',');
    write_number(f, event->size, ',');
    write_number(f, event->ttl_ms, ',');
    write_number(f, event->packed, '\n');
}

/* A spreadsheet may have added quotes and separators. */
bool recording_read_fact(struct recording_facts *facts, struct slice line)
{
    char text[96], *name = text, *value;

    snprintf(text, sizeof text, "%.*s", line.len < sizeof text ? (int)line.len : 0, (const char *)line.data);
    name += strspn(name, "\"# ");
    if ((value = strchr(name, '=')) == NULL)
        return false;
    *value++ = '\0';
    for (size_t i = 0; i < FACTS; i++) {
        char *at = (char *)facts + known_facts[i].offset;
        double number = strtod(value, NULL);

        if (strcmp(name, known_facts[i].name) != 0)
            continue;
        if (known_facts[i].max == 0)
            snprintf(at, RECORDING_NAME_MAX, "%.*s", (int)strspn(value, name_letters), value);
        else if (number >= (known_facts[i].max > 1 ? 0 : 1e-6) && number <= known_facts[i].max)
            memcpy(at, &number, sizeof number);
        else
            return false;
        return true;
    }
    return false;
}
