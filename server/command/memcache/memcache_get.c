/* memcache_get.c - get, gets, gat and gats of memcached's text protocol.
 *
 * A get also returns stale items, like in memcached. Only clients that mark items as stale with the flag I
 * get to see any. */
#include <stdlib.h>

#include "protocol/memcache_text.h"
#include "server/core/hooks.h"
#include "server/core/state.h"
#include "server/command/arguments.h"
#include "server/command/memcache/memcache.h"
#include "server/command/memcache/memcache_edit.h"
#include "server/command/pieces.h"
#include "server/command/read.h"

/* ---- one key ---- */

/* Only a value above a megabyte can be refused here, because there is no memory for the output. The
 * connection is then closed. */
static inline void put_value(struct exec *x, const struct key *key, const struct store_peek *peek,
                             bool with_cas)
{
    size_t value = peek->blob != NULL ? 0 : peek->len + 2;
    struct slice name = {key->data, key->len};
    uint8_t *p = out_room(x->out, MEMCACHE_VALUE_ROOM(key->len) + value);

    if (p == NULL)
        return;
    p = with_cas ? memcache_put_value_cas(p, name, peek->flags, peek->len, peek->cas)
                 : memcache_put_value(p, name, peek->flags, peek->len);
    if (peek->blob == NULL) {
        out_commit(x->out, memcache_copy_value(p, peek->value, peek->len));
        return;
    }
    out_commit(x->out, p);
    out_blob(x->out, peek->blob, (struct slice){peek->value, peek->len});
    reply_raw(x, "\r\n", 2);
}

static void put_plain(struct exec *x, const void *arg, const struct key *key, const struct store_peek *peek)
{
    (void)arg;
    put_value(x, key, peek, false);
}

static void put_with_cas(struct exec *x, const void *arg, const struct key *key,
                         const struct store_peek *peek)
{
    (void)arg;
    put_value(x, key, peek, true);
}

/* Returns false after a miss. A get writes nothing for it. */
static bool find_and_answer(struct exec *x, const struct key *key, bool with_cas)
{
    static const struct value_form plain = {.put = put_plain, .memcached = true};
    static const struct value_form with = {.put = put_with_cas, .memcached = true, .cas = CAS_NEEDED};

    return (with_cas ? read_value(x, key, &with, NULL) : read_value(x, key, &plain, NULL)) == READ_ANSWERED;
}

/* ---- which of several keys were found ---- */

/* The keys that were found. Statistics and expiry times are changed only after the last key, because before
 * that, the request may have to wait. It is then executed again from its first key. */
struct found_keys {
    uint64_t *bits;
    uint64_t few[16];
};

/* Returns false if there is no memory. */
static bool found_keys_init(struct found_keys *f, uint32_t keys)
{
    size_t words = (size_t)keys / 64 + 1;

    f->bits = words > sizeof f->few / sizeof *f->few ? calloc(words, sizeof *f->bits) : f->few;
    if (f->bits == f->few)
        memset(f->few, 0, words * sizeof *f->few);
    return f->bits != NULL;
}

static void found_keys_free(struct found_keys *f)
{
    if (f->bits != f->few)
        free(f->bits);
}

static void found_keys_add(struct found_keys *f, uint32_t i)
{
    f->bits[i / 64] |= (uint64_t)1 << i % 64;
}

static bool found_keys_has(const struct found_keys *f, uint32_t i)
{
    return (f->bits[i / 64] >> i % 64 & 1) != 0;
}

static void note_get(struct exec *x, struct slice name, bool hit)
{
    if (prefixes_on(&x->server->prefixes))
        memcache_note(x, name, hit ? PREFIX_HIT : PREFIX_GET);
}

static void count_gets(struct exec *x, uint32_t keys, uint32_t hits)
{
    counter_add(x->counters, mc_cmd_get, keys);
    counter_add(x->counters, mc_get_hits, hits);
    counter_add(x->counters, mc_get_misses, keys - hits);
    count_hits(x, hits);
    count_misses(x, keys - hits);
}

