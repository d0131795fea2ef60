#include "server/nodes/remote/gather/expected.h"

#include <xxhash.h>

#include "protocol/cut.h"
#include "protocol/peer.h"
#include "server/core/changes.h"
#include "server/core/state.h"
#include "server/command/handlers.h"
#include "server/filter/change_times.h"
#include "server/nodes/control/routes.h"
#include "server/nodes/remote/ask/key_places.h"
#include "server/nodes/remote/gather/gather.h"

/* In a TRANSACTION frame, the parts about watched keys begin with this word. */
static const char word[] = "watched";

enum { STAMP_MS = 5 * 60 * 1000 /* for so long after a stamp, this node notes the times of changes */ };

/* ---- hashes ---- */

/* `reply` is the reply to DUMP. */
static struct expected_mark hash_of(struct slice reply)
{
    struct expected_mark mark = {0};
    XXH128_canonical_t hash;
    struct slice payload;

    if (!cut_bulk(reply, &payload)) /* the key does not exist */
        return mark;
    XXH128_canonicalFromHash(&hash, XXH3_128bits(payload.data, payload.len));
    memcpy(mark.hash, hash.digest, sizeof mark.hash);
    return mark;
}

/* Returns a hash of the value and its type, as any node would compute it. */
static struct expected_mark hash_here(struct exec *x, struct slice name)
{
    struct slice words[2] = {slice_of("dump"), name};
    struct request rq = {.argv = words, .argc = 2, .argv_max = 2};
    struct out reply = {0};
    struct exec as = *x;
    struct expected_mark mark;

    as.out = &reply;
    as.first_key = (struct key){0};
    cmd_dump(&as, &rq);
    mark = hash_of((struct slice){reply.data, reply.len});
    out_free(&reply);
    return mark;
}

/* ---- keys without a number ---- */

static bool exists(struct exec *x, const struct key *key)
{
    struct store_edit edit;
    bool is_there;

    store_edit_begin(x->store, x->local, key, x->now, &edit);
    is_there = edit.found && state_exists(edit.state);
    store_edit_end(&edit);
    return is_there;
}

/* A stamp takes the place of the hash: 8 process   8 time, whose lowest bit says if the key existed. The
 * table of changes does not show that a key has expired, or was dropped with its group. */
static struct expected_mark stamp_here(struct exec *x, const struct key *key)
{
    struct expected_mark mark = {0};
    uint64_t time;

    changes_note_times(x->server, after(x->steady, (span){STAMP_MS}));
    time = (uint64_t)clock_ticks_ns() << 1;
    number_put(number_put(mark.hash, joint_keys_process(x->server->joint_keys), 8), time | exists(x, key), 8);
    return mark;
}

static bool is_own_stamp(const struct exec *x, const struct expected_mark *mark)
{
    return number_get(mark->hash, 8) == joint_keys_process(x->server->joint_keys);
}

static bool stamp_holds(struct exec *x, struct slice name, const struct expected_mark *mark)
{
    struct key key = store_key_in(x->store, x->db, name);
    uint64_t time = number_get(mark->hash + 8, 8);

    return exists(x, &key) == (time & 1) &&
           change_times_last_ns(x->server->change_times, key.hash) < (int64_t)(time >> 1);
}

/* Granule 0 belongs to the joint node, which may have borrowed the key. */
static uint32_t holder_changes(const struct exec *x, struct slice name)
{
    const struct routes *r = x->worker->routes.routes;

    return r->moved[routes_granule(r, slot_of_key(name))] + r->moved[0];
}

static bool expect(struct exec *x, struct slice name, struct expected_mark mark)
{
    mark.moves = holder_changes(x, name);
    return transaction_expect(x, name, mark);
}

/* Such a key looks unchanged if it was stored at another holder, and then deleted or lost. */
static bool may_hide_lost_write(const struct exec *x, const struct expected *e)
{
    return x->asked == NULL && e->mark.cas == 0 &&
           e->mark.moves != holder_changes(x, (struct slice){e->name, e->len});
}

/* ---- numbers ---- */

/* The number must not be older than the hash. */
static struct expected_mark mark_here(struct exec *x, struct slice name)
{
    struct expected_mark mark = hash_here(x, name);
    struct key key = store_key_in(x->store, x->db, name);
    struct store_edit edit;

    store_edit_begin(x->store, x->local, &key, x->now, &edit);
    mark.cas = watch_cas(&edit);
    store_edit_end(&edit);
    return mark.cas != 0 ? mark : stamp_here(x, &key);
}

