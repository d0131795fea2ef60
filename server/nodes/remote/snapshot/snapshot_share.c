#include "server/nodes/remote/snapshot/snapshot_share.h"

#include <sys/param.h>

#include "server/command/admission/kept_writes.h"
#include "server/filter/change_times.h"
#include "server/core/changes.h"
#include "server/core/post.h"
#include "server/nodes/near/read_locks.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/snapshot/locate.h"
#include "server/push/park.h"

enum { STAMP_BYTES = 36, LOOK_MS = 10 /* how often a waiting write checks whether the locks have expired */ };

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
    number_put(part->data + 9, terms->lock_ms, 2);
    number_put(part->data + 11, (uint64_t)terms->recent_ns, 8);
    part->request = (struct request){.argv = &part->word, .argc = 1, .data = {part->data, sizeof part->data}};
}

bool share_read_terms(const struct request *part, struct share_terms *terms)
{
    const uint8_t *at = part->data.data;

    if (part->data.len != SHARE_TERMS_BYTES || !slice_is(part->argv[0], word))
        return false;
    *terms = (struct share_terms){at[0] != 0, number_get(at + 1, 8), (uint16_t)number_get(at + 9, 2),
                                  get_ns(at + 11)};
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

    for (size_t i = 0; i < count; i++) {
        int64_t ns = change_times_last_ns(keys->x->server->change_times, hashes[i]);

        last_ns = MAX(last_ns, ns);
    }
    return last_ns;
}

void share_lock(struct share_keys *keys, const struct share_terms *terms)
{
    struct exec *x = keys->x;
    size_t count, recent = 0;
    uint64_t *hashes = hashes_of(keys, &count);
    int64_t since_ns = clock_ticks_ns() - terms->recent_ns;

    for (size_t i = 0; i < count; i++) { /* moves the keys to lock to the front */
        uint64_t hash = hashes[i];

        if (change_times_last_ns(x->server->change_times, hash) >= since_ns) {
            hashes[i] = hashes[recent];
            hashes[recent++] = hash;
        }
    }
    /* even without keys, so that this node backs off together with the others */
    (void)read_locks_take(x->server->read_locks, terms->token, hashes, recent, x->steady,
                          (span){MIN(terms->lock_ms, SHARE_LOCK_MAX_MS)});
}

void share_unlock(struct exec *x, uint64_t token)
{
    post_address woken[READ_LOCKS_WAITERS_MAX];
    size_t count = read_locks_release(x->server->read_locks, token, x->steady, woken);

    if (count > 0 && !x->worker->finishing)
        post_to(x->server, WORKER_MSG_WAKE, NULL, 0, woken, count);
}

static bool is_locked(const struct exec *x, struct slice name)
{
    return name.data != NULL && name.len <= STORE_KEY_MAX &&
           read_locks_wait(x->server->read_locks, store_key_in(x->store, x->db, name).hash,
                           address_of(x->session), x->steady);
}

bool share_admits(struct exec *x, const struct command *command, const struct request *rq)
{
    bool is_new = exec_outcome(x) == PARK_FRESH;

    if (!read_locks_some(x->server->read_locks) ||
        (!is_new && since(x->steady, x->session->parked_first).ms >= SHARE_LOCK_MAX_MS) ||
        !request_writes_key(x, command, rq, is_locked) ||
        !exec_park_early(x, (span){0}, after(x->steady, (span){LOOK_MS}), "another-node"))
        return true;
    counter_add(x->counters, gather_writes_delayed, is_new);
    return false;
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

/* Clients can see a change a moment before its time is noted. The shard is locked meanwhile. */
static void await_writer(void *arg, struct slice name)
{
    struct exec *x = arg;
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    store_edit_end(&edit);
}

static void check(const struct share_keys *keys, const struct entry *exec)
{
    keys_each(keys->x, exec->command, &exec->request, await_writer, keys->x);
    reply_array(keys->x, 0);
    put_stamp(keys, 0);
}

void share_serve(struct exec *x, const struct share_terms *terms, struct entry *exec,
                 void (*run)(struct exec *x, struct entry *e))
{
    struct transaction *t = x->session->transaction;
    struct share_keys keys = {.x = x};
    size_t mark = out_mark(x->out);
    bool is_here = !locate_redirect(x, exec->command, &exec->request);

    changes_note_times(x->server, x->steady);
    keys_each(x, exec->command, &exec->request, add_and_count, &keys);
    if (is_here && terms->is_check) {
        check(&keys, exec);
    } else if (is_here) {
        if (terms->lock_ms > 0)
            share_lock(&keys, terms);
        run(x, exec);
        if (!x->out->failed && out_mark(x->out) > mark && x->out->data[mark] == '*')
            put_stamp(&keys, t->read_ns);
    }
    if (terms->is_check && terms->lock_ms > 0)
        share_unlock(x, terms->token);
    out_free(&keys.hashes);
}
