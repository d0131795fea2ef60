#include "server/nodes/remote/snapshot/snapshot_share.h"

#include <sys/param.h>

#include "server/filter/change_times.h"
#include "server/core/changes.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/snapshot/locate.h"

enum { STAMP_BYTES = 36 };

static const char word[] = "snapshot";

/* ---- encoding ---- */

static int64_t get_ns(const uint8_t *at)
{
    return (int64_t)(number_get(at, 8) & INT64_MAX);
}

void share_put_terms(struct share_part *part, const struct share_terms *terms)
{
    part->word = slice_of(word);
    part->data[0] = terms->is_check;
    number_put(part->data + 1, terms->token, 8);
    memset(part->data + 9, 0, sizeof part->data - 9);
    part->request = (struct request){.argv = &part->word, .argc = 1, .data = {part->data, sizeof part->data}};
}

bool share_read_terms(const struct request *part, struct share_terms *terms)
{
    const uint8_t *at = part->data.data;

    if (part->data.len != SHARE_TERMS_BYTES || !slice_is(part->argv[0], word))
        return false;
    *terms = (struct share_terms){at[0] != 0, number_get(at + 1, 8)};
    return true;
}

static void put_stamp(const struct share_keys *keys, int64_t read_ns)
{
    uint8_t stamp[STAMP_BYTES];

    number_put(stamp, joint_keys_process(keys->x->server->joint_keys), 8);
    number_put(stamp + 8, (uint64_t)read_ns, 8);
    number_put(stamp + 16, (uint64_t)share_changed_ns(keys), 8);
    number_put(stamp + 24, (uint64_t)clock_ticks_ns(), 8);
    number_put(stamp + 32, keys->existing, 4);
    out_append(keys->x->out, stamp, sizeof stamp);
}

bool share_read_stamp(struct slice answer, struct share_stamp *stamp)
{
    const uint8_t *at;

    if (answer.len <= STAMP_BYTES || answer.data[0] != '*')
        return false;
    at = answer.data + answer.len - STAMP_BYTES;
    *stamp = (struct share_stamp){number_get(at, 8), get_ns(at + 8), get_ns(at + 16), get_ns(at + 24),
                                  (uint32_t)number_get(at + 32, 4)};
    return true;
}

/* ---- the keys of a share ---- */

static uint64_t *hashes_of(const struct share_keys *keys, size_t *count)
{
    *count = keys->hashes.failed ? 0 : keys->hashes.len / sizeof(uint64_t);
    return (void *)keys->hashes.data;
}

void share_add_key(void *arg, struct slice name)
{
    struct share_keys *keys = arg;
    uint64_t hash = store_key_in(keys->x->store, keys->x->db, name).hash;

    out_append(&keys->hashes, &hash, sizeof hash);
}

int64_t share_changed_ns(const struct share_keys *keys)
{
    size_t count;
    const uint64_t *hashes = hashes_of(keys, &count);
    int64_t last_ns = keys->hashes.failed ? INT64_MAX : 0;

    if (count > 0 && keys->token != 0 && key_locks_have(keys->x->server->key_locks, span_id(keys->token)))
        return change_times_last_of_all_ns(keys->x->server->change_times);
    for (size_t i = 0; i < count; i++) {
        int64_t ns = change_times_last_ns(keys->x->server->change_times, hashes[i]);

        last_ns = MAX(last_ns, ns);
    }
    return last_ns;
}

/* Clients can see a change a moment before its time is noted. The shard is locked meanwhile. */
void share_await_writers(const struct share_keys *keys)
{
    size_t count;
    const uint64_t *hashes = hashes_of(keys, &count);

    for (size_t i = 0; keys->x->server->workers_len > 1 && i < count; i++)
        store_await_writer(keys->x->store, hashes[i]);
}

/* A paused machine may stop some of its clocks. */
int64_t share_quiet_ns(const struct clock_sample *began)
{
    enum { DRIFT_PART = 4 /* the clock of another node may be faster by one part in so many */ };
    struct clock_sample now;
    int64_t us = 0;

    clock_sample_now(&now);
    for (unsigned clock = 0; clock < SERVING_CLOCKS; clock++)
        us = MAX(us, now.us[clock] - began->us[clock]);
    return (us + 1) * (1000 + 1000 / DRIFT_PART);
}

/* ---- answering another node ---- */

static void add_and_count(void *arg, struct slice name)
{
    struct share_keys *keys = arg;
    struct exec *x = keys->x;
    struct key key = store_key_in(x->store, x->db, name);
    struct store_peek peek;
    enum peek_status status;

    do
        status = store_look(x->store, x->local, &key, x->now, false, &peek);
    while (status == PEEK_HIT && !store_peek_ok(&peek));
    keys->existing += status == PEEK_HIT && state_exists(peek.state);
    out_append(&keys->hashes, &key.hash, sizeof key.hash);
}

static bool is_some_locked(const struct share_keys *keys)
{
    size_t count, i = 0;
    const uint64_t *hashes = hashes_of(keys, &count);

    while (i < count && !key_locks_cover(keys->x->server->key_locks, (struct locked_key){.hash = hashes[i]}))
        i++;
    return i < count;
}

/* The locks come first, because a span notes its changes before it unlocks. An answer without a stamp is a
 * conflict. */
static void check(const struct share_keys *keys)
{
    bool is_locked = is_some_locked(keys);

    share_await_writers(keys);
    reply_array(keys->x, 0);
    if (!is_locked)
        put_stamp(keys, 0);
}

void share_serve(struct exec *x, const struct share_terms *terms, struct entry *exec,
                 void (*run)(struct exec *x, struct entry *e))
{
    struct transaction *t = x->session->transaction;
    struct share_keys keys = {.x = x, .token = terms->token};
    size_t mark = out_mark(x->out);
    bool is_here = !locate_redirect(x, exec->command, &exec->request);

    changes_note_times(x->server, x->steady);
    keys_each(x, exec->command, &exec->request, add_and_count, &keys);
    if (is_here && terms->is_check) {
        check(&keys);
    } else if (is_here) {
        run(x, exec);
        if (!x->out->failed && out_mark(x->out) > mark && x->out->data[mark] == '*')
            put_stamp(&keys, t->read_ns);
    }
    out_free(&keys.hashes);
}
