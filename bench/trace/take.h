/* take.h - converts the fields of a row to the fields of a request. If a field is wrong, the functions print
 * an error and return false. */
#ifndef CORRAL_BENCH_TRACE_TAKE_H
#define CORRAL_BENCH_TRACE_TAKE_H

#include "bench/trace/reader.h"

/* Prints an error with the line, the column and, unless value.at is NULL, the value. Marks the reader as
 * failed and returns false. */
bool reader_complain(struct reader *, unsigned column, const char *what, struct field value);
/* Prints an error about the whole file, unless its bytes are damaged, which was already reported. Returns
 * false. */
__attribute__((format(printf, 2, 3))) bool reader_refuse(const struct reader *, const char *format, ...);
bool is_ip_address(struct field);
/* Returns true for names like web-1, which have a number and no domain. */
bool is_server_name(struct field);
/* Returns true for "#N/A" and similar errors of spreadsheets. They are not comments, although they begin with
 * a #. */
bool is_sheet_error(struct field);

/* Adds the field to the key, which is 0 at first. So several columns can be one key. */
bool take_key(struct reader *, struct field, unsigned column, uint64_t *key);
/* Also accepts "GET /page HTTP/1.1". *method is then the first word. If the field is empty, for example
 * because a client has sent garbage, the row is no request. */
bool take_url(struct reader *, struct field, unsigned column, struct request *, struct field *method);
/* Adds the host to the key, unless it is the address of a visitor or the name of the server. The field may be
 * empty. */
bool take_host(struct reader *, struct field, unsigned column, uint64_t *key);
/* Refuses a method like "GET." in a row with status 200, because the row would be skipped. */
bool check_method(struct reader *, struct field method, unsigned column, struct field status);
/* Decides by the method and the status whether a cache in front of the web server could have answered. Both
 * may be empty. `has_size`: the row contains a size, which may be 0. */
void take_answer(struct field method, struct field status, bool has_size, struct request *);
bool take_time(struct reader *, struct field, unsigned column, int64_t *time);
/* `unit`: bytes per unit, for a field without its own unit. If the unit comes from the name of the column and
 * a size cannot be used, prints a note and ignores all sizes from then on. */
bool take_size(struct reader *, struct field, unsigned column, uint64_t unit, uint64_t *size);
bool take_op(struct reader *, struct field, unsigned column, enum request_op *op);
bool take_ttl(struct reader *, struct field, unsigned column, uint64_t *ttl);
bool take_cost(struct reader *, struct field, unsigned column, double *cost);
bool take_count(struct reader *, struct field, unsigned column, uint64_t *count);

#endif
