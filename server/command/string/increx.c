/* increx.c - INCREX: a counter with limits and an expiry time, for example for rate limits or stocks.
 *
 * If the result would exceed a limit, neither the value nor the expiry time changes. With SATURATE, the
 * counter stops at the limit. The second number of the reply is the amount that was really added, so the
 * client need not compare the old and the new value. */
#include <float.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

#include "server/command/fills/fills.h"
#include "server/command/handlers.h"
#include "server/command/string/float.h"
#include "server/command/string/value_options.h"
#include "server/origin/old_values.h"

struct limits {
    struct slice low, high; /* if `data` is NULL, the client gave no limit */
    int64_t low_integer, high_integer;
    long double low_float, high_float;
};

struct increase {
    struct slice amount; /* if `data` is NULL, the amount is 1 */
    bool by_float, saturates, only_new_time;
    int64_t integer;
    long double number;
    struct limits limits;
    struct ttl_choice ttl;
    instant expires;
};

/* ---- parsing the request ---- */

static bool read_amount_option(const struct request *rq, uint32_t i, struct increase *inc)
{
    bool by_float = slice_is(rq->argv[i], "byfloat");

    if (!by_float && !slice_is(rq->argv[i], "byint"))
        return false;
    if (inc->amount.data != NULL)
        return false;
    inc->by_float = by_float;
    inc->amount = rq->argv[i + 1];
    return true;
}

/* Reads an option. Returns how many arguments it has, or 0 if the word is no option or contradicts an earlier
 * one. */
static uint32_t read_option(const struct request *rq, uint32_t i, struct increase *inc)
{
    struct slice word = rq->argv[i];
    bool has_more = i + 1 < rq->argc;

    if (slice_is(word, "saturate")) {
        inc->saturates = true;
        return 1;
    }
    if (slice_is(word, "enx")) {
        inc->only_new_time = true;
        return 1;
    }
    if (has_more && slice_is(word, "lbound")) {
        inc->limits.low = rq->argv[i + 1];
        return 2;
    }
    if (has_more && slice_is(word, "ubound")) {
        inc->limits.high = rq->argv[i + 1];
        return 2;
    }
    if (has_more && read_amount_option(rq, i, inc))
        return 2;
    return read_ttl_option(rq, i, TTL_MAY_PERSIST, &inc->ttl);
}

static bool read_integer(struct exec *x, const char *what, struct slice word, int64_t otherwise,
                         int64_t *number)
{
    *number = otherwise;
    return word.data == NULL || slice_to_i64(word, number) ||
           reply_error(x, "ERR %s is not an integer or out of range", what);
}

static bool read_float(struct exec *x, const char *what, struct slice word, long double otherwise,
                       long double *number)
{
    *number = otherwise;
    return word.data == NULL || float_read(word, number) ||
           reply_error(x, "ERR %s is not a valid float", what);
}

static bool read_numbers(struct exec *x, struct increase *inc)
{
    struct limits *l = &inc->limits;
    bool crossed;

    if (inc->by_float) {
        if (!read_float(x, "Increment", inc->amount, 1, &inc->number) ||
            !read_float(x, "LBOUND", l->low, -LDBL_MAX, &l->low_float) ||
            !read_float(x, "UBOUND", l->high, LDBL_MAX, &l->high_float))
            return false;
        crossed = l->low_float > l->high_float;
    } else {
        if (!read_integer(x, "Increment", inc->amount, 1, &inc->integer) ||
            !read_integer(x, "LBOUND", l->low, INT64_MIN, &l->low_integer) ||
            !read_integer(x, "UBOUND", l->high, INT64_MAX, &l->high_integer))
            return false;
        crossed = l->low_integer > l->high_integer;
    }
    if (crossed)
        reply_error(x, "ERR LBOUND can't be greater than UBOUND");
    return !crossed;
}

static bool read_increase(struct exec *x, const struct request *rq, struct increase *inc)
{
    *inc = (struct increase){0};
    for (uint32_t i = 2, words; i < rq->argc; i += words) {
        if ((words = read_option(rq, i, inc)) == 0)
            return reply_syntax_error(x);
    }
    if (inc->only_new_time && !names_moment(inc->ttl)) {
        if (inc->ttl.option == TTL_PERSIST)
            reply_syntax_error(x);
        else
            reply_error(x, "ERR ENX flag requires an expiration");
        return false;
    }
    return read_numbers(x, inc) && read_ttl_moment(x, "increx", inc->ttl, &inc->expires);
}