/* Prefetches the next keys together, and writes their values, until the piece is full. Adds the number of
 * hits to *hits, and notes the keys in `found` unless it is NULL. Returns the number of keys that are done.
 */
static uint32_t answer_chunk(struct exec *x, const struct request *rq, uint32_t from, bool with_cas,
                             const struct piece *piece, struct found_keys *found, uint32_t *hits)
{
    struct key keys[KEYS_AT_ONCE];
    uint32_t count = fetch_keys(x, rq, from, 1, keys), i = 0;

    do {
        bool hit;

        if (x->gathered != NULL)
            hooks.put_answers_before(x);
        hit = find_and_answer(x, &keys[i], with_cas);
        *hits += hit;
        if (found != NULL && hit)
            found_keys_add(found, from + i);
    } while (++i < count && x->session->parked == PARK_NOT && !piece_is_full(x, piece));
    return x->session->parked == PARK_NOT ? i : count;
}

static bool keys_fit(const struct request *rq, uint32_t from)
{
    for (uint32_t i = from; i < rq->argc; i++)
        if (rq->argv[i].len > MEMCACHE_KEY_MAX)
            return false;
    return true;
}

/* Returns the first argument that is left at the end of the piece. */
static uint32_t answer_some(struct exec *x, const struct request *rq, uint32_t from, bool with_cas,
                            const struct piece *piece, struct found_keys *found, uint32_t *hits)
{
    do {
        from += answer_chunk(x, rq, from, with_cas, piece, found, hits);
    } while (from < rq->argc && x->session->parked == PARK_NOT && !piece_is_over(x, piece));
    return from;
}

static uint32_t more_plain(struct exec *x, const struct request *rq, uint32_t from, const struct piece *piece,
                           uint32_t *hits)
{
    struct several_keys several;

    protect_begin(x, &several);
    from = answer_some(x, rq, from, false, piece, NULL, hits);
    protect_end(x, &several);
    return from;
}

static uint32_t more_with_cas(struct exec *x, const struct request *rq, uint32_t from,
                              const struct piece *piece, uint32_t *hits)
{
    struct several_keys several;

    protect_begin(x, &several);
    from = answer_some(x, rq, from, true, piece, NULL, hits);
    protect_end(x, &several);
    return from;
}

static void end_of_get(struct exec *x, uint32_t keys, uint32_t hits)
{
    reply_raw(x, MEMCACHE_END, 5);
    count_gets(x, keys, hits);
}

/* Executes a get of two or more keys. Returns false if the request has to wait, or if a producer sends the
 * rest. */
static bool get_several(struct exec *x, const struct request *rq, bool with_cas, struct found_keys *found,
                        uint32_t *hits)
{
    static const struct pieces_kind plain = {more_plain, end_of_get}, with = {more_with_cas, end_of_get};
    struct piece piece = piece_first(x, rq->argc - 1);
    struct several_keys several;
    uint32_t next;

    piece.is_all |= found != NULL;
    protect_begin(x, &several);
    next = answer_some(x, rq, 1, with_cas, &piece, found, hits);
    if (x->gathered != NULL && x->session->parked == PARK_NOT)
        hooks.put_answers_left(x);
    if (protect_end(x, &several))
        return false;
    if (next < rq->argc)
        pieces_go_on(x, rq, next, *hits, with_cas ? &with : &plain);
    return next == rq->argc;
}

/* Like get_several(), but for the time while `stats detail` is on. */
static bool get_several_with_stats(struct exec *x, const struct request *rq, bool with_cas, uint32_t *hits)
{
    struct found_keys found;
    bool done;

    if (!found_keys_init(&found, rq->argc)) {
        x->out->failed = true;
        return true;
    }
    done = get_several(x, rq, with_cas, &found, hits);
    for (uint32_t i = 1; i < rq->argc && done; i++)
        note_get(x, rq->argv[i], found_keys_has(&found, i));
    found_keys_free(&found);
    return done;
}

