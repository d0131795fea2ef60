#include "bench/trace/fields.h"

#include <math.h>
#include <string.h>
#include <strings.h>

/* ---- a line into fields ---- */

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* Skips the separator before the next field. Returns NULL at the end of the line. */
static char *next_field(char *at, const char *end, char separator)
{
    if (separator == ' ')
        while (at < end && is_blank(*at))
            at++;
    else if (at < end)
        return at + 1;
    return at < end ? at : NULL;
}

/* Reads a field in quotes. `at` is behind the first quote. Returns NULL if the closing quote is not at the
 * end of a field. Then the quotes are part of the text. */
static char *take_quoted(char *at, const char *end, char separator, struct field *field)
{
    char *to = at, *from = at;

    for (; from < end; from++) {
        if (*from == '"' && from + 1 < end && from[1] == '"')
            from++;
        else if (*from == '"')
            break;
    }
    if (from == end)
        return NULL;
    for (const char *after = from + 1; after < end && *after != separator; after++)
        if (!is_blank(*after))
            return NULL;
        else if (separator == ' ')
            break;
    end = from;
    for (from = at; from < end; from++) {
        from += *from == '"';
        *to++ = *from;
    }
    *field = (struct field){at, (size_t)(to - at)};
    at = from + 1;
    return at;
}

unsigned fields_split(char *line, size_t len, char separator, struct field *fields, unsigned most)
{
    char *end = line + len, *at = line;
    unsigned n = 0;

    while (separator == ' ' && at < end && is_blank(*at))
        at++;
    if (separator == ' ' && at == end)
        return 0;
    while (at != NULL && n < most) {
        char *stop, *quoted;

        while (at < end && is_blank(*at) && *at != separator)
            at++;
        if (at < end && *at == '"' && (quoted = take_quoted(at + 1, end, separator, &fields[n])) != NULL) {
            while (quoted < end && is_blank(*quoted) && *quoted != separator)
                quoted++;
            at = next_field(quoted, end, separator);
            n++;
            continue;
        }
        if (separator == ' ')
            for (stop = at; stop < end && *stop != ' ' && *stop != '\t';)
                stop++;
        else if ((stop = memchr(at, separator, (size_t)(end - at))) == NULL)
            stop = end;
        fields[n] = (struct field){at, (size_t)(stop - at)};
        while (fields[n].len > 0 && is_blank(at[fields[n].len - 1]))
            fields[n].len--;
        n++;
        at = next_field(stop, end, separator);
    }
    return n;
}

/* Finds the quote that ends a field. `at` is behind the first quote. Returns `end` if there is none. */
static const char *closing_quote(const char *at, const char *end)
{
    while ((at = memchr(at, '"', (size_t)(end - at))) != NULL) {
        if (at + 1 == end || at[1] != '"')
            return at;
        at += 2;
    }
    return end;
}

/* Returns the opening quote of a field that does not end before `end`, or NULL if all fields end. */
static const char *open_quote(const char *at, const char *end, char separator)
{
    while (at != NULL) {
        while (at < end && is_blank(*at) && *at != separator)
            at++;
        if (at < end && *at == '"') {
            const char *close = closing_quote(at + 1, end);

            if (close == end)
                return at;
            at = close;
        }
        at = memchr(at, separator, (size_t)(end - at));
        if (at != NULL)
            at++;
    }
    return NULL;
}

size_t fields_row_length(const char *row, size_t len, size_t room, char separator)
{
    const char *all = row + room, *end = row + len, *from = row, *open, *close;

    while ((open = open_quote(from, end, separator)) != NULL) {
        close = closing_quote(open + 1, all);
        for (from = close + (close < all); from < all && is_blank(*from) && *from != separator;)
            from++;
        if (close == all || (from < all && *from != separator && strchr("\r\n", *from) == NULL))
            return len;
        end = memchr(from, '\n', (size_t)(all - from));
        end = end != NULL ? end : all;
    }
    return (size_t)(end - row);
}

/* Returns the length of a blank at `at`, or 0 if there is none. No-break spaces count as blanks, because they
 * can separate thousands. */
static size_t blank_length(const char *at, size_t left)
{
    if (left >= 1 && is_blank(*at))
        return 1;
    if (left >= 2 && memcmp(at, "\xc2\xa0", 2) == 0)
        return 2;
    return left >= 3 && (memcmp(at, "\xe2\x80\xaf", 3) == 0 || memcmp(at, "\xe2\x80\x89", 3) == 0) ? 3 : 0;
}

struct field field_trim(struct field f)
{
    size_t blank;

