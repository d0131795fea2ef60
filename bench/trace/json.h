/* json.h - reads the members of a JSON object that is on a line by itself. With Jansson, a large
 * trace would take five times as long to read. */
#ifndef CORRAL_BENCH_TRACE_JSON_H
#define CORRAL_BENCH_TRACE_JSON_H

#include "bench/trace/fields.h"

/* `path` is the name of the member, and also contains the names of the objects around it: "request.uri" for
 * {"request": {"uri": "/"}}. */
typedef void json_visit(void *arg, struct field path, struct field value);

/* Commas may follow the last member, and the object itself, as in an array with one object on each line.
 *
 * Calls `visit` for each text, number, true and false. The value of null is empty. Arrays are skipped.
 * Decodes texts in place. Returns false if the line is no object, or contains an error. `visit` may be NULL.
 */
bool json_read(char *line, size_t len, json_visit *visit, void *arg);

#endif
