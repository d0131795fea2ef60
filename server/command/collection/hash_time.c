/* hash_time.c - HEXPIRE, HTTL, HGETEX, HSETEX, HGETDEL and similar commands: fields of a hash that expire.
 *
 * If a client sets an expiry time in the past, the field is removed at once, like a key with EXPIRE. */
#include "server/command/arguments.h"
#include "server/command/collection/timed.h"
#include "server/command/fills/hash_fills.h"
#include "server/command/handlers.h"
#include "server/command/string/value_options.h"

/* ---- the list of fields ---- */

/* The position of "FIELDS n field ..." in the request. If `step` is 2, each field is followed by a value. */
struct fields {
    uint32_t first, count, step;
};

/* Reads the list of fields. `i` is the argument FIELDS. The caller checks the arguments after the last
 * field. */
static bool read_fields(struct exec *x, const struct request *rq, uint32_t i, struct fields *fields)
{
    int64_t count;

    if (fields->first != 0)
        return reply_err(x, "FIELDS keyword specified multiple times");
    if (i + 1 >= rq->argc || !slice_to_i64(rq->argv[i + 1], &count) || count <= 0 || count > INT32_MAX)
        return reply_err(x, "Parameter `numFields` should be greater than 0");
    if (count * fields->step > (int64_t)rq->argc - i - 2)
        return reply_err(x, "The `numfields` parameter must match the number of arguments");
    fields->first = i + 2;
    fields->count = (uint32_t)count;
    return true;
}

static uint32_t fields_end(const struct fields *fields)
{
    return fields->first + fields->count * fields->step;
}

/* Like read_fields(), but for commands that allow no other arguments. */
static bool read_only_fields(struct exec *x, const struct request *rq, uint32_t i, struct fields *fields)
{
    *fields = (struct fields){.step = 1};
    if (!slice_is(rq->argv[i], "fields"))
        return reply_err(x, "Mandatory argument FIELDS is missing or not at the right position");
    if (!read_fields(x, rq, i, fields))
        return false;
    if (fields_end(fields) != rq->argc)
        return reply_err(x, "The `numfields` parameter must match the number of arguments");
    return true;
}

static struct field_list list_of(const struct request *rq, const struct fields *fields)
{
    return (struct field_list){rq->argv + fields->first, fields->count, fields->step};
}

static void reply_same(struct exec *x, const struct fields *fields, int64_t number)
{
    reply_array(x, fields->count);
    for (uint32_t i = 0; i < fields->count; i++)
        reply_integer(x, number);
}

/* ---- HEXPIRE and similar commands ---- */

enum { NO_FIELD = -2, NO_TIME = -1, NOT_MET = 0, DONE = 1, DELETED = 2 };

enum condition { ALWAYS, IF_NO_TIME, IF_TIME, IF_LATER, IF_EARLIER };

static enum condition condition_of(struct slice word)
{
    static const char *const words[] = {"nx", "xx", "gt", "lt"};

    for (unsigned i = 0; i < sizeof words / sizeof *words; i++)
        if (slice_is(word, words[i]))
            return IF_NO_TIME + i;
    return ALWAYS;
}

/* A field without an expiry time counts as if it expired last. */
static bool holds(enum condition condition, double before, double moment)
{
    switch (condition) {
    case ALWAYS: return true;
    case IF_NO_TIME: return before == COLLECTION_NEVER;
    case IF_TIME: return before != COLLECTION_NEVER;
    case IF_LATER: return moment > before;
    case IF_EARLIER: return moment < before;
    }
    return false;
}

static bool read_expire_words(struct exec *x, const struct request *rq, enum condition *condition,
                              struct fields *fields)
{
    *fields = (struct fields){.step = 1};
    *condition = ALWAYS;
    for (uint32_t i = 3; i < rq->argc;) {
        enum condition wanted = condition_of(rq->argv[i]);

        if (slice_is(rq->argv[i], "fields")) {
            if (!read_fields(x, rq, i, fields))
                return false;
            i = fields_end(fields);
        } else if (wanted == ALWAYS) {
            return reply_err(x, fields->first != 0
                                    ? "The `numfields` parameter must match the number of arguments"
                                    : "Mandatory argument FIELDS is missing or not at the right position");
        } else if (*condition != ALWAYS) {
            return reply_err(x, "Multiple condition flags specified");
        } else {
            *condition = wanted;
            i++;
        }
    }
    return fields->first != 0 ||
           reply_err(x, "Mandatory argument FIELDS is missing or not at the right position");
}

/* Changes the expiry time of a field if it exists and meets the condition. */
static int set_time(struct writing *w, struct slice field, enum condition condition, double moment)
{
    struct slice value;
    double before;

    if (!writing_find_until(w, field, &value, &before))
        return NO_FIELD;
    if (!holds(condition, before, moment))
        return NOT_MET;
    if (moment <= (double)w->x->now.ms) {
        writing_remove(w, field);
        return DELETED;
    }
    return writing_set_moment(w, field, moment) ? DONE : NOT_MET;
}

