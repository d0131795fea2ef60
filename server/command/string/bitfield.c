/* bitfield.c - BITFIELD and BITFIELD_RO: read and write numbers of any width at any bit of a value.
 *
 * (1) All operations are parsed and checked before the first one is executed.
 * (2) They are executed in order, and each one sees the results of those before it. Other clients see either
 *     all changes or none.
 * (3) Before the first write, the value grows to the size that all writes need. It grows even if all writes
 *     then FAIL, because redis does the same. */
#include "server/command/string/bitmap.h"

#include <stdlib.h>

#include "server/base/bits.h"
#include "server/command/fills/fills.h"
#include "server/command/handlers.h"

enum field_verb { FIELD_GET, FIELD_SET, FIELD_INCRBY };
enum field_overflow { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL };

struct field {
    enum field_verb verb;
    enum field_overflow overflow;
    bool is_signed;
    unsigned width; /* in bits */
    uint64_t at;    /* the number of its first bit */
    int64_t operand;
};

/* ---- parsing the request ---- */

/* The next argument to read, and the last value of OVERFLOW. */
struct field_reader {
    uint32_t next;
    enum field_overflow overflow;
};

enum field_read { FIELD_READ, FIELD_END, FIELD_WRONG /* the error was sent */ };

static bool read_type(struct exec *x, struct slice word, struct field *f)
{
    int64_t width;

    if (word.len > 0 && (word.data[0] == 'i' || word.data[0] == 'u')) {
        f->is_signed = word.data[0] == 'i';
        if (slice_to_i64((struct slice){word.data + 1, word.len - 1}, &width) && width >= 1 &&
            width <= (f->is_signed ? 64 : 63)) {
            f->width = (unsigned)width;
            return true;
        }
    }
    return reply_error(
        x, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but "
           "i64 is.");
}

static bool read_overflow(struct exec *x, struct slice word, enum field_overflow *overflow)
{
    if (slice_is(word, "wrap"))
        *overflow = OVERFLOW_WRAP;
    else if (slice_is(word, "sat"))
        *overflow = OVERFLOW_SAT;
    else if (slice_is(word, "fail"))
        *overflow = OVERFLOW_FAIL;
    else {
        return reply_error(x, "ERR Invalid OVERFLOW type specified");
    }
    return true;
}

static bool read_verb(struct exec *x, struct slice word, uint32_t words_left, struct field *f)
{
    if (slice_is(word, "get") && words_left >= 2)
        f->verb = FIELD_GET;
    else if (slice_is(word, "set") && words_left >= 3)
        f->verb = FIELD_SET;
    else if (slice_is(word, "incrby") && words_left >= 3)
        f->verb = FIELD_INCRBY;
    else {
        return reply_syntax_error(x);
    }
    return true;
}

static enum field_read read_field(struct exec *x, const struct request *rq, struct field_reader *r,
                                  struct field *f)
{
    const struct slice *words;

    while (r->next + 1 < rq->argc && slice_is(rq->argv[r->next], "overflow")) {
        if (!read_overflow(x, rq->argv[r->next + 1], &r->overflow))
            return FIELD_WRONG;
        r->next += 2;
    }
    if (r->next == rq->argc)
        return FIELD_END;
    words = rq->argv + r->next;
    f->overflow = r->overflow;
    if (!read_verb(x, words[0], rq->argc - r->next - 1, f) || !read_type(x, words[1], f) ||
        !read_bit_number(x, words[2], f->width, &f->at))
        return FIELD_WRONG;
    r->next += 3;
    if (f->verb == FIELD_GET)
        return FIELD_READ;
    if (!slice_to_i64(words[3], &f->operand)) {
        reply_not_integer(x);
        return FIELD_WRONG;
    }
    r->next++;
    return FIELD_READ;
}

static struct field_reader read_fields_from(uint32_t at)
{
    return (struct field_reader){.next = at, .overflow = OVERFLOW_WRAP};
}

/* A summary of all operations of a request. The operations are not stored, because there may be any number of
 * them, and parsing them a second time is cheap. */
