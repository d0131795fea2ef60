/* choose.h - decides which of the named columns of a trace are used. */
#ifndef CORRAL_BENCH_TRACE_CHOOSE_H
#define CORRAL_BENCH_TRACE_CHOOSE_H

#include "bench/trace/excerpt.h"

/* Sets the columns of the reader by its heading. If several columns have the same meaning, only the one with
 * the most common name is used. Returns false if none is a key. */
bool choose_by_names(struct reader *);
/* Corrects this choice if the values of a column do not fit its name, and those of another column do. For
 * example, `time` may be a duration, and `request` an id. */
void choose_by_values(struct reader *, const struct excerpt *);
/* Takes the unit in a name for the reader's column with this meaning. */
void choose_unit(struct reader *, const struct column_name *);

#endif