/* Returns true if the key still has this number. An invalidated item keeps it, although the key is gone. */
static bool has_cas(struct exec *x, struct slice name, uint64_t cas)
{
    struct key key = store_key_in(x->store, x->db, name);
    struct store_peek peek;
    enum peek_status status;

    do
        status = store_look(x->store, x->local, &key, x->now, false, &peek);
    while (status == PEEK_HIT && !store_peek_ok(&peek));
    return status == PEEK_HIT && peek.cas == cas && !(peek.state & ITEM_STALE);
}

/* The stamp of another process is no hash of any value. */
static bool is_unchanged(struct exec *x, const struct expected *e)
{
    struct slice name = {e->name, e->len};
    struct expected_mark mark;

    if (e->mark.cas != 0)
        return has_cas(x, name, e->mark.cas);
    if (may_hide_lost_write(x, e))
        return false;
    if (is_own_stamp(x, &e->mark))
        return stamp_holds(x, name, &e->mark);
    mark = hash_here(x, name);
    return memcmp(mark.hash, e->mark.hash, sizeof mark.hash) == 0;
}

bool expected_holds(struct exec *x, const struct transaction *t)
{
    const struct expected *e = t->expected;

    while (e != NULL && is_unchanged(x, e))
        e = e->next;
    return e == NULL;
}

/* ---- WATCH ---- */

static void refuse_more(struct exec *x)
{
    counter_add(x->counters, watch_limit_refused, 1);
    reply_error(x, "ERR too many watched keys (client-watch-limit, watch-limit)");
}

void expected_tell(struct exec *x, struct slice name)
{
    struct expected_mark mark;

    if (session_waits_no_more(x->session)) { /* the previous node has not sent the key yet */
        reply_error(x, "CLUSTERDOWN the node that has the key does not answer");
        return;
    }
    mark = mark_here(x, name);
    reply_array(x, 2);
    reply_bulk(x, (struct slice){mark.hash, sizeof mark.hash});
    reply_integer(x, (int64_t)mark.cas);
}

/* `reply` is the reply to WATCH or DUMP, and no error. */
static struct expected_mark mark_of(struct slice reply)
{
    struct expected_mark mark = {0};
    struct slice left = reply, first, hash;
    int64_t cas;
    size_t len;

    if (!cut_array(&left, &len))
        return hash_of(reply);
    if (len != 2 || !cut_reply(&left, &first) || !cut_bulk(first, &hash) || hash.len != sizeof mark.hash ||
        !cut_integer(left, &cas))
        return mark;
    memcpy(mark.hash, hash.data, sizeof mark.hash);
    mark.cas = (uint64_t)cas;
    return mark;
}

/* Sends a WATCH to the other nodes. Returns true if this is not possible for some keys now. */
static bool ask(struct exec *x, struct gather *g, const struct request *rq)
{
    bool open = false;

    for (uint32_t k = 0; k < g->keys; k++) {
        struct slice words[2] = {slice_of(g->by_dump ? "dump" : "watch"), rq->argv[1 + k]};
        struct request one = {.argv = words, .argc = 2, .argv_max = 2};
        uint16_t holder;

        if (gather_is_settled(g, g->from[k]))
            continue;
        holder = keys_holder(x->worker, x->db, rq->argv[1 + k]);
        g->from[k] = holder == ROUTE_HERE ? FROM_HERE : FROM_OPEN;
        if (holder < ROUTE_HERE && gather_part(x, g, holder) != NULL) {
            g->from[k] = (uint16_t)(g->parts_len - 1);
            gather_ask(x, g->parts[g->from[k]], &one, 0);
            open |= g->parts[g->from[k]]->state == ASK_OPEN;
        }
        open |= g->from[k] == FROM_OPEN;
    }
    return open;
}

/* A node refuses WATCH if the key has not arrived there, but DUMP may still report a miss. Returns true if
 * some nodes have refused, and have to be asked again. */
static bool is_refused(struct gather *g)
{
    bool by_dump = g->by_dump;

    for (uint32_t i = 0; i < g->parts_len && !by_dump; i++) {
        if (g->parts[i]->state != ASK_ANSWERED || !cut_is_error(g->parts[i]->reply))
            continue;
        gather_again(g->parts[i]);
        g->by_dump = true;
    }
    return g->by_dump != by_dump;
}

