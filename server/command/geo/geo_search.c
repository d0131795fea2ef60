/* geo_search.c - GEOSEARCH, GEOSEARCHSTORE, GEORADIUS and GEORADIUSBYMEMBER: find places in an area. */
#include <stdlib.h>

#include "server/collection/sorted.h"
#include "server/command/collection/building.h"
#include "server/command/collection/ranks.h"
#include "server/command/geo/geo.h"
#include "server/command/handlers.h"

enum order { UNSORTED, NEAREST, FARTHEST };

struct search {
    const struct request *rq;
    bool is_search; /* the options are those of GEOSEARCH */
    bool may_store; /* the options STORE and STOREDIST are allowed */
    bool from_member, from_place, by_radius, by_box;
    bool with_distance, with_hash, with_place, any, stores_distance;
    uint32_t source, target; /* arguments that name the keys; `target` is 0 if the result is not stored */
    enum order order;
    int64_t count; /* 0: return all places */
    double unit;
    struct geo_shape shape;
};

struct found {
    struct slice member;
    double score, distance;
    struct geo_place place;
};
struct finds {
    struct found *list;
    size_t len, cap;
    bool failed;
};

/* ---- parsing the request ---- */

static bool read_length(struct exec *x, struct slice word, const char *wrong, const char *below,
                        double *length)
{
    if (!read_geo_number(x, word, wrong, length))
        return false;
    if (*length >= 0)
        return true;
    return reply_error(x, "%s", below);
}

/* Reads two arguments: a number and its unit. */
static bool read_radius(struct exec *x, struct search *s, const struct slice *words)
{
    s->by_radius = true;
    return read_length(x, words[0], "ERR need numeric radius", "ERR radius cannot be negative",
                       &s->shape.radius) &&
           read_geo_unit(x, words[1], &s->unit);
}

static bool read_box(struct exec *x, struct search *s, const struct slice *words)
{
    s->by_box = s->shape.is_box = true;
    if (!read_geo_number(x, words[0], "ERR need numeric width", &s->shape.width) ||
        !read_geo_number(x, words[1], "ERR need numeric height", &s->shape.height))
        return false;
    if (s->shape.width >= 0 && s->shape.height >= 0)
        return read_geo_unit(x, words[2], &s->unit);
    return reply_error(x, "ERR height or width cannot be negative");
}

/* If the key does not exist, any member is accepted, so that the other options are still checked. */
static bool read_member(struct exec *x, struct search *s, const struct reading *r, struct slice member)
{
    s->from_member = true;
    if (r->image == NULL || find_geo_place(r, member, &s->shape.middle))
        return true;
    return reply_error(x, "ERR could not decode requested zset member");
}

static bool read_count(struct exec *x, struct search *s, struct slice word)
{
    if (!slice_to_i64(word, &s->count))
        return reply_not_integer(x);
    if (s->count > 0)
        return true;
    return reply_error(x, "ERR COUNT must be > 0");
}

/* Reads an option without arguments. Returns false if the word is no such option. */
static bool read_flag(struct search *s, struct slice word)
{
    if (slice_is(word, "withdist"))
        s->with_distance = true;
    else if (slice_is(word, "withhash"))
        s->with_hash = true;
    else if (slice_is(word, "withcoord"))
        s->with_place = true;
    else if (slice_is(word, "any"))
        s->any = true;
    else if (slice_is(word, "asc"))
        s->order = NEAREST;
    else if (slice_is(word, "desc"))
        s->order = FARTHEST;
    else if (slice_is(word, "storedist") && s->is_search && s->target != 0)
        s->stores_distance = true;
    else
        return false;
    return true;
}

/* Reads the option at argument `at`. Returns how many arguments it has, including the option itself. Returns
 * 0, and replies with an error, if it is wrong. */
