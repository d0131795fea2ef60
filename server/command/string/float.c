/* float.c - INCRBYFLOAT, and the functions that read and write numbers with a fraction. */
#include "server/command/string/float.h"

#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/value.h"
#include "server/origin/old_values.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

bool float_read(struct slice text, long double *number)
{
    char copy[FLOAT_TEXT_MAX], *end;

    if (text.len == 0 || text.len >= sizeof copy)
        return false;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    if (isspace((unsigned char)copy[0]))
        return false;
    errno = 0;
    *number = strtold(copy, &end);
    if (end != copy + text.len || isnan(*number))
        return false;
    /* "inf" is valid. A number that is too large for a long double, or so small that it becomes 0, is not. */
    return errno != ERANGE || (!isinf(*number) && fpclassify(*number) != FP_ZERO);
}

size_t float_write_fixed(char text[FLOAT_TEXT_MAX], long double number, unsigned decimals)
{
    double near = (double)number;
    uint64_t ten = 1;
    int exponent;

    /* For a double of ordinary size, exact integers are several times as fast as printf(). */
    if (near != number || fabs(near) >= 0x1p52 || fabs(near) < 0x1p-70)
        return (size_t)snprintf(text, FLOAT_TEXT_MAX, "%.*Lf", (int)decimals, number);
    for (unsigned i = 0; i < decimals; i++)
        ten *= 10;
    uint64_t mantissa = (uint64_t)(frexp(fabs(near), &exponent) * 0x1p53), whole = (uint64_t)fabs(near);
    int shift = 53 - exponent;
    unsigned __int128 one = (unsigned __int128)1 << shift, scaled = (mantissa & (one - 1)) * ten;
    unsigned __int128 rest = scaled & (one - 1);
    uint64_t fraction = (uint64_t)(scaled >> shift);
    size_t len = near < 0;

    fraction += rest > one / 2 || (rest == one / 2 && fraction % 2 == 1);
    text[0] = '-';
    len += u64_to_text((uint8_t *)text + len, whole + fraction / ten);
    u64_to_text((uint8_t *)text + len, ten + fraction % ten); /* the point replaces its leading 1 */
    text[len] = '.';
    return len + 1 + decimals;
}

size_t float_write(char text[FLOAT_TEXT_MAX], long double number)
{
    size_t len = float_write_fixed(text, number, FLOAT_DECIMALS_MAX);

    while (text[len - 1] == '0') /* the loop ends at the point at the latest */
        len--;
    if (text[len - 1] == '.')
        len--;
    if (len == 2 && text[0] == '-' && text[1] == '0') {
        text[0] = '0';
        len = 1;
    }
    return len;
}

/* Adds `word` to the value, and writes the sum into `text`. Returns its length, or 0 if it has replied with
 * an error. */
static size_t add(struct exec *x, const struct store_edit *edit, struct slice word, char text[FLOAT_TEXT_MAX])
{
    long double number = 0, amount;

    if ((edit_shows(edit) && !float_read(store_edit_value(edit), &number)) || !float_read(word, &amount)) {
        reply_error(x, "ERR value is not a valid float");
        return 0;
    }
    number += amount;
    if (isnan(number) || isinf(number)) {
        reply_error(x, "ERR increment would produce NaN or Infinity");
        return 0;
    }
    return float_write(text, number);
}

void cmd_incrbyfloat(struct exec *x, struct request *rq)
{
    char text[FLOAT_TEXT_MAX];
    enum store_status status;
    struct store_edit edit;
    struct slice sum;

    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit) || refuse_typed(x, &edit))
        return;
    sum = (struct slice){(uint8_t *)text, add(x, &edit, rq->argv[2], text)};
    if (sum.len == 0) {
        store_edit_end(&edit);
        return;
    }
    status = fill_may_count(x, &edit) ? store_edit_replace(&edit, sum, ITEM_LIVE) : STORE_OK;
    store_edit_end(&edit);
    if (status == STORE_OK)
        reply_bulk(x, sum);
    else
        reply_store_refused(x, status);
}