    while ((blank = blank_length(f.at, f.len)) > 0)
        f = (struct field){f.at + blank, f.len - blank};
    for (size_t size = 1; size <= 3 && size <= f.len; size++)
        if (blank_length(f.at + f.len - size, size) == size) {
            f.len -= size;
            size = 0;
        }
    return f;
}

bool field_is(struct field f, const char *word)
{
    return strlen(word) == f.len && strncasecmp(f.at, word, f.len) == 0;
}

/* ---- numbers ---- */

enum { DIGITS_MAX = 19, TEXT_MAX = 64 };

/* The digits of a number, and how many of them are before the decimal point. */
struct digits {
    char digit[TEXT_MAX];
    int count, whole;
};

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Reads an exponent like "e+05" at the end. */
static bool take_exponent(struct field f, int *exponent)
{
    bool negative;
    size_t i = 1;

    *exponent = 0;
    if (f.len < 2 || (f.at[0] != 'e' && f.at[0] != 'E'))
        return f.len == 0;
    negative = f.at[i] == '-';
    i += f.at[i] == '+' || f.at[i] == '-';
    if (i == f.len || f.len - i > 2)
        return false;
    for (; i < f.len; i++) {
        if (!is_digit(f.at[i]))
            return false;
        *exponent = *exponent * 10 + (f.at[i] - '0');
    }
    *exponent = negative ? -*exponent : *exponent;
    return true;
}

/* Decides what the points, commas, apostrophes and blanks between the digits mean. If three digits follow
 * each of them, they separate thousands. A single point, or the last of two different marks, begins the
 * decimals. */
static enum number take_marks(const char *marks, const int *places, int count, struct digits *d)
{
    char last = count > 0 ? marks[count - 1] : '\0';
    bool same = true, decimals;

    for (int i = 0; i < count; i++)
        same &= marks[i] == last;
    decimals = (last == '.' || last == ',') && (count == 1 || !same);
    for (int i = 0; i < count - decimals; i++) {
        int next = i + 1 < count ? places[i + 1] : d->count;

        if (marks[i] != marks[0] || next - places[i] != 3 || places[0] > 3 || places[0] == 0)
            return NUMBER_NONE;
    }
    d->whole = decimals ? places[count - 1] : d->count;
    if (count != 1 || last != ',' || d->count - d->whole != 3 || d->whole > 3 || d->digit[0] == '0')
        return NUMBER_WHOLE;
    d->whole = d->count;
    return NUMBER_EITHER;
}

/* Reads the digits and the marks between them. *rest is the text behind them. */
static enum number take_digits(struct field f, struct digits *d, struct field *rest)
{
    char marks[TEXT_MAX];
    int places[TEXT_MAX], count = 0;
    size_t i = f.len > 0 && f.at[0] == '+', blank = 0;

    for (; i<f.len; i += blank> 0 ? blank : 1) {
        blank = blank_length(f.at + i, f.len - i);
        if (is_digit(f.at[i])) {
            d->digit[d->count++] = f.at[i];
        } else if (blank > 0 || f.at[i] == '.' || f.at[i] == ',' || f.at[i] == '\'') {
            marks[count] = blank > 0 ? ' ' : f.at[i];
            places[count++] = d->count;
        } else {
            break;
        }
    }
    *rest = (struct field){f.at + i, f.len - i};
    return d->count > 0 ? take_marks(marks, places, count, d) : NUMBER_NONE;
}

static enum number number_with_marks(struct field f, uint64_t *value)
{
    struct digits d = {.count = 0};
    struct field rest;
    enum number kind;
    int exponent;

    f = field_trim(f);
    if (f.len == 0 || f.len >= TEXT_MAX)
        return NUMBER_NONE;
    kind = take_digits(f, &d, &rest);
    if (kind == NUMBER_NONE || !take_exponent(rest, &exponent))
        return NUMBER_NONE;
    d.whole += exponent;
    *value = 0;
    for (int i = 0, used = 0; i < d.whole; i++) {
        int digit = i < d.count ? d.digit[i] - '0' : 0;

        used += used > 0 || digit > 0;
        if (used > DIGITS_MAX)
            return NUMBER_NONE;
        *value = *value * 10 + (uint64_t)digit;
    }
    if (exponent == 0 && d.count - d.whole == 3 && d.whole <= 3 && d.digit[0] != '0')
        return NUMBER_DECIMALS; /* 1.000 */
    for (int i = d.whole > 0 ? d.whole : 0; i < d.count; i++)
        if (d.digit[i] != '0')
            return NUMBER_DECIMALS;
    return kind;
}