static uint32_t read_option(struct exec *x, struct search *s, const struct reading *r, uint32_t at)
{
    const struct slice *words = &s->rq->argv[at];
    uint32_t left = s->rq->argc - at - 1;

    if (read_flag(s, words[0]))
        return 1;
    if (slice_is(words[0], "count") && left >= 1)
        return read_count(x, s, words[1]) ? 2 : 0;
    if (s->may_store && left >= 1 && (slice_is(words[0], "store") || slice_is(words[0], "storedist"))) {
        s->target = at + 1;
        s->stores_distance = slice_is(words[0], "storedist");
        return 2;
    }
    if (s->is_search && slice_is(words[0], "frommember") && left >= 1 && !s->from_place)
        return read_member(x, s, r, words[1]) ? 2 : 0;
    if (s->is_search && slice_is(words[0], "fromlonlat") && left >= 2 && !s->from_member) {
        s->from_place = true;
        return read_geo_place(x, words + 1, &s->shape.middle) ? 3 : 0;
    }
    if (s->is_search && slice_is(words[0], "byradius") && left >= 2 && !s->by_box)
        return read_radius(x, s, words + 1) ? 3 : 0;
    if (s->is_search && slice_is(words[0], "bybox") && left >= 3 && !s->by_radius)
        return read_box(x, s, words + 1) ? 4 : 0;
    reply_syntax_error(x);
    return 0;
}

