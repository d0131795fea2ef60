/* fields.h - splits a line into fields, and converts a field to a number or a time, in the forms that
 * spreadsheets and people write.
 *
 * All functions are pure: they read no input and print nothing. */
#ifndef CORRAL_BENCH_TRACE_FIELDS_H
#define CORRAL_BENCH_TRACE_FIELDS_H

#include <stddef.h>
#include <stdint.h>

struct field {
    const char *at;
    size_t len;
};

/* Splits a line into at most `most` fields, without the blanks and quotes around them. Doubled quotes become
 * single ones, in place. The separator ' ' stands for any number of blanks. */
unsigned fields_split(char *line, size_t len, char separator, struct field *fields, unsigned most);
/* Returns the length of a row. Its first line has `len` bytes, but a quoted field may contain line ends.
 * `room` is the number of available bytes. Returns `len` if the row ends with its first line, and if the
 * quotes are only a part of the text. */
size_t fields_row_length(const char *row, size_t len, size_t room, char separator);
/* Removes blanks around the field, including no-break spaces. */
struct field field_trim(struct field);
bool field_is(struct field, const char *word); /* ignores upper and lower case */

enum number {
    NUMBER_NONE,
    NUMBER_WHOLE,    /* 107, 107.0, 1e3, 1,024, 1 024, 1.234.567 */
    NUMBER_DECIMALS, /* 1.5: the decimals are dropped. Also 1.000, which means a thousand in many countries */
    NUMBER_EITHER    /* 12,345, which means 12.345 in many countries; *value is 12345 */
};
/* Reads a number with up to 19 digits, which must not be negative. */
enum number field_number(struct field, uint64_t *value);
/* The same, but keeps the decimals. */
enum number field_real(struct field, double *value);

/* DATE_ORDER: the order is unclear, for example in 01/02/2024 */
enum date { DATE_NONE, DATE_OK, DATE_ORDER };
enum date_order { ORDER_UNKNOWN, DAY_FIRST, MONTH_FIRST };
/* Converts 2024-01-31T12:00:00.5+01:00, 31.1.2024, 1/31/2024 1:05 PM and shorter forms to Unix time. Without
 * a time zone, the time is UTC. `order` decides for dates that could have two meanings. */
enum date field_date(struct field, enum date_order order, int64_t *seconds);
/* Returns the order if the date is valid in only one order. With points, the day comes first. */
enum date_order field_date_order(struct field);

#endif