static void get(struct exec *x, const struct request *rq, bool with_cas)
{
    uint32_t hits = 0;

    if (!keys_fit(rq, 1)) {
        reply_line(x, MEMCACHE_BAD_LINE);
        return;
    }
    if (rq->argc == 2 && x->gathered == NULL) {
        struct key key = exec_key(x, rq, 1);

        hits = find_and_answer(x, &key, with_cas);
        if (x->session->parked != PARK_NOT)
            return;
        note_get(x, rq->argv[1], hits > 0);
        if (hits == 0 && slice_equals(rq->argv[1], slice_of(MEMCACHE_CLUSTER_KEY)))
            memcache_put_cluster(x, "VALUE " MEMCACHE_CLUSTER_KEY);
    } else if (prefixes_on(&x->server->prefixes)) {
        if (!get_several_with_stats(x, rq, with_cas, &hits))
            return;
    } else if (!get_several(x, rq, with_cas, NULL, &hits)) {
        return;
    }
    end_of_get(x, rq->argc - 1, hits);
}

void mc_get(struct exec *x, struct request *rq)
{
    get(x, rq, false);
}

void mc_gets(struct exec *x, struct request *rq)
{
    x->wants_cas = true;
    get(x, rq, true);
    x->wants_cas = false;
}

/* ---- gat ---- */

static void touch_or_miss(struct exec *x, const struct key *key, bool hit, instant expires)
{
    if (hit) {
        memcache_touch(x, key, expires);
    } else {
        counter_add(x->counters, mc_cmd_touch, 1);
        counter_add(x->counters, mc_touch_misses, 1);
    }
    count_hits(x, hit);
    count_misses(x, !hit);
    note_get(x, key_slice(key), hit);
}

/* Returns false if the request has to wait. Then no expiry time was changed. */
static bool gat_keys(struct exec *x, const struct request *rq, bool with_cas, instant expires,
                     struct found_keys *found)
{
    struct several_keys several;

    protect_begin(x, &several);
    x->renews = true;
    for (uint32_t i = 2; i < rq->argc && x->session->parked == PARK_NOT; i++) {
        struct key key = exec_key(x, rq, i);

        if (x->gathered != NULL)
            hooks.put_answers_before(x);
        if (find_and_answer(x, &key, with_cas))
            found_keys_add(found, i);
    }
    x->renews = false;
    if (x->gathered != NULL && x->session->parked == PARK_NOT)
        hooks.put_answers_left(x);
    if (protect_end(x, &several))
        return false;
    for (uint32_t i = 2; i < rq->argc; i++) {
        struct key key = exec_key(x, rq, i);

        touch_or_miss(x, &key, found_keys_has(found, i), expires);
    }
    return true;
}

/* There are two steps for each key: the value is read before its expiry time changes. So large values need
 * not be copied, and the client still gets the value if the new time is in the past. */
static void gat(struct exec *x, const struct request *rq, bool with_cas)
{
    struct found_keys found;
    int64_t seconds;

    if (!memcache_i64(rq->argv[1], &seconds)) {
        reply_line(x, "CLIENT_ERROR invalid exptime argument");
        return;
    }
    if (!keys_fit(rq, 2)) {
        reply_line(x, MEMCACHE_BAD_LINE);
        return;
    }
    if (!found_keys_init(&found, rq->argc)) {
        x->out->failed = true;
        return;
    }
    if (gat_keys(x, rq, with_cas, memcache_expiry(x->now, seconds), &found))
        reply_raw(x, MEMCACHE_END, 5);
    found_keys_free(&found);
}

void mc_gat(struct exec *x, struct request *rq)
{
    gat(x, rq, false);
}

void mc_gats(struct exec *x, struct request *rq)
{
    gat(x, rq, true);
}
