/* algebra.c - SUNION, SINTER, SDIFF and similar commands: the union, intersection and difference of sets.
 *
 * The sets are locked and read one after the other. They are claimed, so nobody changes them meanwhile. */
#include "server/core/command.h"
#include "server/collection/entry.h"
#include "server/collection/order.h"
#include "server/command/collection/ahead.h"
#include "server/command/collection/building.h"
#include "server/command/collection/long_reply.h"
#include "server/command/collection/members.h"
#include "server/command/handlers.h"

enum { ORDERED_MAX = 512 }; /* redis sorts the integers of a set with at most this number of members */

static const struct slice nothing = {NULL, 0};

static void reply_ordered(struct exec *x, const uint8_t *image)
{
    struct order_entry entries[ORDERED_MAX], spare[ORDERED_MAX / 2];
    struct slice member, value;
    uint32_t at = 0, n = 0;

    while (n < ORDERED_MAX && hashed_next(image, &at, &member, &value))
        entries[n++] = (struct order_entry){.score = order_score_of_integer(member),
                                            .piece = (uint32_t)(member.data - image) - 1};
    order_sort(entries, n, spare, image, collection_compare_integers);
    for (uint32_t i = 0; i < n; i++) {
        piece_get(image + entries[i].piece, &member);
        reply_bulk(x, member);
    }
}

static bool reply_some_members(struct exec *x, void *rest, size_t most)
{
    struct members *m = rest;
    struct slice member, value;

    while (members_next(m, &member, &value)) {
        reply_one_of_many(x, member);
        if (x->out->len >= most)
            return true;
    }
    return false;
}

void reply_members(struct exec *x, struct blob *blob, const uint8_t *image)
{
    uint32_t count = image != NULL ? collection_count(image) : 0;
    struct members all;

    reply_set(x, count);
    if (count == 0)
        return;
    if (collection_is_hashed(image) && collection_is_ordered(image) && count <= ORDERED_MAX) {
        reply_ordered(x, image);
        return;
    }
    members_begin(&all, image, MEMBERS_ALL);
    long_reply(x, blob, reply_some_members, &all, sizeof all);
}

/* ---- combining; these functions return false, and reply with an error, if a set is refused ---- */

static bool is_well(struct writing *w)
{
    if (w->status == STORE_OK)
        return true;
    return reply_collection_refused(w->x, w->status);
}

static uint32_t count_of(const struct writing *w)
{
    return w->image != NULL ? collection_count(w->image) : 0;
}

static void add_all(struct building *b, const struct reading *r)
{
    bool is_first = building_is_empty(b);
    struct slice member, value;
    struct members m;

    building_index(b);
    for (reading_walk(r, &m); b->w->status == STORE_OK && members_next(&m, &member, &value);)
        (is_first ? building_add : building_offer)(b, member, nothing);
}

static void copy_all(struct writing *w, const struct reading *r)
{
    struct building b;

    building_begin(&b, w);
    add_all(&b, r);
    building_end(&b);
}

static void remove_all(struct writing *w, const struct reading *r)
{
    struct slice member, value;
    struct members m;

    for (reading_walk(r, &m); members_next(&m, &member, &value);)
        writing_remove(w, member);
}

/* Keeps only the members that are also in the other set, or only those that are not. */
static void keep(struct writing *w, const struct reading *r, bool those_in_it)
{
    struct slice member, value;
    struct writing kept;
    struct scout scout;
    struct building b;
    struct members m;

    writing_begin(w->x, COLLECTION_SET, w->seed, &kept);
    building_begin(&b, &kept);
    scout_begin(&scout, w->image, r);
    members_begin(&m, w->image, MEMBERS_ALL);
    while (kept.status == STORE_OK && members_next(&m, &member, &value)) {
        scout_step(&scout);
        if (reading_find(r, member, NULL) == those_in_it)
            building_add(&b, member, nothing);
    }
    building_end(&b);
    writing_become(w, &kept);
}

static bool unite(struct exec *x, const struct request *rq, struct key_words keys, struct writing *w)
{
    struct building b;
    struct reading r;

    building_begin(&b, w);
    for (uint32_t i = keys.first; i <= keys.last; i++) {
        struct key key = exec_key(x, rq, i);

        if (reading_open(x, &key, COLLECTION_SET, &r) == ACCESS_REFUSED)
            return false;
        if (r.image != NULL)
            add_all(&b, &r);
        reading_close(&r);
    }
    building_end(&b);
    return is_well(w);
}

static bool subtract(struct exec *x, const struct request *rq, struct key_words keys, struct writing *w)
{
    bool is_shared = false;
    struct reading r;

    for (uint32_t i = keys.first; i <= keys.last; i++) {
        struct key key = exec_key(x, rq, i);

        if (reading_open(x, &key, COLLECTION_SET, &r) == ACCESS_REFUSED)
            return false;
        if (i == keys.first && r.image != NULL) {
            is_shared = i < keys.last && collection_is_dense(r.image);
            (is_shared ? writing_share : copy_all)(w, &r);
        } else if (w->image != NULL && w->status == STORE_OK && (r.image != NULL || is_shared)) {
            if (collection_is_hashed(w->image) && collection_count(r.image) <= count_of(w))
                remove_all(w, &r);
            else
                keep(w, &r, false);
            is_shared = false;
        }
        reading_close(&r);
    }
    return is_well(w);
}

