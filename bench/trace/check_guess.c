#include "bench/trace/check_guess.h"
#include "bench/trace/glance.h"

#include <string.h>
#include <xxhash.h>

enum { ROWS_MIN = 20, KEYS_KEPT = 1024, SECTOR = 512 };
enum { TIME, KEY, SIZE };

/* What the first rows show, if they are read as TIME KEY SIZE. */
struct evidence {
    unsigned rows, columns, ops, zeros, oks, other_statuses;
    unsigned repeats, changes; /* rows with a known key, and those in which it has another size */
    unsigned falls[COLUMNS_MAX];
    uint64_t last[COLUMNS_MAX];
    double sums[COLUMNS_MAX];
    struct {
        uint64_t hash, size;
    } keys[KEYS_KEPT];
};

static void add_row(struct evidence *e, const struct row *row)
{
    uint64_t hash = XXH3_64bits(row->fields[KEY].at, row->fields[KEY].len), size, number;
    size_t slot = hash % KEYS_KEPT;
    enum request_op ignored;

    for (unsigned c = 0; c < row->count; c++)
        if (field_number(row->fields[c], &number) != NUMBER_NONE) {
            e->falls[c] += number < e->last[c];
            e->last[c] = number;
            e->sums[c] += (double)number;
        }
    size = e->last[SIZE];
    e->rows++;
    e->columns = row->count > e->columns ? row->count : e->columns;
    e->ops += name_op(row->fields[KEY], &ignored);
    e->zeros += size == 0;
    e->oks += size == 200;
    e->other_statuses += size > 200 && size < 600 && size % 100 >= 1 && size % 100 <= 6;
    if (e->keys[slot].hash == hash) {
        e->repeats++;
        e->changes +=
            e->keys[slot].size != size && size % SECTOR != 0; /* block I/O has any length at one address */
    }
    e->keys[slot].hash = hash;
    e->keys[slot].size = size;
}

static void collect(const struct reader *r, struct evidence *e)
{
    const char *at, *end;
    size_t left = input_peek(r->in, INPUT_PEEK_MAX, &at);

    for (; (end = memchr(at, '\n', left)) != NULL; at = end + 1) {
        size_t len = (size_t)(end - at);
        struct row row;

        left -= len + 1;
        if (len == 0 || len > LINE_BYTES || at[0] == '#')
            continue;
        memcpy(row.text, at, len);
        row.count = fields_split(row.text, len - (end[-1] == '\r'), ' ', row.fields, COLUMNS_MAX);
        if (row.count > SIZE)
            add_row(e, &row);
    }
}

static const char *check_tr(const struct evidence *e)
{
    if (e->ops == e->rows)
        return "column 2 has operations";
    if (e->falls[TIME] > e->rows / 4 && (e->columns > 3 || e->falls[KEY] == 0))
        return "column 1 is in no order";
    if (e->zeros > e->rows / 4 && (e->columns > 3 || e->zeros < e->rows))
        return "column 3 is often 0, or no number";
    if (e->oks > e->rows / 2 && e->other_statuses > 0 && e->oks + e->other_statuses > e->rows / 10 * 9)
        return "column 3 looks like an HTTP status";
    if (e->repeats >= ROWS_MIN && e->changes > e->repeats / 2)
        return "column 3 keeps changing for the same key";
    for (unsigned c = SIZE + 1; c < e->columns; c++)
        if (e->sums[c] > e->sums[SIZE])
            return "a later column has larger numbers than column 3";
    return NULL;
}

const char *check_guessed_columns(const struct reader *r)
{
    struct evidence e = {0};

    collect(r, &e);
    if (e.rows < ROWS_MIN)
        return NULL;
    if (r->format == FORMAT_TR)
        return check_tr(&e);
    return e.zeros < e.rows           ? "column 3 is not always 0"
           : e.falls[3] > e.rows / 10 ? "column 4 does not count the rows"
                                      : NULL;
}
