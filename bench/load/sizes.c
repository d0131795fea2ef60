/* sizes.c - reads two columns of a Markdown table. */
#include "bench/load/sizes.h"
#include "server/base/encoding.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { ROWS_MAX = 1024, COLUMNS_MAX = 64, VALUE_SIZE_MAX = 16 << 20, TEXT_MAX = 1 << 20 };

struct size_table {
    uint32_t count;
    struct {
        uint32_t key, value;
    } rows[ROWS_MAX];
};

/* Splits "| a | b |" into its cells, and removes the blanks around them. */
static unsigned split_cells(char *line, char *cells[COLUMNS_MAX])
{
    unsigned count = 0;

    if (line[0] != '|')
        return 0;
    for (char *at = line + 1, *end; count < COLUMNS_MAX && (end = strchr(at, '|')) != NULL; at = end + 1) {
        char *last = end;

        at += strspn(at, " \t");
        while (last > at && (last[-1] == ' ' || last[-1] == '\t'))
            last--;
        *last = '\0';
        cells[count++] = at;
    }
    return count;
}

static int find_cell(char *const *cells, unsigned count, const char *name)
{
    for (unsigned i = 0; i < count; i++)
        if (strcasecmp(cells[i], name) == 0)
            return (int)i;
    return -1;
}

static bool to_size(const char *text, uint32_t *size)
{
    char *end;
    long number = strtol(text, &end, 10);

    if (end == text || *end != '\0' || number < 1 || number > VALUE_SIZE_MAX)
        return false;
    *size = (uint32_t)number;
    return true;
}

/* Returns NULL if there is not enough memory. */
static char *read_text(FILE *f)
{
    char *raw = malloc(TEXT_MAX), *text = malloc(ENCODING_ROOM(TEXT_MAX));

    if (raw != NULL && text != NULL) {
        encoding_decode(raw, fread(raw, 1, TEXT_MAX, f), text);
    } else {
        free(text);
        text = NULL;
    }
    free(raw);
    return text;
}

static void read_rows(struct size_table *t, char *text)
{
    char *line, *cells[COLUMNS_MAX];
    int key = -1, value = -1;

    while (t->count < ROWS_MAX && (line = encoding_next_line(&text)) != NULL) {
        unsigned count = split_cells(line, cells);

        if (key < 0 || value < 0) {
            key = find_cell(cells, count, "key size");
            value = find_cell(cells, count, "value size");
        } else if ((int)count > key && (int)count > value && to_size(cells[key], &t->rows[t->count].key) &&
                   to_size(cells[value], &t->rows[t->count].value)) {
            t->count++;
        }
    }
}

struct size_table *size_table_read(const char *path, char *why, size_t why_size)
{
    struct size_table *t = calloc(1, sizeof *t);
    FILE *f = fopen(path, "r");
    char *text;

    if (t == NULL || f == NULL) {
        snprintf(why, why_size, "%s: %s", path, strerror(errno));
        if (f != NULL)
            fclose(f);
        free(t);
        return NULL;
    }
    if ((text = read_text(f)) != NULL)
        read_rows(t, text);
    free(text);
    fclose(f);
    if (t->count == 0) {
        snprintf(why, why_size, "%s: has no table with the columns 'key size' and 'value size'", path);
        size_table_free(&t);
    }
    return t;
}

void size_table_free(struct size_table **t)
{
    free(*t);
    *t = NULL;
}

void size_table_pick(const struct size_table *t, uint64_t hash, uint32_t *key_size, uint32_t *value_size)
{
    uint32_t row = (uint32_t)(((hash >> 32) * t->count) >> 32);

    *key_size = t->rows[row].key;
    *value_size = t->rows[row].value;
}