uint32_t smallest_of(struct exec *x, const struct request *rq, struct key_words keys,
                     enum collection_kind kind, bool *refused)
{
    uint32_t least = UINT32_MAX, word = 0;
    bool lacks = false;
    struct reading r;

    for (uint32_t i = keys.first; i <= keys.last; i++) {
        struct key key = exec_key(x, rq, i);

        if (reading_open(x, &key, kind, &r) == ACCESS_REFUSED) {
            *refused = true;
            return 0;
        }
        lacks = lacks || r.image == NULL;
        if (r.image != NULL && collection_count(r.image) < least) {
            least = collection_count(r.image);
            word = i;
        }
        reading_close(&r);
    }
    return lacks ? 0 : word;
}

static bool intersect(struct exec *x, const struct request *rq, struct key_words keys, struct writing *w)
{
    bool refused = false;
    uint32_t word = smallest_of(x, rq, keys, COLLECTION_SET, &refused);
    struct reading r;

    if (refused || word == 0)
        return !refused;
    for (uint32_t n = 0, i = word; n <= keys.last - keys.first && w->status == STORE_OK; n++) {
        struct key key = exec_key(x, rq, i);

        if (reading_reopen(x, &key, COLLECTION_SET, &r) == ACCESS_REFUSED)
            return false;
        if (r.image != NULL && n == 0)
            (keys.first == keys.last ? copy_all : writing_share)(w, &r);
        else
            keep(w, &r, true);
        reading_close(&r);
        i = i == keys.last ? keys.first : i + 1;
    }
    return is_well(w);
}

/* ---- commands ---- */

typedef bool combine(struct exec *x, const struct request *rq, struct key_words keys, struct writing *w);

static void show(struct exec *x, const struct request *rq, combine *how)
{
    struct writing w;

    writing_begin(x, COLLECTION_SET, exec_key(x, rq, 1).hash, &w);
    if (how(x, rq, (struct key_words){1, rq->argc - 1, 1, 0}, &w))
        reply_members(x, w.made, w.image);
    writing_forget(&w);
}

static void store(struct exec *x, const struct request *rq, combine *how)
{
    struct key to = exec_key(x, rq, 1);
    enum store_status status;
    struct writing w;
    uint32_t count;

    writing_begin_for(x, COLLECTION_SET, &to, &w);
    if (!how(x, rq, (struct key_words){2, rq->argc - 1, 1, 0}, &w)) {
        writing_forget(&w);
        return;
    }
    count = count_of(&w);
    status = writing_store(&w, &to);
    reply_collection_count(x, status, count);
}

void cmd_sunion(struct exec *x, struct request *rq)
{
    show(x, rq, unite);
}
void cmd_sinter(struct exec *x, struct request *rq)
{
    show(x, rq, intersect);
}
void cmd_sdiff(struct exec *x, struct request *rq)
{
    show(x, rq, subtract);
}
void cmd_sunionstore(struct exec *x, struct request *rq)
{
    store(x, rq, unite);
}
void cmd_sinterstore(struct exec *x, struct request *rq)
{
    store(x, rq, intersect);
}
void cmd_sdiffstore(struct exec *x, struct request *rq)
{
    store(x, rq, subtract);
}

/* Reads LIMIT n after the keys. Without it, or if n is 0, there is no limit. Returns false if it has replied
 * with an error. */
static bool read_limit(struct exec *x, const struct request *rq, uint32_t from, int64_t *limit)
{
    *limit = 0;
    for (uint32_t i = from; i < rq->argc; i += 2) {
        if (!slice_is(rq->argv[i], "limit") || i + 1 == rq->argc)
            return reply_syntax_error(x);
        if (!slice_to_i64(rq->argv[i + 1], limit) || *limit < 0)
            return reply_error(x, "ERR LIMIT can't be negative");
    }
    return true;
}

void cmd_sintercard(struct exec *x, struct request *rq)
{
    struct key_words keys;
    bool refused = false;
    int64_t n, limit;
    uint32_t smallest;

    if (!slice_to_i64(rq->argv[1], &n) || n <= 0) {
        reply_error(x, "ERR numkeys should be greater than 0");
        return;
    }
    if (n > (int64_t)rq->argc - 2) {
        reply_error(x, "ERR Number of keys can't be greater than number of args");
        return;
    }
    if (!read_limit(x, rq, (uint32_t)n + 2, &limit))
        return;
    keys = (struct key_words){2, (uint32_t)n + 1, 1, 0};
    smallest = smallest_of(x, rq, keys, COLLECTION_SET, &refused);
    if (!refused)
        reply_common_count(x, rq, keys, COLLECTION_SET, smallest, limit);
}
