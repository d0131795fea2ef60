#include "server/nodes/remote/locks/lock_share.h"

#include <stdlib.h>
#include <sys/param.h>

#include "protocol/key_names.h"
#include "server/core/batch.h"
#include "server/core/changes.h"
#include "server/core/pause.h"
#include "server/nodes/control/control.h"
#include "server/nodes/near/key_locks.h"
#include "server/nodes/remote/link/link.h"
#include "server/push/park.h"

enum { NEXT_LINK_MS = 100 /* a link that was only replaced brings the UNLOCK within this time */ };

/* ---- nodes that fail ---- */

span lock_max_silence(const struct exec *x)
{
    return (span){MAX(option_live(x->options, cluster_hold_ms), LINK_SILENCE_MIN_MS) / 2};
}

bool lock_node_has_failed(const struct exec *x, const struct node_id *node)
{
    return control_suspect_ms(x->server->control, node) > 0 ||
           control_ping(x->server->control, node).unanswered_ms >= lock_max_silence(x).ms;
}

static bool has_failed(void *arg, uint64_t node)
{
    const struct exec *x = arg;
    const struct routes *r = x->worker->routes.routes;

    for (uint16_t i = 0; i < r->view->member_count; i++) {
        if (i != r->self && node_id_mark(&r->view->members[i].id) == node)
            return lock_node_has_failed(x, &r->view->members[i].id);
    }
    return false;
}

void lock_share_sweep(struct exec *x)
{
    counter_add(x->counters, locks_broken, key_locks_sweep(x->server->key_locks, x->steady, has_failed, x));
}

void lock_share_lose_link(struct worker *w, const struct session *link)
{
    key_locks_lose_link(w->server->key_locks, link, after(w->steady, (span){NEXT_LINK_MS}));
}

/* ---- taking the locks ---- */

struct share {
    struct lock_request request;
    struct slice names;
    struct out keys, nodes;
    bool writes, is_home;
};

static bool cut_key(struct slice *names, uint8_t *flags, uint8_t *db, struct slice *name)
{
    if (names->len == 0)
        return false;
    *flags = names->data[0];
    *names = (struct slice){names->data + 1, names->len - 1};
    return key_name_cut(names, db, name);
}

/* Returns false if the body is wrong, or if memory is short. */
static bool read_share(struct exec *x, struct slice body, struct share *s)
{
    size_t nodes_len = body.len >= SHARE_HEAD_BYTES ? number_get(body.data + 9, 2) : 0;
    size_t head = SHARE_HEAD_BYTES + 8 * nodes_len;
    struct slice left, name;
    uint8_t flags, db;

    if (body.len < head)
        return false;
    for (size_t at = SHARE_HEAD_BYTES; at < head; at += 8) {
        uint64_t node = number_get(body.data + at, 8);

        out_append(&s->nodes, &node, sizeof node);
    }
    left = s->names = (struct slice){body.data + head, body.len - head};
    while (cut_key(&left, &flags, &db, &name)) {
        struct locked_key key = {store_key_in(x->store, db, name).hash, flags & LOCK_KEY_WRITES};

        out_append(&s->keys, &key, sizeof key);
        s->writes |= key.writes;
        s->is_home &= !(flags & LOCK_KEY_AT_HOME) ||
                      routes_holder(x->worker->routes.routes, slot_of_key(name)) == ROUTE_HERE;
    }
    s->request.id.token = number_get(body.data, 8);
    s->request.waiter = body.data[8] != 0 ? address_of(x->session) : 0;
    s->request.nodes = (const void *)s->nodes.data;
    s->request.nodes_len = nodes_len;
    s->request.keys = (const void *)s->keys.data;
    s->request.keys_len = s->keys.len / sizeof *s->request.keys;
    return left.len == 0 && !s->keys.failed && !s->nodes.failed;
}

static bool is_paused(const struct exec *x, bool writes)
{
    return (x->server->modes & SERVER_PAUSED) && is_before(x->steady, pause_until(x->server)) &&
           (writes || x->server->pause.all);
}

/* Call it after the keys were locked: a LEND looks for locks after it has noted its loan. */
static bool call_in_loans(struct exec *x, const struct share *s)
{
    bool some = false;

    for (size_t i = 0; s->writes && i < s->request.keys_len; i++)
        some |= s->request.keys[i].writes &&
                !lend_is_over(x->worker, &(struct key){.hash = s->request.keys[i].hash});
    return some;
}

