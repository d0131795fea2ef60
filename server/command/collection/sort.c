/* sort.c - SORT and SORT_RO: sort the elements of a list or set, also by the values of other keys.
 *
 * The elements are copied first, because the keys of BY and GET have to be opened one after the other. So
 * the command runs alone if it has such keys, or STORE. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "cluster/slot.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/collection/order.h"
#include "server/command/collection/elements.h"
#include "server/command/handlers.h"
#include "server/command/refuse.h"
#include "server/command/run.h"
#include "server/nodes/control/routes.h"
#include "server/origin/origins.h"
#include "server/push/park.h"

enum { LOOK_MS = 2 }; /* between two looks for keys that are on their way */

/* ---- parsing the request ---- */

struct sort {
    struct exec *x;
    const struct request *rq;
    bool by_nothing, alpha, down;
    bool lacks_keys;    /* keys of the patterns are still at another node */
    bool needs_origin;  /* a key of the patterns is missing here, but its origin may have it */
    uint32_t by;        /* the argument with the pattern of BY; 0: sort by the elements themselves */
    uint32_t gets;      /* number of GETs; their patterns are searched again when they are needed */
    uint32_t store;     /* the argument with the key of STORE; 0: the result is sent to the client */
    int64_t first, max; /* the arguments of LIMIT; `max` is below 0 if there is no limit */
    struct out bytes;   /* the bytes of the elements, and of the values by which they are sorted */
    struct sorted_item *items;
    uint32_t count;
};

/* A position in `bytes`, because the bytes may move while more are added. */
struct place {
    size_t at, len;
};
/* An element, and the value by which it is sorted. */
struct sorted_item {
    struct place element_at, weight_at;
    struct slice element, weight; /* valid after the last bytes were added */
    double score;
    bool has_weight;
};

static bool has_star(struct slice pattern)
{
    return pattern.len > 0 && memchr(pattern.data, '*', pattern.len) != NULL;
}

/* Returns true if all keys of the pattern are in the same slot as the key, whatever replaces the star. */
static bool is_in_slot(struct slice pattern, struct slice key)
{
    const uint8_t *open = memchr(pattern.data, '{', pattern.len), *close;

    if (open == NULL)
        return false;
    close = memchr(open, '}', pattern.len - (size_t)(open - pattern.data));
    return close != NULL && close > open + 1 && !has_star((struct slice){open, (size_t)(close - open)}) &&
           slot_of_key(pattern) == slot_of_key(key);
}

/* In a cluster, the keys of a pattern may be on other nodes. Returns false, and replies with an error, if
 * this is possible. */
static bool may_look_up(struct sort *s, const char *option, struct slice pattern)
{
    const struct routes *routes = s->x->worker->routes.routes;

    if (!has_star(pattern) || routes == NULL || routes->all_slots || is_in_slot(pattern, s->rq->argv[1]))
        return true;
    return reply_error(
        s->x,
        "ERR %s option of SORT denied in cluster mode when keys formed by the pattern may be in different "
        "slots.",
        option);
}

static bool read_limit(struct sort *s, uint32_t i)
{
    if (slice_to_i64(s->rq->argv[i], &s->first) && slice_to_i64(s->rq->argv[i + 1], &s->max))
        return true;
    return reply_not_integer(s->x);
}

/* Returns false, and replies with an error, if an option is wrong. */
static bool read_sort_words(struct sort *s, bool may_store)
{
    const struct request *rq = s->rq;

    s->max = -1;
    for (uint32_t i = 2; i < rq->argc; i++) {
        struct slice word = rq->argv[i];
        uint32_t left = rq->argc - i - 1;

        if (slice_is(word, "asc") || slice_is(word, "desc")) {
            s->down = slice_is(word, "desc");
        } else if (slice_is(word, "alpha")) {
            s->alpha = true;
        } else if (slice_is(word, "limit") && left >= 2) {
            if (!read_limit(s, i + 1))
                return false;
            i += 2;
        } else if (slice_is(word, "store") && left >= 1 && may_store) {
            s->store = ++i;
        } else if (slice_is(word, "by") && left >= 1) {
            s->by = ++i;
            s->by_nothing = !has_star(rq->argv[i]);
            if (!may_look_up(s, "BY", rq->argv[i]))
                return false;
        } else if (slice_is(word, "get") && left >= 1) {
            s->gets++;
            if (!may_look_up(s, "GET", rq->argv[++i]))
                return false;
        } else {
            return reply_syntax_error(s->x);
        }
    }
    return true;
}