struct fields {
    struct exec *x;
    const struct request *rq;
    size_t count;
    bool writes;
    size_t write_end;   /* the length in bytes that the value needs for all writes */
    size_t from, to;    /* the range of bytes that the operations use; `to` is the first byte after it */
    size_t reply_start; /* where the reply begins, so that it can be removed again */
};

static bool read_fields(struct exec *x, const struct request *rq, struct fields *all)
{
    struct field_reader r = read_fields_from(2);
    struct field f;

    *all = (struct fields){.x = x, .rq = rq, .from = SIZE_MAX, .reply_start = out_mark(x->out)};
    for (;;) {
        switch (read_field(x, rq, &r, &f)) {
        case FIELD_WRONG: return false;
        case FIELD_END: return true;
        case FIELD_READ: break;
        }
        size_t from = f.at / 8, to = (f.at + f.width + 7) / 8;
        all->count++;
        all->from = from < all->from ? from : all->from;
        all->to = to > all->to ? to : all->to;
        if (f.verb != FIELD_GET) {
            all->writes = true;
            all->write_end = to > all->write_end ? to : all->write_end;
        }
    }
}

/* ---- arithmetic ---- */

static int64_t number_of(const struct field *f, uint64_t bits)
{
    return f->is_signed ? bits_signed(bits, f->width) : (int64_t)bits;
}

/* Calculates the number that replaces `old`. Returns false if it does not fit into the field and the overflow
 * mode is FAIL. If the field is unsigned, the operand of SET is unsigned, too. So a negative operand is too
 * large, not too small. */
static bool new_number(const struct field *f, int64_t old, int64_t *number)
{
    __int128 most = f->is_signed ? INT64_MAX >> (64 - f->width) : (int64_t)(UINT64_MAX >> (64 - f->width));
    __int128 least = f->is_signed ? -most - 1 : 0;
    __int128 exact = f->operand;

    if (f->verb == FIELD_INCRBY)
        exact += old;
    else if (!f->is_signed)
        exact = (uint64_t)f->operand;
    if (exact >= least && exact <= most) {
        *number = (int64_t)exact;
        return true;
    }
    switch (f->overflow) {
    case OVERFLOW_WRAP: *number = number_of(f, (uint64_t)exact & (UINT64_MAX >> (64 - f->width))); break;
    case OVERFLOW_SAT: *number = (int64_t)(exact > most ? most : least); break;
    case OVERFLOW_FAIL: return false;
    }
    return true;
}

/* ---- reading only ---- */

static void get_fields(void *arg, struct slice value)
{
    struct fields *all = arg;
    struct field_reader r = read_fields_from(2);
    struct field f;

    out_rollback(all->x->out, all->reply_start);
    reply_array(all->x, all->count);
    while (read_field(all->x, all->rq, &r, &f) == FIELD_READ)
        reply_integer(all->x, number_of(&f, bits_load(value.data, value.len, f.at, f.width)));
}

/* ---- writing ---- */

/* The bytes that the operations change. For a small value, they are a copy of a part, which is written back
 * at the end. A large value is changed in place, because copying it would take too long. Other clients cannot
 * see the changes before the end (STORE_WRITES_TOGETHER). */
struct workplace {
    struct store_edit *edit;
    uint8_t *copy; /* NULL: the value itself is changed */
    size_t from, len;
    bool changed;
};

static uint64_t load(const struct workplace *w, const struct field *f)
{
    if (w->copy == NULL)
        return bits_load(store_edit_value(w->edit).data, store_edit_value(w->edit).len, f->at, f->width);
    return bits_load(w->copy, w->len, f->at - w->from * 8, f->width);
}

static enum store_status store(struct workplace *w, const struct field *f, int64_t number)
{
    uint8_t bytes[9] = {0};
    size_t at = f->at / 8, len = (f->at + f->width + 7) / 8 - at;

    w->changed = true;
    if (w->copy != NULL) {
        bits_store(w->copy, f->at - w->from * 8, f->width, (uint64_t)number);
        return STORE_OK;
    }
    memcpy(bytes, store_edit_value(w->edit).data + at, len);
    bits_store(bytes, f->at % 8, f->width, (uint64_t)number);
    return store_edit_write(w->edit, at, (struct slice){bytes, len});
}