/* A large hash is changed in place, so the store must refuse all fields or none. A field is rewritten if
 * it grows, or if it gets or loses its expiry time. `moment` is the new time. With `keeps_time`, it stays. */
static void reserve_for(struct writing *w, const struct request *rq, const struct fields *fields,
                        double moment, bool keeps_time)
{
    uint32_t members = 0;
    size_t bytes = 0;

    if (w->image == NULL || w->image == w->run || fields->count < 2 || moment <= (double)w->x->now.ms)
        return;
    for (uint32_t i = 0; i < fields->count && !collection_is_dense(w->image); i++) {
        const struct slice *words = &rq->argv[fields->first + i * fields->step];
        struct slice old = {0};
        double before = COLLECTION_NEVER;
        bool found = writing_find_until(w, words[0], &old, &before);
        size_t len = fields->step == 2 ? words[1].len : old.len;
        bool same_time = keeps_time || (before == COLLECTION_NEVER) == (moment == COLLECTION_NEVER);

        if (found ? len == old.len && same_time : fields->step == 1)
            continue;
        bytes += words[0].len + len + WRITING_MEMBER_COST + HASHED_MOMENT_COST;
        members += !found;
    }
    writing_reserve(w, bytes, members);
}

/* Stores the changes. If the store refuses them, the reply since `mark` is replaced by an error. */
static void close_answered(struct exec *x, struct writing *w, size_t mark, size_t pins)
{
    enum store_status status = writing_close(w);

    if (status == STORE_OK)
        return;
    out_cut(x->out, mark, pins);
    reply_collection_refused(x, status);
}

/* A later time is probably a mistake, for example in the unit. */
static bool is_possible(instant moment)
{
    return moment.ms < INT64_C(1) << 48;
}

/* Unlike keys, fields may expire in 0 seconds, which removes them at once. */
static bool read_field_moment(struct exec *x, const char *command, struct slice word, struct moment_form form,
                              instant *moment)
{
    int64_t number;

    if (!read_any_moment(x, command, word, form, moment))
        return false;
    if (!slice_to_i64(word, &number) || number < 0)
        return reply_error(x, "ERR invalid expire time in '%s' command", command);
    return true;
}

static void expire_fields(struct exec *x, const struct request *rq, const char *command,
                          struct moment_form form)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    unsigned set = 0, deleted = 0;
    enum condition condition;
    enum access_found found;
    struct fields fields;
    struct writing w;
    instant moment;

    if (!read_field_moment(x, command, rq->argv[2], form, &moment))
        return;
    if (!is_possible(moment)) {
        reply_error(x, "ERR invalid expire time in '%s' command", command);
        return;
    }
    if (!read_expire_words(x, rq, &condition, &fields))
        return;
    if ((found = writing_open_first(x, rq, COLLECTION_HASH, &w)) == ACCESS_REFUSED)
        return;
    if (!is_before(x->now, moment))
        delete_if_rule(x, &w.edit);
    if (found == ACCESS_ABSENT) {
        writing_close(&w);
        reply_same(x, &fields, NO_FIELD);
        return;
    }
    reserve_for(&w, rq, &fields, (double)moment.ms, false);
    reply_array(x, fields.count);
    for (uint32_t i = 0; i < fields.count && w.status == STORE_OK; i++) {
        int done = set_time(&w, rq->argv[fields.first + i], condition, (double)moment.ms);

        set += done == DONE;
        deleted += done == DELETED;
        reply_integer(x, done);
    }
    call_it(x, set > 0 ? "hexpire" : "hdel");
    if (set > 0 && deleted > 0)
        writing_tell(&w, "hdel");
    close_answered(x, &w, mark, pins);
}

void cmd_hexpire(struct exec *x, struct request *rq)
{
    expire_fields(x, rq, "hexpire", form_of(TTL_EX));
}

void cmd_hpexpire(struct exec *x, struct request *rq)
{
    expire_fields(x, rq, "hpexpire", form_of(TTL_PX));
}

void cmd_hexpireat(struct exec *x, struct request *rq)
{
    expire_fields(x, rq, "hexpireat", form_of(TTL_EXAT));
}

void cmd_hpexpireat(struct exec *x, struct request *rq)
{
    expire_fields(x, rq, "hpexpireat", form_of(TTL_PXAT));
}

