#include "bench/trace/date_order.h"

#include <string.h>

static enum date_order order_in(char *line, size_t len, char separator, unsigned column)
{
    struct field fields[COLUMNS_MAX];
    unsigned n = fields_split(line, len, separator, fields, COLUMNS_MAX);

    return column <= n ? field_date_order(fields[column - 1]) : ORDER_UNKNOWN;
}

static enum date_order look_ahead(const struct reader *r, unsigned column)
{
    const char *at, *end;
    size_t left = input_peek(r->in, INPUT_PEEK_MAX, &at);
    enum date_order order = ORDER_UNKNOWN;

    for (; order == ORDER_UNKNOWN && (end = memchr(at, '\n', left)) != NULL; at = end + 1) {
        char line[4096];
        size_t len = (size_t)(end - at);

        left -= len + 1;
        if (len > sizeof(line))
            continue;
        memcpy(line, at, len);
        order = order_in(line, len, r->separator, column);
    }
    return order;
}

enum date_order date_order_find(const struct reader *r, unsigned column)
{
    enum date_order order = look_ahead(r, column);
    struct input *in;
    char *line;
    size_t len;

    if (order != ORDER_UNKNOWN || strcmp(r->path, "stdin") == 0 || input_member(r->in) != NULL ||
        (in = input_open(r->path)) == NULL)
        return order;
    (void)input_is_text(in);
    while (order == ORDER_UNKNOWN && input_line(in, &line, &len))
        order = order_in(line, len, r->separator, column);
    input_close(&in);
    return order;
}
