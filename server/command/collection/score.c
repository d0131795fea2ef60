#include "server/command/collection/score.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { WORD_MAX = 512 }; /* longer than any double needs */

/* Copies the word into a C string. Returns false if it is too long for a number. */
static bool copy_word(char copy[WORD_MAX], struct slice word)
{
    if (word.len >= WORD_MAX)
        return false;
    if (word.len > 0)
        memcpy(copy, word.data, word.len);
    copy[word.len] = '\0';
    return true;
}

bool score_read(struct slice word, double *score)
{
    char copy[WORD_MAX], *end;
    int64_t integer;

    if (slice_to_i64(word, &integer)) {
        *score = (double)integer;
        return true;
    }
    if (word.len == 0 || !copy_word(copy, word) || isspace((unsigned char)copy[0]))
        return false;
    errno = 0;
    *score = strtod(copy, &end);
    if (end != copy + word.len || isnan(*score))
        return false;
    return errno != ERANGE || (!isinf(*score) && fpclassify(*score) != FP_ZERO);
}

/* Like redis, this is less strict than score_read(): blanks before the number are allowed, and an empty word
 * means 0. */
bool score_read_bound(struct slice word, double *score, bool *without)
{
    char copy[WORD_MAX], *end;
    int64_t integer;

    *without = word.len > 0 && word.data[0] == '(';
    if (*without)
        word = (struct slice){word.data + 1, word.len - 1};
    if (slice_to_i64(word, &integer)) {
        *score = (double)integer;
        return true;
    }
    if (!copy_word(copy, word))
        return false;
    *score = strtod(copy, &end);
    return *end == '\0' && !isnan(*score);
}

/* Does the same as digits_of() with exact integers, for a number that is not whole. It appends digits until
 * the text, or the text with its last digit increased, is nearer to this double than to its neighbours.
 * Returns 0 if the number is too small or too large for that. */
static int digits_of_fraction(double number, char digits[20], int *power)
{
    enum { POINT = 124 }; /* bits of a fraction. Ten times a fraction must fit into 128 bits */
    const unsigned __int128 one = (unsigned __int128)1 << POINT;
    int exponent, count = 0;
    double mantissa = frexp(number, &exponent);
    int shift = POINT - DBL_MANT_DIG + exponent;

    /* The lower neighbour of a power of two is nearer than the upper one. */
    if (shift < 1 || shift >= POINT || mantissa == 0.5)
        return 0;
    unsigned __int128 rest = ((unsigned __int128)(uint64_t)(mantissa * 0x1p53) << shift) % one;
    unsigned __int128 slack = (unsigned __int128)1 << (shift - 1); /* half of the distance to a neighbour */

    if (number >= 1)
        count = (int)u64_to_text((uint8_t *)digits, (uint64_t)number);
    *power = count - 1;
    for (bool is_last = false; !is_last;) {
        unsigned digit = (unsigned)(rest * 10 / one);

        rest = rest * 10 % one;
        slack *= 10;
        is_last = rest < slack || one - rest < slack;
        if (is_last)
            digit += rest > one / 2 || (rest == one / 2 && digit % 2 == 1);
        if (count == 0 && digit == 0)
            --*power;
        else
            digits[count++] = (char)('0' + digit);
    }
    return count;
}

/* Finds the fewest digits that identify the double. Returns their number, and sets *power to the power of ten
 * of the first digit. */
static int digits_of(double number, char digits[20], int *power)
{
    char text[SCORE_TEXT_MAX];
    int count = digits_of_fraction(number, digits, power);

    if (count > 0)
        return count;
    count = number < DBL_MIN ? 1 : DBL_DIG; /* if fewer digits are enough, the others are zeros at the end */
    while (snprintf(text, sizeof text, "%.*e", count - 1, number), strtod(text, NULL) != number)
        count++;
    digits[0] = text[0];
    if (count > 1)
        memcpy(digits + 1, text + 2, (size_t)count - 1);
    *power = atoi(strchr(text, 'e') + 1);
    while (count > 1 && digits[count - 1] == '0')
        count--;
    return count;
}

/* Writes very small numbers, and numbers with many zeros at the end, with an exponent. */
static size_t write_fraction(char *text, double number)
{
    char digits[20];
    /* number of digits after the point */
    int power, count = digits_of(number, digits, &power), after = count - 1 - power;

    if (after <= 0 && abs(power) < count + 7)
        return (size_t)sprintf(text, "%.*s%.*s", count, digits, -after, "00000000");
    if (after > 0 && (after < 7 || abs(power) < 4)) {
        size_t zeros = power < 0 ? (size_t)-power : 0, whole = power < 0 ? 1 : (size_t)power + 1;
        /* the digits follow after these zeros, so that there is a digit before the point */
        char all[32] = "00000000";

        memcpy(all + zeros, digits, (size_t)count);
        memcpy(text, all, whole);
        text[whole] = '.';
        memcpy(text + whole + 1, all + whole, zeros + (size_t)count - whole);
        return zeros + (size_t)count + 1;
    }
    return (size_t)sprintf(text, "%c%s%.*se%+d", digits[0], count > 1 ? "." : "", count - 1, digits + 1,
                           power);
}

size_t score_write(char text[SCORE_TEXT_MAX], double score)
{
    const double integers = (double)(INT64_MAX / 2);
    size_t sign = signbit(score) != 0;

    if (isinf(score) || score == 0)
        return (size_t)snprintf(text, SCORE_TEXT_MAX, "%s%s", sign ? "-" : "", score == 0 ? "0" : "inf");
    if (fabs(score) <= integers && score == (double)(int64_t)score)
        return i64_to_text((uint8_t *)text, (int64_t)score);
    text[0] = '-';
    return sign + write_fraction(text + sign, fabs(score));
}

void reply_score(struct exec *x, double score)
{
    char text[SCORE_TEXT_MAX + 3] = ",";
    size_t len = score_write(text + 1, score);

    if (x->session->resp < 3) {
        reply_bulk(x, (struct slice){(uint8_t *)text + 1, len});
        return;
    }
    memcpy(text + 1 + len, "\r\n", 2);
    reply_raw(x, text, len + 3);
}
