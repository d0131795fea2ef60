#include "bench/trace/excerpt.h"
#include "bench/trace/heading.h"
#include "bench/trace/members.h"
#include "bench/trace/wrapped.h"

#include <stdlib.h>
#include <string.h>

/* Returns the number of fields, or 0 if the line is no row. */
static unsigned split(struct reader *r, char *line, size_t len, struct field *fields)
{
    if (len == 0 || line[0] == '#')
        return 0;
    if (r->format != FORMAT_JSON)
        return fields_split(line, len, r->separator, fields, r->heading->count);
    line = unwrap_container(line, &len);
    return members_split_all(r, line, len, fields) ? r->heading->count : 0;
}

struct excerpt *excerpt_take(struct reader *r)
{
    struct excerpt *e = calloc(1, sizeof(*e));
    const char *data;
    size_t size = input_peek(r->in, INPUT_EXCERPT_MAX, &data);
    char *end;

    if (e == NULL)
        return NULL;
    memcpy(e->text, data, size);
    if (size < INPUT_EXCERPT_MAX)
        e->text[size++] = '\n'; /* the last line of a file may have no end */
    for (char *at = e->text; e->rows < EXCERPT_ROWS && (end = memchr(at, '\n', size)) != NULL; at = end + 1) {
        struct field fields[COLUMNS_MAX];
        size_t len = (size_t)(end - at);
        unsigned count = split(r, at, len - (len > 0 && end[-1] == '\r'), fields);

        for (unsigned c = 0; c < count; c++)
            e->fields[c][e->rows] = field_trim(fields[c]);
        e->rows += count > 0;
        size -= len + 1;
    }
    return e;
}