/* Returns the next pattern of GET after the argument *at, and moves *at. Begin with 1. */
static struct slice next_get(const struct sort *s, uint32_t *at)
{
    for (;;) {
        struct slice word = s->rq->argv[++*at];

        if (slice_is(word, "get"))
            return s->rq->argv[++*at];
        if (slice_is(word, "limit"))
            *at += 2;
        else if (slice_is(word, "store") || slice_is(word, "by"))
            ++*at;
    }
}

/* ---- other keys ---- */

/* Replaces the star of the pattern by the element, and returns this key. It has no data if there is no such
 * key. After "->", the pattern names a field of a hash. Otherwise, *field has no data. */
static struct slice key_of(struct slice pattern, struct slice element, uint8_t name[STORE_KEY_MAX],
                           struct slice *field)
{
    const uint8_t *end = pattern.data + pattern.len, *star = memchr(pattern.data, '*', pattern.len),
                  *arrow = end;
    size_t before, after;

    *field = (struct slice){0};
    if (star == NULL)
        return (struct slice){0};
    for (const uint8_t *at = star; at + 2 < end && arrow == end; at++)
        if (at[0] == '-' && at[1] == '>')
            arrow = at;
    if (arrow != end)
        *field = (struct slice){arrow + 2, (size_t)(end - arrow) - 2};
    before = (size_t)(star - pattern.data);
    after = (size_t)(arrow - star) - 1;
    if (before + element.len + after > STORE_KEY_MAX)
        return (struct slice){0};
    memcpy(name, pattern.data, before);
    if (element.len > 0)
        memcpy(name + before, element.data, element.len);
    memcpy(name + before + element.len, star + 1, after);
    return (struct slice){name, before + element.len + after};
}

/* Copies the value that the pattern names for this element to the end of `bytes`. Returns false if there is
 * no value. */
static bool look_up(struct sort *s, struct slice pattern, struct slice element, struct place *place)
{
    uint8_t room[STORE_KEY_MAX];
    struct slice value, field, name = key_of(pattern, element, room, &field);
    size_t mark = s->bytes.len;
    struct store_edit edit;
    struct reading r;
    struct key key;
    bool found;

    if (name.data == NULL)
        return false;
    key = store_key_in(s->x->store, s->x->db, name);
    if (field.data == NULL) {
        store_edit_begin(s->x->store, s->x->local, &key, s->x->now, &edit);
        if ((found = edit.found && state_shows(edit.state)))
            out_append(&s->bytes, store_edit_value(&edit).data, store_edit_value(&edit).len);
        store_edit_end(&edit);
        s->needs_origin = s->needs_origin || (!found && origins_may_have(s->x, &key));
    } else {
        found = reading_try(s->x, &key, COLLECTION_HASH, &r) == ACCESS_FOUND;
        if (found && (found = reading_find(&r, field, &value)))
            out_append(&s->bytes, value.data, value.len);
        reading_close(&r);
    }
    *place = (struct place){mark, s->bytes.len - mark};
    return found;
}

static bool refuse_unloaded(struct sort *s)
{
    return reply_error(s->x, "ORIGIN SORT cannot load the keys of its patterns; read them with MGET first");
}

/* ---- sorting ---- */

static struct slice placed(const struct sort *s, struct place place)
{
    return (struct slice){s->bytes.data + place.at, place.len};
}

static void add_item(struct sort *s, struct slice element)
{
    uint8_t *to = out_room(&s->bytes, piece_size(element.len)); /* order_sort() needs the length there */

    if (to == NULL)
        return;
    out_commit(&s->bytes, piece_put(to, element));
    s->items[s->count++] = (struct sorted_item){.element_at = {s->bytes.len - element.len, element.len}};
}

/* Copies the elements in their present order. If the client does not want them sorted, DESC reverses this
 * order. */