enum number field_number(struct field f, uint64_t *value)
{
    uint64_t v = 0;

    if (f.len == 0)
        return NUMBER_NONE;
    if (f.len > DIGITS_MAX)
        return number_with_marks(f, value);
    for (size_t i = 0; i < f.len; i++) {
        unsigned digit = (unsigned char)f.at[i] - (unsigned)'0';

        if (digit > 9)
            return number_with_marks(f, value);
        v = v * 10 + digit;
    }
    *value = v;
    return NUMBER_WHOLE;
}

enum number field_real(struct field f, double *value)
{
    struct digits d = {.count = 0};
    struct field rest;
    uint64_t whole = 0;
    enum number kind = field_number(f, &whole);
    int exponent;

    *value = (double)whole;
    if (kind != NUMBER_DECIMALS)
        return kind;
    take_digits(field_trim(f), &d, &rest);
    take_exponent(rest, &exponent);
    *value = 0;
    for (int i = 0; i < d.count; i++)
        *value = *value * 10 + (d.digit[i] - '0');
    *value /= pow(10, d.count - d.whole - exponent);
    return kind;
}

/* ---- dates ---- */

/* Reads this number of digits from the beginning of the field, and cuts them off. */
static bool take(struct field *f, unsigned digits, int *value)
{
    *value = 0;
    if (f->len < digits)
        return false;
    for (unsigned i = 0; i < digits; i++) {
        if (!is_digit(f->at[i]))
            return false;
        *value = *value * 10 + (f->at[i] - '0');
    }
    *f = (struct field){f->at + digits, f->len - digits};
    return true;
}

static bool take_char(struct field *f, const char *any)
{
    if (f->len == 0 || f->at[0] == '\0' || strchr(any, f->at[0]) == NULL)
        return false;
    *f = (struct field){f->at + 1, f->len - 1};
    return true;
}

/* Returns the days since 1 January 1970 in the Gregorian calendar. The calculation lets years begin in March,
 * so that a leap day is the last day of a year. */
static int64_t days_since_1970(int year, int month, int day)
{
    int y = month > 2 ? year : year - 1, m = month > 2 ? month - 3 : month + 9;

    return (int64_t)y * 365 + y / 4 - y / 100 + y / 400 + (153 * m + 2) / 5 + day - 1 - 719468;
}

/* Reads a number with one or two digits. */
static bool take_short(struct field *f, int *value)
{
    return take(f, 2, value) || take(f, 1, value);
}

/* Reads " AM" or " PM" behind an hour from 1 to 12. */
static bool take_half(struct field *f, int *hour)
{
    struct field half = *f;
    bool is_afternoon;

    take_char(&half, " ");
    if (half.len < 2 || (half.at[1] | 0x20) != 'm' ||
        ((half.at[0] | 0x20) != 'a' && (half.at[0] | 0x20) != 'p'))
        return true;
    is_afternoon = (half.at[0] | 0x20) == 'p';
    *f = (struct field){half.at + 2, half.len - 2};
    if (*hour < 1 || *hour > 12)
        return false;
    *hour = *hour % 12 + (is_afternoon ? 12 : 0);
    return true;
}

/* Reads "12:30:59.123", "9:30 PM" or "12:30". An empty field means midnight. */
static bool take_clock(struct field *f, int64_t *seconds)
{
    int hour, minute, second = 0;

    if (f->len == 0)
        return true;
    take_char(f, ",");
    if (!take_char(f, "Tt :\t") || !take_short(f, &hour) || !take_char(f, ":") || !take(f, 2, &minute))
        return false;
    if (take_char(f, ":") && !take(f, 2, &second))
        return false;
    if (take_char(f, ".,"))
        while (f->len > 0 && is_digit(f->at[0]))
            *f = (struct field){f->at + 1, f->len - 1};
    if (!take_half(f, &hour))
        return false;
    *seconds += hour * 3600 + minute * 60 + second;
    return hour < 24 && minute < 60 && second <= 60;
}

/* Reads "Z", "UTC", "+01:00", "-0800", or nothing. */
static bool take_zone(struct field f, int64_t *seconds)
{
    int hours, minutes = 0;
    int64_t sign;

    f = field_trim(f);
    if (f.len == 0 || field_is(f, "z") || field_is(f, "utc") || field_is(f, "gmt"))
        return true;
    sign = f.at[0] == '-' ? 1 : -1;
    if (!take_char(&f, "+-") || !take(&f, 2, &hours))
        return false;
    take_char(&f, ":");
    if (f.len > 0 && !take(&f, 2, &minutes))
        return false;
    *seconds += sign * (hours * 3600 + minutes * 60);
    return f.len == 0;
}

