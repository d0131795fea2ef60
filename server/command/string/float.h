/* float.h - reads and writes numbers with a fraction, in the same format as redis.
 *
 * The C library's long double reads them, so hexadecimal numbers and "1e3" are valid. Corral writes them
 * without an exponent, with at most 17 digits after the point, and without zeros at the end. */
#ifndef CORRAL_COMMAND_FLOAT_H
#define CORRAL_COMMAND_FLOAT_H

#include "protocol/bytes.h"

/* Enough for the digits of the largest long double. */
enum { FLOAT_TEXT_MAX = 5 * 1024 };
enum { FLOAT_DECIMALS_MAX = 17 };

bool float_read(struct slice text, long double *number);
/* Writes the number into `text` and returns the length. */
size_t float_write(char text[FLOAT_TEXT_MAX], long double number);
/* The same with a fixed number of digits after the point, from 1 to FLOAT_DECIMALS_MAX. */
size_t float_write_fixed(char text[FLOAT_TEXT_MAX], long double number, unsigned decimals);

#endif