void cmd_hpersist(struct exec *x, struct request *rq)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    struct fields fields;
    struct writing w;

    if (!read_only_fields(x, rq, 2, &fields) ||
        writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    reserve_for(&w, rq, &fields, COLLECTION_NEVER, false);
    reply_array(x, fields.count);
    for (uint32_t i = 0; i < fields.count && w.status == STORE_OK; i++) {
        struct slice field = rq->argv[fields.first + i], value;
        double moment;

        if (!writing_find_until(&w, field, &value, &moment))
            reply_integer(x, NO_FIELD);
        else if (moment == COLLECTION_NEVER)
            reply_integer(x, NO_TIME);
        else
            reply_integer(x, writing_set_moment(&w, field, COLLECTION_NEVER) ? DONE : NOT_MET);
    }
    close_answered(x, &w, mark, pins);
}

/* ---- HTTL and similar commands ---- */

/* Seconds are rounded up, so that a field that has not expired never has 0. */
static int64_t time_of(const struct exec *x, double moment, struct moment_form form)
{
    instant until = instant_of_moment(moment);
    int64_t ms = form.absolute ? clock_to_unix(until).ms : since(until, x->now).ms;

    return form.in_seconds ? ms / 1000 + (ms % 1000 > 0) : ms;
}

static void reply_times(struct exec *x, const struct request *rq, struct moment_form form)
{
    struct fields fields;
    struct reading r;

    if (!read_only_fields(x, rq, 2, &fields) ||
        reading_open_first(x, rq, COLLECTION_HASH, &r) == ACCESS_REFUSED)
        return;
    reply_array(x, fields.count);
    for (uint32_t i = 0; i < fields.count; i++) {
        double moment;

        if (!reading_find_until(&r, rq->argv[fields.first + i], NULL, &moment))
            reply_integer(x, NO_FIELD);
        else
            reply_integer(x, moment == COLLECTION_NEVER ? NO_TIME : time_of(x, moment, form));
    }
    reading_close(&r);
}

void cmd_httl(struct exec *x, struct request *rq)
{
    reply_times(x, rq, form_of(TTL_EX));
}

void cmd_hpttl(struct exec *x, struct request *rq)
{
    reply_times(x, rq, form_of(TTL_PX));
}

void cmd_hexpiretime(struct exec *x, struct request *rq)
{
    reply_times(x, rq, form_of(TTL_EXAT));
}

void cmd_hpexpiretime(struct exec *x, struct request *rq)
{
    reply_times(x, rq, form_of(TTL_PXAT));
}

/* ---- values and expiry times in one command ---- */

static bool reply_found(struct exec *x, const struct writing *w, struct slice field)
{
    struct slice value;
    bool is_found = writing_find(w, field, &value);

    if (is_found)
        reply_bulk(x, value);
    else
        reply_null(x);
    return is_found;
}

void cmd_hgetdel(struct exec *x, struct request *rq)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    struct fields fields;
    struct writing w;

    if (!read_only_fields(x, rq, 2, &fields) ||
        writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    reply_array(x, fields.count);
    for (uint32_t i = 0; i < fields.count; i++) {
        reply_found(x, &w, rq->argv[fields.first + i]);
        writing_remove(&w, rq->argv[fields.first + i]);
    }
    delete_if_rule(x, &w.edit);
    close_answered(x, &w, mark, pins);
}

/* The options of HGETEX and HSETEX. They may come before or after the fields. */
struct field_options {
    enum value_condition when;     /* IF_ABSENT or IF_PRESENT must be true for all fields */
    enum value_condition key_when; /* the same for the key */
    struct ttl_choice ttl;
    instant expires;
    struct fields fields;
};

/* FNX and FXX concern the fields. Those of Valkey, NX and XX, concern the key. */
static uint32_t read_field_condition(struct slice word, struct field_options *o)
{
    bool of_key = word.len == 2, absent = slice_is(word, of_key ? "nx" : "fnx");
    enum value_condition *when = of_key ? &o->key_when : &o->when;

    if ((!absent && !slice_is(word, of_key ? "xx" : "fxx")) || *when != IF_ANYTHING)
        return 0;
    *when = absent ? IF_ABSENT : IF_PRESENT;
    return 1;
}

static bool refuse_option(struct exec *x, const struct request *rq, uint32_t i, bool sets,
                          const struct field_options *o)
{
    struct field_options other = {0};
    struct ttl_choice ttl = {0};

    if (read_ttl_option(rq, i, sets ? TTL_MAY_KEEP : TTL_MAY_PERSIST, &ttl) != 0)
        return reply_err(x, sets ? "Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified"
                                 : "Only one of EX, PX, EXAT, PXAT or PERSIST arguments can be specified");
    if (sets && read_field_condition(rq->argv[i], &other) != 0)
        return reply_err(x, other.when != IF_ANYTHING ? "Only one of FXX or FNX arguments can be specified"
                                                      : "syntax error");
    return reply_err(x, o->fields.first != 0 ? "The `numfields` parameter must match the number of arguments"
                                             : "unknown argument");
}