static void take_elements(struct sort *s, const struct reading *r)
{
    struct slice element, value;
    struct sorted_walk ranks;
    uint32_t count = collection_count(r->image);
    bool back = s->by_nothing && s->down;
    struct list_walk walk;

    if (r->image[0] == COLLECTION_LIST) {
        list_walk_begin(&walk, r->image, r->len, list_place_before(r->image, r->len, back ? count : 0), back);
        while (list_walk_next(&walk, &element))
            add_item(s, element);
    } else if (r->image[0] == COLLECTION_SORTED) {
        sorted_walk_begin(&ranks, r->image, back ? count - 1 : 0, back);
        while (sorted_walk_next(&ranks, &element, &value))
            add_item(s, element);
    } else {
        struct members m;

        for (reading_walk(r, &m); members_next(&m, &element, &value);)
            add_item(s, element);
    }
}

/* Returns false if it has replied with an error. */
static bool read_elements(struct sort *s)
{
    struct key key = exec_key(s->x, s->rq, 1);
    struct reading r;

    switch (reading_open(s->x, &key, COLLECTION_OF_ELEMENTS, &r)) {
    case ACCESS_REFUSED: return false;
    case ACCESS_ABSENT: return true;
    case ACCESS_FOUND: break;
    }
    /* calloc() would return the pages of a long array to the kernel, and each would cause a page fault. */
    if ((s->items = malloc(collection_count(r.image) * sizeof *s->items)) != NULL)
        take_elements(s, &r);
    /* The order of a set can be different each time. A stored list and a script need a fixed order, so sort
     * the elements anyway. */
    if (s->by_nothing && r.image[0] == COLLECTION_SET && (s->store != 0 || s->x->scripted)) {
        s->by_nothing = false;
        s->alpha = true;
        s->by = 0;
    }
    reading_close(&r);
    if (s->items != NULL)
        return true;
    return reply_collection_refused(s->x, STORE_NO_SPACE);
}

static bool score_of_text(struct slice text, double *score)
{
    char copy[512], *end;
    int64_t integer;

    if (slice_to_i64(text, &integer)) {
        *score = (double)integer;
        return true;
    }
    if (text.len >= sizeof copy)
        return false;
    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    errno = 0;
    *score = strtod(copy, &end);
    return end == copy + text.len && errno != ERANGE && !isnan(*score);
}

/* Finds the value by which each element is sorted. Returns false, and replies with an error, if one of them
 * is not a number. */
static bool weigh(struct sort *s)
{
    for (uint32_t i = 0; i < s->count && s->by != 0; i++) {
        struct sorted_item *item = &s->items[i];

        item->has_weight = look_up(s, s->rq->argv[s->by], placed(s, item->element_at), &item->weight_at);
    }
    if (s->needs_origin)
        return refuse_unloaded(s);
    for (uint32_t i = 0; i < s->count; i++) { /* no bytes are added from here on, so the slices stay valid */
        struct sorted_item *item = &s->items[i];

        item->element = placed(s, item->element_at);
        item->weight = s->by != 0 ? placed(s, item->weight_at) : item->element;
        item->has_weight = item->has_weight || s->by == 0;
        if (s->alpha || !item->has_weight || score_of_text(item->weight, &item->score))
            continue;
        return reply_error(s->x, "ERR One or more scores can't be converted into double");
    }
    return true;
}

static void order_numbers(const struct sort *s, struct order_entry *entries, uint32_t count)
{
    order_sort(entries, count, entries + s->count, s->bytes.data, order_compare_bytes);
}

/* With LIMIT, most entries need not be sorted: those that come behind the last wanted one even in a sample.
 * Returns how many are left. */
static uint32_t drop_unwanted(const struct sort *s, struct order_entry *entries)
{
    enum { SAMPLE_PART = 8 };
    uint64_t wanted = (uint64_t)(s->first > 0 ? s->first : 0) + (uint64_t)s->max;
    uint32_t sample = s->count / SAMPLE_PART, left = 0;
    double last;

    if (s->max <= 0 || wanted > sample / 2)
        return s->count;
    order_numbers(s, entries, sample);
    last = entries[s->down ? sample - wanted : wanted - 1].score;
    for (uint32_t i = 0; i < s->count; i++) {
        entries[left] = entries[i];
        left += s->down ? entries[i].score >= last : entries[i].score <= last;
    }
    return left;
}