/* Returns true for dates like 1/2/2024 or 01.02.24, in which the order is unclear. */
static bool has_no_order(struct field f)
{
    int numbers[3] = {0}, n = 0;

    for (size_t i = 0; i < f.len && f.at[i] != ' '; i++) {
        if (is_digit(f.at[i]) && numbers[n] < 10000)
            numbers[n] = numbers[n] * 10 + (f.at[i] - '0');
        else if ((f.at[i] != '/' && f.at[i] != '.' && f.at[i] != '-') || ++n > 2)
            return false;
    }
    return n == 2 && numbers[0] > 0 && numbers[0] <= 31 && numbers[1] > 0 && numbers[1] <= 31;
}

/* Reads "31.1.2024", "31.1.24" or "1/31/2024": two short numbers and a year. Without points, a short year
 * could also be the day. */
static bool take_short_date(struct field *f, int *first, int *second, int *year)
{
    char mark[2] = "";

    if (!take_short(f, first) || f->len == 0 || strchr("./-", f->at[0]) == NULL)
        return false;
    mark[0] = f->at[0];
    if (!take_char(f, mark) || !take_short(f, second) || !take_char(f, mark))
        return false;
    if (!take(f, 4, year)) {
        if (mark[0] != '.' || !take(f, 2, year))
            return false;
        *year += 2000;
    }
    return f->len == 0 || !is_digit(f->at[0]);
}

/* Reads "14 Nov 2023", "14-Nov-2023" or "14/Nov/2023", which is the form in the logs of web servers. */
static bool take_named_date(struct field *f, int *day, int *month, int *year)
{
    static const char names[] = "janfebmaraprmayjunjulaugsepoctnovdec";
    struct field date = *f;

    if (!take_short(&date, day) || !take_char(&date, " -/") || date.len < 3)
        return false;
    for (*month = 1; *month <= 12 && strncasecmp(date.at, names + 3 * (*month - 1), 3) != 0;)
        ++*month;
    date = (struct field){date.at + 3, date.len - 3};
    if (*month > 12 || !take_char(&date, " -/") || !take(&date, 4, year))
        return false;
    *f = date;
    return true;
}

enum date_order field_date_order(struct field f)
{
    bool has_points = memchr(f.at, '.', f.len < 3 ? f.len : 3) != NULL;
    int first, second, year;

    if (!take_short_date(&f, &first, &second, &year) || (first > 12 && second > 12))
        return ORDER_UNKNOWN;
    if (first > 12 || second > 12)
        return first > 12 ? DAY_FIRST : MONTH_FIRST;
    return has_points ? DAY_FIRST : ORDER_UNKNOWN;
}

/* Reads "2024-01-31". */
static bool take_iso_date(struct field *f, int *day, int *month, int *year)
{
    struct field date = *f;

    if (!take(&date, 4, year) || !take_char(&date, "-/.") || !take(&date, 2, month) ||
        !take_char(&date, "-/.") || !take(&date, 2, day))
        return false;
    *f = date;
    return true;
}

static enum date take_date(struct field *f, enum date_order order, int *day, int *month, int *year)
{
    enum date_order only = field_date_order(*f);
    struct field rest = *f;
    int first, second;

    if (take_iso_date(f, day, month, year) || take_named_date(f, day, month, year))
        return DATE_OK;
    if (!take_short_date(&rest, &first, &second, year))
        return has_no_order(*f) ? DATE_ORDER
                                : DATE_NONE; /* with a year of two digits, the order is unclear */
    *f = rest;
    order = only != ORDER_UNKNOWN ? only : order;
    *day = order == MONTH_FIRST ? second : first;
    *month = order == MONTH_FIRST ? first : second;
    return order == ORDER_UNKNOWN && first != second ? DATE_ORDER : DATE_OK;
}

enum date field_date(struct field f, enum date_order order, int64_t *seconds)
{
    int year, month, day;
    enum date date;

    if (f.len < 6 || !is_digit(f.at[0]))
        return DATE_NONE;
    if ((date = take_date(&f, order, &day, &month, &year)) != DATE_OK)
        return date;
    if (year < 1970 || month < 1 || month > 12 || day < 1 || day > 31)
        return DATE_NONE;
    *seconds = days_since_1970(year, month, day) * 86400;
    return take_clock(&f, seconds) && take_zone(f, seconds) && *seconds >= 0 ? DATE_OK : DATE_NONE;
}