static bool read_field_options(struct exec *x, const struct request *rq, const char *command, bool sets,
                               struct field_options *o)
{
    *o = (struct field_options){.fields.step = sets ? 2 : 1};
    for (uint32_t i = 2, words; i < rq->argc; i += words) {
        if (slice_is(rq->argv[i], "fields")) {
            if (!read_fields(x, rq, i, &o->fields))
                return false;
            words = fields_end(&o->fields) - i;
            continue;
        }
        words = read_ttl_option(rq, i, sets ? TTL_MAY_KEEP : TTL_MAY_PERSIST, &o->ttl);
        if (words == 0 && sets)
            words = read_field_condition(rq->argv[i], o);
        if (words == 0)
            return refuse_option(x, rq, i, sets, o);
    }
    if (o->fields.first == 0)
        return reply_err(x, "missing FIELDS argument");
    return !names_moment(o->ttl) ||
           read_field_moment(x, command, o->ttl.moment, form_of(o->ttl.option), &o->expires);
}

static double moment_of(const struct field_options *o)
{
    return names_moment(o->ttl) ? (double)o->expires.ms : COLLECTION_NEVER;
}

void cmd_hgetex(struct exec *x, struct request *rq)
{
    size_t mark = out_mark(x->out), pins = x->out->pins_len;
    struct field_options o;
    struct writing w;
    bool has_all = true;

    if (!read_field_options(x, rq, "hgetex", false, &o) ||
        writing_open_first(x, rq, COLLECTION_HASH, &w) == ACCESS_REFUSED)
        return;
    reserve_for(&w, rq, &o.fields, moment_of(&o), !names_moment(o.ttl) && o.ttl.option != TTL_PERSIST);
    reply_array(x, o.fields.count);
    for (uint32_t i = 0; i < o.fields.count && w.status == STORE_OK; i++) {
        struct slice field = rq->argv[o.fields.first + i];

        has_all &= reply_found(x, &w, field);
        if (names_moment(o.ttl))
            set_time(&w, field, ALWAYS, (double)o.expires.ms);
        else if (o.ttl.option == TTL_PERSIST)
            set_time(&w, field, IF_TIME, COLLECTION_NEVER);
    }
    if (moment_of(&o) <= (double)x->now.ms)
        delete_if_rule(x, &w.edit);
    else if (!has_all)
        fill_missed_fields(x, &w.edit.key, list_of(rq, &o.fields), false);
    call_it(x, o.ttl.option == TTL_PERSIST ? "hpersist" : "hexpire");
    close_answered(x, &w, mark, pins);
}

static bool all_as_wanted(const struct writing *w, const struct request *rq, const struct field_options *o)
{
    for (uint32_t i = 0; i < o->fields.count && o->when != IF_ANYTHING; i++)
        if (writing_find(w, rq->argv[o->fields.first + 2 * i], NULL) != (o->when == IF_PRESENT))
            return false;
    return true;
}

static void set_field(struct writing *w, const struct field_options *o, struct slice field,
                      struct slice value)
{
    double moment = moment_of(o);
    struct slice before;

    if (moment <= (double)w->x->now.ms) {
        writing_remove(w, field);
        return;
    }
    if (o->ttl.option == TTL_KEEP)
        (void)writing_find_until(w, field, &before, &moment);
    writing_set_until(w, field, value, moment);
}

void cmd_hsetex(struct exec *x, struct request *rq)
{
    enum store_status status;
    struct field_options o;
    enum access_found access;
    struct writing w;
    bool sets, is_conditional;

    if (!read_field_options(x, rq, "hsetex", true, &o) ||
        (access = writing_open_first(x, rq, COLLECTION_HASH, &w)) == ACCESS_REFUSED)
        return;
    sets = (o.key_when == IF_ANYTHING || (o.key_when == IF_PRESENT) == (access == ACCESS_FOUND)) &&
           all_as_wanted(&w, rq, &o);
    is_conditional = o.when != IF_ANYTHING || o.key_when != IF_ANYTHING;
    if (!sets) {
        fill_hash_declined(&w, list_of(rq, &o.fields));
    } else if (moment_of(&o) <= (double)x->now.ms) {
        delete_if_rule(x, &w.edit);
    } else if (!fill_hash(&w, list_of(rq, &o.fields), is_conditional)) {
        reply_integer(x, !is_conditional);
        return;
    }
    if (sets)
        reserve_for(&w, rq, &o.fields, moment_of(&o), o.ttl.option == TTL_KEEP);
    for (uint32_t i = 0; i < o.fields.count && sets && w.status == STORE_OK; i++)
        set_field(&w, &o, rq->argv[o.fields.first + 2 * i], rq->argv[o.fields.first + 2 * i + 1]);
    status = writing_close(&w);
    if (sets && names_moment(o.ttl) && status == STORE_OK)
        writing_tell(&w, "hexpire");
    reply_collection_count(x, status, sets);
}