static enum store_status do_field(struct exec *x, struct workplace *w, const struct field *f)
{
    int64_t old = number_of(f, load(w, f)), number = old;

    if (f->verb == FIELD_GET) {
        reply_integer(x, old);
        return STORE_OK;
    }
    if (!new_number(f, old, &number)) {
        reply_null(x);
        return STORE_OK;
    }
    reply_integer(x, f->verb == FIELD_SET ? old : number);
    return number == old ? STORE_OK : store(w, f, number);
}

static enum store_status do_fields(const struct fields *all, struct workplace *w)
{
    struct field_reader r = read_fields_from(2);
    enum store_status status = STORE_OK;
    struct field f;

    reply_array(all->x, all->count);
    while (status == STORE_OK && read_field(all->x, all->rq, &r, &f) == FIELD_READ)
        status = do_field(all->x, w, &f);
    return status;
}

static enum store_status edit_large(const struct fields *all, struct store_edit *edit)
{
    struct workplace w = {.edit = edit};
    enum store_status status = STORE_OK;

    /* Only this call or the first write can be refused. After it, no other client uses the memory of the
     * value. */
    if (!edit_shows(edit) || all->write_end > store_edit_value(edit).len)
        status = store_edit_write(edit, all->write_end, (struct slice){NULL, 0});
    return status == STORE_OK ? do_fields(all, &w) : status;
}

static enum store_status edit_small(const struct fields *all, struct store_edit *edit, bool stores)
{
    struct slice value = edit_value(edit);
    size_t len = all->write_end > value.len ? all->write_end : value.len;
    struct workplace w = {.edit = edit, .from = all->from};
    enum store_status status;
    uint8_t few[256];
    size_t there;

    /* the first write is inside the value, so all->from is inside, too */
    w.len = (all->to < len ? all->to : len) - all->from;
    w.copy = w.len <= sizeof few ? few : malloc(w.len);
    if (w.copy == NULL)
        return STORE_NO_SPACE;
    there = value.len > w.from ? value.len - w.from : 0;
    there = there < w.len ? there : w.len;
    if (there > 0)
        memcpy(w.copy, value.data + w.from, there);
    memset(w.copy + there, 0, w.len - there);
    status = do_fields(all, &w);
    if (status == STORE_OK && stores && (w.changed || len > value.len))
        status = store_edit_write(edit, w.from, (struct slice){w.copy, w.len});
    if (w.copy != few)
        free(w.copy);
    return status;
}

static void edit_fields(struct exec *x, const struct key *key, const struct fields *all)
{
    enum store_status status;
    struct store_edit edit;
    size_t len;
    bool stores;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    if (refuse_typed(x, &edit))
        return;
    len = edit_value(&edit).len;
    len = all->write_end > len ? all->write_end : len;
    stores = fill_may_count(x, &edit);
    status = stores && len > STORE_WRITES_TOGETHER ? edit_large(all, &edit) : edit_small(all, &edit, stores);
    store_edit_end(&edit);
    if (status != STORE_OK) {
        out_rollback(x->out, all->reply_start);
        reply_store_refused(x, status);
    }
}

static void answer_fields(struct exec *x, const struct key *key, struct fields *all)
{
    switch (value_visit(x, key, get_fields, all)) {
    case VALUE_MISSING: get_fields(all, (struct slice){NULL, 0}); return;
    case VALUE_FOUND:
    case VALUE_REFUSED:
    case VALUE_NO_MEMORY: return;
    }
}

static void bitfield(struct exec *x, struct request *rq, bool may_write)
{
    struct key key = exec_key(x, rq, 1);
    struct fields all;

    if (!read_fields(x, rq, &all))
        return;
    if (all.writes && !may_write)
        reply_error(x, "ERR BITFIELD_RO only supports the GET subcommand");
    else if (all.writes)
        edit_fields(x, &key, &all);
    else
        answer_fields(x, &key, &all);
}

void cmd_bitfield(struct exec *x, struct request *rq)
{
    bitfield(x, rq, true);
}

void cmd_bitfield_ro(struct exec *x, struct request *rq)
{
    bitfield(x, rq, false);
}