/* Returns false if there was an error. */
static bool note(struct exec *x, const struct gather *g, uint32_t k, struct slice name)
{
    const struct ask *p = g->from[k] < g->parts_len ? g->parts[g->from[k]] : NULL;
    struct key key = store_key_in(x->store, x->db, name);

    if (g->from[k] != FROM_HERE && (p == NULL || p->state != ASK_ANSWERED)) {
        counter_add(x->counters, gather_lost, 1);
        reply_error(x, "CLUSTERDOWN a node that has one of the keys does not answer");
        return false;
    }
    if (p != NULL && cut_is_error(p->reply)) {
        reply_raw(x, p->reply.data, p->reply.len);
        return false;
    }
    if (p != NULL ? expect(x, name, mark_of(p->reply)) : transaction_watch(x, &key))
        return true;
    refuse_more(x);
    return false;
}

/* Returns true if the keys of other nodes exceed client-watch-limit. Each of them would cost a request. */
static bool are_too_many(struct exec *x, const struct request *rq)
{
    uint64_t count = x->session->transaction->expected_len;

    for (uint32_t i = 1; i < rq->argc; i++)
        count += keys_holder(x->worker, x->db, rq->argv[i]) != ROUTE_HERE;
    return count > (uint64_t)option_live(x->options, client_watch_limit);
}

bool expected_watch(struct exec *x, const struct request *rq)
{
    struct gather *g = gather_of(x);
    uint32_t k = 0;

    if (transaction_of(x->session) == NULL || (g == NULL && (g = gather_new(x, rq->argc - 1, 0)) == NULL)) {
        x->out->failed = true;
        return false;
    }
    if (g->parts_len == 0 && are_too_many(x, rq)) {
        refuse_more(x);
        return false;
    }
    do {
        if (gather_waits(x, g, ask(x, g, rq)))
            return false;
    } while (is_refused(g));
    while (k < g->keys && note(x, g, k, rq->argv[1 + k]))
        k++;
    if (k == g->keys)
        reply_ok(x);
    return false;
}

/* ---- EXEC ---- */

static bool expect_cas(struct exec *x, struct slice name, uint64_t cas)
{
    return transaction_expect(x, name, (struct expected_mark){.cas = cas});
}

void expected_follow(struct exec *x, struct transaction *t)
{
    watch_take_left(x, &t->watched, expect_cas);
    for (struct expected *e = t->expected; e != NULL; e = e->next) {
        if (may_hide_lost_write(x, e)) /* no value has this hash, so EXEC fails wherever it runs */
            memset(e->mark.hash, 0xff, sizeof e->mark.hash);
    }
}

struct leaving {
    struct exec *x;
    bool ok;
};

static void leave(void *arg, struct slice name)
{
    struct leaving *l = arg;

    l->ok = l->ok && expect(l->x, name, mark_here(l->x, name));
}

bool expected_leave(struct exec *x, struct transaction *t)
{
    struct leaving leaving = {x, true};

    if (t->watched.len == 0)
        return true;
    watch_each(&t->watched, leave, &leaving);
    if (!leaving.ok || watch_is_broken(x, &t->watched))
        return false;
    watch_end(x->server, &t->watched);
    return true;
}

/* ---- encoding ---- */

enum { CAS_BYTES = 8 };

/* An expected key in the body of a TRANSACTION. */
struct written {
    struct slice words[3];
    uint8_t cas[CAS_BYTES];
};

static struct request part_of(const struct expected *e, struct written *to)
{
    to->words[0] = slice_of(word);
    to->words[1] = (struct slice){e->name, e->len};
    to->words[2] = (struct slice){e->mark.hash, sizeof e->mark.hash};
    number_put(to->cas, e->mark.cas, CAS_BYTES);
    return (struct request){.argv = to->words, .argc = 3, .argv_max = 3, .data = {to->cas, CAS_BYTES}};
}

size_t expected_size(const struct transaction *t)
{
    size_t size = 0;

    for (const struct expected *e = t->expected; e != NULL; e = e->next) {
        struct written to;
        struct request part = part_of(e, &to);

        size += PEER_LENGTH + peer_request_size(&part);
    }
    return size;
}

uint8_t *expected_put(uint8_t *at, const struct transaction *t)
{
    for (const struct expected *e = t->expected; e != NULL; e = e->next) {
        struct written to;
        struct request part = part_of(e, &to);

        at = peer_put_part(at, &part, 0);
    }
    return at;
}

bool expected_take(struct exec *x, const struct request *part, bool *ok)
{
    struct expected_mark mark = {0};

    if (part->argc != 3 || !slice_equals(part->argv[0], slice_of(word)) ||
        part->argv[2].len != sizeof mark.hash)
        return false;
    memcpy(mark.hash, part->argv[2].data, sizeof mark.hash);
    if (part->data.len == CAS_BYTES)
        mark.cas = number_get(part->data.data, CAS_BYTES);
    *ok = transaction_expect(x, part->argv[1], mark);
    return true;
}