/* Afterwards, only the elements of the items are valid. Returns false if there is no memory. */
static bool sort_by_numbers(struct sort *s)
{
    struct order_entry *entries = malloc(((size_t)s->count + s->count / 2) * sizeof *entries);
    uint32_t left;

    if (entries == NULL || s->bytes.len > UINT32_MAX) {
        free(entries);
        return false;
    }
    for (uint32_t i = 0; i < s->count; i++) {
        struct place element = s->items[i].element_at;

        entries[i] =
            (struct order_entry){.score = s->items[i].score,
                                 .piece = (uint32_t)(element.at + element.len - piece_size(element.len))};
    }
    order_numbers(s, entries, left = drop_unwanted(s, entries));
    for (uint32_t i = 0; i < left; i++)
        piece_get(s->bytes.data + entries[s->down ? left - 1 - i : i].piece, &s->items[i].element);
    s->count = left;
    free(entries);
    return true;
}

/* Elements without a value come first. */
static int compare_weights(const struct sorted_item *l, const struct sorted_item *r)
{
    return l->has_weight && r->has_weight ? slice_compare(&l->weight, &r->weight)
                                          : l->has_weight - r->has_weight;
}

/* Elements with equal values keep their order, which is the order of their copies. */
static int by_place(const struct sorted_item *l, const struct sorted_item *r)
{
    return l->element_at.at < r->element_at.at ? -1 : 1;
}

static int by_text(const void *a, const void *b)
{
    int order = compare_weights(a, b);

    return order != 0 ? order : by_place(a, b);
}

static int by_text_down(const void *a, const void *b)
{
    int order = compare_weights(b, a);

    return order != 0 ? order : by_place(a, b);
}

/* ---- the result ---- */

static void cut_to_limit(struct sort *s)
{
    uint32_t first = s->first < 0 ? 0 : s->first > s->count ? s->count : (uint32_t)s->first;

    s->count -= first;
    if (s->max >= 0 && s->max < s->count)
        s->count = (uint32_t)s->max;
    if (s->count > 0)
        memmove(s->items, s->items + first, s->count * sizeof *s->items);
}

/* Writes a value of the result. `value` is NULL if the key does not exist. */
typedef bool put_value(struct sort *s, struct writing *w, const struct slice *value);

static bool answer_value(struct sort *s, struct writing *w, const struct slice *value)
{
    (void)w;
    if (value != NULL)
        reply_bulk(s->x, *value);
    else
        reply_null(s->x);
    return !s->x->out->failed;
}

static bool store_value(struct sort *s, struct writing *w, const struct slice *value)
{
    (void)s;
    return elements_push(w, LIST_RIGHT, value != NULL ? *value : (struct slice){NULL, 0});
}

static bool put_result(struct sort *s, struct writing *w, put_value *put)
{
    struct out elements = s->bytes; /* these bytes must not move while other keys are read */
    bool more = true;

    s->bytes = (struct out){.limit = elements.limit};
    for (uint32_t i = 0; i < s->count && more; i++) {
        struct slice element = s->items[i].element, value = {NULL, 0};
        struct place place;

        if (s->gets == 0)
            more = put(s, w, &element);
        for (uint32_t n = 0, at = 1; n < s->gets && more; n++) {
            struct slice pattern = next_get(s, &at);
            bool is_element = pattern.len == 1 && pattern.data[0] == '#', found = false;

            s->bytes.len = 0;
            if (!is_element && (found = look_up(s, pattern, element, &place)))
                value = placed(s, place);
            more = !s->needs_origin && put(s, w, is_element ? &element : found ? &value : NULL);
        }
    }
    out_free(&s->bytes);
    s->bytes = elements;
    return more;
}

static void answer_result(struct sort *s)
{
    size_t mark = out_mark(s->x->out), pins = s->x->out->pins_len;

    reply_array(s->x, (size_t)s->count * (s->gets > 0 ? s->gets : 1));
    put_result(s, NULL, answer_value);
    if (!s->needs_origin)
        return;
    out_cut(s->x->out, mark, pins);
    refuse_unloaded(s);
}