/* ---- adding ---- */

struct sum {
    char value[FLOAT_TEXT_MAX], added[FLOAT_TEXT_MAX]; /* the texts for the store and for the reply */
    size_t value_len, added_len;
    bool stays; /* the value must not change */
};

/* Returns NULL, or an error text. */
static const char *add_integer(const struct increase *inc, struct slice old, struct sum *sum)
{
    int64_t before = 0, after, added;
    bool over, outside;

    if (old.data != NULL && !slice_to_i64(old, &before))
        return "ERR value is not an integer or out of range";
    over = ckd_add(&after, before, inc->integer);
    if (over) /* the sum has left the range of numbers in the direction of the increment */
        after = inc->integer > 0 ? INT64_MAX : INT64_MIN;
    outside = over || after < inc->limits.low_integer || after > inc->limits.high_integer;
    if (after < inc->limits.low_integer)
        after = inc->limits.low_integer;
    if (after > inc->limits.high_integer)
        after = inc->limits.high_integer;
    sum->stays = outside && !inc->saturates;
    if (sum->stays)
        after = before;
    if (ckd_sub(&added, after, before))
        return "ERR applied increment would overflow";
    sum->value_len = i64_to_text((uint8_t *)sum->value, after);
    sum->added_len = i64_to_text((uint8_t *)sum->added, added);
    return NULL;
}

static const char *add_float(const struct increase *inc, struct slice old, struct sum *sum)
{
    long double before = 0, after;
    bool outside;

    if (old.data != NULL && !float_read(old, &before))
        return "ERR value is not a valid float";
    after = before + inc->number;
    if (isnan(after))
        return "ERR increment would produce NaN or Infinity";
    outside = isinf(after) || after < inc->limits.low_float || after > inc->limits.high_float;
    after = fminl(fmaxl(after, inc->limits.low_float), inc->limits.high_float);
    sum->stays = outside && !inc->saturates;
    if (sum->stays)
        after = before;
    if (isinf(after) || isinf(after - before))
        return "ERR increment would produce NaN or Infinity";
    sum->value_len = float_write(sum->value, after);
    sum->added_len = float_write(sum->added, after - before);
    return NULL;
}

static enum store_status store(struct store_edit *edit, const struct increase *inc, struct slice value)
{
    struct store_value item = {.head = value};
    bool has_time = false;

    if (edit_shows(edit)) {
        item.flags = edit->flags;
        item.expires = edit->expires;
        item.key_binary = edit->key_binary;
        has_time = edit->expires.ms != 0;
    }
    if (inc->ttl.option != TTL_UNSAID && !(inc->only_new_time && has_time)) {
        item.expires = inc->expires;
        item.sets_expiry = true;
    }
    return store_edit_put(edit, &item);
}

static void reply_number(struct exec *x, bool is_float, const char *text, size_t len)
{
    char line[FLOAT_TEXT_MAX + 1];

    if (is_float && x->session->resp == 2) {
        reply_bulk(x, (struct slice){(const uint8_t *)text, len});
        return;
    }
    snprintf(line, sizeof line, "%c%.*s", is_float ? ',' : ':', (int)len, text);
    reply_line(x, line);
}

void cmd_increx(struct exec *x, struct request *rq)
{
    enum store_status status = STORE_OK;
    struct store_edit edit;
    struct increase inc;
    struct slice old;
    struct sum sum;
    const char *wrong;

    if (!read_increase(x, rq, &inc))
        return;
    exec_edit(x, rq, 1, &edit);
    if (old_value_is_gone(x, &edit) || refuse_typed(x, &edit))
        return;
    old = edit_shows(&edit) ? store_edit_value(&edit) : (struct slice){NULL, 0};
    wrong = inc.by_float ? add_float(&inc, old, &sum) : add_integer(&inc, old, &sum);
    if (wrong == NULL && !sum.stays && fill_may_count(x, &edit))
        status = store(&edit, &inc, (struct slice){(uint8_t *)sum.value, sum.value_len});
    store_edit_end(&edit);
    if (wrong != NULL) {
        reply_error(x, "%s", wrong);
    } else if (status != STORE_OK) {
        reply_store_refused(x, status);
    } else {
        reply_array(x, 2);
        reply_number(x, inc.by_float, sum.value, sum.value_len);
        reply_number(x, inc.by_float, sum.added, sum.added_len);
    }
}