/* Returns false, and replies with an error, if the options contradict each other. */
static bool are_compatible(struct exec *x, const struct search *s)
{
    const char *from = "FROMMEMBER or FROMLONLAT", *by = "BYRADIUS and BYBOX";
    bool has_from = s->from_member || s->from_place, has_by = s->by_radius || s->by_box;

    if (s->target != 0 && (s->with_distance || s->with_hash || s->with_place))
        reply_error(x, "ERR %s is not compatible with WITHDIST, WITHHASH and WITHCOORD options",
                    s->is_search ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS");
    else if (s->is_search && !(has_from && has_by))
        reply_error(x, "ERR exactly one of %s can be specified for %.*s", has_from ? by : from,
                    EXEC_QUOTED(s->rq->argv[0]));
    else if (s->any && s->count == 0)
        reply_error(x, "ERR the ANY argument requires COUNT argument");
    else
        return true;
    return false;
}

/* Returns false, and replies with an error, if an option is wrong. */
static bool read_options(struct exec *x, struct search *s, const struct reading *r, uint32_t from)
{
    for (uint32_t at = from, words; at < s->rq->argc; at += words)
        if ((words = read_option(x, s, r, at)) == 0)
            return false;
    if (!are_compatible(x, s))
        return false;
    if (s->count != 0 && s->order == UNSORTED && !s->any)
        s->order = NEAREST; /* with COUNT, the client wants the nearest places */
    s->shape.radius *= s->unit;
    s->shape.width *= s->unit;
    s->shape.height *= s->unit;
    return true;
}

/* ---- searching ---- */

static void note(struct finds *f, struct found found)
{
    if (f->len == f->cap) {
        size_t cap = f->cap > 0 ? 2 * f->cap : 16;
        struct found *list = realloc(f->list, cap * sizeof *list);

        if (list == NULL) {
            f->failed = true;
            return;
        }
        f->list = list;
        f->cap = cap;
    }
    f->list[f->len++] = found;
}

static void search_range(const struct reading *r, const struct search *s, struct geo_range range,
                         struct finds *f)
{
    struct sorted_place first = {.by = SORTED_BY_SCORE, .score = (double)range.from};
    struct sorted_walk walk;
    struct slice value;
    struct found found;

    sorted_walk_begin(&walk, r->image, sorted_before(r->image, &first), false);
    while (sorted_walk_next(&walk, &found.member, &value) && score_of(value) < (double)range.to &&
           !f->failed) {
        found.score = score_of(value);
        found.place = geo_decode((uint64_t)found.score);
        if (geo_contains(&s->shape, found.place, &found.distance))
            note(f, found);
        if (s->any && f->len >= (size_t)s->count)
            return;
    }
}

static int by_distance(const void *a, const void *b)
{
    const struct found *x = a, *y = b;

    return x->distance < y->distance ? -1 : x->distance > y->distance;
}
static int by_distance_back(const void *a, const void *b)
{
    return by_distance(b, a);
}

static void search(const struct reading *r, const struct search *s, struct finds *f)
{
    struct geo_range ranges[GEO_RANGES];
    unsigned n = geo_cover(&s->shape, ranges);

    for (unsigned i = 0; i < n && !f->failed && !(s->any && f->len >= (size_t)s->count); i++)
        search_range(r, s, ranges[i], f);
    if (s->order != UNSORTED && f->len > 1)
        qsort(f->list, f->len, sizeof *f->list, s->order == NEAREST ? by_distance : by_distance_back);
    if (s->count != 0 && f->len > (size_t)s->count)
        f->len = (size_t)s->count;
}

/* ---- replies ---- */

static void show(struct exec *x, const struct search *s, const struct finds *f)
{
    size_t more = (size_t)s->with_distance + s->with_hash + s->with_place;

    reply_array(x, f->len);
    for (size_t i = 0; i < f->len; i++) {
        const struct found *found = &f->list[i];

        if (more > 0)
            reply_array(x, 1 + more);
        reply_bulk(x, found->member);
        if (s->with_distance)
            reply_geo_distance(x, found->distance / s->unit);
        if (s->with_hash)
            reply_integer(x, (int64_t)found->score);
        if (s->with_place)
            reply_geo_place(x, found->place);
    }
}

static void collect(struct writing *w, const struct search *s, const struct finds *f)
{
    struct building b;

    building_begin(&b, w);
    for (size_t i = 0; i < f->len && w->status == STORE_OK; i++) {
        double score = s->stores_distance ? f->list[i].distance / s->unit : f->list[i].score;

        building_add(&b, f->list[i].member, (struct slice){(uint8_t *)&score, sizeof score});
    }
    building_end(&b);
}

/* Searches, and replies with the result or stores it. The source key is open. So the result is built first,
 * and stored after the source was closed. */
static void answer(struct exec *x, struct search *s, struct reading *r)
{
    struct finds f = {0};
    struct writing w;
    struct key to;

    if (r->image != NULL)
        search(r, s, &f);
    if (f.failed) {
        reading_close(r);
        reply_store_refused(x, STORE_NO_SPACE);
    } else if (s->target == 0) {
        show(x, s, &f);
        reading_close(r);
    } else {
        to = exec_key(x, s->rq, s->target);
        writing_begin(x, COLLECTION_SORTED, to.hash, &w);
        collect(&w, s, &f);
        reading_close(r);
        store_and_count(&w, &to);
    }
    free(f.list);
}

/* `from` is the first argument of the options. `read_first` reads the arguments before it. */
static void run(struct exec *x, struct search *s, uint32_t from,
                bool (*read_first)(struct exec *x, struct search *s, const struct reading *r))
{
    struct key key = exec_key(x, s->rq, s->source);
    struct reading r;

    s->unit = 1;
    if (reading_open(x, &key, COLLECTION_SORTED, &r) == ACCESS_REFUSED)
        return;
    if ((read_first == NULL || read_first(x, s, &r)) && read_options(x, s, &r, from))
        answer(x, s, &r);
    else
        reading_close(&r);
}

void cmd_geosearch(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .is_search = true, .source = 1}, 2, NULL);
}
void cmd_geosearchstore(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .is_search = true, .source = 2, .target = 1}, 3, NULL);
}

static bool read_around_place(struct exec *x, struct search *s, const struct reading *r)
{
    (void)r;
    return read_geo_place(x, &s->rq->argv[2], &s->shape.middle) && read_radius(x, s, &s->rq->argv[4]);
}
static bool read_around_member(struct exec *x, struct search *s, const struct reading *r)
{
    return r->image == NULL || (read_member(x, s, r, s->rq->argv[2]) && read_radius(x, s, &s->rq->argv[3]));
}

void cmd_georadius(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .source = 1, .may_store = true}, 6, read_around_place);
}
void cmd_georadius_ro(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .source = 1}, 6, read_around_place);
}
void cmd_georadiusbymember(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .source = 1, .may_store = true}, 5, read_around_member);
}
void cmd_georadiusbymember_ro(struct exec *x, struct request *rq)
{
    run(x, &(struct search){.rq = rq, .source = 1}, 5, read_around_member);
}