static void store_result(struct sort *s)
{
    static const struct command stores = {.name = "sortstore", .group = "list", .event_removed = "del"};
    struct key to = exec_key(s->x, s->rq, s->store);
    enum store_status status = STORE_OK;
    struct writing w;

    if (s->x->running != NULL)
        s->x->running = &stores;
    writing_begin(s->x, COLLECTION_LIST, to.hash, &w);
    if (!put_result(s, &w, store_value)) {
        status = w.status;
        writing_forget(&w);
    } else {
        status = writing_store(&w, &to);
    }
    if (s->needs_origin)
        refuse_unloaded(s);
    else if (status == STORE_OK)
        reply_integer(s->x, (int64_t)s->count * (s->gets > 0 ? s->gets : 1));
    else
        reply_collection_refused(s->x, status);
}

/* In a cluster, the keys of the patterns may not have moved to this node yet. And they, or the sorted key,
 * may be at the joint node. Asks for all that are missing, and returns true if there are any. */
static bool fetches_keys(struct sort *s)
{
    const struct routes *routes = s->x->worker->routes.routes;
    uint8_t room[STORE_KEY_MAX];
    struct joint_keys_sizes joint_keys;
    bool some = false;

    if (routes == NULL)
        return false;
    joint_keys = joint_keys_sizes(s->x->server->joint_keys);
    if (!routes->pulls && joint_keys.away + joint_keys.guests == 0)
        return false;
    for (uint32_t n = 0, at = 1; n < s->gets + (s->by != 0); n++) {
        struct slice pattern = n < s->gets ? next_get(s, &at) : s->rq->argv[s->by], name, field;

        for (uint32_t i = 0; i < s->count; i++) {
            name = key_of(pattern, placed(s, s->items[i].element_at), room, &field);
            some |= name.data != NULL && hooks.fetches_key(s->x, name);
        }
    }
    return some;
}

static void wait_for_keys(struct exec *x, const struct request *rq)
{
    if (!exec_park_early(x, (span){option_live(x->options, cluster_forward_timeout)},
                         after(x->steady, (span){LOOK_MS}), "another-node"))
        refuse_request(x, rq, "TRYAGAIN", "keys of the patterns are still at another node");
}

static void sort_elements(struct sort *s)
{
    if (!read_elements(s) || (s->lacks_keys = !s->bytes.failed && fetches_keys(s)))
        return;
    if (!s->by_nothing) {
        if (!weigh(s))
            return;
        if (s->count > 0 && s->alpha)
            qsort(s->items, s->count, sizeof *s->items, s->down ? by_text_down : by_text);
        else if (s->count > 0 && !s->bytes.failed)
            s->bytes.failed = !sort_by_numbers(s);
    } else {
        for (uint32_t i = 0; i < s->count; i++)
            s->items[i].element = placed(s, s->items[i].element_at);
    }
    cut_to_limit(s);
    if (s->bytes.failed) {
        reply_collection_refused(s->x, STORE_NO_SPACE);
    } else if (s->store != 0) {
        store_result(s);
    } else {
        answer_result(s);
    }
}

static void run_sort(struct exec *x, struct request *rq, bool may_store)
{
    struct sort s = {.x = x, .rq = rq, .bytes.limit = x->out->limit};
    bool alone;

    if (!read_sort_words(&s, may_store))
        return;
    alone = (s.store != 0 && !x->alone) ||
            ((s.gets > 0 || (s.by != 0 && !s.by_nothing)) && command_has_rivals(x));
    if (!alone || command_begin_alone(x)) {
        sort_elements(&s);
        if (alone)
            command_end_alone(x);
    }
    if (s.lacks_keys)
        wait_for_keys(x, rq);
    out_free(&s.bytes);
    free(s.items);
}

void cmd_sort(struct exec *x, struct request *rq)
{
    run_sort(x, rq, true);
}

void cmd_sort_ro(struct exec *x, struct request *rq)
{
    run_sort(x, rq, false);
}