static enum share_state take(struct exec *x, const struct share *s)
{
    enum lock_result result;

    if (!s->is_home)
        return serving_is_cut_off(&x->server->serving) || routes_are_long_unserved(x->worker) ? SHARE_FAILED
                                                                                              : SHARE_LATER;
    if (is_paused(x, s->writes))
        return SHARE_PAUSED;
    if ((result = key_locks_take(x->server->key_locks, &s->request, x->steady)) == LOCK_BUSY)
        lock_share_sweep(x);
    if (result == LOCK_GRANTED && call_in_loans(x, s)) {
        key_locks_release(x->server->key_locks, s->request.id);
        return SHARE_LENT;
    }
    return result == LOCK_GRANTED ? SHARE_GRANTED : result == LOCK_BUSY ? SHARE_BUSY : SHARE_LATER;
}

/* Call it after the keys were locked: a JOIN notes that its key is away before it looks for locks, so one of
 * the two notices the other. Returns enum share_flags. */
static uint8_t put_borrowers(struct exec *x, uint64_t coordinator, struct slice names, struct out *answer)
{
    const struct routes *r = x->worker->routes.routes;
    struct joint_keys *j = x->server->joint_keys;
    struct joint_keys_sizes sizes = joint_keys_sizes(j);
    uint8_t found = sizes.guests > 0 ? SHARE_HAS_GUESTS : 0, flags, db, mark[8];
    uint64_t last = 0;
    bool is_known; /* the coordinator is the key's home */
    struct node_id borrower;
    struct slice name;

    while (sizes.away + sizes.guests > 0 && cut_key(&names, &flags, &db, &name)) {
        if (!joint_keys_in_slot(j, slot_of_key(name)))
            continue;
        if (joint_keys_place(j, db, name, &borrower) != JOINT_KEYS_HOME) {
            is_known = false;
        } else if (joint_keys_is_guest(j, db, name) &&
                   r->self != NOBODY) { /* perhaps after its home's answer */
            uint16_t home = routes_holder(r, slot_of_key(name));

            borrower = r->view->members[r->self].id;
            is_known = home < ROUTE_HERE && node_id_mark(&r->view->members[home].id) == coordinator;
        } else {
            continue;
        }
        found |= SHARE_IS_BORROWED;
        if (is_known || node_id_mark(&borrower) == last)
            continue;
        number_put(mark, last = node_id_mark(&borrower), sizeof mark);
        out_append(answer, mark, sizeof mark);
    }
    return found;
}

void lock_share_take(struct exec *x, uint64_t coordinator, struct slice body, const void *link,
                     struct out *answer)
{
    struct share s = {.request = {.id.node = coordinator, .link = link, .lease = lock_lease(x)},
                      .is_home = true};
    enum share_state state = read_share(x, body, &s) ? take(x, &s) : SHARE_FAILED;
    size_t at = out_mark(answer);
    uint8_t flags;

    if (!s.writes) /* the next reads may then need no locks: snapshot/quiet_reads.h */
        changes_note_times(x->server, x->steady);
    out_free(&s.keys);
    out_free(&s.nodes);
    out_append(answer, (uint8_t[]){(uint8_t)state, 0}, SHARE_ANSWER_BYTES);
    flags = state == SHARE_GRANTED ? put_borrowers(x, coordinator, s.names, answer) : 0;
    if (!answer->failed)
        answer->data[at + 1] = flags;
}

void lock_share_serve(struct exec *x, struct slice body)
{
    struct lock_id id = {x->asked->node, number_get(body.data, 8)};
    bool has_waited = x->asked->has_waited;
    size_t at = out_mark(x->out);

    /* An UNLOCK may have overtaken it. */
    if (x->worker->routes.routes == NULL || (has_waited && !key_locks_have(x->server->key_locks, id))) {
        x->asked->status = PEER_OVERLOADED;
        return;
    }
    lock_share_take(x, id.node, body, x->asked->link, x->out);
    if (!has_waited && body.data[8] != 0 && !x->out->failed && x->out->data[at] == SHARE_BUSY)
        (void)exec_park_early(x, (span){0}, after(x->steady, (span){KEY_LOCKS_LOOK_MS}), "another-node");
}
